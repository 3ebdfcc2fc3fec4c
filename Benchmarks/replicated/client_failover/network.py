"""Where the nodes run: on hosts with their own names and addresses, or on the loopback interface."""

import ctypes
import os
import socket
import threading
from pathlib import Path

from Harness.lab import Lab, run
from Harness.ports import free_ports

NODES = (1, 2, 3)
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


class Loopback:
    """Needs no privileges, and cannot cut a node off or change its address."""

    def __init__(self) -> None:
        self.ports = {node: (free_ports(1)[0], free_ports(1)[0]) for node in NODES}

    def name(self, node: int) -> str:
        return "127.0.0.1"

    def address(self, node: int) -> str:
        return "127.0.0.1"

    def wrapper(self, node: int) -> list[str]:
        return []


class Hosts:
    """One network namespace per node. This process moves into private namespaces too, so the machine's network and files stay untouched.

    Hosts files stand in for DNS. Like a Kubernetes pod, a node always resolves its own name to its current address.
    """

    def __init__(self, directory: Path) -> None:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), f"cannot create namespaces: {os.strerror(ctypes.get_errno())}")
        run("mount", "--make-rprivate", "/")
        # The nodes' namespaces are mounted here, so they disappear with this process.
        Path("/run/netns").mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
        run("ip", "link", "set", "lo", "up")
        self.lab = Lab(len(NODES)).up()
        self.lab.join()
        self.directory = directory
        self.ports = {node: (9092, 9093) for node in NODES}
        self.current = {node: node for node in NODES}
        self.published = dict(self.current)
        self.lock = threading.Lock()
        self.write_hosts_files()
        (directory / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
        run("mount", "--bind", directory / "nsswitch.conf", "/etc/nsswitch.conf")
        run("mount", "--bind", directory / "hosts-0", "/etc/hosts")

    def name(self, node: int) -> str:
        return f"node-{node}.test"

    def address(self, node: int) -> str:
        return str(self.lab.address(self.current[node]))

    def wrapper(self, node: int) -> list[str]:
        # `ip netns exec` gives its command a new mount namespace.
        return [*self.lab.inside(node), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(self.directory / f"hosts-{node}")]

    def move(self, node: int) -> None:
        """Gives a stopped node a new address. The others resolve the old one until `publish`."""
        old = self.address(node)
        self.current[node] = (self.current[node] + 10) % 250
        self.lab.change_address(node, old, self.address(node))
        self.write_hosts_files()

    def publish(self, node: int) -> None:
        self.published[node] = self.current[node]
        self.write_hosts_files()

    def write_hosts_files(self) -> None:
        """File 0 is the clients'. A bind mount follows the inode, so each file is overwritten in place, at a constant length."""
        with self.lock:
            for reader in 0, *NODES:
                hosts = {node: (self.current if node == reader else self.published)[node] for node in NODES}
                lines = [f"{self.lab.address(host):<16}{self.name(node)}\n" for node, host in hosts.items()]
                path = self.directory / f"hosts-{reader}"
                path.touch()
                with path.open("r+") as file:
                    file.write(f"127.0.0.1 localhost {socket.gethostname()}\n" + "".join(lines))
