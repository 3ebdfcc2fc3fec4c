"""Starts nodes from properties files, and checks such files."""

import json

from confluent_kafka.admin import ConfigResource

from Harness.apus_process import Apus, apus


def file_node(path, data, *arguments):
    return Apus(data, listen=None, arguments=["--config", str(path), *arguments])


def check(text, *arguments, environment=None):
    """The report of `apus config check` on a pipe, with `values` by key."""
    done = apus("config", "check", "--json", "--config", "-", *arguments, input=text, check=False, environment=environment)
    assert done.returncode in (0, 78), done.stderr
    report = json.loads(done.stdout)
    assert report["valid"] == (done.returncode == 0)
    return report | {"values": {entry["key"]: entry for entry in report["values"]}}


def described(admin, kind, name):
    (future,) = admin.describe_configs([ConfigResource(kind, name)]).values()
    return {key: entry.value for key, entry in future.result(60).items()}
