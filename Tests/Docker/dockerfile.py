"""Reads the Dockerfile, for tests that run an image's processes without an engine."""

import re

from Harness.apus_process import ROOT


def environment_of(stage):
    text = (ROOT / "Docker/Dockerfile").read_text().replace("\\\n", " ")
    pairs = re.search(rf" AS {stage}\n.*?^ENV ([^\n]*)", text, re.MULTILINE | re.DOTALL)[1]
    return dict(pair.split("=", 1) for pair in pairs.split())
