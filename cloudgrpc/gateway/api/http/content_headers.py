"""Set the headers for responses containing user uploads, so that browsers never execute that content.

An uploaded page or image may contain scripts. If they ran on the server's own origin, they could use the session of
whoever views the file.
"""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import quote

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE, normalize_type

if TYPE_CHECKING:
    from collections.abc import Mapping

OWN_FRAMES = "; frame-ancestors 'self'"
_NO_SCRIPT = f"default-src 'none'; style-src 'unsafe-inline'{OWN_FRAMES}"
POLICY = f"sandbox; {_NO_SCRIPT}; img-src 'self' data:; media-src 'self'"
# Safari's PDF viewer is a plug-in, which a sandbox would disable. The content type and `nosniff` ensure that a PDF is
# never treated as HTML.
PDF_POLICY = f"{_NO_SCRIPT}; object-src 'self'; form-action 'none'; base-uri 'none'"
SANDBOX_HEADERS = {
    "Content-Security-Policy": POLICY,
    "X-Content-Type-Options": "nosniff",
    "Cross-Origin-Resource-Policy": "same-origin",
}
PDF = "application/pdf"
TEXT = "text/plain; charset=utf-8"

# An SVG may contain scripts, so it's only displayed as an image embedded in a page.
SVG = "image/svg+xml"

# The types that browsers display without executing anything. Everything else is downloaded.
INLINE_TYPES = frozenset(
    {
        *("image/png", "image/jpeg", "image/gif", "image/webp", "image/avif"),
        *("video/mp4", "video/webm", "video/ogg", "video/quicktime", "video/x-matroska"),
        *("audio/mpeg", "audio/mp4", "audio/ogg", "audio/wav", "audio/webm", "audio/flac", "audio/aac"),
        *(PDF, TEXT),
    }
)
TEXT_TYPE_PREFIXES = ("text/", "application/json", "application/xml", "application/javascript")


def build_content_headers(name: str, kind: str, *, download: bool = False) -> Mapping[str, str]:
    """Return the response headers for an uploaded file.

    `name` is the filename to save it as. `kind` is the MIME type reported by the owner's client, which could be
    anything. `download` makes the browser save the file instead of displaying it.
    """
    kind = normalize_type(kind)
    if kind.startswith(TEXT_TYPE_PREFIXES):
        kind = TEXT
    elif kind not in INLINE_TYPES and kind != SVG:
        kind = UNKNOWN_TYPE
    disposition = "attachment" if download or kind not in INLINE_TYPES else "inline"
    return {
        "Content-Type": kind,
        "Content-Disposition": f"{disposition}; {_format_filename_params(name)}",
        **SANDBOX_HEADERS,
        "Content-Security-Policy": choose_policy(kind, is_inline=disposition == "inline"),
    }


def choose_policy(kind: str, *, is_inline: bool) -> str:
    return PDF_POLICY if kind == PDF and is_inline else POLICY


def _format_filename_params(name: str) -> str:
    """Return the filename parameters: an ASCII fallback for old clients, and the full name."""
    plain = "".join(char if " " <= char <= "~" and char not in '"\\%;' else "_" for char in name)
    return f"filename=\"{plain}\"; filename*=UTF-8''{quote(name, safe='')}"
