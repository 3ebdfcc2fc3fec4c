"""A broker sends its heartbeats in order, even if the threads that create them are preempted."""

import shutil
import subprocess
from pathlib import Path

from Harness.apus_process import apus


def test_a_ready_broker_is_not_fenced_by_its_first_heartbeat(start, tmp_path):
    """The control thread creates the first one, which asks for fencing. The loading lane creates the second, which does not."""
    library = tmp_path / "preemption.so"
    compiler = shutil.which("cc") or "clang"
    subprocess.run([compiler, "-shared", "-fPIC", "-o", library, Path(__file__).with_name("preemption.c")], check=True)
    # With one loading lane, only the first heartbeat is delayed. With a long interval, the third does not hide the fencing.
    settings = {"num.recovery.threads.per.data.dir": 1, "broker.heartbeat.interval.ms": 2_000, "broker.session.timeout.ms": 9_000}
    broker = start(settings, environment={"LD_PRELOAD": str(library)})
    apus("topic", "create", "orders", "--bootstrap", broker.address)
    assert ") fenced" not in broker.log_text(), broker.log_text()
