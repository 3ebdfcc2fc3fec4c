"""Someone who follows Docs/kubernetes.md, and keeps a transcript."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from Harness.apus_process import ROOT

PAGE = (ROOT / "Docs/kubernetes.md").read_text()
# There is no registry: the images are on the machines.
IMAGES = {"registry.example.com": "localhost", "image.tag=1": "image.tag=latest", "image.tag=2": "image.tag=latest"}


class ChartUser:
    def __init__(self, kubernetes, namespace, transcript):
        self.kubernetes, self.transcript, self.pauses = kubernetes, transcript, {}
        kubernetes.sh(f"kubectl create namespace {namespace}; kubectl config set-context lab --namespace {namespace}")
        kubernetes.sh(f"ln -sfn {ROOT}/Docker")
        kubernetes.wait_for("kubectl get serviceaccount default")
        for text, name in re.findall(r"```yaml\n(# (\S+)\n.*?)```", PAGE, re.S):
            (kubernetes.directory / name).write_text(text)

    def note(self, text):
        print(text.rstrip().replace(str(self.kubernetes.directory), "."), file=self.transcript, flush=True)

    def run(self, line, fails=False):
        self.note(f"$ {line}")
        done = self.kubernetes.sh(f"exec 2>&1; {line}", check=False, timeout=900)
        self.note("\n".join(each for each in done.stdout.splitlines() if each and not each.startswith("Waiting for")))
        assert (done.returncode != 0) == fails, f"{line}\n{done.stdout}"
        return done.stdout

    def follow(self, heading, block=0):
        section = PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]
        for line in re.findall(r"```console\n(.*?)```", section, re.S)[block].splitlines():
            self.run(re.sub("|".join(IMAGES), lambda found: IMAGES[found[0]], line))

    def start_client(self, variables=None, files=()):
        """A pod outside the chart, on a machine that is never drained."""
        options = " ".join(f"--env {name}={value}" for name, value in ({"APUS_BOOTSTRAP": "apus:9092"} | (variables or {})).items())
        place = json.dumps({"spec": {"nodeName": "b1", "terminationGracePeriodSeconds": 1}})
        self.kubernetes.sh(f"""kubectl run client --image localhost/apus:pause {options} --overrides '{place}'
            kubectl wait pod/client --for condition=Ready --timeout 5m""")
        for name in files:
            self.kubernetes.sh(f"kubectl exec -i client -- tee /tmp/{name} <{name}")
        self.settle()

    def settle(self):
        self.kubernetes.wait_for("kubectl wait pod -l app.kubernetes.io/instance --for condition=Ready")
        self.kubernetes.wait_for("kubectl exec client -- apus cluster status")

    def status(self):
        return json.loads(self.kubernetes.sh("kubectl exec client -- apus cluster status --json").stdout)

    def pod(self, name):
        return self.kubernetes.get(f"pod {name}")

    @contextmanager
    def verifying(self, step):
        """Ends when the cluster is healthy again and the leaders have returned."""
        self.note(f"\n## {step}")
        client = "kubectl exec client --"
        script = "echo $$ >/tmp/verify; exec apus verify --partitions 6 --rate 100 --duration 30m --json"
        with ThreadPoolExecutor() as pool:
            running = pool.submit(self.kubernetes.sh, f"{client} sh -c '{script}'")
            try:
                self.kubernetes.wait_for(f"{client} timeout 20 apus consume apus-verify --count 12")
                yield
                self.settle()
                self.kubernetes.sh(f"{client} apus cluster elect --preferred --all; sleep 2")
            finally:
                self.kubernetes.sh(f"{client} sh -c 'kill $(cat /tmp/verify)'", check=False)
        report = json.loads(running.result().stdout)
        self.pauses[step] = max(each["longestPauseMs"] for each in report["partitions"])
        faults = ["failed", "lost", "duplicated", "reordered", "unread"]
        counts = ", ".join(f"{report[key]} {key}" for key in ["acknowledged", *faults])
        self.note(f"apus verify: {counts}; longest pause {self.pauses[step]} ms")
        assert report["acknowledged"] > 100 and not any(report[key] for key in faults)
