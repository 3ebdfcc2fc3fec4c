"""Debian's Prometheus over nodes of this machine, and what a node itself says when it is scraped."""

import json
import re
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request

import yaml

from Harness.apus_process import ROOT

OBSERVE = ROOT / "Docker/observe"
# For the dashboard's list of alerts, as nothing else is to fire.
DRILL = {"groups": [{"name": "drill", "rules": [{"alert": "Drill", "expr": "vector(1)", "labels": {"job": "apus"}}]}]}


def get(address, path, **parameters):
    with urllib.request.urlopen(f"http://{address}{path}?{urllib.parse.urlencode(parameters)}", timeout=20) as answer:
        return answer.read().decode()


def scrape(node, by):
    return get(node, "/metrics", by=by)


class Prometheus:
    """Runs with the configuration of Docker/observe, but scrapes `nodes` every second. Use it in a `with`."""

    def __init__(self, tools, directory, port, nodes):
        directory.mkdir()
        config = yaml.safe_load((OBSERVE / "prometheus.yml").read_text())
        config["global"] = {"scrape_interval": "1s", "evaluation_interval": "1s"}
        config["rule_files"] = [str(OBSERVE / each) for each in config["rule_files"]] + ["drill.yml"]
        job, = config["scrape_configs"]
        job["static_configs"] = [{"targets": nodes}]
        (directory / "prometheus.yml").write_text(yaml.safe_dump(config))
        (directory / "drill.yml").write_text(yaml.safe_dump(DRILL))
        self.address, self.directory, self.nodes = f"127.0.0.1:{port}", directory, nodes
        self.command = [
            f"{tools}/prometheus", f"--config.file={directory}/prometheus.yml", f"--storage.tsdb.path={directory}/data",
            f"--web.listen-address={self.address}", "--log.level=warn",
        ]

    def __enter__(self):
        with open(self.directory / "log", "w") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)
        deadline = time.monotonic() + 30
        while True:
            try:
                get(self.address, "/-/ready")
                return self
            except (urllib.error.URLError, ConnectionError):
                if self.process.poll() is not None or time.monotonic() > deadline:
                    self.__exit__()
                    raise RuntimeError(f"Prometheus does not start:\n{(self.directory / 'log').read_text()}") from None
                time.sleep(0.1)

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def ask(self, path, **parameters):
        try:
            return json.loads(get(self.address, f"/api/v1/{path}", **parameters))["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{parameters}: {error.read().decode()}") from None

    def values(self, expression):
        """What an expression gives now; a value that is no number is none."""
        return [float(each["value"][1]) for each in self.ask("query", query=expression)["result"] if each["value"][1] != "NaN"]

    def wait_for_scrapes(self, count):
        """Until each node was scraped so many times from now on."""
        began = time.time()
        while self.values(f"min(timestamp(up)) < {began + count}"):
            time.sleep(0.2)


class Scraped:
    """{name: type} and {name: labels} of what nodes answered."""

    def __init__(self, *texts):
        self.types, self.labels = {}, {}
        for line in "\n".join(texts).splitlines():
            if line.startswith("# TYPE "):
                _, _, name, kind = line.split()
                self.types[name] = kind
                self.labels.setdefault(name, set())
            elif line and not line.startswith("#"):
                series, labels = re.match(r"(\w+)(?:\{(.*)\})? ", line).groups()
                name = series if series in self.types else re.sub("_(bucket|sum|count)$", "", series)
                self.labels[name] |= set(re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', labels or "")) - {"le"}


def samples(text, name, **labels):
    """The values of the series of one metric that have these labels."""
    lines = re.findall(rf"^{name}(\{{.*\}})? (\S+)$", text, re.MULTILINE)
    return [float(value) for found, value in lines if all(re.search(f'[{{,]{key}="{labels[key]}"', found) for key in labels)]
