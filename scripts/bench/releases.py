"""Unpack an earlier commit to benchmark against, and give each checkout only the settings it supports.

CloudGrpc won't start with an unknown setting, and the test clusters use the newest settings.
"""

from __future__ import annotations

import subprocess
import sys
import tomllib
from functools import cache
from typing import TYPE_CHECKING

import environment

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

# A script that runs in the checkout and prints each of its settings as section_key.
PRINT_SETTINGS = """
from cloudgrpc.config import Config

defaults = Config()
for section in defaults.__struct_fields__:
    for key in getattr(defaults, section).__struct_fields__:
        print(f"{section}_{key}")
"""


def has_commit(commit: str) -> bool:
    return _has_object(f"{commit}^{{commit}}")


def has_role_folders(commit: str) -> bool:
    return _has_object(f"{commit}:cloudgrpc/gateway")


def _has_object(name: str) -> bool:
    command = ["git", "-C", str(environment.ROOT), "cat-file", "-e", "--end-of-options", name]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def unpack(commit: str, folder: Path) -> None:
    """Extract a commit's files into a new folder. Raises: CalledProcessError."""
    archive = subprocess.check_output(["git", "-C", str(environment.ROOT), "archive", "--end-of-options", commit])
    folder.mkdir()
    subprocess.run(["tar", "-x"], input=archive, cwd=folder, check=True)


def read_version(checkout: Path) -> tuple[int, ...]:
    """Return the checkout's major and minor version numbers."""
    project = tomllib.loads((checkout / "pyproject.toml").read_text())["project"]
    major, minor, *_ = project["version"].split(".")
    return int(major), int(minor)


def can_run_several_gateways(checkout: Path) -> bool:
    """Return whether the checkout can run several gateway processes on one server."""
    return "gateway_processes" in _setting_names(checkout)


def filter_known_settings(checkout: Path, settings: Mapping[str, object]) -> dict[str, object]:
    """Filter `settings` down to those that the checkout supports."""
    names = _setting_names(checkout)
    return {name: value for name, value in settings.items() if name in names}


@cache
def _setting_names(checkout: Path) -> frozenset[str]:
    env = {"PYTHONPATH": str(checkout)}
    output = subprocess.check_output([sys.executable, "-c", PRINT_SETTINGS], cwd=checkout, env=env, text=True)
    return frozenset(output.split())
