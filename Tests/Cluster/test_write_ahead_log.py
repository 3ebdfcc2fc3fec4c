"""The write-ahead log on real files. Cutting a segment back to its synced size stands in for a power loss."""

import os

import pytest

from Harness.apus_process import BINARY, Apus, apus
from Harness.batches import batch, produce
from test_librdkafka import create
from test_storage import wait_until

SEGMENT = f"t-0/{0:020}.log"


def values(broker):
    return apus("consume", "t", "--from-beginning", "--exit-at-end", "--bootstrap", broker.address).stdout.split()


def write_until_logged(broker):
    """Returns the values, and the segment's size before the last one, which is in the write-ahead log."""
    create(broker, "t")
    written, sizes = [], []

    def is_logged():
        written.append(f"value-{len(written)}")
        sizes.append((broker.data / SEGMENT).stat().st_size if sizes else 0)
        assert produce(broker, "t", batch([(b"k", written[-1].encode())])) == 0
        return any(written[-1].encode() in path.read_bytes() for path in broker.data.glob("*.wal"))

    wait_until("a record is in the write-ahead log", is_logged)
    return written, sizes[-1]


@pytest.mark.parametrize("settings", [{}, {"log.wal.bytes": 0}], ids=["enabled", "disabled"])
def test_a_start_restores_what_a_segment_lost(tmp_path, settings):
    with Apus(tmp_path / "data") as broker:
        written, size = write_until_logged(broker)
        broker.kill()
    assert "has a write-ahead log" in apus("log", "verify", broker.data).stderr
    os.truncate(broker.data / SEGMENT, size)
    with Apus(broker.data, settings) as restarted:
        assert values(restarted) == written


def test_a_clean_shutdown_removes_the_files(tmp_path):
    with Apus(tmp_path / "data") as broker:
        written, _ = write_until_logged(broker)
        assert broker.stop() == 0
        assert not list(broker.data.glob("*.wal"))
        assert values(broker.start()) == written


@pytest.mark.parametrize("name", ["t-0", SEGMENT], ids=["directory", "segment"])
def test_an_export_waits_for_the_files_that_its_entries_need(tmp_path, name):
    with Apus(tmp_path / "data") as broker:
        written, size = write_until_logged(broker)
        broker.kill()
        os.truncate(broker.data / SEGMENT, size)
        away = (broker.data / name).rename(tmp_path / "away")
        result = apus("migrate", "export", broker.data, check=False)
        assert result.returncode == 1
        assert "only in the write-ahead log" in result.stderr
        away.rename(broker.data / name)
        apus("migrate", "export", broker.data)
        assert not list(broker.data.glob("*.wal"))
        assert values(broker.start()) == written


@pytest.mark.long
def test_records_of_the_first_release_are_not_overwritten(tmp_path):
    with Apus(tmp_path / "data") as broker:
        written, size = write_until_logged(broker)
        broker.kill()
        os.truncate(broker.data / SEGMENT, size)
        broker.binary = os.environ["OLD_BROKER_BINARY"]
        apus("produce", "t", "--bootstrap", broker.start().address, input="newer\n")
        broker.kill()
        broker.binary = BINARY
        assert values(broker.start()) == [*written[:-1], "newer"]
        assert "outdated write-ahead log removed" in broker.log_text()
