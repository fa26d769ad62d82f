"""Find out how the server was installed, and write the commands that its admin has to type.

The container and the data folder of `serve` are recorded in environment variables, so that child processes inherit
them.
"""

from __future__ import annotations

import os
import shlex
import shutil
import sys
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

# Set by the image.
CONTAINER_VARIABLE = "CLOUDGRPC_CONTAINER"
CONTAINER_DATA = Path("/data")
CONTAINER_DISKS = Path("/disks")
CONTAINER_EXPORT = Path("/export")

# The file that identifies a data folder as belonging to `serve`.
STATE_FILE = "serve.json"
# Locked for as long as `serve` is running. It stays behind, so it still identifies a folder that has lost `STATE_FILE`.
RUNNING_LOCK = "serve.lock"

# Set for admin commands that keep running as root instead of switching to the service user.
STAYS_ROOT_VARIABLE = "_CLOUDGRPC_STAYS_ROOT"

# The folder in which `setup` records what it has installed.
SETUP_RECORDS = Path("/etc/cloudgrpc/setup")

# The roles that manage the systemd services. They always need root.
SETUP_ROLES = ("setup", "upgrade", "uninstall", "move")
# The roles that work on an existing server. Others, such as `node` and `shell`, are typed the same way everywhere.
SERVER_ROLES = ("admin", "certs", "config", "doctor", "export", "secrets", "serve")

_PROGRAM_VARIABLE = "_CLOUDGRPC_PROGRAM"
_FOLDER_VARIABLE = "_CLOUDGRPC_SERVED_FOLDER"
DEFAULT_FOLDER = "cloudgrpc-data"


class InstallationKind(StrEnum):
    # Installed by `setup`.
    SYSTEMD = "systemd"
    SERVE = "serve"
    CONTAINER = "container"
    # A container that runs only a gateway or a node, without `serve`.
    CLUSTER = "cluster"
    BY_HAND = "by_hand"


class Installation(NamedTuple):
    """How a server was installed. `program` is typed before a command's role, and `flags` after it."""

    kind: InstallationKind
    program: str = "cloudgrpc"
    flags: tuple[str, ...] = ()
    # What to type before any program so that it can access the server's files.
    prefix: str = ""

    def format_command(self, words: str, *values: object) -> str:
        """Return the line to type. `words` start with the role and are used as they are. `values` are quoted."""
        role, _, arguments = words.partition(" ")
        if role in SERVER_ROLES:
            # With a data folder, an export from disks would use its keys instead of asking for the recovery code.
            exports_disks = role == "export" and "--from" in arguments.split()
            # `config` only prints the sample settings, so it takes no data folder.
            flags = () if role == "config" or exports_disks else self.flags
            start = f"{self.prefix}{self.program} {shlex.join([role, *flags])}"
        else:
            start = f"sudo cloudgrpc {role}" if role in SETUP_ROLES else f"cloudgrpc {role}"
        return " ".join(filter(None, [start, arguments, shlex.join(map(str, values))]))


BY_HAND = Installation(InstallationKind.BY_HAND)


def detect_installation() -> Installation:
    """Return the installation that this process belongs to."""
    folder = get_serve_folder()
    if is_container():
        # Under Kubernetes, we don't know how the admin reaches the pod, so commands are for a shell inside it.
        if "KUBERNETES_SERVICE_HOST" in os.environ:
            return Installation(InstallationKind.SERVE if folder else InstallationKind.CLUSTER)
        if folder:
            return Installation(InstallationKind.CONTAINER, prefix="docker compose exec cloudgrpc ")
        return Installation(InstallationKind.CLUSTER, prefix="docker compose exec gateway ")
    if folder:
        program = os.environ.get(_PROGRAM_VARIABLE, "cloudgrpc")
        return Installation(InstallationKind.SERVE, program, ("--data-dir", str(folder)))
    used_sudo = "SWITCHED_TO" in os.environ or STAYS_ROOT_VARIABLE in os.environ
    is_setup_role = any(role in SETUP_ROLES for role in sys.argv[1:2])
    if used_sudo or is_setup_role or os.access(SETUP_RECORDS, os.F_OK):
        return Installation(InstallationKind.SYSTEMD, prefix="sudo ")
    return BY_HAND


def format_command(words: str, *values: object) -> str:
    """Return the line to type on this installation. Call this at the point of use, never at import time."""
    return detect_installation().format_command(words, *values)


def detect_launch_command(*, is_for_any_folder: bool = False) -> str:
    """Return the command that the user ran to start this program, for use in printed instructions."""
    started_as = Path(sys.argv[0])
    path = str(started_as.absolute()) if is_for_any_folder else sys.argv[0]
    if getattr(sys, "frozen", False) or started_as.name == "cloudgrpc":
        is_on_path = sys.argv[0] in {started_as.name, shutil.which(started_as.name)}
        return shlex.quote(started_as.name if is_on_path else path)
    if started_as.name == "cloudgrpc.py":
        return f"python3 {shlex.quote(path)}"
    script = Path(__file__).parents[2] / "scripts" / "run.py"
    if not script.is_file():
        return f"{shlex.quote(sys.executable)} -m cloudgrpc"
    if not is_for_any_folder and script.is_relative_to(Path.cwd()):
        script = script.relative_to(Path.cwd())
    return f"python3 {shlex.quote(str(script))}"


def is_container() -> bool:
    return bool(os.environ.get(CONTAINER_VARIABLE))


def get_serve_folder() -> Path | None:
    """Return the data folder of the `serve` installation that this process belongs to. It contains the settings too."""
    folder = os.environ.get(_FOLDER_VARIABLE)
    return Path(folder) if folder else None


def has_no_systemd() -> bool:
    """Return whether advice about sudo, systemd or `setup` would be wrong here."""
    return detect_installation().kind not in {InstallationKind.SYSTEMD, InstallationKind.BY_HAND}


def select_served_folder(data_dir: str | None, *, may_be_new: bool) -> None:
    """Select the given or default data folder if `serve` uses it, or is about to (`may_be_new`)."""
    default = get_serve_folder() or (CONTAINER_DATA if is_container() else DEFAULT_FOLDER)
    folder = os.path.expanduser(data_dir or os.environ.get("CLOUDGRPC_DATA_FOLDER") or default)  # noqa: PTH111 - never raises
    if may_be_new or any(os.access(Path(folder, name), os.F_OK) for name in (STATE_FILE, RUNNING_LOCK)):
        os.environ[_FOLDER_VARIABLE] = os.path.realpath(folder)
        # The gateway writes commands too, but isn't started the way the admin starts the program.
        os.environ.setdefault(_PROGRAM_VARIABLE, detect_launch_command(is_for_any_folder=True))
