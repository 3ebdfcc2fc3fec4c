"""A mirror between two clusters, through the `apus` command."""

import json
from collections.abc import Callable
from typing import Any

from Harness.waiting import wait_until


class Mirror:
    """Both sides are clusters of the harness."""

    def __init__(self, source: Any, copy: Any, name: str = "m") -> None:
        self.source, self.copy, self.name = source, copy, name

    def run(self, verb: str, *options: object, **more: Any) -> Any:
        return self.copy.apus("mirror", verb, self.name, *options, **more)

    def create(self, topics: str, *options: object) -> "Mirror":
        self.run("create", "--source", self.source.bootstrap, "--topics", topics, "--interval", "300ms", *options)
        return self

    def status(self) -> Any:
        return json.loads(self.run("status", "--json", check=False).stdout)[0]

    def partitions(self, topic: str) -> list[Any]:
        return [row for each in self.status()["topics"] if each["topic"] == topic for row in each["partitions"]]

    def wait(self, topic: str, key: str, values: list[Any] | Callable[[], list[Any]]) -> None:
        """Until the partitions have these values."""
        wanted = values if callable(values) else lambda: values
        try:
            wait_until(lambda: [row[key] for row in self.partitions(topic)] == wanted(), f"{topic} has {key} {wanted()}", 60)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.status()}") from None

    def wait_for_problem(self, text: str) -> None:
        wait_until(lambda: text in " ".join(self.status()["problems"]), f"a problem with {text!r}", 60)

    def promote(self, *options: object, **more: Any) -> Any:
        return self.run("promote", "--idle", "300ms", *options, **more)
