"""Load alone causes no election and no fencing."""

import pytest

from Harness.load_elections import fencing_count, measure, quorum_epoch


@pytest.mark.long
@pytest.mark.serial
@pytest.mark.timeout(900)
@pytest.mark.parametrize("policy", ["os", "fsync"])
def test_five_minutes_of_writing_and_deleting(policy):
    outcome, logs = measure(300, policy)
    print(logs)
    assert (outcome.elections, outcome.fencings, outcome.failures) == (0, 0, [])
    assert outcome.produced_bytes > 0


@pytest.mark.long
def test_a_killed_controller_is_counted(cluster):
    three = cluster()
    epoch, fencings = quorum_epoch(three), fencing_count(three)
    three.nodes[three.controller()].kill()
    three.wait_until(lambda: quorum_epoch(three) > epoch and fencing_count(three) > fencings, "an election and a fencing")
