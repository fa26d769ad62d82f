"""`cloudgrpc man`: show the man page in a terminal or, when piped, print its roff source for `man -l -`."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import cloudgrpc
from cloudgrpc.cli.about.command_tree import build_tree
from cloudgrpc.cli.about.man_text import render_page

if TYPE_CHECKING:
    import argparse
    from datetime import date


def run(_load: object, args: argparse.Namespace) -> int:
    text = render_page(build_tree(args.parser, args.further), _get_build_date())
    viewer = shutil.which("man")
    if viewer and sys.stdin.isatty() and sys.stdout.isatty():
        return _show(viewer, text)
    print(text, end="")
    return 0


def _show(viewer: str, text: str) -> int:
    with tempfile.TemporaryDirectory(prefix="cloudgrpc-") as folder:
        file = Path(folder) / "cloudgrpc.1"
        file.write_text(text, encoding="utf-8")
        # Pass a path containing "/", which every version of man opens as a file. Only man-db has the -l option.
        return subprocess.run([viewer, str(file)], check=False).returncode  # noqa: S603 - the program is the system's own man


def _get_build_date() -> date:
    """Return the date when this copy of the program was built or last modified."""
    program_path = sys.executable if getattr(sys, "frozen", False) else cloudgrpc.__file__
    return datetime.fromtimestamp(Path(program_path).stat().st_mtime, UTC).date()
