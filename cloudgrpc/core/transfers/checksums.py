"""Compute the checksums that WebDAV clients compare, and verify the ones that a client declares.

We use SHA-1 and MD5 because these clients don't support anything better. The gateway itself relies only on the digest.
"""

from __future__ import annotations

import copy
import hashlib
import zlib
from typing import TYPE_CHECKING

from cloudgrpc.errors import ChecksumWrong

if TYPE_CHECKING:
    # Pairs of an algorithm name and a checksum in lower-case hex.
    DeclaredChecksums = tuple[tuple[str, str], ...]

REPORTED_ALGORITHMS = ("SHA1", "MD5")

# Checksum lengths for all the algorithms that ownCloud clients send.
HEX_DIGITS = {"SHA1": 40, "MD5": 32, "SHA256": 64, "SHA3-256": 64, "ADLER32": 8}

# Checksums cost ten times as much to compute as the digest. Up to this size, that's still cheaper than fetching the
# content again later.
MAX_EAGER_BYTES = 32 << 10


class _Adler32:
    """Adler-32 with the interface of a hashlib hash object."""

    def __init__(self) -> None:
        self._value = zlib.adler32(b"")

    def update(self, data: bytes | memoryview) -> None:
        self._value = zlib.adler32(data, self._value)

    def copy(self) -> _Adler32:
        return copy.copy(self)

    def hexdigest(self) -> str:
        return f"{self._value:08x}"


class Checksums:
    """Running checksums of the bytes added so far. `stated` has the checksums that the client declared.

    MD5 is the slowest, and sync apps never use it. With `defer_md5`, it's only computed if the client declared it.
    SHA-1 can't wait, because the apps detect conflicts with it, and their listings only include stored checksums.
    """

    def __init__(self, stated: DeclaredChecksums = (), *, defer_md5: bool = False) -> None:
        self._stated = stated
        reported = ("SHA1",) if defer_md5 else REPORTED_ALGORITHMS
        self._hashes = {
            name: _Adler32() if name == "ADLER32" else hashlib.new(name.lower(), usedforsecurity=False)
            for name in {*reported, *dict(stated)}
        }

    def add(self, data: bytes | memoryview) -> None:
        for hasher in self._hashes.values():
            hasher.update(data)

    def copy(self) -> Checksums:
        other = Checksums()
        other._hashes = {name: hasher.copy() for name, hasher in self._hashes.items()}
        return other

    def expect(self, stated: DeclaredChecksums) -> bool:
        """Replace the declared checksums, and return whether all their algorithms are being computed."""
        self._stated = stated
        return dict(stated).keys() <= self._hashes.keys()

    @property
    def text(self) -> str:
        """The checksums in the format of the oc:checksums property."""
        names = [name for name in REPORTED_ALGORITHMS if name in self._hashes]
        return " ".join(f"{name}:{self._hashes[name].hexdigest()}" for name in names)

    def check(self, file_name: str) -> None:
        """Verify the content against the declared checksums. Raises: ChecksumWrong."""
        for name, stated in self._stated:
            if self._hashes[name].hexdigest() != stated:
                raise ChecksumWrong(name=file_name, algorithm=name)


def for_upload(size_bytes: int, stated: DeclaredChecksums | None, *, defer_md5: bool) -> Checksums | None:
    """Return a hasher to run during an upload, or None if the checksums can be computed on demand later."""
    if size_bytes <= MAX_EAGER_BYTES:
        return Checksums(stated or ())
    return None if stated is None else Checksums(stated, defer_md5=defer_md5)


def is_complete(text: str) -> bool:
    """Return whether a version's stored checksums include every reported algorithm."""
    return all(f"{name}:" in text for name in REPORTED_ALGORITHMS)


def make_placeholder_checksums(version_id: str) -> str:
    """Return placeholder checksums that match no file, for content that can't be read at the moment.

    rclone treats a file without checksums as identical to any other file of the same size, and then overwrites that
    other file.
    """
    value = hashlib.sha256(f"unreadable {version_id}".encode()).hexdigest()
    return " ".join(f"{name}:{value[: HEX_DIGITS[name]]}" for name in REPORTED_ALGORITHMS)
