"""Test the program as installed by pip, without a checkout and with the newest packages that pyproject.toml allows."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit
from support.processes.program import ROOT, package_index_environment
from support.releases.executable import copy_checkout

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.executable


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Install the program, delete its source, and return the path of the `cloudgrpc` command."""
    folder = tmp_path_factory.mktemp("installed")
    source, venv = folder / "source", folder / "venv"
    copy_checkout(source)
    subprocess.run([sys.executable, "-m", "venv", str(venv)], check=True)
    # -I makes pip ignore our PYTHONPATH, which contains the checkout.
    pip = [str(venv / "bin" / "python"), "-I", "-m", "pip", "install", "--quiet", str(source)]
    subprocess.run(pip, env=package_index_environment(), check=True)
    shutil.rmtree(source)
    return venv / "bin" / "cloudgrpc"


def run(program: Path, folder: Path, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [program, *words],
        cwd=folder,
        env={"PATH": os.defpath, "HOME": str(folder)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )


@pytest.mark.timeout(1200)  # includes the installation time
def test_self_test_passes_in_empty_folder(program: Path, tmp_path: Path) -> None:
    result = run(program, tmp_path, "demo-cluster", "--self-test")
    assert result.returncode == Exit.OK, result.stdout + result.stderr
    assert "verified every byte again with" in result.stdout


def test_invalid_setting_error_suggests_config_command(program: Path, tmp_path: Path) -> None:
    (tmp_path / "config.toml").write_text("[gateway]\nprot = 1\n")
    rejected = run(program, tmp_path, "gateway")
    assert rejected.returncode == Exit.USAGE
    assert rejected.stderr.endswith("run: cloudgrpc config\n")
    assert run(program, tmp_path, "config").stdout == (ROOT / "config.toml").read_text(encoding="utf-8")


def test_installed_package_includes_licences(program: Path, tmp_path: Path) -> None:
    result = run(program, tmp_path, "version", "--licences")
    assert result.returncode == Exit.OK, result.stderr
    assert (ROOT / "LICENSE").read_text(encoding="utf-8").strip() in result.stdout


def test_installed_package_includes_french_translations(program: Path, tmp_path: Path) -> None:
    assert "par défaut" in run(program, tmp_path, "setup", "--language", "fr", "--help").stdout
