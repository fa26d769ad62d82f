"""Keep a new server's data folder out of our own source tree, where `git clean` would delete its keys."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path

from cloudgrpc.base import deployment
from cloudgrpc.common.language import tr
from cloudgrpc.errors import ServeFailed

SOURCE_TREE = Path(__file__).resolve().parents[3]


def find_outside(default_folder: Path) -> Path | None:
    """Return the folder that stands in for a default one that's missing from the source tree. It may not exist."""
    is_in_clone = (SOURCE_TREE / "scripts" / "run.py").is_file() and default_folder.is_relative_to(SOURCE_TREE)
    if not is_in_clone or os.path.lexists(default_folder):
        return None
    data_home = Path(os.environ.get("XDG_DATA_HOME") or os.path.expanduser("~/.local/share"))  # noqa: PTH111 - never raises
    # The name depends only on the default folder, so that it can be found again without the symlink.
    digest = hashlib.sha256(os.fsencode(default_folder)).hexdigest()[:8]
    return (data_home / "cloudgrpc" / f"server-{digest}").resolve()


def choose_outside(default_folder: Path) -> Path | None:
    """Return the folder for a new server to use instead of the default one, or None.

    Raises: ServeFailed if that folder already has a server, whose symlink must have been deleted.
    """
    folder = find_outside(default_folder)
    if folder and folder.is_dir() and any(folder.iterdir()):
        installation = deployment.detect_installation()._replace(flags=("--data-dir", str(folder)))
        raise ServeFailed(
            reason=tr(
                "the server you started here is stored in {folder}, but the link to that folder is missing; run "
                "`{command}` to start that server, or choose another folder with --data-dir",
                folder=folder,
                command=installation.format_command("serve"),
            )
        )
    return folder
