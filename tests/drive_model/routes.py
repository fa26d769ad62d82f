"""The routes for downloading a file's content. Each function returns what it received, or None if it was rejected."""

from __future__ import annotations

import io
import zipfile
from typing import TYPE_CHECKING
from urllib.parse import quote

import grpc

from drive_model.drive import InvariantViolation
from drive_model.model import GrantKind

if TYPE_CHECKING:
    from drive_model.drive import Drive
    from drive_model.model import ClusterModel, Entry, ModelGrant
    from support.clients.grpc_user import GrpcUser

REJECTION_CODES = {
    grpc.StatusCode.NOT_FOUND,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
    grpc.StatusCode.FAILED_PRECONDITION,
}


def download(drive: Drive, user: GrpcUser, file: Entry, number: int) -> bytes | None:
    try:
        pieces = drive.call(user, "DownloadFile", file_id=file.entry_id, version=number)
    except grpc.RpcError as error:
        if error.code() in REJECTION_CODES:
            return None
        raise
    return b"".join(piece.chunk_data for piece in pieces)


def download_in_web_app(drive: Drive, user: GrpcUser, file: Entry, number: int) -> bytes | None:
    cookie = f"cloudgrpc-{drive.web_port}={user.token}"
    return _get(drive, f"/files/{file.entry_id}/file?version={number}&download=1", Cookie=cookie)


MEMBER_ROUTES = (download, download_in_web_app)


def visit_file(drive: Drive, model: ClusterModel, grant: ModelGrant, file: Entry) -> bytes | None:
    """Fetch one file as a visitor who has a link or a media player URL."""
    if grant.way is GrantKind.PLAYER:
        return _get(drive, grant.reader)
    return _get(drive, f"{file_url(model, grant, file)}?download=1")


def visit_all(drive: Drive, grant: ModelGrant, *, is_folder: bool) -> list[bytes]:
    """Fetch every file behind a link or a media player URL. A folder is downloaded as a ZIP archive."""
    body = _get(drive, grant.reader if grant.way is GrantKind.PLAYER else f"{grant.reader}?download=1")
    if body is None:
        return []
    if not is_folder:
        return [body]
    with zipfile.ZipFile(io.BytesIO(body)) as archive:
        contents = [archive.read(member) for member in archive.infolist() if not member.is_dir()]
    # A note takes the place of a member's sidecar file, whose location can't be removed.
    return [content for content in contents if not content.startswith(b"This file wasn't included because")]


def file_url(model: ClusterModel, link: ModelGrant, file: Entry) -> str:
    return "/".join([link.reader, *map(quote, model.relative_path(link, file))])


def _get(drive: Drive, target: str, **headers: str) -> bytes | None:
    status, body = drive.http("GET", target, **headers)
    if status >= 500:
        raise InvariantViolation(f"GET {target} failed with {status}: {body[-300:]!r}")
    return body if status == 200 else None
