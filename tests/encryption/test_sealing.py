"""Test that chunks, digests and keys can only be decrypted with the right key and in their original context."""

from __future__ import annotations

import itertools
import os

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX, BackupPiece
from cloudgrpc.core.encryption.sealing import (
    KEY_BYTES,
    TAG_BYTES,
    ZSTD,
    AccountKey,
    ContentCipher,
    Keyring,
    decrypt_text,
    encrypt_text,
    get_master_key_id,
)
from cloudgrpc.core.search.index_cipher import NONCE_BYTES, IndexCipher
from cloudgrpc.errors import ChunkCorrupt, KeyDamaged, MasterKeyMissing

pytestmark = pytest.mark.quick

CHUNK_ID, OTHER_CHUNK_ID = "0123456789abcdef" * 2, "fedcba9876543210" * 2
KEY = bytes(range(KEY_BYTES))
DATA = b"a letter" * 1000
DIGEST = "blake3:" + "ab" * 32


def keyring(**keys: int) -> Keyring:
    """Build a keyring in which each master key is one repeated byte. The first key is the current one."""
    return Keyring({key_id: bytes([byte]) * KEY_BYTES for key_id, byte in keys.items()}, next(iter(keys)))


def encrypt(seal: ContentCipher, *parts: bytes, chunk_id: str = CHUNK_ID, position: int = 0) -> bytes:
    buffer = bytearray(sum(map(len, parts)) + TAG_BYTES)
    seal.close(chunk_id, position, parts, memoryview(buffer))
    return bytes(buffer)


def opened(seal: ContentCipher, sealed: bytes, chunk_id: str = CHUNK_ID, position: int = 0) -> bytes:
    buffer = bytearray(max(len(sealed) - TAG_BYTES, 0))
    seal.open(chunk_id, position, sealed, memoryview(buffer))
    return bytes(buffer)


# Chunks


@given(st.lists(st.binary(max_size=100)), st.integers(0, 1 << 40))
def test_chunk_encryption_is_independent_of_how_input_is_split(parts: list[bytes], position: int) -> None:
    sealed = encrypt(ContentCipher(KEY), *parts, position=position)
    assert opened(ContentCipher(KEY), sealed, position=position) == b"".join(parts)
    assert sealed == encrypt(ContentCipher(KEY), b"".join(parts), position=position)


@given(st.integers(0, len(DATA)), st.integers(0, len(DATA)), st.integers(0, (len(DATA) + TAG_BYTES) * 8 - 1))
def test_decrypting_into_multiple_buffers_works_and_detects_flipped_bit(one: int, other: int, bit: int) -> None:
    sealed = bytearray(encrypt(ContentCipher(KEY), DATA))
    bounds = [0, *sorted((one, other)), len(DATA)]
    buffers = [bytearray(end - start) for start, end in itertools.pairwise(bounds)]
    ContentCipher(KEY).open(CHUNK_ID, 0, bytes(sealed), *map(memoryview, buffers))
    assert b"".join(buffers) == DATA
    sealed[bit // 8] ^= 1 << bit % 8
    with pytest.raises(ChunkCorrupt):
        ContentCipher(KEY).open(CHUNK_ID, 0, bytes(sealed), *map(memoryview, buffers))


def test_decrypting_into_no_buffers_rejects_truncated_chunk() -> None:
    for length in range(TAG_BYTES + 1):
        with pytest.raises(ChunkCorrupt):
            ContentCipher(KEY).open(CHUNK_ID, 0, encrypt(ContentCipher(KEY), DATA)[:length])
    ContentCipher(KEY).open(CHUNK_ID, 0, encrypt(ContentCipher(KEY)))


def test_ciphertext_reveals_nothing_about_plaintext() -> None:
    sealed = encrypt(ContentCipher(KEY), DATA)
    assert len({sealed[start : start + 8] for start in range(0, len(DATA), 8)}) == 1000
    assert b"letter" not in sealed
    assert encrypt(ContentCipher(KEY), DATA, chunk_id=OTHER_CHUNK_ID)[:64] != sealed[:64], (
        "each chunk has its own nonce"
    )


def test_chunk_with_wrong_id_or_position_is_corrupt() -> None:
    seal = ContentCipher(KEY)
    sealed = encrypt(seal, DATA, position=1)
    for chunk_id, position in ((OTHER_CHUNK_ID, 1), (CHUNK_ID, 0), (CHUNK_ID, 2), (CHUNK_ID[:-1] + "e", 1)):
        with pytest.raises(ChunkCorrupt):
            opened(seal, sealed, chunk_id, position)


@given(st.integers(0, (len(DATA) + TAG_BYTES) * 8 - 1))
def test_chunk_with_flipped_bit_is_corrupt(bit: int) -> None:
    sealed = bytearray(encrypt(ContentCipher(KEY), DATA))
    sealed[bit // 8] ^= 1 << bit % 8
    with pytest.raises(ChunkCorrupt):
        opened(ContentCipher(KEY), bytes(sealed))


@pytest.mark.parametrize("length", [0, 1, TAG_BYTES - 1, TAG_BYTES, len(DATA)])
def test_truncated_chunk_is_corrupt(length: int) -> None:
    with pytest.raises(ChunkCorrupt):
        opened(ContentCipher(KEY), encrypt(ContentCipher(KEY), DATA)[:length])


def test_wrong_data_key_decrypts_neither_chunk_nor_digest() -> None:
    other = ContentCipher(os.urandom(KEY_BYTES))
    with pytest.raises(ChunkCorrupt):
        opened(other, encrypt(ContentCipher(KEY), DATA))
    with pytest.raises(KeyDamaged):
        other.decrypt_digest(ContentCipher(KEY).encrypt_digest(DIGEST))


def test_decrypting_unencrypted_bytes_fails() -> None:
    with pytest.raises(ChunkCorrupt):
        opened(ContentCipher(KEY), DATA)


# Digests


def test_encrypted_digest_round_trips_and_hides_plaintext() -> None:
    sealed = ContentCipher(KEY).encrypt_digest(DIGEST)
    assert sealed.startswith("sealed:")
    assert DIGEST not in sealed
    assert ContentCipher(KEY).decrypt_digest(sealed) == DIGEST


@pytest.mark.parametrize("text", ["", DIGEST, "sealed:", "sealed:not base64", "sealed:" + "A" * 200])
def test_malformed_encrypted_digest_is_rejected(text: str) -> None:
    with pytest.raises(KeyDamaged):
        ContentCipher(KEY).decrypt_digest(text)


# Keys


def test_account_key_unwraps_with_original_master_key_after_rotation() -> None:
    wrapped = keyring(old=1).make_account_key(KEY)
    assert get_master_key_id(wrapped) == "old"
    data_key = os.urandom(KEY_BYTES)
    text = keyring(old=1).account_key(wrapped).wrap(data_key)
    assert keyring(new=2, old=1).account_key(wrapped).unwrap(text) == data_key


def test_rewrap_changes_master_key_but_not_account_key() -> None:
    old = keyring(old=1).make_account_key(KEY)
    new = keyring(new=2, old=1).rewrap(old)
    assert get_master_key_id(new) == "new"
    text = keyring(old=1).account_key(old).wrap(KEY)
    assert keyring(new=2).account_key(new).unwrap(text) == KEY


def test_missing_master_key_error_includes_key_id() -> None:
    wrapped = keyring(old=1).make_account_key(KEY)
    for operation in (keyring(new=2).account_key, keyring(new=2).rewrap, Keyring({}, "").account_key):
        with pytest.raises(MasterKeyMissing, match="Master key old is missing"):
            operation(wrapped)


def test_different_master_key_with_same_id_is_detected() -> None:
    with pytest.raises(KeyDamaged):
        keyring(old=2).account_key(keyring(old=1).make_account_key(KEY))


@pytest.mark.parametrize("text", ["", "?", "AAAA", "A" * 55, "A" * 56])
def test_malformed_wrapped_key_is_rejected(text: str) -> None:
    ring = keyring(now=1)
    with pytest.raises(KeyDamaged):
        ring.account_key(f"now:{text}")
    with pytest.raises(KeyDamaged):
        ring.account_key(ring.make_account_key(KEY)).unwrap(text)


def test_data_key_cannot_be_unwrapped_by_another_account() -> None:
    ring = keyring(now=1)
    first, second = (ring.account_key(ring.make_account_key(os.urandom(KEY_BYTES))) for _ in range(2))
    with pytest.raises(KeyDamaged):
        second.unwrap(first.wrap(KEY))


def test_derived_keys_and_photo_hashes_differ_between_accounts() -> None:
    first, second = AccountKey(KEY), AccountKey(KEY[::-1])
    assert len({first.derive(b"index"), first.derive(b"other"), second.derive(b"index")}) == 3
    assert first.compute_digest(DIGEST) != second.compute_digest(DIGEST)


# Nonces and associated data


def test_chunk_nonce_uses_96_bits_of_its_id() -> None:
    chunk_ids = [f"{1 << bit:032x}" for bit in range(32, 128)]
    assert len({encrypt(ContentCipher(KEY), DATA, chunk_id=chunk_id)[:16] for chunk_id in chunk_ids}) == 96


def test_backup_pieces_never_share_a_keystream() -> None:
    fields = itertools.product((BACKUP_PREFIX, SEGMENT_PREFIX), ("0" * 12, "0" * 11 + "1"), (2, 3), (0, 1))
    pieces = list(itertools.starmap(BackupPiece, fields))
    keystreams = {
        encrypt(piece.seal(key), DATA, chunk_id=piece.chunk_id, position=piece.position)[:16]
        for piece in pieces
        for key in (KEY, KEY[::-1])
    }
    assert len(keystreams) == 2 * len(pieces)


def test_chunk_cannot_pass_as_compressed_or_as_a_preview() -> None:
    seal = ContentCipher(KEY)
    sealed = encrypt(seal, DATA, position=1)
    for position, codec in ((1, ZSTD), (-1, b"")):
        with pytest.raises(ChunkCorrupt):
            seal.open(CHUNK_ID, position, sealed, memoryview(bytearray(len(DATA))), codec=codec)


def test_encrypted_field_only_opens_as_its_own_kind_and_at_its_own_offset() -> None:
    seal = ContentCipher(KEY)
    decryptors = {
        seal.encrypt_digest("a").removeprefix("sealed:"): lambda text: seal.decrypt_digest(f"sealed:{text}"),
        seal.encrypt_thumbnail(b"b"): seal.decrypt_thumbnail,
        seal.encrypt_location(b"c"): seal.decrypt_location,
        seal.encrypt_tail(0, b"d"): lambda text: seal.decrypt_tail(0, text),
        seal.encrypt_tail(1, b"e"): lambda text: seal.decrypt_tail(1, text),
    }
    for own, other in itertools.permutations(decryptors, 2):
        assert decryptors[own](own)
        with pytest.raises(KeyDamaged):
            decryptors[own](other)


def test_encrypted_phone_number_only_opens_for_its_account_and_secret() -> None:
    sealed = encrypt_text(KEY, "alice", "670000000")
    assert decrypt_text(KEY, "alice", sealed) == "670000000"
    assert decrypt_text(KEY, "bob", sealed) == decrypt_text(KEY[::-1], "alice", sealed) == ""


def test_search_row_only_reveals_its_size_to_the_nearest_256_bytes() -> None:
    rows = [IndexCipher(KEY).seal("version", "words", DATA[:size], bytes(NONCE_BYTES)) for size in range(600)]
    assert {len(row) for row in rows} == {256, 512, 768}
