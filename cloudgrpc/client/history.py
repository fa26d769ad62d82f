"""List, restore and delete a drive's history: events, previous versions and the trash."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import losses, paging
from cloudgrpc.client.session import TREE_TIMEOUT_S
from cloudgrpc.errors import UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.session import Session

EVENTS_PER_PAGE = 1000


def iter_event_pages(session: Session, wanted: int, folder_id: str = "") -> Iterator[list[pb.HistoryEntry]]:
    """Yield pages of the user's events, or of a folder's changes, up to `wanted` in total (0 for all)."""
    request = pb.ListHistoryRequest(
        session_token=session.token, page_size=min(wanted or EVENTS_PER_PAGE, EVENTS_PER_PAGE), folder_id=folder_id
    )
    return paging.limit_items(
        (page.entries for page in paging.iter_pages(session, session.gateway.history.ListHistory, request)), wanted
    )


def list_versions(session: Session, file: RemotePlace) -> Iterator[pb.VersionEntry]:
    """Yield the versions of a file, newest first."""
    request = pb.ListVersionsRequest(session_token=session.token, file_id=file.entry_id)
    for page in paging.iter_pages(session, session.gateway.history.ListVersions, request):
        yield from page.versions


def restore_version(session: Session, file: RemotePlace, number: int, if_version: int | None, *, reveal: bool) -> int:
    """Restore the content of a previous version and return the latest version number. For `reveal`, see `restore`."""
    request = pb.RestoreVersionRequest(
        session_token=session.token, file_id=file.entry_id, version=number, expected_version=if_version, reveal=reveal
    )
    return session.call(session.gateway.history.RestoreVersion, request).version


def delete_version(session: Session, file: RemotePlace, number: int, if_match: str = "") -> None:
    request = pb.DeleteVersionRequest(
        session_token=session.token, file_id=file.entry_id, version=number, if_match=if_match
    )
    session.call(session.gateway.history.DeleteVersion, request)


def delete_previous_versions(
    session: Session, place: RemotePlace, if_match: str = ""
) -> pb.DeleteOlderVersionsResponse:
    """Permanently delete the previous versions of a file, or of all files under a folder."""
    entry_id = losses.versions_scope_id(place)
    request = pb.DeleteOlderVersionsRequest(session_token=session.token, file_id=entry_id, if_match=if_match)
    return session.call(session.gateway.history.DeleteOlderVersions, request, TREE_TIMEOUT_S)


def iter_trash_pages(session: Session, size: int = 0, *, kept: bool = False) -> Iterator[Sequence[pb.TrashEntry]]:
    """Yield pages of items in the trash, newest first. If `size` is 0, the gateway chooses the page size.

    With `kept`, yield what backup keys have deleted or replaced instead.
    """
    request = pb.ListTrashRequest(session_token=session.token, page_size=size, kept_only=kept)
    for page in paging.iter_pages(session, session.gateway.history.ListTrash, request):
        for entry in page.entries:
            entry.path = session.to_seen_path(entry.path)
        yield page.entries


def restore(
    session: Session,
    entry_id: str,
    folder: RemotePlace | None,
    name: str,
    ignores_warnings: bool = False,
    *,
    reveal: bool,
) -> str:
    """Restore an item from the trash and return its new path.

    `folder`, `name`: pass None and "" to use the original folder and name. `ignores_warnings`: instead of failing, use
    the root folder if the original folder no longer exists, and add a number if the name is taken. `reveal`: go
    ahead even if people who have never seen the item will get access to it.

    Raises: NameTaken, PlaceGone, WouldReveal.
    """
    request = pb.RestoreFileRequest(
        session_token=session.token,
        file_id=entry_id,
        target_folder_id=folder.entry_id if folder else None,
        new_name=name,
        make_room=ignores_warnings,
        reveal=reveal,
    )
    return session.to_seen_path(session.call(session.gateway.history.RestoreFile, request, TREE_TIMEOUT_S).path)


def restore_since(session: Session, since: str, *, kept: bool, reveal: bool) -> pb.RestoreSinceResponse:
    """Restore everything deleted since the given RFC 3339 timestamp. For `kept`, see `iter_trash_pages`."""
    request = pb.RestoreSinceRequest(session_token=session.token, since=since, kept_only=kept, reveal=reveal)
    return session.call(session.gateway.history.RestoreSince, request, TREE_TIMEOUT_S)


def preview_rewind(
    session: Session, folder: RemotePlace | None = None, moment: str = "", *, reveal: bool, trash_photos: bool
) -> pb.PreviewRewindResponse:
    """Return the changes a rewind would make. With no folder or timestamp, preview undoing the last rewind.

    `reveal`: also rewind items that a link or share would then show to new people, instead of withholding them.
    `trash_photos`: also move photos and videos added since then to the trash, instead of keeping them.
    """
    if folder and (folder.is_shared_list or not folder.is_folder):
        raise UsageWrong(reason=f"{folder.path} isn't a folder in your drive")
    folder_id = folder.entry_id if folder else ""
    options = pb.RewindOptions(reveal=reveal, trash_photos=trash_photos)
    request = pb.PreviewRewindRequest(session_token=session.token, folder_id=folder_id, moment=moment, options=options)
    return _request_rewind_preview(session, request)


def refresh_rewind_preview(session: Session, preview: pb.PreviewRewindResponse) -> pb.PreviewRewindResponse:
    """Return what the same rewind would change now."""
    request = pb.PreviewRewindRequest(
        session_token=session.token, folder_id=preview.folder_id, moment=preview.moment, options=preview.options
    )
    return _request_rewind_preview(session, request)


def _request_rewind_preview(session: Session, request: pb.PreviewRewindRequest) -> pb.PreviewRewindResponse:
    preview = session.call(session.gateway.history.PreviewRewind, request, TREE_TIMEOUT_S)
    for change in preview.changes:
        change.path = session.to_seen_path(change.path)
        change.source = session.to_seen_path(change.source)
    preview.last_rewound_path = session.to_seen_path(preview.last_rewound_path)
    preview.received_paths[:] = [session.to_seen_path(path) for path in preview.received_paths]
    return preview


def rewind(
    session: Session, preview: pb.PreviewRewindResponse, on_remaining: Callable[[int], object] = int, if_match: str = ""
) -> int:
    """Carry out a rewind, and return how many of its changes could not be made. Raises: PreconditionFailed."""
    request = pb.RewindRequest(
        session_token=session.token,
        folder_id=preview.folder_id,
        moment=preview.moment,
        options=preview.options,
        rewind_id=preview.rewind_id,
        if_match=if_match,
    )
    while not (response := session.call(session.gateway.history.Rewind, request, TREE_TIMEOUT_S)).is_finished:
        request.rewind_id = response.rewind_id
        on_remaining(response.left)
    return response.left


def empty_trash(session: Session, if_match: str = "") -> pb.EmptyTrashResponse:
    request = pb.EmptyTrashRequest(session_token=session.token, if_match=if_match)
    return session.call(session.gateway.history.EmptyTrash, request, TREE_TIMEOUT_S)
