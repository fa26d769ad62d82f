"""`serve --recover`: restore a lost data folder or a damaged database from the disks and the recovery code.

This command restores the keys and marks the state as recovering. The server then starts the gateway and the nodes it
found, and this command restores the database through them. The questions are asked here, because the server may have no
terminal.
"""

from __future__ import annotations

from contextlib import nullcontext
from typing import TYPE_CHECKING

from cloudgrpc.deployment import format_command
from cloudgrpc.errors import CloudError, ServeFailed
from cloudgrpc.serve import damaged_database, disks, lost_data, settings
from cloudgrpc.serve.health import open_admin_client
from cloudgrpc.serve.options import report
from cloudgrpc.serve.server import Server
from cloudgrpc.serve.state import RECOVERY_LOCK, RUNNING_LOCK, KnownDisk, edit_state, read_state
from cloudgrpc.servers import unmoved_sqlite
from cloudgrpc.setup import machine, recovery
from cloudgrpc.setup.disk_choice import choose_own_folders
from cloudgrpc.setup.flags import OWN_DISKS
from cloudgrpc.setup.recovery_kit_secrets import read_secrets
from cloudgrpc.system import locks
from cloudgrpc.terminal import recovery_kit, terminal
from cloudgrpc.terminal.language import tr
from cloudgrpc.trust import private_files, secrets_backup

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    from cloudgrpc.serve.options import ServeOptions

NODES_TIMEOUT_S = 120.0


def recover(options: ServeOptions, args: argparse.Namespace) -> None:
    """Recover the server, or continue a recovery that was interrupted. Raises: ServeFailed, SetupFailed."""
    folder = options.data_folder
    _begin(options, args.recover)
    is_running = locks.is_locked(folder / RUNNING_LOCK)
    server = Server(options, {"CLOUDGRPC_LOGGING_LEVEL": "error"})
    with locks.lock_file(folder / RECOVERY_LOCK), nullcontext() if is_running else server.running():
        state = read_state(folder)
        local_ids = {disk.node_id for disk in state.disks if disks.is_present(disk, state)}

        def have_nodes_joined() -> bool:
            server.check()
            if not locks.is_locked(folder / RUNNING_LOCK):
                raise ServeFailed(reason=tr("the server has stopped; check its log"))
            return not read_state(folder).move_database_to and local_ids <= _list_node_ids(folder)

        # A join code from the empty database would be invalid after the restore.
        machine.wait_for(tr("Waiting for the nodes…"), have_nodes_joined, NODES_TIMEOUT_S)
        if read_state(folder).move_database_to:
            raise ServeFailed(reason=tr("the server couldn't move the damaged database; check its log"))
        lost_ids = (args.lost or "").replace(",", " ").split()
        is_asking = terminal.can_ask() and not args.yes
        recovery.restore_server(None, recovery.MissingNodes(lost_ids, local_ids, is_asking=is_asking))
        if recovery.get_status().get("mode") != "open":
            raise ServeFailed(
                reason=tr(
                    "the server is still read-only; run this command in a terminal, or name the lost nodes with --lost"
                )
            )
        _finish(folder)
    for owner in settings.load(folder).alerts.emails[:1]:
        report(tr("To get a new sign-in link, run:  {command}", command=format_command("admin", "sign-in-link", owner)))
    if not is_running:
        report(tr("The recovery is complete. You can now start the server."))


def _begin(options: ServeOptions, kit_path: Path) -> None:
    """Restore the keys and settings if they're missing, and mark the state as recovering."""
    folder = options.data_folder
    state = read_state(folder)
    state.folders = [str(disk) for disk in options.folders] or state.folders
    config = settings.load(folder, tolerated=[])
    has_keys = lost_data.has_keys(config) and bool(state.cluster_id or state.is_recovering)
    is_damaged = bool(state.move_database_to) or damaged_database.is_damaged(config)
    if has_keys and lost_data.has_database(config) and not (state.is_recovering or is_damaged):
        raise ServeFailed(
            reason=tr(
                "{folder} already contains a working server; to recover a different one, use an empty data folder",
                folder=folder,
            )
        )
    places = disks.list_folders(state, folder)
    if not has_keys:
        report(recovery.describe_takeover())
    stores = disks.find_stores(places)
    if has_keys:
        kit = secrets_backup.build_kit(config).files
    elif kit_path is OWN_DISKS:
        kit = recovery_kit.open_newest(stores or [*options.folders, folder])
    else:
        kit = recovery_kit.open_kit(kit_path)
    own_stores = choose_own_folders(stores, read_secrets(kit), note=report)
    if not has_keys:
        for name in secrets_backup.SETTINGS_FILES:
            if name in kit and not (folder / name).exists():
                private_files.write(folder / name, kit[name])
        secrets_backup.restore(config, kit, folder / "restored.kit")
    unmoved_sqlite.mark_replaced(folder)
    with edit_state(folder) as saved:
        saved.folders = state.folders
        disks.adopt(saved, own_stores, folder)
        saved.is_recovering = True
        if is_damaged and not state.move_database_to:
            saved.move_database_to = damaged_database.choose_folder_name()
            report(tr("The damaged database will be kept in {folder}.", folder=folder / saved.move_database_to))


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
