"""Search a folder recursively, page by page. Used by the `find` and `du` commands."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.client.address import Address, address_of
from cloudgrpc.client.places import RemotePlace
from cloudgrpc.errors import NotOffered

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PAGE = 1000


def search(session: Session, folder: RemotePlace, request: pb.SearchFilesRequest) -> Iterator[list[RemotePlace]]:
    """Yield the items under a folder that match `request`, one list per page.

    `request` contains the search criteria; this function sets its session token, folder and page size. Results are in
    no particular order.

    Raises: Missing, NotOffered.
    """
    request.session_token = session.token
    request.folder_id = folder.entry_id
    request.page_size = PAGE
    for page in paging.pages(session, session.gateway.files.SearchFiles, request):
        # An older gateway would ignore these criteria, and list files that the user didn't ask for.
        if (request.words or request.category or request.older_than) and not page.supports_words:
            raise NotOffered(method="searching by words, category or end date")
        yield [
            place_of(entry, entry.path, entry.permission)
            if entry.share_entry_id
            else place_of(entry, path_from(folder.path, entry.path), folder.permission)
            for entry in page.found
        ]


def place_of(found: pb.FoundEntry, path: str, permission: str) -> RemotePlace:
    if found.HasField("file"):
        file = found.file
        return RemotePlace(file.file_id, file.filename, path, file, permission=permission)
    folder = found.folder
    return RemotePlace(folder.folder_id, folder.folder_name, path, folder=folder, permission=permission)


def path_from(searched: str, reported_path: str) -> str:
    """Return the path that the user would type for a result found under the folder `searched`.

    `reported_path`: the path from the gateway, which starts at the user's root folder. Inside a share it starts with
    the shared folder instead, which may have a different name in this user's list.
    """
    address = address_of(searched)
    if not address.is_shared:
        return reported_path
    below = address_of(reported_path).names[1:]
    return str(Address((*address.names[:2], *below), is_shared=True))
