"""Find out whether this process runs in the container image, or belongs to a server that `cloudgrpc serve` runs.

Both are recorded in environment variables, so that child processes inherit them.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

# Set by the image.
CONTAINER_VARIABLE = "CLOUDGRPC_CONTAINER"
CONTAINER_DATA = Path("/data")
CONTAINER_DISKS = Path("/disks")
CONTAINER_EXPORT = Path("/export")

# The file that identifies a data folder as belonging to `serve`.
STATE_FILE = "serve.json"

# Set for admin commands that keep running as root instead of switching to the service user.
STAYS_ROOT_VARIABLE = "_CLOUDGRPC_STAYS_ROOT"

_FOLDER_VARIABLE = "_CLOUDGRPC_SERVED_FOLDER"
_DEFAULT_FOLDER = "cloudgrpc-data"

# The start of a suggested command, in English or French. `gateway` and `node` are left out: they mustn't run as root.
_SUGGESTED_COMMAND = r"(^|: +|\b(?:[Rr]un|avec|par) )(?=cloudgrpc (?:admin|certs|secrets|doctor|move)\b)"


def is_container() -> bool:
    return bool(os.environ.get(CONTAINER_VARIABLE))


def served_folder() -> Path | None:
    """Return the data folder of the `serve` installation that this process belongs to. It contains the settings too."""
    folder = os.environ.get(_FOLDER_VARIABLE)
    return Path(folder) if folder else None


def has_no_systemd() -> bool:
    """Return whether advice about sudo, systemd or `setup` would be wrong here."""
    return is_container() or served_folder() is not None


def select_served_folder(data_dir: str | None, *, may_be_new: bool) -> None:
    """Set `served_folder` if `serve` uses the given or default data folder, or is about to (`may_be_new`)."""
    default = served_folder() or (CONTAINER_DATA if is_container() else _DEFAULT_FOLDER)
    folder = os.path.expanduser(data_dir or os.environ.get("CLOUDGRPC_DATA_FOLDER") or default)  # noqa: PTH111 - never raises
    if may_be_new or os.path.exists(Path(folder, STATE_FILE)):  # noqa: PTH110 - never raises
        os.environ[_FOLDER_VARIABLE] = os.path.realpath(folder)


def without_sudo(text: str) -> str:
    """Remove sudo from the commands in a message if they don't need it here. `setup` always does."""
    return re.sub(r"\bsudo (?=cloudgrpc (?!setup))", "", text) if has_no_systemd() else text


def with_sudo(text: str) -> str:
    """Add sudo to the commands in a message if this command needed it too (see setup/service_user.py)."""
    needs_sudo = "SWITCHED_TO" in os.environ or STAYS_ROOT_VARIABLE in os.environ
    return re.sub(_SUGGESTED_COMMAND, r"\1sudo ", text) if needs_sudo else text
