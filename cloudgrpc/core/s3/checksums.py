"""Compute S3's checksums, which are sent in Base64, and derive a multipart object's checksum from its parts'."""

from __future__ import annotations

import base64
import hashlib
from typing import TYPE_CHECKING, Protocol

import anycrc

from cloudgrpc.errors import S3NotImplemented, S3RequestInvalid

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

HEADER_PREFIX = "x-amz-checksum-"
COMPOSITE = "COMPOSITE"
FULL_OBJECT = "FULL_OBJECT"

# Each CRC's name in the library, and its length in bytes.
_CRCS = {"crc32": ("CRC32-ISO-HDLC", 4), "crc32c": ("CRC32-ISCSI", 4), "crc64nvme": ("CRC64-NVME", 8)}
ALGORITHMS = (*_CRCS, "sha1", "sha256", "sha512", "md5")


class Hasher(Protocol):
    def update(self, data: bytes | memoryview, /) -> None: ...
    def digest(self) -> bytes: ...


class _Crc:
    """A CRC with the interface of a hashlib hash object."""

    def __init__(self, algorithm: str) -> None:
        name, self._length = _CRCS[algorithm]
        self._model = anycrc.Model(name)
        self._value: int = self._model.calc(b"")

    def update(self, data: bytes | memoryview, /) -> None:
        self._value = self._model.calc(data, self._value)

    def append(self, digest: bytes, size_bytes: int) -> None:
        """Continue with content of which only the CRC and the size are known."""
        if size_bytes:
            self._value = self._model.combine(self._value, int.from_bytes(digest), size_bytes)

    def digest(self) -> bytes:
        return self._value.to_bytes(self._length)


def make_hasher(algorithm: str) -> Hasher:
    return _Crc(algorithm) if algorithm in _CRCS else hashlib.new(algorithm, usedforsecurity=False)


def encode(digest: bytes) -> str:
    return base64.b64encode(digest).decode()


def parse_algorithm(name: str) -> str:
    """Return an algorithm's name in lower case, or "" for none. Raises: S3NotImplemented."""
    if name and name.lower() not in ALGORITHMS:
        raise S3NotImplemented(reason=f"The checksum algorithm {name[:40]} isn't supported.")
    return name.lower()


def find_declared(headers: Mapping[str, str]) -> tuple[str, str]:
    """Return the algorithm and value of the checksum in these headers, or empty strings. Raises: S3RequestInvalid."""
    declared = [(name, headers[HEADER_PREFIX + name]) for name in ALGORITHMS if HEADER_PREFIX + name in headers]
    if len(declared) > 1:
        raise S3RequestInvalid(s3_code="InvalidRequest", reason="A request can only have one checksum header.")
    return declared[0] if declared else ("", "")


def choose_type(algorithm: str, requested: str) -> str:
    """Return how a multipart object's checksum is derived, or "" if it has none. Raises: S3RequestInvalid."""
    if not algorithm:
        return ""
    checksum_type = requested.upper() or (FULL_OBJECT if algorithm == "crc64nvme" else COMPOSITE)
    if checksum_type == COMPOSITE or (checksum_type == FULL_OBJECT and algorithm in _CRCS):
        return checksum_type
    raise S3RequestInvalid(
        s3_code="InvalidRequest", reason=f"The requested checksum type can't be used with {algorithm.upper()}."
    )


def combine(algorithm: str, checksum_type: str, parts: Sequence[tuple[str, int]]) -> str:
    """Return an object's checksum, given each part's checksum and size."""
    if checksum_type == FULL_OBJECT:
        crc = _Crc(algorithm)
        for checksum, size_bytes in parts:
            crc.append(base64.b64decode(checksum), size_bytes)
        return encode(crc.digest())
    hasher = make_hasher(algorithm)
    for checksum, _ in parts:
        hasher.update(base64.b64decode(checksum))
    return f"{encode(hasher.digest())}-{len(parts)}"


def build_mismatch_error(algorithm: str) -> S3RequestInvalid:
    return S3RequestInvalid(s3_code="BadDigest", reason=f"The content doesn't match its {algorithm.upper()} checksum.")
