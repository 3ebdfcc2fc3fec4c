"""The metrics of a share group follow its records."""

import urllib.request
from contextlib import suppress

from Harness.ports import free_ports
from Harness.waiting import wait_until
from share_queue import ACCEPT, EXPLICIT, FEW_PARTITIONS, REJECT, RELEASE, Queue, confirm, take

SESSIONS, LAG = "apus_share_sessions", 'apus_group_lag_records{group="jobs"}'
ACQUIRED, BLOCKED = 'apus_share_acquired_records{group="jobs"}', 'apus_share_blocked_partitions{group="jobs"}'


def outcomes(**counts):
    return {f'apus_share_records_total{{group="jobs",outcome="{outcome}"}}': count for outcome, count in counts.items()}


def test_metrics(start):
    address = f"127.0.0.1:{free_ports(1)[0]}"

    def scrape(names):
        with urllib.request.urlopen(f"http://{address}/metrics?by=topic", timeout=20) as response:
            samples = (line.rpartition(" ") for line in response.read().decode().splitlines())
        return {name: float(value) for name, _, value in samples if name in names}

    def expect(samples):
        with suppress(AssertionError):
            wait_until(lambda: scrape(samples) == samples, "the samples", 20)
        assert scrape(samples) == samples

    configs = {"share.delivery.count.limit": 2, "errors.deadletterqueue.topic.name": "dlq.jobs"}
    with Queue(start(FEW_PARTITIONS | {"http.listener": address}), "jobs", configs) as queue:
        queue.write(range(4))
        with queue.worker(EXPLICIT) as worker:
            messages = wait_until(lambda: list(worker.poll(0.1)), "records")
            worker.acknowledge(messages[0], ACCEPT)
            confirm(worker)
            expect({SESSIONS: 1, ACQUIRED: 3, BLOCKED: 0, LAG: 3} | outcomes(delivered=4, accepted=1))
            for message, kind in zip(messages[1:], (ACCEPT, REJECT, RELEASE), strict=True):
                worker.acknowledge(message, kind)
            confirm(worker)
            expect(outcomes(accepted=2, rejected=1, released=1))
            take(worker, 1, lambda _: RELEASE)
            expect({ACQUIRED: 0, BLOCKED: 1} | outcomes(delivered=5, exhausted=1, expired=0, dead_lettered=0))
            queue.admin.create_topic("dlq.jobs", config={"errors.deadletterqueue.group.enable": "true"})
            expect({BLOCKED: 0} | outcomes(dead_lettered=2))
        expect({SESSIONS: 0})
