"""Decide which files get previews, and describe what is known about them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from cloudgrpc.core.files.mime_types import BY_EXTENSION, normalize_type
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks

Size = Literal["thumbnail", "preview"]

# The MIME type of thumbnails and previews. Browsers, apps and messengers can all display it.
MIME_TYPE = "image/jpeg"

SIGNATURE = b"\xff\xd8\xff"
# The thumbnail and preview are stored as chunks of the file version, at these positions before its content. This way
# they're repaired, copied, encrypted and garbage-collected along with it.
POSITIONS: dict[Size, int] = {"thumbnail": -1, "preview": -2}

# Keeps a phone screen of 32 thumbnails under 300 kB.
THUMBNAIL_BYTES = 9_000

PREVIEW_BYTES = 150_000

# One disk block.
MIN_BUDGET_BYTES = 4_096

# The number of chunks to read from the start and from the end of a file. A video's index can be at either end.
CHUNKS_READ = {"picture": (15, 1), "pdf": (12, 4), "video": (2, 3)}

# The largest photo or PDF that is converted on demand. The decoder keeps the whole file in memory.
MAX_CONVERTED_BYTES = 64 << 20

# A file with one of these extensions is a Motion Photo if it has a duration. The web app has the same list.
MOTION_PHOTO_EXTENSIONS = ("jpg", "jpeg", "heic", "heif")

_GROUPS = {"image": "picture", "video": "video"}
_DRAWINGS = ("svg", "ico", "psd")
# File kinds by extension and by MIME type. The web app has the same tables.
KINDS_BY_EXTENSION = {
    ending: _GROUPS[group]
    for ending, mime_type in BY_EXTENSION.items()
    if ending not in _DRAWINGS
    if (group := mime_type.partition("/")[0]) in _GROUPS
} | {"pdf": "pdf"}

# Leave out the MIME type for these two extensions, because TypeScript files can have it too.
KINDS_BY_MIME_TYPE = {
    BY_EXTENSION[ending]: kind for ending, kind in KINDS_BY_EXTENSION.items() if ending not in {"mts", "m2ts"}
}


@dataclass(slots=True)
class MediaInfo:
    """Metadata for a picture, video or PDF. See the `Media` table for the fields."""

    kind: str
    state: str
    taken_at: int
    width: int
    height: int
    duration_ms: int
    is_transposed: bool = False

    @property
    def has_tile(self) -> bool:
        """Whether the file appears in a gallery."""
        return self.kind != "pdf" and self.state in {"waiting", "ready"}


def detect_kind(name: str, mime_type: str) -> str:
    """Return "picture", "video" or "pdf" based on the MIME type, then the name. Return "" for other files."""
    # Skip macOS attribute files and TypeScript declaration files.
    if name.startswith("._") or name.endswith(".d.mts"):
        return ""
    _, dot, extension = name.rpartition(".")
    return KINDS_BY_MIME_TYPE.get(normalize_type(mime_type)) or (
        KINDS_BY_EXTENSION.get(extension.lower(), "") if dot else ""
    )


def compute_size_budgets(size_bytes: int) -> tuple[int, int]:
    """Return the maximum thumbnail and preview sizes in bytes.

    They don't count towards any quota, so the size of the original file limits them instead.
    """
    total = max(size_bytes, MIN_BUDGET_BYTES)
    thumbnail = min(THUMBNAIL_BYTES, total // 2)
    return thumbnail, min(PREVIEW_BYTES, total - thumbnail)


def list_ranges_to_decode(kind: str, size_bytes: int) -> list[tuple[int, int]]:
    """Return the offset and length of each part of a file that's passed to the decoder."""
    first, last = CHUNKS_READ[kind]
    tail = (count_chunks(size_bytes) - last) * CHUNK_BYTES
    if tail <= first * CHUNK_BYTES:
        return [(0, size_bytes)]
    return [(0, first * CHUNK_BYTES), (tail, size_bytes - tail)]
