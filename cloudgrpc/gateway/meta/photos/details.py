"""Read the photo details that the viewer shows but listings omit to stay small."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.files import file_search, tree
from cloudgrpc.gateway.meta.photos import captions, live_photos

if TYPE_CHECKING:
    from cloudgrpc.core.photos.captions import Caption
    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal


@dataclass(frozen=True)
class PhotoDetails:
    caption: Caption
    # The video, if this is a Live Photo or an edited copy of one.
    motions: list[File]


def get_for_photo(principal: Principal, file_id: str) -> PhotoDetails:
    """Return the details of a file that the user can view. Raises: Missing."""
    file = tree.resolve_entry(principal, file_id)
    motions: list[File] = []
    # A member who only has access to the still image can't access its folder, and must not find out about the video
    # next to it.
    with suppress(Missing):
        folder = tree.resolve_folder(principal, file.parent_id or "")
        video_ids = [video_id for _, video_id in live_photos.find_videos([file.entry_id])]
        video_ids = video_ids or live_photos.find_videos_of_original(file.entry_id, file.name)
        motions += file_search.get_files_by_id(principal, folder, video_ids).values()
    return PhotoDetails(captions.get_for_file(file.entry_id), motions)
