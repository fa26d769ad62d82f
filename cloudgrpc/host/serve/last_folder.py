"""Remember which data folders this user has served, outside those folders.

The default folder depends on the working directory, and a folder on an unmounted disk looks like a new one.
"""

from __future__ import annotations

import hashlib
import os
import shlex
import sys
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base import deployment
from cloudgrpc.common.language import tr
from cloudgrpc.common.system import files
from cloudgrpc.common.trust import private_files
from cloudgrpc.errors import CloudError
from cloudgrpc.host.serve import clone_folder

if TYPE_CHECKING:
    from collections.abc import Sequence

RECORD_FILE = "last-data-folder"
# Contains a file for each data folder, with its path and those of its disks, separated by null bytes.
USED_FOLDERS = "data-folders"


def remember(data_folder: Path, disk_folders: Sequence[str] = ()) -> None:
    if deployment.is_container():
        return
    # A service's user may not have a home folder.
    with suppress(CloudError, OSError):
        files.config_folder().mkdir(mode=0o700, parents=True, exist_ok=True)
        private_files.write(files.config_folder() / RECORD_FILE, os.fsencode(data_folder))
        record = _get_record_path(data_folder)
        record.parent.mkdir(mode=0o700, exist_ok=True)
        private_files.write(record, b"\0".join(map(os.fsencode, [str(data_folder), *disk_folders])))


def find_record(data_folder: Path) -> Path | None:
    """Return the file that shows that this folder has had a server, if there is one."""
    with suppress(CloudError, OSError):
        record = _get_record_path(data_folder)
        return record if record.exists() else None
    return None


def list_disks(record: Path) -> list[str]:
    """Return the disks that a record's server last started with."""
    with suppress(OSError):
        return [os.fsdecode(path) for path in record.read_bytes().split(b"\0")[1:]]
    return []


def _get_record_path(data_folder: Path) -> Path:
    return files.config_folder() / USED_FOLDERS / hashlib.sha256(os.fsencode(data_folder)).hexdigest()[:12]


def find_other(data_folder: Path) -> Path | None:
    """Return the last data folder, unless it's this one. It may no longer exist."""
    try:
        last = Path(os.fsdecode((files.config_folder() / RECORD_FILE).read_bytes()))
    except CloudError, OSError:
        return None
    return last if last.is_absolute() and last != data_folder else None


def report_if_elsewhere() -> None:
    """Name the last data folder if the working directory has no server. `doctor` would find no problems there."""
    folder = deployment.get_serve_folder() or Path(deployment.DEFAULT_FOLDER)
    has_own_settings = any(os.access(path, os.F_OK) for path in (folder, Path("config.toml"), deployment.SETUP_RECORDS))
    if os.environ.get("CLOUDGRPC_DATA_FOLDER") or deployment.is_container():
        return
    # Our source tree has a sample config.toml, and `git clean` deletes the link to a server that was started there.
    last = clone_folder.find_outside(Path(os.path.realpath(folder))) if has_own_settings else find_other(folder)
    if last and os.access(last / deployment.STATE_FILE, os.F_OK):
        option = shlex.join(["--data-dir", str(last)])
        message = tr("There's no server in this folder. To use the one you last started, add: {option}", option=option)
        print(message, file=sys.stderr)


def describe(data_folder: Path) -> str:
    """Ask whether this is the right data folder, and say how to choose another."""
    question = tr("Is {folder} the right data folder?", folder=data_folder)
    if deployment.is_container():
        advice = tr("Check which folder your Compose file mounts there.")
    elif last := find_other(data_folder):
        installation = deployment.detect_installation()._replace(flags=("--data-dir", str(last)))
        command = installation.format_command("serve")
        advice = tr("You last used {folder}. To start that server, run:  {command}", folder=last, command=command)
    else:
        advice = tr("If not, choose another with --data-dir.")
    return f"{question} {advice}"
