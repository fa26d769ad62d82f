"""Give the admin a recovery code at the end of `setup`, and ask for it during a recovery."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.admin.secrets.code import hand_over
from cloudgrpc.setup import disks, local_nodes, machine, node
from cloudgrpc.setup.flags import OWN_DISKS
from cloudgrpc.setup.local_nodes import CARRIED_OVER
from cloudgrpc.setup.service_user import HOME, as_user
from cloudgrpc.system.invocation import Invocation
from cloudgrpc.terminal import recovery_kit
from cloudgrpc.terminal.language import tr
from cloudgrpc.trust import secrets_backup
from cloudgrpc.trust.sealing_keys import SealingKeys
from cloudgrpc.trust.secrets import folder_of

if TYPE_CHECKING:
    from cloudgrpc.config import Config

MOUNT_FOLDERS = (Path("/mnt"), Path("/media"))
DELIVERY_S = 45


def offer(config: Config, *, is_asking: bool) -> None:
    """Show a new recovery code in the terminal, unless one has already been confirmed."""
    if not is_asking or has_code(config):
        return
    if hand_over(_at_home(config), Invocation(as_service=as_user)) and local_nodes.installed():
        message = tr("Saving the encrypted recovery kit to the disks…")
        machine.wait_for(message, lambda: is_key_saved(config), DELIVERY_S)


def remind(config: Config) -> None:
    if not (has_code(config) or is_key_saved(config)):
        print(
            tr(
                "\n"
                "You haven't confirmed a recovery code. If the system disk fails now, ALL files will be lost.\n"
                "Get a code and write it down:  sudo cloudgrpc secrets code"
            )
        )


def open_kit(place: Path) -> dict[str, bytes]:
    """Return the lost server's keys and settings from the --recover path. A sealed kit needs the recovery code."""
    if place is not OWN_DISKS:
        return recovery_kit.open_kit(place)
    places = [*(mount.point for mount in disks.candidates()), CARRIED_OVER]
    stores = [store for folder in places for store in folder.glob(f"{node.STORE}*")]
    # Only search through other files if no disk has a node folder at its top level.
    return recovery_kit.open_newest(stores or [*MOUNT_FOLDERS, CARRIED_OVER, HOME])


def is_key_saved(config: Config) -> bool:
    with as_user():
        return bool(secrets_backup.saved_fingerprints(_at_home(config)))


def has_code(config: Config) -> bool:
    with as_user():
        return SealingKeys(folder_of(_at_home(config))).confirmed() is not None


def _at_home(config: Config) -> Config:
    """Return the settings with an absolute data folder, because `setup` runs in a different working folder."""
    return replace(config, data=replace(config.data, folder=str(HOME / config.data.folder)))
