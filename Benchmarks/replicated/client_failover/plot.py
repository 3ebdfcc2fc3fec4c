"""The plot of the clients' pauses."""

from pathlib import Path

from Benchmarks.replicated.latency_plot import SYSTEMS

from .clients import LIBRARIES, PROFILES
from .faults import FAULTS
from .history import Sample
from .summary import TARGET_SECONDS, grouped, percentile


def plot(systems: dict[str, list[Sample]], path: Path) -> None:
    """One panel per profile and one row per fault and library. A dot is p50, a thick line reaches p90, and a thin one the maximum."""
    # Importing matplotlib takes seconds.
    from Benchmarks.matrix.figures import INK, logarithmic, plt, save

    groups = {system: grouped(samples, ("profile", "fault", "library")) for system, samples in systems.items()}
    keys = {key for of_system in groups.values() for key in of_system if key[2] in LIBRARIES}
    profiles = [profile for profile in PROFILES if any(key[0] == profile for key in keys)]
    rows = [(fault, library) for fault in FAULTS for library in LIBRARIES if any(key[1:] == (fault, library) for key in keys)]
    figure, (panels,) = plt.subplots(1, len(profiles), figsize=(11, 1.6 + 0.27 * len(rows)), sharex=True, sharey=True, squeeze=False)
    for panel, profile in zip(panels, profiles, strict=True):
        for position, (system, of_system) in enumerate(groups.items()):
            color = SYSTEMS[system.lower()][1]
            panel.plot([], [], "o", color=color, label=system)
            for at, row in enumerate(rows):
                if samples := of_system.get((profile, *row)):
                    p50, p90, worst = (percentile(samples, percent) for percent in (50, 90, 100))
                    y = at + (position - (len(groups) - 1) / 2) * 0.36
                    panel.plot([p50.pause, worst.pause], [y, y], color=color, linewidth=0.8)
                    panel.plot([p50.pause, p90.pause], [y, y], color=color, linewidth=3, solid_capstyle="butt")
                    panel.plot(p50.pause, y, "o", color=color, markersize=5)
                    if not worst.resumed:
                        panel.plot(worst.pause * 1.2, y, ">", color=color, markersize=5)
        for style, width, label in ("o", 0, "p50"), ("-", 3, "to p90"), ("-", 0.8, "to maximum"), (">", 0, "still waiting"):
            panel.plot([], [], style, color=INK, linewidth=width, markersize=5, label=label)
        panel.axvline(TARGET_SECONDS, color=INK, linewidth=0.8, linestyle=":", label=f"{TARGET_SECONDS} s")
        for at in range(1, len(rows)):
            if rows[at][0] != rows[at - 1][0]:
                panel.axhline(at - 0.5, color=INK, linewidth=0.5, alpha=0.4)
        panel.set(title=f"{profile.title()} client settings", xlabel="Pause, seconds")
    pauses = [sample.pause for samples in systems.values() for sample in samples]
    panels[0].set_xlim(min(pauses) * 0.7, max(*pauses, TARGET_SECONDS) * 1.4)
    logarithmic(panels[0])
    panels[0].set_yticks(range(len(rows)), [f"{fault}: {library}" for fault, library in rows])
    panels[0].set_ylim(len(rows) - 0.5, -0.5)
    save(figure, panels, panels[-1].get_legend_handles_labels()[1], path)
