"""Writes the records that the consumers read."""

import threading
import time
from contextlib import suppress

from Harness.batches import batch
from Harness.raw import Connection, produce_error, produce_v3

from .history import Event
from .nodes import Brokers, Node

RETRY_SECONDS = 0.02


class Feeder:
    """Has a connection to every node for each partition. When a record is overdue, it offers one to all nodes until a leader accepts.

    It depends on no metadata, name or timeout, so it adds little to the consumers' pauses. Its own pause is that of the cluster.
    """

    def __init__(self, brokers: Brokers, partitions: list[tuple[str, int]], interval: float) -> None:
        self.interval = interval
        self.stopped = threading.Event()
        # An event's number is the node that accepted the record.
        self.events: dict[tuple[str, int], list[Event]] = {partition: [] for partition in partitions}
        for node in brokers.nodes.values():
            for topic, partition in partitions:
                threading.Thread(target=self.feed, args=(node, topic, partition), daemon=True).start()

    def feed(self, node: Node, topic: str, partition: int) -> None:
        events = self.events[topic, partition]
        while not self.stopped.wait(RETRY_SECONDS):
            with suppress(OSError, EOFError), Connection(node, timeout=0.5) as connection:
                connection.socket.settimeout(30)
                while self.wait_for_turn(node, events):
                    began = time.monotonic()
                    records = batch([(b"", b"%.4f" % began)], timestamp=int(time.time() * 1000))
                    connection.send(produce_v3(topic, records, partition=partition))
                    # A node that is back can still deliver a response from before its fault.
                    if produce_error(connection.receive()[1]) == 0 and not self.stopped.is_set():
                        events.append(Event(node.id, began, time.monotonic()))
                    else:
                        time.sleep(RETRY_SECONDS)

    def wait_for_turn(self, node: Node, events: list[Event]) -> bool:
        """Returns false once the feeder is stopped."""
        while events and not self.stopped.is_set():
            last = events[-1]
            due = self.interval + (last.began if last.number == node.id else last.ended + RETRY_SECONDS)
            if (wait := due - time.monotonic()) <= 0:
                break
            time.sleep(wait)
        return not self.stopped.is_set()

    def stop(self) -> None:
        self.stopped.set()
