#!/usr/bin/env python3
"""`make fuzz`: runs each target of FUZZ_TARGETS (default: all) for FUZZ_SECONDS (default: 60), FUZZ_JOBS at a time.

What the fuzzers learn is kept in .build/fuzz/corpus. Their logs and the inputs that fail are in .build/fuzz/results.
"""

import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SEEDS = ROOT / "Tests/Fuzz/Seeds"
OUTPUT = ROOT / ".build/fuzz"

# The string literals in these sources are a target's dictionary, so a new keyword needs no change here.
PARSERS = {
    "argument": ["Tools/CommandSupport", "Edges/HTTPRequests", "Edges/SASL/Kerberos"],
    "avro": ["Cores/Schemas/Avro"],
    "config": ["Cores/ConfigCore"],
    "field": ["Formats/JSON"],
    "jaas": ["Edges/SASL/Settings"],
    "json": ["Formats/JSON", "Tools/Commands/Produce", "Tools/ClusterAdmin/Reassign"],
    "jsonschema": ["Cores/Schemas/JSONSchema"],
    "keystore": ["Edges/TLS"],
    "logdir": ["Cores/LogCore"],
    "login": ["Edges/SASL"],
    "oauth": ["Edges/SASL/OAuth"],
    "pattern": ["Ground/Base/Patterns"],
    "proto": ["Cores/Schemas/Protobuf"],
    "rest": ["Cores/Subjects"],
    "sasl": ["Edges/SASL"],
    "text": ["Tools/Commands/CommandLine", "Edges/ObjectStores/Credentials"],
}
WITH_JSON = {"avro", "field", "json", "jsonschema", "oauth", "rest"}
BOUNDS = [bound for bits in (15, 31, 63) for bound in (-(1 << bits), (1 << bits) - 1)] + [-1, 1 << 62]
TEXT = ["1e400", "1e19", "nan", "inf", "0x", "\r\n", "\ufeff", "\u0301", "\U0010ffff", "\\ud800", "%ff", str(1 << 64), *map(str, BOUNDS)]
PATTERNS = r"[^ \W \D \S \w \d \b \p{L} \P{L} [[:^alpha:]] (?i) (?: (?= (?<n> {2,} {0,1000} *? \x{10FFFF} \u{10FFFF} \Q \E"


def dictionary(target):
    words = set()
    for directory in PARSERS.get(target, []):
        files = list((ROOT / "Sources" / directory).rglob("*.swift"))
        assert files, f"Sources/{directory} has moved"
        words.update(word for file in files for word in re.findall(r'"([^"\\\s]{2,56})"', file.read_text()))
    if target in WITH_JSON:
        words = {form.format(word) for word in words for form in ("{}", '"{}":')}
    if target in PARSERS:
        words.update(TEXT)
    if target in ("pattern", "jsonschema"):
        words.update(word if target == "pattern" else word.replace("\\", "\\\\") for word in PATTERNS.split())
    # Big-endian integers, and varints.
    numbers = {bound.to_bytes(size, signed=True) for bound in BOUNDS for size in (2, 4, 8) if max(bound, ~bound).bit_length() < size * 8}
    entries = {word.encode() for word in words} | numbers | {b"\xff" * 4 + b"\x0f", b"\xfe" + b"\xff" * 8 + b"\x01", b"\xff" * 9 + b"\x01"}
    return "".join('"{}"\n'.format("".join(f"\\x{byte:02x}" for byte in entry)) for entry in sorted(entries))


def fuzz(target):
    corpus, result = OUTPUT / "corpus" / target, OUTPUT / "results" / target
    for directory in (corpus, result.parent):
        directory.mkdir(parents=True, exist_ok=True)
    corpus.with_suffix(".dict").write_text(dictionary(target))
    seeds = [SEEDS / target, *([ROOT / "Tests/Security/stores"] if target == "keystore" else [])]
    limits = [f"-max_total_time={os.environ.get('FUZZ_SECONDS', '60')}", "-timeout=60", "-rss_limit_mb=4096"]
    command = [OUTPUT / "fuzz", *limits, "-print_final_stats=1", f"-dict={corpus}.dict", f"-artifact_prefix={result}-", corpus, *seeds]
    # Swift leaks its lazy globals at exit, and symbolizing a trap can take minutes.
    environment = {**os.environ, "APUS_FUZZ": target, "ASAN_OPTIONS": "detect_leaks=0:symbolize=0", "SWIFT_BACKTRACE": "enable=no"}
    log = result.with_suffix(".log")
    with log.open("w") as file:
        status = subprocess.run(command, cwd=ROOT, env=environment, stdout=file, stderr=file, check=False).returncode
    summary = re.findall(r"Done \d+ runs.*|Test unit written to .*", log.read_text(errors="replace"))
    print(f"{target}: {f'FAILED, see {log}' if status else 'passed'}. {' '.join(summary)}", flush=True)
    return status == 0


if __name__ == "__main__":
    targets = os.environ.get("FUZZ_TARGETS", "").split() or sorted(path.name for path in SEEDS.iterdir())
    with ThreadPoolExecutor(int(os.environ.get("FUZZ_JOBS", len(os.sched_getaffinity(0))))) as pool:
        sys.exit(0 if all(list(pool.map(fuzz, targets))) else 1)
