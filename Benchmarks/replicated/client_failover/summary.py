"""Statistics over samples, and their form in the terminal."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import replace

from .history import Sample

TARGET_SECONDS = 3
KIND = ("library", "profile", "operation")
DETAIL = (*KIND, "role", "scope", "coordinator")


def grouped(samples: Iterable[Sample], fields: tuple[str, ...]) -> dict[tuple[str, ...], list[Sample]]:
    groups = defaultdict(list)
    for sample in samples:
        groups[tuple(getattr(sample, field) for field in fields)].append(sample)
    return groups


def percentile(samples: list[Sample], percent: int) -> Sample:
    """By nearest rank. A client that never resumed ranks above all that did, so it counts as pausing at least as long as they."""
    ranked = sorted(samples, key=lambda sample: (not sample.resumed, sample.pause))[: math.ceil(len(samples) * percent / 100)]
    return replace(ranked[-1], pause=max(sample.pause for sample in ranked))


def shown_pause(sample: Sample) -> str:
    return f"{'' if sample.resumed else '>'}{sample.pause:.{2 if sample.pause < 10 else 0}f}"


def shown_pauses(samples: list[Sample]) -> list[str]:
    return [shown_pause(percentile(samples, percent)) for percent in (50, 90, 100)]


def shown_medians(samples: list[Sample]) -> str:
    """The median and the range of the rounds' median pauses. The clients of one round see the same failure, so only rounds vary freely."""
    medians = [percentile(of_round, 50) for of_round in grouped(samples, ("round",)).values()]
    if len(medians) == 1:
        return f"{shown_pause(medians[0])} (one round)"
    median, lowest, highest = (shown_pause(percentile(medians, percent)) for percent in (50, 1, 100))
    return f"{median} ({lowest}-{highest})"


def shown_share(samples: list[Sample]) -> str:
    """Rounded down, so that 100% means every client."""
    return f"{100 * sum(sample.resumed and sample.pause <= TARGET_SECONDS for sample in samples) // len(samples)}%"


def totals(samples: list[Sample], *fields: str) -> list[str]:
    return [str(sum(getattr(sample, field) for sample in samples)) for field in fields]


def aligned(rows: list[list[str]], text_columns: int) -> Iterator[str]:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        yield "  ".join(cell.ljust(widths[at]) if at < text_columns else cell.rjust(widths[at]) for at, cell in enumerate(row))


def summary_lines(samples: list[Sample], fields: tuple[str, ...]) -> Iterator[str]:
    counts = ("failed", "lost", "duplicated", "reordered")
    rows = [["fault", *fields, "n", "p50 s", "p90 s", "max s", f"in {TARGET_SECONDS} s", *counts]]
    for (fault,), of_fault in grouped(samples, ("fault",)).items():
        for key, group in sorted(grouped(of_fault, fields).items()):
            rows.append([fault, *key, str(len(group)), *shown_pauses(group), shown_share(group), *totals(group, *counts)])
    return aligned(rows, 1 + len(fields))


def client_lines(samples: list[Sample]) -> Iterator[str]:
    counts = ("succeeded", "failed", "lost", "duplicated", "reordered")
    rows = [[*DETAIL, "pause s", *counts]]
    for key, group in sorted(grouped(samples, DETAIL).items()):
        rows += [[*key, shown_pause(sample), *totals([sample], *counts)] for sample in group]
    return aligned(rows, len(DETAIL))
