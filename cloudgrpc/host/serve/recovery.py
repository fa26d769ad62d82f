"""`serve --recover`: repair the data folder until the server can start, and then run `recovery_flow`.

If the database has to be restored, this command marks the state as recovering. The server then starts the gateway and
the nodes it found. The questions are asked here, because the server may have no terminal.
"""

from __future__ import annotations

import sys
from contextlib import nullcontext
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.base.deployment import RUNNING_LOCK, STATE_FILE
from cloudgrpc.client.terminal import recovery_kit, terminal
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import home_address
from cloudgrpc.common.system import locks
from cloudgrpc.common.system.files import exists
from cloudgrpc.common.trust import private_files, secrets_backup
from cloudgrpc.config.settings import is_home_url
from cloudgrpc.errors import CloudError, Exit, SealedKitMissing, ServeFailed
from cloudgrpc.gateway.process import unmoved_sqlite
from cloudgrpc.host.serve import disks, lost_data, settings
from cloudgrpc.host.serve.health import open_admin_client
from cloudgrpc.host.serve.options import report
from cloudgrpc.host.serve.server import Server
from cloudgrpc.host.serve.state import RECOVERY_LOCK, STORE_PREFIX, KnownDisk, edit_state, read_state
from cloudgrpc.host.setup import address, machine, recovery, recovery_address, recovery_damage, recovery_flow
from cloudgrpc.host.setup.disk_choice import choose_own_folders
from cloudgrpc.host.setup.flags import OWN_DISKS
from cloudgrpc.host.setup.recovery_kit_secrets import read_secrets
from cloudgrpc.host.setup.recovery_settings import DataFolderUpdate
from cloudgrpc.host.setup.settings_file import SettingsFile
from cloudgrpc.node.stores.folder_reader import FolderReader

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.common.trust.secrets_backup import ListedDisk
    from cloudgrpc.config import Config
    from cloudgrpc.host.serve.options import ServeOptions
    from cloudgrpc.host.serve.state import ServerState

NODES_TIMEOUT_S = 120.0


def recover(options: ServeOptions, args: argparse.Namespace) -> int:
    """Recover the server or continue a recovery, and return the exit code. Raises: ServeFailed, SetupFailed."""
    folder = options.data_folder
    had_keys = (folder / "secrets").exists()
    is_asking = terminal.can_ask() and not args.yes
    was_repaired = _repair(options, args.recover, is_asking=is_asking)
    config = settings.load(folder, tolerated=[])
    update = DataFolderUpdate(
        config, folder, args.recover, lambda listed: _restart(server, folder, listed), is_needed=had_keys
    )
    was_repaired |= _adopt_successors(folder, update, is_asking=is_asking)
    is_restoring = read_state(folder).is_recovering
    is_running = locks.is_locked(folder / RUNNING_LOCK)
    server_options = options if is_restoring else _without_changes(options)
    server = Server(server_options, {}, is_temporary=True)
    with locks.lock_file(folder / RECOVERY_LOCK), nullcontext() if is_running else server.running():
        missing = recovery.MissingNodes.from_flags(args, _wait_for_local_nodes(server, folder))
        result = recovery_flow.run(missing, update, is_confirmed=is_restoring)
        if result.is_open and is_restoring:
            _finish(folder)
        if result.is_complete and not (was_repaired or result.has_changed):
            print(_describe_working_server(folder), *result.notes, sep="\n", file=sys.stderr)
            return Exit.NOT_NOW
        if result.has_changed:
            _show_sign_in(folder, is_asking=missing.is_asking)
        recovery_flow.show_summary(result)
        if result.is_open and not is_running:
            report(tr("To start the server, run:  {cloudgrpc:serve}"))
    # Scripts start the server after a restore that exits with 0, even if some files are left.
    if not (result.is_open and is_restoring):
        result.check()
    return Exit.OK


def _adopt_successors(folder: Path, update: DataFolderUpdate, *, is_asking: bool) -> bool:
    """Use the disks that were replaced after the data folder was copied, and return whether there were any."""
    state = read_state(folder)
    successors = [disk for disk in state.disks if disks.find_successor_id(disk, state)]
    if not successors:
        return False
    for disk in successors:
        report(tr("Using the replacement disk at {folder} ({node}).", folder=disk.folder, node=disk.node_id))
    # A new disk may not have the change log yet, in which case the gateway would open and overwrite its kit.
    listed = update.restore_files() if is_asking else None
    with edit_state(folder) as state:
        disks.adopt_successors(state)
        if listed is not None:
            _request_restart(state, listed)
    return True


def _restart(server: Server, folder: Path, listed: list[ListedDisk]) -> set[str]:
    """Restart the server with the saved settings and a kit's disks, and return the local nodes' IDs."""
    with edit_state(folder) as state:
        _request_restart(state, listed)
    return _wait_for_local_nodes(server, folder)


def _request_restart(state: ServerState, listed: list[ListedDisk]) -> None:
    # A kit may have no list of disks.
    if listed:
        disks.restore_list(state, listed)
    state.must_restart = True


def _describe_working_server(folder: Path) -> str:
    return tr(
        "Nothing was changed, because {folder} contains a working server. To recover a different one, use an empty "
        "data folder.",
        folder=folder,
    )


def _repair(options: ServeOptions, kit_path: Path, *, is_asking: bool) -> bool:
    """Replace whatever keeps the server from starting, and return whether there was anything."""
    folder = options.data_folder
    state = read_state(folder)
    if state.is_damaged:
        state.folders = [disk.folder for disk in _list_linked_disks(folder)]
    state.folders = [str(disk) for disk in options.folders] or state.folders
    stores = disks.find_stores(disks.list_folders(state, folder))
    confirm = partial(recovery_flow.confirm, is_asking=is_asking)
    open_kit = cache(partial(_open_kit, kit_path, stores, [*options.folders, folder]))

    if damaged_files := lost_data.find_damaged_files(state, folder):
        confirm(recovery_damage.describe_file_repair(damaged_files.values()))
        recovery_damage.check_kit(damaged_files, open_kit(), folder)
        recovery_damage.replace_files(damaged_files, open_kit(), folder)

    config = settings.load(folder, tolerated=[])
    has_keys = recovery_damage.has_keys(config) and state.has_run
    if has_keys:
        # A typo in the settings could make the database look lost, so report it first.
        settings.load(folder, tolerated=[] if state.is_recovering else None)
    plan = _plan_restore(config, state, has_keys=has_keys)
    state.is_recovering |= bool(plan)
    if state.is_damaged:
        plan.append(recovery_damage.describe_file_repair([folder / STATE_FILE]))
    if not plan:
        # The server replaces unusable certificates as it starts.
        is_stopped = not locks.is_locked(folder / RUNNING_LOCK)
        return bool(damaged_files or (is_stopped and recovery_damage.find_unusable_credentials(folder)))
    confirm("\n".join(plan))

    kit = secrets_backup.build_kit(config).files if has_keys else open_kit()
    own_stores = choose_own_folders(stores, read_secrets(kit), note=report)
    if not has_keys:
        _restore_settings(kit, options, is_asking=is_asking)
        secrets_backup.restore(config, kit, folder / "restored.kit")
    _save_state(state, own_stores, folder)
    return True


def _open_kit(kit_path: Path, stores: list[Path], other_places: list[Path]) -> dict[str, bytes]:
    if kit_path is not OWN_DISKS:
        return recovery_kit.open_kit(kit_path)
    try:
        return recovery_kit.open_newest(stores or other_places)
    except SealedKitMissing as error:
        if not stores:
            raise
        raise ServeFailed(
            reason=tr(
                "the disks have no intact recovery kit, perhaps because no recovery code was ever created; if you "
                "saved a kit file, add its path after --recover"
            )
        ) from error


def _plan_restore(config: Config, state: ServerState, *, has_keys: bool) -> list[str]:
    """Return the reasons to restore the server, if any. If the database is damaged, request its move in `state`."""
    plan = []
    if not has_keys:
        plan += [tr("The data folder will be restored from the disks."), recovery.describe_takeover()]
    elif state.is_recovering:
        plan.append(tr("An earlier recovery didn't finish, and will be continued."))
    elif not lost_data.has_database(config):
        plan.append(recovery_flow.describe_lost_database())
    if state.move_database_to:
        # The server may carry out the earlier request at any moment, so it mustn't be saved again.
        state.move_database_to = ""
    elif recovery_damage.is_database_damaged(config):
        state.move_database_to = recovery_damage.choose_folder_name("database")
        plan.append(recovery_damage.describe_database_repair(config.data_folder / state.move_database_to))
    return plan


def _restore_settings(kit: dict[str, bytes], options: ServeOptions, *, is_asking: bool) -> None:
    """Write the kit's settings with this machine's address, unless the admin has written their own."""
    dotenv = options.data_folder / ".env"
    if dotenv.name in kit and not exists(dotenv):
        private_files.write(dotenv, kit[dotenv.name])
    path = options.data_folder / settings.FILE_NAME
    if path.name in kit and not machine.read(path):
        restored = SettingsFile(machine.decode(kit[path.name], path), machine.read(dotenv), path)
        # A container can only learn its machine's address from the URL.
        chosen_host = urlsplit(options.url).hostname if is_home_url(options.url) else ""
        current = chosen_host or home_address.get_current_address()
        recovery_address.replace_lost_address(restored, current, is_asking=is_asking)
        settings.save(restored)


def _save_state(planned: ServerState, own_stores: list[Path], folder: Path) -> None:
    """Save the disks and the planned restore, which a waiting server then acts on. Raises: ServeFailed."""
    if planned.is_recovering and settings.load(folder, tolerated=[]).database.host:
        unmoved_sqlite.mark_replaced(folder)
    with edit_state(folder) as state:
        state.folders = planned.folders
        state.is_recovering = planned.is_recovering
        state.move_database_to = state.move_database_to or planned.move_database_to
        disks.adopt(state, own_stores, folder)
        if state.is_damaged:
            _rebuild_state(state, folder)


def _rebuild_state(state: ServerState, folder: Path) -> None:
    """Complete a state that only has the disks that are mounted. Raises: ServeFailed."""
    if not state.disks:
        raise ServeFailed(reason=tr("none of this server's disks were found; mount them first"))
    # Otherwise the empty folder of a disk that isn't mounted would get a new node.
    mounted_ids = {disk.node_id for disk in state.disks}
    state.disks += [disk for disk in _list_linked_disks(folder) if disk.node_id not in mounted_ids]
    state.address = settings.format_address(settings.load(folder, tolerated=[]).web.public_url)
    recovery_damage.keep_copy(folder / STATE_FILE, folder)
    state.is_damaged = False


def _list_linked_disks(folder: Path) -> list[KnownDisk]:
    """Return the disks that `disks.link` has left a symlink for in the data folder."""
    links = [path for path in sorted(folder.glob(f"{STORE_PREFIX}*")) if path.is_symlink()]
    return [KnownDisk(link.name.removeprefix(STORE_PREFIX), str(link.readlink().parent), "1.0") for link in links]


def _without_changes(options: ServeOptions) -> ServeOptions:
    """Return options that leave a healthy server as it is. A disk is only added if it has this server's files."""
    state = read_state(options.data_folder)
    stores = disks.find_stores(options.folders)
    own_folders = [store.parent for store in stores if FolderReader(store).cluster_id() == state.cluster_id]
    folders = list(dict.fromkeys([*map(Path, state.folders), *own_folders]))
    return replace(options, url="", owner="", folders=folders, export_to="", assignments=[])


def _wait_for_local_nodes(server: Server, folder: Path) -> set[str]:
    """Wait for the gateway and the nodes of the mounted disks, and return their IDs. Raises: ServeFailed."""

    def list_local_ids() -> set[str]:
        state = read_state(folder)
        return {disk.node_id for disk in state.disks if disks.is_present(disk, state)}

    def have_nodes_joined() -> bool:
        server.check()
        if not locks.is_locked(folder / RUNNING_LOCK):
            raise ServeFailed(reason=tr("the server has stopped; check its log"))
        state = read_state(folder)
        return not (state.move_database_to or state.must_restart) and list_local_ids() <= _list_node_ids(folder)

    # A join code from the empty database would be invalid after the restore.
    machine.wait_for(tr("Waiting for the nodes…"), have_nodes_joined, NODES_TIMEOUT_S)
    if read_state(folder).move_database_to:
        raise ServeFailed(reason=tr("the server couldn't move the damaged database; check its log"))
    return list_local_ids()


def _show_sign_in(folder: Path, *, is_asking: bool) -> None:
    config = home_address.with_current_address(settings.load(folder))
    host = address.get_host(config)
    # The address may still be right, because a container or a virtual machine is reached through its host.
    if address.is_stale_ip(host):
        report(tr("If this machine's address is no longer {host}, change --url or CLOUDGRPC_URL.", host=host))
    recovery_flow.show_sign_in_links(config, is_asking=is_asking)


def _finish(folder: Path) -> None:
    """End the recovery. An empty folder may be a disk that isn't mounted, so it's remembered as a missing disk."""
    local_ids = sorted(filter(recovery.LOCAL_NODE_ID.fullmatch, _list_node_ids(folder)))
    with edit_state(folder) as state:
        missing_ids = [node_id for node_id in local_ids if node_id not in {disk.node_id for disk in state.disks}]
        unused = [place for place in state.folders if place not in {disk.folder for disk in state.disks}]
        for node_id, place in zip(missing_ids, unused, strict=False):
            state.disks.append(KnownDisk(node_id, place, capacity_gb="1.0"))
            report(disks.describe_missing(state.disks[-1]))
        state.is_recovering = False


def _list_node_ids(folder: Path) -> set[str]:
    try:
        with open_admin_client(settings.load(folder)) as client:
            return {node.node_id for node in client.nodes()}
    except CloudError:
        return set()
