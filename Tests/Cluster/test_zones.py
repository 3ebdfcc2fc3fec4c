"""`min.insync.racks`, `leader.racks`, the commands for a whole rack, and reads within a rack."""

import json
import shutil
from contextlib import ExitStack, closing

from confluent_kafka import Consumer

from Harness.apus_process import apus
from Harness.mirror import Mirror
from Harness.registry import with_registry
from Tests.Mirrors.sites import assert_copied, create, site, write
from zones import RECORDS, Zones, metric


def test_acknowledged_records_survive_a_rack_and_its_disks(tmp_path):
    with Zones(tmp_path, "aab", {"min.insync.racks": 2}) as cluster:
        cluster.create("ledger", "1:2:3")
        assert "broker 1 in rack a, broker 2 in rack a" in cluster.refusal("topic", "create", "near", "--replica-assignment", "1:2")
        assert "below min.insync.racks=2" in cluster.refusal("cluster", "can-stop", 3)
        cluster.kill(3)
        assert "min.insync.racks" in cluster.refusal("produce", "ledger", "--timeout", "2s", input="unsafe\n")
        assert "1 partition below min.insync.racks: acks=all writes are rejected" in cluster.status()["reasons"]
        for number in (1, 2):
            cluster.nodes[number].kill()
            shutil.rmtree(cluster.nodes[number].data)
        cluster.start()
        assert cluster.read("ledger") == RECORDS
        assert "unclean election" not in cluster.apus("cluster", "explain", "ledger", 0).stdout


def test_two_zones_accept_writes_in_one_only_when_told(tmp_path):
    with Zones(tmp_path, "aabb", {"min.insync.replicas": 2}) as cluster:
        cluster.create("ledger", "1:3:2:4", "--config", "min.insync.racks=2")
        cluster.kill(1, 2)
        assert [each["lostPartitions"] for each in cluster.status()["racks"]] == [0, 1, 0]
        cluster.refusal("produce", "ledger", "--timeout", "2s", input="unsafe\n")
        cluster.apus("topic", "alter", "ledger", "--config", "min.insync.racks=1")
        cluster.apus("produce", "ledger", input="accepted\n")
        assert cluster.read("ledger") == RECORDS + "accepted\n"


def test_leaders_and_coordinators_follow_the_preference(tmp_path):
    with Zones(tmp_path, "abc") as cluster:
        cluster.create("orders", "1:2:3,2:3:1,3:1:2")
        cluster.apus("consume", "orders", "--group", "billing", "--from-beginning", "--count", 1)
        assert "The racks are: a, b, c" in cluster.refusal("topic", "alter", "orders", "--config", "leader.racks=C")
        cluster.configure("leader.racks=c,b")
        cluster.wait_until(lambda: cluster.leaders() == {3}, "all leaders in c")
        cluster.wait_for_metadata()
        assert cluster.status()["partitions"]["notPreferred"] == 0
        assert cluster.leader("__consumer_offsets", 0) == cluster.leader("__consumer_offsets", 1) == 3
        assert "leader.racks prefers this broker" in cluster.refusal("cluster", "drain", 3, "--leaders-only")
        cluster.kill(3)
        assert cluster.leaders() == {2}
        assert "the rack of broker 2 is choice 2 of leader.racks" in cluster.apus("cluster", "explain", "orders", 0).stdout
        cluster.kill(2)
        assert cluster.read("orders") == RECORDS
        cluster.start(2)
        cluster.wait_until(lambda: cluster.leaders() == {2}, "the leaders return to the best rack that is up")


def test_commands_say_what_a_rack_is_needed_for(tmp_path):
    with Zones(tmp_path, "aab") as cluster:
        cluster.create("wide", "1:3,2:3")
        assert json.loads(cluster.apus("cluster", "can-stop", "--rack", "a", "--wait", "20s", "--json").stdout)["nodes"] == [1, 2]
        assert "the quorum needs 1 of 1" in cluster.refusal("cluster", "can-stop", "--rack", "z")
        assert "the racks are: a, b, z" in cluster.refusal("cluster", "can-stop", "--rack", "A", code=2)
        assert "no rack 'A'" in cluster.refusal("cluster", "maintenance", "enable", "--rack", "A")
        cluster.refusal("cluster", "can-stop", 1, "--rack", "a", code=64)
        for command in (["drain", 3, "--preview"], ["reassign", "plan", "--drain", 3]):
            assert "cannot keep rack spread: 2 partitions" in cluster.apus("cluster", *command).stderr
        cluster.apus("cluster", "maintenance", "enable", "--rack", "a")
        cluster.wait_for_metadata()
        assert cluster.leaders() == {3}
        cluster.apus("cluster", "maintenance", "disable", "--rack", "a")
        cluster.create("near", "1:2")
        losses = [(each["rack"], each["keepsQuorum"], each["unwritablePartitions"], each["lostPartitions"])
                  for each in cluster.status()["racks"]]
        assert losses == [("a", True, 1, 1), ("b", True, 0, 0), ("z", False, 0, 0)]
        assert "acknowledged records of 1 partition can be lost" in " ".join(cluster.apus("doctor", check=False).stdout.split())


def test_the_registry_starts_where_one_replica_is_too_few(tmp_path):
    with with_registry(Zones(tmp_path, "abc", {"min.insync.racks": 2})) as cluster:
        schema = tmp_path / "name.avsc"
        schema.write_text('"string"')
        apus("schema", "register", "names-value", schema, "--schema-registry", cluster.registry)
        assert len(cluster.partitions("_schemas")[0]["replicas"]) == 3


def test_a_mirror_gives_its_copy_enough_racks(tmp_path):
    with site(tmp_path / "source") as source, Zones(tmp_path, "ab", {"min.insync.racks": 2, "default.replication.factor": 1}) as cluster:
        create(source, "t")
        write(source, "t", "abc")
        mirror = Mirror(source, cluster).create("t", "--config", "leader.racks=b")
        assert_copied(mirror, "t")
        assert sorted(cluster.partitions("t")[0]["replicas"]) == [1, 2] and cluster.partitions("t")[0]["leader"] == 2
        mirror.promote()
        write(cluster, "t", "d")
        back = Mirror(cluster, source).create("t")
        back.run("reverse")
        assert_copied(back, "t")
        back.promote()
        write(source, "t", "e")
        mirror.run("reverse")
        assert_copied(mirror, "t")


def test_a_changed_rack_must_be_confirmed(tmp_path):
    with Zones(tmp_path, "ab", {"min.insync.racks": 2}) as cluster:
        cluster.create("ledger", "1:2")
        node = cluster.nodes[2]
        node.stop()
        node.settings["broker.rack"] = "A"
        node.spawn()
        assert node.process.wait(60) != 0
        cluster.wait_until(lambda: "apus cluster unregister" in node.log_text(), "the advice")
        cluster.apus("cluster", "unregister", 2)
        node.spawn()
        assert node.process.wait(60) == 78, "a new rack needs its own confirmation"
        assert "must list 'a'" in cluster.refusal("broker", "config", "--default", "--set", "cluster.racks=A")
        cluster.configure("cluster.racks=a,A")
        cluster.start(2)
        assert "the racks A and a count as different zones" in str(cluster.status()["warnings"])


def test_no_planner_takes_a_broker_without_a_rack_for_another_zone(tmp_path):
    cluster = Zones(tmp_path, "abc")
    del cluster.nodes[3].settings["broker.rack"]
    with cluster:
        cluster.create("orders", "1:2,2:1,1:2,2:1")
        for command in (["reassign", "plan"], ["balance", "--sample", "0s"]):
            assert json.loads(cluster.apus("cluster", *command, "--json").stdout)["partitions"] == []
        assert "fewer racks" in cluster.refusal("cluster", "decommission", 2, "--preview")


def test_a_minimum_that_is_only_in_a_file_is_reported(tmp_path):
    cluster = Zones(tmp_path, "ab")
    cluster.nodes[1].settings["min.insync.racks"] = 2
    with cluster:
        [warning] = [each for each in cluster.status()["warnings"] if "is not in effect" in each["problem"]]
        cluster.apus(*warning["command"].split()[1:])
        cluster.wait_until(lambda: "is not in effect" not in str(cluster.status()["warnings"]), "the warning ends")


def test_a_consumer_reads_in_its_rack(tmp_path):
    with Zones(tmp_path, "ab", {"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}) as cluster:
        cluster.create("orders", "1:2")
        crossed = 'apus_cross_rack_bytes_total{by="%s"}'
        assert cluster.read("orders", "--rack", "b") == RECORDS
        assert metric(cluster.nodes[2], 'apus_fetched_bytes_total{by="consumer"}') > 0
        assert [metric(node, crossed % "consumer") for node in cluster.nodes.values()] == [0, 0]
        cluster.kill(2)
        assert cluster.read("orders", "--rack", "b") == RECORDS
        assert metric(cluster.nodes[1], crossed % "consumer") == metric(cluster.nodes[1], crossed % "replica") > 0


def test_members_get_the_partitions_of_their_racks(tmp_path):
    with Zones(tmp_path, "ab") as cluster, ExitStack() as stack:
        cluster.create("orders", "1,2,2,1")
        settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "billing", "group.protocol": "consumer"}
        members = [stack.enter_context(closing(Consumer(settings | {"client.rack": rack}))) for rack in "ab"]

        def assignments():
            for member in members:
                member.poll(0.05)
            return [{each.partition for each in member.assignment()} for member in members]

        for member in members:
            member.subscribe(["orders"])
        cluster.wait_until(lambda: assignments() == [{0, 3}, {1, 2}], "local partitions")
        moves = [{"topic": "orders", "partition": number, "replicas": [2 - number]} for number in (0, 1)]
        cluster.apus("cluster", "reassign", "apply", "-", "--wait", input=json.dumps({"version": 1, "partitions": moves}))
        cluster.wait_until(lambda: assignments() == [{1, 3}, {0, 2}], "the assignment follows the replicas")
