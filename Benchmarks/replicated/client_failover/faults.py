"""The faults. Each is a context manager: entering it causes the fault, and leaving it repairs the cluster."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM, Signals

from .network import NODES, Hosts
from .nodes import Brokers, wait_until

# After the last name is updated, leadership may return to its node. Clients that have cached the old address pause only then.
AFTER_DNS_SECONDS = 12


@dataclass(frozen=True)
class Target:
    brokers: Brokers
    node: int
    stale_dns_seconds: float

    @property
    def hosts(self) -> Hosts:
        assert isinstance(self.brokers.network, Hosts)
        return self.brokers.network


@contextmanager
def nothing(target: Target) -> Iterator[None]:
    yield


@contextmanager
def stop(number: Signals, target: Target) -> Iterator[None]:
    target.brokers.nodes[target.node].stop(number)
    yield
    target.brokers.nodes[target.node].start()


@contextmanager
def freeze(target: Target) -> Iterator[None]:
    target.brokers.nodes[target.node].send_signal(SIGSTOP)
    yield
    target.brokers.nodes[target.node].send_signal(SIGCONT)


@contextmanager
def cut(target: Target) -> Iterator[None]:
    target.hosts.lab.cut(target.node)
    yield
    target.hosts.lab.heal(target.node)


@contextmanager
def restart_at_new_addresses(node_count: int, target: Target) -> Iterator[None]:
    updates: list[threading.Timer] = []
    for node in (NODES[(target.node - 1 + step) % len(NODES)] for step in range(node_count)):
        if updates:
            wait_until(partial(target.brokers.can_stop, node), f"node {node} can stop")
        target.brokers.nodes[node].stop(SIGTERM)
        target.hosts.move(node)
        update = threading.Timer(target.stale_dns_seconds, target.hosts.publish, [node])
        update.daemon = True
        update.start()
        updates.append(update)
        target.brokers.nodes[node].start()
    for update in updates:
        update.join()
    time.sleep(min(AFTER_DNS_SECONDS, target.stale_dns_seconds))
    yield


@dataclass(frozen=True)
class Fault:
    apply: Callable[[Target], AbstractContextManager[None]]
    rounds: int
    quick_rounds: int
    needs_hosts: bool = False


FAULTS = {
    "none": Fault(nothing, 2, 1),
    "kill": Fault(partial(stop, SIGKILL), 3, 3),
    "sigterm": Fault(partial(stop, SIGTERM), 3, 1),
    "freeze": Fault(freeze, 3, 1),
    "cut": Fault(cut, 3, 1, needs_hosts=True),
    "new-address": Fault(partial(restart_at_new_addresses, 1), 1, 1, needs_hosts=True),
    "rolling-restart": Fault(partial(restart_at_new_addresses, len(NODES)), 1, 1, needs_hosts=True),
}
