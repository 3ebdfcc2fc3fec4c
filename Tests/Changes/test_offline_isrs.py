"""Without the ELR, an offline partition keeps its last ISR. A comparison waits for a member that is unregistered or lacks its log."""

import pytest

from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
from single_requests import TOPIC


@pytest.mark.parametrize("is_target", [False, True], ids=["replica", "reassignment target"])
def test_a_member_of_an_offline_isr_is_unregistered(brokers, is_target):
    cluster = brokers(5 if is_target else 4, {"broker.session.timeout.ms": 6_000})
    cluster.turn_off_elr()
    cluster.create_topic([1, 2] if is_target else [1, 2, 3], WITHOUT_SYNCS)
    if is_target:
        cluster.stop(4)
        cluster.reassign(1, 2, 3, 4)
        cluster.wait_for_isr(1, 2, 3)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.write(NEW)
    assert cluster.voter.stop() == 0
    for number in (1, 2, 3):
        cluster.nodes[number].kill()
    for number in (1, 2):
        cluster.drop_unsynced(number)
    cluster.voter.start()
    cluster.wait_until_fenced(1, 2, 3)
    cluster.apus("cluster", "unregister", 3)
    cluster.restart(1, 2)
    assert not happens_within(4, cluster.leader_id)
    cluster.restart(3)
    cluster.expect_records(OLD + NEW)


@pytest.mark.parametrize("is_held_first", [False, True], ids=["starts without it", "is stopped for the repair"])
def test_a_member_of_an_offline_isr_lacks_its_log(brokers, tmp_path, is_held_first):
    cluster = brokers(4, {"broker.session.timeout.ms": 4_000})
    cluster.create_topic([1, 2, 3], WITHOUT_SYNCS)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.stop(2)
    cluster.lose_power(1)
    log = cluster.nodes[2].data / f"{TOPIC}-0"
    saved = log.rename(tmp_path / "saved")
    if not is_held_first:
        cluster.turn_off_elr()
    cluster.restart(2)
    cluster.wait_for(lambda: 2 in cluster.partition().offline_replicas, "the report of the missing log")
    if is_held_first:
        cluster.turn_off_elr()
    cluster.stop(2)
    cluster.restart(1, 3)
    assert not happens_within(4, cluster.leader_id)
    saved.rename(log)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)
