"""A refilled replica's report of its directory can be late. The partition still gets a leader with every record, without an operator."""

import threading

from changing_cluster import NEW, OLD, WITHOUT_SYNCS

ASSIGN_REPLICAS_TO_DIRS = 73


def test_the_source_loses_power_before_the_controller_learns_of_the_new_directory(brokers, request):
    cluster = brokers(4)
    cluster.create_topic([2, 1, 3], WITHOUT_SYNCS)
    cluster.stop(3)
    cluster.write(NEW)
    cluster.stop(1)
    cluster.replace_disk(1)
    # The refill begins only after the start, which would wait for the report.
    cluster.pause(2)
    cluster.restart(1)
    cluster.wait_for_heartbeats(1)
    reported, delivered = threading.Event(), threading.Event()
    request.addfinalizer(delivered.set)

    def hold_reports(frame):
        if int.from_bytes(frame[4:6]) == ASSIGN_REPLICAS_TO_DIRS and frame[14:].startswith(b"broker-1"):
            reported.set()
            delivered.wait()
        return frame

    cluster.relay.pass_on = hold_reports
    cluster.resume(2)
    cluster.wait_for(reported.is_set, "broker 1 reports its new directory")
    cluster.lose_power(2)
    cluster.restart(2, 3)

    delivered.set()
    cluster.wait_for_isr(1, 2, 3)
    cluster.expect_records(OLD + NEW)
