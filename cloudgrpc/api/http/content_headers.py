"""Set the headers of every response that contains what people uploaded, so that none of it runs in a browser.

An uploaded page or picture may contain scripts. Run under the drive's own address, they could use the session of the
person who looks at it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import quote

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE, usual_type

if TYPE_CHECKING:
    from collections.abc import Mapping

_NO_SCRIPT = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'self'"
POLICY = f"sandbox; {_NO_SCRIPT}; img-src 'self' data:; media-src 'self'"
# Safari's viewer is a plug-in, which a sandbox turns off. With its type and `nosniff`, a PDF is never read as a page.
PDF_POLICY = f"{_NO_SCRIPT}; object-src 'self'; form-action 'none'; base-uri 'none'"
PDF = "application/pdf"
TEXT = "text/plain; charset=utf-8"

# An SVG may contain scripts, so it is shown only as a picture within a page.
SVG = "image/svg+xml"

# What browsers show without running anything in it. All else is downloaded.
SHOWN = frozenset(
    {
        *("image/png", "image/jpeg", "image/gif", "image/webp", "image/avif"),
        *("video/mp4", "video/webm", "video/ogg", "video/quicktime", "video/x-matroska"),
        *("audio/mpeg", "audio/mp4", "audio/ogg", "audio/wav", "audio/webm", "audio/flac", "audio/aac"),
        *(PDF, TEXT),
    }
)
SHOWN_AS_TEXT = ("text/", "application/json", "application/xml", "application/javascript")


def content_headers(name: str, kind: str, *, download: bool = False) -> Mapping[str, str]:
    """Return the headers of a response with an uploaded file.

    `name`: of the file, for the folder of downloads. `kind`: the MIME type that its owner's program reported, which can
    be anything. `download`: store the file and do not show it.
    """
    kind = usual_type(kind)
    if kind.startswith(SHOWN_AS_TEXT):
        kind = TEXT
    elif kind not in SHOWN and kind != SVG:
        kind = UNKNOWN_TYPE
    disposition = "attachment" if download or kind not in SHOWN else "inline"
    return {
        "Content-Type": kind,
        "Content-Disposition": f"{disposition}; {_file_name(name)}",
        "Content-Security-Policy": PDF_POLICY if (kind, disposition) == (PDF, "inline") else POLICY,
        "X-Content-Type-Options": "nosniff",
        "Cross-Origin-Resource-Policy": "same-origin",
    }


def _file_name(name: str) -> str:
    """Return the parameters with a file's name: in ASCII for old programs, and in full."""
    plain = "".join(letter if " " <= letter <= "~" and letter not in '"\\%;' else "_" for letter in name)
    return f"filename=\"{plain}\"; filename*=UTF-8''{quote(name, safe='')}"
