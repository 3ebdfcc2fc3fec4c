"""The command line changes no data: JSON copies, files as people save them, times, and names chosen by clients."""

import contextlib
import io
import json
import random
import re
import struct
import subprocess
import time
from pathlib import Path

import pytest
from kafka.record.util import calc_crc32c

from Harness.apus_process import BINARY, apus
from Harness.batches import produce, varint
from Harness.raw import Connection, header, string

NOON = 1_709_294_400_000  # 2024-03-01T12:00:00Z


@pytest.fixture
def run(broker):
    return lambda *arguments, **options: apus(*arguments, "-b", broker.address, text=False, **options)


def encode(records):
    """A batch of (key, value, headers, timestamp). Client libraries refuse header names that are not UTF-8."""

    def field(data):
        return b"\1" if data is None else varint(len(data)) + data

    times = [record[3] for record in records]
    checked = struct.pack(">hiqqqhii", 0, len(records) - 1, min(times), max(times), -1, -1, -1, len(records))
    for index, (key, value, headers, timestamp) in enumerate(records):
        record = b"\0" + varint(timestamp - min(times)) + varint(index) + field(key) + field(value) + varint(len(headers))
        checked += field(record + b"".join(field(name) + field(data) for name, data in headers))
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, calc_crc32c(checked)) + checked


def stored(broker, topic, offset=0):
    """The records of partition 0, fetched and decoded without the command line."""
    with Connection(broker) as connection:
        request = struct.pack(">iiiibi", -1, 0, 0, 1 << 24, 0, 1) + string(topic) + struct.pack(">iiqi", 1, 0, offset, 1 << 24)
        connection.send(header(1, 4) + request)
        stream = io.BytesIO(connection.receive()[1][44 + len(topic):])

    def number():
        value = shift = 0
        while (byte := stream.read(1)[0]) & 0x80:
            value, shift = value | (byte & 0x7F) << shift, shift + 7
        value |= byte << shift
        return value >> 1 ^ -(value & 1)

    def field():
        return None if (size := number()) < 0 else stream.read(size)

    records = []
    while batch := stream.read(61):
        base, count = struct.unpack(">27xq22xi", batch)
        for _ in range(count):
            _size, _attributes, delta, _offset = (number() for _ in range(4))
            records.append((field(), field(), [(field(), field()) for _ in range(number())], base + delta))
    # A fetch ends with its segment.
    return records and records + stored(broker, topic, offset + len(records))


@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(3, 13))])
def test_json_copies_arbitrary_records(broker, run, topic, seed):
    chance = random.Random(seed)
    pieces = [text.encode() for text in ["a", '"', "\\", "\r", "\n", "\0", "null", "\ufeff", "\ufffd", "\u2028", "é", "e\u0301", "😀"]]
    pieces += [b"\xff\xfe", b"\xc0\x80", b"\xed\xa0\x80", b"\xf0\x9f\x98", b"\xf4\x90\x80\x80"]

    def data():
        return chance.choice([chance.randbytes(chance.randrange(200)), b"".join(chance.choices(pieces, k=chance.randrange(4)))])

    def nullable():
        return None if chance.random() < 0.15 else data()

    def timestamp():
        return chance.choice([-1, 0, chance.randrange(NOON)])

    records = [(nullable(), nullable(), [(data(), nullable()) for _ in range(chance.randrange(4))], timestamp()) for _ in range(500)]
    run("topic", "create", topic, f"{topic}-copy", "--config", "retention.ms=-1")
    run("topic", "offsets", topic)  # Waits for the leader.
    assert produce(broker, topic, encode(records)) == 0
    lines = run("consume", topic, "--from-beginning", "--exit-at-end", "--json").stdout
    run("produce", f"{topic}-copy", "--json", input=lines)
    assert stored(broker, f"{topic}-copy") == records
    for line, (_, value, _, _) in zip(map(json.loads, lines.splitlines()), records, strict=True):
        assert line["payload"] == (None if value is None else value.decode(errors="replace"))
        assert ("payloadBase64" in line) == (value is not None and line["payload"].encode() != value)


def test_json_numbers_keep_their_text(broker, run, topic):
    numbers = [b"7.50", b"12345678901234567890123", b"1e999", b"-0", b'{"a":[1E+3,-0.0,0.1234567890123456789012,5]}']
    run("produce", topic, "--json", input=b"".join(b'{"key":%b,"value":%b,"headers":{"h":%b}}\n' % (n, n, n) for n in numbers))
    assert [record[:3] for record in stored(broker, topic)] == [(n, n, [(b"h", n)]) for n in numbers]


@pytest.mark.parametrize("encoding, end", [("utf-8", "\r\n"), ("utf-8", "\r"), ("utf-16-le", "\r\n"), ("utf-16-be", "\n")])
def test_saved_files_read_like_clean_ones(broker, run, topic, encoding, end):
    run("produce", topic, "--key-separator", r"\t", input=f"\ufeffa\t€{end}b\t{end}".encode(encoding))
    lines = ['\ufeff{"key":"a","value":"€"}', "", " \t", '\ufeff{"keyBase64":"Yg==","payloadBase64":""}', ""]
    run("produce", topic, "--json", input=end.join(lines).encode(encoding))
    assert [record[:2] for record in stored(broker, topic)] == [(b"a", "€".encode()), (b"b", b"")] * 2


@pytest.mark.parametrize("data", [b"\xff\xfeabc\ndef\n", b"\xfe\xff\x01\n", b"\xff\xfe\0\x01"])
def test_binary_lines_are_not_read_as_utf16(broker, run, topic, data):
    run("produce", topic, input=data)
    assert [record[1] for record in stored(broker, topic)] == data.splitlines()


def test_a_binary_value_is_not_split_at_cr(broker, run, topic):
    run("produce", topic, input=b"\0\r\x01\r")
    assert [record[1] for record in stored(broker, topic)] == [b"\0\r\x01"]


def test_raw_keeps_every_byte(broker, run, topic):
    values = [b"\xef\xbb\xbfa\r", b"", b"\xff\0\r"]
    run("produce", topic, "--raw", input=b"\n".join(values))
    assert [record[1] for record in stored(broker, topic)] == values


@pytest.mark.parametrize("line, cause", [
    ("{", "not JSON"), ('{"partition":9}', "no partition 9"), ('{"keyBase64":"a b"}', "not valid base64"),
    ('{"payload":"edited","payloadBase64":"/w=="}', "differ"), ("\ud800", "invalid UTF-16"),
])
def test_a_bad_line_is_reported_with_what_was_sent(broker, run, topic, line, cause):
    text = "\n".join(['{"value":1}', "", '{"value":2}', line, '{"value":3}'])
    done = run("produce", topic, "--json", input=text.encode("utf-8" if text.isascii() else "utf-16", "surrogatepass"), check=False)
    assert done.returncode == 1
    assert re.fullmatch(f"Error: line 4: .*{cause}.*; 2 records were already sent\n", done.stderr.decode())
    assert [record[1] for record in stored(broker, topic)] == [b"1", b"2"]


@pytest.mark.parametrize("config, bad, place, cause", [
    ("cleanup.policy=compact", {"key": None}, "line 4, in a batch from lines 1 to 5", "INVALID_RECORD"),
    ("message.timestamp.before.max.ms=1h", {"ts": 5}, "line 4, in a batch from lines 1 to 5", "INVALID_TIMESTAMP"),
    ("max.message.bytes=500", {"value": "x" * 600}, "lines 1 to 5", "MESSAGE_TOO_LARGE"),
])
def test_a_rejected_record_is_reported_with_its_line(broker, run, topic, config, bad, place, cause):
    run("topic", "create", topic, "--partitions", 2, "--config", config)
    good = {"key": "k", "value": "v", "partition": 1}
    text = "".join((json.dumps(each) if each else "") + "\n" for each in [good, None, good | {"partition": 0}, good | bad, good]).encode()
    for flags, where, outcome in [
        ([], place, "3 of 4 records were not delivered; 1 record was already sent, the last from line 3"),
        (["--batch-size", 1], "line 4", "1 of 4 records were not delivered; 3 records were already sent, the last from line 5"),
        (["--transactional-id", topic], place, "no record was committed"),
    ]:
        done = run("produce", topic, "--json", *flags, input=text, check=False)
        assert done.returncode == 1 and re.fullmatch(f"Error: {where}: {cause}.*; {outcome}\n", done.stderr.decode()), done.stderr
    assert run("consume", topic, "--from-beginning", "--exit-at-end", "--read-committed").stdout == b"v\n" * 4


def test_line_numbers_hold_across_reads_and_partitions(run, topic):
    run("topic", "create", topic, "--partitions", 3, "--config", "cleanup.policy=compact")
    text = b"".join(b"no key\n" if line == 7777 else b"%d:%0100d\n" % (line, line) for line in range(1, 9000))
    assert re.match(b"Error: line 7777[,:]", run("produce", topic, "--key-separator", ":", input=text, check=False).stderr)


def test_ambiguous_arguments_work_with_a_warning(run, topic):
    run("topic", "create", topic, "--config", "retention.ms=-1")
    text = b'{"value":1,"ts":5}\n{"value":2,"ts":86400000}\n{"value":3}'
    assert b"read as 1001 bytes" in run("produce", topic, "--json", "--batch-size", "1000.6", input=text).stderr
    for moment, values, warnings in [(86400000, b"2\n3\n", 1), ("-30M", b"3\n", 1), ("1969-12-31T23:59:59.999Z", b"1\n2\n3\n", 0)]:
        done = run("consume", topic, "--from-time", moment, "--exit-at-end")
        assert (done.stdout, done.stderr.count(b"Warning")) == (values, warnings)
    assert run("topic", "delete-records", topic, "--before-time", "-1M", check=False).returncode == 64


def test_times(run, topic):
    run("topic", "create", topic, "--config", "retention.ms=-1")
    run("produce", topic, "--json", input=b'{"value":1,"ts":%d}\n{"value":2,"ts":%d}\n{"value":3}' % (NOON - 1, NOON))
    for text, values in [(NOON // 1000, b"2\n3\n"), ("2024-03-01 12:00:00 +0000", b"2\n3\n"), ("-1h30m", b"3\n")]:
        assert run("consume", topic, "--from-time", text, "--exit-at-end").stdout == values
    done = run("topic", "delete-records", topic, "--before-time", "01/03/2024", check=False)
    assert done.returncode == 64 and b"day and month is ambiguous" in done.stderr


def test_names_from_clients_are_escaped(broker, run, topic):
    name = "a\x1b[2J\nforged\x7f\x9b\u202e\u2028\U000e0041"
    run("produce", topic, "--transactional-id", name, "--header", f"{name}=1", input=b"x")
    run("consume", topic, "--group", name, "--from-beginning", "--count", 1)
    listed = run("group", "list", "--json").stdout
    assert name in json.loads(listed)[0].values()
    outputs = [listed]
    outputs += [run(kind, *command).stdout for kind in ["group", "txn"] for command in [["list"], ["describe", name]]]
    outputs += [run("group", command, name + "?", check=False).stderr for command in ["describe", "delete"]]
    for output in outputs:
        assert b"forged" in output and b"\nforged" not in output, output
        assert output.decode().replace("\n", "").isprintable(), output


def test_bootstrap_aliases(broker, run, topic, tmp_path):
    run("topic", "create", topic)
    assert all("--brokers" in apus(*command, "--help").stdout for command in [["produce"], ["context", "add"]])
    contexts = {"APUS_CONTEXTS": str(tmp_path / "contexts.json")}
    for flags in [["--bootstrap-server", broker.address], ["--brokers", broker.address], [f"--brokers={broker.address}"]]:
        for command in ["topic", "list", *flags], ["topic", *flags, "list"], [*flags, "topic", "list", "--exclude-internal"]:
            assert topic in apus(*command).stdout.split()
        apus("context", "add", "test", *flags, environment=contexts)
    assert topic in apus("topic", "list", "--context", "test", environment=contexts).stdout.split()


@pytest.mark.long
@pytest.mark.parametrize("flags", [[], ["--json"]], ids=["text", "json"])
def test_memory_does_not_grow_with_the_file(broker, run, topic, tmp_path, flags):
    def peak_mib(megabytes):
        path, peak = tmp_path / "input", 0
        with path.open("wb") as file:
            file.writelines(b'{"value":"%0986d"}\r\n' % index for index in range(megabytes * 1000))
        with subprocess.Popen([BINARY, "produce", topic, "-b", broker.address, "--file", path, "--timeout", "5m", *flags]) as process:
            # ru_maxrss would include the memory that pytest had at the fork.
            while process.poll() is None:
                with contextlib.suppress(OSError):
                    if match := re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text()):
                        peak = int(match[1]) // 1024
                time.sleep(0.005)
        path.unlink()
        assert process.returncode == 0 and peak > 0
        return peak

    small, large = peak_mib(30), peak_mib(300)
    print(f"peak memory: {small} MiB for 30 MB, {large} MiB for 300 MB")
    # Only the producer's 64 MiB buffer may fill up, if the broker is slower than the input.
    assert large - small < 96
    assert run("consume", topic, "--offset", -1, "--count", 1, "--format", "%o").stdout == b"329999"
    run("topic", "delete", topic)
