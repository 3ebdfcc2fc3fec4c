"""Operators' mistakes with log directories, on real nodes. Docs/log-directories.md has the table of results."""

import json
import shutil
import subprocess
import time

import pytest

from Harness.apus_process import Apus, apus

RECORDS = [str(number) for number in range(40)]


def contents(root):
    return {path: path.is_file() and (path.stat().st_mtime_ns, path.read_bytes()) for path in root.rglob("*")}


def wait_until(condition, what):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.05)


class Single:
    """One node with the log directories a and b. Partition 0 of `orders` is in a, and partition 1 in b."""

    def __init__(self, root):
        self.root, self.a, self.b, self.node = root, root / "a", root / "b", None

    def fill(self):
        self.start()
        self.apus("topic", "create", "orders", "--partitions", 2)
        self.produce(0, RECORDS[:20])
        self.produce(1, RECORDS[20:])
        assert (self.a / "orders-0").is_dir() and (self.b / "orders-1").is_dir()

    def spawn(self, directories, settings):
        if self.node:
            self.node.stop()
        self.node = Apus(self.a, {"log.dirs": ",".join(map(str, directories or (self.a, self.b))), **(settings or {})}).spawn()
        return self.node

    def start(self, *directories, settings=None):
        return self.spawn(directories, settings).wait_until_ready()

    def refusal(self, *directories, settings=None):
        """Starts the node, which must exit without changing a file, and returns its log."""
        before = contents(self.root)
        node = self.spawn(directories, settings)
        assert node.process.wait(60) == 78, node.log_text()
        assert contents(self.root) == before
        return node.log_text()

    def apus(self, *arguments, **more):
        return apus(*arguments, "--bootstrap", self.node.address, **more)

    def produce(self, partition, records, topic="orders"):
        self.apus("produce", topic, "--partition", partition, input="".join(f"{record}\n" for record in records))

    def read(self, partition, topic="orders"):
        return self.apus("consume", topic, "--partition", partition, "--from-beginning", "--exit-at-end").stdout.split()

    def held(self):
        done = self.apus("storage", "status", "--json", check=False)
        return {f"{each['topic']}-{each['partition']}": each for each in json.loads(done.stdout)}

    def assert_waits_for_partition_1(self, reason):
        held = self.held()
        assert list(held) == ["orders-1"] and reason in held["orders-1"]["reason"]
        assert reason in self.node.log_text() and "apus storage give-up 1 orders:1" in self.node.log_text()
        status = self.apus("cluster", "status", check=False)
        assert status.returncode == 2 and "apus storage" in status.stdout
        assert self.read(0) == RECORDS[:20]

    def assert_whole(self, *directories):
        self.start(*directories)
        assert self.read(0) + self.read(1) == RECORDS
        assert self.apus("storage", "status").returncode == 0 and not list(self.root.rglob("*-stray"))


@pytest.fixture
def single(tmp_path):
    single = Single(tmp_path)
    try:
        single.fill()
        yield single
    finally:
        single.node.kill()


def put_back(kept, path):
    shutil.rmtree(path, ignore_errors=True)
    kept.rename(path)


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_starts_that_would_lose_the_metadata_are_refused(single, tmp_path, end):
    a, b, new = single.a, single.b, tmp_path / "new"
    getattr(single.node, end)()
    assert f"the metadata log is in {a}, not in {b}. Put {a} first" in single.refusal(b, a)
    assert f"the metadata log is in {a}, not in {new}" in single.refusal(new, a, b)
    assert f"the metadata log is in {a}, not in {new}" in single.refusal(settings={"metadata.log.dir": new})
    assert f"{b} has no metadata log" in single.refusal(b)
    assert f"{new} has no metadata log, but {b} has data" in single.refusal(new, b)
    assert "belongs to node 1, but node.id is 2" in single.refusal(settings={"node.id": 2})
    assert "cluster.bootstrap.enable=false" in single.refusal(new, settings={"cluster.bootstrap.enable": "false"})
    new.symlink_to(b)
    assert f"{b} and {new} have the same directory.id" in single.refusal(a, b, new)
    new.unlink()
    shutil.copytree(b, new)
    assert f"{new} and {b} have the same directory.id" in single.refusal(a, new, b)
    single.assert_whole()


def test_directories_are_found_under_other_names_and_without_meta_properties(single, tmp_path):
    single.node.stop()
    x, y = single.a.rename(tmp_path / "x"), single.b.rename(tmp_path / "y")
    properties = {path: path.read_text() for path in (x / "meta.properties", y / "meta.properties")}
    for path in properties:
        path.unlink()
    single.assert_whole(x, tmp_path / "added", y)
    assert {path: path.read_text() for path in properties} == properties


def test_an_empty_mount_point_gives_out_no_offset_twice(single, tmp_path):
    single.node.stop()
    kept = single.b.rename(tmp_path / "kept")
    single.b.mkdir()
    for _ in range(2):
        single.start()
        single.assert_waits_for_partition_1(f"{single.b} was found empty")
    assert single.apus("produce", "orders", "--partition", 1, "--timeout", "1s", input="lost\n", check=False).returncode != 0
    # Mounting the volume must not hide these.
    single.apus("topic", "create", "new", "--partitions", 3)
    for partition in range(3):
        single.produce(partition, ["new"], "new")
    single.node.stop()
    put_back(kept, single.b)
    single.assert_whole()
    assert [single.read(partition, "new") for partition in range(3)] == [["new"]] * 3


def test_nothing_is_written_below_a_volume_that_is_not_mounted(tmp_path):
    single, volume = Single(tmp_path), tmp_path / "volume"
    single.b.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "tmpfs", single.b], capture_output=True, check=False).returncode:
        pytest.skip("mounting a file system needs root")
    mounted = [single.b]
    try:
        single.fill()
        single.node.stop()
        volume.mkdir()
        subprocess.run(["mount", "--bind", single.b, volume], check=True)
        mounted.append(volume)
        subprocess.run(["umount", single.b], check=True)
        assert f"no volume is mounted at {single.b.resolve()}" in single.start().log_text()
        assert str(single.b) in single.apus("storage", "status", check=False).stderr
        assert single.read(0) == RECORDS[:20] and not list(single.b.iterdir())
        single.node.stop()
        subprocess.run(["mount", "--bind", volume, single.b], check=True)
        single.assert_whole()
    finally:
        single.node.kill()
        for path in mounted:
            subprocess.run(["umount", "--lazy", path], check=False)


def test_giving_up_an_only_copy_takes_a_command(single):
    single.start(single.a)
    single.assert_waits_for_partition_1(f"{single.b} is no longer in log.dirs")
    assert "waits for no log of orders-0" in single.apus("storage", "give-up", 1, "orders:0", check=False).stderr
    assert single.apus("storage", "give-up", 1, check=False).returncode == 64
    assert "starts empty" in single.apus("storage", "give-up", 1, "--all", "--dry-run").stdout
    assert list(single.held()) == ["orders-1"]
    single.apus("storage", "give-up", 1, "orders")
    single.produce(1, ["after"])
    assert single.read(1) == ["after"] and single.apus("cluster", "status").returncode == 0
    # If the directory turns up after all, its log is kept.
    single.start()
    assert single.read(1) == ["after"] and len(list(single.b.glob("orders-1.*-stray"))) == 1


@pytest.mark.parametrize("leftover_in", [None, "a", "b"])
def test_a_partition_directory_that_was_moved_away_is_not_recreated(single, tmp_path, leftover_in):
    single.node.stop()
    kept = (single.b / "orders-1").rename(tmp_path / "kept")
    if leftover_in:
        # As after a move between log directories.
        shutil.copytree(kept, getattr(single, leftover_in) / f"orders-1.{'0' * 32}-delete")
    for _ in range(2):
        single.start()
        single.assert_waits_for_partition_1(f"{single.b}/orders-1 is missing")
    single.node.stop()
    kept.rename(single.b / "orders-1")
    single.assert_whole()


@pytest.mark.parametrize("kind", ["delete", "stray"])
def test_an_earlier_topic_of_its_name_does_not_explain_a_missing_log(single, tmp_path, kind):
    single.apus("topic", "delete", "orders")
    wait_until(lambda: list(single.b.glob("orders-1.*-delete")), "the log is deleted")
    if kind == "stray":
        shutil.copytree(next(single.b.glob("orders-1.*-delete")), single.b / f"orders-1.{'0' * 16}-stray")
        single.start()
    single.apus("topic", "create", "orders", "--partitions", 2)
    single.produce(0, RECORDS[:20])
    single.produce(1, ["new"])
    checkpoint = single.b / "replication-offset-checkpoint"
    wait_until(lambda: checkpoint.exists() and checkpoint.read_text().split()[2:] == ["orders", "1", "1"], "the new log has a checkpoint")
    single.node.kill()
    (single.b / "orders-1").rename(tmp_path / "kept")
    single.node.spawn().wait_until_ready()
    single.assert_waits_for_partition_1(f"{single.b}/orders-1 is missing")


@pytest.mark.parametrize("slip", ["no segments", "empty directory", "old copy"])
def test_a_log_that_lacks_records_is_not_served_unasked(single, tmp_path, slip):
    directory = single.b / "orders-1"
    single.node.stop()
    old = shutil.copytree(directory, tmp_path / "old")
    single.start()
    single.produce(1, ["newer"])
    single.node.stop()
    kept = shutil.copytree(directory, tmp_path / "kept")
    if slip == "old copy":
        put_back(old, directory)
    for path in directory.glob({"no segments": "0*", "empty directory": "*"}.get(slip, "nothing")):
        path.unlink()
    for _ in range(2):
        single.start()
        single.assert_waits_for_partition_1(f"{directory} ends at offset {20 if slip == 'old copy' else 0}, but had reached offset 21")
    if slip == "old copy":
        single.apus("storage", "give-up", 1, "orders:1")
        return single.assert_whole()
    single.node.stop()
    put_back(kept, directory)
    single.start()
    assert single.read(1) == [*RECORDS[20:], "newer"]


def test_a_last_leader_with_an_emptied_log_does_not_erase_the_other_replicas(cluster):
    three = cluster()
    three.apus("topic", "create", "orders", "--replica-assignment", "1:2:3", "--config", "min.insync.replicas=1")
    three.apus("produce", "orders", input="\n".join(RECORDS))
    three.wait_replicated("orders")
    for number in (3, 2, 1):
        three.nodes[number].stop()
    for path in (three.nodes[1].data / "orders-0").glob("0*"):
        path.unlink()
    for node in three.nodes.values():
        node.spawn()
    for node in three.nodes.values():
        node.wait_until_ready()
    three.nodes[1].kill()
    three.nodes[1].start()
    three.wait_for_metadata()
    assert three.leader("orders", 0) is None and "had reached offset 40" in three.apus("storage", "status", check=False).stdout
    three.apus("cluster", "elect", "--unclean", "--topic", "orders")
    three.wait_replicated("orders")
    assert three.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout.split() == RECORDS


def test_an_old_copy_of_a_data_directory_is_not_served_unasked(single, tmp_path):
    single.node.kill()
    single.start()
    # As a snapshot of a running node's volume.
    old = shutil.copytree(single.b, tmp_path / "old")
    single.produce(1, ["newer"])
    single.node.stop()
    kept = single.b.rename(tmp_path / "kept")
    shutil.copytree(old, single.b)
    for _ in range(2):
        single.start()
        single.assert_waits_for_partition_1(f"{single.b} is an old copy")
    single.node.stop()
    put_back(kept, single.b)
    single.start()
    assert single.read(1) == [*RECORDS[20:], "newer"]

    single.node.stop()
    put_back(old, single.b)
    single.start()
    assert f"continues with the log in {single.b}" in single.apus("storage", "give-up", 1, "--all").stdout
    single.assert_whole()


def test_old_metadata_is_used_only_after_detach(single, tmp_path):
    single.node.stop()
    old = shutil.copytree(single.a, tmp_path / "old")
    single.start()
    assert "is in use" in apus("storage", "detach", single.a, check=False).stderr
    single.node.stop()
    put_back(old, single.a)
    assert f"apus storage detach {single.a} {single.b}" in single.refusal()
    assert "is no log directory" in apus("storage", "detach", single.a, tmp_path, check=False).stderr
    apus("storage", "detach", single.a, single.b)
    single.assert_whole()


def test_a_node_of_three_waits_only_for_its_only_copies(cluster, tmp_path):
    three = cluster()
    node = three.nodes[2]
    three.apus("topic", "create", "replicated", "--partitions", 3, "--replication-factor", 3)
    three.apus("topic", "create", "single", "--partitions", 3, "--replication-factor", 1)
    three.wait_replicated("single")
    [own] = [number for number, each in three.partitions("single").items() if each["replicas"] == [2]]
    node.stop()
    old = shutil.copytree(node.data, tmp_path / "old")
    three.start(2)
    for name in ("replicated", "single"):
        three.apus("produce", name, "--partition", own, input="\n".join(RECORDS))
    node.kill()
    kept = node.data.rename(tmp_path / "kept")

    alone = Apus(kept, {"node.id": 2}).spawn()
    assert alone.process.wait(60) == 78 and "belongs to a quorum of voters 1, 2, 3" in alone.log_text()

    for replacement, reason in ((None, "not among this broker's"), (old, "is an old copy")):
        if replacement:
            put_back(replacement, node.data)
        node.start()
        three.wait_replicated("replicated")
        [held] = json.loads(three.apus("storage", "status", "--json", check=False).stdout)
        assert (held["broker"], held["topic"], held["partition"]) == (2, "single", own) and reason in held["reason"]
        assert three.leader("single", own) is None
        node.stop()
    put_back(kept, node.data)
    three.start(2)
    for name in ("replicated", "single"):
        assert three.apus("consume", name, "--from-beginning", "--exit-at-end").stdout.split() == RECORDS


@pytest.mark.parametrize("has_data_directory", [True, False])
def test_voters_whose_volumes_are_all_absent_form_no_new_cluster(cluster, tmp_path, has_data_directory):
    directories = {number: [tmp_path / f"{number}-{name}" for name in "ab"[:1 + has_data_directory]] for number in (1, 2, 3)}
    three = cluster(per_node={number: {"log.dirs": ",".join(map(str, paths))} for number, paths in directories.items()})
    three.apus("topic", "create", "orders", "--partitions", 4)
    three.apus("produce", "orders", input="\n".join(RECORDS))
    for number, node in three.nodes.items():
        node.stop()
        directories[number][0].rename(tmp_path / f"kept-{number}")
    for node in three.nodes.values():
        node.settings["cluster.bootstrap.enable"] = str(has_data_directory).lower()
        node.spawn()
    for node in three.nodes.values():
        wait_until(lambda node=node: "no quorum yet" in node.log_text(), "the node reports that it waits")
        assert "will only join an existing cluster" in node.log_text()
    for number, node in three.nodes.items():
        node.stop()
        put_back(tmp_path / f"kept-{number}", directories[number][0])
    three.start()
    assert sorted(three.apus("consume", "orders", "--from-beginning", "--exit-at-end").stdout.split(), key=int) == RECORDS
    assert not list(tmp_path.rglob("*-stray"))
