"""The command line of the failover benchmark."""

import argparse
import json
import os
import shutil
from contextlib import suppress
from pathlib import Path

from Benchmarks import conditions
from Benchmarks.replicated.kafka_nodes import START, STORAGE
from Harness import haproxy, lab
from Harness.apus_process import BINARY

from .clients import CONSUMER_ROLES, COORDINATORS, DEFAULT_ROLES, LIBRARIES, PRODUCER_ROLES, PROFILES, SCOPES, combinations
from .faults import FAULTS

ROLES = (*PRODUCER_ROLES, *CONSUMER_ROLES)
SYSTEMS = ("apus", "kafka")
# A run that changes any other option does not overwrite the committed report.
FULL_RUN_OPTIONS = ("systems", "directory", "logs", "detail", "each", "report_only")


def setting(text: str) -> tuple[str, str]:
    key, separator, value = text.partition("=")
    if not key or not separator:
        raise argparse.ArgumentTypeError(f"{text!r} is not KEY=VALUE")
    return key, value


def client_setting(text: str) -> tuple[str, str, object]:
    """A selector, a key and a value. The Python libraries need numbers and Booleans as such."""
    name, value = setting(text)
    selector, _, key = name.rpartition(":")
    if selector not in ("", *LIBRARIES, *(f"{library}/{role}" for library in LIBRARIES for role in ROLES)):
        raise argparse.ArgumentTypeError(f"{selector!r} is not LIBRARY or LIBRARY/ROLE")
    with suppress(ValueError):
        return selector, key, json.loads(value)
    return selector, key, value


def make_parser(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument

    def choose(flag: str, choices: tuple[str, ...], default: tuple[str, ...], text: str) -> None:
        listing = f"{', '.join(choices)} (default: {' '.join(default) if default != choices else 'all of them'})"
        add(flag, nargs="+", choices=choices, default=list(default), metavar="NAME", help=f"{text}: {listing}")

    add("--quick", action="store_true", help="fewer rounds, and Kafka only if --systems names it")
    add("--systems", nargs="+", choices=SYSTEMS, help="default: apus, and kafka if KAFKA_HOME is set")
    choose("--faults", tuple(FAULTS), tuple(FAULTS), "faults")
    add("--rounds", type=int, help="rounds of each fault (default: 1 to 3, by fault)")
    add("--cap", type=float, default=70, metavar="SECONDS", help="how long a round waits for clients after the fault (default: 70)")
    add("--victim", choices=("any", "broker", "controller"), default="any", help="any: the active controller in one round of three")
    add("--stale-dns", type=float, default=30, metavar="SECONDS", help="how long a name keeps its old address (default: 30)")
    choose("--clients", LIBRARIES, LIBRARIES, "libraries; java needs KAFKA_HOME")
    choose("--profiles", PROFILES, PROFILES, "client settings; beside default clients, tuned ones use only the first scope")
    choose("--roles", ROLES, DEFAULT_ROLES, "kinds of producer, and group protocols")
    choose("--scopes", SCOPES, SCOPES[:2], "a client uses one partition of the failing node, one of each node, or one of another node")
    choose("--coordinators", COORDINATORS, COORDINATORS, "whether the failing node coordinates a client's group or transactions")
    route = parser.add_mutually_exclusive_group()
    route.add_argument("--haproxy", action="store_true", help="clients reach Apus through Packaging/haproxy.cfg")
    route.add_argument("--floating", action="store_true", help="clients reach Apus at floating addresses; needs root")
    add("--tls", action="store_true", help="clients use TLS; needs --haproxy or --floating")
    add("--idle-connections", type=int, default=0, metavar="COUNT", help="more connections to the failing node (default: 0)")
    add("--copies", type=int, default=1, help="clients of each kind in a round (default: 1)")
    add("--interval", type=float, default=100, metavar="MS", help="time between two records of a partition (default: 100)")
    add("--commit-interval", type=float, default=200, metavar="MS", help="time between timed commits; 0 for none (default: 200)")
    add("--binary", type=Path, default=BINARY, help="the Apus binary (default: $BROKER_BINARY or the release build)")
    add("--set", action="append", type=setting, default=[], metavar="KEY=VALUE", help="a setting of every Apus node")
    add("--kafka-set", action="append", type=setting, default=[], metavar="KEY=VALUE", help="a setting of every Kafka node")
    add("--client-set", action="append", type=client_setting, default=[], metavar="[LIBRARY[/ROLE]:]KEY=VALUE", help="a client setting")
    add("--logs", type=Path, metavar="DIRECTORY", help="keep the logs of nodes and clients here")
    add("--patch-kafka-python", action="store_true", help="fix the bug that hangs its transactional producer; see Docs/client-failover.md")
    add("--debug", nargs="+", choices=("nodes", "clients"), default=[], help="log at debug level; needs --logs")
    add("--each", action="store_true", help="print each client's pause after each round")
    add("--detail", action="store_true", help="split the printed summary by role, scope and coordinator")
    add("--directory", help="where brokers keep their data (default: .build)")
    add("--output", type=Path, help="directory of the report (default: Benchmarks/results for a full run, else .build/failover)")
    add("--append", action="store_true", help="keep the saved results of other faults; those of the other system are always kept")
    add("--report-only", action="store_true", help="render the saved results without measuring")
    return parser


def check_route(parser: argparse.ArgumentParser, options: argparse.Namespace) -> dict[str, str]:
    """Returns the faults that cannot run with it, and why."""
    if options.tls and not (options.haproxy or options.floating):
        parser.error("--tls needs --haproxy or --floating")
    if options.floating and ("kafka" in options.systems or lab.unavailable()):
        parser.error("--floating needs network namespaces, and works only with --systems apus")
    if options.haproxy and ("kafka" in options.systems or not haproxy.PROGRAM):
        parser.error("--haproxy needs the program haproxy, and works only with --systems apus")
    moves = (name for name in options.faults if options.haproxy and name in ("new-address", "rolling-restart"))
    return dict.fromkeys(moves, "the HAProxy configuration resolves names only once")


def parse(description: str | None, arguments: list[str]) -> argparse.Namespace:
    parser = make_parser(description)
    options = parser.parse_args(arguments)
    is_full = all(value == parser.get_default(key) for key, value in vars(options).items() if key not in FULL_RUN_OPTIONS)
    options.output = options.output or (conditions.RESULTS if is_full else conditions.ROOT / ".build/failover")
    if options.report_only:
        if not any((options.output / f"failover-{system}.json").is_file() for system in SYSTEMS):
            parser.error(f"{options.output} has no saved results")
        return options
    for name in "rounds", "cap", "copies", "interval", "stale_dns":
        if (value := getattr(options, name)) is not None and not value > 0:
            parser.error(f"--{name.replace('_', '-')} must be positive")
    if not options.commit_interval >= 0:
        parser.error("--commit-interval must not be negative")
    if options.debug and not options.logs:
        parser.error("--debug needs --logs")
    options.kafka_home = Path(home).resolve() if (home := os.environ.get("KAFKA_HOME")) else None
    is_routed = options.haproxy or options.floating
    options.systems = list(dict.fromkeys(options.systems or (SYSTEMS if home and not options.quick and not is_routed else SYSTEMS[:1])))
    if "kafka" in options.systems and not home:
        parser.error("--systems kafka needs KAFKA_HOME")
    options.binary = options.binary.resolve()
    for system in options.systems:
        for path in [options.binary] if system == "apus" else [options.kafka_home / script for script in (STORAGE, START)]:
            if not (path.is_file() and os.access(path, os.X_OK)):
                parser.error(f"{path} is not an executable file")
    options.skipped = check_route(parser, options)
    if "java" in options.clients and not (home and shutil.which("javac")):
        options.skipped["java"] = "javac is not installed" if home else "KAFKA_HOME is not set"
        options.clients = [library for library in options.clients if library != "java"]
    # Both profiles with all scopes would saturate two cores.
    scopes = {"default": options.scopes, "tuned": options.scopes[:1] if "default" in options.profiles else options.scopes}
    options.client_list = options.copies * [
        client
        for profile in options.profiles
        for client in combinations(options.clients, profile, options.roles, scopes[profile], options.coordinators)
    ]
    if not options.client_list:
        parser.error(f"no client matches these options{''.join(f'; {name}: {why}' for name, why in options.skipped.items())}")
    options.directory = conditions.data_root(options.directory, needs_disk=is_full).resolve()
    return options
