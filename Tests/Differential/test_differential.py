"""Apus responds as Kafka does, except where the manual says why not. `differential.py` explains how to add and record cases."""

import json

import pytest

import codec
import differential
import results
from differential import all_cases, listed_differences, recorded
from Harness.apus_process import ROOT
from session import FIXTURES, KAFKA_APIS
from Tests.Migration.kafka_cluster import APUS, KAFKA, needs_kafka

AREAS = sorted({each.area for each in all_cases()})
# Kafka's APIs without cases, below a quotation from the manual.
WITHOUT_CASES = {
    "The Streams rebalance protocol and two-phase commit": {88, 89},
}


@pytest.fixture(scope="module")
def outcomes(request):
    """Runs the selected cases together, so that they share their clusters."""
    selected = [item.callspec.params["case"] for item in request.session.items if getattr(item, "function", None) is test_case]
    return differential.run(APUS, selected)


@pytest.mark.parametrize("case", all_cases(), ids=lambda each: each.id)
def test_case(case, outcomes):
    problems = differential.mismatches(case, outcomes[case.id])
    assert not problems, "case | field | Kafka -> Apus\n" + "\n".join(problems)


def test_the_manual_states_every_reason():
    manual = " ".join(word for page in ("compatibility", "share-groups") for word in (ROOT / f"Docs/{page}.md").read_text().split())
    reasons = {*listed_differences().values(), *WITHOUT_CASES}
    assert [reason for reason in reasons if reason not in manual or len(reason.split()) < 5] == []


def test_fixtures_and_listed_differences_belong_to_cases():
    known = [each.id for each in all_cases()]
    assert len({each.resource_name for each in all_cases()}) == len(known)
    assert {line.partition(" | ")[0] for line in listed_differences()} <= set(known)
    assert {f"{path.stem}/{name}" for path in FIXTURES.glob("*.json") if path != KAFKA_APIS for name in recorded(path.stem)} == set(known)


def test_every_api_of_kafka_has_cases_or_a_reason():
    covered = {codec.api(name).key for area in AREAS for outcome in recorded(area).values() for name in outcome["apis"].split()}
    assert set(map(int, json.loads(KAFKA_APIS.read_text()))) - covered == set().union(*WITHOUT_CASES.values())


@pytest.mark.parametrize(
    ("kafka", "apus", "lines"),
    [
        ({"a": {"b": 1}}, {"a": {"b": 1}}, []),
        ({"a": {"b": 1}}, {"a": {"b": True}}, ["a/b | 1 -> true"]),
        ({"a": None}, {"a": []}, ["a | null -> []"]),
        ({"a": []}, {"a": {"t": {}}}, ["a/t | absent -> {}"]),
        ({"at least": {"a": 1, "b": 2}}, {"at least": {"a": 1, "c": 3}}, ["at least/b | 2 -> absent"]),
        ([{"a": [1, 2]}], [{"a": [2, 1]}], ["0/a | [1, 2] -> [2, 1]"]),
    ],
)
def test_a_difference_names_its_field_and_values(kafka, apus, lines):
    assert list(results.differences(kafka, apus)) == lines


def test_a_set_loses_its_order_but_not_its_duplicates():
    elements = [{"Name": "b", "ErrorCode": "NONE"}, {"Name": "a", "ErrorCode": "NONE"}, {"Name": "a", "ErrorCode": "INVALID_REQUEST"}]
    assert results.keyed(elements) == results.keyed(elements[::-1])
    assert list(results.keyed(elements)) == ["a", "a again", "b"]


@needs_kafka
@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("area", AREAS)
def test_the_fixture_is_what_kafka_responds(area):
    cases = [each for each in all_cases() if each.area == area]
    outcomes = differential.run(KAFKA, cases)
    assert [line for each in cases for line in differential.difference_lines(each, outcomes[each.id])] == []
