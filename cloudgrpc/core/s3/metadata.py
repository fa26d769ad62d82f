"""Define what S3 stores with an object besides its content, and choose an object's ETag."""

from __future__ import annotations

import itertools
import re
from typing import TYPE_CHECKING

import msgspec
from msgspec import Struct

from cloudgrpc.core.files.attributes import TIME_RANGE_NS
from cloudgrpc.core.s3.checksums import COMPOSITE
from cloudgrpc.errors import S3RequestInvalid

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

USER_PREFIX = "x-amz-meta-"
# Cache-Control is left out, because it could make a proxy give one user's object to others.
STANDARD_HEADERS = ("content-type", "content-encoding", "content-language", "content-disposition", "expires")

# S3's own limit for user metadata. The standard headers get as much again.
MAX_METADATA_BYTES = 2 << 10

# Clients use one size for all parts but the last. With more runs than this, an object is served as a single part.
MAX_PART_RUNS = 20

# The file's modification time in seconds, as rclone and s3fs store it.
MTIME_HEADER = f"{USER_PREFIX}mtime"

# The metadata in which programs store a file's times, mode and owner.
_ATTRIBUTE_HEADERS = frozenset(
    USER_PREFIX + name
    for name in (
        # rclone and s3fs
        *("mtime", "atime", "ctime", "btime", "mode", "uid", "gid"),
        # s5cmd and AWS DataSync
        *("file-mtime", "file-atime", "file-ctime", "file-permissions", "file-owner", "file-group"),
        *("mc-attrs", "s3cmd-attrs"),
    )
)

FOLDER_TYPE = "application/x-directory"

_EMPTY_MD5 = "d41d8cd98f00b204e9800998ecf8427e"
_MTIME = re.compile(r"([0-9]{1,11})(?:\.([0-9]{1,9}))?")
_STORED_MD5 = re.compile(r"\bMD5:([0-9a-f]{32})")


class ObjectMetadata(Struct, frozen=True, omit_defaults=True):
    """What S3 knows about an object, a part or an unfinished upload. Stored as JSON, so never rename a field."""

    # Without quotes.
    etag: str = ""
    headers: dict[str, str] = {}
    algorithm: str = ""
    checksum: str = ""
    # "" means that the checksum covers the full object.
    checksum_type: str = ""
    # For a multipart object, its parts' sizes as (size, count) pairs.
    part_runs: tuple[tuple[int, int], ...] = ()
    # Only set for a part.
    uploaded_at: int = 0

    def encode(self) -> str:
        return msgspec.json.encode(self).decode()

    def has_full_checksum(self, algorithm: str) -> bool:
        return bool(self.checksum) and self.algorithm == algorithm and self.checksum_type != COMPOSITE

    def find_part(self, number: int, size_bytes: int) -> tuple[range, int]:
        """Return a part's byte range in an object of this size, and the number of parts. Raises: S3RequestInvalid."""
        sizes = [size for size, count in self.part_runs for _ in range(count)] or [size_bytes]
        if not 1 <= number <= len(sizes):
            raise S3RequestInvalid(s3_code="InvalidPart", reason=f"The object has no part {number}.")
        start = sum(sizes[: number - 1])
        return range(start, start + sizes[number - 1]), len(sizes)


_DECODER = msgspec.json.Decoder(ObjectMetadata)


def decode(text: str) -> ObjectMetadata:
    return _DECODER.decode(text or "{}")


def select_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Return the request headers that are stored with an object. Raises: S3RequestInvalid."""
    user = {name: value for name, value in headers.items() if name.startswith(USER_PREFIX)}
    standard = {name: headers.get(name, "") for name in STANDARD_HEADERS}
    # aws-chunked describes the request, not the object.
    encodings = (encoding.strip() for encoding in standard["content-encoding"].split(","))
    standard["content-encoding"] = ", ".join(encoding for encoding in encodings if encoding != "aws-chunked")
    user_bytes = sum(len(name) - len(USER_PREFIX) + len(value) for name, value in user.items())
    if max(user_bytes, sum(map(len, standard.values()))) > MAX_METADATA_BYTES:
        reason = f"An object's metadata is limited to {MAX_METADATA_BYTES} bytes."
        raise S3RequestInvalid(s3_code="MetadataTooLarge", reason=reason)
    return {name: value for name, value in standard.items() if value} | user


def parse_modified_ns(headers: Mapping[str, str]) -> int | None:
    """Return the modification time in an object's metadata, or None if it has no valid one."""
    match = _MTIME.fullmatch(headers.get(MTIME_HEADER, ""))
    if match is None:
        return None
    modified_ns = int(match[1] + (match[2] or "").ljust(9, "0"))
    return modified_ns if modified_ns in TIME_RANGE_NS else None


def differs_beyond_attributes(old: Mapping[str, str], new: Mapping[str, str], mime_type: str) -> bool:
    """Return whether an object's new headers change more than its times, mode and owner.

    Clients send back the headers that they were given, which include the file's type even if it isn't stored here.
    """

    def select_others(headers: Mapping[str, str]) -> dict[str, str]:
        others = {name: value for name, value in headers.items() if name not in _ATTRIBUTE_HEADERS}
        return {"content-type": mime_type} | others

    return select_others(old) != select_others(new)


def describe_other_file(version_id: str, stored_checksums: str, modified_ns: int | None) -> ObjectMetadata:
    """Return the metadata of a file that wasn't uploaded through S3."""
    md5 = _STORED_MD5.search(stored_checksums)
    headers = {}
    if modified_ns is not None and modified_ns >= 0:
        headers[MTIME_HEADER] = f"{modified_ns // 10**9}.{modified_ns % 10**9:09}"
    return ObjectMetadata(etag=md5[1] if md5 else make_opaque_etag(version_id), headers=headers)


def describe_marker(headers: Mapping[str, str]) -> ObjectMetadata:
    """Return the metadata of a folder's marker, which is an empty object."""
    return ObjectMetadata(etag=_EMPTY_MD5, headers={"content-type": FOLDER_TYPE, **headers})


def make_opaque_etag(version_id: str) -> str:
    """Return an ETag that clients won't mistake for an MD5, because it has the form of a multipart object's."""
    return f"{version_id}-1"


def count_runs(sizes: Iterable[int]) -> tuple[tuple[int, int], ...]:
    runs = tuple((size, len(list(group))) for size, group in itertools.groupby(sizes))
    return runs if len(runs) <= MAX_PART_RUNS else ()
