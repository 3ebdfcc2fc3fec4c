"""The pictures of the matrix, which follow the light or dark of whoever looks at them."""

import re

import matplotlib

matplotlib.use("Agg")
import matplotlib.pyplot as plt
from matplotlib.ticker import FuncFormatter, LogLocator, NullFormatter

from Benchmarks.matrix.metrics import CPU_RECORDS, END_TO_END, READ, RECORDS, WRITTEN, of

# Stands for the colour of text, which the viewer's style decides.
INK = "#010203"
COLOURS = ["#3b82f6", "#f59e0b", "#b45309", "#10b981", "#047857", "#a855f7", "#ec4899"]
STYLE = """<style>
svg { color: #1f2328; background: #ffffff }
@media (prefers-color-scheme: dark) { svg { color: #e6edf3; background: #0d1117 } }
</style>"""
plt.rcParams.update({
    "font.size": 10, "axes.spines.top": False, "axes.spines.right": False, "text.color": INK, "axes.edgecolor": INK, "axes.labelcolor": INK,
    "xtick.color": INK, "ytick.color": INK, "grid.color": INK, "grid.alpha": 0.15, "svg.fonttype": "none", "svg.hashsalt": "apus",
    "font.family": "sans-serif", "legend.frameon": False, "axes.grid": True, "axes.grid.axis": "x", "axes.axisbelow": True,
})


def plain(value, _=None):
    """20k instead of 2 x 10^4."""
    for size, unit in (1e6, "M"), (1e3, "k"):
        if value >= size:
            return f"{value / size:g}{unit}"
    return f"{value:g}"


def canvas(cells, names, panels):
    """A row for each workload; returns the figure, its panels, and where a name has its place in a row."""
    height = max(0.32, 0.17 * len(names))
    figure, found = plt.subplots(1, panels, figsize=(11, 1.2 + len(cells) * height), sharey=True, squeeze=False)
    found[0][0].set_yticks(range(len(cells)), [cell.name for cell in cells])
    found[0][0].set_ylim(len(cells) - 0.4, -0.6)
    return figure, found[0], lambda name: (names.index(name) - (len(names) - 1) / 2) * 0.8 / len(names)


def save(figure, panels, names, path):
    if len(names) > 1:
        panels[-1].legend(loc="upper left", bbox_to_anchor=(1.01, 1))
    figure.tight_layout()
    figure.savefig(path, transparent=True, metadata={"Date": None})
    plt.close(figure)
    text = path.read_text().replace(INK, "currentColor")
    path.write_text(re.sub(r"(<svg[^>]*>)", lambda found: found[1] + "\n" + STYLE, text, count=1))


def logarithmic(axes):
    axes.set_xscale("log")
    low, high = axes.get_xlim()
    axes.xaxis.set_major_locator(LogLocator(subs=(1,) if high > 300 * low else (1, 2, 5)))
    axes.xaxis.set_major_formatter(FuncFormatter(plain))
    axes.xaxis.set_minor_formatter(NullFormatter())


def bars(path, runs, cells, names, colours, metrics):
    """A bar for each figure, with a line from the least to the most."""
    figure, panels, place = canvas(cells, names, len(metrics))
    for axes, metric in zip(panels, metrics):
        for name in names:
            found = [(y, each) for y, cell in enumerate(cells) if (each := of(runs, name, cell, metric))]
            spread = [[each.median - each.least for _, each in found], [each.most - each.median for _, each in found]]
            axes.barh([y + place(name) for y, _ in found], [each.median for _, each in found], 0.72 / len(names), xerr=spread,
                      color=colours[name], label=name, ecolor=INK, error_kw={"linewidth": 1})
        axes.set_title(metric.title, loc="left", weight="bold", size=11)
    save(figure, panels, names, path)


def points(path, runs, cells, names, colours, metrics):
    """Figures that are far apart: a point for the median on a line from the least to the most."""
    figure, panels, place = canvas(cells, names, len(metrics))
    for axes, metric in zip(panels, metrics):
        for name in names:
            found = [(y + place(name), each) for y, cell in enumerate(cells) if (each := of(runs, name, cell, metric))]
            heights = [y for y, _ in found]
            axes.hlines(heights, [each.least for _, each in found], [each.most for _, each in found], color=colours[name], linewidth=2)
            axes.plot([each.median for _, each in found], heights, "o", color=colours[name], markersize=7, label=name)
        axes.set_title(metric.title, loc="left", weight="bold", size=11)
        logarithmic(axes)
    save(figure, panels, names, path)


def latency(path, runs, cells, names, colours):
    """From the median, past a mark at p99, to the 99.9th percentile."""
    figure, panels, place = canvas(cells, names, 1)
    for name in names:
        found = [(y + place(name), [of(runs, name, cell, metric) for metric in END_TO_END]) for y, cell in enumerate(cells)]
        found = [(y, [each.median for each in all_of_them]) for y, all_of_them in found if None not in all_of_them]
        heights = [y for y, _ in found]
        panels[0].hlines(heights, [low for _, (low, _, _) in found], [high for _, (_, _, high) in found], color=colours[name], linewidth=2)
        panels[0].plot([low for _, (low, _, _) in found], heights, "o", color=colours[name], markersize=7, label=name)
        panels[0].plot([middle for _, (_, middle, _) in found], heights, "|", color=colours[name], markersize=10, markeredgewidth=2.5)
    panels[0].set_title("ms from when a record was due until it was read: median (point), p99 (mark), p99.9 (end)",
                        loc="left", weight="bold", size=11)
    logarithmic(panels[0])
    save(figure, panels, names, path)


def draw(directory, runs, cells, everybody, measured):
    """Yields the name and the description of each picture that there are figures for."""
    colours = {system.name: COLOURS[place % len(COLOURS)] for place, system in enumerate(everybody)}
    pictures = [
        ("throughput.svg", "Written and read by workload, MB/s", bars, [WRITTEN, READ],
         [cell for cell in cells if cell.kind == "produce" and not cell.compared]),
        ("beside.svg", "Apus and other brokers by workload", points, [RECORDS, READ, CPU_RECORDS],
         [cell for cell in cells if cell.kind == "produce" and cell.compared]),
        ("latency.svg", "End-to-end latency by workload", latency, None, [cell for cell in cells if cell.kind == "live" and cell.rate]),
    ]
    for name, text, picture, metrics, chosen in pictures:
        present = {name for cell in chosen for name in measured(runs, cell, everybody)}
        if present:
            names = [system.name for system in everybody if system.name in present]
            picture(directory / name, runs, chosen, names, colours, *([metrics] if metrics else []))
            yield name, text
        else:
            (directory / name).unlink(missing_ok=True)
