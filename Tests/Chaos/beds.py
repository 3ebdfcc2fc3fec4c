"""The test bed as its users have it: `Docker/chaos` and the clients of this machine, for each of the two kinds of bed."""

import os
import re
import subprocess
import sys
import time

from Harness.apus_process import BINARY, ROOT
from Harness.cluster import free_ports

CHAOS = ROOT / "Docker/chaos"
# How the network looks to a node can be asked only there.
HEARS = """
import sys
from bed.menu import find
nodes = find().nodes
connect = "import socket, sys; socket.create_connection((sys.argv[1], 9093), timeout=1)"
nodes[sys.argv[1]].shell('python3 -c "$@"', connect, nodes[sys.argv[2]].address)
"""
# To connect is not enough: that is what the engine's own proxy answers. This is a request for the API versions.
ASK = r"""
import concurrent.futures, socket, sys, time
def ask(_):
    began = time.monotonic()
    try:
        with socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=2) as connection:
            connection.sendall(b"\0\0\0\x0a" b"\0\x12\0\0" b"\0\0\0\1" b"\xff\xff")
            return time.monotonic() - began if connection.recv(4) else float("inf")
    except OSError:
        return float("inf")
count = int(sys.argv[3])
print(*concurrent.futures.ThreadPoolExecutor(count).map(ask, range(count)))
"""


class Bed:
    def __init__(self, environment, inside=()):
        """inside: what a command of this machine has to begin with to reach the bed."""
        self.environment, self.inside = {**os.environ, "PYTHONPATH": f"{ROOT}:{ROOT}/Docker", **environment}, list(inside)

    def run(self, *command, input=None, timeout=300):
        return subprocess.run([*self.inside, *map(str, command)], input=input, capture_output=True, text=True, timeout=timeout,
                              env=self.environment)

    def chaos(self, *arguments, expect=0):
        done = self.run(CHAOS, *arguments)
        assert done.returncode == expect, f"exit {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done.stderr if expect else done.stdout

    def refusal(self, *arguments):
        return self.chaos(*arguments, expect=1)

    def up(self, *arguments):
        said = self.chaos("up", *arguments)
        self.environment["APUS_BOOTSTRAP"] = re.search(r"APUS_BOOTSTRAP=(\S+)", said)[1]
        self.addresses = dict(zip(["apus-1", "apus-2", "apus-3"], self.environment["APUS_BOOTSTRAP"].split(",")))
        return said

    def apus(self, *arguments, input=None):
        done = self.run(BINARY, *arguments, input=input)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def wait_until_healthy(self):
        deadline = time.monotonic() + 60
        while (status := self.run(BINARY, "cluster", "status", "--timeout", "5s")).returncode != 0:
            assert time.monotonic() < deadline, status.stdout + status.stderr
            time.sleep(0.1)

    def told(self):
        """What `status` says of each node."""
        return dict(re.findall(r"^(apus-\d)  (.*)$", self.run(CHAOS, "status").stdout, re.MULTILINE))

    def answers(self, node, count=1):
        """After how many seconds so many clients of this machine have their first answer; infinite for one that has none."""
        host, port = self.addresses[node].split(":")
        return [float(line) for line in self.run(sys.executable, "-c", ASK, host, port, count).stdout.split()]

    def hears(self, node, other):
        """Whether the one node can connect to the other."""
        done = self.run(sys.executable, "-c", HEARS, node, other)
        assert done.returncode == 0 or "TimeoutError" in done.stderr or "timed out" in done.stderr, done.stderr
        return done.returncode == 0


def in_containers(engine, **environment):
    """With ports, names and images of its own, beside whatever runs on the same engine."""
    names = [f"{kind}_PORT_{number}" for kind in ["BROKER", "HTTP", "REGISTRY"] for number in (1, 2, 3)]
    ports = dict(zip(names, map(str, free_ports(len(names)))))
    return Bed({
        **engine.environment, "DOCKER": engine.docker_command, "BED_IMAGE": "apus-bed-test", "BED_DIRECTORY": "/nowhere",
        "COMPOSE_PROJECT_NAME": f"apus-test-{os.getpid()}", **ports, **environment}, engine.inside)
