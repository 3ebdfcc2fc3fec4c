"""The procedure "Replace a disk"."""

import shutil

from Harness.cluster import Cluster
from procedure import Procedure


def test_a_replaced_disk_refills_and_only_copies_are_given_up(tmp_path):
    disks = {node: [tmp_path / f"node-{node}-{name}" for name in "ab"] for node in (1, 2, 3)}
    per_node = {node: {"log.dirs": ",".join(map(str, paths))} for node, paths in disks.items()}
    with Cluster(tmp_path, 3, per_node=per_node) as cluster, Procedure("Replace a disk", cluster, NODE=2) as procedure:
        procedure.run()
        cluster.apus("topic", "create", "single", "--partitions", 6, "--replication-factor", 1)
        cluster.wait_replicated("single")
        [lost] = disks[2][1].glob("single-*")
        replicated = {path.name for path in disks[2][1].glob("apus-verify-*")}
        cluster.nodes[2].stop()
        shutil.rmtree(disks[2][1])
        disks[2][1].mkdir()
        cluster.nodes[2].start()
        assert f"single  {lost.name.removeprefix('single-')}" in procedure.run()
        procedure.run()
        assert replicated and replicated <= {path.name for disk in disks[2] for path in disk.iterdir()}
        assert cluster.apus("storage", "status").returncode == 0
