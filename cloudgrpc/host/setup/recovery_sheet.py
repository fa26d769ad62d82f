"""Give the admin a recovery code at the end of `setup`, and ask for it during a recovery."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.client.admin.secrets.code import create_interactively
from cloudgrpc.client.terminal import recovery_kit
from cloudgrpc.client.terminal.recovery_sheet import describe_awaited_code
from cloudgrpc.common.language import tr
from cloudgrpc.common.system.invocation import Invocation
from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secrets import secrets_folder
from cloudgrpc.host.setup import disks, gateways, local_nodes, machine, node, recovery_damage
from cloudgrpc.host.setup.flags import OWN_DISKS
from cloudgrpc.host.setup.local_nodes import COPIED_CHUNKS_FOLDER
from cloudgrpc.host.setup.service_user import HOME, as_user

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Config

MOUNT_FOLDERS = (Path("/mnt"), Path("/media"))
SAVE_TIMEOUT_S = 45


def offer_code(config: Config, *, is_asking: bool) -> None:
    """Show a new recovery code in the terminal, unless one has already been confirmed."""
    if not is_asking or has_code(config):
        return
    if (
        create_interactively(with_service_data_folder(config), Invocation(as_service=as_user))
        and local_nodes.read_installed()
    ):
        message = tr("Saving the encrypted recovery kit to the disks…")
        machine.wait_for(message, lambda: is_key_saved(config), SAVE_TIMEOUT_S)


def require_code_if_new(config: Config, new_nodes: Sequence[local_nodes.NewNode]) -> None:
    """Make a new server wait for its code, unless its files would be lost with the system disk anyway."""
    config = with_service_data_folder(config)
    has_only_system_disk = bool(new_nodes) and all(new_node.disk.is_system for new_node in new_nodes)
    with as_user():
        if not (has_only_system_disk or gateways.has_run() or recovery_damage.has_keys(config)):
            SealingKeys(secrets_folder(config)).require_code()


def warn_if_no_code(config: Config) -> None:
    with as_user():
        is_awaited = SealingKeys(secrets_folder(with_service_data_folder(config))).is_code_awaited()
    if is_awaited:
        print(f"\n{describe_awaited_code()}")
    elif not (has_code(config) or is_key_saved(config)):
        print(
            tr(
                "\nYou haven't confirmed a recovery code. If the system disk fails now, ALL files will be lost.\n"
                "Get a code and write it down:  {cloudgrpc:secrets code}"
            )
        )


def open_kit(path: Path) -> dict[str, bytes]:
    """Return the lost server's keys and settings from the --recover path. A sealed kit needs the recovery code."""
    if path is not OWN_DISKS:
        return recovery_kit.open_kit(path)
    # Only search through other files if no disk has a node folder at its top level.
    return recovery_kit.open_newest(find_stores() or [*MOUNT_FOLDERS, COPIED_CHUNKS_FOLDER, HOME])


def find_stores() -> list[Path]:
    """Return the node folders at the top level of the mounted disks."""
    folders = [*(mount.point for mount in disks.list_candidate_mounts()), COPIED_CHUNKS_FOLDER]
    return [store for folder in folders for store in folder.glob(f"{node.STORE_PREFIX}*")]


def is_key_saved(config: Config) -> bool:
    with as_user():
        return bool(secrets_backup.read_saved_fingerprints(with_service_data_folder(config)))


def has_code(config: Config) -> bool:
    with as_user():
        return SealingKeys(secrets_folder(with_service_data_folder(config))).load_confirmed_key() is not None


def with_service_data_folder(config: Config) -> Config:
    """Return the settings with an absolute data folder, because `setup` runs in a different working folder."""
    return replace(config, data=replace(config.data, folder=str(HOME / config.data.folder)))
