"""Decide which files get previews, and describe what is known about them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from cloudgrpc.core.files.mime_types import BY_ENDING, usual_type
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, chunk_count

Size = Literal["thumbnail", "preview"]

# Thumbnails and previews have this type, which browsers, apps and messengers all show.
MIME_TYPE = "image/jpeg"

SIGNATURE = b"\xff\xd8\xff"
# Thumbnail and preview are chunks of their version, at these positions before its content. So they are repaired,
# copied, encrypted and collected with it.
POSITIONS: dict[Size, int] = {"thumbnail": -1, "preview": -2}

# At this size, a phone's screen of 32 tiles stays under 300 kB.
THUMBNAIL_BYTES = 9_000

PREVIEW_BYTES = 150_000

# This is one block of a disk.
MIN_BUDGET_BYTES = 4_096

# How many chunks are read from the beginning and from the end of a file. A video's index is at one of them.
CHUNKS_READ = {"picture": (15, 1), "pdf": (12, 4), "video": (2, 3)}

_GROUPS = {"image": "picture", "video": "video"}
_DRAWINGS = ("svg", "ico", "psd")
# The kinds of files, by ending and by MIME type. The page has the same tables.
ENDINGS = {
    ending: _GROUPS[group]
    for ending, mime_type in BY_ENDING.items()
    if ending not in _DRAWINGS
    if (group := mime_type.partition("/")[0]) in _GROUPS
} | {"pdf": "pdf"}

# The type of these two endings is left out, because files of TypeScript may have it, too.
TYPES = {BY_ENDING[ending]: kind for ending, kind in ENDINGS.items() if ending not in {"mts", "m2ts"}}


@dataclass(slots=True)
class MediaInfo:
    """What is known about a picture, video or PDF. The table `Media` explains the fields."""

    kind: str
    state: str
    taken_at: int
    width: int
    height: int
    duration_ms: int
    is_transposed: bool = False

    @property
    def has_tile(self) -> bool:
        """Whether a gallery shows it."""
        return self.kind != "pdf" and self.state in {"waiting", "ready"}


def kind_of(name: str, mime_type: str) -> str:
    """Return "picture", "video" or "pdf" by the MIME type or else the name, and "" for other files."""
    # These are macOS's attributes of another file, and TypeScript's declarations.
    if name.startswith("._") or name.endswith(".d.mts"):
        return ""
    _, dot, ending = name.rpartition(".")
    return TYPES.get(usual_type(mime_type)) or (ENDINGS.get(ending.lower(), "") if dot else "")


def budgets(size_bytes: int) -> tuple[int, int]:
    """Return the bytes that thumbnail and preview may have. No quota counts them, so their file's size does."""
    total = max(size_bytes, MIN_BUDGET_BYTES)
    thumbnail = min(THUMBNAIL_BYTES, total // 2)
    return thumbnail, min(PREVIEW_BYTES, total - thumbnail)


def parts(kind: str, size_bytes: int) -> list[tuple[int, int]]:
    """Return offset and length of the parts of a file that its decoder gets."""
    first, last = CHUNKS_READ[kind]
    tail = (chunk_count(size_bytes) - last) * CHUNK_BYTES
    if tail <= first * CHUNK_BYTES:
        return [(0, size_bytes)]
    return [(0, first * CHUNK_BYTES), (tail, size_bytes - tail)]
