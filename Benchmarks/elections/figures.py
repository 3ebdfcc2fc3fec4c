"""The pictures of the election report. Each reads rows of the tables beside it and nothing else."""

import matplotlib

matplotlib.use("Agg")
import matplotlib.pyplot as plt
from matplotlib.colors import LogNorm
from matplotlib.patches import Rectangle

COLOURS = {
    "bully": "#dc2626", "ring": "#f97316", "paxos": "#7c3aed", "raft": "#2563eb", "raft-no-pre-vote": "#60a5fa",
    "raft-bully": "#0f766e", "zookeeper": "#65a30d", "lease": "#a16207", "lease-fenced": "#ca8a04", "lease-quorum": "#be185d",
    "lease-quorum-fenced": "#f472b6",
}
plt.rcParams.update({"font.size": 10, "axes.spines.top": False, "axes.spines.right": False, "figure.dpi": 110})


def order(rows, key):
    return list(dict.fromkeys(row[key] for row in rows))


def milliseconds(value):
    if value < 0.05:
        return "0"
    return f"{value:.1f}" if value < 10 else f"{value:,.0f}"


def winners(rows):
    """Scenario to the algorithms with the least time without a leader, among those that never had two who could write.

    Within a millisecond, or a fiftieth, of the best is as good.
    """
    best = {}
    for scenario in order(rows, "scenario"):
        safe = [row for row in rows if row["scenario"] == scenario and row["two_write_ms_per_run"] == 0]
        least = min((row["leaderless_ms_per_run"] for row in safe), default=0)
        best[scenario] = [row["algorithm"] for row in safe if row["leaderless_ms_per_run"] <= max(least + 1, least * 1.02)]
    return best


def overview(rows, path):
    """Who wins where: time without a leader in each scenario; the winner framed, and struck out whoever let two leaders write."""
    algorithms, scenarios = order(rows, "algorithm"), order(rows, "scenario")
    cells = {(row["algorithm"], row["scenario"]): row for row in rows}
    best = winners(rows)
    figure, axes = plt.subplots(figsize=(1.05 * len(scenarios) + 3, 0.52 * len(algorithms) + 2.6))
    shown = [[max(cells[a, s]["leaderless_ms_per_run"], 0.5) for s in scenarios] for a in algorithms]
    axes.imshow(shown, cmap="YlOrBr", norm=LogNorm(0.5, 20000), aspect="auto", alpha=0.75)
    for y, algorithm in enumerate(algorithms):
        for x, scenario in enumerate(scenarios):
            row = cells[algorithm, scenario]
            wins = algorithm in best[scenario]
            unsafe = row["two_write_ms_per_run"] > 0
            text = milliseconds(row["leaderless_ms_per_run"])
            axes.text(x, y, text, ha="center", va="center", color="#991b1b" if unsafe else "#111827",
                      weight="bold" if wins else "normal", size=11 if wins else 9)
            if unsafe:
                axes.plot([x - 0.44, x + 0.44], [y + 0.42, y - 0.42], color="#dc2626", linewidth=1.6)
            if wins:
                axes.add_patch(Rectangle((x - 0.48, y - 0.46), 0.96, 0.92, fill=False, edgecolor="#15803d", linewidth=3.5))
    axes.set_xticks(range(len(scenarios)), scenarios, rotation=38, ha="right")
    axes.set_yticks(range(len(algorithms)), algorithms)
    axes.tick_params(length=0)
    for side in axes.spines.values():
        side.set_visible(False)
    figure.suptitle("Milliseconds without a leader, per run: less is better", x=0.01, ha="left", weight="bold", size=14)
    axes.set_title("green frame: the winner        red stroke: two leaders could both write, so it cannot win", loc="left", size=10.5)
    figure.tight_layout()
    figure.savefig(path)
    plt.close(figure)


def distributions(samples, scenarios, path):
    """How many takeovers were done after so long."""
    figure, panels = plt.subplots(1, len(scenarios), figsize=(5.2 * len(scenarios), 4.4), sharey=True, squeeze=False)
    for axes, scenario in zip(panels[0], scenarios):
        for algorithm in order(samples, "algorithm"):
            times = [row["takeover_ms"] for row in samples if row["scenario"] == scenario and row["algorithm"] == algorithm]
            if not times:
                continue
            done = sorted(time for time in times if time is not None)
            if not done:
                continue
            shares = [(place + 1) / len(times) for place in range(len(done))]
            axes.step(done[:1] + done, [0] + shares, where="post", color=COLOURS[algorithm], label=algorithm, linewidth=1.8)
        left, right = axes.get_xlim()
        # Crashes differ by orders of magnitude, silences by a few hundred milliseconds.
        if max(left, 0.1) * 20 < right and scenario == "leader-crash":
            axes.set_xscale("log")
        axes.set_title(scenario, weight="bold")
        axes.set_xlabel("ms from the fault to an agreed leader")
        axes.grid(alpha=0.25)
    panels[0][0].set_ylabel("share of all faults")
    panels[0][-1].legend(fontsize=8, loc="upper left", bbox_to_anchor=(1.01, 1), frameon=False)
    figure.tight_layout()
    figure.savefig(path)
    plt.close(figure)


def messages(rows, path):
    """What an election costs, by the number of nodes."""
    figure, panels = plt.subplots(1, 2, figsize=(11, 4.4))
    for axes, column, title in (
        (panels[0], "messages_per_election", "messages per election after a crash"),
        (panels[1], "idle_messages_per_s", "messages per second when idle"),
    ):
        for algorithm in order(rows, "algorithm"):
            points = sorted((row["nodes"], row[column]) for row in rows if row["algorithm"] == algorithm and row[column] > 0)
            axes.plot(*zip(*points), marker="o", markersize=4, color=COLOURS[algorithm], label=algorithm)
        axes.set_xscale("log")
        axes.set_yscale("log")
        counts = sorted({row["nodes"] for row in rows})
        axes.set_xticks(counts, [str(count) for count in counts])
        axes.minorticks_off()
        axes.set_xlabel("nodes")
        axes.set_title(title, weight="bold", size=11)
        axes.grid(alpha=0.25)
    panels[1].legend(fontsize=8, loc="upper left", bbox_to_anchor=(1.01, 1), frameon=False)
    figure.tight_layout()
    figure.savefig(path)
    plt.close(figure)


def two_leaders(rows, path):
    """For how long two believed that they lead, and for how much of it both could write."""
    scenarios = [s for s in order(rows, "scenario") if any(r["scenario"] == s and r["two_believe_ms_per_run"] >= 1 for r in rows)]
    figure, panels = plt.subplots(1, len(scenarios), figsize=(2.7 * len(scenarios) + 1.8, 4.2), sharey=True, squeeze=False)
    algorithms = order(rows, "algorithm")
    for axes, scenario in zip(panels[0], scenarios):
        cells = {row["algorithm"]: row for row in rows if row["scenario"] == scenario}
        places = range(len(algorithms))
        axes.barh(places, [cells[a]["two_believe_ms_per_run"] for a in algorithms], color="#fcd34d", label="two leaders")
        axes.barh(places, [cells[a]["two_write_ms_per_run"] for a in algorithms], color="#dc2626", height=0.45, label="two writers")
        axes.set_yticks(places, algorithms)
        axes.set_title(scenario, weight="bold", size=10)
        axes.set_xlabel("ms per run")
        axes.grid(axis="x", alpha=0.25)
    panels[0][0].invert_yaxis()
    panels[0][-1].legend(fontsize=8, loc="lower right", frameon=False)
    figure.tight_layout()
    figure.savefig(path)
    plt.close(figure)


def timeouts(samples, published, path):
    """Raft's election time by its timeouts, beside what the paper says."""
    figure, axes = plt.subplots(figsize=(8.4, 4.6))
    colours = ["#1e3a8a", "#2563eb", "#0891b2", "#65a30d", "#d97706"]
    for colour, (label, times) in zip(colours, samples.items()):
        done = sorted(time for time in times if time is not None)
        axes.step([done[0]] + done, [0] + [(place + 1) / len(times) for place in range(len(done))], where="post", color=colour, label=label,
                  linewidth=2)
    for label, (mean, longest) in published.items():
        colour = colours[list(samples).index(label)]
        axes.plot([mean], [0.5], marker="D", color=colour, markersize=9, markeredgecolor="black", linestyle="none")
        if longest:
            axes.plot([longest], [1.0], marker="v", color=colour, markersize=9, markeredgecolor="black", linestyle="none")
    axes.set_xscale("log")
    ticks = [20, 30, 50, 100, 200, 300, 500, 1000, 2000]
    left, right = axes.get_xlim()
    axes.set_xticks([tick for tick in ticks if left <= tick <= right], [str(tick) for tick in ticks if left <= tick <= right])
    axes.minorticks_off()
    axes.set_xlabel("ms without a leader (diamond: the paper's mean; triangle: its longest)")
    axes.set_ylabel("share of all elections")
    axes.grid(alpha=0.25)
    axes.legend(title="timeouts", frameon=False)
    figure.tight_layout()
    figure.savefig(path)
    plt.close(figure)
