"""Check that the lock files pin every package with digests, match pyproject.toml, and don't name a package index."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tomllib
from importlib.metadata import requires
from pathlib import Path

import pytest
from packaging.markers import default_environment
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).resolve().parents[2]
FLAVOURS = ("run", "build", "dev")
SYSTEMS = (
    "x86_64-apple-darwin",
    "aarch64-apple-darwin",
    "x86_64-manylinux_2_28",
    "aarch64-manylinux_2_28",
    "x86_64-pc-windows-msvc",
)
OLDEST_MACOS = "13.0"


def read_lock_file(flavour: str) -> dict[str, list[str]]:
    """Return each package's digests, keyed by its name, version and environment markers."""
    text = (ROOT / "scripts" / "locks" / f"{flavour}.txt").read_text(encoding="utf-8")
    entries = re.findall(r"^([\w.-]+==.*?)(?: \\)?\n((?:    --hash=.*\n)*)", text, re.MULTILINE)
    return {name: re.findall(r"sha256:([0-9a-f]{64})", digests) for name, digests in entries}


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_lock_file_pins_every_package_with_digests_and_names_no_index(flavour: str) -> None:
    text = (ROOT / "scripts" / "locks" / f"{flavour}.txt").read_text(encoding="utf-8")
    packages = read_lock_file(flavour)
    assert len(packages) > 30
    assert [name for name, digests in packages.items() if not digests] == []
    assert not re.search(r"://|--index|--find-links|--extra-index|--trusted", text)


def test_package_pins_match_across_lock_files() -> None:
    run, build, dev = (read_lock_file(flavour) for flavour in FLAVOURS)
    assert run.items() <= build.items() <= dev.items()


@pytest.mark.parametrize("flavour", FLAVOURS)
def test_lock_file_includes_every_dependency(flavour: str) -> None:
    """pip installs only what the lock file lists, so the list must be complete.

    `pip check` ignores the requirements of extras.
    """
    machine = {**default_environment(), "extra": ""}
    pinned = [Requirement(entry) for entry in read_lock_file(flavour)]
    versions = {
        package.name: package.specifier for package in pinned if not package.marker or package.marker.evaluate(machine)
    }
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = FLAVOURS[1 : FLAVOURS.index(flavour) + 1]
    pending = [
        *project["dependencies"],
        *(package for extra in extras for package in project["optional-dependencies"][extra]),
    ]
    seen = set()
    while pending:
        requirement = Requirement(pending.pop())
        name = canonicalize_name(requirement.name)
        if (requirement.marker and not requirement.marker.evaluate(machine)) or str(requirement) in seen:
            continue
        seen.add(str(requirement))
        assert name in versions, f"{requirement} is not in {flavour}.txt"
        (version,) = versions[name]
        assert requirement.specifier.contains(version.version, prereleases=True), f"{requirement}, not {version}"
        pending += [
            package
            for extra in ("", *requirement.extras)
            for package in get_requirements(name, machine | {"extra": extra})
        ]


@pytest.mark.slow
@pytest.mark.parametrize("system", SYSTEMS)
def test_every_package_has_a_wheel_for_every_system(system: str, tmp_path: Path) -> None:
    """Without a wheel, pip needs a compiler.

    Only the largest lock file is checked, because it includes the others. This test queries the package index.
    """
    command = [Path(sys.executable).with_name("uv"), "pip", "install", "--dry-run", "--quiet", "--target", tmp_path]
    command += ["--no-deps", "--only-binary", ":all:", "--python-platform", system]
    command += ["--requirement", ROOT / "scripts" / "locks" / "dev.txt"]
    command += ["--default-index", os.environ["PIP_INDEX_URL"]] if os.environ.get("PIP_INDEX_URL") else []
    environment = {**os.environ, "MACOSX_DEPLOYMENT_TARGET": OLDEST_MACOS}
    result = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr


def get_requirements(name: str, machine: dict[str, str]) -> list[str]:
    declared = [Requirement(requirement) for requirement in requires(name) or []]
    applicable = [
        requirement for requirement in declared if not requirement.marker or requirement.marker.evaluate(machine)
    ]
    for requirement in applicable:
        requirement.marker = None
    return [str(requirement) for requirement in applicable]


def test_lock_check_reports_outdated_lock_file(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    project = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    for pyproject, exit_code in ((project, 0), (project.replace('"pytest>=9', '"pytest>=8'), 1)):
        (tmp_path / "pyproject.toml").write_text(pyproject)
        result = subprocess.run(
            [sys.executable, tmp_path / "scripts" / "lock.py", "--check"], capture_output=True, text=True, check=False
        )
        assert result.returncode == exit_code, result.stderr
    assert result.stdout == ("out of sync with pyproject.toml: dev.txt; run: python3 scripts/lock.py\n")
