"""The steps of a release that need no build. Scripts that record their arguments replace the programs that publish."""

import json
import shutil
from pathlib import Path

import pytest

from Harness.apus_process import ROOT
from installation import PLAIN_ENVIRONMENT, VERSION, build_environment, make, run

HELM = shutil.which(ROOT / ".build/helm/bin/helm") or shutil.which("helm")
REGISTRY = "registry.invalid/team"


def script(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return path


class Release:
    """A copy of what the steps read, with the files of two architectures."""

    def __init__(self, path):
        self.path, self.dist, self.record = path, path / ".build/dist", path / "record"
        for name in ("Packaging", "Sources/Tools/BuildInfo"):
            shutil.copytree(ROOT / name, path / name)
        for name in ("Makefile", "CHANGELOG.md"):
            shutil.copy(ROOT / name, path)
        self.record.touch()
        for name in ("docker", "helm"):
            script(path / name, f'echo {name} "$@" >>record')
        script(path / "gh", 'echo gh "$@" >>record; cat >notes')
        self.dist.mkdir(parents=True)
        self.files = [f"apus-chart-{VERSION}.tgz", *(f"apus-images-{VERSION}-linux-{each}.tar.gz" for each in ("amd64", "arm64"))]
        for name in self.files:
            (self.dist / name).write_text(name)
        self.make("release-checksums")

    def make(self, *arguments, **options):
        return run("make", *arguments, cwd=self.path, env={"PATH": f"{self.path}:{PLAIN_ENVIRONMENT['PATH']}"}, **options)

    def calls(self):
        return self.record.read_text().splitlines()


@pytest.fixture
def release(tmp_path):
    return Release(tmp_path)


def test_a_release_build_has_exact_versions(tmp_path):
    shutil.copy(ROOT / "Package.swift", tmp_path)
    done = run("swift", "package", "dump-package", cwd=tmp_path, env=build_environment() | {"APUS_BUILD": "release"}, timeout=280)
    kinds = [list(each["sourceControl"][0]["requirement"]) for each in json.loads(done.stdout)["dependencies"]]
    assert len(kinds) >= 12 and all(kind == ["exact"] for kind in kinds)


def test_the_tag_of_the_version_passes():
    make("release-tag", f"TAG=v{VERSION}")


@pytest.mark.parametrize("tag", ["", VERSION, "v0.0.1", f"v{VERSION}-rc1"])
def test_another_tag_fails(tag):
    assert f"needs v{VERSION}" in make("release-tag", f"TAG={tag}", status=2).stderr


def test_a_version_without_a_changelog_section_fails():
    assert "no section for 0.0.1" in make("release-tag", "TAG=v0.0.1", "VERSION=0.0.1", status=2).stderr


def test_a_binary_of_another_version_is_not_packed(tmp_path):
    stale = script(tmp_path / "apus", "echo '0.0.1 (commit abc)'")
    done = make("release-packages", f"BROKER_BINARY={stale}", f"DIST={tmp_path}/dist", status=2)
    assert f"the binary is 0.0.1 (commit abc), but the source is {VERSION}" in done.stderr
    assert not (tmp_path / "dist").exists()


@pytest.mark.skipif(not HELM, reason="helm is not installed")
@pytest.mark.parametrize(("registry", "repository"), [(REGISTRY, f"{REGISTRY}/apus"), ("", "localhost/apus")])
def test_the_chart_names_the_released_image(tmp_path, registry, repository):
    make("release-chart", f"DIST={tmp_path}", f"REGISTRY={registry}", f"PATH={Path(HELM).parent}:{PLAIN_ENVIRONMENT['PATH']}")
    assert f'image: "{repository}:{VERSION}"' in run(HELM, "template", tmp_path / f"apus-chart-{VERSION}.tgz").stdout


def test_each_image_is_pushed_for_both_architectures(release):
    release.make("release-push", f"REGISTRY={REGISTRY}")
    for image in ("apus", "apus-kafka", "apus-bed"):
        name = f"{REGISTRY}/{image}:{VERSION}"
        expected = []
        for architecture in ("amd64", "arm64"):
            expected += [
                f"docker load --quiet --input .build/dist/apus-images-{VERSION}-linux-{architecture}.tar.gz",
                f"docker tag {image}:{VERSION} {name}-{architecture}",
                f"docker push --quiet {name}-{architecture}",
            ]
        expected += [f"docker buildx imagetools create --tag {name} {name}-amd64 {name}-arm64"]
        assert [call for call in release.calls() if call in expected] == expected
    assert release.calls()[-1] == f"helm push .build/dist/apus-chart-{VERSION}.tgz oci://{REGISTRY}/charts"


def test_the_release_has_every_file_and_its_section_of_the_changelog(release):
    release.make("release-publish", f"TAG=v{VERSION}")
    [call] = release.calls()
    assert call.startswith(f"gh release create v{VERSION} ")
    assert [Path(word).name for word in call.split() if word.startswith(".build/dist/")] == [*release.files, "SHA256SUMS"]
    section = (ROOT / "CHANGELOG.md").read_text().split(f"\n## {VERSION}\n")[1].split("\n## ")[0]
    assert (release.path / "notes").read_text().strip() == section.strip()


def test_nothing_is_published_without_a_registry_with_a_wrong_tag_or_with_a_damaged_file(release):
    assert "set REGISTRY" in release.make("release-push", status=2).stderr
    assert "needs v" in release.make("release-publish", "TAG=v0.0.1", status=2).stderr
    (release.dist / release.files[0]).write_text("damaged")
    for target in ("release-push", "release-publish"):
        assert "FAILED" in release.make(target, f"TAG=v{VERSION}", f"REGISTRY={REGISTRY}", status=2).stdout
    assert release.calls() == []
