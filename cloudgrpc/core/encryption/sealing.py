"""Encrypt file contents, so that disks and databases reveal nothing about them. "Sealed" means encrypted.

    master key     belongs to the cluster; never in the database
      wraps an account key, one for each account           "<master id>:<base64>"
        wraps a data key, one for each content             "<base64>"
          encrypts the content's chunks and its digest     "sealed:<base64>"

A "content" is the bytes of one file version. Copies of the file share its chunks, and therefore its data key.

Each key is 32 random bytes, wrapped according to RFC 3394. Chunks are encrypted with AES-256-GCM. The nonce is a prefix
of the chunk ID, which is random and never reused. AES-GCM also authenticates the chunk's ID and position, and its codec
if it's compressed.
"""

from __future__ import annotations

import base64
import binascii
import functools
import hmac
import re
import struct
from typing import TYPE_CHECKING

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, AESSIV
from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap, aes_key_wrap

from cloudgrpc.core.encryption.rotation import FINGERPRINT_DIGITS
from cloudgrpc.errors import ChunkCorrupt, KeyDamaged, MasterKeyMissing

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

MASTER_ID_PREFIX = re.compile(rf"[0-9a-f]{{{FINGERPRINT_DIGITS}}}:")

KEY_BYTES = 32

# The length of the AES-GCM tag at the end of each encrypted chunk.
TAG_BYTES = 16

# The codec name for compressed chunks.
ZSTD = b"zstd"

SEALED_PREFIX = "sealed:"

# How many recently used `ContentCipher` objects to cache. Clients often request the same content again straight away.
SEAL_CACHE_SIZE = 128

# How many unwrapped account keys to cache.
ACCOUNT_KEY_CACHE_SIZE = 4096

_NONCE_BYTES = 12

# A signed integer, because previews have negative positions.
_POSITION = struct.Struct(">q")

_DIGESTS = b"cloudgrpc digest"
_TEXTS = b"cloudgrpc text"
_TAIL = b"tail"
_LOCATION = b"location"

# Associated data for thumbnails, so that a thumbnail can't be passed off as a digest.
_THUMBNAIL = b"thumbnail"


class ContentCipher:
    """Encrypts and decrypts a content's chunks, digest and thumbnail with its data key."""

    def __init__(self, data_key: bytes) -> None:
        self._key = data_key

    @property
    def data_key(self) -> bytes:
        """The raw key, for a client that is allowed to read or write this content."""
        return self._key

    def close(
        self, chunk_id: str, position: int, parts: Sequence[bytes | memoryview], buffer: memoryview, codec: bytes = b""
    ) -> None:
        """Encrypt a chunk into `buffer`, and append the tag.

        `parts` are the pieces of the chunk, in order. The length of `buffer` must equal the total length of the parts
        plus the tag. Never encrypt twice with the same chunk ID: that reuses the nonce, which breaks AES-GCM.
        """
        nonce, aad = _derive_nonce_and_aad(chunk_id, position, codec)
        if len(parts) == 1:
            self._chunk_cipher.encrypt_into(nonce, parts[0], aad, buffer)
            return
        encryptor = Cipher(algorithms.AES(self._key), modes.GCM(nonce)).encryptor()
        encryptor.authenticate_additional_data(aad)
        offset = 0
        for part in parts:
            offset += encryptor.update_into(part, buffer[offset:])
        buffer[offset:] = encryptor.finalize() + encryptor.tag

    def open(
        self, chunk_id: str, position: int, data: bytes | memoryview, *buffers: memoryview, codec: bytes = b""
    ) -> None:
        """Decrypt a chunk into `buffers`, filling them in order.

        The total length of the buffers must equal the length of `data` without its tag.

        Raises: ChunkCorrupt if the data wasn't encrypted with this key, chunk ID, position and codec. In that case, the
        contents of the buffers must not be used.
        """
        nonce, aad = _derive_nonce_and_aad(chunk_id, position, codec)
        try:
            if len(buffers) == 1:
                self._chunk_cipher.decrypt_into(nonce, data, aad, buffers[0])
                return
            sealed = memoryview(data)[:-TAG_BYTES]
            tag = bytes(data[-TAG_BYTES:])
            if len(tag) < TAG_BYTES:
                raise ChunkCorrupt(chunk_id=chunk_id)
            decryptor = Cipher(algorithms.AES(self._key), modes.GCM(nonce)).decryptor()
            decryptor.authenticate_additional_data(aad)
            offset = 0
            for buffer in buffers:
                offset += decryptor.update_into(sealed[offset : offset + len(buffer)], buffer)
            decryptor.finalize_with_tag(tag)
        except InvalidTag as error:
            raise ChunkCorrupt(chunk_id=chunk_id) from error

    def encrypt_digest(self, digest: str) -> str:
        return SEALED_PREFIX + _encode(self._digest_cipher.encrypt(digest.encode(), None))

    def decrypt_digest(self, text: str) -> str:
        """Decrypt a digest. Raises: KeyDamaged."""
        if not text.startswith(SEALED_PREFIX):
            raise KeyDamaged(what="a digest")
        try:
            return self._digest_cipher.decrypt(_decode(text.removeprefix(SEALED_PREFIX), "a digest"), None).decode()
        except InvalidTag as error:
            raise KeyDamaged(what="a digest") from error

    def encrypt_thumbnail(self, picture: bytes) -> str:
        return _encode(self._digest_cipher.encrypt(picture, [_THUMBNAIL]))

    def decrypt_thumbnail(self, text: str) -> bytes:
        """Decrypt a thumbnail. Raises: KeyDamaged."""
        try:
            return self._digest_cipher.decrypt(_decode(text, "a thumbnail"), [_THUMBNAIL])
        except InvalidTag as error:
            raise KeyDamaged(what="a thumbnail") from error

    def encrypt_location(self, record: bytes) -> str:
        return _encode(self._digest_cipher.encrypt(record, [_LOCATION]))

    def decrypt_location(self, text: str) -> bytes:
        """Decrypt a photo's location. Raises: KeyDamaged."""
        try:
            return self._digest_cipher.decrypt(_decode(text, "a file"), [_LOCATION])
        except InvalidTag as error:
            raise KeyDamaged(what="a file") from error

    def encrypt_tail(self, offset: int, data: bytes) -> str:
        """Encrypt the bytes of an unfinished upload from `offset`. They may be re-encrypted with more appended."""
        return _encode(self._digest_cipher.encrypt(data, [_TAIL, _POSITION.pack(offset)]))

    def decrypt_tail(self, offset: int, text: str) -> bytes:
        """Decrypt the tail of an unfinished upload. Raises: KeyDamaged."""
        try:
            return self._digest_cipher.decrypt(_decode(text, "an upload"), [_TAIL, _POSITION.pack(offset)])
        except InvalidTag as error:
            raise KeyDamaged(what="an upload") from error

    @functools.cached_property
    def _chunk_cipher(self) -> AESGCM:
        return AESGCM(self._key)

    @functools.cached_property
    def _digest_cipher(self) -> AESSIV:
        """Return the cipher for digests and thumbnails.

        It has its own key and no nonce, so it can't weaken chunk encryption.
        """
        return AESSIV(hmac.digest(self._key, _DIGESTS, "sha512"))


class AccountKey:
    """Wraps and unwraps the data keys for all of an account's contents."""

    def __init__(self, key: bytes) -> None:
        self._key = key

    def wrap(self, data_key: bytes) -> str:
        return _encode(aes_key_wrap(self._key, data_key))

    def unwrap(self, text: str) -> bytes:
        """Return the data key. Raises: KeyDamaged."""
        return _unwrap_key(self._key, text, "a file")

    def derive(self, purpose: bytes) -> bytes:
        """Return a separate key for one purpose."""
        return hmac.digest(self._key, purpose, "sha256")

    def compute_digest(self, text: str) -> str:
        """Return a digest for looking up `text`, which can't be computed without this key."""
        return hmac.digest(hmac.digest(self._key, _DIGESTS, "sha256"), text.encode(), "sha256")[:16].hex()


class Keyring:
    """The master keys by ID. `current` is the ID of the key that wraps new account keys. The rest unwrap older ones."""

    def __init__(self, keys: Mapping[str, bytes], current: str) -> None:
        self._keys = dict(keys)
        self.current = current
        self._opened = functools.lru_cache(ACCOUNT_KEY_CACHE_SIZE)(lambda wrapped: AccountKey(self._unwrap(wrapped)))
        self._seals = functools.lru_cache(SEAL_CACHE_SIZE)(
            lambda account, wrapped: ContentCipher(self._opened(account).unwrap(wrapped))
        )

    @property
    def ids(self) -> frozenset[str]:
        return frozenset(self._keys)

    def make_account_key(self, new_key: bytes, key_id: str = "") -> str:
        """Wrap a new account key, 32 random bytes, with master key `key_id`, which defaults to the current one."""
        key_id = key_id or self.current
        return f"{key_id}:{_encode(aes_key_wrap(self._keys[key_id], new_key))}"

    def account_key(self, wrapped: str) -> AccountKey:
        """Unwrap an account key. Raises: MasterKeyMissing, KeyDamaged."""
        return self._opened(wrapped)

    def seal(self, account_wrapped: str, wrapped: str) -> ContentCipher:
        """Unwrap a data key. Raises: MasterKeyMissing, KeyDamaged."""
        return self._seals(account_wrapped, wrapped)

    def rewrap(self, wrapped: str) -> str:
        """Unwrap an account key, and wrap it with the current master key. Raises: MasterKeyMissing, KeyDamaged."""
        return self.make_account_key(self._unwrap(wrapped))

    def _unwrap(self, wrapped: str) -> bytes:
        key_id = get_master_key_id(wrapped)
        if key_id not in self._keys:
            raise MasterKeyMissing(key_id=key_id)
        return _unwrap_key(self._keys[key_id], wrapped.partition(":")[2], "an account")


def encrypt_text(secret: bytes, owner_id: str, text: str) -> str:
    """Encrypt a short, non-essential piece of account data, such as a phone number to suggest next time."""
    return _encode(AESSIV(hmac.digest(secret, _TEXTS, "sha512")).encrypt(text.encode(), [owner_id.encode()]))


def decrypt_text(secret: bytes, owner_id: str, sealed: str) -> str:
    """Decrypt a text. Return "" if there is none or the secret has changed."""
    try:
        return AESSIV(hmac.digest(secret, _TEXTS, "sha512")).decrypt(_decode(sealed, ""), [owner_id.encode()]).decode()
    except InvalidTag, KeyDamaged, ValueError:
        return ""


def get_master_key_id(wrapped: str) -> str:
    """Return the ID of the master key that wraps this account key."""
    return wrapped.partition(":")[0]


def collect_master_key_ids(wrapped_keys: Iterable[str]) -> frozenset[str]:
    """Return the IDs of the master keys that wrap these account keys, ignoring keys too damaged to name one."""
    return frozenset(get_master_key_id(wrapped) for wrapped in wrapped_keys if MASTER_ID_PREFIX.match(wrapped))


def _derive_nonce_and_aad(chunk_id: str, position: int, codec: bytes) -> tuple[bytes, bytes]:
    """Return a chunk's nonce and the associated data that AES-GCM authenticates with it."""
    id_bytes = bytes.fromhex(chunk_id)
    return id_bytes[:_NONCE_BYTES], id_bytes + _POSITION.pack(position) + codec


def _unwrap_key(key: bytes, text: str, what: str) -> bytes:
    try:
        return aes_key_unwrap(key, _decode(text, what))
    except (InvalidUnwrap, ValueError) as error:
        raise KeyDamaged(what=what) from error


def _encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def _decode(text: str, what: str) -> bytes:
    try:
        return binascii.a2b_base64(text, strict_mode=True)
    except ValueError as error:
        raise KeyDamaged(what=what) from error
