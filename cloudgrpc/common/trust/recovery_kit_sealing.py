"""Seal and unseal a recovery kit with a recovery code, using HPKE (RFC 9180) followed by HMAC.

HKDF derives an X25519 key pair and an HMAC key from the code. The code is random, so it doesn't need a slow hash. The
server stores the public key and the HMAC key, which let it seal new kits but not open them. Nodes have neither key, so
they can't read or forge a kit.
"""

from __future__ import annotations

import hashlib
import hmac
import zlib
from typing import TYPE_CHECKING

import msgspec

# Import this now, because X25519 would only import it on first use. By then `setup` runs as the service user, who may
# be unable to read the program files.
from cryptography.hazmat.backends import openssl  # noqa: F401
from cryptography.hazmat.primitives import hashes, hpke
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.common.trust.sealed_recovery_kit import DIGEST_BYTES, KIT_ID_BYTES, LABEL, MAGIC

if TYPE_CHECKING:
    from collections.abc import Mapping

KEY_BYTES = 32


class SealingKey(msgspec.Struct, frozen=True):
    """The keys that the server stores for a recovery code.

    `made_at` is a Unix timestamp, and increases with each new code.
    """

    public_key: bytes
    hmac_key: bytes
    made_at: int


def derive_sealing_key(code: str, made_at: int) -> SealingKey:
    return SealingKey(_derive_private_key(code).public_key().public_bytes_raw(), _derive_hmac_key(code), made_at)


def compute_kit_id(files: Mapping[str, bytes], key: SealingKey) -> bytes:
    return hmac.digest(key.hmac_key, b"kit id\n" + _encode_files(files), "sha256")[:KIT_ID_BYTES]


def seal(files: Mapping[str, bytes], key: SealingKey, now_us: int) -> bytes:
    """Return a sealed kit containing `files`, a mapping of names to contents."""
    header = MAGIC + LABEL.pack(key.made_at, now_us, compute_kit_id(files, key))
    recipient = X25519PublicKey.from_public_bytes(key.public_key)
    message = header + _suite().encrypt(zlib.compress(_encode_files(files)), recipient, info=header)
    authenticated = message + hmac.digest(key.hmac_key, message, "sha256")
    return authenticated + hashlib.sha256(authenticated).digest()


def unseal(sealed: bytes, code: str) -> dict[str, bytes] | None:
    """Return the kit's files by name, or None if it is corrupt, forged or sealed with a different code."""
    authenticated = sealed[:-DIGEST_BYTES]
    message = authenticated[:-DIGEST_BYTES]
    if not hmac.compare_digest(hmac.digest(_derive_hmac_key(code), message, "sha256"), authenticated[-DIGEST_BYTES:]):
        return None
    header = message[: len(MAGIC) + LABEL.size]
    compressed = _suite().decrypt(message[len(header) :], _derive_private_key(code), info=header)
    return encodings.convert_kit(msgspec.msgpack.decode(zlib.decompress(compressed), type=dict[str, bytes]))


def _encode_files(files: Mapping[str, bytes]) -> bytes:
    return msgspec.msgpack.encode(files, order="sorted")


def _suite() -> hpke.Suite:
    return hpke.Suite(hpke.KEM.X25519, hpke.KDF.HKDF_SHA256, hpke.AEAD.AES_256_GCM)


def _derive_private_key(code: str) -> X25519PrivateKey:
    return X25519PrivateKey.from_private_bytes(_derive_key(code, b"encryption"))


def _derive_hmac_key(code: str) -> bytes:
    return _derive_key(code, b"authentication")


def _derive_key(code: str, purpose: bytes) -> bytes:
    return HKDF(hashes.SHA256(), KEY_BYTES, salt=None, info=MAGIC + purpose).derive(code.encode())
