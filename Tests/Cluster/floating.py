"""Brokers with floating addresses. They and the test itself run in network namespaces that have no link to the machine's."""

import ctypes
import json
import os
import socket
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from Harness.client_listener import client_listener
from Harness.cluster import STEADY, Cluster
from Harness.lab import Lab, run, unavailable
from Harness.raw import Connection, api_versions
from Harness.waiting import wait_until


def only_with(capabilities="+net_admin,+net_raw"):
    """Root's user ID without its privileges."""
    return ["setpriv", "--securebits=+noroot", f"--inh-caps=-all,{capabilities}", f"--ambient-caps=-all,{capabilities}"]


@contextmanager
def hosts(count):
    """This thread moves to one more host."""

    def enter(namespace):
        assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0

    if reason := unavailable():
        pytest.skip(reason)
    with Lab(count + 1, f"apusfloat{os.getpid()}-") as lab, Path("/proc/thread-self/ns/net").open("rb") as original:
        with Path("/run/netns", lab.name(count + 1)).open("rb") as client:
            enter(client)
        try:
            yield lab
        finally:
            enter(original)


class FloatingCluster(Cluster):
    def __init__(self, directory, lab, settings=None, ipv6=False):
        numbers = range(1, lab.count)
        patience = STEADY | {"broker.session.timeout.ms": 3000, "controller.quorum.fetch.timeout.ms": 1500}
        wrappers = [lab.inside(node) + only_with() for node in numbers]
        super().__init__(directory, len(numbers), patience | (settings or {}), hosts=list(map(lab.address, numbers)), wrappers=wrappers)
        self.lab, self.ips = lab, {node: f"fd00::10{node}" if ipv6 else lab.address(100 + node) for node in numbers}
        self.endpoints = {node: f"[{ip}]:9094" if ipv6 else f"{ip}:9094" for node, ip in self.ips.items()}
        for number, node in self.nodes.items():
            node.settings |= client_listener(node.settings["listeners"], self.endpoints[number], self.endpoints[number])
            node.settings["floating.address"] = f"{self.ips[number]}/{64 if ipv6 else 24}"
        if ipv6 and not Path("/proc/net/if_inet6").exists():
            pytest.skip("the kernel has no IPv6")
        for host in range(1, lab.count + 1) if ipv6 else []:
            run("ip", "-n", lab.name(host), "addr", "add", f"fd00::{host}/64", "dev", "eth0", "nodad")

    def idle_connection(self, node):
        """It has nothing to retransmit, so only the heir's packet can end it."""
        connection = Connection(SimpleNamespace(host_port=(self.ips[node], 9094)), timeout=60)
        assert api_versions(connection)
        return connection

    def holders(self, owner):
        shown = {node: ["ip", "-n", self.lab.name(node), "addr", "show", "to", self.ips[owner]] for node in self.nodes}
        return [node for node, command in shown.items() if subprocess.check_output(command)]

    def placement(self, owner, asked):
        done = self.apus("cluster", "status", "--json", bootstrap=self.nodes[asked].address, check=False)
        found = [broker["floatingAddress"] for broker in json.loads(done.stdout).get("brokers", []) if broker["id"] == owner]
        return found and (found[0]["holder"], found[0]["state"])

    def wait_for_heir(self, owner, heir):
        wait_until(lambda: self.holders(owner) == [heir], f"only host {heir} has the address of broker {owner}", 60)
        wait_until(lambda: self.refuses(owner), "the heir refuses connections", 60)

    def refuses(self, owner):
        try:
            socket.create_connection((self.ips[owner], 9094), 2).close()
        except OSError as error:
            return isinstance(error, ConnectionRefusedError)
        return False

    @staticmethod
    def let_heirs_copy():
        time.sleep(2)
