"""The chart on real kubelets, under `apus verify`."""

import re

import pytest

from chart_user import ChartUser
from Harness.apus_process import ROOT
from Harness.certificates import Authority
from private_kubernetes import Kubernetes, save_images, unavailable

pytestmark = [pytest.mark.long, pytest.mark.serial, pytest.mark.timeout(3600)]
UPGRADE = "helm upgrade apus Docker/helm/apus --reuse-values"


@pytest.fixture(scope="module")
def kubernetes(request, tmp_path_factory):
    if reason := unavailable():
        pytest.skip(reason)
    with Kubernetes(tmp_path_factory.mktemp("kubernetes")) as cluster:
        save_images(request.getfixturevalue("engine"), cluster.directory)
        yield cluster.start()


@pytest.fixture(scope="module")
def transcript():
    with (ROOT / ".build/kubernetes-transcript.txt").open("w") as file:
        yield file


@pytest.fixture
def user(request, kubernetes, transcript):
    name = request.node.name.split("_")[1]
    user = ChartUser(kubernetes, name, transcript)
    user.note(f"\n# {request.node.name}")
    yield user
    kubernetes.sh("helm uninstall apus; kubectl delete pod --all --timeout 3m")


def test_install_and_uninstall(user):
    user.run("kubectl get nodes --label-columns topology.kubernetes.io/zone")
    user.follow("Install", 1)
    user.run("echo kept | kubectl exec -i apus-0 -- sh -c 'apus topic create t && apus produce t'")
    assert "cannot change" in user.run(f"{UPGRADE} --set dedicatedControllers.enabled=true", fails=True)
    user.run("helm uninstall apus && kubectl wait pod --all --for delete --timeout 2m")
    user.follow("Install", 1)
    user.run(f"{UPGRADE} --set rack.enabled=true,rack.spread=preferred && helm rollback apus 1")
    assert user.kubernetes.get("statefulset apus")["spec"]["template"]["spec"]["serviceAccountName"] == "default"
    user.run(f"{UPGRADE} --set safeStopWaitSeconds=1,terminationGracePeriodSeconds=5,minReadySeconds=0 && kubectl rollout status sts")
    user.run("kubectl exec apus-1 -- killall -STOP apus && kubectl delete pod apus-1 --timeout 2m")
    assert user.run("kubectl exec apus-0 -- apus consume t --from-beginning --exit-at-end").startswith("kept\n")


def test_upgrade_and_operate(user):
    user.kubernetes.sh(f"mkdir -p released; git -C {ROOT} archive 7a15dc19:Docker/helm/apus | tar -x -C released")
    user.run("helm install apus ./released --set image.tag=released,minReadySeconds=5 && kubectl rollout status statefulset/apus")
    user.start_client()
    with user.verifying("A rolling upgrade from chart 0.3.0"):
        user.follow("Upgrades")
    assert {user.pod(f"apus-{number}")["spec"]["containers"][0]["image"] for number in range(3)} == {"localhost/apus:latest"}
    with user.verifying("The active controller's pod is deleted"):
        user.run(f"kubectl delete pod apus-{user.status()['quorum']['leader']}")
    with user.verifying("Scaling up"):
        user.follow("Add a broker")
    assert user.status()["brokers"][3]["replicas"] > 0
    with user.verifying("Scaling down"):
        assert "decommission-first" in user.run(f"{UPGRADE} --set replicas=3", fails=True)
        assert "broker 3 still has replicas" in user.run("kubectl logs apus-decommission-first")
        user.follow("Remove a broker")
    assert len(user.status()["brokers"]) == 3
    assert max(user.pauses.values()) <= 3_000, user.pauses


def test_production_values(user):
    kubernetes = user.kubernetes
    authority = Authority(kubernetes.directory)
    hosts = ["*.apus-headless.production.svc.cluster.local", "apus"]
    authority.issue("tls", hosts=hosts)
    user.follow("TLS and users")
    kubernetes.sh("mkdir -p -m 777 store")
    with (kubernetes.directory / "production.yaml").open("a") as values:
        values.write(f"""resources: {{requests: {{memory: 512Mi}}, limits: {{memory: 512Mi}}}}
tieredStorage: {{url: "file:///store/apus"}}
extraVolumes: [{{name: store, hostPath: {{path: {kubernetes.directory}/store}}}}]
extraVolumeMounts: [{{name: store, mountPath: /store}}]
""")
    user.follow("Production")
    password = re.search(r"password=(\w+)", (kubernetes.directory / "users").read_text())[1]
    user.start_client({"APUS_USERNAME": "admin", "APUS_PASSWORD": password, "APUS_TLS_CA": "/tmp/ca.crt"}, ["ca.crt"])
    places = [user.pod(f"apus-{number}")["spec"]["nodeName"] for number in range(3)]
    racks = [each["rack"] for each in user.status()["brokers"]]
    assert racks == [name[0] for name in places] and sorted(racks) == list("abc")
    user.run("""echo '"string"' | kubectl exec -i client -- apus schema register s - --type avro --schema-registry https://apus:8081""")

    number = racks.index("a")
    with user.verifying("A machine is drained"):
        user.run(f"kubectl drain {places[number]} --delete-emptydir-data")
    assert user.pod(f"apus-{number}")["spec"]["nodeName"] != places[number]
    user.run(f"kubectl uncordon {places[number]}")
    assert user.run("kubectl exec client -- apus cluster status").count("the quorum holds, writes continue") == 3

    with user.verifying("The certificate is renewed, and the active controller's pod is deleted"):
        authority.issue("tls", subject="CN=renewed", hosts=hosts)
        user.follow("TLS and users", 1)
        for name in "apus-0", "apus-1", "apus-2":
            kubernetes.wait_for(f"openssl s_client -connect {user.pod(name)['status']['podIP']}:9092 </dev/null | grep renewed")
        user.run(f"kubectl delete pod apus-controller-{user.status()['quorum']['leader'] - 1000}")

    def container():
        return user.pod("apus-1")["status"]["containerStatuses"][0]

    with user.verifying("A pod at its memory limit of 512 MiB"):
        user.run("kubectl exec client -- apus bench produce --records 10000 --record-size 100000 --rate 250 --replication-factor 3")
        read_peak = "cat $(find /sys/fs/cgroup -name memory.peak -o -name memory.max_usage_in_bytes)"
        peak = user.run(f"kubectl exec apus-1 -c apus -- sh -c '{read_peak}'")
        assert int(peak.split()[-1]) > 500 << 20 and container()["restartCount"] == 0
    with user.verifying("A pod beyond its memory limit"):
        # Many small processes, so that the kernel picks the broker.
        hog = "echo 1000 >/proc/$(pidof apus)/oom_score_adj; for i in $(seq 64); do dd if=/dev/zero bs=10M count=1 | sleep 60 & done; wait"
        user.run(f"kubectl exec apus-1 -c apus -- sh -c '{hog}'", fails=True)
        kubernetes.wait_for("kubectl get pod apus-1 -o jsonpath='{..containerStatuses..lastState..exitCode}' | grep 137")
    assert list(kubernetes.directory.glob("store/apus/topics/*")), "the schemas are backed up"
    assert max(user.pauses.values()) <= 3_000, user.pauses
