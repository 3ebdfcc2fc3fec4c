#!/usr/bin/env python3
"""Builds .build/sweep/worker: the simulation alone, for one thread, optimised as a whole by a profile of its own runs.

`make sweep` runs it, after SwiftPM has built the libraries. The profile is taken once; remove .build/sweep when much has changed
since, or the libraries or the flags have.
"""

import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path

from sources import rewritten

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
BUILD = ROOT / ".build/sweep"
RELEASE = ROOT / ".build/release"
LAYERS = ["Ground", "Formats", "Cores", "Engine", "Lab"]
LIBRARIES = ["NIOCore", "NIOConcurrencyHelpers", "_NIOBase64", "_NIODataStructures", "CNIOLinux", "CNIOAtomics", "Atomics", "_AtomicsShims",
             "DequeModule", "HashTreeCollections", "HeapModule", "OrderedCollections", "InternalCollectionsUtilities", "ContainersPreview"]


def run(*command):
    if subprocess.run(command, cwd=BUILD).returncode:
        sys.exit(f"build.py: {command[0]} has failed")


def swift_files(folder):
    return {file.name: file.read_text() for file in sorted(folder.rglob("*.swift"))}


def wire_messages():
    """What the package's plugin makes of the schemas."""
    run("swiftc", "-wmo", "-package-name", "apus", "-o", "wiregen", *(ROOT / "Sources/Tools/wiregen").rglob("*.swift"))
    schemas = sorted((ROOT / "Sources/Formats/Wire").rglob("*.wire"))
    messages = {}
    for name, arguments in [("Catalog", ["--catalog", "message", *schemas]), *((each.stem, [each, "message"]) for each in schemas)]:
        run("./wiregen", *arguments)
        messages[f"{name}.wire.swift"] = (BUILD / "message").read_text()
    return messages


def write_target(target, files, all_targets):
    """Writes what has changed; returns the target's lines for make."""
    (BUILD / "sources" / target).mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        file = BUILD / "sources" / target / name
        if not file.exists() or file.read_text() != text:
            file.write_text(text)
    imported = {name for text in files.values() for name in re.findall(r"^ *import (\w+)", text, re.MULTILINE)} & set(all_targets)
    inputs = [f"sources/{target}/{name}" for name in files] + [f"modules/{name}.swiftmodule" for name in sorted(imported)]
    return f"TARGETS += {target}\nmodules/{target}.bc: {' '.join(inputs)}\n"


def simulated_commit():
    """The last that changed the sources of the simulation, with `+` if more has changed since."""
    def git(*arguments):
        paths = ["--", "Sources", ":!Sources/Edges", ":!Sources/Tools/apus", ":!*/MutantCase.swift"]
        return subprocess.run(["git", *arguments, *paths], cwd=ROOT, capture_output=True, text=True).stdout.strip()

    return (git("log", "-1", "--format=%h", "--abbrev=8") or "unknown") + ("+" if git("status", "--porcelain") else "")


def main():
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        sys.exit("build.py: the worker is for x86-64 Linux; `make sim` runs the same simulation everywhere")
    BUILD.mkdir(parents=True, exist_ok=True)
    # The tally names it. While there is none, the worker is not what its sources say.
    stamp, commit = BUILD / "commit", simulated_commit()
    stamp.unlink(missing_ok=True)
    folders = [folder for layer in LAYERS for folder in sorted((ROOT / "Sources" / layer).iterdir()) if folder.name != "System"]
    targets = {folder.name: swift_files(folder) for folder in folders}
    targets["Wire"] |= wire_messages()
    targets = rewritten(targets) | {name: swift_files(HERE / name) for name in ["OneThread", "Worker"]}
    (BUILD / "targets.mk").write_text("".join(write_target(name, files, targets) for name, files in targets.items()))

    (BUILD / "libraries.a").unlink(missing_ok=True)
    run("ar", "qcs", "libraries.a", *(file for name in LIBRARIES for file in (RELEASE / f"{name}.build").rglob("*.o")))
    maps = [*(file for layer in LAYERS for file in ROOT.glob(f"Sources/{layer}/System/*/module.modulemap")),
            *RELEASE.glob("CNIO*.build/module.modulemap"),
            *(file for name in ["nio", "atomics"] for file in ROOT.glob(f".build/checkouts/swift-{name}/Sources/*/include/module.modulemap"))]
    resources = json.loads(subprocess.check_output(["swiftc", "-print-target-info"]))["paths"]["runtimeResourcePath"]
    run("make", f"--jobs={os.cpu_count()}", f"--file={HERE}/worker.mk", "--silent", "worker", f"TOOLCHAIN={Path(resources).parent.parent}",
        f"MODULE_MAPS={' '.join(os.path.relpath(file, BUILD) for file in maps)}")
    stamp.write_text(commit)


if __name__ == "__main__":
    main()
