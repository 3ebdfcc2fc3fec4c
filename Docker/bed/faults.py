"""The faults: what each does to a node, and how all are undone. They are the same for both beds, as both have a shell where the node is."""

import re
import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Callable

from bed.commands import Refusal

UNITS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000}
# The broker and controller listeners of both beds.
NODE_PORTS = "9092:9099,19092"


def milliseconds(text):
    match = re.fullmatch(r"([+-]?\d+)(ms|s|m|h)", text)
    if not match:
        raise Refusal(f"{text!r} is not a valid duration: use a value such as 100ms, 2s, -5m or 1h")
    return int(match[1]) * UNITS[match[2]]


def forward(text):
    if (value := milliseconds(text)) <= 0:
        raise Refusal(f"{text} must be greater than 0")
    return value


def percent(text):
    match = re.fullmatch(r"(\d+(?:\.\d+)?)%?", text)
    if not match or not 0 < float(match[1]) <= 100:
        raise Refusal(f"{text!r} is not a valid percentage: use a value above 0 and up to 100, such as 10%")
    return float(match[1])


def filter_packets(node, name, chain, *rule):
    """The rule's comment is what `status` tells: so it is true after a restart as well, which takes the rules away."""
    node.shell('iptables -w -A "$@"', chain, "-m", "comment", "--comment", name, *rule)


def write_number(node, place, value):
    """Into the file that faults.c has mapped."""
    octal = "".join(f"\\{byte:03o}" for byte in struct.pack("=q", value))
    node.shell('printf "$1" | dd of="$FAULTS" bs=8 seek="$2" conv=notrunc,nocreat status=none', octal, str(place))


def kill(nodes, _):
    for node in nodes:
        node.kill()


def pause(nodes, _):
    for node in nodes:
        node.pause()


def partition(nodes, _):
    if len(nodes) < 2:
        raise Refusal("a network partition needs at least two nodes; use `isolate` to disconnect a single node")
    for node in nodes:
        for other in nodes:
            if node is not other:
                filter_packets(node, f"partition from {other.name}", "INPUT", "-s", other.address, "-j", "DROP")


def isolate(nodes, _):
    for node in nodes:
        filter_packets(node, "isolate", "INPUT", "-i", "eth0", "-j", "DROP")
        filter_packets(node, "isolate", "OUTPUT", "-o", "eth0", "-j", "DROP")


def unreachable(nodes, _):
    """Connections that others have open are reset, and new ones hang. Those that the node opens itself come from other ports."""
    ports = ("-i", "eth0", "-p", "tcp", "-m", "multiport", "--dports", NODE_PORTS)
    for node in nodes:
        filter_packets(node, "unreachable", "INPUT", *ports, "--syn", "-j", "DROP")
        filter_packets(node, "unreachable", "INPUT", *ports, "-j", "REJECT", "--reject-with", "tcp-reset")


def delay(nodes, amount):
    program = Path(__file__).with_name("delay.py").read_text()
    for node in nodes:
        node.shell('python3 -c "$@" "$FAULTS.delay"', program, "0", str(amount), str(amount / 10))
        filter_packets(node, f"delay {amount} ms", "INPUT", "-i", "eth0", "-j", "NFQUEUE", "--queue-num", "0", "--queue-bypass")


def separate_zone(node):
    """With `up --zones`, packets take 2 ms to reach a node. That is no fault, so it has a queue and a table that `heal` leaves alone."""
    if "BED_ZONES" in node.environment:
        script = """[ ! -e "$FAULTS.zones" ] || exit 0
        python3 -c "$1" 1 2 0 "$FAULTS.zones"
        iptables -w -t mangle -A INPUT -i eth0 -j NFQUEUE --queue-num 1 --queue-bypass"""
        node.shell(script, Path(__file__).with_name("delay.py").read_text())


def loss(nodes, amount):
    for node in nodes:
        filter_packets(node, f"loss {amount:g}%", "INPUT", "-i", "eth0", "-m", "statistic", "--mode", "random",
                       "--probability", str(amount / 100), "-j", "DROP")


def clock(nodes, amount):
    for node in nodes:
        write_number(node, 0, amount)


def slow_disk(nodes, amount):
    for node in nodes:
        write_number(node, 1, amount)


def fill_disk(nodes, _):
    for node in nodes:
        node.on_disk("cat /dev/zero >ballast 2>/dev/null || true")


@dataclass(frozen=True)
class Fault:
    do: Callable
    text: str
    # What --by says if it is not given, and what reads it.
    by: str = ""
    read: Callable = None


FAULTS = {
    "kill": Fault(kill, "kill the process (SIGKILL)"),
    "pause": Fault(pause, "suspend the process"),
    "partition": Fault(partition, "drop traffic between the given nodes; clients still reach them"),
    "isolate": Fault(isolate, "drop all inbound and outbound traffic"),
    "unreachable": Fault(unreachable, "drop inbound connections, as after a move to a new address; the node's own ones work"),
    "delay": Fault(delay, "delay inbound packets", "100ms", forward),
    "loss": Fault(loss, "drop a percentage of inbound packets", "10%", percent),
    "slow-disk": Fault(slow_disk, "add latency to every fsync", "100ms", forward),
    "fill-disk": Fault(fill_disk, "fill the data disk"),
    "clock": Fault(clock, "shift the clock forward, or back with a negative value", "10m", milliseconds),
}


def make(name, nodes, by=None):
    """Does it to these nodes. Refuses what could not be seen: a second fault of one kind, or any on a node that does not run."""
    fault = FAULTS[name]
    if by and not fault.read:
        raise Refusal(f"{name} does not accept --by")
    amount = fault.read(by or fault.by) if fault.read else None
    for node in nodes:
        if node.state != "running":
            raise Refusal(f"{node.name} is {node.state}: run `Docker/chaos heal {node.name}` first")
        if present := [each for each in faults_of(node) if each.split()[0] == name]:
            raise Refusal(f"{node.name} already has this fault ({', '.join(present)}): run `Docker/chaos heal {node.name}` first")
    fault.do(nodes, amount)


def faults_of(node):
    """What is done to a node that runs, read from where it is done."""
    said = node.shell('iptables -w -S; od -An -v -td8 -w8 "$FAULTS"; [ ! -e "$APUS_LOG_DIRS/ballast" ] || echo ballast')
    found = list(dict.fromkeys(re.findall(r'--comment "?((?:partition|isolate|unreachable|delay|loss)[^"\n]*?)"? -', said)))
    ahead, slower = (int(number) for number in re.findall(r"^ *(-?\d+)$", said, re.MULTILINE))
    if ahead:
        found.append(f"clock {abs(ahead) / 1000:g} s {'ahead' if ahead > 0 else 'behind'}")
    if slower:
        found.append(f"slow-disk {slower} ms")
    return found + ["fill-disk"] * said.endswith("ballast\n")


UNDO = """
iptables -w -F
if [ -e "$FAULTS.delay" ]; then kill "$(cat "$FAULTS.delay")" || true; rm "$FAULTS.delay"; fi
[ ! -e "$FAULTS" ] || dd if=/dev/zero of="$FAULTS" bs=16 count=1 conv=notrunc,nocreat status=none
"""


def heal(node):
    """Undoes all of them."""
    if node.has_own_disk:
        node.on_disk("rm -f ballast")
    state = node.state
    if state == "paused":
        node.resume()
    elif state != "running":
        node.start()
    node.shell(UNDO)
    separate_zone(node)
