"""Define the chunk IDs of backups that are stored on the nodes.

These chunks aren't recorded in any table, because they must be found even if the database is lost. Instead, their IDs
are self-describing:

    fffffffffffe   serial (8)   random (4)   piece count (4)   position (4)          hexadecimal digits

Piece 0 is the manifest, and the other pieces contain the backup file. These IDs sort after all random IDs.

Change log segments use the same format with the prefix fffffffffffb. A small segment is stored as a single piece: the
manifest, a newline, then the content. Journals (see `old_formats.backups`) use the prefix fffffffffffd.

A mark records that a restored server started accepting writes. Its ID ends with a signature, so that nodes can't forge
one:

    fffffffffffc   generation (8)   signature (12)
"""

from __future__ import annotations

import hmac
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.backups.retention import RETENTION_INTERVALS
from cloudgrpc.core.encryption.sealing import ContentCipher

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# Chunk ID prefixes.
BACKUP_PREFIX = "fffffffffffe"
JOURNAL_PREFIX = "fffffffffffd"
MARK_PREFIX = "fffffffffffc"
SEGMENT_PREFIX = "fffffffffffb"
# The chunk that `setup` tests a new disk with, possibly during its first inventory. It sorts just before the pieces.
DISK_TEST_ID = "fffffffffffa".ljust(32, "f")


class BackupManifest(msgspec.Struct):
    """Describes a backup or segment that is stored on the nodes.

    `node_ids`: the cluster's nodes at the time of writing. Any of them may have a later backup.

    `whole`: the names of the backups that still had all their chunks at that time. None if unknown.

    `is_last`: whether the server had been stopped for a move.

    `log_start`, `log_end`: the change log positions that a segment connects, or between which a backup was made. Both
    are "" if no log follows the backup.

    `kept_positions`: the earlier positions that an admin could restore at that time.

    `generation`, `writer`, `history`: where the file belongs in its timeline (see `timelines`). May be empty.

    `has_stranded_files`: whether this database was about to be replaced by a timeline that lacks some of its files.
    """

    made_at: int
    size_bytes: int
    node_ids: list[str]
    whole: list[str] | None = None
    is_last: bool = False
    log_start: str = ""
    log_end: str = ""
    kept_positions: list[str] = []
    generation: int = 0
    writer: str = ""
    history: dict[str, str] = {}
    has_stranded_files: bool = False


def encode_first_piece(manifest: BackupManifest, content: bytes) -> bytes:
    return msgspec.json.encode(manifest) + b"\n" + content


def split_first_piece(data: bytes) -> tuple[BackupManifest, bytes]:
    line, _, content = data.partition(b"\n")
    return msgspec.json.decode(line, type=BackupManifest), content


def retention_s(backup_s: float, grace_s: float) -> float:
    """Return how long deleted data stays on the nodes and in automatic backups, as promised in the terms."""
    return max(grace_s, backup_s * RETENTION_INTERVALS)


@dataclass(frozen=True)
class BackupPiece:
    prefix: str
    # The name of the backup that this piece belongs to. Later backups have names that sort higher.
    name: str
    count: int
    position: int

    @classmethod
    def from_chunk_id(cls, chunk_id: str) -> BackupPiece:
        return cls(chunk_id[:12], chunk_id[12:-8], int(chunk_id[-8:-4], 16), int(chunk_id[-4:], 16))

    @property
    def chunk_id(self) -> str:
        return f"{self.prefix}{self.name}{self.count:04x}{self.position:04x}"

    def seal(self, key: bytes) -> ContentCipher:
        """Derive a separate key for this piece, because piece IDs share a prefix and so do their nonces."""
        return ContentCipher(hmac.digest(key, b"cloudgrpc backup " + self.chunk_id.encode(), "sha256"))


def is_piece(chunk_id: str) -> bool:
    return chunk_id.startswith((BACKUP_PREFIX, JOURNAL_PREFIX, MARK_PREFIX, SEGMENT_PREFIX))


def exclude_pieces(chunk_ids: Iterable[str]) -> list[str]:
    """Remove backup pieces and the disk test's chunk from one page of a node's chunk list.

    They sort last, so if any are removed, the later pages contain no regular chunks.
    """
    return [chunk_id for chunk_id in chunk_ids if not is_piece(chunk_id) and chunk_id != DISK_TEST_ID]


def make_next_name(last: str, now_s: int, random_digits: str) -> str:
    """Return a name that sorts after `last`, even if the clock has gone backwards."""
    return f"{max(int(last[:8] or '0', 16) + 1, min(now_s, 0xF000_0000)):08x}{random_digits[:4]}"


def get_serial(name: str) -> str:
    """Return a name without its random digits."""
    return name[:8]


def compute_next_generation(last: int, now_us: int) -> int:
    """Return a generation (the number that ranks timelines) higher than `last`.

    It's based on the clock, so that if the same backup is restored twice, the later restore gets the higher one.
    """
    return int(make_next_name(f"{last:08x}", now_us // 1_000_000, ""), 16)


def mark_id(generation: int, cluster_id: str, key: bytes) -> str:
    signature = hmac.digest(key, f"cloudgrpc mark {cluster_id} {generation}".encode(), "sha256")
    return f"{MARK_PREFIX}{generation:08x}{signature.hex()[:12]}"


def find_latest_generation(chunk_ids: Iterable[str], cluster_id: str, keys: Sequence[bytes]) -> int:
    """Return the highest generation that has a validly signed mark, or 0 if there is none."""
    claims = [
        (int(match[1], 16), mark) for mark in chunk_ids if (match := re.match(f"{MARK_PREFIX}([0-9a-f]{{8}})", mark))
    ]
    return max(
        (number for number, mark in claims for key in keys if mark == mark_id(number, cluster_id, key)), default=0
    )
