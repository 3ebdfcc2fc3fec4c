"""What people type for kcat, rpk and Kafka's scripts works, or fails with the right spelling. Records cannot control a terminal."""

import json
import os
import pty
import shlex
import subprocess

import pytest

from Harness.apus_process import BINARY, apus


@pytest.fixture
def run(broker, topic):
    def run(line, **options):
        words = shlex.split(line.replace("TOPIC", topic))
        return apus(*words, environment={"APUS_BOOTSTRAP": broker.address}, timeout=30, **options)

    return run


def test_consume(run):
    run("topic create --topic TOPIC -p 2 -r1 -c retention.ms=1d")
    run("produce -P -t TOPIC -p1 -z zstd -k k --acks -1", input="a\nb\nc\n")
    for flags, expected in [
        ("-C -t TOPIC -o beginning -eq", "a b c"),
        ("TOPIC -p -1 -c -1 -o beginning -e -X isolation.level=read_committed", "a b c"),
        ("TOPIC -p1 -o-2 -c1", "b"),
        ("TOPIC -p 0,1 -o start -n 2", "a b"),
        ("TOPIC -p 1 -o 1:2", "b"),
        ("TOPIC -o s@1 -e", "a b c"),
        ("TOPIC -o end -e", ""),
        (r"TOPIC -o :end -f '%p%k%v\n'", "1ka 1kb 1kc"),
        ("TOPIC --grep -r", ""),
        ("-topic TOPIC -partition 1 --offset earliest --max-messages 1 --isolation-level read_committed", "a"),
        ("TOPIC -g TOPIC -o start -n1", "a"),
    ]:
        assert run(f"consume {flags}").stdout.split() == expected.split(), flags
    for flags in ["--format json", "-f json", "-J"]:
        assert json.loads(run(f"consume TOPIC -o start -n1 {flags}").stdout)["payload"] == "a"


def test_produce(run):
    run("topic create TOPIC -p1")
    run("produce TOPIC -K= --key other -Z -p -1 -H a:1 -H b=c:2 --header d:e=3", input="k=v\nk=\nplain\n")
    run("produce TOPIC --key other -Z -H a:1 -H b=c:2 --header d:e=3", input="\n")
    records = [json.loads(line) for line in run("consume TOPIC -o :end -J").stdout.splitlines()]
    assert [(each["key"], each["payload"]) for each in records] == [("k", "v"), ("k", None), ("other", "plain"), ("other", None)]
    assert records[0]["headers"] == ["a", "1", "b", "c:2", "d:e", "3"]
    assert "a blank line would delete" in run("produce TOPIC -k z -Z", input="v\n\n", check=False).stderr


def test_sibling_commands_take_the_same_flags(run, topic):
    for flag in ["--dry-run", "--preview", "--validate-only"]:
        run(f"topic create TOPIC {flag}")
    assert topic not in json.loads(run("topic list --format json").stdout)
    run("topic create TOPIC --yes -p -1 -r -1")
    assert run("topic delete TOPIC --dry-run", check=False).returncode == 64
    assert topic in json.loads(run("topic list -o json").stdout)


def test_errors_name_the_right_spelling(run):
    for line, advice in [
        ("consume t -e", "-o beginning"),
        ("consume t -o +2", "--offset N"),
        ("consume t -o @-1h", "--from-time"),
        ("consume t -o end --grep a", "--follow"),
        ("consume t -n 0", "without a limit"),
        ("consume t -X isolation.level=MARKER", "read_committed"),
        ("consume -G g t -X auto.offset.reset=earliest", "--from-beginning"),
        ("consume t -r", "--schema-registry"),
        ("consume t -f '%T %k'", "%d"),
        ("consume t -f '%v{hex}'", "--json"),
        ("consume t --format yaml", "takes json"),
        ("consume t -G g -o beginning", "reset-offsets"),
        ("produce t -H a:b=c", "--header"),
        ("produce t -f '%k %v'", "--key-separator"),
        ("produce t --key k --json", "'key'"),
        ("topic delete -r t", "--pattern"),
        ("topic list -X pass=MARKER", "--command-config"),
        ("topic list --password=MARKER", "--password-file"),
        ("topic --list", "apus topic list"),
        ("topic consume t", "apus consume"),
        ("-L", "apus topic describe"),
        ("cluster balance --dry-run", "without --apply"),
    ]:
        done = run(line, check=False, input="")
        assert done.returncode == 64 and advice in done.stderr.splitlines()[0] and "MARKER" not in done.stderr, (line, done.stderr)


def test_addresses(broker, run):
    address = broker.address
    for form in [f"PLAINTEXT://{address}", f"internal://{address}/", f"{address} {address},\n", address[address.index(":") :]]:
        apus("topic", "list", "-b", form)
    apus("topic", "list", "-X", f"brokers={address}")
    for key in ["bootstrap.servers", "metadata.broker.list"]:
        run(f"topic list -b {address} -X {key}={address}")
        done = run(f"topic list -b {address} -X {key}={address},{address}", check=False)
        assert done.returncode == 64 and "different brokers" in done.stderr
    assert "pass --tls" in run(f"topic list -b SASL_SSL://{address}", check=False).stderr
    done = run(f"topic list -b user:MARKER@{address}", check=False)
    assert done.returncode == 64 and "MARKER" not in done.stderr


def test_topic_configs(run):
    run("topic create TOPIC")
    run("topic alter TOPIC -c retention.ms=2000 -p 2")
    assert "partitions 2" in (shown := run("topic describe TOPIC").stdout) and "retention.ms=2000" in shown
    for command in "config absent", "config absent --set retention.ms=1", "alter absent --partitions 2":
        done = run(f"topic {command} --timeout 1h", check=False)
        assert done.returncode == 1 and "UNKNOWN_TOPIC_OR_PARTITION" in done.stderr and "absent" in done.stderr


def test_help_has_first_steps_and_groups():
    text = apus("--help").stdout
    assert text.index("First steps") < text.index("CLIENT SUBCOMMANDS") < text.index("SECURITY SUBCOMMANDS") < text.index("\n  audit ")


def test_control_characters_reach_only_a_pipe(broker, run, topic):
    text = "é\x1b[2J\x7f\x9b\u202e\U000e0041"
    run(f"produce TOPIC -k {text} -H {text}={text}", input=text)
    assert run("consume TOPIC -o :end -f %k%h%s").stdout == f"{text}{text}={text}{text}"
    line = run("consume TOPIC -o :end --json").stdout
    assert line[:-1].isprintable() and json.loads(line)["payload"] == text
    assert run(f"consume TOPIC --count {text}", check=False).stderr.replace("\n", "").isprintable()
    for command in [
        f"consume {topic} -f %k%h%s\\n",
        f"kafka-script kafka-console-consumer --topic {topic} --property print.headers=true",
    ]:
        master, terminal = pty.openpty()
        with os.fdopen(master, "rb") as screen, os.fdopen(terminal, "wb") as output:
            flags = ["--from-beginning", "--max-messages", "1", "--bootstrap-server", broker.address]
            subprocess.run([BINARY, *command.split(), *flags], stdout=output, timeout=30, check=True)
            shown = screen.readline().decode().strip().replace("\t", "")
        assert shown.isprintable() and "é\\u{1B}[2J" in shown and "\\u{202E}" in shown, shown
