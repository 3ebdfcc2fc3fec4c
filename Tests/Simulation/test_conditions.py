"""Simulated clusters under conditions that are never healed: slow syncs, long round trips, several log directories, retention, ACLs."""

import json
import subprocess

import pytest

from Harness.apus_process import BINARY

# (seed, options) of each failure with conditions, until a unit test or a mutant guards its bug.
REGRESSIONS = [
    # A controller that had been removed from the quorum got a config that Kafka rejects.
    (seed, "--seconds 75 --load mixed --roles separate --faults all --conditions log-dirs,adopted,silent-host,new-addresses")
    for seed in (9303965, 9303976)
] + [
    # A reassignment waited for a minute after its target had become reachable.
    (9321723, "--nodes 3 --seconds 45 --faults all --load mixed --conditions mistakes,tokens"),
    # A topic was deleted during a shutdown, which then failed to rename its staged snapshot.
    (9322467, "--nodes 3 --seconds 30 --faults all --load varied --conditions log-dirs,silent-host,tiered-storage,tokens"),
    # The check stopped a node while a repair had left its partitions in two racks.
    (9323685, "--seconds 45 --roles separate --faults all --load varied "
              "--conditions floating-addresses,new-addresses,racks,retention,telemetry"),
    # The check failed a log directory while a cancelled repair had left a partition in two racks.
    (9324161, "--seconds 45 --roles separate --faults all --load varied --conditions log-dirs,racks,retention,share-groups"),
    # A follower went offline when it had to truncate into a corrupt sealed segment.
    (77169, "--seconds 45 --roles separate --faults all --load varied --conditions log-dirs,racks"),
    # Retention deleted a segment early, after its indexes were rebuilt while it was unreadable.
    (9327391, "--nodes 3 --seconds 26 --faults all --load varied --conditions log-dirs,retention,tokens"),
    # No leader was elected after a power loss, because a replica had missed a resync.
    (9328147, "--nodes 3 --seconds 24 --faults all --load recovery"),
    # A new controller moved the address of a starting broker that still had a lease.
    (9330748, "--seconds 75 --faults all --load varied --conditions floating-addresses,log-dirs,retention,share-groups,tiered-storage"),
    # A simulated registry kept its memory when it moved to another site.
    (9323917, "--nodes 3 --seconds 20 --faults all --load recovery"),
    # A stopping broker loaded a share partition again, without its locks.
    (9304030, "--seconds 75 --load mixed --nodes 1 --faults all --conditions mistakes,share-groups"),
] + [
    # The first two lost leader epochs on a full disk. In the others, a disk failed while a follower skipped the remote log.
    (seed, "--seconds 75 --load mixed --faults all --conditions leader-policy,share-groups,tiered-storage")
    for seed in (9304300, 9304319, 9304337, 9304341)
] + [
    # A topic was deleted while its replica moved to another log directory.
    (9304402, "--seconds 75 --load mixed --faults all --conditions log-dirs,leader-policy,mistakes,share-groups,tiered-storage"),
] + [
    # A tiered partition never got a record. In the last, a full disk interrupted the creation of a log.
    (seed, "--seconds 75 --load mixed --faults all --conditions log-dirs,retention,security,mistakes,tiered-storage,telemetry,mirror")
    for seed in (9304570, 9304571, 9304595)
] + [
    # The growth of a standby's offsets topic was canceled.
    (23, "--seconds 40 --faults all --load mixed --conditions mirror"),
] + [
    # A replica that had missed a DeleteRecords request became the leader.
    (seed, "--seconds 25 --load varied --faults all --conditions tiered-storage") for seed in (7300030, 7300073)
] + [
    # The checker missed a move of an address, because the next one was committed with it.
    (9319338, "--seconds 75 --load varied --faults all --conditions adopted,floating-addresses,retention"),
    # What a move between log directories had left behind made a missing log look deleted.
    (9319446, "--nodes 1 --seconds 30 --load mixed --faults all --conditions log-dirs,mistakes,share-groups"),
    # A fenced broker that had missed a promotion told producers that the topic was read-only.
    (9319717, "--seconds 21 --load recovery --faults all"),
    # A resync left the checkpointed high watermark as it was.
    (9304797, "--seconds 30 --load mixed --faults all --conditions mirror,telemetry,tiered-storage"),
    # The file that keeps Kafka out was not synced again after a failure.
    (9304860, "--seconds 26 --load mixed --faults all --conditions adopted,leader-policy,retention,tokens"),
    # A move between log directories reported an error for a topic that was just deleted.
    (9304977, "--seconds 75 --load varied --faults all --conditions log-dirs"),
    # The first pass after a crash synced seven logs in series.
    (9305378, "--seconds 45 --load varied --faults all --conditions new-addresses,retention,security,slow-sync,telemetry"),
    # A move between the leader's log directories dropped a share group's locks.
    (9307271, "--nodes 1 --seconds 75 --load varied --faults all --conditions log-dirs,share-groups,telemetry,tiered-storage"),
    (9307531, "--seconds 45 --load varied --faults all --conditions log-dirs,share-groups"),
    # `ProgressCheck` killed the active controller while another voter had failed on a full disk.
    (9307328, "--roles separate --seconds 30 --load varied --faults all --conditions adopted,log-dirs,slow-sync,telemetry"),
    # A new replica skipped to the start of an empty log, and joined the ISR before the name of its directory was durable.
    (9307589, "--nodes 5 --seconds 36 --load varied --faults all --conditions retention,share-groups,tiered-storage"),
    # A crash lost the producer snapshot of a roll, and retention then deleted the segment without one.
    (9311724, "--nodes 1 --seconds 45 --load varied --faults all --conditions tiered-storage"),
    # A broker that was stopped while it loaded began to answer clients, and checked a config against empty metadata.
    (9312569, "--nodes 3 --seconds 45 --load varied --faults all --conditions adopted,retention"),
    # The checker did not expect the stray that a canceled growth of the share state topic leaves.
    (1022, "--seconds 20 --load recovery --faults all"),
    # A broker that had asked to be fenced moved an address under the rest of its lease.
    (9320474, "--seconds 36 --load varied --faults all --conditions floating-addresses,log-dirs,tiered-storage"),
    # After loading its partitions, a broker went back to older metadata, and took an address that it had lost.
    (9320730, "--seconds 75 --load varied --faults all --conditions floating-addresses,retention,security,tiered-storage"),
    # The checker held a topic with its own leader.racks to the cluster's.
    (9321006, "--seconds 75 --load varied --faults all --conditions racks,security,silent-host,tiered-storage"),
    # An unregistered broker returned and took its floating address while another broker's command still moved it.
    (9334546, "--nodes 3 --seconds 30 --roles separate --faults all --load mixed --conditions changes,floating-addresses,tiered-storage"),
    # `ChangeCheck` judged by an outdated ELR: all nodes lost power before it saw the image in which the ISR grew.
    (9334978, "--nodes 5 --seconds 36 --faults all --load mixed --conditions changes,log-dirs,racks,retention,share-groups,tiered-storage"),
    # With round trips of 199 ms, brokers needed more than a session to reach a new controller, which fenced them.
    (9400158, "--nodes 3 --seconds 26 --roles separate --faults all --load varied --conditions slow-network"),
    # `RemoteLogCheck` did not know that the admin had deleted a topic with a backup.
    (9335753, "--seconds 30 --faults all --load mixed --conditions changes,floating-addresses,log-dirs,mistakes,racks,tiered-storage"),
    (9336091, "--nodes 3 --seconds 75 --roles separate --faults all --load varied --conditions changes,log-dirs,racks,tiered-storage"),
    # A mirror did not store its log start offset, so deleted records returned after a promotion and a crash.
    (9501304, "--nodes 1 --seconds 26 --faults all --load varied --conditions mirror"),
    # The unregistered broker of an offline partition's only replica left the assignment during a move, and the empty target was elected.
    (9336601, "--nodes 3 --seconds 45 --roles separate --faults all --load mixed --conditions changes,floating-addresses,mistakes"),
    # Two brokers were fenced while they waited for a silent voter to name the new controller.
    (9336353, "--nodes 5 --seconds 30 --faults all --load mixed --conditions changes,new-addresses,racks,silent-host,tokens"),
    # The admin did not repeat the deletion of a topic that had a backup.
    (
        9336727,
        "--seconds 75 --roles separate --faults all --load mixed --conditions changes,floating-addresses,share-groups,tiered-storage",
    ),
    # The controller took a replica for empty that had moved out of a log directory just before that failed.
    (9336922, "--nodes 3 --seconds 26 --faults all --load mixed --conditions log-dirs,security,tiered-storage"),
    # The operator did not elect a leader after one holder's log was deleted and the other lost power.
    (9337735, "--seconds 30 --roles separate --faults all --load mixed --conditions changes,log-dirs,new-addresses,racks,telemetry"),
    # A broker took its cluster's first objects for another cluster's, because they were written after it had found no catalog.
    (9337812, "--nodes 3 --seconds 24 --faults all --load recovery"),
    # A controller whose clock had jumped ahead removed a valid delegation token.
    (9338323, "--nodes 3 --seconds 75 --faults all --load mixed --conditions changes,telemetry,tokens"),
    # The checker missed a fencing of an address's heir that lasted 20 ms.
    (9340256,
     "--nodes 3 --seconds 75 --faults all --load varied --conditions floating-addresses,mistakes,new-addresses,tiered-storage,tokens"),
    # A replica whose broker registered while the leader waited for the object store never joined the ISR.
    (9341073,
     "--seconds 30 --roles separate --faults all --load varied --conditions changes,retention,share-groups,tiered-storage,tokens"),
    # A coordinator that could not write returned a deleted topic's offset for the next topic of that name.
    (9341186, "--nodes 3 --seconds 30 --roles separate --faults all --load varied --conditions changes,racks,retention,telemetry,tokens"),
    # A log that retention had emptied waited for the store after a clean restart, long after an unclean election.
    (9341706, "--nodes 1 --seconds 30 --faults all --load varied --conditions log-dirs,retention,telemetry,tiered-storage"),
    (9341831,
     "--nodes 1 --seconds 26 --faults all --load varied --conditions log-dirs,mirror,retention,share-groups,tiered-storage,tokens"),
    # The checker missed a retention.ms that applied for 50 ms.
    (9343182, "--nodes 3 --seconds 30 --roles separate --faults all --load varied --conditions changes,mistakes,racks,security,tokens"),
    (9343268, "--nodes 3 --seconds 45 --roles separate --faults all --load varied --conditions changes,silent-host"),
    # A starting broker whose connections were refused repeated its first address command, which the checker took for a return.
    (9343308, "--nodes 3 --seconds 26 --faults all --load mixed --conditions floating-addresses"),
    # Under flush.policy=os, a power loss took a new partition's only segment, but not its checkpointed high watermark.
    (9344156, "--nodes 3 --seconds 30 --faults all --load mixed --conditions changes"),
    # A resync cut uploads that only the leader still had on disk, and the leader failed.
    (9345400, "--nodes 3 --seconds 21 --faults all --load recovery"),
    # The workload renewed a token whose lifetime had ended by the clock that issued it.
    (9345084, "--nodes 3 --seconds 30 --faults all --load varied --conditions adopted,tokens"),
    # The checker blamed a comparison for what an unclean election had lost.
    (9346235, "--nodes 3 --seconds 45 --roles separate --faults all --load mixed --conditions changes,tiered-storage"),
    # A broker opened its logs while its clock was behind, and took that time for the arrival of their records.
    (9347002, "--nodes 3 --seconds 36 --roles separate --faults all --load varied --conditions changes"),
    # The checker went by the flush policy of the broker whose floating address had moved.
    (9347943,
     "--nodes 3 --seconds 75 --roles separate --faults all --load varied --conditions changes,floating-addresses,retention,tiered-storage"),
    (9349219, "--nodes 3 --seconds 75 --roles separate --faults all --load varied --conditions changes,floating-addresses"),
    # A new controller whose clock was ahead deleted by it, because all other brokers were fenced.
    (9350638, "--nodes 3 --seconds 75 --faults all --load varied --conditions log-dirs,security,share-groups,tokens"),
    # A follower without read-ahead dropped the response with the last log start offset, and never got it again.
    (9353079, "--nodes 3 --seconds 26 --faults all --load varied --conditions retention,slow-network"),
    # The operator tried only once to reset its topic, which kept rejecting the writer's timestamps.
    (9353147, "--nodes 3 --seconds 26 --faults all --load mixed --conditions changes,retention,share-groups"),
    # Tiering was turned on again while its manifest was being emptied. Local retention and the cleanup each deleted one copy.
    (9353392, "--nodes 1 --seconds 20 --faults all --load recovery"),
    # The checker looked for reused offsets before the first election.
    (9353703,
     "--nodes 3 --seconds 30 --roles separate --faults all --load varied "
     "--conditions changes,floating-addresses,log-dirs,security,share-groups,tiered-storage"),
    # These found the same fault as the next seed, and no longer reach it.
    (9330465, "--nodes 1 --seconds 30 --faults all --load varied --conditions mistakes,share-groups"),
    (9344221, "--nodes 1 --seconds 30 --faults all --load varied --conditions mistakes,retention,share-groups"),
    # A broker died before it had created a new partition's log, and restarted without one of its volumes. It cannot tell that the log
    # never existed, and the simulated operator did not answer with `apus storage give-up`.
    (9500060, "--nodes 1 --seconds 30 --faults all --load varied --conditions mistakes,share-groups"),
    # The simulated operator asked for an unclean election while the complete replicas were still unreachable.
    (9354845, "--nodes 3 --seconds 75 --roles separate --faults all --load varied --conditions changes,log-dirs,new-addresses,retention,"
     "tiered-storage"),
    # A replica kept uploaded segments beyond its local retention, because its clock had dated them hours ahead.
    (9356834, "--nodes 3 --seconds 45 --roles separate --faults all --load mixed --conditions changes,telemetry,tiered-storage"),
    # Corruption on the leader blocked a follower, and the other replica had compacted those offsets differently.
    (9356835, "--nodes 3 --seconds 75 --roles separate --faults all --load varied --conditions changes,log-dirs,racks,telemetry,"
     "tiered-storage,tokens"),
    # A member of the ELR died while it emptied its log at the leader's log start offset, and was left with a shorter one.
    (9358199, "--nodes 3 --seconds 36 --faults all --load mixed --conditions adopted,retention"),
    # The only holder had lost its log, and the other replica was a suspect. The simulated operator did not ask for an unclean election.
    (9358742, "--nodes 3 --seconds 45 --roles separate --faults all --load mixed --conditions changes,floating-addresses"),
    # A segment rotted in the copy of a move between log directories, and the checker had not noted what it held.
    (9359375, "--nodes 3 --seconds 75 --faults all --load varied --conditions log-dirs,retention,share-groups"),
    # The checker slowed the disk of a broker that had only idle partitions, and expected its demotion.
    (9369150, "--nodes 3 --seconds 45 --roles separate --faults all --load varied --conditions changes,leader-policy,racks,tiered-storage"),
    # A disk returned with an old log, and the copy that had replaced it was taken for half a move.
    (9371108, "--nodes 3 --seconds 30 --faults all --load varied --conditions changes,mistakes,tiered-storage"),
    # The checker's spike came 1.4 s after the same disk had been slow for 8 s, and the two added up.
    (9372648, "--nodes 3 --seconds 26 --faults all --load mixed "
              "--conditions adopted,floating-addresses,leader-policy,log-dirs,security,telemetry"),
    # The power failed while a new log was emptied, and its line in apus-new-logs kept it offline.
    (9373957, "--nodes 3 --seconds 26 --faults all --load mixed --conditions share-groups,tiered-storage,tokens"),
    # The voters of a new quorum took 1.9 s for a sync, and refused the repeated request for a vote that they had granted.
    (9359367, "--nodes 5 --seconds 26 --faults all --load varied --conditions slow-sync"),
    # A stopped broker's log was deleted while its addition to the ISR was pending, and the checker expected the log on its disk.
    (9373596, "--nodes 5 --seconds 75 --faults all --load varied --conditions changes,log-dirs,new-addresses"),
    # A replica did not open, and then its log directory failed. The broker held it as missing instead of naming that directory.
    (9373764, "--nodes 3 --seconds 30 --roles separate --faults all --load varied --conditions changes,log-dirs"),
    (9374967, "--nodes 3 --seconds 45 --roles separate --faults all --load mixed --conditions changes,floating-addresses,log-dirs"),
    # Two replicas continued the only suspect's log in different ways, and the simulated operator did not choose.
    (9374804, "--nodes 3 --seconds 45 --roles separate --faults all --load varied --conditions changes,retention,telemetry"),
    # An expired segment grew while its deletion waited for a heartbeat, and retention never went on.
    (9375060, "--nodes 3 --seconds 30 --faults all --load varied --conditions retention,security,share-groups,silent-host"),
    (9375136, "--nodes 3 --seconds 30 --faults all --load mixed --conditions retention"),
    (9375291, "--nodes 3 --seconds 26 --faults all --load mixed --conditions changes,retention"),
    (9375298, "--nodes 3 --seconds 75 --roles separate --faults all --load varied --conditions changes,floating-addresses,retention"),
    (9375347, "--nodes 3 --seconds 45 --faults all --load varied --conditions log-dirs,new-addresses,retention,security,slow-sync,tokens"),
    (9375417, "--nodes 3 --seconds 26 --roles separate --faults all --load varied --conditions changes,retention,share-groups"),
    (9375492, "--nodes 3 --seconds 30 --faults all --load mixed --conditions adopted,floating-addresses,retention"),
    (9375571, "--nodes 3 --seconds 36 --roles separate --faults all --load mixed --conditions changes,retention"),
    # The simulated operator's request to resume the repairs met a closed connection, and was not sent again.
    (9377322, "--nodes 3 --seconds 30 --roles separate --faults all --load varied --conditions changes,racks,retention,security"),
    # A voter that nobody could connect to won every election, because one of the others had a slow disk.
    (9377611, "--nodes 3 --seconds 30 --faults all --load varied --conditions new-addresses,retention,slow-sync"),
    # An only voter restarted while a removed one began a later epoch. It took itself for an old copy, and no controller was elected.
    (9350586, "--nodes 3 --seconds 75 --roles separate --faults all --load mixed --conditions changes,racks,retention"),
    # A disk error kept a log from being created, and all replicas crashed. The comparison waited for that log, which never had records.
    (9375507, "--nodes 3 --seconds 45 --faults all --load varied --conditions floating-addresses,log-dirs,security,share-groups"),
    # A rejection whose batch could not be read released the records, and was confirmed nevertheless.
    (9382581, "--nodes 3 --seconds 75 --faults all --load varied --conditions changes,racks,share-groups"),
    # A disk error interrupted a follower that restarted at its leader's log start offset. It came back empty at its own.
    (9382223, "--nodes 3 --seconds 75 --faults all --load varied --conditions retention,security,tiered-storage"),
    # A reassignment completed by a lower minimum before that was stored.
    (9390893, "--nodes 3 --seconds 36 --roles separate --faults all --load mixed --conditions changes,log-dirs,security,tokens"),
]
# The same for bugs that are not fixed.
UNFIXED = []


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


@pytest.mark.parametrize("options", ["--conditions tokens", "--conditions tokens,security,adopted --roles separate"])
def test_delegation_tokens_survive_faults(options):
    coverage = passing(f"--seed 1 --seeds 2 --seconds 35 --load varied {options}")[-1]["coverage"]
    assert {"token-created", "token-renewed", "token-revoked"} <= set(coverage)


def test_client_telemetry_survives_faults():
    assert "metrics-pushed" in passing("--seed 1 --seeds 2 --seconds 35 --load varied --conditions telemetry,security")[-1]["coverage"]


def test_a_remote_log_survives_unclean_elections():
    coverage = passing("--seed 3 --seeds 1 --seconds 20 --load varied --faults unclean --conditions tiered-storage")[-1]["coverage"]
    assert {"remote-read", "manifest-page", "time-query", "wrote-without-store"} <= set(coverage)
    assert {"remote-log-resumed", "remote-log-diverged", "remote-log-skipped", "remote-range-given-up"} <= set(coverage)


@pytest.mark.long
def test_tiered_topics_survive_faults_of_nodes_and_of_the_store():
    coverage = passing("--seed 10 --seeds 6 --seconds 45 --load mixed --faults all --conditions tiered-storage,retention")[-1]["coverage"]
    assert {f"store-{fault}" for fault in ("throttled", "denied", "down", "response-lost", "request-late", "corrupted")} <= set(coverage)
    assert {"abort-uploaded", "topic-purged", "deleted-by-request", "deleted-by-age", "deleted-by-size"} <= set(coverage)


@pytest.mark.long
@pytest.mark.parametrize("others", ["share-groups", "log-dirs,security", "mistakes", "leader-policy", "silent-host,new-addresses"])
def test_tiered_storage_combines_with_other_conditions(others):
    coverage = passing(f"--seed 2 --seeds 1 --seconds 30 --load varied --faults all --conditions tiered-storage,{others}")[-1]["coverage"]
    assert "remote-read" in coverage


def test_default_clients_resume_after_a_leader_falls_silent():
    coverage = passing("--seed 1 --seeds 4 --seconds 30 --load varied --faults kill,pause --conditions silent-host")[-1]["coverage"]
    assert coverage["silent-host"] >= 3


def test_records_outlive_a_rack_and_replicas_are_repaired():
    coverage = passing("--seed 1 --seeds 4 --roles separate --seconds 26 --faults all --conditions racks")[-1]["coverage"]
    assert all(coverage[name] for name in ["rack-lost", "under-min-racks", "leader-by-rack", "replica-rebuilt", "rack-spread-repaired"])


def test_floating_addresses_outlive_their_owners_and_heirs():
    coverage = passing("--seed 1 --seeds 4 --nodes 5 --seconds 26 --faults all --conditions floating-addresses")[-1]["coverage"]
    assert coverage["address-takeover"] >= 4 and coverage["lost-heir"] >= 1


def test_an_adopted_cluster_stays_readable_by_kafka_until_it_is_finalized():
    reports = passing("--seed 1 --seeds 4 --seconds 35 --load varied --faults kill,power,power-at-write --conditions adopted")
    assert {"setting-accepted", "setting-rejected", "migration-finalized"} <= set(reports[-1]["coverage"])
    assert {"finalized" in report["world"] for report in reports[:-1]} == {False, True}


@pytest.mark.parametrize(
    "options",
    [
        "--load varied --conditions slow-network,slow-sync",
        "--load varied --conditions log-dirs,retention",
        "--load mixed --conditions log-dirs,retention",
        "--load mixed --conditions log-dirs,retention --roles separate",
        "--load mixed --conditions log-dirs,retention,mistakes --nodes 1",
        "--load mixed --conditions retention",
        "--load mixed --conditions retention,leader-policy",
        "--load mixed --conditions mistakes",
        "--load mixed --conditions security --nodes 5",
        "--load mixed --conditions security,leader-policy,mistakes",
        "--load mixed --conditions security,silent-host,new-addresses",
    ],
)
def test_conditions_combine_with_all_faults(options):
    assert passing(f"--seed 1 --seeds 1 --seconds 45 --faults all {options}")[-1]["seeds"] == 1


def test_a_leader_falls_silent_only_after_every_node_is_reachable_again():
    report = passing("--seed 1 --seeds 1 --seconds 20 --load varied --faults none --conditions silent-host,new-addresses --verbose")[0]
    steps = [step for line in report["trace"] for step in ("is reachable", "falls silent") if line.endswith(step)]
    assert steps[-2:] == ["is reachable", "falls silent"]


@pytest.mark.parametrize(("seed", "options"), REGRESSIONS)
def test_regression(seed, options):
    assert passing(f"--seed {seed} --seeds 1 {options}")[-1]["seeds"] == 1


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="found, and not fixed yet")
@pytest.mark.parametrize(("seed", "options"), UNFIXED)
def test_unfixed(seed, options):
    test_regression(seed, options)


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
        ("--conditions mirror --round-trip-ms 20", "mirror cannot be combined with slow-network"),
        ("--conditions tiered-storage,adopted", "tiered-storage cannot be combined with adopted"),
        ("--conditions retention --load recovery", "takes no conditions"),
        ("--conditions silent-host --nodes 2", "silent-host requires 3 brokers"),
    ],
)
def test_invalid_options_are_rejected(options, message):
    done = sim(options)
    assert done.returncode == 64
    assert message in done.stderr


def test_an_application_outlives_its_clusters():
    coverage = passing("--seed 0 --seeds 6 --nodes 1 --seconds 21 --faults all --load recovery")[-1]["coverage"]
    assert {"cluster-restored", "metadata-lost", "cluster-copied", "failed-back", "tiering-switched", "partitions-added"} <= set(coverage)
    assert {"lost-as-previewed", "retried-across-sites", "schema-conflict", "transaction-aborted"} <= set(coverage)


def test_a_recovery_of_three_nodes_is_repeatable():
    first, second = (passing("--seed 1 --seeds 1 --seconds 20 --faults all --load recovery")[0] for _ in range(2))
    assert first["digest"] == second["digest"]


def test_a_mirror_survives_faults_promotion_and_reversal():
    coverage = passing("--seed 1 --seeds 4 --seconds 35 --load mixed --conditions mirror")[-1]["coverage"]
    assert {f"mirror-{each}" for each in ("compared", "diverged", "outrun", "promoted", "forced", "reversed")} <= set(coverage)


@pytest.mark.parametrize("seed", [1, 6])
def test_clocks_do_not_decide_whose_group_offset_a_mirror_keeps(seed):
    assert "clock-error" in passing(f"--seed {seed} --seeds 1 --seconds 40 --faults all --load mixed --conditions mirror")[-1]["coverage"]
