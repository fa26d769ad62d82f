"""Match Google Takeout sidecar files to their photos, and read when each photo was taken.

Google names sidecar files as follows:

- The sidecar file for `a.jpg` is `a.jpg.supplemental-metadata.json`, or `a.jpg.json` in older exports.
- A photo uploaded without a file extension gets `a.json`, even though Google names the photo `a.jpg`.
- Names are truncated to 51 characters, keeping ".json".
- A duplicate's number moves to the end, so `a(1).jpg` gets `a.jpg(1).json`.
- An edited copy shares the original's sidecar file. Its name includes a hyphen and a word in the user's language, such
  as `a-edited.jpg` or `a-bewerkt.jpg`. Any word is accepted, but a photo's own sidecar file always takes priority.
- A Live Photo's video shares the still image's sidecar file.

The web app applies the same rules before an import, in `sidecar_names.ts`. Both implementations are tested against the
same table of cases.
"""

from __future__ import annotations

import json
import re
import unicodedata
from dataclasses import dataclass

from cloudgrpc.core.photos.media import detect_kind

# Parsing a file of this size blocks the gateway for a few milliseconds. It must fit into one chunk.
MAX_BYTES = 1 << 20

# The minimum number of bytes before ".json" in a truncated name.
MIN_TRUNCATED_BYTES = 45
# The maximum number of characters before ".json" in a truncated name.
MAX_CUT_LETTERS = 51
# Larger timestamps are centuries away, and would overflow the database column.
MAX_TIMESTAMP_S = 1 << 33

_SUFFIX = ".supplemental-metadata"
# The maximum number of suffixes such as "-edited" in one name, as in "a-EFFECTS-edited.jpg".
_MAX_EDITS = 2
# The last Unicode character. No name contains it, so it works as the upper bound for names with a given prefix.
_LAST_CHARACTER = "\U0010ffff"
_STILL_EXTENSIONS = (".HEIC", ".heic", ".JPG", ".jpg")

_SIDECAR_NAME = re.compile(r"(?P<stem>.+?)(?P<number>\(\d+\))?\.json", re.DOTALL)
_PHOTO_NAME = re.compile(r"(?P<stem>.*?)(?P<number>\(\d+\))?(?P<ending>\.[^.]*)?", re.DOTALL)
# Matches "-edited" in "a-edited.jpg" and "a-edited(1).jpg".
_LAST_WORD = re.compile(r"(?<=.)-(?P<word>[^-.()]+)(?=(\(\d+\))?\.\w+$)")


@dataclass(frozen=True)
class SidecarMetadata:
    """When a photo was taken (UTC, in microseconds), and whether Google hid it from the timeline."""

    taken_at: int | None = None
    hides_photo: bool = False


def is_small_json(name: str, size_bytes: int) -> bool:
    """Return whether a file could be a sidecar file if a photo with a matching name were next to it."""
    return name.endswith(".json") and 0 < size_bytes <= MAX_BYTES


def is_sidecar(name: str, size_bytes: int) -> bool:
    """Return whether a file looks like a sidecar file from its name and size alone.

    A name like `a.json` is too generic to count.
    """
    if not is_small_json(name, size_bytes):
        return False
    match = _SIDECAR_NAME.fullmatch(name)
    if match is None:
        return False
    stem = match["stem"]
    # A truncated name may have lost the photo's file extension.
    if _may_be_truncated(stem):
        return True
    before_last_part, _, last_part = stem.rpartition(".")
    has_suffix = _SUFFIX.startswith(f".{last_part}")
    photo_name = before_last_part if has_suffix else stem
    return detect_kind(photo_name, "") in {"picture", "video"}


def guess_sidecar_names(name: str, *, is_motion: bool = False) -> dict[str, bool]:
    """Return the possible names of a photo's sidecar file, most likely first.

    Each value says whether that name truncates the photo's name, in which case it may match other photos too.
    `is_motion` means that the file is a Live Photo's video.
    """
    names: dict[str, bool] = {}
    for original, number in _list_candidate_names(name, is_motion=is_motion):
        full_stem = original + _SUFFIX
        for length in range(len(full_stem), len(original) - 1, -1):
            names.setdefault(f"{full_stem[:length]}{number}.json", False)
        for length in range(min(len(original) - 1, MAX_CUT_LETTERS), 0, -1):
            if not _may_be_truncated(original[:length]):
                break
            names.setdefault(f"{original[:length]}{number}.json", True)
    return names


def list_photo_ranges(sidecar_name: str) -> list[tuple[str, str]]:
    """Return name ranges that cover every photo a sidecar file matches. Each range excludes its end."""
    match = _SIDECAR_NAME.fullmatch(sidecar_name)
    if match is None:
        return []
    stem, number = match.groups("")
    ranges = [get_truncated_range(sidecar_name)] if _may_be_truncated(stem) else []
    # Strip Google's suffix and the file extension to get the photo's stem. Either may be missing.
    before_last_part, _, last_part = stem.rpartition(".")
    photo_stems = [stem, before_last_part]
    if _SUFFIX.startswith(f".{last_part}"):
        photo_stems.append(before_last_part.rpartition(".")[0])
    for photo_stem in filter(None, photo_stems):
        # The second range covers edited copies, but skips numbered names such as "IMG-0001.jpg".
        ranges += [(f"{photo_stem}.", f"{photo_stem}/"), (f"{photo_stem}-A", f"{photo_stem}.")]
        if number:
            ranges.append((photo_stem + number, photo_stem + number + _LAST_CHARACTER))
        else:
            # Match a photo that has no file extension.
            ranges.append((photo_stem, f"{photo_stem} "))
    return ranges


def get_truncated_range(sidecar_name: str) -> tuple[str, str]:
    """Return the range of the names that Google would have truncated to this sidecar file's name."""
    match = _SIDECAR_NAME.fullmatch(sidecar_name)
    stem = match["stem"] if match else sidecar_name
    return stem, stem + _LAST_CHARACTER


def is_same_shot(name: str, other_name: str) -> bool:
    """Return whether two names belong to the same shot: a photo, its edited copies or its Live Photo video."""
    stems = {_split_name(_list_unedited_names(one)[-1])[0] for one in (name, other_name)}
    return len(stems) == 1


def list_original_stems(name: str) -> list[str]:
    """Return the names, without file extensions, of the photos that this one could be an edited copy of."""
    return [original.rpartition(".")[0] for original in _list_unedited_names(name)[1:]]


def parse_sidecar(content: bytes) -> SidecarMetadata:
    """Parse a sidecar file. A file without a date isn't a sidecar file, and gives an empty result."""
    try:
        fields = json.loads(content)
        seconds = int(fields["photoTakenTime"]["timestamp"])
    except ValueError, LookupError, TypeError, OverflowError, RecursionError:
        return SidecarMetadata()
    if abs(seconds) >= MAX_TIMESTAMP_S:
        return SidecarMetadata()
    hides_photo = fields.get("archived") is True or fields.get("inLockedFolder") is True
    return SidecarMetadata(seconds * 1_000_000, hides_photo)


def _list_candidate_names(name: str, *, is_motion: bool) -> list[tuple[str, str]]:
    """Return the (name, number) pairs that a photo's sidecar file may be named after, most likely first.

    The number is a duplicate marker such as "(1)", or "". `is_motion` means that the file is a Live Photo's video, so
    the possible names of its still image are included.
    """
    originals = []
    for unedited in _list_unedited_names(name):
        stem, number, extension = _split_name(unedited)
        originals += [(unedited, ""), (stem + extension, number)]
        # An edited copy may be in a different format from the original, such as a GIF made from a JPEG.
        if is_motion or unedited != name:
            originals += [(stem + still_extension, number) for still_extension in _STILL_EXTENSIONS]
        originals += [(stem, number), (stem + number, "")]
    return list(dict.fromkeys(originals))


def _split_name(name: str) -> tuple[str, ...]:
    """Split "a(1).jpg" into "a", "(1)" and ".jpg"."""
    photo = _PHOTO_NAME.fullmatch(name)
    return photo.groups("") if photo else (name, "", "")


def _may_be_truncated(stem: str) -> bool:
    return len(stem.encode()) >= MIN_TRUNCATED_BYTES


def _list_unedited_names(name: str) -> list[str]:
    """Return the name, followed by the names of any originals that it could be an edited copy of."""
    names = [name]
    for _ in range(_MAX_EDITS):
        last = _LAST_WORD.search(names[-1])
        # In a long name, Google truncates the word too.
        if last is None or not _is_word(last["word"], min_letters=1 if _may_be_truncated(name) else 2):
            break
        names.append(names[-1][: last.start()] + names[-1][last.end() :])
    return names


def _is_word(text: str, *, min_letters: int) -> bool:
    """Return whether the text contains only letters (in any script), combining marks and spaces between them."""
    has_only_letters = all(letter == " " or unicodedata.category(letter)[0] in "LM" for letter in text)
    return has_only_letters and len(text) >= min_letters and text[0] != " "
