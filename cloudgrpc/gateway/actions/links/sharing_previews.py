"""Tell an owner what a link would reveal, and which files it would withhold if it hides locations."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.photos import location_stripping, sidecar_files
from cloudgrpc.errors import CloudError, InvalidField, PositionStays
from cloudgrpc.gateway.meta.links import sharing_previews

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.actions.links.location_stripping import LocationStrippedDownloads
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.links.sharing_previews import ContainedFile, SharedContents

# The maximum number of files to examine per request. Each one requires reading a few chunks from the nodes.
MAX_EXAMINED = 25
MAX_NAMES = 50

# Pictures that are only withheld if they're damaged. They aren't examined unless there are few files.
_STRIPPED_PICTURES = (".jpg", ".jpeg", ".png", ".webp", ".heic", ".heif", ".avif", ".gif", ".bmp")
# Videos that are rarely withheld, so they're examined last.
_STRIPPED_VIDEOS = (".mp4", ".m4v", ".mov", ".3gp")


@dataclass(frozen=True)
class SharingPreview:
    """The fields of PreviewSharingResponse."""

    has_photos: bool
    has_file_request: bool
    is_shared_indirectly: bool
    withheld_names: list[str] = field(default_factory=list)
    withheld_count: int = 0
    is_partly_checked: bool = False


class SharingPreviews:
    def __init__(self, database: Database, downloads: LocationStrippedDownloads) -> None:
        self._db = database
        self._downloads = downloads

    async def get(
        self, principal: Principal, entry_ids: Sequence[str], album_id: str, *, with_withheld: bool
    ) -> SharingPreview:
        """Preview a link to the user's entries or album. Raises: InvalidField, and see `sharing_previews.read`."""
        if bool(entry_ids) == bool(album_id):
            raise InvalidField(field="file_ids", reason="specify either file_ids or album_id")
        if len(entry_ids) > sharing_previews.MAX_ENTRIES:
            raise InvalidField(field="file_ids", reason=f"must have at most {sharing_previews.MAX_ENTRIES} items")
        contents = await self._db.read(sharing_previews.read, principal, entry_ids, album_id)
        has_photos = not contents.is_complete or any(map(_is_media, contents.files))
        preview = SharingPreview(has_photos, contents.has_file_request, contents.is_shared_indirectly)
        return await self._add_withheld(principal, contents, preview) if with_withheld else preview

    async def _add_withheld(
        self, principal: Principal, contents: SharedContents, base: SharingPreview
    ) -> SharingPreview:
        sidecars = [file.name for file in contents.files if sidecar_files.has_sidecar_name(file.name)]
        candidates = [file for file in contents.files if not sidecar_files.has_sidecar_name(file.name)]
        if len(candidates) > MAX_EXAMINED:
            candidates = [
                file for file in candidates if _is_media(file) and not file.name.lower().endswith(_STRIPPED_PICTURES)
            ]
        elif len(candidates) > 1:
            candidates = [file for file in candidates if _is_media(file)]
        candidates.sort(key=lambda file: (file.name.lower().endswith(_STRIPPED_VIDEOS), file.name))
        is_partly_checked = not contents.is_complete or len(candidates) > MAX_EXAMINED
        names = []
        for file in candidates[:MAX_EXAMINED]:
            try:
                await self._downloads.open(principal, file.file_id)
            except PositionStays:
                names.append(file.name)
            except CloudError:
                # The file was just deleted, or its nodes are offline.
                is_partly_checked = True
        names += sorted(sidecars)
        return replace(
            base, withheld_names=names[:MAX_NAMES], withheld_count=len(names), is_partly_checked=is_partly_checked
        )


def _is_media(file: ContainedFile) -> bool:
    return location_stripping.is_likely_media(file.name, file.mime_type)
