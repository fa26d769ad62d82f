"""Search a folder recursively, page by page. Used by the `find` and `du` commands."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import path_key
from cloudgrpc.client import paging
from cloudgrpc.client.address import Address, address_of
from cloudgrpc.client.places import RemotePlace
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.session import Session

PAGE = 1000


@dataclass(frozen=True)
class WordMatch:
    place: RemotePlace
    # A line of the file's text, which is untrusted. Empty if the path has all the words.
    snippet: str = ""
    # The snippet's page in a PDF, or 0.
    page: int = 0


@dataclass(frozen=True)
class WordResults:
    matches: list[WordMatch]
    unread_count: int
    # False if content search is turned off.
    supports_contents: bool
    partly_read_count: int = 0
    # The path and reason of each file that the gateway listed.
    partly_read: tuple[tuple[str, str], ...] = ()


def search(session: Session, folder: RemotePlace, request: pb.SearchFilesRequest) -> Iterator[list[RemotePlace]]:
    """Yield the items under a folder that match `request`, one list per page.

    `request` contains the search criteria, without a session token, folder or page size. Results are in no
    particular order.

    Raises: Missing.
    """
    for page in _iter_pages(session, folder, request):
        yield [_locate(entry, folder) for entry in page.found]


def find_damaged_ids(session: Session, folder: RemotePlace) -> set[str]:
    pages = search(session, folder, pb.SearchFilesRequest(only_damaged=True))
    return {place.entry_id for page in pages for place in page}


def search_with_contents(session: Session, folder: RemotePlace, request: pb.SearchFilesRequest) -> WordResults:
    """Return the name matches for `request.words` sorted by path, followed by the content matches, best first.

    Raises: Missing.
    """
    pages = list(_iter_pages(session, folder, request))
    places = {place.entry_id: place for page in pages for place in (_locate(entry, folder) for entry in page.found)}
    matches = [WordMatch(place) for place in sorted(places.values(), key=lambda place: path_key(place.path))]
    if not pages[-1].supports_contents:
        return WordResults(matches, unread_count=0, supports_contents=False)

    pages = list(_iter_pages(session, folder, request, in_contents=True))
    # A file that is renamed during the search can be returned twice.
    found = {entry.file.file_id: entry for page in pages for entry in page.found if entry.file.file_id not in places}
    for entry in sorted(found.values(), key=lambda entry: (-entry.content_match.score, entry.path)):
        snippet = "".join(part.text for part in entry.content_match.snippet)
        matches.append(WordMatch(_locate(entry, folder), snippet, entry.content_match.page))
    return WordResults(
        matches,
        unread_count=sum(page.unread_count for page in pages),
        supports_contents=pages[-1].supports_contents,
        partly_read_count=sum(page.partly_read_count for page in pages),
        partly_read=tuple(
            (path_from(folder.path, file.path), file.reason) for page in pages for file in page.partly_read
        ),
    )


def _iter_pages(
    session: Session, folder: RemotePlace, criteria: pb.SearchFilesRequest, *, in_contents: bool = False
) -> Iterator[pb.SearchFilesResponse]:
    request = pb.SearchFilesRequest(
        session_token=session.token, folder_id=folder.entry_id, page_size=PAGE, in_contents=in_contents
    )
    request.MergeFrom(criteria)
    return paging.iter_pages(session, session.gateway.files.SearchFiles, request)


def _locate(found: pb.FoundEntry, folder: RemotePlace) -> RemotePlace:
    if found.share_entry_id:
        return to_remote_place(found, found.path, found.permission)
    return to_remote_place(found, path_from(folder.path, found.path), folder.permission)


def to_remote_place(found: pb.FoundEntry, path: str, permission: str) -> RemotePlace:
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
