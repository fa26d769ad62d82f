"""The parts of the sealed recovery kit format that a node can read. See `recovery_kit_sealing.py` for the cryptography.

A sealed kit consists of `MAGIC`, the label, the ciphertext, an HMAC of those three, and a SHA-256 digest of everything
before it. The final digest lets a node detect a corrupt file without a key.
"""

from __future__ import annotations

import hashlib
import struct
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pathlib import Path

# The name of the file in each node's folder.
FILE_NAME = "recovery.sealed"

MAGIC = b"CloudGrpc sealed kit 1\n"
KIT_ID_BYTES = 8
LABEL = struct.Struct(f">qq{KIT_ID_BYTES}s")
DIGEST_BYTES = 32

# A real kit is only a few kilobytes.
MAX_BYTES = 4 << 20


class RecoveryKitLabel(NamedTuple):
    """The unencrypted part of a sealed kit. Kits with the same files and recovery code have the same `kit_id`."""

    code_made_at: int
    sealed_at_us: int
    kit_id: bytes


def parse_label(sealed: bytes) -> RecoveryKitLabel | None:
    """Return the label, or None if the file is corrupt. Only `unseal` verifies that the label is authentic."""
    if not sealed.startswith(MAGIC) or len(sealed) < len(MAGIC) + LABEL.size + 2 * DIGEST_BYTES:
        return None
    if hashlib.sha256(sealed[:-DIGEST_BYTES]).digest() != sealed[-DIGEST_BYTES:]:
        return None
    return RecoveryKitLabel(*LABEL.unpack_from(sealed, len(MAGIC)))


def read(path: Path) -> bytes:
    """Read a file, up to the maximum size of a sealed kit. Raises: OSError."""
    with path.open("rb") as file:
        return file.read(MAX_BYTES)
