"""The results as text: what was measured, how, and a reading of it that follows from the figures alone."""

import datetime

from Benchmarks.matrix import figures
from Benchmarks.matrix.metrics import CLIENT, COLUMNS, CPU_BYTES, END_TO_END, FIRST_RECORD, IDLE, MEMORY, READ, WRITTEN, of
from Benchmarks.matrix.other_brokers import ONLY_COMPARED
from Benchmarks.matrix.plan import BASE


def shown(value):
    """Three digits, or two of what is small."""
    if 0 < value < 0.1:
        return f"{value:.2g}"
    if value >= 100:
        return f"{value:,.0f}"
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def in_short(run):
    """A run in a few words, for who watches."""
    if "error" in run:
        return "FAILED: " + run["error"][:300]
    if "first_record_ms" in run:
        return f"first record after {run['first_record_ms']:.0f} ms"
    words = [f"{WRITTEN.value(run):,.0f} MB/s written"]
    if "read" in run:
        words.append(f"{READ.value(run):,.0f} MB/s read")
    else:
        words.append(f"p99 {END_TO_END[1].value(run):.2f} ms end to end")
    return ", ".join(words)


def measured(runs, cell, everybody):
    """Who has figures for a workload. It may have another name elsewhere, where more brokers take part."""
    return [system.name for system in everybody if not system.unsuitable(cell) and runs.of(system.name, cell)]


def missing(runs, cells, everybody):
    """What ought to be there, and failed in every round."""
    return [(system.name, cell.name) for cell in cells for system in everybody
            if not system.unsuitable(cell) and not runs.of(system.name, cell)]


def with_ratio(figure, reference):
    """The median, the least and the most, and how many times the reference it is."""
    if not figure:
        return "-"
    text = shown(figure.median)
    if len(figure.values) > 1:
        text += f" ({shown(figure.least)}-{shown(figure.most)})"
    if reference and reference.median:
        text += f" **x{shown(figure.median / reference.median)}**"
    return text


def rows(titles, lines):
    return [f"| {' | '.join(titles)} |", "|" + "---|" * len(titles), *(f"| {' | '.join(line)} |" for line in lines), ""]


def table(runs, cells, everybody, kind, reference):
    """A row for each workload and broker. `reference(name, cell)`: the name and the cell that its ratios are against, or None."""
    cells = [cell for cell in cells if cell.kind == kind]
    names = {name for cell in cells for name in measured(runs, cell, everybody)}
    lines = []
    for cell in cells:
        for name in measured(runs, cell, everybody):
            against = reference(name, cell)
            found = [with_ratio(of(runs, name, cell, metric), of(runs, *against, metric) if against and metric.has_ratio else None)
                     for metric in COLUMNS[kind]]
            lines.append([cell.name, *([name] if len(names) > 1 else []), *found])
    return rows(["workload", *(["broker"] if len(names) > 1 else []), *(metric.title for metric in COLUMNS[kind])], lines) if lines else []


def reading(runs, cells, everybody, other):
    """Apus beside one other: in which workloads it is better, worse, or neither. Only what is apart in every run counts."""
    lines = []
    for metric in WRITTEN, READ, CPU_BYTES, END_TO_END[0], END_TO_END[1], MEMORY, FIRST_RECORD, IDLE:
        better, worse, neither, seen = [], [], [], []
        for cell in cells:
            # At a fixed rate everybody writes as much. Some workloads are in the plan under two names.
            if metric not in COLUMNS[cell.kind] or (metric is WRITTEN and cell.rate) or cell.workload() in seen:
                continue
            mine, theirs = of(runs, "apus", cell, metric), of(runs, other, cell, metric)
            if other not in measured(runs, cell, everybody) or not mine or not theirs or not mine.median or not theirs.median:
                continue
            seen.append(cell.workload())
            factor = mine.median / theirs.median if metric.more_is_better else theirs.median / mine.median
            place = neither if not mine.is_apart_from(theirs) else better if factor > 1 else worse
            place.append(f"{cell.name} (x{shown(max(factor, 1 / factor))})")
        if seen:
            lines.append([metric.title, *("; ".join(place) or "-" for place in (better, worse, neither))])
    return [f"**Compared with {other}**", "", *rows(["", "Apus is better", "worse", "no clear difference"], lines)] if lines else []


def heading(runs, cells, everybody, command):
    settings = runs.settings
    # The last round may have had no time for all.
    counts = sorted({len(runs.of(name, cell)) for cell in cells for name in measured(runs, cell, everybody)} or {0})
    rounds = "-".join(map(str, dict.fromkeys((counts[0], counts[-1]))))
    conditions = [[system.name, system.version, system.settings.get("fsync", "-"), system.settings.get("os", "-")] for system in everybody]
    return [
        "# Throughput and latency", "",
        f"- Command: `{command}`",
        f"- Hardware, shared by brokers and clients: {settings['machine']}; {settings['system']}",
        f"- Measured: {datetime.date.today()}, commit {settings['commit']}", "",
        f"Rounds: {rounds}. Each workload runs for {settings['seconds']:g} s a round, on empty directories; workloads alternate.", "",
        "Figures are medians over the rounds, with minimum and maximum. Bytes count record values only; log lines and events",
        "count as they were sent. CPU time covers all the broker's processes. Unless a workload's name says otherwise it has one broker,",
        f"{BASE.partitions} partitions, records of 1 KiB in batches of 64 KiB, acks=all, flush fsync and four connections.", "",
        *rows(["broker", "version", "what an acknowledgement means with flush fsync", "with flush os"], conditions),
    ]


def busy_generators(runs, cells, everybody):
    """Where the load may have been the limit."""
    found = [f"{cell.name} ({name})" for cell in cells if cell.kind != "start" for name in measured(runs, cell, everybody)
             if of(runs, name, cell, CLIENT).median > 0.9]
    return [f"The load generator was CPU-bound, so the broker may be faster, in: {'; '.join(found)}.", ""] if found else []


def left_out(runs, cells, everybody):
    """Why somebody does not take part in a workload."""
    reasons, failed = {}, {(run["system"], run["cell"]) for run in runs.failures}
    for system, cell in missing(runs, cells, everybody):
        if (system, cell) not in failed:
            reasons.setdefault((system, "the time limit was reached"), []).append(cell)
    for system in everybody:
        for cell in cells:
            reason = system.unsuitable(cell)
            if reason and reason != ONLY_COMPARED:
                reasons.setdefault((system.name, reason), []).append(cell.name)
    lines = [f"- {name}, because {reason}: {'; '.join(names)}" for (name, reason), names in reasons.items()]
    return ["## Skipped", "", *lines, ""] if lines else []


def tables(runs, cells, everybody):
    def against_apus(name, cell):
        return ("apus", cell) if name != "apus" else None

    def against_base(name, cell):
        return (name, BASE) if cell.axis not in ("base", "compression") else None

    own = [cell for cell in cells if not cell.compared]
    beside = [cell for cell in cells if cell.compared]
    is_alone = {name for cell in own for name in measured(runs, cell, everybody)} <= {"apus"}
    varied = [cell for cell in own if cell.axis != "combination"]
    for title, kind, chosen, reference in (
        ("One parameter changed at a time", "produce", varied, against_base if is_alone else against_apus),
        ("Combinations", "produce", [cell for cell in own if cell not in varied], against_apus),
        ("Concurrent produce and consume", "live", own, against_apus),
        ("Other brokers: produce, then consume", "produce", beside, against_apus),
        ("Other brokers: concurrent produce and consume", "live", beside, against_apus),
        ("Start", "start", cells, against_apus),
    ):
        found = table(runs, chosen, everybody, kind, reference)
        if found:
            note = ["Ratios are to the base case.", ""] if reference is against_base else []
            yield from [f"## {title}", "", *note, *found]


def write(directory, runs, cells, everybody, command):
    """README.md and the pictures."""
    lines = heading(runs, cells, everybody, command)
    for system in everybody:
        lines += reading(runs, cells, everybody, system.name) if system.name != "apus" else []
    lines += busy_generators(runs, cells, everybody)
    lines += [f"![{text}]({name})\n" for name, text in figures.draw(directory, runs, cells, everybody, measured)]
    lines += [*tables(runs, cells, everybody), *left_out(runs, cells, everybody)]
    failures = [f"- {run['cell']}, {run['system']}, round {run['round']}: `{' '.join(run['error'].split())[:500]}`"
                for run in runs.failures]
    lines += ["## Failed", "", *failures, ""] if failures else []
    lines.append("[runs.jsonl](runs.jsonl) has every run.")
    (directory / "README.md").write_text("\n".join(lines) + "\n")
