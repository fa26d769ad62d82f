"""Compute a file's content digest chunk by chunk, and track which chunks it covers."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from blake3 import blake3

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.transfers.checksums import Checksums, DeclaredChecksums


class ContentDigest:
    """A running digest of a file's content, from the first chunk to the last one added.

    A second digest covers the IDs of those chunks. IDs are never reused, so `covers_chunks` can later check whether the
    file still has the same chunks. If `checksums` is given, it's updated with the same bytes.
    """

    def __init__(self, checksums: Checksums | None = None) -> None:
        self._checksums = checksums
        # The position of the next chunk.
        self.position = 0
        self._bytes = blake3()
        self._ids = blake3()

    def add(self, chunk_id: str, parts: Iterable[bytes | memoryview]) -> None:
        for part in parts:
            self._bytes.update(part)
            if self._checksums:
                self._checksums.add(part)
        self._ids.update(chunk_id.encode())
        self.position += 1

    def copy(self) -> ContentDigest:
        other = ContentDigest(self._checksums.copy() if self._checksums else None)
        other.position = self.position
        other._bytes = self._bytes.copy()
        other._ids = self._ids.copy()
        return other

    @property
    def digest(self) -> str:
        return f"blake3:{self._bytes.hexdigest()}"

    @property
    def checksums(self) -> str:
        return self._checksums.text if self._checksums else ""

    def expect(self, stated: DeclaredChecksums) -> bool:
        """Accept checksums that the client declares late. Return False unless all were computed from the start."""
        return self._checksums is not None and self._checksums.expect(stated)

    def verify_checksums(self, file_name: str) -> None:
        """Verify the content against the checksums that the client declared. Raises: ChecksumWrong."""
        if self._checksums:
            self._checksums.check(file_name)

    def covers_chunks(self, chunk_ids: Iterable[str]) -> bool:
        """Return whether the digest covers exactly these chunks in this order."""
        return hash_chunk_ids(chunk_ids) == self._ids.digest()


@dataclass(frozen=True)
class ReportedContent:
    """The digests that a client reports for content it encrypted itself."""

    digest: str
    chunk_ids_digest: bytes

    def covers_chunks(self, chunk_ids: Iterable[str]) -> bool:
        return hash_chunk_ids(chunk_ids) == self.chunk_ids_digest


def hash_chunk_ids(chunk_ids: Iterable[str]) -> bytes:
    return blake3("".join(chunk_ids).encode()).digest()
