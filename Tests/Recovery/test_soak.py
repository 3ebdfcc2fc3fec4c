"""All features run for SOAK_MINUTES (30) amid kills. On the nodes that are never killed, memory and open files must level off."""

import os
import random
import re
import time
from pathlib import Path
from statistics import median

import pytest

from application import LISTENERS, TOPICS, Application
from Harness.mirror import Mirror
from recovery_site import AUTHORIZER, ONLY_REMOTE
from Tests.Mirrors import sites

SECONDS = 60 * float(os.environ.get("SOAK_MINUTES", "30"))
# So small that they are full in the first quarter.
CACHES = {"remote.storage.cache.bytes": 8 << 20, "segment.cache.bytes": 1 << 20}


def usage(node):
    """Without the pages of the executable, which are loaded as features are first used."""
    process = Path(f"/proc/{node.pid}")
    return {"KiB": int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1]), "files": len(list((process / "fd").iterdir()))}


def churn(primary, name):
    """A topic and a group come and go."""
    sites.create(primary, name, *ONLY_REMOTE, "segment.bytes=1048576", partitions=3)
    lines = [os.urandom(500).hex() for _ in range(3_000)]
    sites.write(primary, name, lines)
    assert sites.values(primary, name) == lines
    sites.commit(primary, name, name, 1)
    primary.apus("group", "delete", name)
    primary.apus("topic", "delete", name, "--yes")
    primary.apus("doctor", check=False)


@pytest.mark.long
@pytest.mark.timeout(SECONDS + 900)
def test_memory_and_open_files_level_off(site):
    settings = AUTHORIZER | LISTENERS | CACHES | {"log.segment.delete.delay.ms": 1_000}
    primary, standby = site("primary", settings, count=3), site("standby", settings)
    application = Application(primary)
    mirror = Mirror(primary, standby).create("|".join([*TOPICS, "_schemas"]), "--acls")
    quarters, began = [[], [], [], []], time.monotonic()
    with application.running():
        while (elapsed := time.monotonic() - began) < SECONDS:
            application.work()
            churn(primary, f"churn-{elapsed:.0f}")
            victim = random.choice([2, 3])
            primary.nodes[victim].kill()
            time.sleep(random.uniform(0, 10))
            primary.start(victim)
            primary.wait_healthy(120)
            quarters[int(4 * elapsed / SECONDS)].append({"primary": usage(primary.nodes[1]), "standby": usage(standby.nodes[1])})
    application.audit()
    for topic in TOPICS.keys() - {"table"}:
        sites.assert_copied(mirror, topic)
    allowances = {"KiB": 2_048, "files": 8}
    levels = {
        (name, unit): [median(sample[name][unit] for sample in quarter) for quarter in quarters]
        for name in ("primary", "standby")
        for unit in allowances
    }
    print(f"{sum(map(len, quarters))} kills; medians of each quarter: {levels}")
    assert all(last <= max(earlier) + allowances[unit] for (_, unit), (*earlier, last) in levels.items()), levels
