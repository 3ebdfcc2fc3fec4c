"""Sends the same requests to Kafka and to Apus, and compares the responses.

A case is a function in a file `cases_AREA.py`. It gets a `session.Session`, and returns a response, or a dict of several:

    @case(SECURE, rows={"oldest": 2, "newest": 7})      # one case per row; the default setup is PLAIN
    def create_without_rights(s, version):
        return s.call("CreateTopics", version, user=s.name, Topics=[{"Name": s.name, "NumPartitions": 1, "ReplicationFactor": 1}])

Field names are those of the `.wire` schemas. Each file starts its own cluster for each `setups.Setup` that it uses. A case must give the
same result alone and after any other, so it names its resources after `s.name`, and undoes changes to the whole cluster.
`results.Normalizer` removes message texts, ports, IDs, times and the order of sets. Use `s.alias` for other generated values.

    KAFKA_HOME=... .build/venv/bin/python Tests/Differential/differential.py record [REGEX]     # writes fixtures/AREA.json
    .build/venv/bin/python Tests/Differential/differential.py compare [REGEX]                   # prints the unlisted differences

REGEX selects cases by their ID, such as `topics/create_without_rights.oldest`. To record a newer Kafka, delete the fixtures first.

Fix a difference, or copy its line from `compare` into a file in `differences/`, below a line `[REASON]`. REASON is a quotation from
Docs/compatibility.md or Docs/share-groups.md that gives the reason.
"""

import argparse
import functools
import importlib
import json
import re
import sys
import tempfile
import traceback
import zlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import results
from session import FIXTURES, KAFKA_APIS, Session
from setups import PLAIN, Setup, SetupCluster
from Tests.Migration.kafka_cluster import APUS, KAFKA, KAFKA_HOME

HERE = Path(__file__).parent
FAILURE = "the case failed"


@dataclass
class Case:
    area: str
    name: str
    setup: Setup
    run: Callable

    @property
    def id(self):
        return f"{self.area}/{self.name}"

    @property
    def resource_name(self):
        """Legal as a topic and as a JAAS user, and never the prefix of another case's."""
        return f"case-{zlib.crc32(self.id.encode()):08x}"


def case(setup=PLAIN, rows=None):
    """`rows` maps a label to the function's further arguments: a tuple, or a single value. A list of values labels itself."""

    def declare(function):
        area = function.__module__.removeprefix("cases_")
        labelled = rows if isinstance(rows, dict) else {str(each): each for each in rows or ()}
        table = {f"{function.__name__}.{label}": row if isinstance(row, tuple) else (row,) for label, row in labelled.items()}
        function.cases = [
            Case(area, name, setup, lambda session, row=row: function(session, *row))
            for name, row in (table or {function.__name__: ()}).items()
        ]
        return function

    return declare


@functools.cache
def all_cases():
    modules = [importlib.import_module(path.stem) for path in sorted(HERE.glob("cases_*.py"))]
    functions = [each for module in modules for each in vars(module).values() if getattr(each, "__module__", None) == module.__name__]
    return [each for function in functions for each in getattr(function, "cases", ())]


def run_case(cluster, chosen):
    session = Session(cluster, chosen.resource_name)
    try:
        result = chosen.run(session)
        if not session.is_settled:
            session.settle()
        return {"apis": " ".join(sorted(session.apis)), "result": results.Normalizer(session).value(result)}
    except Exception:
        return {FAILURE: traceback.format_exc()}
    finally:
        session.close()


def run_group(program, cases):
    users = [each.resource_name for each in cases]
    with tempfile.TemporaryDirectory() as directory, SetupCluster(directory, cases[0].setup, program, users) as cluster:
        session = Session(cluster, "start")
        if program == KAFKA and not KAFKA_APIS.exists():
            advertised = session.channel().call("ApiVersions", 4, ClientSoftwareName="differential", ClientSoftwareVersion="1")["ApiKeys"]
            versions = {str(each["ApiKey"]): [each["MinVersion"], each["MaxVersion"]] for each in advertised}
            KAFKA_APIS.write_text(results.pretty(versions) + "\n")
        session.settle()
        session.close()
        outcomes = {each.id: run_case(cluster, each) for each in cases}
        assert all(node.is_running for node in cluster.nodes.values()), f"a node has exited:\n{cluster.logs()}"
        return outcomes


def run(program, cases):
    """Returns {case ID: outcome}."""
    groups = {}
    for each in cases:
        groups.setdefault((each.area, each.setup), []).append(each)
    with ThreadPoolExecutor(1 if program == KAFKA else 4) as pool:
        return {key: value for group in pool.map(functools.partial(run_group, program), groups.values()) for key, value in group.items()}


@functools.cache
def recorded(area):
    path = FIXTURES / f"{area}.json"
    return json.loads(path.read_text()) if path.exists() else {}


def difference_lines(chosen, outcome):
    if FAILURE in outcome:
        return [f"{chosen.id} | {FAILURE}: {outcome[FAILURE]}"]
    if chosen.name not in recorded(chosen.area):
        return [f"{chosen.id} | not recorded"]
    return [f"{chosen.id} | {line}" for line in results.differences(recorded(chosen.area)[chosen.name]["result"], outcome["result"])]


@functools.cache
def listed_differences():
    """{line: reason}"""
    listed = {}
    for path in sorted(HERE.glob("differences/*.txt")):
        reason = None
        for line in path.read_text().splitlines():
            if line.startswith("["):
                reason = line[1:-1]
            elif line and not line.startswith("#"):
                assert reason, f"{path}: no [reason] above {line}"
                listed[line] = reason
    return listed


def mismatches(chosen, outcome):
    """The differences that are not listed, and the listed ones that are gone."""
    found = difference_lines(chosen, outcome)
    listed = [line for line in listed_differences() if line.startswith(f"{chosen.id} | ")]
    return [line for line in found if line not in listed] + [f"no longer differs: {line}" for line in listed if line not in found]


def record(cases):
    """Keeps the recorded results of the other cases. Returns the failures."""
    outcomes = run(KAFKA, cases)
    good = {key: outcome for key, outcome in outcomes.items() if FAILURE not in outcome}
    for area in {each.area for each in cases}:
        merged = {each.name: good.get(each.id, recorded(area).get(each.name)) for each in all_cases() if each.area == area}
        (FIXTURES / f"{area}.json").write_text(results.pretty({name: each for name, each in merged.items() if each}) + "\n")
    return [f"{key} | {FAILURE}: {outcome[FAILURE]}" for key, outcome in outcomes.items() if key not in good]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("action", choices=["record", "compare"])
    parser.add_argument("regex", nargs="?", default="")
    arguments = parser.parse_args()
    cases = [each for each in all_cases() if re.search(arguments.regex, each.id)]
    if not cases:
        parser.error(f"no case matches {arguments.regex}")
    if arguments.action == "record":
        if not KAFKA_HOME:
            parser.error("KAFKA_HOME is not set")
        problems = record(cases)
    else:
        outcomes = run(APUS, cases)
        problems = [line for each in cases for line in mismatches(each, outcomes[each.id])]
    print(*problems, f"{len(cases)} cases, {len({line.partition(' | ')[0] for line in problems})} with problems", sep="\n")
    return bool(problems)


if __name__ == "__main__":
    sys.exit(main())
