"""Encrypt the rows of the search index, so that a stolen database reveals only their rough lengths.

A row is a random nonce followed by the AES-256-GCM encryption of its length, its data and zero padding. The version ID
and the kind are authenticated, so a row can't be passed off as another file's.
"""

from __future__ import annotations

import struct

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from cloudgrpc.core.encryption.sealing import TAG_BYTES

NONCE_BYTES = 12
# Every row's length is a multiple of this.
PADDING_BYTES = 256

_LENGTH = struct.Struct(">I")
_OVERHEAD_BYTES = NONCE_BYTES + _LENGTH.size + TAG_BYTES


class IndexCipher:
    """Encrypts and decrypts one account's rows."""

    def __init__(self, key: bytes) -> None:
        self._cipher = AESGCM(key)

    def seal(self, version_id: str, kind: str, data: bytes, nonce: bytes) -> bytes:
        """Return the row for `data`. `nonce` must be NONCE_BYTES random bytes."""
        padding = bytes(-(len(data) + _OVERHEAD_BYTES) % PADDING_BYTES)
        padded = _LENGTH.pack(len(data)) + data + padding
        return nonce + self._cipher.encrypt(nonce, padded, f"{version_id} {kind}".encode())

    def open(self, version_id: str, kind: str, content: bytes | memoryview) -> bytes:
        """Return a row's data, or b"" if the row is damaged."""
        row = bytes(content)
        try:
            padded = self._cipher.decrypt(row[:NONCE_BYTES], row[NONCE_BYTES:], f"{version_id} {kind}".encode())
        except InvalidTag, ValueError:
            return b""
        (length,) = _LENGTH.unpack_from(padded)
        return padded[_LENGTH.size : _LENGTH.size + length]
