"""Seeds in which the simulation of whole clusters found a bug. None of them may be found again.

They run on the release build, which takes a tenth of the debug build's time for them. A seed that fails prints its story, and the command
that shows it again.
"""

import json
import re
import subprocess
from collections import Counter

import pytest

from Harness.apus_process import BINARY

# What there was to go wrong when the seeds were found: with more, another seed is another story.
FIRST = ["clock", "crash-at-write", "cut", "disk-error", "full-disk", "isolate", "kill", "pause", "power", "power-at-write", "reset",
         "restart", "rolling", "slow-disk", "slow-wire"]
ALL = [*FIRST, "elect", "reassign", "topics"]
SECOND = [*ALL, "blackout", "bit-flip", "reassign-kill", "voters", "unclean"]
UPGRADE = [*SECOND, "upgrade"]
ROT = [*UPGRADE, "rot"]
NEW_DISK = [*ROT, "new-disk"]
UPKEEP = [*NEW_DISK, "slow-opening", "upkeep"]
FEW = ["kill", "power", "restart", "isolate", "cut", "voters", "upgrade"]


def swept(*seeds):
    """As the long run has them since it has all faults: the seed says which kind of cluster it is."""
    return [(seed, {4: 5, 9: "separate"}.get(seed // 50 % 10, 3), 75, "mixed", UPKEEP) for seed in seeds]


SEEDS = [
    # A leader without a lease showed consumers an older high watermark.
    (24, 1, 40, "busy", FIRST),
    # A directory was marked as clean while its logs were being opened.
    (109, 1, 40, "busy", FIRST),
    # Of a producer's batches only the last was known after a clean restart.
    (126, 1, 40, "busy", FIRST),
    # Power that was lost while a topic was made left an empty `partition.metadata`, and the partition out of service.
    (25, 1, 40, "busy", ALL),
    (1003, 3, 60, "busy", ALL),
    # A new leader told consumers that the log ended before what they had read.
    (1005, 3, 60, "busy", ALL),
    (1006, 3, 60, "busy", ALL),
    # A fetcher that backed off woke itself without end.
    (1012, 3, 60, "busy", SECOND),
    # A replica that was out of the ISR and held everything was never proposed again.
    (7092, 3, 60, "busy", SECOND),
    (8000, 5, 60, "busy", SECOND),
    (8010, 5, 60, "busy", SECOND),
    # What a write that had failed for want of room left in a segment came back with a loss of power.
    (7093, 3, 60, "busy", SECOND),
    # Producers sent more than five batches past one that waited at a former leader, which no leader can know again.
    (100_144, 3, 60, "busy", FEW),
    # A leader that wrote nothing in its epoch took the next one's records of an earlier epoch for its own epoch's, and refused for good to
    # follow.
    (100_172, 3, 60, "busy", FEW),
    # A bit of a batch's base offset that was wrong after a loss of power, which no checksum covers: the log went on 16 million offsets
    # later.
    (1_000_510, 3, 75, "varied", UPGRADE),
    # The same in a metadata log, which could not be read.
    (2_000_174, 5, 75, "varied", UPGRADE),
    # A checker overlooked the end of a log that was followed by two new segments.
    (5_000_108, 3, 75, "varied", UPGRADE),
    # A member whose partitions were in an answer that was lost never learned of them.
    (7_000_008, 3, 75, "groups", UPGRADE),
    # Records without numbers, handed over to a leader that wrote them and then lost its place, were handed over again.
    (7_100_256, 3, 75, "groups", UPGRADE),
    # A replica that had copied a compacted log took its gaps for losses when it recovered, and cut what was committed.
    (310_054, 3, 75, "groups", UPGRADE),
    # A follower found no descriptor in the middle of a cut, and its log stayed out of service until the next start.
    (5_000_178, 3, 75, "varied", ROT),
    # A broker whose metadata log had no room left did not hear that others led instead, and answered as the leader.
    (6_000_010, 3, 75, "varied", ROT),
    (6_000_236, 3, 75, "varied", ROT),
    # A checker took a write without its offset, which the power had interrupted, for the log's end.
    (6_000_017, 3, 75, "varied", ROT),
    # Repairs that a full disk had prevented came long after there was room again.
    (6_000_026, 3, 75, "varied", ROT),
    # Checkers wondered at a topic that was made again, and at what a leader acknowledged alone before it heard of its successor.
    (6_000_396, 3, 75, "varied", ROT),
    (6_000_595, 3, 75, "varied", ROT),
    # Replicas whose disk had been full asked again half a minute after there was room.
    (8_700_455, 3, 75, "varied", NEW_DISK),
    # A sealed segment had lost its table and a frame's head, and was not repaired.
    (8_700_714, 3, 75, "varied", NEW_DISK),
    # Followers that asked a moment before their leader knew that it led never came into its ISR, unless somebody wrote.
    (8_702_502, 3, 75, "varied", NEW_DISK),
    # A rotten byte of a sealed segment, in which the producers had to be looked for again, kept the log out of service.
    (8_600_063, 3, 75, "migration", ROT),
    # After a stop of all, the controller changed once more before anybody was registered anew, and the one whose disk was lost was left as
    # the only one that might lead.
    (8_720_525, 3, 75, "mixed", NEW_DISK),
    # A damaged index led in front of its log.
    (8_720_817, 3, 75, "mixed", NEW_DISK),
    # A checker wondered at a leader that was relieved for its shutdown, had not heard of it yet, and said where the log had ended.
    (8_722_603, 3, 75, "mixed", NEW_DISK),
    # A checker wondered at a directory with records that were never synced, which a loss of power had left without its topic's ID.
    (8_730_954, 3, 75, "mixed", NEW_DISK),
    # A replica whose disk had been full was proposed for the ISR half a minute after there was room.
    (8_742_785, 3, 75, "mixed", NEW_DISK),
    # With min.insync.replicas=1 the ISR shrank to a broker whose disk was gone, and no operator came to elect another.
    (9_002_853, 3, 75, "mixed", NEW_DISK),
    # Short of descriptors, recovery took the bytes of one segment for those of the next, and cut what was committed: half a transaction.
    (9_010_832, 3, 75, "mixed", NEW_DISK),
    # A checker did not hear of a smaller ISR that came with a new leader a moment before all lost power.
    (9_011_237, 5, 75, "mixed", NEW_DISK),
    # After one failed write while a segment was sealed, nothing of that log was repaired until the next start.
    (9_013_228, 5, 75, "mixed", NEW_DISK),
    # A follower could not write down that it copies a log with gaps, took it for written the next time, and cut the log after a crash.
    (9_014_356, 3, 75, "mixed", NEW_DISK),
    # The simulation's: it let records rot that only one replica had, and expected their repair.
    (9_015_972, "separate", 75, "mixed", NEW_DISK),
    # One wrong bit in a seek table made its reader take gigabytes of memory.
    (9_016_935, 3, 75, "mixed", NEW_DISK),
    # A cut at the start of a segment wrote the whole sealed one before it anew, and went offline over damage in that.
    (9_018_328, 3, 75, "mixed", NEW_DISK),
    # A broker that crashed again between its registration and its note of that was eligible no more, and it was the last.
    (9_020_015, 3, 75, "mixed", NEW_DISK),
    # After one failed rename a segment of the metadata log stayed while later ones went. Recovery cut the log at that hole.
    *swept(9_025_995, 9_026_033, 9_026_796, 9_027_954, 9_028_222, 9_028_272, 9_028_435, 9_028_963, 9_029_993, 9_030_959, 9_032_137),
    # A torn list of aborted transactions was to be made anew from records that had rotted, and the log stayed offline.
    *swept(9_027_195),
    # The simulation's: a writer built its request before it knew the topic's id, and sent that for ever.
    *swept(9_025_359, 9_025_427, 9_027_244, 9_027_359, 9_027_860, 9_028_681, 9_028_989, 9_028_993, 9_029_227, 9_029_558, 9_029_679,
           9_030_455, 9_030_622, 9_030_660, 9_031_026, 9_031_203, 9_031_248, 9_031_741, 9_032_000, 9_032_319),
    # A snapshot's failed sync of the directory lost the name of a new segment of the metadata log, and with it what was committed.
    *swept(9_044_902),
    # A checker took two removals of a replica in one moment for one.
    *swept(9_051_203),
    # A controller lost its power and was elected again. A broker waited ten seconds for an answer from its former process.
    *swept(9_064_225),
    # A checker did not know that bits flip in a loss of power, which may leave of a new log only records that were never synced.
    *swept(9_065_384),
    # A producer snapshot that a truncation had removed came back: its sync of the directory had failed, and the next start made none.
    *swept(9_064_772),
    # A transaction's marker waited ten seconds for the former process of a leader that had lost its power.
    *swept(9_078_960),
    # The same message; it passes since.
    *swept(9_081_002),
    # The simulation's: with flush.policy=os a leader lost its disk while both followers were killed, and no operator chose another.
    *swept(9_110_922),
    # Where a broker's replicas lie on its new disk was more than a segment of the metadata log holds, and was refused for ever.
    *swept(9_113_073),
    # A broker that shut down sent a batch on a second time: the leader that had written it was moved away, and said "unknown topic".
    *swept(9_125_715),
    # A checker did not hear that a leader was relieved for its full disk: the next controller committed that.
    *swept(9_127_199),
    # A checker did not hear that a replica was moved away and back: the node crashed in the deletion, and again in the creation.
    *swept(9_133_723),
    # A loss of power left an index entry of zeros. Recovery kept it, and a truncation that came upon it took the partition offline.
    *swept(9_133_783),
    # A leader was relieved for its full disk, which was slow as well: it read of that 1.5 s later, and its lease was renewed meanwhile.
    *swept(9_149_113),
    # A checker took two topics of one name for one: a node that lagged led the deleted one after another had begun to lead the new.
    *swept(9_169_456),
    # A checker did not hear that a replica was moved away: the only node that knew it to be committed lost power while it deleted it.
    *swept(9_178_727),
    # A replica could not be deleted, came back, and was in sync though its segment's name had never been synced.
    *swept(9_247_724),
    # A follower that had long been refused by its leader waited 16 s after one failed write.
    *swept(9_271_075),
    # The note that a broker syncs all it counts could not be written, and was not tried again: after a crash it could not be elected.
    *swept(9_279_745),
    # Found nothing: a disk that is replaced, which none of the others has any more.
    (10, 3, 30, "varied", ["new-disk"]),
    # Nor this one: a move that is sent to another broker.
    (20, 5, 50, "mixed", ["kill", "reassign", "upkeep"]),
]
# These fail still. Whoever mends one moves it up.
OPEN = []


# By what a run's coverage shows that there was such trouble.
SIGNS = {
    "kill": "kill", "power": "power-loss", "crash-at-write": "crash-at-write", "power-at-write": "power-at-write", "restart": "restart",
    "rolling": "rolling-restart", "pause": "pause", "full-disk": "full-disk", "slow-disk": "slow-disk", "disk-error": "disk-error",
    "isolate": "isolation", "cut": "cut-wire", "slow-wire": "slow-wire", "reset": "reset", "reassign": "reassignment",
    "elect": "election-asked", "topics": "topic-deleted", "clock": "clock-error", "blackout": "blackout", "bit-flip": "bit-flip",
    "reassign-kill": "reassign-kill", "voters": "voter-change", "unclean": "unclean-topic", "upgrade": "quorum-raised", "rot": "rot",
    "new-disk": "new-disk", "upkeep": "replanned",
}
# What all seeds of this file went through, by seed.
coverage = {}


def sim(*arguments):
    return subprocess.run([BINARY, "sim", "run", *map(str, arguments)], capture_output=True, text=True)


@pytest.mark.parametrize(("seed", "nodes", "seconds", "load", "faults"), SEEDS, ids=[str(seed) for seed, *_ in SEEDS])
@pytest.mark.long_except(*(str(seed) for seed, *_ in SEEDS[::-4]))
def test_what_was_found_is_not_found_again(seed, nodes, seconds, load, faults):
    cluster = ["--roles" if nodes == "separate" else "--nodes", nodes]
    done = sim("--seeds", 1, "--seed", seed, *cluster, "--seconds", seconds, "--load", load, "--faults", ",".join(faults), "--json")
    assert done.stdout, done.stderr
    report = json.loads(done.stdout.splitlines()[0])
    story = "\n".join([*report["trace"][-150:], report["world"], *report["violations"], "again: " + report["replay"]])
    assert done.returncode == 0 and report["good"], story
    coverage[seed] = report["coverage"]


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="found, and not mended yet")
@pytest.mark.parametrize("case", OPEN, ids=[str(seed) for seed, *_ in OPEN])
def test_what_is_open(case):
    test_what_was_found_is_not_found_again(*case)


@pytest.mark.long
def test_there_was_every_kind_of_trouble():
    """A simulation in which nothing happens proves nothing."""
    if len(coverage) < len(SEEDS):
        pytest.skip("not all seeds were run, or not all are good")
    total = sum((Counter(each) for each in coverage.values()), Counter())
    assert [kind for kind, sign in SIGNS.items() if not total[sign]] == []
    # Whoever adds a kind gives it a sign. One is there only where it is asked for.
    kinds = re.search("valid values: (.*), none", sim("--faults", "hail").stderr, re.DOTALL)[1]
    assert set(re.split(r",\s+", kinds)) == {*SIGNS, "slow-opening"}


@pytest.mark.long
def test_with_upkeep_leaders_are_balanced_unasked():
    def elections(faults):
        lines = sim("--seeds", 12, "--seed", 1, "--load", "varied", "--faults", faults, "--json").stdout.splitlines()[:12]
        return sum(json.loads(line)["coverage"].get("preferred-election", 0) for line in lines)

    assert elections("kill") == 0 < elections("kill,upkeep")


def test_a_run_without_trouble_can_be_shown_again():
    report = json.loads(sim("--seeds", 1, "--seed", 1, "--nodes", 1, "--seconds", 20, "--faults", "none", "--json").stdout.splitlines()[0])
    assert report["replay"].endswith("--faults none")
    again = subprocess.run([BINARY, *report["replay"].split()[1:], "--json"], capture_output=True, text=True)
    assert json.loads(again.stdout.splitlines()[0])["digest"] == report["digest"]


def test_every_seed_tells_its_story_where_it_is_asked_to():
    """Also where other processes run them."""
    done = sim("--seeds", 2, "--seed", 1, "--jobs", 2, "--nodes", 1, "--seconds", 20, "--faults", "none", "--verbose")
    assert done.returncode == 0, done.stderr
    assert done.stdout.index("life 1 begins") < done.stdout.index("seed 1: all invariants held") < done.stdout.index("seed 2: all")
    assert done.stdout.count("life 1 begins") == 2
