"""`apus cluster can-stop` must not pass because ACLs hide a partition."""

from Harness.cluster import STEADY
from Harness.secure_cluster import SecureCluster


def test_missing_permissions_block(tmp_path):
    with SecureCluster(tmp_path, 3, STEADY) as cluster:
        cluster.apus("topic", "create", "hidden", "--partitions", 1)
        cluster.wait_replicated("hidden")

        def expect(code, text):
            def matches():
                done = cluster.apus("cluster", "can-stop", 1, user="alice", check=False)
                assert done.returncode != 0 or code == 0
                return done.returncode == code and text in done.stdout

            cluster.wait_until(matches, text)

        def allow(operation, *resource):
            cluster.apus("acl", "add", "--allow-principal", "User:alice", "--operation", operation, *resource)

        expect(77, "cannot verify")
        allow("describe", "--cluster")
        expect(2, "needs DESCRIBE on every topic")
        allow("describe", "--topic", "*")
        expect(2, "needs DESCRIBE_CONFIGS on every topic")
        allow("describe-configs", "--topic", "*")
        expect(0, "node 1 can stop")
