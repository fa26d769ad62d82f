"""Read a server's files directly from its nodes' folders, without a gateway or database. The folders are never
modified.
"""

from __future__ import annotations

import asyncio
import os
from pathlib import Path
from typing import TYPE_CHECKING, cast

from cloudgrpc.base import deployment
from cloudgrpc.common.language import format_name_list, tr, trn
from cloudgrpc.core.encryption.sealing import Keyring
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, DiskFailed, ExportFailed
from cloudgrpc.gateway.actions.backups.backup_reader import BackupReader
from cloudgrpc.host.export import report
from cloudgrpc.host.export.disk_metadata import MetadataLoader, describe_missing_backup
from cloudgrpc.host.export.target import EARLIER, INCOMPLETE, STATE_FOLDER
from cloudgrpc.host.setup.disk_choice import choose_own_folders
from cloudgrpc.node.stores.folder_reader import FolderReader

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator, Sequence
    from contextlib import ExitStack
    from typing import BinaryIO

    from cloudgrpc.common.chunks.base import ChunkStore
    from cloudgrpc.gateway.actions.backups.timeline_comparison import TimelineDifference
    from cloudgrpc.gateway.actions.export.stored_chunks import ChunkRequest
    from cloudgrpc.gateway.meta.export.snapshot import ExportSnapshot, SnapshotAccount
    from cloudgrpc.host.export.source import ChangeLogGap, ChunkResult
    from cloudgrpc.host.setup.recovery_kit_secrets import RecoveryKitSecrets

PREFIX = "node_storage_"

# The depth below /media of a node on a system disk: USER/DISK/var/lib/cloudgrpc/cloudgrpc-data/node_storage_ID.
MAX_DEPTH = 7


def find_folders(places: Sequence[Path], warn: Callable[[str], None]) -> list[Path]:
    """Return the node folders in or below the given paths.

    Raises: ExportFailed if a path has no readable node folder.
    """
    folders = []
    for root in places:
        unreadable: list[Path] = []
        node_folders = list(_walk_node_folders(root.resolve(strict=True), MAX_DEPTH, unreadable))
        unreadable_nodes = [folder for folder in unreadable if folder.name.startswith(PREFIX)]
        if not node_folders:
            raise ExportFailed(reason=_describe_missing_folder(root, unreadable_nodes or unreadable))
        for folder in unreadable_nodes:
            warn(
                tr("Warning: {reason}.", reason=_describe_other_owner(folder))
                if deployment.is_container()
                else tr(
                    "Warning: {folder} was skipped because only its owner can read it. Run the command with sudo.",
                    folder=folder,
                )
            )
        folders += node_folders
    return list(dict.fromkeys(folders))


def is_node_folder(folder: Path) -> bool:
    """Recognise a node folder by its name, or by its contents if it has been renamed."""
    return folder.name.startswith(PREFIX) or all(os.path.lexists(folder / name) for name in ("identity.json", "ff"))


def _walk_node_folders(folder: Path, depth: int, unreadable: list[Path]) -> Iterator[Path]:
    """Yield node folders, and append any folders that this user isn't allowed to read to `unreadable`."""
    try:
        with os.scandir(folder) as listing:
            entries = {entry.name: entry for entry in listing}
    except OSError as error:
        if isinstance(error, PermissionError):
            unreadable.append(folder)
        return
    if entries and is_node_folder(folder):
        yield folder
    elif depth:
        for name, entry in sorted(entries.items()):
            is_exported = STATE_FOLDER in entries and ("@" in name or name in {EARLIER, INCOMPLETE})
            # In a data folder, a node on another disk appears as a symlink.
            may_contain_node = name.startswith(PREFIX) or entry.is_dir(follow_symlinks=False)
            if may_contain_node and not is_exported:
                yield from _walk_node_folders(Path(os.path.realpath(entry.path)), depth - 1, unreadable)


class NodeDisks:
    """An `ExportSource` that reads a server's disks.

    Raises: ExportFailed if they all belong to another installation.
    """

    def __init__(
        self, folders: Sequence[Path], secrets: RecoveryKitSecrets, scratch_folder: Path, restore_point: str = ""
    ) -> None:
        self.master_keys = secrets.master_keys
        self.warnings: list[str] = []
        self.gaps: list[ChangeLogGap] = []
        self.nodes_missing: list[str] = []
        self.other_timelines: list[TimelineDifference] = []
        self._restore_point = restore_point
        self._scratch_folder = scratch_folder
        own_folders = choose_own_folders(folders, secrets, note=self.warnings.append)
        if not own_folders:
            raise ExportFailed(reason=describe_missing_backup(has_unreadable=True))
        self._readers = [FolderReader(folder) for folder in own_folders]
        self._backup_keys = secrets.backup_keys

    def load_snapshot(self, file: BinaryIO, stack: ExitStack) -> ExportSnapshot:
        reader = BackupReader(self._get_stores, lambda: self._backup_keys, self._scratch_folder)
        keyring = Keyring(self.master_keys.keys, self.master_keys.current)
        metadata = asyncio.run(MetadataLoader(reader, keyring, file, stack, self._restore_point).load())
        self.other_timelines = metadata.other_timelines
        self.gaps = metadata.gaps
        if metadata.gaps or metadata.has_suspects:
            self.warnings.append(_format_outdated_warning())
        self.warnings += map(report.describe_gap, metadata.gaps)
        if metadata.repaired_keys:
            self.warnings.append(
                trn(
                    "{n} encryption key was damaged, so a copy from an earlier restore point will be used.",
                    "{n} encryption keys were damaged, so copies from an earlier restore point will be used.",
                    metadata.repaired_keys,
                )
            )
        self._warn_about_missing_nodes(metadata.node_ids)
        return metadata.snapshot

    def announce(self, owners: Sequence[SnapshotAccount]) -> None:
        """Do nothing, because there's no gateway to notify anyone."""

    def read(self, requests: Sequence[ChunkRequest]) -> Generator[ChunkResult]:
        for request in requests:
            yield self._read_intact_copy(request)

    def _read_intact_copy(self, request: ChunkRequest) -> ChunkResult:
        """Try every folder, because a repair may have moved the chunk since the backup."""
        error_code = ChunkMissing.code
        for reader in self._readers:
            try:
                return request.decrypt(reader.read(request.extent.chunk_id))
            except ChunkMissing:
                continue
            except ChunkCorrupt, DiskFailed:
                error_code = ChunkCorrupt.code
        return error_code

    async def _get_stores(self) -> Sequence[ChunkStore]:
        # The backup reader never calls the write methods.
        return cast("Sequence[ChunkStore]", self._readers)

    def _warn_about_missing_nodes(self, node_ids: Sequence[str]) -> None:
        """Warn about cluster nodes whose disks weren't read, since they may have newer changes.

        The disks that were read can't show whether they were unplugged while the other nodes kept running.
        """
        self.nodes_missing = sorted(set(node_ids) - set(map(_get_node_id, self._readers)))
        if self.nodes_missing:
            self.warnings.append(
                tr(
                    "Warning: the server had other disks that may contain more recent changes: {nodes}. If you still "
                    "have them, add them with --from.",
                    nodes=format_name_list(self.nodes_missing),
                )
            )


def _get_node_id(reader: FolderReader) -> str:
    identity = reader.identity()
    return identity.node_id if identity else Path(reader.name).name.removeprefix(PREFIX)


def _describe_other_owner(folder: Path) -> str:
    return tr("only the owner of {folder} can read it; set PUID to that user's ID", folder=folder)


def _describe_missing_folder(root: Path, unreadable: Sequence[Path]) -> str:
    if unreadable and deployment.is_container():
        return _describe_other_owner(unreadable[0])
    if unreadable:
        return tr("only the owner of {folder} can read it; run the command with sudo", folder=unreadable[0])
    return tr(
        "no {prefix}… folder was found in {place}; mount the disk, or specify a different folder",
        place=root,
        prefix=PREFIX,
    )


def _format_outdated_warning() -> str:
    return tr(
        "Warning: some of the metadata on these disks is missing, damaged or encrypted with a different key, so "
        "recent changes may be missing. Add the other disks with --from, and use the latest recovery code or recovery "
        "kit."
    )
