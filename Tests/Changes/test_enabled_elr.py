"""Turning the ELR on replaces the brokers' own minimums with one for the cluster."""

import pytest

import single_requests as requests

KEY = "min.insync.replicas"
TURN_ON = ["cluster", "features", "--upgrade", "eligible.leader.replicas.version=1"]


@pytest.mark.parametrize("source", ["file", "dynamic"])
def test_the_elr_does_not_lower_a_brokers_minimum(brokers, source):
    cluster = brokers(2)
    cluster.turn_off_elr()
    cluster.apus("broker", "config", "--default", "--delete", KEY)
    if source == "dynamic":
        assert requests.set_own_config(cluster.nodes[1], 1, KEY, 2) is None
    else:
        cluster.stop(1)
        cluster.nodes[1].settings[KEY] = 2
        cluster.restart(1)
    done = cluster.apus(*TURN_ON, check=False)
    assert done.returncode == 1 and f"would lower {KEY} of broker 1 from 2 to 1" in done.stdout + done.stderr
    cluster.apus("broker", "config", "--default", "--set", f"{KEY}=2")
    cluster.apus(*TURN_ON)


@pytest.mark.parametrize("is_paused", [False, True], ids=["stopped", "paused"])
def test_the_elr_waits_for_the_minimum_of_a_broker_that_is_down(brokers, is_paused):
    cluster = brokers(2)
    cluster.turn_off_elr()
    cluster.apus("broker", "config", "--default", "--delete", KEY)
    (cluster.pause if is_paused else cluster.stop)(2)
    assert cluster.voter.stop() == 0
    cluster.voter.start()
    cluster.wait_for_heartbeats(1)
    done = cluster.apus(*TURN_ON, check=False)
    assert done.returncode == 1 and "Broker 2 has not reported" in done.stdout + done.stderr
    (cluster.resume if is_paused else cluster.restart)(2)
    cluster.wait_for_heartbeats(2)
    cluster.apus(*TURN_ON)
