"""Provide the commit and licences for this build.

An executable can't work these out itself, because it contains neither git nor the package metadata. Instead, the build
runs this module and includes its output in the executable as cloudgrpc/cli/about/bundle.json:

    python -m cloudgrpc.cli.about.bundle [--without-x265] > FILE
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import msgspec
from msgspec import Struct

from cloudgrpc.cli.about.licences import CHECKOUT, Licence, find_runtime_packages, gather, without_x265

FILE = Path(__file__).with_name("bundle.json")
GIT_TIMEOUT_S = 5.0


class BuildInfo(Struct, frozen=True):
    """Information recorded at build time.

    `commit` is "" if unknown, and ends with "+" if there were uncommitted changes.
    """

    commit: str
    licences: list[Licence]


def load_build_info(*, needs_licences: bool) -> BuildInfo:
    """Return the information recorded for this build or, in a checkout, its current state.

    Without `needs_licences`, a checkout only lists its packages' versions, because finding their licences is slow.
    """
    if FILE.is_file():
        return msgspec.json.decode(FILE.read_bytes(), type=BuildInfo)
    if getattr(sys, "frozen", False):
        # This executable was built without bundle.json.
        return BuildInfo("", [])
    if needs_licences:
        return from_checkout()
    return BuildInfo(_get_commit(), [Licence(each.name, each.version, "", "") for each in find_runtime_packages()])


def from_checkout() -> BuildInfo:
    return BuildInfo(_get_commit(), gather())


def _get_commit() -> str:
    if not (CHECKOUT / ".git").exists():
        return ""
    try:
        commit = _run_git("rev-parse", "--short=12", "HEAD")
        return f"{commit}+" if _run_git("status", "--porcelain", "--untracked-files=no") else commit
    except OSError, subprocess.SubprocessError:
        return ""


def _run_git(*words: str) -> str:
    command = ["git", "-C", str(CHECKOUT), *words]
    result = subprocess.run(command, capture_output=True, text=True, check=True, timeout=GIT_TIMEOUT_S)  # noqa: S603 - all arguments are constants
    return result.stdout.strip()


if __name__ == "__main__":
    recorded = from_checkout()
    if "--without-x265" in sys.argv:
        recorded = BuildInfo(recorded.commit, without_x265(recorded.licences))
    sys.stdout.buffer.write(msgspec.json.format(msgspec.json.encode(recorded)) + b"\n")
