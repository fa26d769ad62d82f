"""Compute the checksums that WebDAV clients compare, and check those that a sender states.

They are SHA-1 and MD5, because such clients know no better ones. The gateway itself relies only on the digest.
"""

from __future__ import annotations

import copy
import hashlib
import zlib
from typing import TYPE_CHECKING

from cloudgrpc.errors import ChecksumWrong

if TYPE_CHECKING:
    # Algorithms with their values in lower-case hex.
    Stated = tuple[tuple[str, str], ...]

SHOWN = ("SHA1", "MD5")

# These are all the algorithms that ownCloud's clients send.
HEX_DIGITS = {"SHA1": 40, "MD5": 32, "SHA256": 64, "SHA3-256": 64, "ADLER32": 8}

# Checksums cost ten times as much as the digest. Up to this size that is less than fetching the content again later.
CHEAP_BYTES = 32 << 10


class _Adler32:
    """Adler-32 with the methods of a hash of hashlib."""

    def __init__(self) -> None:
        self._value = zlib.adler32(b"")

    def update(self, data: bytes | memoryview) -> None:
        self._value = zlib.adler32(data, self._value)

    def copy(self) -> _Adler32:
        return copy.copy(self)

    def hexdigest(self) -> str:
        return f"{self._value:08x}"


class Checksums:
    """The checksums of the bytes that were added so far. `stated`: those that the sender has announced."""

    def __init__(self, stated: Stated = ()) -> None:
        self._stated = stated
        self._hashes = {
            name: _Adler32() if name == "ADLER32" else hashlib.new(name.lower(), usedforsecurity=False)
            for name in {*SHOWN, *dict(stated)}
        }

    def add(self, data: bytes | memoryview) -> None:
        for one in self._hashes.values():
            one.update(data)

    def copy(self) -> Checksums:
        other = Checksums()
        other._hashes = {name: one.copy() for name, one in self._hashes.items()}
        return other

    def expect(self, stated: Stated) -> bool:
        """Replace the stated checksums, and return whether all of their algorithms are being computed."""
        self._stated = stated
        return dict(stated).keys() <= self._hashes.keys()

    @property
    def text(self) -> str:
        """The checksums as the property oc:checksums has them."""
        return " ".join(f"{name}:{self._hashes[name].hexdigest()}" for name in SHOWN)

    def check(self, file_name: str) -> None:
        """Compare with the stated checksums. Raises: ChecksumWrong."""
        for name, stated in self._stated:
            if self._hashes[name].hexdigest() != stated:
                raise ChecksumWrong(name=file_name, algorithm=name)


def for_upload(size_bytes: int, stated: Stated | None) -> Checksums | None:
    """Return what hashes an upload on its way, or None if that can wait until somebody asks."""
    return Checksums(stated or ()) if stated is not None or size_bytes <= CHEAP_BYTES else None


def of_unreadable(version_id: str) -> str:
    """Return checksums that no file has, for a content that cannot be read now.

    rclone takes a file without checksums for equal to any other of its size, and then overwrites that one.
    """
    value = hashlib.sha256(f"unreadable {version_id}".encode()).hexdigest()
    return " ".join(f"{name}:{value[: HEX_DIGITS[name]]}" for name in SHOWN)
