"""The commands of `Docker/chaos`."""

import argparse
import contextlib
import re
import socket
import subprocess
import sys
import time

from bed import campaign
from bed.commands import Refusal, run
from bed.containers import Containers
from bed.faults import FAULTS, faults_of, heal, make, separate_zone
from bed.local import Processes

DESCRIPTION = """Inject faults into a three-node test cluster, running in containers or, without Docker, in network namespaces.
A fault stays active until you run `Docker/chaos heal`."""


def find():
    return Processes.find() or Containers.find()


def existing():
    if bed := find():
        return bed
    raise Refusal("no test bed is up: `Docker/chaos up` starts one in containers, `Docker/chaos up --local` one without Docker")


def chosen(bed, names):
    for name in names:
        if name not in bed.nodes:
            raise Refusal(f"unknown node {name}: choose from {', '.join(bed.nodes)}")
    return [bed.nodes[name] for name in dict.fromkeys(names)]


def wait_until_orders_flow(bed):
    deadline = time.monotonic() + 60
    while True:
        status = run(*bed.client("apus", "cluster", "status", "--timeout", "2s"), check=False)
        if status.returncode == 0 and run(
                *bed.client("apus", "consume", "orders", "--from-beginning", "--count", "1", "--timeout", "2s"), check=False).returncode == 0:
            return
        for node in bed.nodes.values():
            if node.state != "running":
                raise Refusal(f"{node.name} is {node.state}. Last log lines:\n{node.log()}")
        if time.monotonic() > deadline:
            raise Refusal(f"the cluster is not healthy after a minute:\n{status.stdout}{status.stderr}")
        time.sleep(0.1)


def check_advertised(bed):
    """A client that reaches one node is sent on to where the others say they are."""
    for node in bed.nodes.values():
        if not node.reached_at:
            continue
        host, port = node.reached_at
        try:
            socket.create_connection((host, port), timeout=5).close()
        except OSError as error:
            raise Refusal(f"{node.name} advertises {host}:{port}, which is unreachable from this machine ({error.strerror or error}): "
                          "check advertised.listeners, port mappings and firewalls") from None


def up(options):
    if find():
        raise Refusal("a test bed is already running: `Docker/chaos status` shows it, `Docker/chaos down` stops it")
    if options.floating and (options.local or options.secure):
        raise Refusal("--floating cannot be combined with --local or --secure")
    began = time.monotonic()
    if options.local:
        bed = Processes.up(options.secure, options.zones)
    else:
        bed = Containers.up(options.keep, options.secure, options.floating, options.zones)
    wait_until_orders_flow(bed)
    for node in bed.nodes.values():
        separate_zone(node)
    check_advertised(bed)
    bootstrap = ",".join(f"{host}:{port}" for host, port in (node.reached_at for node in bed.nodes.values()))
    login = f"\n  {bed.login}" if options.secure else ""
    print(f"""{', '.join(bed.nodes)} are up after {time.monotonic() - began:.1f} s. A sample client is producing to the topic orders.
  {bed.orders}
  export APUS_BOOTSTRAP={bootstrap}{login}
  Docker/chaos kill apus-1        # or another fault: Docker/chaos --help
  Docker/chaos status
  Docker/chaos heal""")


def down(_):
    if bed := find():
        bed.down()
    else:
        print("no test bed is up")


def status(_):
    bed = existing()
    for node in bed.nodes.values():
        state, found = node.state, []
        if state == "running":
            # It may end just now.
            with contextlib.suppress(Refusal):
                found = faults_of(node)
        print(f"{node.name}  {state}{': ' if found else ''}{', '.join(found)}")
    print(flush=True)
    return subprocess.run(bed.client("apus", "cluster", "status", "--timeout", "5s")).returncode


def break_nodes(options):
    make(options.command, chosen(existing(), options.nodes), options.by)


def heal_nodes(options):
    bed = existing()
    for node in chosen(bed, options.nodes or bed.nodes):
        heal(node)


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.print_usage(sys.stderr)
        self.exit(64, f"{self.prog}: {message}\n")


def parser():
    top = Parser(prog="Docker/chaos", description=DESCRIPTION)
    commands = top.add_subparsers(dest="command", required=True, metavar="COMMAND")

    def add(name, do, text):
        command = commands.add_parser(name, help=text.replace("%", "%%"), description=f"{name}: {text}.")
        command.set_defaults(do=do)
        return command

    start = add("up", up, "start the test bed in containers: three nodes, each with a small disk, and a sample client")
    start.add_argument("--secure", action="store_true", help="enable TLS, SASL and ACLs, as `apus security init` sets them up")
    start.add_argument("--floating", action="store_true", help="give each broker a floating address, which the sample client uses")
    start.add_argument("--zones", action="store_true", help="put the nodes into zones a, b and c, 2 ms apart, with all leaders in a")
    start = start.add_mutually_exclusive_group()
    start.add_argument("--local", action="store_true", help="run processes in network namespaces, without Docker; needs root")
    start.add_argument("--keep", action="store_true", help="keep the data in persistent Docker volumes")
    add("down", down, "stop the test bed")
    add("status", status, "show each node's active faults and the cluster's health")
    for name, fault in FAULTS.items():
        command = add(name, break_nodes, fault.text + (f" (--by {fault.by})" if fault.by else ""))
        command.add_argument("nodes", nargs="+", metavar="NODE")
        command.add_argument("--by", help=f"size of the fault; default: {fault.by}".replace("%", "%%") if fault.by else argparse.SUPPRESS)
    undo = add("heal", heal_nodes, "remove all faults from the given nodes (default: all nodes)")
    undo.add_argument("nodes", nargs="*", metavar="NODE")
    campaign.add_options(add("run", lambda options: campaign.run(existing(), options),
                             "inject random faults while producing, then report lost, duplicated and reordered records"))
    return top


def main():
    # `--by -1h` has a value that argparse takes for an option.
    options = parser().parse_args(re.sub("\n--by\n", "\n--by=", "\n".join(sys.argv[1:])).splitlines())
    try:
        return options.do(options)
    except Refusal as refusal:
        print(f"chaos: {refusal}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
