"""Parse the checksums that a client declares for a request body in OC-Checksum and Content-MD5."""

from __future__ import annotations

import base64
import re
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.checksums import HEX_DIGITS
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from starlette.requests import Request

    from cloudgrpc.core.transfers.checksums import DeclaredChecksums

# ownCloud clients send one of the last two headers with every upload, and request the file's checksums afterwards.
HEADERS = frozenset({b"content-md5", b"oc-checksum", b"x-oc-mtime"})


def parse_declared_checksums(request: Request) -> DeclaredChecksums | None:
    """Return the declared checksums, or None if no header suggests that the client uses checksums.

    Raises: InvalidField.
    """
    if HEADERS.isdisjoint(name for name, _ in request.scope["headers"]):
        return None
    items = " ".join(request.headers.getlist("oc-checksum")).replace(",", " ").split()
    oc_checksums = filter(None, map(_parse_oc_checksum, items))
    return (*oc_checksums, *map(_parse_content_md5, request.headers.getlist("content-md5")))


def _parse_oc_checksum(text: str) -> tuple[str, str] | None:
    """Parse ALGORITHM:HEX. Return None for an unknown algorithm, since ownCloud ignores those too."""
    name, colon, value = text.upper().partition(":")
    if colon and name not in HEX_DIGITS:
        return None
    if name == "ADLER32":
        # Clients omit leading zeros.
        value = value.zfill(HEX_DIGITS[name])
    if not colon or not re.fullmatch(f"[0-9A-F]{{{HEX_DIGITS[name]}}}", value):
        raise InvalidField(
            field="OC-Checksum", reason="must be an algorithm name followed by a colon and a hexadecimal checksum"
        )
    return name, value.lower()


def _parse_content_md5(text: str) -> tuple[str, str]:
    if not re.fullmatch("[A-Za-z0-9+/]{22}==", text):
        raise InvalidField(field="Content-MD5", reason="must be 16 bytes, Base64-encoded")
    return "MD5", base64.b64decode(text).hex()
