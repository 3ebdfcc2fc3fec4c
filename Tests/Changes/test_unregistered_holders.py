"""Without the ELR, an offline partition keeps its last ISR. A comparison still waits for a member that is unregistered."""

import pytest

from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within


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
