"""Recognize the side files of Google Takeout, which say when a photo was taken.

`a.jpg` has `a.jpg.supplemental-metadata.json` or `a.jpg.json`. Google cuts such names to 51 characters. The side file
of `a(1).jpg` ends in `(1).json`. Edited copies and the videos of Live Photos have none of their own.
"""

from __future__ import annotations

import json
import re

from cloudgrpc.core.photos.media import kind_of

MAX_BYTES = 64 << 10
CUT_BYTES = 45  # a name that was cut has at least so many before ".json"
_SIDE = re.compile(r"(.+?)(\(\d+\))?\.json", re.DOTALL)
_PHOTO = re.compile(r"(.*?)(\(\d+\))?(\.[^.]*)?", re.DOTALL)
_LAST_WORD = re.compile(r"-(\w+)(?=(\(\d+\))?\.\w+$)")
_EDITED = ("edited", "modifié", "bearbeitet", "editado")
_SUFFIX = ".supplemental-metadata"


def is_side_file(name: str, size_bytes: int) -> bool:
    side = _SIDE.fullmatch(name) if name.endswith(".json") and 0 < size_bytes <= MAX_BYTES else None
    if not side:
        return False
    whole, _, last = side[1].rpartition(".")
    photo = whole if _SUFFIX.startswith(f".{last}") else side[1]
    return len(side[1].encode()) >= CUT_BYTES or kind_of(photo, "") in {"picture", "video"}


def start_of(name: str) -> str:
    """Return how the names of a photo and of its side file both begin, given either."""
    start = re.sub(r"(\(\d+\))?(-[^-.\d]+)?(\(\d+\))?\.3?[a-zA-Z].*", "", name, count=1, flags=re.DOTALL) or name[:1]
    return start.encode()[:30].decode(errors="ignore")


def fit(side_name: str, name: str, *, is_motion: bool = False) -> int:
    """Return how well a side file's name fits a photo's: 0 is not at all, and more is better."""
    side = _SIDE.fullmatch(side_name)
    photo = _PHOTO.fullmatch(_unedited(name))
    if not side or not photo:
        return 0
    stem, number, ending = photo.groups("")
    endings = (ending, ".HEIC", ".heic", ".JPG", ".jpg") if is_motion else (ending,)
    originals = [(name, ""), *((stem + one, number) for one in endings)]
    for place, (original, wanted) in enumerate(originals):
        is_long = len(side[1]) >= len(original) or len(side[1].encode()) >= CUT_BYTES
        if is_long and (original + _SUFFIX).startswith(side[1]) and (side[2] or "") == wanted:
            return len(originals) - place
    return 0


def taken_at(content: bytes) -> int | None:
    """Return the time in a side file, in microseconds of UTC, or None if it has none."""
    try:
        seconds = int(json.loads(content)["photoTakenTime"]["timestamp"])
    except (ValueError, LookupError, TypeError, OverflowError, RecursionError):
        return None
    return seconds * 1_000_000 if abs(seconds) < 1 << 33 else None


def _unedited(name: str) -> str:
    """Return a name without the word for an edited copy, which is cut in long names."""
    word = _LAST_WORD.search(name)
    is_cut = len(name.encode()) > CUT_BYTES
    if word and any(one.startswith(word[1]) if is_cut else one == word[1] for one in _EDITED):
        return name[: word.start()] + name[word.end() :]
    return name
