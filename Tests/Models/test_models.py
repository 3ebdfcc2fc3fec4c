"""Checks the Promela models with Spin: the rules hold in every reachable state, and each broken variant reaches its fault.

To read a counterexample, copy the models to an empty directory and run, for example:

    spin -DSETTINGS_FIRST -a isr.pml && cc -DSAFETY -o pan pan.c && ./pan -m200000; spin -DSETTINGS_FIRST -t -T isr.pml
"""

import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

MODELS = Path(__file__).parent
COMPILER = shutil.which("cc") or "clang"


@dataclass(frozen=True)
class Configuration:
    model: str
    bounds: str
    is_long: bool = False


CONFIGURATIONS = {
    "minimums": Configuration("isr", "CHANGES=4"),
    "more-minimums": Configuration("isr", "CHANGES=5", is_long=True),
    "minimums-4-replicas": Configuration("isr", "N=4 CHANGES=4", is_long=True),
    "minimums-2-records": Configuration("isr", "RECORDS=2 CHANGES=5", is_long=True),
    "flush": Configuration("isr", "N=2 CRASHES=1 CHANGES=3"),
    "flush-3-replicas": Configuration("isr", "CRASHES=1 MINIMUMS=0 CHANGES=3", is_long=True),
    "flush-2-crashes": Configuration("isr", "N=2 RECORDS=2 CRASHES=2 CHANGES=3", is_long=True),
    "power-loss": Configuration("elections", "RECORDS=1 MINIMUM=1"),
    "power-loss-minimum-2": Configuration("elections", "RECORDS=1 MINIMUM=2"),
    "power-loss-2-records": Configuration("elections", "RECORDS=2 MINIMUM=1", is_long=True),
    "power-loss-3-epochs": Configuration("elections", "RECORDS=1 EPOCHS=3 MINIMUM=2", is_long=True),
    "no-elr": Configuration("elections", "RECORDS=1 ELR=0"),
    "no-elr-2-records": Configuration("elections", "RECORDS=2 ELR=0", is_long=True),
    "old-copy": Configuration("elections", "RECORDS=1 OLD_COPY=1"),
    "old-copy-either-policy": Configuration("elections", "RECORDS=1 OLD_COPY=2"),
    "old-copy-2-records": Configuration("elections", "RECORDS=2 OLD_COPY=1", is_long=True),
    "reassignment": Configuration("reassignment", "N=4 FACTOR=2"),
    "reassignment-minimum-3": Configuration("reassignment", "N=5 FACTOR=3 MINIMUM=3 REQUESTS=1"),
    "reassignment-5-brokers": Configuration("reassignment", "N=5 FACTOR=3", is_long=True),
    "reassignment-minimum-1": Configuration("reassignment", "N=5 FACTOR=2 MINIMUM=1", is_long=True),
    "repair": Configuration("reassignment", "N=5 FACTOR=3 REPAIRS=1"),
    "leases": Configuration("leases", "SESSION=9"),
    "firewall": Configuration("leases", "SESSION=9 FIREWALL=1"),
    "firewall-long-session": Configuration("leases", "SESSION=18 FIREWALL=1", is_long=True),
}

# Each variant breaks a configuration that passes without it, and must reach this fault.
VARIANTS = {
    "SHRINK_FROM_RESPONSE": ("minimums", "candidateLacksRecord"),
    "EXPANSION_FROM_RESPONSE": ("minimums", "candidateLacksRecord"),
    "RESPONSE_IGNORES_RACKS": ("more-minimums", "candidateLacksRecord"),
    "LEADER_IGNORES_RACKS": ("minimums", "committedInTooFewRacks"),
    "LOWER_MINIMUM_KEEPS_ELR": ("minimums", "candidateLacksRecord"),
    "SETTINGS_FIRST": ("minimums", "candidateLacksRecord"),
    "PARTITION_FIRST": ("minimums", "candidateLacksRecord"),
    "COUNTS_UNSYNCED_FETCH": ("flush", "committedUnsynced"),
    "KEEPS_UNSYNCED_PROGRESS": ("flush", "committedUnsynced"),
    "IGNORES_NOTE": ("flush", "candidateLacksRecord"),
    "NOTE_ENDS_BEFORE_FLUSH": ("flush", "candidateLacksRecord"),
    "NOTE_ENDS_UNREPORTED": ("flush", "candidateLacksRecord"),
    "IGNORES_BROKER_EPOCH": ("flush", "candidateLacksRecord"),
    "LAST_LEADER_UNCOMPARED": ("power-loss", "cutsRunningReplica"),
    "HIGHEST_OF_ALL": ("power-loss", "cutsFormerMember"),
    "FORMER_MEMBER_MISSING": ("power-loss-minimum-2", "cutsFormerMember"),
    "FORMER_MEMBERS_ONLY": ("power-loss", "cutsRunningReplica"),
    "SUSPECT_IS_UNCONFIRMED": ("power-loss", "electedLacksRecord"),
    "TRUSTS_OLD_COMMITS": ("power-loss", "cutsFormerMember"),
    "IGNORES_WITNESSES": ("old-copy", "cutsKnownRecord"),
    "CUTS_LONGER_SUSPECT": ("old-copy-either-policy", "cutsFormerMember"),
    "WITNESS_BY_OFFSET": ("power-loss", "cutsKnownRecord"),
    "GUESSES_BETWEEN_FORKS": ("power-loss", "cutsRunningReplica"),
    "REVERT_DROPS_HOLDERS": ("reassignment", "controllerDropsCopies"),
    "DROPS_ELIGIBLE_TARGET": ("reassignment", "controllerDropsCopies"),
    "DROPS_REMOVING_HOLDER": ("reassignment-minimum-3", "controllerDropsCopies"),
    "KEEPS_STALE_REPLICA": ("reassignment", "controllerDropsCopies"),
    "COMPLETES_BELOW_MINIMUM": ("reassignment", "completionDropsCopies"),
    "CANCEL_DROPS_HOLDERS": ("reassignment", "cancellationDropsCopies"),
    "REPAIR_DROPS_HEALTHY": ("repair", "controllerDropsCopies"),
    "ELECTS_ADDING_REPLICA": ("reassignment", "electedUnfinishedCopy"),
    "FORGETS_UNFINISHED_COPY": ("reassignment", "electedUnfinishedCopy"),
    "DROPS_OFFLINE_COPY": ("reassignment", "offlineDropsCopy"),
    "TRUSTS_REFUSAL": ("firewall", "servesAfterFencing"),
    "IGNORES_DRIFT": ("leases", "servesAfterFencing"),
    "LEASE_FROM_RECEIPT": ("leases", "servesAfterFencing"),
    "FENCES_ON_DISCONNECT": ("leases", "servesAfterFencing"),
    "SHORTER_SESSION": ("leases", "servesAfterFencing"),
    "UNFENCES_TOO_EARLY": ("leases", "servesAfterFencing"),
    "NEVER_WITHHOLDS": ("leases", "servesTooLong"),
    "COMMITS_BY_LEASE": ("firewall", "losesAcknowledged"),
}

HOLDS, CUT_SHORT = "holds in every state", "search was cut short"

needs_spin = pytest.mark.skipif(not shutil.which("spin"), reason="spin is missing: run `.ci/setup test`")


def run(directory, *command):
    done = subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 0, f"{command} failed:\n{done.stdout}"
    return done.stdout


def search(directory, configuration, *defines, optimization="-O0", depth=200_000, megabytes=2000):
    """Returns the verdict, which is HOLDS, CUT_SHORT or the name of a fault, and the verifier's output."""
    for model in MODELS.glob("*.pml"):
        shutil.copy(model, directory)
    flags = [f"-D{define}" for define in (*configuration.bounds.split(), *defines)]
    run(directory, "spin", f"-P{COMPILER} -E -x c", *flags, "-a", f"{configuration.model}.pml")
    # Every step touches shared variables, so partial order reduction would save nothing.
    run(directory, COMPILER, optimization, "-w", "-DSAFETY", "-DNOREDUCE", "-DNOFAIR", f"-DMEMLIM={megabytes}", "-o", "pan", "pan.c")
    output = run(directory, "./pan", "-n", f"-m{depth}", "-w24" if configuration.is_long else "-w21")
    return verdict(output), output


def verdict(output):
    # The verifier exits with 0 whatever it finds, and also prints "errors: 0" after an incomplete search.
    if fault := re.search(r"assertion violated +!\((\w+)\)", output):
        return fault[1]
    if re.search(r"max search depth too small|reached -DMEMLIM bound|out of memory", output):
        return CUT_SHORT
    assert "Full statespace search" in output and "errors: 0\n" in output and "Search not completed" not in output, output
    return HOLDS


@needs_spin
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[pytest.mark.long] if each.is_long else []) for name, each in CONFIGURATIONS.items()]
)
def test_the_rules_hold(name, tmp_path):
    found, output = search(tmp_path, CONFIGURATIONS[name], optimization="-O1")
    print(output)
    assert found == HOLDS


@needs_spin
@pytest.mark.parametrize("variant", VARIANTS)
def test_a_broken_variant_reaches_its_fault(variant, tmp_path):
    name, fault = VARIANTS[variant]
    found, output = search(tmp_path, CONFIGURATIONS[name], variant, f"FAULT={fault}")
    assert found == fault, output


@needs_spin
@pytest.mark.parametrize("limit", [{"depth": 5}, {"megabytes": 32}], ids=["depth", "memory"])
def test_an_incomplete_search_does_not_pass(limit, tmp_path):
    found, output = search(tmp_path, CONFIGURATIONS["minimums"], **limit)
    assert "errors: 0\n" in output
    assert found == CUT_SHORT, output


@pytest.mark.parametrize("model", sorted(path.stem for path in MODELS.glob("*.pml") if path.stem != "common"))
def test_every_variant_is_described_and_run(model):
    text = (MODELS / f"{model}.pml").read_text()
    described = set(re.findall(r"^ \*   ([A-Z_]+)  ", text, re.MULTILINE))
    implemented = set(re.findall(r"(?:#ifn?def |defined\()(\w+)", text)) - set(re.findall(r"#define (\w+)", text))
    tested = {variant for variant, (name, _) in VARIANTS.items() if CONFIGURATIONS[name].model == model}
    assert described == implemented == tested
