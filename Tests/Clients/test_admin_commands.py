"""The commands that stand in for Kafka's admin scripts, and the question before a destructive one."""

import contextlib
import json
import os
import pty
import subprocess
import uuid

import pytest

from apus_process import BINARY, Apus, apus
from batches import batch, produce

DAY, START = 86_400_000, 1_700_000_000_000


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    settings = {
        "log.retention.ms": -1, "log.roll.ms": "2w", "offsets.topic.num.partitions": 1, "super.users": "User:ANONYMOUS",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    }
    with Apus(tmp_path_factory.mktemp("admin"), settings) as node:
        yield node


@pytest.fixture(autouse=True)
def environment(broker, monkeypatch, tmp_path):
    monkeypatch.setenv("APUS_BOOTSTRAP", broker.address)
    monkeypatch.setenv("APUS_CONTEXTS", str(tmp_path / "contexts"))
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def topic(broker):
    """Partition 0 has five records, a day apart. Partition 1 is empty."""
    name = uuid.uuid4().hex
    apus("topic", "create", name, "--partitions", 2)
    for day in range(5):
        assert produce(broker, name, batch([(b"k", b"v")], timestamp=START + day * DAY)) == 0
    return name


def column(command, key):
    return [row[key] for row in json.loads(apus(*command.split(), "--json").stdout)]


def at_terminal(command, typed, wrapper=()):
    """Returns the exit code and the screen."""
    master, terminal = pty.openpty()
    with subprocess.Popen([*wrapper, BINARY, *command.split()], stdin=terminal, stdout=terminal, stderr=terminal) as process:
        os.close(terminal)
        shown = b""
        with open(master, "r+b", buffering=0) as screen, contextlib.suppress(OSError):
            while data := screen.read(4096):
                shown += data
                if shown.endswith(b"[y/N] "):
                    screen.write(typed)
    return process.returncode, shown.decode()


@pytest.mark.parametrize(("mode", "asks"), [("-ic", True), ("-c", False)])
def test_only_an_interactive_shell_gets_the_question(topic, mode, asks):
    shell = ["setsid", "--wait", "--ctty", "bash", "--norc", mode, '"$@"; exit $?', "bash"]
    code, screen = at_terminal(f"topic delete {topic}", b"n\n", shell)
    assert ("[y/N]" in screen, code) == (asks, int(asks)), screen


def test_units_and_sources(topic):
    apus("topic", "create", "units", "--config", "retention.ms=7d", "--config", "segment.bytes=1GiB")
    assert column("topic config units --key retention.ms --key segment.bytes", "value") == [str(7 * DAY), str(1 << 30)]
    apus("topic", "alter", topic, "--config", "flush.ms=1m30s")
    assert column(f"topic config {topic} --key flush.ms --key segment.ms", "value") == ["90000", str(14 * DAY)]
    assert column(f"topic config {topic} --key flush.ms --key segment.ms", "source") == ["dynamic-topic", "static"]
    apus("group", "config", "g", "--set", "consumer.session.timeout.ms=50s")
    assert column("group config g", "value") == ["50000"]


def test_broker_information(broker, topic):
    assert column("broker log-dirs", "path") == [str(broker.data)]
    assert column(f"broker log-dirs --topic {topic}", "sizeBytes") == [5 * len(batch([(b"k", b"v")])), 0]
    assert "Produce" in column("broker api-versions", "api")
    apus("broker", "config", broker.node, "--loggers", "--set", "root=WARN")
    assert column("broker config --loggers", "value") == ["WARN"]


def test_features():
    feature = "eligible.leader.replicas.version"
    for option, level in ("--downgrade", 0), ("--upgrade", 1):
        apus("cluster", "features", option, f"{feature}={level}")
        assert (feature, level) in zip(column("cluster features", "feature"), column("cluster features", "level"), strict=True)


def test_delete_records(topic, tmp_path):
    command = f"topic delete-records {topic}"
    assert column(f"{command} --all --dry-run", "newStart") == [5, 0]
    assert "past the end" in apus(*command.split(), "--before-offset", 1, check=False).stderr
    assert column(f"topic offsets {topic}", "start") == [0, 0]
    assert column(f"{command}:0 --before-offset 1", "newStart") == [1]
    assert column(f"topic offsets {topic} --time {START + 2 * DAY}", "offset") == [2, None]
    assert column(f"{command} --before-time {START + 2 * DAY}", "newStart") == [2, 0]
    plan = json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": 4}]}, indent=1)
    (tmp_path / "plan").write_text(plan, encoding="utf-8-sig", newline="\r\n")
    assert column("topic delete-records --offset-json-file plan", "newStart") == [4]
    assert column(f"{command} --all", "oldStart") == [4, 0]
    assert column(f"topic offsets {topic}", "start") == [5, 0]


def test_offsets_of_single_partitions(topic):
    reset = f"group reset-offsets {topic} --topic {topic}"
    assert column(f"{reset} --to-latest", "to") == [5, 0]
    assert column(f"{reset}:0 --by -2", "to") == [3]
    assert column(f"group delete-offsets {topic} --topic {topic}:1", "partition") == [1]
    assert column(f"{reset} --to-latest --dry-run", "from") == [3, None]


@pytest.mark.parametrize("command,code,reason", [
    ("topic create t --config retention.ms=1GiB", 64, "a duration such as"),
    ("topic create t --replica-assignment 1:,2", 64, "not a broker ID"),
    ("topic delete-records t", 64, "exactly one"),
    ("topic delete-records missing --all", 1, "UNKNOWN_TOPIC"),
    ("broker config --set max.connections=5", 64, "--default"),
    ("broker config 1 --set listener.name.a.ssl.key.password=x", 64, "--set-file"),
    ("broker config --default --set max.conections=5", 1, "did you mean max.connections?"),
    ("broker config 9", 1, "broker 9 is unknown"),
    ("broker config 9 --set max.connections=5", 1, "not registered"),
    ("broker move-replicas 1 t --to elsewhere", 1, "no log directory"),
])
def test_mistakes(command, code, reason):
    done = apus(*command.split(), check=False)
    assert done.returncode == code and reason in done.stderr, done.stderr


def test_every_destructive_command_asks(topic):
    def state():
        return [apus(*each.split()).stdout for each in (f"topic describe {topic}", f"group describe {topic}", "acl list")]

    apus("group", "reset-offsets", topic, "--topic", topic, "--to-latest")
    apus("acl", "add", "--allow-principal", "User:a", "--producer", "--topic", topic)
    before = state()
    for command in [
        "topic delete T", "topic delete-records T --all", "topic alter T --config retention.ms=1h",
        "topic alter T --config cleanup.policy=compact", "group delete T", "group reset-offsets T --to-earliest",
        "group delete-offsets T --topic T", "acl remove --allow-principal User:a --topic T", "user delete a", "quota delete --user a",
        "txn abort a", "cluster unregister 9", "cluster voters remove 9", "cluster elect --unclean --all", "context remove a",
        "cluster features --downgrade transaction.version=1", "log compact T-0", "migrate finalize",
        "broker config --default --set log.retention.ms=1m", "broker config --default --delete log.cleanup.policy",
    ]:
        code, shown = at_terminal(command.replace("T", topic), b"n\n")
        assert code == 1 and "[y/N]" in shown and "nothing was changed" in shown, (command, shown)
    assert state() == before
    assert "the offsets of every consumer group" in at_terminal("topic delete __consumer_offsets", b"n\n")[1]


@pytest.mark.parametrize("typed,is_deleted", [(b"y\n", True), (b" YES \n", True), (b"\n", False), (b"\x04", False), (b"yolo\n", False)])
def test_answers(topic, typed, is_deleted):
    assert at_terminal(f"topic delete {topic}", typed)[0] == (0 if is_deleted else 1)
    assert (topic not in apus("topic", "list").stdout) == is_deleted


def test_no_question_with_yes_in_previews_or_without_loss(topic):
    for command in "delete-records T --all --dry-run", "alter T --config retention.bytes=1GiB", "delete T --yes":
        code, shown = at_terminal("topic " + command.replace("T", topic), b"n\n")
        assert code == 0 and "[y/N]" not in shown, shown
