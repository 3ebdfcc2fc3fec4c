"""A controller can fail between the records that prepare a lower `min.insync.replicas` and the config itself."""

import time

import pytest
from kafka.protocol import admin

import single_requests as requests
from changing_cluster import NEW, OLD, WITHOUT_SYNCS, happens_within
from Harness.raw import Connection
from single_requests import TOPIC

KEY = "min.insync.replicas"
PARTITIONS = 60


def kill_controller_while_lowering(cluster):
    log = max((cluster.voter.data / "__cluster_metadata-0").glob("*.log"))
    request = admin.IncrementalAlterConfigsRequest[0](resources=[(2, TOPIC, [(KEY, 0, "1")])])
    request.with_header(client_id="changes")
    with Connection(cluster.informed, timeout=60) as connection:
        size, end = log.stat().st_size, time.monotonic() + 30
        connection.send(request.encode(header=True))
        while log.stat().st_size == size:
            assert time.monotonic() < end, "the controller wrote nothing"
        cluster.voter.process.kill()
        cluster.voter.kill()
    # The broker gives up forwarding the request.
    time.sleep(1.5)
    cluster.voter.start()


def test_a_minimum_that_was_not_stored_forgets_no_holder(brokers):
    cluster = brokers(4, {"controller.max.records.per.step": 1, "broker.session.timeout.ms": 9_000})
    configs = [(name, str(value)) for name, value in WITHOUT_SYNCS.items()]
    topic = (TOPIC, -1, -1, [(number, [1, 2, 3]) for number in range(PARTITIONS)], configs)
    assert requests.call(cluster.informed, admin.CreateTopicsRequest[4](topics=[topic], timeout_ms=30_000)).topics[0].error_code == 0
    cluster.wait_for_isr(1, 2, 3)
    cluster.write(OLD)
    cluster.wait_for_syncs(1, 2, 3)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.stop(2)
    kill_controller_while_lowering(cluster)
    cluster.wait_for_heartbeats(1, 4)
    if requests.get_config(cluster.informed, KEY) != "2":
        pytest.skip("the controller stored the minimum before it was killed")
    cluster.lose_power(1)
    cluster.restart(1, 3)
    assert not happens_within(12, cluster.leader_id)
    cluster.restart(2)
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)
