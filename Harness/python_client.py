"""kafka-python's producer in the form that `probe.Probe` writes with."""

import threading
import time
from unittest.mock import patch

from kafka import KafkaProducer
from kafka.net.manager import KafkaConnectionManager


class PythonClient:
    """A producer that counts what is open, as the library itself only waits for it."""

    # It does not tell how often it sent a record again.
    resent = None

    def __init__(self, bootstrap, settings):
        settings = {"linger_ms": 0, "delivery_timeout_ms": 120_000, "max_block_ms": 60_000, **settings}
        # The producer does not take these, though its connections have them.
        connecting = {key: settings.pop(key) for key in list(settings) if key.startswith("socket_connection_setup_")}
        with patch.dict(KafkaConnectionManager.DEFAULT_CONFIG, connecting):
            self.producer = KafkaProducer(**{"bootstrap_servers": bootstrap.split(","), **settings})
        self.lock = threading.Lock()
        self.open_count = 0

    def send(self, topic, partition, value, acknowledged, refused):
        def settle(tell, *what):
            with self.lock:
                self.open_count -= 1
            tell(*what)

        with self.lock:
            self.open_count += 1
        try:
            future = self.producer.send(topic, value, partition=partition)
        except Exception as error:  # it is told at the end, with what became of the others
            return settle(refused, repr(error))
        future.add_callback(lambda metadata: settle(acknowledged, time.monotonic(), metadata.offset))
        future.add_errback(lambda error: settle(refused, repr(error)))

    def poll(self):
        """It has a thread of its own."""

    def close(self, timeout):
        """Waits for what is open. Returns how much of it has no fate in the end."""
        self.producer.flush(timeout)
        self.producer.close()
        return self.open_count
