"""One application goes through a restore, a forced failover and a failback. It loses only what the previews name."""

import json

import pytest

from application import LISTENERS, TOPICS, Application
from Harness.mirror import Mirror
from Harness.waiting import wait_until
from recovery_site import AUTHORIZER
from Tests.Mirrors import sites

ALL = [*TOPICS, "_schemas"]


def lose_and_restore(application, lost, restored):
    def positions():
        return {group["group"]: group["offsets"][0]["offset"] for group in restored.restore(lost, "--preview")["groups"]}

    lost.wait_for_upload(*ALL[1:])
    wait_until(lambda: positions() == application.positions, "the positions are backed up", 60)
    for topic in ALL:
        lost.configure(topic, "remote.log.upload.interval.ms=3600000")
    lost.configure("table", "remote.log.copy.disable=true")
    lost.configure("payments", "local.retention.ms=-2")
    application.write()
    application.open_transaction()
    lost.end()
    preview = restored.restore(lost, "--preview")
    assert preview["notCarried"] == [] and restored.restore(lost)["outcome"] == "completed"
    restored.configure("table", "remote.log.copy.disable=false")
    for topic in ALL:
        restored.configure(topic, "remote.log.upload.interval.ms=0")
    application.lose({topic["topic"]: topic["partitions"][0]["endOffset"] for topic in preview["topics"]})
    application.move_to(restored)


def fail_over(application, mirror):
    def is_current():
        rows = [mirror.copy.apus("group", "describe", group, "--json", check=False).stdout for group in application.positions]
        lags = [[row["lag"] for row in json.loads(text)["offsets"]] if text else None for text in rows]
        # Two payments, their marker and the open transaction; one job.
        return lags == [[4], [1]] and mirror.copy.apus("acl", "list").stdout == application.settings[0]

    application.open_transaction()
    for topic in ALL[1:]:
        sites.caught_up(mirror, topic)
    wait_until(is_current, "the positions and rights follow", 60)
    mirror.run("pause")
    application.write()
    mirror.source.end()
    preview, report = (json.loads(mirror.run("promote", flag, "--json").stdout) for flag in ("--preview", "--force"))
    ends = {row["topic"]: row["copiedTo"] for row in preview}
    assert ends == {row["topic"]: row["copiedTo"] for row in report}
    application.lose(ends)
    application.move_to(mirror.copy)
    return ends


def follow_again(back, ends):
    def offsets(verb, *options):
        rows = [line.split() for line in back.run(verb, *options).stdout.splitlines()]
        return {row[0]: next(int(word) for word in row[2:] if word.isdigit()) for row in rows if row and row[0] in ALL}

    back.copy.restart()
    back.create(".*", "--acls").wait_for_problem("apus mirror reverse")
    assert offsets("reverse", "--preview") == ends
    back.run("reverse")
    for topic in ALL:
        back.wait(topic, "cause", ["diverged"])
    assert offsets("resync") == ends
    back.run("resync", "--execute")
    back.copy.restart()


@pytest.mark.timeout(900)
def test_the_ledger_is_exact_after_each_step(site):
    settings = AUTHORIZER | LISTENERS
    first, restored = site("first", settings), site("restored", settings, count=3)
    application = Application(first)
    with application.running():
        application.work()
        first.restart()
        lose_and_restore(application, first, restored)
    application.audit()

    standby = site("standby", settings)
    with application.running():
        mirror = Mirror(restored, standby).create(".*", "--acls")
        application.work()
        standby.restart()
        ends = fail_over(application, mirror)
    application.audit()

    back = Mirror(standby, restored, "back")
    with application.running():
        application.work()
        follow_again(back, ends)
    back.promote()
    back.run("verify")
    application.move_to(restored)
    application.audit()
    with application.running():
        application.work()
    application.audit()
