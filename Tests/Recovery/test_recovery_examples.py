"""The manual's examples for tiered storage, restores and mirrors."""

import shutil

from examples import Examples
from Harness.mirror import Mirror
from recovery_site import TIERED, numbers
from test_bucket import filled, start_from
from Tests.Mirrors.sites import create, values, write


def write_properties(cluster, directory):
    (directory / "server.properties").write_text("".join(f"{key}={value}\n" for key, value in cluster.nodes[1].settings.items()))
    (directory / "source.properties").write_text("security.protocol=PLAINTEXT\n")


def test_tiered_storage(site, tmp_path):
    cluster = site("a")
    write_properties(cluster, tmp_path)
    with Examples("Docs/object-stores.md", tmp_path) as page:
        page.run()
    with Examples("Docs/tiered-storage.md", tmp_path, cluster.bootstrap, {"s3://my-bucket/production": cluster.url}) as page:
        page.run()
        cluster.end()
        saved = shutil.copytree(cluster.nodes[1].data, tmp_path / "saved")
        cluster.restart()
        filled(cluster, "orders")
        start_from(saved, cluster)
        page.run()
        cluster.wait_for_report("does not know: orders")
        page.run()
    assert values(cluster, "orders") == numbers(100)


def test_restore(site, tmp_path):
    first, second = site("first"), site("second")
    create(first, "orders", TIERED)
    write(first, "orders", numbers(100))
    first.wait_for_upload("orders")
    first.end()
    names = {"s3://backups/first": first.url}
    with Examples("Docs/application-state.md", tmp_path, second.bootstrap, names) as page:
        page.run()
    with Examples("Docs/restore.md", tmp_path, second.bootstrap, names) as page:
        page.run()
    assert values(second, "orders") == numbers(100)


def test_mirrors(site, tmp_path):
    old, primary, standby = site("old"), site("primary"), site("standby")
    write_properties(primary, tmp_path)
    names = {f"{name}.example.com:9092": each.bootstrap for name, each in {"kafka": old, "primary": primary, "standby": standby}.items()}
    for topic in "orders", "payments":
        create(old, topic)
        write(old, topic, numbers(10))
    with Examples("Docs/sources-and-stores.md", tmp_path, primary.bootstrap, names) as page:
        page.run()
    with Examples("Docs/mirroring.md", tmp_path, primary.bootstrap, names | {"NAME": "standby"}) as page:
        page.run()
        for topic in "orders", "payments":
            Mirror(old, primary, "old").wait(topic, "lagRecords", [0])
        page.run()
        primary.apus("mirror", "delete", "old")
        page.run(APUS_BOOTSTRAP=standby.bootstrap)
        forward = Mirror(primary, standby, "primary")
        for topic in "orders", "payments":
            forward.wait(topic, "lagRecords", [0])
        primary.end()
        page.run(APUS_BOOTSTRAP=standby.bootstrap)
        write(standby, "orders", numbers(10, 20))
        primary.restart()
        write(primary, "orders", ["never copied"])
        page.run()
        back = Mirror(standby, primary, "standby")
        back.wait("orders", "cause", ["diverged"])
        page.run()
        back.wait("orders", "lagRecords", [0])
    assert values(primary, "orders") == numbers(20)
