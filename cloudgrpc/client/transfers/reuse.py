"""Sync files using content that is already on the server, by copying it, moving it or updating its attributes."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import is_unreadable, update_in_drive
from cloudgrpc.client.transfers.folder_upload import existing_file
from cloudgrpc.client.transfers.parallel import Outcome, WorkerPool
from cloudgrpc.core.files.sync import SyncAction, SyncItem, SyncStep
from cloudgrpc.errors import Missing, NameTaken, PreconditionFailed, QuotaExceeded, VersionMoved
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.local_tree import LocalEntry
    from cloudgrpc.client.transfers.sync_drive import DriveSide
    from cloudgrpc.client.transfers.sync_local import LocalSide
    from cloudgrpc.client.transfers.transfer import Transfers


class ContentReuse:
    """Runs a sync's COPY, MOVE and UPDATE steps on the server. The folders must already exist."""

    def __init__(self, session: Session, transfers: Transfers, local: LocalSide, drive: DriveSide) -> None:
        # Files that have to be uploaded after all, because the remote content has changed or disappeared since it was
        # listed.
        self.to_send: list[SyncItem] = []
        self._session = session
        self._transfers = transfers
        self._local = local
        self._drive = drive

    def run(self, steps: Sequence[SyncStep]) -> Outcome:
        """Run the steps. The outcome's `files` is the number of steps that succeeded."""
        by_file = {self._local.files[step.item.key]: step for step in steps}
        pool = WorkerPool(self._transfers)
        ready = (file for file in by_file if file.folder.folder_id is not None)
        pool.move(ready, lambda file: self._run_step(by_file[file], file))
        return pool.outcome

    def _run_step(self, step: SyncStep, file: LocalEntry) -> bool:
        """Move, copy or update one remote file, and return whether that succeeded.

        `origin` is the remote file with the content we need. If it has changed or disappeared since it was listed, the
        item is added to `to_send` for a normal upload.
        """
        origin = self._drive.places[(step.origin or step.item).key].file or pb.FileEntry()
        with suppress(Missing, NameTaken, PreconditionFailed, VersionMoved):
            remote = origin
            if step.action is SyncAction.MOVE:
                self._drive.move((step.origin or step.item).key, file.folder.folder_id or "", file.path.name)
            elif step.action is SyncAction.COPY:
                remote = self._copy(origin, file, step.origin or step.item)
            if remote.checksum == origin.checksum and not is_unreadable(remote):
                update_in_drive(self._session, remote, file.attributes)
                return True
        self.to_send.append(step.item)
        return False

    def _copy(self, origin: pb.FileEntry, file: LocalEntry, old: SyncItem) -> pb.FileEntry:
        """Copy a remote file and return the copy, whose content may be newer than what was listed."""
        request = pb.CopyFileRequest(
            session_token=self._session.token,
            file_id=origin.file_id,
            target_folder_id=file.folder.folder_id or "",
            new_name=file.path.name,
        )
        try:
            self._session.call(self._session.gateway.files.CopyFile, request, is_repeatable=True)
        except QuotaExceeded as error:
            # `old` is the item being copied. Only suggest --delete if `old` no longer exists locally: it was then
            # renamed, and --delete would move it instead, using no extra storage.
            if old.key in self._local.files:
                raise
            hint = (
                f"With --delete, {self._drive.display_path(old)} would be moved instead of copied, which uses no extra "
                "storage."
            )
            raise QuotaExceeded.with_message(f"{error} {hint}", error.facts) from error
        return existing_file(self._session, request.target_folder_id, request.new_name) or pb.FileEntry()
