"""Controllers that lose their disks, return with old copies or move, and `apus quorum recover`."""

import json
import shutil
import subprocess

import pytest

from Harness.apus_process import BINARY, apus
from Harness.cluster import STEADY, Cluster, Node
from Harness.ports import free_ports
from procedure import Procedure

METADATA = "__cluster_metadata-0"


@pytest.fixture
def make(tmp_path, request):
    """Builds clusters without starting them. With `controllers`, the first nodes are only controllers, and the others only brokers."""
    request.node.clusters = []

    def build(count=3, controllers=None, settings=None, **more):
        cluster = Cluster(tmp_path / "cluster", count, {**STEADY, **(settings or {})}, **more)
        request.node.clusters.append(cluster)
        for number, node in cluster.nodes.items() if controllers else ():
            client, controller = node.settings["listeners"].split(",")
            node.settings |= {
                "process.roles": "controller" if number <= controllers else "broker",
                "listeners": controller if number <= controllers else client,
                "controller.quorum.voters": ",".join(cluster.voters.split(",")[:controllers]),
                "default.replication.factor": 1,
            }
        return cluster

    yield build
    for each in request.node.clusters:
        each.end()


def start(cluster, *numbers):
    for number in numbers:
        cluster.nodes[number].spawn()
    for number in numbers:
        cluster.nodes[number].wait_until_ready()


def kill(cluster, *numbers):
    for number in numbers:
        cluster.nodes[number].kill()


def endpoint(node):
    return node.settings["listeners"].rpartition("CONTROLLER://")[2]


def config_file(node):
    """As an editor on Windows saves it."""
    path = node.data.with_suffix(".properties")
    lines = [f"{key}={value}\r\n" for key, value in {**node.settings, "log.dirs": node.data}.items()]
    path.write_bytes("".join(lines).encode("utf-8-sig"))
    return path


def recover(node, *arguments, check=True):
    return apus("quorum", "recover", "--config", config_file(node), *arguments, check=check)


def files(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def quorum(cluster, role):
    return sorted(each["id"] for each in (cluster.status().get("quorum") or {}).get(role, []))


def create(cluster, topic, factor, partitions=1):
    cluster.apus("topic", "create", topic, "--partitions", partitions, "--replication-factor", factor)
    cluster.wait_for_metadata()


def write(cluster, topic, numbers):
    cluster.apus("produce", topic, "--timeout", "90s", input="".join(f"{number}\n" for number in numbers))


def read(cluster, topic):
    cluster.wait_replicated(topic)
    return sorted(map(int, cluster.apus("consume", topic, "--from-beginning", "--exit-at-end").stdout.split()))


def restore(node, copy):
    shutil.rmtree(node.data, ignore_errors=True)
    if copy:
        shutil.copytree(copy, node.data)


def expect_exit(node, *words):
    assert node.process.wait(60) != 0
    assert all(word in node.log_text() for word in words), node.log_text()


def test_the_procedure_replaces_a_controller(make):
    three = make(dynamic=True).start()
    for number in (2, 3):
        three.apus("cluster", "voters", "add", number, "--endpoint", endpoint(three.nodes[number]))
    listed = json.loads(three.apus("cluster", "controllers", "--json").stdout)
    assert listed["controllers"] == [{"id": number, "address": endpoint(node)} for number, node in three.nodes.items()]
    replaced = three.nodes[3]
    with Procedure("Replace a controller", three, NODE=3, ENDPOINT=endpoint(replaced)) as procedure:
        replaced.stop()
        procedure.run()
        restore(replaced, None)
        replaced.start()
        procedure.run()
        three.wait_healthy()
    assert quorum(three, "voters") == [1, 2, 3]


@pytest.mark.long
@pytest.mark.parametrize("old_id", ["AQAAAAAAAAAAAAAAAAAAAA", "fwAAAAAAAAAAAAAAAAAAAA"])
def test_the_new_disk_is_added_wherever_the_old_one_is_listed(make, old_id):
    three = make(dynamic=True)
    replaced = three.nodes[3]
    replaced.data.mkdir()
    (replaced.data / "meta.properties").write_text(f"version=1\ncluster.id={three.cluster_id}\nnode.id=3\ndirectory.id={old_id}\n")
    three.start()
    for number in (2, 3):
        three.apus("cluster", "voters", "add", number, "--endpoint", endpoint(three.nodes[number]))
    replaced.stop()
    restore(replaced, None)
    replaced.start()
    add = ("cluster", "voters", "add", 3, "--endpoint", endpoint(replaced), "--json")
    assert "voters remove 3" in three.apus(*add, check=False).stderr
    three.apus("cluster", "voters", "remove", 3)
    assert json.loads(three.apus(*add).stdout)["directoryId"] in (replaced.data / "meta.properties").read_text()


@pytest.mark.long
def test_a_static_voter_needs_only_a_new_disk(make):
    three = make().start()
    kill(three, 3)
    restore(three.nodes[3], None)
    three.start(3)
    kill(three, 1)
    three.wait_until(lambda: three.controller() in (2, 3), "a quorum of nodes 2 and 3")


def test_the_procedure_recovers_a_lost_quorum(make):
    three = make().start()
    survivor = three.nodes[1]
    with Procedure("Recover a lost quorum", three, CONFIG=config_file(survivor), COPIES="") as procedure:
        three.wait_replicated("apus-verify")
        kill(three, 2, 3)
        for number in (2, 3):
            restore(three.nodes[number], None)
        running = recover(survivor, "--confirm", check=False)
        assert running.returncode == 1 and "stop the node first" in running.stderr
        kill(three, 1)
        before = files(survivor.data)
        assert "Not compared: nodes 2, 3" in procedure.run()
        assert files(survivor.data) == before
        assert "only voter" in procedure.run()
        start(three, 1)
        start(three, 2, 3)
        procedure.run(NODE=2, ENDPOINT=endpoint(three.nodes[2]))
        three.apus("cluster", "voters", "add", 3, "--endpoint", endpoint(three.nodes[3]))
        procedure.run()
        three.wait_healthy()
    assert quorum(three, "voters") == [1, 2, 3]


@pytest.mark.long_except("old copy-False")
@pytest.mark.parametrize("is_running", [False, True])
@pytest.mark.parametrize("disk", ["old copy", "empty"])
def test_a_broker_stops_for_a_controller_that_lost_its_log(make, tmp_path, disk, is_running):
    two = make(2, controllers=1)
    controller, broker = two.nodes.values()
    start(two, 1, 2)
    controller.stop()
    shutil.copytree(controller.data, tmp_path / "old copy")
    start(two, 1)
    create(two, "orders", 1)
    write(two, "orders", range(20))
    if not is_running:
        broker.kill()
    controller.kill()
    shutil.copytree(controller.data, tmp_path / "real")
    log = {path: data for path, data in files(broker.data / METADATA).items() if path.suffix == ".log"}
    restore(controller, tmp_path / disk if disk == "old copy" else None)
    # Each start uses another epoch: earlier than the broker's, the same, and later than the real controller's next one.
    for attempt in range(4):
        start(two, 1)
        if not (is_running and attempt == 0):
            broker.spawn()
        expect_exit(broker, "empty disk or an old copy", "apus quorum recover")
        controller.kill()
    assert all(path.read_bytes().startswith(data.rstrip(b"\0")) for path, data in log.items())
    assert not list(broker.data.glob("*-stray"))
    restore(controller, tmp_path / "real")
    start(two, 1, 2)
    write(two, "orders", range(20, 30))
    assert read(two, "orders") == list(range(30))


@pytest.mark.long
def test_a_brokers_copy_rebuilds_the_only_controller(make, tmp_path):
    two = make(2, controllers=1)
    controller, broker = two.nodes.values()
    start(two, 1, 2)
    create(two, "orders", 1)
    write(two, "orders", range(20))
    kill(two, 2, 1)
    restore(controller, None)
    assert "no metadata log" in recover(controller, "--confirm", check=False).stderr and not controller.data.exists()
    assert "no metadata log" in recover(controller, broker.data, tmp_path / "typo", "--confirm", check=False).stderr
    assert "run the recovery on a controller" in recover(broker, "--confirm", check=False).stderr
    assert "specify --config" in apus("quorum", "recover", broker.data / METADATA).stdout
    # It has formed a new cluster by mistake, whose epoch is the higher one.
    for _ in range(2):
        controller.start().stop()
    assert "--from" in recover(controller, broker.data, "--confirm", check=False).stderr
    report = json.loads(recover(controller, "--from", broker.data, "--confirm", "--json").stdout)
    assert report["recovered"] and report["dynamic"] is False and [each["copy"] for each in report["copies"]] == ["other history", "source"]
    assert json.loads(apus("quorum", "recover", report["backup"], "--json").stdout)["copies"][0]["topics"] == 0
    start(two, 1, 2)
    write(two, "orders", range(20, 30))
    assert read(two, "orders") == list(range(30))
    # Once more, onto an empty disk.
    kill(two, 2, 1)
    restore(controller, None)
    recover(controller, broker.data, "--confirm")
    start(two, 1, 2)
    assert read(two, "orders") == list(range(30))


def test_a_recovery_names_what_it_cannot_read(make, tmp_path):
    """Root can read any file, so a directory takes the place of a file, and the reverse."""
    one = make(1).start()
    node = one.nodes[1]
    create(one, "orders", 1, partitions=2)
    write(one, "orders", range(20))
    one.wait_replicated("orders")
    node.stop()
    (tmp_path / "file").write_text("")
    directories = ["--set", f"log.dirs={node.data},{tmp_path / 'new disk'}"]
    assert json.loads(recover(node, *directories, "--json").stdout)["warnings"] == []
    broken = [node.data / "apus-directories", *(node.data / f"orders-{number}" / "partition.metadata" for number in range(2))]
    for path in broken:
        path.rename(path.with_name("saved"))
        path.mkdir()
    directories[1] += f",{tmp_path / 'file'}"
    preview = recover(node, *directories).stdout.splitlines()
    report = json.loads(recover(node, *directories, "--confirm", "--json").stdout)
    assert report["recovered"]
    for warnings in (preview, report["warnings"]):
        for words in [
            (f"partitions in {node.data} may become strays", "partition.metadata", "and 1 more"),
            (f"partitions in {tmp_path / 'file'} may become strays", "not a directory"),
            (f"cannot detach {node.data} ", str(broken[0]), "apus storage detach"),
        ]:
            assert sum(all(word in line for word in words) for line in warnings) == 1, (words, warnings)
    for path in broken:
        path.rmdir()
        path.with_name("saved").rename(path)
    apus("storage", "detach", node.data, "--yes")
    node.start()
    assert read(one, "orders") == list(range(20))


@pytest.mark.long
def test_brokers_that_were_ahead_keep_their_records(make, tmp_path):
    four = make(4, controllers=1)
    controller = four.nodes[1]
    start(four, 1, 2, 3, 4)
    create(four, "orders", 3, partitions=3)
    write(four, "orders", range(10))
    controller.stop()
    shutil.copytree(controller.data, tmp_path / "old")
    start(four, 1)
    # What the old copy does not know: a topic, new leaders, producer IDs, and that only broker 4 has the last records.
    create(four, "later", 3)
    write(four, "later", range(5))
    four.nodes[2].stop()
    write(four, "orders", range(10, 20))
    four.nodes[3].stop()
    write(four, "orders", range(20, 30))
    kill(four, 1)
    restore(controller, tmp_path / "old")
    preview = json.loads(recover(controller, "--from", controller.data, four.nodes[2].data, "--json").stdout)
    assert preview["missingTopics"] == ["later"] and preview["strays"] == ["later-0"] and preview["notCompared"] == [3, 4]
    recover(controller, "--confirm")
    start(four, 1)
    expect_exit(four.nodes[4], "while this node was running")
    start(four, 2, 3)
    assert all(each["leader"] is None for each in four.partitions("orders").values())
    start(four, 4)
    write(four, "orders", range(30, 40))
    assert read(four, "orders") == list(range(40))
    assert all(list(four.nodes[number].data.glob("later-0.*-stray")) for number in (2, 3, 4))


@pytest.mark.long
@pytest.mark.parametrize("dynamic", [False, True])
def test_an_old_majority_is_fenced(make, dynamic):
    four = make(4, controllers=None if dynamic else 3, dynamic=dynamic)
    if dynamic:
        start(four, 1)
    start(four, *(number for number, node in four.nodes.items() if not node.is_running))
    for number in (2, 3) if dynamic else ():
        four.apus("cluster", "voters", "add", number, "--endpoint", endpoint(four.nodes[number]))
    broker = four.nodes[4]
    create(four, "before", 1)
    kill(four, 4, 1)
    controllers = ",".join(endpoint(four.nodes[number]) for number in (2, 3))

    def old_leader():
        done = apus("cluster", "controllers", "--bootstrap-controller", controllers, "--json", "--timeout", "3s", check=False)
        return done.returncode == 0 and json.loads(done.stdout)["active"] in (2, 3)

    four.wait_until(old_leader, "nodes 2 and 3 have a quorum")
    assert "working quorum" in recover(four.nodes[1], "--confirm", check=False).stderr
    kill(four, 2, 3)
    recover(four.nodes[1], "--confirm")
    start(four, 1, 4)
    create(four, "after", 1)
    kill(four, 4, 1)
    # The old voters cannot reach the recovered controller, and elect one of their own.
    start(four, 2, 3)
    broker.spawn()
    four.wait_until(lambda: "from before `apus quorum recover`" in broker.log_text(), "the broker ignores the old quorum")
    start(four, 1)
    broker.wait_until_ready()
    for number in (2, 3):
        expect_exit(four.nodes[number], "while this node was running")
    start(four, 2, 3)
    four.wait_until(lambda: quorum(four, "observers") == [2, 3, 4] and quorum(four, "voters") == [1], "the old voters observe")
    assert {"before", "after"} <= set(four.apus("topic", "list").stdout.split())


@pytest.mark.long
def test_the_survivor_may_be_configured_as_the_only_voter(make):
    three = make().start()
    create(three, "orders", 3)
    write(three, "orders", range(20))
    kill(three, 1, 2, 3)
    survivor = three.nodes[1]
    survivor.settings["controller.quorum.voters"] = three.voters.split(",")[0]
    expect_exit(survivor.spawn(), "apus quorum recover")
    recover(survivor, "--confirm")
    survivor.start()
    assert three.leader("orders", 0) is None
    three.apus("cluster", "elect", "--unclean", "--all")
    three.wait_until(lambda: three.leader("orders", 0) == 1, "node 1 leads")
    assert three.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout.split() == [str(number) for number in range(20)]


@pytest.mark.long
def test_empty_disks_do_not_make_a_stale_replica_the_leader(make):
    three = make().start()
    create(three, "orders", 3)
    write(three, "orders", range(10))
    three.nodes[3].stop()
    write(three, "orders", range(10, 15))
    kill(three, 1, 2)
    volumes = {number: three.nodes[number].data.rename(three.nodes[number].data.with_suffix(".volume")) for number in (1, 2)}
    recover(three.nodes[3], "--confirm")
    start(three, 3)
    start(three, 1, 2)
    three.wait_for_metadata()
    held = json.loads(three.apus("storage", "status", "--json", check=False).stdout)
    assert [each["broker"] for each in held] == [1, 2] and three.leader("orders", 0) is None
    for number, volume in volumes.items():
        three.nodes[number].stop()
        restore(three.nodes[number], volume)
        start(three, number)
    assert read(three, "orders") == list(range(15))


@pytest.mark.long
def test_a_running_voter_is_not_removed_while_another_is_down(make):
    three = make(dynamic=True).start()
    for number in (2, 3):
        three.apus("cluster", "voters", "add", number, "--endpoint", endpoint(three.nodes[number]))
    kill(three, 3)
    assert "voter 3 is down" in three.apus("cluster", "voters", "remove", 2, check=False).stderr
    assert quorum(three, "voters") == [1, 2, 3]
    three.apus("cluster", "voters", "remove", 3)
    assert quorum(three, "voters") == [1, 2]


@pytest.mark.long
def test_a_dynamic_quorum_moves(make):
    three = make(dynamic=True, settings={"controller.quorum.auto.join.enable": "true"}).start()
    three.wait_until(lambda: quorum(three, "voters") == [1, 2, 3], "three voters")
    create(three, "orders", 3, partitions=3)
    write(three, "orders", range(20))
    kill(three, 1, 2, 3)
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
    for node, address in zip(three.nodes.values(), addresses, strict=True):
        node.settings["listeners"] = node.settings["listeners"].replace(endpoint(node), address)
        node.settings["controller.quorum.bootstrap.servers"] = ",".join(addresses)
        node.spawn()
    three.wait_until(lambda: all("addresses stored in the metadata log" in node.log_text() for node in three.nodes.values()), "the cause")
    kill(three, 1, 2, 3)
    # Interrupted at some point, and repeated.
    command = [BINARY, "quorum", "recover", "--config", config_file(three.nodes[2]), three.nodes[1].data, three.nodes[3].data, "--confirm"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as interrupted:
        while interrupted.poll() is None and not list((three.nodes[2].data / METADATA).glob("before-recovery-*")):
            pass
        interrupted.kill()
    apus(*command[1:])
    start(three, 2)
    three.start(1, 3)
    three.wait_until(lambda: quorum(three, "voters") == [1, 2, 3], "three voters again")
    assert read(three, "orders") == list(range(20))


@pytest.mark.long
def test_a_second_process_with_a_voters_id_is_rejected(make, tmp_path):
    four = make(4, controllers=3)
    start(four, 1, 2, 3, 4)
    follower = four.nodes[next(number for number in (1, 2, 3) if number != four.controller())]
    second = Node(tmp_path / "second", {**follower.settings, "listeners": f"CONTROLLER://127.0.0.1:{free_ports(1)[0]}"}, None)
    try:
        expect_exit(second.spawn(), "another running controller has this node's node.id")
    finally:
        second.kill()
    assert follower.is_running
    create(four, "orders", 1)


@pytest.mark.long
def test_a_running_broker_stops_when_all_controllers_start_empty(make):
    four = make(4, controllers=3)
    start(four, 1, 2, 3, 4)
    # The new quorum stays in an earlier epoch than this one reaches.
    for _ in range(3):
        leader = four.controller()
        four.nodes[leader].stop()
        start(four, leader)
        four.wait_until(four.controller, "a controller")
    create(four, "orders", 1)
    write(four, "orders", range(20))
    kill(four, 1, 2, 3)
    volumes = {number: four.nodes[number].data.rename(four.nodes[number].data.with_suffix(".volume")) for number in (1, 2, 3)}
    start(four, 1, 2, 3)
    expect_exit(four.nodes[4], "empty disk or an old copy")
    kill(four, 1, 2, 3)
    for number, volume in volumes.items():
        restore(four.nodes[number], volume)
    start(four, 1, 2, 3, 4)
    assert read(four, "orders") == list(range(20))
