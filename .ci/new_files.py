"""Lists the files that the linters check: those added after a baseline commit, committed or not.

A file that existed at the baseline is exempt, also after it is moved and rewritten.
Run it in the root of the repository. Each output record is KIND, a tab, PATH and a NUL.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

# -l0 lifts the limit on the number of files that rename detection compares.
FIND_RENAMES = ("--find-renames", "--no-rename-empty", "-l0")
KIND_BY_SUFFIX = {
    ".swift": "swift",
    ".py": "python",
    ".sh": "shell",
    ".bash": "shell",
    ".js": "javascript",
    ".mjs": "javascript",
    ".c": "c",
    ".h": "c",
}


def git(*arguments: str, index: Path | None = None) -> str:
    environment = {**os.environ, "GIT_INDEX_FILE": str(index)} if index else None
    return os.fsdecode(subprocess.run(["git", *arguments], env=environment, check=True, stdout=subprocess.PIPE).stdout)


def fields(output: str) -> list[str]:
    return output.split("\0")[:-1]


def renames(*revisions: str, index: Path | None = None) -> dict[str, str]:
    """Maps old paths to new paths between two revisions, or between one revision and the working tree."""
    found = fields(git("diff", *FIND_RENAMES, "--diff-filter=R", "--name-status", "-z", *revisions, "--", index=index))
    return dict(zip(found[1::3], found[2::3], strict=True))


def follow(paths: set[str], moves: dict[str, str]) -> set[str]:
    return {moves.get(path, path) for path in paths}


def require_history(baseline: str) -> None:
    """Exits unless every commit since the baseline is present: a missing commit could hide a rename."""
    is_ancestor = subprocess.run(["git", "merge-base", "--is-ancestor", baseline, "HEAD"], capture_output=True, check=False).returncode == 0
    is_shallow = git("rev-parse", "--is-shallow-repository").strip() == "true"
    if is_shallow and (not is_ancestor or git("rev-list", "--max-parents=0", f"{baseline}..HEAD")):
        sys.exit(f"lint: this shallow clone lacks the history since commit {baseline[:7]}; run `git fetch --unshallow`")
    if not is_ancestor:
        sys.exit(f"lint: the baseline commit {baseline[:7]} is not an ancestor of HEAD, so new files cannot be identified")


def exempt_paths(baseline: str) -> set[str]:
    """The current paths of the files that existed at the baseline."""
    paths = set(fields(git("ls-tree", "-r", "--name-only", "-z", baseline)))
    removals = git("log", "--reverse", "--topo-order", "--no-renames", "--diff-filter=D", "--format=%H", f"{baseline}..HEAD")
    for commit in removals.split():
        # The diff from the baseline finds a move that was split into a copy and a later deletion.
        paths = follow(paths, renames(f"{commit}^", commit)) | set(renames(baseline, commit).values())
    paths = follow(paths, staged := renames("--cached", "HEAD"))
    with tempfile.TemporaryDirectory() as directory:
        # Rename detection only sees files in the index. A copy leaves the user's index unchanged.
        index = Path(directory, "index")
        shutil.copy2(git("rev-parse", "--git-path", "index").strip(), index)
        git("add", "--intent-to-add", "--ignore-removal", ".", index=index)
        unstaged = {staged.get(old, old): new for old, new in renames("HEAD", index=index).items()}
        return follow(paths, unstaged) | set(renames(baseline, index=index).values())


def language(path: Path) -> str | None:
    if path.suffix in KIND_BY_SUFFIX:
        return KIND_BY_SUFFIX[path.suffix]
    with path.open("rb") as file:
        first_line = file.readline(200)
    if re.match(rb"#!.*\bpython[\d.]*\b", first_line):
        return "python"
    return "shell" if re.match(rb"#!.*\b(ba|da|k)?sh\b", first_line) else None


def kind(path: Path) -> str | None:
    if path.is_symlink() or not path.is_file():
        return None
    if path.parent == Path(".github/workflows") and path.suffix in (".yml", ".yaml"):
        return "workflow"
    found = language(path)
    return "python-test" if found == "python" and path.parts[0] == "Tests" else found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("baseline")
    baseline = parser.parse_args().baseline
    require_history(baseline)
    present = set(fields(git("ls-files", "--cached", "--others", "--exclude-standard", "-z")))
    for path in sorted(present - exempt_paths(baseline)):
        if found := kind(Path(path)):
            sys.stdout.buffer.write(os.fsencode(f"{found}\t{path}\0"))


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(f"lint: `{' '.join(error.cmd)}` failed; linting needs a git clone")
