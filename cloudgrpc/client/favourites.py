"""List, add and remove the user's favourites."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import path_key
from cloudgrpc.client import paging
from cloudgrpc.client.search import PAGE, to_remote_place
from cloudgrpc.errors import UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.session import Session


def list_favourites(session: Session) -> list[RemotePlace]:
    """Return the user's favourites sorted by path, including those in shared items."""
    request = pb.ListFavouritesRequest(session_token=session.token, page_size=PAGE)
    entries = (
        entry
        for page in paging.iter_pages(session, session.gateway.files.ListFavourites, request)
        for entry in page.found
    )
    return sorted(
        (to_remote_place(entry, entry.path, entry.permission) for entry in entries),
        key=lambda place: path_key(place.path),
    )


def set_favourite(session: Session, place: RemotePlace, *, is_favourite: bool) -> None:
    """Add a file or folder to the favourites, or remove it. Raises: UsageWrong, Missing."""
    if place.path == "/" or not place.entry_id:
        raise UsageWrong(reason=f"{place.path} can't be added to favourites; choose a file or folder inside it")
    request = pb.SetFavouriteRequest(session_token=session.token, file_id=place.entry_id, is_favourite=is_favourite)
    session.call(session.gateway.files.SetFavourite, request)
