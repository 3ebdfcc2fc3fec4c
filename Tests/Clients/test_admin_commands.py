"""The commands that stand in for Kafka's admin scripts, and the question before a destructive one."""

import contextlib
import json
import os
import pty
import re
import select
import subprocess
import uuid

import pytest

from Harness.apus_process import BINARY, Apus, apus
from Harness.batches import batch, produce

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


@pytest.mark.parametrize("line", ['sh script "$@"', '"$@" </dev/null', '"$@" 2>log', 'timeout 600 "$@"', 'echo | xargs "$@"'])
def test_scripts_started_from_an_interactive_shell_are_not_asked(topic, tmp_path, line):
    (tmp_path / "script").write_text('"$@"\n')
    shell = ["setsid", "--wait", "--ctty", "bash", "--norc", "-ic", f"{line}; exit $?", "bash"]
    code, screen = at_terminal(f"topic delete {topic}", b"n\n", shell)
    assert code == 0 and topic not in apus("topic", "list").stdout, screen


def test_a_progress_bar_shows_only_at_a_terminal_and_is_erased(topic):
    command = f"topic delete-records {topic} --all --yes"
    code, screen = at_terminal(command, b"")
    assert code == 0 and screen.startswith(f"\r\x1b[K[{'.' * 24}] 0 of 2 partitions\r\x1b[KTOPIC"), screen
    assert apus(*command.split()).stderr == ""


def test_produce_shows_its_progress_while_it_runs(topic):
    master, terminal = pty.openpty()
    shown, count = b"", 0
    with open(master, "rb", buffering=0) as screen:
        with subprocess.Popen([BINARY, "produce", topic], stdin=subprocess.PIPE, stderr=terminal, bufsize=0) as process:
            os.close(terminal)
            while not re.search(rb"\r\x1b\[Kproduced [1-9]\d* records, .* records/s", shown):
                assert count < 999, shown
                count += process.stdin.write(b"\n")
                if select.select([screen], [], [], 0.1)[0]:
                    shown += screen.read(4096)
        with contextlib.suppress(OSError):
            while data := screen.read(4096):
                shown += data
    assert process.returncode == 0 and shown.split(b"\r\x1b[K")[-1].startswith(b"produced %d records" % count), shown


def test_offsets_as_csv(topic, tmp_path):
    reset = ["group", "reset-offsets", f'{topic},"a"']
    apus(*reset, "--topic", topic, "--to-offset", 3, "--execute")
    assert apus(*reset, "--to-latest", "--export").stdout == f"{topic},0,5\n{topic},1,0\n"
    saved = apus(*reset, "--to-current", "--export").stdout
    assert saved == f"{topic},0,3\n{topic},1,0\n"
    for text, offset in [
        ('\ufeff\r\n"@", 0, 1\r\n\r\n,,\r\n', 1), ('"@,""a""",@,0,2\nother,@,0,4', 2), ("Topic;Offset;Partition\n@;4;0\n", 4),
        ("@\t0\t99\n", 5), (saved, 3),
    ]:
        (tmp_path / "plan").write_bytes(text.replace("@", topic).encode())
        assert ("has no offset 99" in apus(*reset, "--from-file", "plan").stderr) == (offset == 5)
        assert apus(*reset, "--to-current", "--export").stdout == f"{topic},0,{offset}\n{topic},1,0\n"
    for row, reason in [
        ("@,1,1,234", "line 3: expected topic,"), ("@,1,1.2E+7", "line 3: '1.2E+7'"), ("@,1,-1", "line 3: '-1'"), ('"@', "line 3: a quote"),
        ("@,0,2", "already has the offset 1"), ("@,7,0", "has no partition 7"),
    ]:
        done = apus(*reset, "--from-file", "-", input=f"@,0,1\n\n{row}".replace("@", topic), check=False)
        assert done.returncode == 1 and reason in done.stderr, done.stderr
    apus(*reset, "--from-file", "-", "--topic", f"{topic}:1", input=f"{topic},0,1\n{topic},1,0")
    assert apus(*reset, "--to-current", "--export").stdout == saved


def test_topic_patterns():
    apus("topic", "create", "p-1", "p-2", "p-10")
    apus("group", "reset-offsets", "p", "--topic", "p-10", "--to-latest")
    assert column("topic describe --pattern p-.", "topic") == column("topic offsets --pattern p-.", "topic") == ["p-1", "p-2"]
    assert "Delete p-1, p-2 with" in at_terminal("topic delete --pattern p-.|__.*", b"y\n")[1]
    apus("topic", "delete", "--pattern", "p-.", "--if-exists")
    assert apus("topic", "list", "--pattern", "p-.*|__c.*").stdout.split() == ["__consumer_offsets", "p-10"]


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
    assert set(column("broker config --loggers", "value")) == {"WARN"}, "every logger follows root"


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
    ("group reset-offsets g --to-latest --execute --dry-run", 64, "--execute cannot"),
    ("topic delete", 64, "at least one topic"),
    ("topic delete t --pattern t", 64, "not both"),
    ("topic list --pattern *", 64, "not a regular expression"),
    ("topic describe --pattern missing.*", 1, "no topic's whole name matches"),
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
    assert "of every share group" in at_terminal("topic delete __share_group_state", b"n\n")[1]


@pytest.mark.parametrize("typed,is_deleted", [(b"y\n", True), (b" YES \n", True), (b"\n", False), (b"\x04", False), (b"yolo\n", False)])
def test_answers(topic, typed, is_deleted):
    assert at_terminal(f"topic delete {topic}", typed)[0] == (0 if is_deleted else 1)
    assert (topic not in apus("topic", "list").stdout) == is_deleted


def test_no_question_with_yes_in_previews_or_without_loss(topic):
    for command in "delete-records T --all --dry-run", "alter T --config retention.bytes=1GiB", "delete T --yes":
        code, shown = at_terminal("topic " + command.replace("T", topic), b"n\n")
        assert code == 0 and "[y/N]" not in shown, shown
