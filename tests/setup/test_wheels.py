"""Test wheel installs on remote nodes that have no matching executable: locked packages only, and no 32-bit systems."""

from __future__ import annotations

import hashlib
import os
import sys
import sysconfig
import zipfile
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import SetupFailed
from cloudgrpc.gateway.process import offered_release
from cloudgrpc.host.serve import settings
from cloudgrpc.host.setup.releases import LOCK_FILE, Releases
from support.processes.program import ROOT, run_to_end

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

PYTHON_VERSION = sysconfig.get_python_version()
FAKE_32_BIT = "import sys; sys.maxsize = 2**31 - 1"


def build_wheel(
    folder: Path, name: str, version: str, files: dict[str, str], requires: str = "", python: str = PYTHON_VERSION
) -> Path:
    info = f"{name}-{version}.dist-info"
    requirement = f"Requires-Python: >={python}\n" + (f"Requires-Dist: {requires}\n" if requires else "")
    members = {
        **files,
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n{requirement}",
        f"{info}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{info}/RECORD": "",
    }
    path = folder / f"{name}-{version}-py3-none-any.whl"
    with zipfile.ZipFile(path, "w") as archive:
        for member, text in members.items():
            archive.writestr(member, text)
    return path


def put_on_path(folder: Path, name: str, script: str, monkeypatch: pytest.MonkeyPatch) -> None:
    (folder / name).write_text(f"#!/bin/sh\n{script}\n")
    (folder / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(folder), prepend=os.pathsep)


@pytest.fixture
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A wheel whose lock file pins a package to 1.0. pip's only index is a folder with versions 1.0 and 1.1."""
    put_on_path(tmp_path, "python3", "exit 1", monkeypatch)  # stands for the system's older Python
    put_on_path(tmp_path, f"python{PYTHON_VERSION}", f'exec {sys.executable} "$@"', monkeypatch)
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    tested = build_wheel(tmp_path, "parser", "1.0", {})
    build_wheel(tmp_path, "parser", "1.1", {})
    lock = f"parser==1.0 --hash=sha256:{hashlib.sha256(tested.read_bytes()).hexdigest()}\n"
    return build_wheel(tmp_path, "cloudgrpc", "9.0", {LOCK_FILE: lock}, requires="parser>=1")


def test_packaged_lock_file_matches_tested_lock_file() -> None:
    assert (ROOT / LOCK_FILE).read_bytes() == (ROOT / "scripts/locks/run.txt").read_bytes()


def test_lock_file_stays_where_installed_releases_look_for_it() -> None:
    """A release rejects a newer wheel unless it has this file."""
    assert (ROOT / "cloudgrpc/host/setup/files/packages.txt").is_file()


@pytest.mark.lengthy
def test_wheel_install_uses_locked_version_even_if_newer_exists(release: Path, tmp_path: Path) -> None:
    folder = Releases(tmp_path / "opt").add(release)
    installed = {path.stem for path in folder.glob("venv/lib/*/site-packages/*.dist-info")}
    assert {"cloudgrpc-9.0", "parser-1.0"} <= installed


@pytest.mark.lengthy
def test_wheel_install_rejects_package_with_wrong_hash(release: Path, tmp_path: Path) -> None:
    build_wheel(tmp_path, "parser", "1.0", {"changed.py": ""})
    with pytest.raises(SetupFailed, match="Expected sha256"):
        Releases(tmp_path / "opt").add(release)


def test_wheel_install_rejects_32_bit_python(release: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    put_on_path(tmp_path, f"python{PYTHON_VERSION}", f'exec {sys.executable} -c "{FAKE_32_BIT}; $3"', monkeypatch)
    with pytest.raises(SetupFailed, match="needs a 64-bit system"):
        Releases(tmp_path / "opt").add(release)
    assert list(tmp_path.glob("opt/releases/*")) == []


def test_wheel_install_names_missing_python_and_changes_nothing(tmp_path: Path) -> None:
    wheel = build_wheel(tmp_path, "cloudgrpc", "9.0", {LOCK_FILE: ""}, python="3.99")
    with pytest.raises(SetupFailed, match=r"needs Python 3\.99 or newer"):
        Releases(tmp_path / "opt").add(wheel)
    assert list(tmp_path.glob("opt/releases/*")) == []


@pytest.mark.parametrize("is_editable", [False, True], ids=["regular", "editable"])
def test_gateway_installed_by_pip_offers_itself_as_a_wheel(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_editable: bool
) -> None:
    # Use the package's real file names, so that this fails if the file that the gateway looks for is moved.
    sources = [path.relative_to(ROOT).as_posix() for path in (ROOT / "cloudgrpc").rglob("*.py")]
    names = ["__editable__.cloudgrpc.pth"] if is_editable else sources
    site = tmp_path / "site-packages"
    with zipfile.ZipFile(build_wheel(tmp_path, "cloudgrpc", "9.0", dict.fromkeys(names, ""))) as wheel:
        wheel.extractall(site)
        (site / "cloudgrpc-9.0.dist-info/RECORD").write_text("".join(f"{name},,\n" for name in wheel.namelist()))
    monkeypatch.setattr(offered_release, "PACKAGE", site / "cloudgrpc")
    monkeypatch.setattr(offered_release, "INSTALLED", tmp_path / "offered")
    offered = offered_release.files(settings.load(tmp_path))
    assert [path.suffix for path in offered] == ([] if is_editable else [".whl"])


def test_join_command_rejects_32_bit_system_on_64_bit_kernel(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    put_on_path(tmp_path, "uname", "echo aarch64", monkeypatch)
    put_on_path(tmp_path, "getconf", "echo 32", monkeypatch)
    result = run_to_end(["sh", str(ROOT / "cloudgrpc/host/setup/files/box.sh"), "--fetch"], cwd=tmp_path, text=True)
    assert result.returncode == 1
    assert result.stderr.startswith("error: CloudGrpc needs a 64-bit system, but this one is 32-bit.")
    assert not (tmp_path / "unpacked").exists()


def test_run_script_rejects_32_bit_python() -> None:
    program = f"{FAKE_32_BIT}; import run; run.main(['--version'])"
    result = run_to_end([sys.executable, "-c", program], cwd=ROOT / "scripts", text=True)
    assert result.returncode == 1
    assert result.stderr.startswith("error: CloudGrpc needs a 64-bit system and Python")
