"""Bring files of a sync up to date with content that the drive has already: copy it, move it, or set attributes."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import update_in_drive
from cloudgrpc.client.transfers.folder_upload import existing_file
from cloudgrpc.client.transfers.parallel import Outcome, WorkerPool
from cloudgrpc.core.files.sync import Action, Item, Step
from cloudgrpc.errors import Missing, NameTaken, QuotaExceeded, VersionMoved
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.local_tree import LocalEntry
    from cloudgrpc.client.transfers.sync_sides import DriveSide, LocalSide
    from cloudgrpc.client.transfers.transfer import Transfers


class Reuse:
    """Runs steps of the kinds COPY, MOVE and UPDATE in the drive. The folders must have been created."""

    def __init__(self, session: Session, transfers: Transfers, local: LocalSide, drive: DriveSide) -> None:
        # These files must be sent after all, because their content has changed or gone in the drive since it was
        # listed.
        self.to_send: list[Item] = []
        self._session = session
        self._transfers = transfers
        self._local = local
        self._drive = drive

    def run(self, steps: Sequence[Step]) -> Outcome:
        """Run the steps. In the outcome, `files` counts those that were done."""
        by_file = {self._local.files[step.item.key]: step for step in steps}
        pool = WorkerPool(self._transfers)
        placed = (file for file in by_file if file.folder.folder_id is not None)
        pool.move(placed, lambda file: self._run_one(by_file[file], file))
        return pool.outcome

    def _run_one(self, step: Step, file: LocalEntry) -> bool:
        """Move, copy or update one file in the drive, and return whether that worked.

        `origin` is the drive's file that has the wanted content. If it has changed or gone since it was listed, the
        item is added to `to_send` for an ordinary upload.
        """
        origin = self._drive.places[(step.origin or step.item).key].file or pb.FileEntry()
        with suppress(Missing, NameTaken, VersionMoved):
            there = origin
            if step.action is Action.MOVE:
                self._move(origin, file)
            elif step.action is Action.COPY:
                there = self._copy(origin, file, step.origin or step.item)
            if there.checksum == origin.checksum:
                update_in_drive(self._session, there, file.attributes)
                return True
        self.to_send.append(step.item)
        return False

    def _move(self, origin: pb.FileEntry, file: LocalEntry) -> None:
        """Move the drive's file `origin` to the place of the local `file`, unless it has changed since the listing."""
        request = pb.MoveFileRequest(
            session_token=self._session.token,
            file_id=origin.file_id,
            target_folder_id=file.folder.folder_id or "",
            new_name=file.path.name,
            expected_version=origin.version,
        )
        self._session.call(self._session.gateway.files.MoveFile, request, is_repeatable=True)

    def _copy(self, origin: pb.FileEntry, file: LocalEntry, old: Item) -> pb.FileEntry:
        """Copy a file, and return the copy. It has the newest content, which need not be the one that was listed."""
        request = pb.CopyFileRequest(
            session_token=self._session.token,
            file_id=origin.file_id,
            target_folder_id=file.folder.folder_id or "",
            new_name=file.path.name,
        )
        try:
            self._session.call(self._session.gateway.files.CopyFile, request, is_repeatable=True)
        except QuotaExceeded as error:
            # `old` is the item that is copied. Only if it is gone here was it renamed, so that --delete would help.
            if old.key in self._local.files:
                raise
            way_out = (
                f"With --delete, {self._drive.display_path(old)} would be moved instead of copied, which uses no extra "
                "storage."
            )
            raise QuotaExceeded.told(f"{error} {way_out}", error.facts) from error
        return existing_file(self._session, request.target_folder_id, request.new_name) or pb.FileEntry()
