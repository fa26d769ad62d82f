"""List and discard unfinished uploads for the shell's `uploads` command."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.shell.files.bulk_operations import BulkOperation
from cloudgrpc.client.terminal import render
from cloudgrpc.client.uploads import discard, list_with_folders, unfinished_uploads
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import UploadUnknown, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb


class UnfinishedUploads:
    """A user's unfinished uploads, including those that other people are sending to the user's drive."""

    def __init__(self, session: Session) -> None:
        self._session = session

    def show(self, is_json: bool) -> None:
        uploads = list_with_folders(self._session)
        if is_json:
            render.print_json([_upload_to_json(upload, folder) for upload, folder in uploads])
            return
        if not uploads:
            print("You don't have any unfinished uploads.")
            return
        rows = [
            (
                f"{upload.stored_bytes / max(upload.file_size, 1):.0%} of {format_size(upload.file_size)}",
                render.local_time(upload.ends_at),
                upload.upload_id,
                "a link" if upload.is_through_link else render.printable(upload.sender_email) or "you",
                render.printable(f"{(folder or '?').rstrip('/')}/{upload.filename}"),
            )
            for upload, folder in uploads
        ]
        render.print_table(["Stored", "Kept until", "ID", "From", "Name"], rows, right=["Stored"])

    def drop(self, upload_ids: Sequence[str], is_all: bool) -> None:
        """Discard the given unfinished uploads or, with `is_all`, all those that the user can resume.

        Raises: UsageWrong; a single error covering all failures.
        """
        if is_all == bool(upload_ids):
            raise UsageWrong(reason="uploads drop requires either --all or IDs from the list of uploads")
        known = {upload.upload_id: upload for upload in unfinished_uploads(self._session, whole_drive=True)}
        # The user can't resume someone else's upload or a single-stream upload.
        resumable_ids = [
            upload_id for upload_id, upload in known.items() if not (upload.sender_email or upload.is_single_stream)
        ]
        operation = BulkOperation()
        for upload_id in resumable_ids if is_all else map(str.lower, upload_ids):
            with operation.attempt():
                if upload_id not in known:
                    raise UploadUnknown(upload_id=upload_id)
                discard(self._session, upload_id)
                print(f"Discarded the upload of {render.printable(known[upload_id].filename)}")
        if is_all and not known:
            print("You don't have any unfinished uploads.")
        elif is_all and len(known) > len(resumable_ids):
            print(
                f"Skipped uploads that are still in progress or from other people: {len(known) - len(resumable_ids)}. "
                "To discard them, specify their IDs."
            )
        operation.finish("discarded")


def _upload_to_json(upload: pb.UploadStatus, folder: str | None) -> dict[str, object]:
    """Return an unfinished upload as JSON data.

    id                 the ID to pass to `uploads drop`
    name               the filename
    folder             path of the target folder; null if it no longer exists
    size               size of the whole file in bytes
    stored_bytes       bytes stored so far
    created_at         when the upload started
    ends_at            when the upload expires unless it is resumed
    sender             the sender's email address if it's someone else, or null
    through_link       whether a visitor is uploading through a link
    """
    return {
        "id": upload.upload_id,
        "name": upload.filename,
        "folder": folder,
        "size": upload.file_size,
        "stored_bytes": upload.stored_bytes,
        "created_at": upload.created_at,
        "ends_at": upload.ends_at,
        "sender": upload.sender_email or None,
        "through_link": upload.is_through_link,
    }
