"""Refresh the sample output in the manual by running its commands on a temporary cluster.

To add a sample, record it here under a new name, and put `MARKER` on the line before a `text` block. Blocks without a
marker were pasted from a real run, mostly because they need a booted machine (see tests/setup/test_manual_steps.py).
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from contextlib import closing
from textwrap import indent
from typing import TYPE_CHECKING

from screenshots.demo import MB, PAYING_PHONE
from support.clients.shell_user import ShellUser
from support.clusters.cluster import LocalCluster
from support.clusters.settings import LOGGED, UNHURRIED
from support.docs.manual import PATHS
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from pathlib import Path

MARKER = "<!-- {name}: made by scripts/pictures.py -->"
MARKED_BLOCK = re.compile(
    rf"^(?P<opening>(?P<margin> *){MARKER.format(name='(?P<name>[a-z-]+)')}\n *```text\n).*?(?=^ *```$)",
    re.MULTILINE | re.DOTALL,
)
PHOTO_COUNT = 12
TIMEOUT_S = 120


def run(user: ShellUser, command: str) -> str:
    """Run a `cloudgrpc` command that must succeed, and return its output.

    The user's folder stands in for the root folder, so that the output shows the same paths as the manual.
    """
    args = [f"{user.folder}{arg}" if arg.startswith("/mnt/") else arg for arg in shlex.split(command)]
    if args[0] not in {"shell", "pay"}:
        args[1:1] = ["--data-dir", str(user.cluster.data)]
    result = subprocess.run(
        # Unbuffered output keeps stdout and stderr in the order that a terminal would show them.
        [sys.executable, "-u", "-m", "cloudgrpc", *args],
        cwd=user.folder,
        env=user.environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    if result.returncode:
        raise RuntimeError(f"cloudgrpc {command} failed:\n{result.stdout}")
    return result.stdout.replace(str(user.folder), "")


def trim(output: str, *, head: int, tail: int = 0) -> str:
    """Replace all but the first `head` and last `tail` lines with an ellipsis."""
    lines = output.splitlines(keepends=True)
    return "".join([*lines[:head], "…\n", *lines[len(lines) - tail :]])


def record_tutorial(alice: ShellUser) -> dict[str, str]:
    alice.use_session(alice.cluster.enroll("alice@example.org", "Alice Ndi"))
    run(alice, "shell mkdir /docs")
    for content in (b"a first line\n", b"a first line\none more line\n"):
        alice.write("notes.md", content)
        run(alice, "shell upload notes.md --to /docs")
    return {
        "versions": run(alice, "shell versions /docs/notes.md"),
        "buy": trim(run(alice, f"pay buy --tier starter --phone {PAYING_PHONE} --yes"), head=7),
    }


def record_admin_guides(admin: ShellUser) -> dict[str, str]:
    admin.cluster.enroll("anna@example.org", "Anna Ndi")
    for number in range(PHOTO_COUNT):
        admin.write(f"mnt/old/Photos/IMG_{number}.jpg", os.urandom(2 * MB))
    admin.write("mnt/old/Photos/Thumbs.db", b"thumbnails")
    (admin.folder / "mnt/usb").mkdir()
    return {
        "import": trim(run(admin, "admin import /mnt/old/Photos --to anna@example.org --yes"), head=3, tail=2),
        "export": trim(run(admin, "export /mnt/usb/drive --yes"), head=4, tail=2),
        "backup": trim(run(admin, "admin backup drive.backup"), head=1),
        "check": run(admin, "admin check"),
        "drain": run(admin, "admin node drain node3 --wait --yes") + run(admin, "admin node remove node3 --yes"),
    }


def record(folder: Path) -> dict[str, str]:
    """Return each sample's output by name. The temporary cluster stores its data in `folder`."""
    with SandboxServer() as campay:
        cluster = LocalCluster(folder / "cluster", capacity_gb=500, **LOGGED, **UNHURRIED, **campay.variables())
        with closing(cluster):
            user = ShellUser(cluster.start(), folder)
            return record_tutorial(user) | record_admin_guides(user)


def fill_blocks(page: str, samples: dict[str, str]) -> str:
    return MARKED_BLOCK.sub(lambda block: block["opening"] + indent(samples[block["name"]], block["margin"]), page)


def refresh(folder: Path) -> None:
    samples = record(folder)
    for path in PATHS:
        page = path.read_text(encoding="utf-8")
        if (refreshed := fill_blocks(page, samples)) != page:
            path.write_text(refreshed, encoding="utf-8")
            print(path)
