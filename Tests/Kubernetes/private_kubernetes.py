"""A real Kubernetes in namespaces of its own: a control plane with CoreDNS, and four machines in the zones a, b, c and a.

It has no way out. To get a shell on it, with the images localhost/apus:latest and localhost/apus:released:

  PRIVATE_ENGINE=1 BROKER_BINARY=.build/release/apus PYTHONPATH=Tests/Docker .build/venv/bin/python Tests/Kubernetes/private_kubernetes.py
"""

import contextlib
import json
import os
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from engine import find_engine, run
from Harness import lab
from Harness.apus_process import ROOT
from Harness.certificates import Authority
from Harness.control_group import ControlGroup
from Harness.waiting import wait_until

PATH = f"{ROOT}/.build/kubernetes/bin:{ROOT}/.build/helm/bin:{os.environ['PATH']}"
# By host of the lab. Host 1 is the control plane.
MACHINES = {2: "a1", 3: "b1", 4: "c1", 5: "a2"}
ZONE = "topology.kubernetes.io/zone"
CONTAINERD = """version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/apus:pause"
restrict_oom_score_adj = true
cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{directory}/cni" }}
"""


def unavailable():
    programs = ["etcd", "coredns", "kube-apiserver", "kubelet", "kubectl", "helm", "containerd", "runc", "/usr/lib/cni/ptp"]
    missing = [name for name in programs if not shutil.which(name, path=PATH)]
    return f"{', '.join(missing)} not installed; see CONTRIBUTING.md" if missing else lab.unavailable()


def save_images(engine, directory):
    """Today's image, the same with the last release's binary, and one for the pods' sandboxes."""
    context = directory / "context"
    (context / "lib").mkdir(parents=True)
    released = run([ROOT / ".ci/released", "7a15dc19"], timeout=3600).stdout.strip()
    run(["strip", "-o", context / "apus", released])
    for library in re.findall(r"=> (\S*/swift/\S+)", run(["ldd", released]).stdout):
        shutil.copy(library, context / "lib")
    changes = {"latest": "", "released": "COPY apus /usr/local/bin/\nCOPY lib /usr/lib/", "pause": 'ENTRYPOINT ["sleep", "1000000"]'}
    for tag, line in changes.items():
        (context / "Dockerfile").write_text(f"FROM apus-test\n{line}\n")
        engine.docker("build", "--tag", f"localhost/apus:{tag}", context)
    engine.docker("save", "--output", directory / "images.tar", *(f"localhost/apus:{tag}" for tag in changes))


class Kubernetes(contextlib.ExitStack):
    """`directory` has images.tar, and gets the logs."""

    def __init__(self, directory):
        super().__init__()
        self.directory, self.lab = directory, lab.Lab(1 + len(MACHINES))
        self.address, self.processes = self.lab.address(1), {}
        self.environment = {"PATH": PATH, "KUBECONFIG": str(directory / "kubeconfig"), "HOME": str(directory)}

    def inside(self, host):
        return ["nsenter", f"--net=/run/netns/{self.lab.name(host)}"]

    def sh(self, line, check=True, **more):
        done = subprocess.run(
            [*self.inside(1), "bash", "-ec", line], env=self.environment, cwd=self.directory, capture_output=True, text=True, **more)
        assert not check or done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
        return done

    def get(self, what):
        return json.loads(self.sh(f"kubectl get {what} --output json").stdout)

    def apply(self, *items):
        self.sh("kubectl apply --filename -", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    def spawn(self, name, command, host=1):
        with (self.directory / f"{name}.log").open("w") as log:
            process = subprocess.Popen([*self.inside(host), *command], env=self.environment, cwd=self.directory, stdout=log, stderr=log)
        self.processes[name] = process
        self.callback(process.wait)
        self.callback(process.kill)

    def wait_for(self, line):
        def works():
            for name, process in self.processes.items():
                assert process.poll() is None, (self.directory / f"{name}.log").read_text()[-2000:]
            return self.sh(f"{line} || {{ sleep 1; false; }}", check=False).returncode == 0

        wait_until(works, line, 300)

    def start(self):
        self.enter_context(self.lab)
        self.start_control_plane()
        for host, name in MACHINES.items():
            self.start_machine(host, name)
        self.wait_for(f"kubectl wait node {' '.join(MACHINES.values())} --for condition=Ready && kubectl get serviceaccount default")
        self.add_volumes()
        return self

    def start_control_plane(self):
        authority, token = Authority(self.directory / "pki"), secrets.token_hex()
        authority.issue("server", hosts=[self.address, "198.19.128.1"])
        (self.directory / "tokens").write_text(f"{token},admin,admin,system:masters\n")
        self.sh(f"""kubectl config set-cluster lab --server https://{self.address}:6443 --certificate-authority pki/ca.crt --embed-certs
            kubectl config set-credentials admin --token {token}
            kubectl config set-context lab --cluster lab --user admin
            kubectl config use-context lab""")
        (self.directory / "Corefile").write_text(
            ".:53 {\n kubernetes cluster.local in-addr.arpa {\n  kubeconfig kubeconfig lab\n  ttl 30\n }\n}\n")
        self.spawn("etcd", ["etcd", "--unsafe-no-fsync"])
        server = f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address {self.address} --cert-dir pki
            --service-cluster-ip-range 198.19.128.0/24 --tls-cert-file pki/server.crt --tls-private-key-file pki/server.key
            --token-auth-file tokens --authorization-mode RBAC --kubelet-preferred-address-types InternalIP
            --service-account-issuer lab --service-account-key-file pki/server.crt --service-account-signing-key-file pki/server.key"""
        self.spawn("kube-apiserver", server.split())
        self.wait_for("kubectl get --raw /readyz")
        common = ["--kubeconfig", "kubeconfig", "--leader-elect=false", "--secure-port", "0"]
        self.spawn("kube-scheduler", ["kube-scheduler", *common])
        plugins = ["--flex-volume-plugin-dir", "plugins"]
        self.spawn("kube-controller-manager", ["kube-controller-manager", *common, *plugins, "--root-ca-file", "pki/ca.crt"])
        self.spawn("coredns", ["coredns"])

    def start_machine(self, host, name):
        directory, pods, address = self.directory / name, f"198.19.{host}.0/24", self.lab.address(host)
        (directory / "cni").mkdir(parents=True)
        for other in {1, *MACHINES} - {host}:
            lab.run("ip", "-n", self.lab.name(other), "route", "add", pods, "via", address)
        # As in a real network, packets for a deleted pod vanish.
        lab.run("ip", "-n", self.lab.name(host), "route", "add", "default", "via", self.address)
        plugin = {"type": "ptp", "ipam": {"type": "host-local", "subnet": pods, "routes": [{"dst": "0.0.0.0/0"}]}}
        (directory / "cni/pods.conflist").write_text(json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [plugin]}))
        (directory / "containerd.toml").write_text(CONTAINERD.format(directory=directory))
        (directory / "kubelet.json").write_text(json.dumps({
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "failSwapOn": False, "oomScoreAdj": 0,
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [self.address], "clusterDomain": "cluster.local", "resolvConf": "/dev/null", "syncFrequency": "10s",
            "imageGCHighThresholdPercent": 100, "evictionHard": {"nodefs.available": "0%"}, "volumePluginDir": "/var/lib/plugins",
        }))
        group = self.enter_context(ControlGroup())
        namespaces = ["unshare", "--mount", "--uts", "--cgroup", "--pid", "--kill-child", "--mount-proc"]
        flags = ["--node-ip", address, "--node-labels", f"{ZONE}={name[0]}"]
        self.spawn(name, [*group.inside, *namespaces, Path(__file__).resolve().with_name("machine"), directory, *flags], host)

    def add_volumes(self):
        """Like a cloud's disks, each can be attached to any machine of its zone."""
        items = [{
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
            "metadata": {"name": "zonal", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True,
        }]
        for number, zone in enumerate("abc" * 12):
            path = self.directory / f"volumes/{number}"
            path.mkdir(parents=True)
            terms = [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}]
            items.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"}, "spec": {
                "storageClassName": "zonal", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "100Gi"},
                "local": {"path": str(path)}, "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
            }})
        self.apply(*items)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, Kubernetes(Path(folder)) as kubernetes:
        with contextlib.closing(find_engine()) as found:
            found.build("apus", "apus-test")
            save_images(found, kubernetes.directory)
        sys.exit(subprocess.call([*kubernetes.start().inside(1), *(sys.argv[1:] or ["bash"])], env=kubernetes.environment))
