"""List and discard unfinished uploads."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.errors import Missing
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.session import Session

PAGE = 100


def unfinished_uploads(session: Session, *, whole_drive: bool = False) -> Iterator[pb.UploadStatus]:
    """Yield the user's unfinished uploads.

    With `whole_drive`, also include all other uploads that count against the user's quota.
    """
    request = pb.ListUploadsRequest(session_token=session.token, page_size=PAGE, whole_drive=whole_drive)
    for page in paging.iter_pages(session, session.gateway.uploads.ListUploads, request):
        yield from page.uploads


def list_with_folders(session: Session) -> list[tuple[pb.UploadStatus, str | None]]:
    """Return the unfinished uploads, each with its folder's path.

    The path is None if the folder has been deleted or is no longer shared.
    """
    uploads = list(unfinished_uploads(session, whole_drive=True))
    paths = {
        folder_id: _get_folder_path(session, folder_id) for folder_id in {upload.parent_folder_id for upload in uploads}
    }
    return [(upload, paths[upload.parent_folder_id]) for upload in uploads]


def discard(session: Session, upload_id: str) -> None:
    """Discard an unfinished upload, which frees its quota."""
    request = pb.CancelUploadRequest(session_token=session.token, upload_id=upload_id)
    session.call(session.gateway.uploads.CancelUpload, request)


def _get_folder_path(session: Session, folder_id: str) -> str | None:
    request = pb.ResolvePathRequest(session_token=session.token, folder_id=folder_id)
    with suppress(Missing):
        return session.call(session.gateway.files.ResolvePath, request).path or "/"
    return None
