"""The procedure "Back up and restore"."""

import shutil

from Harness.cluster import Cluster
from procedure import Procedure


def test_a_cluster_is_restored_from_its_backup(tmp_path):
    with Cluster(tmp_path, 3) as cluster, Procedure("Back up and restore", cluster, BACKUP=tmp_path / "backup") as procedure:
        cluster.apus("topic", "create", "single", "--partitions", 3, "--replication-factor", 1)
        cluster.apus("produce", "single", input="a\nb\nc\n")
        for node in cluster.nodes.values():
            assert node.stop() == 0
        # All nodes are on this machine, so one run covers them.
        procedure.run(LOG_DIRS=" ".join(str(node.data) for node in cluster.nodes.values()))
        for node in cluster.nodes.values():
            shutil.rmtree(node.data)
            node.data.mkdir()
        procedure.run()
        cluster.start()
        procedure.run()
        assert sorted(cluster.apus("consume", "single", "--from-beginning", "--exit-at-end").stdout.split()) == ["a", "b", "c"]
