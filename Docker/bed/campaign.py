"""`Docker/chaos run`: random faults, one at a time, while `apus verify` writes and afterwards reads all of it.

One node is broken at a time, or the way between two: a cluster of three with min.insync.replicas=2 must lose nothing then. The next fault may
come while the last node still catches up, so that partitions may well be unavailable for a while.
"""

import collections
import json
import random
import signal
import subprocess
import sys
import time

from bed.commands import Refusal
from bed.faults import FAULTS, heal, make

# Seconds: how long a fault stays, how long none is made after it, and how long the last is healed before the writing ends.
HOLD, REST, SETTLE = (1, 10), (0.5, 5), 5

# `apus verify` on the side of the client. It ends its writing early once its input is closed: no signal gets into a container.
WORKLOAD = """
exec 3<&0
apus verify --json --duration "$1" & verify=$!
{ cat <&3; kill "$verify"; } >/dev/null 2>&1 &
wait "$verify"
"""


def add_options(parser):
    parser.add_argument("--minutes", type=float, default=2, help="how long to produce; default: 2")
    parser.add_argument("--seed", type=int, help="seed of the fault sequence, to repeat a run; default: random")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=list(FAULTS), metavar="FAULT", help="faults to inject; default: all")
    parser.add_argument("--json", action="store_true", help="print the summary as a JSON object")


def steps(seed, faults, nodes):
    """Without end: (rest before it, fault, names of nodes, how long it stays)."""
    generator = random.Random(seed)
    while True:
        fault = generator.choice(faults)
        yield (generator.uniform(*REST), fault, generator.sample(nodes, 2 if fault == "partition" else 1), generator.uniform(*HOLD))


def make_faults(bed, options, seed, until, tell, made, refused):
    """Until then. Counts in `made`, and says in `refused` why others were not."""
    for rest, fault, names, hold in steps(seed, options.faults, list(bed.nodes)):
        if time.monotonic() + rest + hold + SETTLE > until:
            return
        time.sleep(rest)
        nodes = [bed.nodes[name] for name in names]
        try:
            make(fault, nodes)
            made[fault] += 1
            tell(f"{fault} {' '.join(names)}, for {hold:.1f} s")
            time.sleep(hold)
        except Refusal as refusal:
            refused[fault] = str(refusal)
            tell(f"{fault} {' '.join(names)} was skipped: {refusal}")
        finally:
            for node in nodes:
                heal(node)


def run(bed, options):
    seed = random.randrange(10**6) if options.seed is None else options.seed
    seconds = options.minutes * 60
    began = time.monotonic()

    def tell(text):
        print(f"{time.monotonic() - began:7.1f} s  {text}", file=sys.stderr, flush=True)

    tell(f"writing to {', '.join(bed.nodes)} for {seconds:g} s; the seed is {seed}")
    # In a session of its own, so that Ctrl-C does not take it away before it has reported.
    workload = subprocess.Popen(
        bed.client("sh", "-c", WORKLOAD, "sh", f"{round(seconds)}s"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        start_new_session=True)
    made, refused = collections.Counter(), {}
    # A shell that starts it in the background has it ignore the one, and a supervisor sends the other.
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, signal.default_int_handler)
    try:
        make_faults(bed, options, seed, began + seconds, tell, made, refused)
        tell("no more faults")
        workload.wait()
    except KeyboardInterrupt:
        tell("interrupted: healing all nodes, then verifying the produced records")
        for node in bed.nodes.values():
            heal(node)
    said, _ = workload.communicate()
    try:
        found = json.loads(said)
    except json.JSONDecodeError:
        raise Refusal(f"`apus verify` exited with code {workload.returncode} and no report; its messages are above") from None
    summary = {"seed": seed, "faults": dict(made), "notMade": refused, **found}
    print(json.dumps(summary) if options.json else described(summary))
    return 0 if workload.returncode == 0 else 1


def described(summary):
    lines = [
        f"seed {summary['seed']}; faults: {', '.join(f'{count} {name}' for name, count in summary['faults'].items()) or 'none'}",
        *(f"skipped: {name}: {reason}" for name, reason in summary["notMade"].items()),
        "", "     sent  acknowledged    failed      read      lost  duplicated  reordered",
        "{sent:9,}{acknowledged:14,}{failed:10,}{read:10,}{lost:10,}{duplicated:12,}{reordered:11,}".format(**summary),
        "", "PARTITION  NOT WRITABLE  LONGEST MS  TOTAL MS",
        *("{partition:9}{interruptions:14,}{longestMs:12,}{totalMs:10,}".format(**each) for each in summary["partitions"]),
    ]
    return "\n".join(lines)
