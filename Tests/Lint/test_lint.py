"""Which files `.ci/lint` checks, and that a finding of each linter fails it."""

import os
import shutil
import subprocess

import pytest

from Harness.apus_process import ROOT

LINT_FILES = [".ci/lint", ".ci/lint-setup", ".ci/lint-requirements.txt", ".ci/new_files.py", ".ci/mypy.ini"]
LINT_FILES += [".ci/cache.sh", ".biome.json", ".ruff.toml", ".swift-format"]
OLD = "import os\n" + "".join(f"old_{n} = {n}\n" for n in range(40))
NEW = "VALUE = 1\n"
BAD_JAVASCRIPT = "export const {name} = misspelled;\n"
BAD_C = "int {name}(void) {{\n  int values[2] = {{0, 1}};\n  return values[2];\n}}\n"


class Repository:
    def __init__(self, path, baseline=None):
        self.path, self.baseline = path, baseline

    def git(self, *arguments):
        command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", *arguments]
        return subprocess.check_output(command, cwd=self.path, text=True).strip()

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message", "Change")
        return self.git("rev-parse", "HEAD")

    def clone(self, depth):
        path = self.path.with_name("clone")
        self.git("clone", f"--depth={depth}", self.path.as_uri(), path)
        return Repository(path, self.baseline)

    def lint(self, *arguments):
        environment = {**os.environ, "LINT_BASELINE": self.baseline}
        return subprocess.run([self.path / ".ci/lint", *arguments], env=environment, capture_output=True, text=True)

    def selected(self):
        done = self.lint("--list")
        assert done.returncode == 0, done.stderr
        return {path: kind for kind, path in (line.split("\t") for line in done.stdout.splitlines())}


@pytest.fixture
def repo(tmp_path):
    repo = Repository(tmp_path / "repo")
    (repo.path / ".ci").mkdir(parents=True)
    repo.git("init", "--initial-branch=main")
    repo.commit()
    for name in LINT_FILES:
        shutil.copy(ROOT / name, repo.path / name)
    repo.write(".gitignore", ".build/\n")
    repo.write("old.py", OLD)
    repo.write("old.js", BAD_JAVASCRIPT.format(name="old"))
    repo.write("old.c", BAD_C.format(name="old"))
    repo.baseline = repo.commit()
    return repo


def test_committed_staged_and_untracked_files_are_selected(repo):
    for name in ("committed.swift", "deleted.py", "old.py", ".build/ignored.py", "notes.md"):
        repo.write(name, NEW)
    repo.commit()
    (repo.path / "deleted.py").unlink()
    repo.write("staged.sh", "true\n")
    repo.git("add", "staged.sh")
    repo.write("Tests/ü b.py", NEW)
    status = repo.git("status", "--short")
    assert repo.selected() == {"committed.swift": "swift", "staged.sh": "shell", "Tests/ü b.py": "python-test"}
    assert repo.git("status", "--short") == status


def test_scripts_are_recognized_by_their_interpreter(repo):
    for name, interpreter in {"a": "/bin/sh -e", "b": "/usr/bin/env bash", "c": "/usr/bin/env python3", "d": "/usr/bin/fish"}.items():
        repo.write(name, f"#!{interpreter}\n")
    assert repo.selected() == {"a": "shell", "b": "shell", "c": "python"}


def test_javascript_and_c_are_recognized_by_their_suffix(repo):
    kinds = {"a.js": "javascript", "b.mjs": "javascript", "c.c": "c", "d.h": "c"}
    for name in [*kinds, "e.json"]:
        repo.write(name, NEW)
    assert repo.selected() == kinds


def test_an_old_file_stays_exempt_through_moves_and_rewrites(repo):
    for source, target in [("old.py", "first.py"), ("first.py", "second.py")]:
        repo.git("mv", source, target)
        repo.write(target, f"name = '{target}'\n")
        assert repo.selected() == {}
        repo.git("commit", "--message", "Move")
        repo.commit()
        assert repo.selected() == {}
    (repo.path / "second.py").rename(repo.path / "untracked.py")
    assert repo.selected() == {}


def test_a_copy_is_new_until_the_original_is_deleted(repo):
    repo.write("copy.py", OLD)
    repo.commit()
    assert repo.selected() == {"copy.py": "python"}
    (repo.path / "old.py").unlink()
    assert repo.selected() == {}
    repo.commit()
    repo.write("copy.py", NEW)
    assert repo.selected() == {}


def test_a_move_on_a_merged_branch_is_followed(repo):
    repo.git("switch", "--create", "side")
    repo.git("mv", "old.py", "moved.py")
    repo.commit()
    repo.write("moved.py", NEW)
    repo.commit()
    repo.git("switch", "main")
    repo.git("merge", "--no-ff", "--no-edit", "side")
    assert repo.selected() == {}


def test_a_new_file_is_selected_at_a_vacated_path_and_after_a_move(repo):
    repo.git("mv", "old.py", "moved.py")
    repo.commit()
    repo.write("old.py", NEW)
    repo.commit()
    assert repo.selected() == {"old.py": "python"}
    repo.git("mv", "old.py", "new.py")
    repo.commit()
    assert repo.selected() == {"new.py": "python"}


def test_a_shallow_clone_with_the_baseline_works(repo):
    repo.write("new.py", NEW)
    repo.commit()
    assert repo.clone(depth=2).selected() == {"new.py": "python"}


def test_a_shallow_clone_without_the_baseline_is_an_error(repo):
    repo.commit()
    done = repo.clone(depth=1).lint()
    assert done.returncode == 1 and "git fetch --unshallow" in done.stderr


def test_each_linter_reports_new_files_only(repo):
    tools = ROOT / ".build/lint"
    if not (tools / "conda/.installed").exists():
        pytest.skip("the pinned linters are not installed: run `make lint`")
    repo.write("good.js", "export const title = document.title;\n")
    repo.write("good.h", "struct point {\n  int x;\n};\n")
    done = repo.lint()
    assert done.returncode == 0, done.stdout + done.stderr
    repo.write("new.js", BAD_JAVASCRIPT.format(name="added"))
    repo.write("new.c", BAD_C.format(name="added"))
    repo.write("new.swift", "let a = 1;\n")
    repo.write("Tests/test_new.py", "import os\n")
    repo.write("tool", "#!/usr/bin/env python3\ndef untyped(a):\n    return a\n")
    repo.write("script", "#!/bin/sh\necho $1\n")
    repo.write(".github/workflows/new.yml", "on: push\n")
    done = repo.lint()
    assert done.returncode == 1 and "lint: failed: swift-format ruff mypy shellcheck actionlint biome cppcheck" in done.stderr
    output = done.stdout + done.stderr
    findings = ["DoNotUseSemicolons", "F401", "no-untyped-def", "SC2086", '"jobs" section is missing']
    for finding in [*findings, "noUndeclaredVariables", "arrayIndexOutOfBounds"]:
        assert finding in output
    assert not [name for name in ("old.py", "old.js", "old.c") if name in output]
