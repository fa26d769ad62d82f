"""Set the headers of every response that contains what people uploaded, so that none of it runs in a browser.

An uploaded page or picture may contain scripts. Run under the drive's own address, they could use the session of the
person who looks at it.
"""

from __future__ import annotations

import mimetypes
from typing import TYPE_CHECKING
from urllib.parse import quote

if TYPE_CHECKING:
    from collections.abc import Mapping

POLICY = (
    "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src 'self' data:; media-src 'self';"
    " frame-ancestors 'self'"
)
OTHER = "application/octet-stream"
TEXT = "text/plain; charset=utf-8"
SVG = "image/svg+xml"  # may contain scripts, so it is shown only as a picture within a page
# What browsers show without running anything in it. All else is downloaded.
SHOWN = frozenset(
    {
        *("image/png", "image/jpeg", "image/gif", "image/webp", "image/avif"),
        *("video/mp4", "video/webm", "video/ogg", "video/quicktime", "video/x-matroska"),
        *("audio/mpeg", "audio/mp4", "audio/ogg", "audio/wav", "audio/x-wav", "audio/webm", "audio/flac", "audio/aac"),
        *("application/pdf", TEXT),
    }
)
SHOWN_AS_TEXT = ("text/", "application/json", "application/xml", "application/javascript")


def content_headers(name: str, kind: str, *, download: bool = False) -> Mapping[str, str]:
    """Return the headers of a response with an uploaded file.

    `name`: of the file, for the folder of downloads. `kind`: the MIME type that its owner's program reported, which can
    be anything. `download`: store the file and do not show it.
    """
    kind = kind.partition(";")[0].strip().lower()
    if kind.startswith(SHOWN_AS_TEXT):
        kind = TEXT
    elif kind not in SHOWN and kind != SVG:
        kind = OTHER
    disposition = "attachment" if download or kind not in SHOWN else "inline"
    return {
        "Content-Type": kind,
        "Content-Disposition": f"{disposition}; {_file_name(name)}",
        "Content-Security-Policy": POLICY,
        "X-Content-Type-Options": "nosniff",
        "Cross-Origin-Resource-Policy": "same-origin",
    }


def kind_by_name(name: str) -> str:
    """Return the MIME type of a file whose sender is not trusted to report it."""
    return mimetypes.guess_type(f"file.{name.rpartition('.')[2]}")[0] or OTHER


def _file_name(name: str) -> str:
    """Return the parameters with a file's name: in ASCII for old programs, and in full."""
    plain = "".join(letter if " " <= letter <= "~" and letter not in '"\\%;' else "_" for letter in name)
    return f"filename=\"{plain}\"; filename*=UTF-8''{quote(name, safe='')}"
