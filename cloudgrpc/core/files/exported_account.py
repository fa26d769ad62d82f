"""Define the human-readable file in which an export stores what regular files can't, for an import to read.

The file ADDRESS.json is stored next to the folder ADDRESS. Its paths are relative to that folder, use "/" as the
separator, and are spelled as they are on disk.
"""

from __future__ import annotations

import msgspec

FORMAT = 1
SUFFIX = ".json"

# The subfolder that contains an export's index. It also identifies a folder as an export.
STATE_FOLDER = ".cloudgrpc-export"
EARLIER_FOLDER = "earlier"
INCOMPLETE_FOLDER = "incomplete"


class ExportedAlbum(msgspec.Struct):
    """An album, with the paths of its files and folders in the album's order."""

    name: str
    members: list[str]


class ExportedCaption(msgspec.Struct):
    text: str = ""
    people: list[str] = []


class ExportedAccount(msgspec.Struct):
    """An account's albums and annotations. `cloudgrpc_export` is the format version."""

    cloudgrpc_export: int
    address: str
    name: str = ""
    albums: list[ExportedAlbum] = []
    favourites: list[str] = []
    captions: dict[str, ExportedCaption] = {}

    # Photo dates set by the owner, by path, in RFC 3339 format. The camera's clock is treated as UTC.
    corrected_dates: dict[str, str] = {}

    # Days that the owner doesn't want to be reminded of, such as "2024-03-15".
    hidden_days: list[str] = []

    # Files and folders that the owner has hidden from the timeline (true) or unhidden (false).
    hidden: dict[str, bool] = {}
    # The folders in `hidden` that were renamed or copied from "Locked Folder", and can't be searched either.
    locked: list[str] = []
    hides_screenshots: bool = False

    # Files and folders whose names couldn't be stored on the disk. Maps each path to the original name of its last
    # component.
    original_names: dict[str, str] = {}

    def encode(self) -> bytes:
        return msgspec.json.format(msgspec.json.encode(self)) + b"\n"
