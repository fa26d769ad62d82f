"""Name the chunks of the backups that lie on the nodes.

These chunks are in no table, because they must be found when the database is lost. Their IDs say what they are:

    fffffffffffe   serial (8)   random (4)   count of pieces (4)   position (4)          hexadecimal digits

Piece 0 is the manifest, and the others hold the backup's file. The IDs sort after all random ones. The segments of the
change log have the same form, and begin with fffffffffffb. A small segment is a single piece, in which it follows its
manifest after a line break. The journals of earlier releases begin with fffffffffffd. A mark says that a restored drive
was opened. Its ID ends in a signature, so that no node can invent one:

    fffffffffffc   generation (8)   signature (12)
"""

from __future__ import annotations

import hmac
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.database.retention import INTERVALS
from cloudgrpc.core.encryption.sealing import Seal

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

# The IDs of the chunks begin with these prefixes.
BACKUPS = "fffffffffffe"
JOURNALS = "fffffffffffd"
MARKS = "fffffffffffc"
SEGMENTS = "fffffffffffb"


class Manifest(msgspec.Struct):
    """`node_ids`: the nodes of the cluster at that time. Any of them may hold a later backup.

    `whole`: the names of the backups whose chunks were all kept at that time. None before 0.4.0.
    `is_last`: the drive had stopped for a move.
    `log_start`, `log_end`: the positions of the change log that a segment connects, or between which a backup was made.
    Both are "" for a backup that no log follows.
    `kept_positions`: the earlier positions to which an operator could go back at that time.
    `generation`, `writer`, `history`: the file's place in its timeline, see `timelines`. Empty up to 0.6.0.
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


def first_piece(manifest: Manifest, content: bytes) -> bytes:
    return msgspec.json.encode(manifest) + b"\n" + content


def split_first_piece(data: bytes) -> tuple[Manifest, bytes]:
    line, _, content = data.partition(b"\n")
    return msgspec.json.decode(line, type=Manifest), content


def retention_s(backup_s: float, grace_s: float) -> float:
    """Return for how long deleted data stays on the nodes and in automatic backups. The terms promise this."""
    return max(grace_s, backup_s * INTERVALS)


@dataclass(frozen=True)
class Piece:
    prefix: str
    # This is the name of the piece's backup. Later backups have greater names.
    name: str
    count: int
    position: int

    @classmethod
    def of(cls, chunk_id: str) -> Piece:
        return cls(chunk_id[:12], chunk_id[12:-8], int(chunk_id[-8:-4], 16), int(chunk_id[-4:], 16))

    @property
    def chunk_id(self) -> str:
        return f"{self.prefix}{self.name}{self.count:04x}{self.position:04x}"

    def seal(self, key: bytes) -> Seal:
        """Derive a key for this piece alone, because the pieces' IDs begin alike, and so do their nonces."""
        return Seal(hmac.digest(key, b"cloudgrpc backup " + self.chunk_id.encode(), "sha256"))


def is_piece(chunk_id: str) -> bool:
    return chunk_id.startswith((BACKUPS, JOURNALS, MARKS, SEGMENTS))


def without_pieces(chunk_ids: Iterable[str]) -> list[str]:
    """Leave the backups out of a page of a node's list. A page that gets shorter is the last one with other chunks."""
    return [chunk_id for chunk_id in chunk_ids if not is_piece(chunk_id)]


def next_name(last: str, now_s: int, random_digits: str) -> str:
    """Return a name that is greater than `last`, even if the clock went back."""
    return f"{max(int(last[:8] or '0', 16) + 1, min(now_s, 0xF000_0000)):08x}{random_digits[:4]}"


def serial_of(name: str) -> str:
    """Return a name without its random digits."""
    return name[:8]


def next_generation(last: int, now_us: int) -> int:
    """Return a generation after `last`. The clock orders two restores of one backup."""
    return int(next_name(f"{last:08x}", now_us // 1_000_000, ""), 16)


def mark_id(generation: int, cluster_id: str, key: bytes) -> str:
    signature = hmac.digest(key, f"cloudgrpc mark {cluster_id} {generation}".encode(), "sha256")
    return f"{MARKS}{generation:08x}{signature.hex()[:12]}"


def generation_of(chunk_ids: Iterable[str], cluster_id: str, keys: Sequence[bytes]) -> int:
    """Return the latest generation of which there is a true mark, or 0."""
    claims = [(int(found[1], 16), one) for one in chunk_ids if (found := re.match(f"{MARKS}([0-9a-f]{{8}})", one))]
    return max((number for number, one in claims for key in keys if one == mark_id(number, cluster_id, key)), default=0)
