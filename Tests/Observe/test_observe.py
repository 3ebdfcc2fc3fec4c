"""The rules, the dashboard and the runbooks: each for itself, and against a Prometheus that has watched three nodes."""

import json
import re
import subprocess

import yaml

from Harness.apus_process import ROOT
from watching import DRILL, OBSERVE, samples

RULES = yaml.safe_load((OBSERVE / "rules/apus.yml").read_text())["groups"][0]["rules"]
DASHBOARD = json.loads((OBSERVE / "grafana/dashboards/apus.json").read_text())
PANELS = [panel for panel in DASHBOARD["panels"] if panel["type"] != "row"]
# A metric of ours in a query, and what is asked of its labels.
SELECTOR = re.compile(r"\b((?:apus|process)_\w+|up)\b(?: *(\{[^}]*\}))?")
VARIABLES = {"$cluster": "apus", "$node": ".*", "$__rate_interval": "1m"}


def promtool(tools, *arguments):
    done = subprocess.run([f"{tools}/promtool", *map(str, arguments)], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def filled_in(query):
    for name, value in VARIABLES.items():
        query = query.replace(name, value)
    assert "$" not in query
    return query


def test_promtool_accepts_the_configuration_and_the_rules(tools):
    promtool(tools, "check", "config", OBSERVE / "prometheus.yml")
    promtool(tools, "check", "rules", *(OBSERVE / "rules").glob("*.yml"))


def test_alerts_fire_when_they_are_to(tools):
    promtool(tools, "test", "rules", ROOT / "Tests/Observe/alerts.yml")
    tried = (ROOT / "Tests/Observe/alerts.yml").read_text()
    assert [rule["alert"] for rule in RULES if f"alertname: {rule['alert']}\n" not in tried] == []


def test_each_alert_has_its_runbook():
    runbooks = re.split(r"^## ", (ROOT / "Docs/runbooks.md").read_text(), flags=re.MULTILINE)[1:]
    written = {section.split("\n", 1)[0]: section for section in runbooks}
    assert list(written) == [rule["alert"] for rule in RULES]
    for rule in RULES:
        assert rule["annotations"]["runbook_url"] == f"Docs/runbooks.md#{rule['alert'].lower()}"
        assert f"**{rule['labels']['severity']}.**" in written[rule["alert"]]


def test_runbooks_name_pictures_that_there_are():
    titles = [panel["title"] for panel in DASHBOARD["panels"]]
    named = re.findall(r"(?<!\*)\*([^*]+)\*(?!\*)", (ROOT / "Docs/runbooks.md").read_text())
    assert named and [name for name in named if not any(title.startswith(name) for title in titles)] == []


def test_alerts_ask_for_what_there_is(watched, standby_scrape):
    asked = {f"{name}{labels}" for rule in RULES for name, labels in SELECTOR.findall(rule["expr"])}
    assert sorted(each for each in asked if not watched.values(f"count({each})") and not samples(standby_scrape, re.escape(each))) == []


def test_only_the_drill_fires(watched):
    """Three healthy nodes, although each has just been through a lot."""
    firing = [each["labels"]["alertname"] for each in watched.ask("alerts")["alerts"] if each["state"] == "firing"]
    assert firing == [DRILL["groups"][0]["rules"][0]["alert"]]


def test_each_query_of_the_dashboard_is_answered(watched):
    targets = [target for panel in PANELS for target in panel["targets"]]
    assert [target["expr"] for target in targets if not watched.values(filled_in(target["expr"]))] == []
    for target in targets:
        labels = watched.ask("query", query=filled_in(target["expr"]))["result"][0]["metric"]
        assert set(re.findall(r"{{(\w+)}}", target["legendFormat"])) <= set(labels), target


def test_the_dashboard_can_choose_clusters_and_nodes(watched):
    choices = [each["query"]["query"] for each in DASHBOARD["templating"]["list"] if each["type"] == "query"]
    found = []
    for choice in choices:
        series, label = re.fullmatch(r"label_values\((.+), (\w+)\)", choice).groups()
        found.append({each[label] for each in watched.ask("series", **{"match[]": filled_in(series)})})
    assert found == [{"apus"}, set(watched.nodes)]


def test_panels_do_not_lie_on_each_other():
    taken = {}
    for panel in DASHBOARD["panels"]:
        place = panel["gridPos"]
        assert place["x"] + place["w"] <= 24
        for x in range(place["x"], place["x"] + place["w"]):
            for y in range(place["y"], place["y"] + place["h"]):
                assert taken.setdefault((x, y), panel["id"]) == panel["id"], panel["title"]
    assert len({panel["id"] for panel in DASHBOARD["panels"]}) == len(DASHBOARD["panels"])
