"""Simulated clusters under conditions that are never healed: slow syncs, long round trips, several log directories, retention, ACLs."""

import json
import subprocess

import pytest

from Harness.apus_process import BINARY

SLOW = "--seconds 75 --load varied --faults all --conditions slow-network,slow-sync"
STORAGE = "--seconds 75 --load mixed --roles separate --faults all --conditions log-dirs,retention"
RETENTION = "--seconds 60 --load mixed --faults all --conditions log-dirs,retention"
RETENTION_AND_MISTAKES = "--seconds 75 --load mixed --faults all --conditions log-dirs,retention,mistakes"

# Seeds with conditions that once failed, and their options.
REGRESSIONS = [
    # A leader that could not open its segment on a failed disk kept the partition.
    (23, "--faults all --load varied --conditions log-dirs,retention"),
    # Heartbeats stopped while the unfencing waited for a slow disk, so the broker was fenced again.
    (27, "--faults all --load varied --conditions slow-sync,slow-network"),
    (9296416, SLOW),
    # The log comparison before an election timed out on a long round trip.
    (9296406, SLOW),
    (9296428, SLOW),
    (9296439, SLOW),
    # A restarted follower of an idle partition never learned the high watermark, so its retention stopped.
    (9296463, STORAGE),
    (9296481, STORAGE),
    # The simulated metadata segment was too small to create the topics.
    (9296474, STORAGE),
    # A replica had moved to a directory that then failed. It was created again, empty, and elected.
    (9296923, "--seconds 75 --load mixed --faults all --conditions log-dirs,retention"),
    # An eligible replica that retention had emptied restarted at the leader's lower log start offset, and was elected.
    (9296929, "--seconds 75 --load mixed --faults all --conditions log-dirs,retention"),
    (9420225, RETENTION),
    (9430025, RETENTION),
    # A disk error during replay left records in apus-pending.wal, which the checker did not read.
    (9410172, RETENTION),
    (9420274, RETENTION),
    (9430124, RETENTION),
    (9430127, RETENTION),
    (9430266, "--seconds 60 --load transactions"),
    # A disk error interrupted retention, and the broker did not report its new log start offset.
    (9296633, "--seconds 75 --load mixed --faults all --conditions retention"),
    (9430226, RETENTION),
    # A replaced controller woke from a pause and reported that a new credential did not exist.
    (9300744, "--seconds 75 --load mixed --nodes 5 --faults all --conditions security"),
    # A partition's directory was moved away after a power loss, and its records in the write-ahead log were discarded.
    (18, "--nodes 1 --seconds 20 --faults kill,power --load varied --conditions mistakes"),
    (22, "--seconds 20 --faults kill,power --load varied --conditions mistakes"),
    # The same with an empty directory in its place.
    (9301017, "--seconds 75 --load mixed --faults all --conditions security,leader-policy,mistakes"),
    (9301312, "--seconds 75 --load mixed --faults all --conditions mistakes"),
    # A single node crashed again while it started. Its replicas left the ISR without a last known leader, and were never elected.
    *((seed, f"{RETENTION_AND_MISTAKES} --nodes 1") for seed in (9301862, 9301871, 9301873, 9301899)),
    # Retention read a sealed segment that the simulator had damaged, which the checker did not count as an injected fault.
    (9301597, "--seconds 75 --load mixed --faults all --conditions retention,leader-policy"),
    # The checker froze a broker while another was still unreachable.
    (9301780, "--seconds 75 --load mixed --faults all --conditions security,silent-host,new-addresses"),
]


def sim(options):
    return subprocess.run([BINARY, "sim", "run", "--json", *options.split()], capture_output=True, text=True, check=False)


def passing(options):
    """The report of each seed, then the summary."""
    done = sim(options)
    assert done.stdout, done.stderr
    reports = [json.loads(line) for line in done.stdout.splitlines()]
    for report in reports[:-1]:
        assert report["good"], "\n".join([*report.get("trace", [])[-150:], *report["violations"], report["replay"]])
    assert done.returncode == 0, done.stderr
    return reports


@pytest.mark.parametrize(
    "delays",
    [
        "--sync-delay-ms 30",
        "--sync-delay-ms 100",
        "--sync-delay-ms 400",
        "--sync-delay-ms 2000",
        "--sync-delay-ms 400 --slow-nodes 1",
        "--sync-delay-ms 400 --slow-nodes 2",
        "--sync-delay-ms 400 --roles separate",
        "--round-trip-ms 200",
        "--round-trip-ms 200 --sync-delay-ms 100 --nodes 5",
    ],
)
def test_a_slow_cluster_forms_and_fails_over_in_time(delays):
    summary = passing(f"--seed 1 --seeds 2 --seconds 25 --faults none {delays}")[-1]
    assert summary["coverage"]["timed-failover"] == 2


def test_replicas_move_and_log_directories_fail():
    coverage = passing("--seed 1 --seeds 4 --seconds 35 --load varied --faults kill,power --conditions log-dirs")[-1]["coverage"]
    assert {"replica-moved", "directory-failed"} <= set(coverage)


@pytest.mark.parametrize("cluster", ["--nodes 1", "--nodes 3", "--roles separate"])
def test_operators_mistakes_lose_nothing(cluster):
    coverage = passing(f"--seed 1 --seeds 8 --seconds 20 --load varied --faults kill,power {cluster} --conditions mistakes")[-1]["coverage"]
    made = {"absent-volume", "swapped-directories", "old-copy", "cloned-disk", "moved-partition"}
    assert made | {"refused-start", "held-replica"} <= set(coverage)
    assert cluster == "--nodes 1" or {"reused-id", "old-copy-found"} <= set(coverage)


def test_slow_brokers_are_demoted_and_return():
    coverage = passing("--seed 1 --seeds 3 --seconds 35 --load varied --conditions leader-policy")[-1]["coverage"]
    assert {"demoted", "slow-broker-move", "preferred-election"} <= set(coverage)


@pytest.mark.parametrize("cluster", ["--nodes 3", "--roles separate"])
def test_nodes_at_new_addresses_lead_nothing_and_pause_nothing(cluster):
    options = f"--seed 1 --seeds 2 --load varied {cluster} --conditions new-addresses"
    assert {"timed-restart", "unreachable-voter-needed"} <= set(passing(f"{options} --seconds 20 --faults none")[-1]["coverage"])
    assert "new-address" in passing(f"{options} --seconds 35 --faults kill,rolling")[-1]["coverage"]


def test_retention_overtakes_consumers_and_followers():
    coverage = passing("--seed 1 --seeds 6 --seconds 40 --load varied --faults isolate,power --conditions retention")[-1]["coverage"]
    assert {"deleted-by-age", "deleted-by-size", "consumer-reset", "follower-reset"} <= set(coverage)


@pytest.mark.parametrize("roles", ["combined", "separate"])
def test_security_changes_survive_faults_and_are_enforced(roles):
    coverage = passing(f"--seed 1 --seeds 3 --seconds 35 --load varied --roles {roles} --conditions security")[-1]["coverage"]
    assert {"security-created", "security-removed", "access-granted", "access-revoked", "access-denied"} <= set(coverage)


def test_default_clients_resume_after_a_leader_falls_silent():
    coverage = passing("--seed 1 --seeds 4 --seconds 30 --load varied --faults kill,pause --conditions silent-host")[-1]["coverage"]
    assert coverage["silent-host"] >= 3


def test_an_adopted_cluster_stays_readable_by_kafka_until_it_is_finalized():
    reports = passing("--seed 1 --seeds 4 --seconds 35 --load varied --faults kill,power,power-at-write --conditions adopted")
    assert {"setting-accepted", "setting-rejected", "migration-finalized"} <= set(reports[-1]["coverage"])
    assert {"finalized" in report["world"] for report in reports[:-1]} == {False, True}


@pytest.mark.parametrize(("seed", "options"), REGRESSIONS)
def test_regression(seed, options):
    assert passing(f"--seed {seed} --seeds 1 {options}")[-1]["seeds"] == 1


def test_the_replay_command_repeats_a_workers_run():
    conditions = "--conditions retention,log-dirs --sync-delay-ms 30 --slow-nodes 1 --round-trip-ms 20"
    report = passing(f"--seed 1 --seeds 2 --jobs 2 --nodes 1 --seconds 20 --faults none {conditions}")[0]
    for part in ["syncs +30 ms on nodes [1]", "round trips +20 ms", "log directories", "retention.ms="]:
        assert part in report["world"]
    assert passing(report["replay"].removeprefix("apus sim run"))[0]["digest"] == report["digest"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--conditions fog", "unknown condition 'fog'; valid values: slow-sync"),
        ("--sync-delay-ms 0", "between 1 and 2000"),
        ("--sync-delay-ms 9223372036854775807", "between 1 and 2000"),
        ("--round-trip-ms 201", "between 1 and 200"),
        ("--slow-nodes 1", "--slow-nodes requires"),
        ("--sync-delay-ms 30 --slow-nodes 0", "at least 1"),
        ("--conditions slow-sync --load mixed", "require --load busy or varied"),
    ],
)
def test_invalid_options_are_rejected(options, message):
    done = sim(options)
    assert done.returncode == 64
    assert message in done.stderr
