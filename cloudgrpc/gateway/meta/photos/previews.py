"""Look up the stored thumbnails and previews of versions, and discard lost ones."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from peewee import SQL, ModelSelect, fn

from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.errors import CloudError, Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.backups.restore_mode import is_read_only
from cloudgrpc.gateway.meta.files import chunk_lists, files, purging, tree
from cloudgrpc.gateway.meta.files.models import Extent
from cloudgrpc.gateway.meta.photos import media, thumbnails
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.replication.models import Copy

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.gateway.meta.files.chunk_lists import VersionChunk
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal

# The number of thumbnails and previews checked per run.
PAGE = 1_000


class RequestedVersion(NamedTuple):
    """A file version whose thumbnail or preview is requested. `version` is its number, or 0 for the latest."""

    file_id: str
    version: int


@dataclass(frozen=True)
class PreviewLookup:
    # The chunk that stores the image, or else a thumbnail that a client uploaded.
    picture: VersionChunk | bytes | None
    is_waiting: bool


def find_many(
    principal: Principal, requested: Sequence[RequestedVersion], size: Size
) -> list[tuple[File, PreviewLookup] | CloudError]:
    """Look up files with their thumbnails or previews (depending on `size`), in the order of `requested`.

    Files in the user's trash are found too, but only their latest version. If a lookup fails, an error is returned in
    place of that file: Missing, VersionUnknown, KeyDamaged or MasterKeyMissing.
    """
    newest = files.find_in_accessible_folders(principal, [request.file_id for request in requested])
    stored = chunk_lists.get_chunks_at(POSITIONS[size], {file.version_id: file.seal for file in newest.values()})

    def find_one(request: RequestedVersion) -> tuple[File, PreviewLookup] | CloudError:
        try:
            file = newest.get(request.file_id)
            if file is None or request.version not in {0, file.version}:
                file = _find_file(principal, request)
            chunk = stored.get(file.version_id)
            return file, PreviewLookup(chunk, is_waiting=False) if chunk else find(file.version_id, size)
        except CloudError as error:
            return error

    return [find_one(request) for request in requested]


def find(version_id: str, size: Size) -> PreviewLookup:
    """Return a version's thumbnail or preview. Thumbnails fall back to one that a client uploaded.

    Raises: KeyDamaged.
    """
    # Read the state first, so that images stored between the two queries are still found.
    _, state = _get_state(version_id) or ("", "")
    for chunk in chunk_lists.list_chunks(version_id, POSITIONS[size] - 1, 1):
        return PreviewLookup(chunk, is_waiting=False)
    return PreviewLookup(thumbnails.read(version_id) if size == "thumbnail" else None, state == "waiting")


def find_lost(after: str) -> tuple[list[str], str]:
    """Check the next page of stored thumbnails and previews after a chunk ID.

    Return the versions that have an image with no good copy, and the chunk ID to continue from.
    """
    page = _list_preview_page(after)
    versions = {version_id for _, version_id, is_kept in page if not is_kept}
    return sorted(versions), page[-1][0] if len(page) == PAGE else ""


def discard(version_id: str) -> None:
    """Discard a version's generated images so that they're regenerated.

    This deletes the extents of its thumbnail, preview and small video copy, and queues the preview job.
    """
    row = _get_state(version_id)
    if row is None or is_read_only():
        return
    # The lock stops a concurrent copy of the file from adding new references to the chunks.
    tree.lock([row[0]])
    purging.release_previews(version_id)
    Media.update(state="waiting").where(Media.version == version_id, Media.state == "ready").execute()
    media.queue_waiting(Media.version == version_id)


def _find_file(principal: Principal, requested: RequestedVersion) -> File:
    try:
        return files.find_file(principal, requested.file_id, requested.version)
    except Missing:
        file = files.find_including_trash(principal, requested.file_id)
        if requested.version not in {0, file.version}:
            raise
        return file


@prepared.rows(tuple[str, str, int])
def _list_preview_page(after: str) -> ModelSelect[Extent]:
    good = Copy.select(Copy.chunk).where(Copy.chunk == Extent.chunk, Copy.state == "good")
    query = Extent.select(Extent.chunk, Extent.version, fn.EXISTS(good))
    # SQLite only uses the partial index if the condition has no bound parameters.
    return query.where(SQL("position < 0"), Extent.chunk > after).order_by(Extent.chunk).limit(PAGE)


@prepared.row(tuple[str, str])
def _get_state(version_id: str) -> ModelSelect[Media]:
    return Media.select(Media.account_id, Media.state).where(Media.version == version_id)
