"""A controller without a quorum may have been replaced, so it cannot know which ACLs exist."""

import select
import struct

from Harness.cluster import STEADY
from Harness.raw import header, string
from Harness.secure_cluster import SecureCluster

ANY = 1


def test_it_does_not_report_that_there_is_nothing_to_revoke(tmp_path):
    delete_acls = header(31, 1) + struct.pack(">ibhb", 1, ANY, -1, ANY) + string("User:alice") + struct.pack(">hbb", -1, ANY, ANY)
    with SecureCluster(tmp_path, 3, STEADY, protocol="SASL_PLAINTEXT") as cluster:
        controller = cluster.nodes[cluster.controller()]
        others = [node for node in cluster.nodes.values() if node is not controller]
        with cluster.connect(controller) as connection:
            for node in others:
                node.pause()
            connection.send(delete_acls)
            assert select.select([connection.socket], [], [], 0.5)[0] == []
            for node in others:
                node.resume()
            _, result_count, error = struct.unpack_from(">iih", connection.receive()[1])
            assert (result_count, error) == (1, 0)
