"""Runs the shipped HAProxy configuration in front of three nodes."""

import re
import shutil
from pathlib import Path

from Harness.apus_process import ROOT
from Harness.client_listener import client_listener
from Harness.ports import free_ports

PROGRAM = shutil.which("haproxy") or shutil.which("/usr/sbin/haproxy")


class Balancer:
    """Listens on loopback. `hosts` has each node's address."""

    def __init__(self, hosts: dict[int, str]) -> None:
        self.front = {node: f"127.0.0.1:{free_ports(1)[0]}" for node in hosts}
        self.back = {node: f"{host}:{free_ports(1)[0]}" for node, host in hosts.items()}
        self.http = {node: f"{host}:{free_ports(1)[0]}" for node, host in hosts.items()}
        self.bootstrap = ",".join(self.front.values())

    def settings(self, node: int, listeners: str, protocol: str = "PLAINTEXT") -> dict[str, str]:
        return client_listener(listeners, self.back[node], self.front[node], protocol) | {"http.listener": self.http[node]}

    def command(self, directory: Path) -> list[str]:
        """Changes only the addresses."""
        addresses = {"19644": str(free_ports(1)[0])}
        for node, front in self.front.items():
            addresses |= {f":1909{node}": front, f"apus-{node}:9094": self.back[node], f"apus-{node}:9644": self.http[node]}
        path = directory / "haproxy.cfg"
        path.write_text(re.sub("|".join(addresses), lambda found: addresses[found[0]], (ROOT / "Packaging/haproxy.cfg").read_text()))
        return [PROGRAM or "haproxy", "-db", "-f", str(path)]
