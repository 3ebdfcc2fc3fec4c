"""`apus quorum recover` on a cluster that came from Kafka."""

import pytest

from Harness.apus_process import apus
from kafka_cluster import APUS, KAFKA, needs_kafka
from log_files import EXPORT_REQUIRED, read, stopped_kafka


@pytest.mark.long
@pytest.mark.parametrize("has_run", [False, True])
@pytest.mark.parametrize("program", [APUS, pytest.param(KAFKA, marks=needs_kafka)])
def test_a_recovered_cluster_stays_adopted(tmp_path, program, has_run):
    cluster = stopped_kafka(tmp_path)
    node = cluster.nodes[1]
    try:
        if has_run:
            cluster.start()
            node.stop()
        assert "elect --unclean" in apus("quorum", "recover", "--config", node.write_config(), "--confirm").stdout
        assert read(cluster.start(), "orders") == ["1", "2", "3"]
        node.stop()
        assert not list(node.data.glob(EXPORT_REQUIRED))
        assert read(cluster.start(program=program), "orders") == ["1", "2", "3"]
    finally:
        cluster.end()
