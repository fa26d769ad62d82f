"""Check a request to complete a multipart upload against the stored parts, and derive the object's metadata."""

from __future__ import annotations

import hashlib
import itertools
from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core.s3 import checksums
from cloudgrpc.core.s3.metadata import count_runs
from cloudgrpc.errors import S3RequestInvalid

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.s3.metadata import ObjectMetadata

MAX_PART_NUMBER = 10_000
MIN_PART_BYTES = 5 << 20


@dataclass(frozen=True)
class StoredPart:
    size_bytes: int
    metadata: ObjectMetadata


@dataclass(frozen=True)
class ListedPart:
    """A part as the client lists it. `checksums` is keyed by algorithm."""

    number: int
    # In lower case, without quotes.
    etag: str
    checksums: Mapping[str, str]


@dataclass(frozen=True)
class Completion:
    """The parts that a client wants joined, and what it expects of the result."""

    parts: Sequence[ListedPart]
    algorithm: str = ""
    checksum: str = ""
    checksum_type: str = ""
    size_bytes: int | None = None

    @property
    def etag(self) -> str:
        """Raises: S3RequestInvalid."""
        try:
            md5s = b"".join(bytes.fromhex(part.etag) for part in self.parts)
        except ValueError as error:
            raise S3RequestInvalid(s3_code="InvalidPart", reason="A part's ETag is invalid.") from error
        return f"{hashlib.md5(md5s, usedforsecurity=False).hexdigest()}-{len(self.parts)}"

    def describe_object(self, upload: ObjectMetadata, stored: Mapping[int, StoredPart]) -> ObjectMetadata:
        """Return the object's metadata, given the upload's and its parts by number. Raises: S3RequestInvalid."""
        if any(first.number >= second.number for first, second in itertools.pairwise(self.parts)):
            raise S3RequestInvalid(s3_code="InvalidPartOrder", reason="The parts must be listed in ascending order.")
        parts = [_match_part(listed, stored.get(listed.number)) for listed in self.parts]
        sizes = [part.size_bytes for part in parts]
        if any(size < MIN_PART_BYTES for size in sizes[:-1]):
            reason = f"Every part except the last must be at least {MIN_PART_BYTES >> 20} MiB."
            raise S3RequestInvalid(s3_code="EntityTooSmall", reason=reason)
        if self.size_bytes not in {None, sum(sizes)}:
            raise S3RequestInvalid(
                s3_code="InvalidRequest", reason="The total size of the parts doesn't match the declared object size."
            )
        return self._add_checksum(replace(upload, etag=self.etag, part_runs=count_runs(sizes)), parts)

    def _add_checksum(self, metadata: ObjectMetadata, parts: Sequence[StoredPart]) -> ObjectMetadata:
        algorithm = self.algorithm or metadata.algorithm
        if not algorithm:
            return metadata
        if any(part.metadata.algorithm != algorithm for part in parts):
            reason = f"The parts weren't uploaded with {algorithm.upper()} checksums."
            raise S3RequestInvalid(s3_code="InvalidRequest", reason=reason)
        checksum_type = checksums.choose_type(algorithm, self.checksum_type or metadata.checksum_type)
        part_checksums = [(part.metadata.checksum, part.size_bytes) for part in parts]
        checksum = checksums.combine(algorithm, checksum_type, part_checksums)
        # Clients may leave out the number of parts.
        if self.algorithm and self.checksum not in {checksum, checksum.partition("-")[0]}:
            raise checksums.build_mismatch_error(algorithm)
        return replace(metadata, algorithm=algorithm, checksum=checksum, checksum_type=checksum_type)


def _match_part(listed: ListedPart, stored: StoredPart | None) -> StoredPart:
    if stored and stored.metadata.etag == listed.etag:
        checksum = stored.metadata.checksum
        if listed.checksums.get(stored.metadata.algorithm, checksum) == checksum:
            return stored
    reason = f"Part {listed.number} hasn't been uploaded, or has a different ETag or checksum."
    raise S3RequestInvalid(s3_code="InvalidPart", reason=reason)
