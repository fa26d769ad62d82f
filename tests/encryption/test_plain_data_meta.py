"""Test encrypting existing unencrypted content: which key it gets, when a chunk is replaced, and race conditions."""

from __future__ import annotations

import threading
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.core.encryption.sealing import SEALED_PREFIX, TAG_BYTES, ContentCipher
from cloudgrpc.core.s3.metadata import ObjectMetadata
from cloudgrpc.errors import MasterKeyMissing
from cloudgrpc.gateway.chunks.sealed_store import build_chunk
from cloudgrpc.gateway.meta.accounts import closed_accounts
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.encryption import master_keys, plain_data, sealing
from cloudgrpc.gateway.meta.encryption.plain_data import (
    CopyRequirement,
    EncryptedChunk,
    EncryptionProgress,
    UnencryptedChunk,
)
from cloudgrpc.gateway.meta.files import (
    changes,
    chunk_lists,
    copying,
    descriptions,
    files,
    folder_lists,
    purging,
    versions,
)
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.monitoring import cluster_totals
from cloudgrpc.gateway.meta.photos import thumbnails
from cloudgrpc.gateway.meta.replication import consistency, orphans
from cloudgrpc.gateway.meta.replication.models import Stray
from cloudgrpc.gateway.meta.s3 import lookup, multipart
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start
from support.metadata.meta_database import HOUR, KEEP, LIMITS, MASTER_KEYS, Meta, sealing_with, upload_request

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

PLAIN_DIGEST = "blake3:00"  # the digest of every file that the tests store
NODES = ("node1", "node2")
TWO_COPIES = CopyRequirement(2, 2)
NEW_KEYS = MasterKeys({"0b0b0b0b": b"\x0b" * 32, **MASTER_KEYS.keys}, "0b0b0b0b")


@pytest.fixture
def alice(database: Meta) -> Caller:
    for node_id in NODES:
        database.add_node(node_id)
    return database.enroll()


def put_plain(database: Meta, person: Caller, name: str, *lengths: int) -> str:
    with sealing_with(None):
        return database.put(person, name, *lengths, on=NODES)


def copy_to(database: Meta, person: Caller, file_id: str, name: str) -> str:
    return database.run(copying.copy, person, file_id, CopyTarget("", name), LIMITS, KEEP).entry_id


def share_and_copy(database: Meta, alice: Caller, bob: Caller, file_id: str) -> str:
    """Share one of Alice's files with Bob, copy it to his drive, and return the copy's ID."""
    database.run(sharing.share, alice, file_id, bob.email, Terms("read", None))
    return copy_to(database, bob, file_id, "of hers")


def assign_keys(database: Meta) -> int:
    return sum(
        database.run(plain_data.assign_data_key, version_id)
        for version_id in database.read(plain_data.find_keyless_versions, "", 100)
    )


def read_progress(database: Meta) -> EncryptionProgress:
    return database.read(plain_data.read_progress)


def list_plain_chunks(database: Meta) -> list[UnencryptedChunk]:
    return database.read(plain_data.list_chunks, "", 100).chunks


def send_encrypted(database: Meta, chunk: UnencryptedChunk, on: tuple[str, ...] = NODES) -> EncryptedChunk:
    sealed = EncryptedChunk(new_id(), "sum", on)
    database.run(plain_data.plan_chunk, sealed.chunk_id, chunk.sealed_length)
    return sealed


def encrypt_chunk(database: Meta, chunk: UnencryptedChunk, on: tuple[str, ...] = NODES) -> bool:
    return database.run(plain_data.swap_chunk, chunk, send_encrypted(database, chunk, on), TWO_COPIES, HOUR)


def encrypt_all(database: Meta) -> None:
    assign_keys(database)
    encrypt_upload_results(database)
    for chunk in list_plain_chunks(database):
        assert encrypt_chunk(database, chunk)


def encrypt_upload_results(database: Meta) -> None:
    for upload_id in database.read(plain_data.find_keyless_uploads, "", 100):
        assert database.run(plain_data.encrypt_upload_digest, upload_id)


def find_file(database: Meta, person: Caller, file_id: str, version: int = 0) -> descriptions.File:
    return database.read(files.find_file, person, file_id, version)


def key_fingerprint(seal: ContentCipher | None) -> bytes:
    """Return a fingerprint that matches for two ciphers only if they use the same key."""
    assert seal is not None
    return bytes(build_chunk(seal, "00" * 16, 0, [b"mark"]).data)


def raw_digests(database: Meta) -> set[str]:
    return {digest for (digest,) in database.rows("SELECT digest FROM version")}


def check_consistency(database: Meta) -> None:
    for page in (consistency.check_versions, consistency.check_chunks, consistency.check_entries):
        assert database.read(page, "").faults == []


def remove(database: Meta, person: Caller) -> None:
    database.sql(f"UPDATE account SET closes_at = 1 WHERE account_id = '{person.account_id}'")
    assert database.run(closed_accounts.remove, person.account_id)


# Keys


def test_assigning_key_deletes_unencrypted_thumbnail(database: Meta, alice: Caller) -> None:
    file_id = put_plain(database, alice, "a.jpg", 100)
    database.run(thumbnails.store, alice, file_id, 0, b"picture")
    assert database.read(thumbnails.read, database.read(files.find_file, alice, file_id).version_id) == b"picture"
    assign_keys(database)
    assert database.rows("SELECT 1 FROM thumbnail") == []


def test_versions_sharing_chunks_get_same_key_wrapped_per_owner(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = put_plain(database, alice, "a", 10, 20)
    other_id = put_plain(database, alice, "other", 10)
    bobs_file_id = share_and_copy(database, alice, bob, file_id)
    again = copy_to(database, alice, file_id, "again")
    with sealing_with(None):
        database.put(alice, "a", 5, on=NODES)  # a second version of the same file
    database.sql("UPDATE version SET digest = 'blake3:01' WHERE number = 2")
    assert database.run(versions.restore, alice, file_id, 1, None, KEEP) == 3
    ids = database.read(plain_data.find_keyless_versions, "", 100)
    assert len(ids) == 6
    first = find_file(database, alice, file_id, 1).version_id
    assert database.run(plain_data.assign_data_key, first) == 4, "the file, its two copies, and its third version"
    assert database.run(plain_data.assign_data_key, first) == 0
    assert assign_keys(database) == 2
    fingerprint = key_fingerprint(find_file(database, alice, file_id, 1).seal)
    assert key_fingerprint(find_file(database, alice, file_id, 3).seal) == fingerprint
    assert (
        key_fingerprint(find_file(database, alice, again).seal)
        == key_fingerprint(find_file(database, bob, bobs_file_id).seal)
        == fingerprint
    )
    assert fingerprint not in (
        key_fingerprint(find_file(database, alice, other_id).seal),
        key_fingerprint(find_file(database, alice, file_id, 2).seal),
    )
    keys = [key for (key,) in database.rows("SELECT wrapped_key FROM version")]
    assert len(set(keys)) == 4, "bob's is wrapped with a key of his own"


def test_digests_are_encrypted_but_shown_unchanged_to_users(database: Meta, alice: Caller) -> None:
    file_id = put_plain(database, alice, "a", 10)
    assert raw_digests(database) == {PLAIN_DIGEST}
    assign_keys(database)
    assert all(digest.startswith(SEALED_PREFIX) for digest in raw_digests(database))
    assert find_file(database, alice, file_id).digest == PLAIN_DIGEST
    assert database.read(versions.list_page, alice, file_id, None, 5)[0][0].digest == PLAIN_DIGEST


def test_s3_metadata_is_encrypted_but_shown_unchanged_to_clients(database: Meta, alice: Caller) -> None:
    file_id = put_plain(database, alice, "a", 10)
    described = ObjectMetadata(etag="0" * 32, headers={"x-amz-meta-note": "private"})
    database.run(lambda: Version.update(s3_metadata=described.encode()).execute())
    assign_keys(database)
    assert [text.startswith(SEALED_PREFIX) for (text,) in database.rows("SELECT s3_metadata FROM version")] == [True]
    assert [stored.metadata for stored in database.read(lookup.describe_all, [file_id]).values()] == [described]


def test_removed_account_gets_no_key_and_does_not_block_encrypting_copies(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    file_id = put_plain(database, alice, "a", 10)
    bobs_file_id = share_and_copy(database, alice, bob, file_id)
    put_plain(database, alice, "hers alone", 10)
    remove(database, alice)
    assign_keys(database)
    assert database.run(Account.get_by_id, alice.account_id).wrapped_key == ""
    (chunk,) = list_plain_chunks(database)
    assert encrypt_chunk(database, chunk), "what is still there of hers does not stand in the way of his"
    assert key_fingerprint(find_file(database, bob, bobs_file_id).seal)
    check_consistency(database)
    encrypt_upload_results(database)
    database.sweep()
    database.check_consistency(bob)
    assert not read_progress(database).is_left


def test_account_with_missing_master_key_does_not_block_others(database: Meta, alice: Caller, bob: Caller) -> None:
    put_plain(database, alice, "a", 10)
    put_plain(database, bob, "b", 10)
    with sealing_with(NEW_KEYS):
        database.run(sealing.account_key, alice.account_id)  # wrapped with a master key that then goes missing
    database.sql("UPDATE cluster SET master_key_id = ''")
    outcomes = []
    for version_id in database.read(plain_data.find_keyless_versions, "", 100):
        try:
            outcomes.append(database.run(plain_data.assign_data_key, version_id))
        except MasterKeyMissing:
            outcomes.append(0)
    assert sorted(outcomes) == [0, 1]


def test_upload_result_is_encrypted_and_still_returned_on_retry(database: Meta, alice: Caller) -> None:
    request = upload_request(alice, "a", 10, request_id="r")
    with sealing_with(None):
        upload_id = database.begin(alice, "a", 10, request_id="r")
        database.send(upload_id, 0, 10)
        result = database.commit(upload_id)
    assert database.read(plain_data.find_keyless_uploads, "", 10) == [upload_id]
    assert database.run(plain_data.encrypt_upload_digest, upload_id) == 1
    assert database.run(plain_data.encrypt_upload_digest, upload_id) == 0
    assert PLAIN_DIGEST not in {digest for (digest,) in database.rows("SELECT digest FROM upload")}
    assert database.run(upload_start.begin, new_id(), request, [], HOUR, LIMITS) == result


def test_completed_s3_upload_is_encrypted_and_still_found_on_retry(database: Meta, alice: Caller) -> None:
    database.mkdir(alice, "data")
    request = lookup.ObjectRequest(alice, "data", "a")
    described = ObjectMetadata(etag=f"{'0' * 32}-1")
    with sealing_with(None):
        database.run(multipart.begin, request, "name", described, HOUR, LIMITS)
    ((upload_id,),) = database.rows("SELECT upload_id FROM upload")
    database.run(upload_commit.commit, upload_id, [], PLAIN_DIGEST, 1, KEEP)
    assert database.run(plain_data.encrypt_upload_digest, upload_id) == 1
    assert database.read(multipart.find, request, "name").metadata == described
    assert [text.startswith(SEALED_PREFIX) for (text,) in database.rows("SELECT s3_metadata FROM s3_upload")] == [True]


def test_upload_started_unencrypted_is_encrypted_after_commit(database: Meta, alice: Caller) -> None:
    with sealing_with(None):
        upload_id = database.begin(alice, "a", 10)
        database.send(upload_id, 0, 10, NODES)
    assert not read_progress(database).is_left
    file_id = database.commit(upload_id).file_id
    assert read_progress(database).is_left
    encrypt_all(database)
    file = find_file(database, alice, file_id)
    (piece,) = database.read(chunk_lists.list_chunks, file.version_id, -1, 10, file.seal)
    assert key_fingerprint(piece.seal) == key_fingerprint(file.seal)
    check_consistency(database)


# Chunks


def test_chunk_with_undecryptable_key_does_not_block_others(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = put_plain(database, alice, "a", 10)
    bobs_file_id = put_plain(database, bob, "b", 20)
    assign_keys(database)
    database.sql(f"UPDATE account SET wrapped_key = 'ffffffff:AAAA' WHERE account_id = '{alice.account_id}'")
    assert [chunk.chunk_id for chunk in list_plain_chunks(database)] == database.chunks_of(bobs_file_id)
    database.sql(f"UPDATE version SET wrapped_key = 'AAAA' WHERE entry_id = '{bobs_file_id}'")
    page = database.read(plain_data.list_chunks, "", 1)
    assert (page.chunks, page.last) == ([], min(*database.chunks_of(bobs_file_id), *database.chunks_of(file_id)))


def test_chunk_is_skipped_if_one_owners_key_is_unusable(database: Meta, alice: Caller, bob: Caller) -> None:
    bobs_file_id = share_and_copy(database, alice, bob, put_plain(database, alice, "a", 10))
    assign_keys(database)
    assert len(list_plain_chunks(database)) == 1
    for damaged in ("AAAA", ""):
        database.sql(f"UPDATE version SET wrapped_key = '{damaged}' WHERE entry_id = '{bobs_file_id}'")
        assert list_plain_chunks(database) == []


def test_swap_replaces_unencrypted_chunk_in_all_files_atomically(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = put_plain(database, alice, "a", 10, 20)
    bobs_file_id = share_and_copy(database, alice, bob, file_id)
    old = database.chunks_of(file_id)
    assign_keys(database)
    encrypt_upload_results(database)
    before = find_file(database, alice, file_id)
    old_pieces = database.read(chunk_lists.list_chunks, before.version_id, -1, 10, before.seal)
    assert [piece.seal for piece in old_pieces] == [None, None]
    for chunk in list_plain_chunks(database):
        assert key_fingerprint(ContentCipher(chunk.data_key)) == key_fingerprint(before.seal)
        assert encrypt_chunk(database, chunk)
        check_consistency(database)  # even while only some of the chunks are encrypted
    new = database.chunks_of(file_id)
    assert database.chunks_of(bobs_file_id) == new
    assert not set(new) & set(old)
    assert [database.unreferenced_at(chunk_id) is None for chunk_id in (*new, *old)] == [True, True, False, False]
    assert {database.state(chunk_id, node_id) for chunk_id in (*new, *old) for node_id in NODES} == {"good"}
    pieces = database.read(chunk_lists.list_chunks, before.version_id, -1, 10, before.seal)
    assert [(piece.length, key_fingerprint(piece.seal)) for piece in pieces] == [
        (10, key_fingerprint(before.seal)),
        (20, key_fingerprint(before.seal)),
    ]
    lengths = database.rows("SELECT length FROM chunk WHERE is_sealed ORDER BY length")
    assert lengths == [(10 + TAG_BYTES,), (20 + TAG_BYTES,)]
    assert (list_plain_chunks(database), read_progress(database).is_left) == ([], False)
    database.check_consistency(alice, bob)


def check_swap_rejected(database: Meta, chunk: UnencryptedChunk, sealed: EncryptedChunk, grace_us: int = HOUR) -> None:
    """Check that the swap is rejected, and that every copy of the encrypted chunk is marked for deletion."""
    assert not database.run(plain_data.swap_chunk, chunk, sealed, TWO_COPIES, grace_us)
    assert database.unreferenced_at(sealed.chunk_id) is not None
    assert database.rows(f"SELECT * FROM extent WHERE chunk_id = '{sealed.chunk_id}'") == []
    database.age("chunk", "unreferenced_at", 2 * HOUR)
    database.run(orphans.mark_orphans_for_deletion, HOUR, 100)
    assert {database.state(sealed.chunk_id, node_id) for node_id in NODES} <= {"doomed", None}
    check_consistency(database)


@pytest.fixture
def plain_chunk(database: Meta, alice: Caller) -> UnencryptedChunk:
    """Return the only chunk of an unencrypted file that has already been given a key."""
    put_plain(database, alice, "a", 10)
    assign_keys(database)
    (chunk,) = list_plain_chunks(database)
    return chunk


def test_swap_rejects_unreferenced_chunk(database: Meta, alice: Caller, plain_chunk: UnencryptedChunk) -> None:
    sealed = send_encrypted(database, plain_chunk)
    (file_id,) = (
        file.file_id
        for file in database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=9).files
    )
    database.run(changes.purge, alice, file_id)
    database.sweep()
    check_swap_rejected(database, plain_chunk, sealed)


def test_swap_rejects_already_replaced_chunk(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    sealed = send_encrypted(database, plain_chunk)
    assert encrypt_chunk(database, plain_chunk)
    check_swap_rejected(database, plain_chunk, sealed)


def test_swap_is_rejected_while_a_version_has_no_key(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    database.sql("UPDATE version SET wrapped_key = ''")
    check_swap_rejected(database, plain_chunk, send_encrypted(database, plain_chunk))


def test_swap_is_rejected_when_a_version_has_different_key(
    database: Meta, alice: Caller, plain_chunk: UnencryptedChunk
) -> None:
    other = database.put(alice, "b", 10)
    database.sql(
        "UPDATE version SET (wrapped_key, digest) = (SELECT v.wrapped_key, v.digest FROM version v"
        f" WHERE v.entry_id = '{other}')"
    )
    check_swap_rejected(database, plain_chunk, send_encrypted(database, plain_chunk))


def test_swap_requires_quorum_and_as_many_copies_as_are_readable(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    check_swap_rejected(database, plain_chunk, send_encrypted(database, plain_chunk, on=("node1",)))
    fewer = send_encrypted(database, plain_chunk, on=("node1",))
    assert not database.run(plain_data.swap_chunk, plain_chunk, fewer, CopyRequirement(2, 1), HOUR), (
        "two can be read of the old one"
    )
    database.set_offline("node2")
    fewer = send_encrypted(database, plain_chunk, on=("node1",))
    assert database.run(plain_data.swap_chunk, plain_chunk, fewer, CopyRequirement(2, 1), HOUR)
    assert (fewer.chunk_id,) in database.rows("SELECT chunk_id FROM audit_note"), "repair must hear of it"


def test_swap_ignores_copy_on_removed_node(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    check_swap_rejected(database, plain_chunk, send_encrypted(database, plain_chunk, on=("node1", "gone")))


def test_swap_ignores_copy_marked_for_deletion(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    sealed = send_encrypted(database, plain_chunk)
    database.run(lambda: Stray.create(node="node2", chunk_id=sealed.chunk_id, first_seen_at=1, doomed_at=2))
    check_swap_rejected(database, plain_chunk, sealed)


def test_swap_rejects_chunk_older_than_grace_period(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    sealed = send_encrypted(database, plain_chunk)
    database.age("chunk", "unreferenced_at", HOUR, f"chunk_id = '{sealed.chunk_id}'")
    check_swap_rejected(database, plain_chunk, sealed)


def test_swap_clears_stray_record_from_earlier_inventory(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    sealed = send_encrypted(database, plain_chunk)
    database.compare("node1", plain_chunk.chunk_id, sealed.chunk_id)
    assert database.run(Stray.select().count) == 1
    assert database.run(plain_data.swap_chunk, plain_chunk, sealed, TWO_COPIES, HOUR)
    assert database.run(Stray.select().count) == 0


def test_chunk_left_by_crash_before_swap_is_garbage_collected(database: Meta, plain_chunk: UnencryptedChunk) -> None:
    """Simulate killing the gateway after it records and sends the encrypted chunk, but before the swap."""
    sealed = send_encrypted(database, plain_chunk)
    assert database.compare("node1", plain_chunk.chunk_id, sealed.chunk_id).unknown == 0
    database.age("stray", "first_seen_at", 2 * HOUR)
    assert database.run(orphans.mark_stray_for_deletion, "node1", sealed.chunk_id, HOUR, [], 2)
    assert sealed.chunk_id in database.read(orphans.list_pending_deletions, "node1", 10)
    assert encrypt_chunk(database, plain_chunk), "and the next try is another one"


# Races


@pytest.mark.both_databases
@pytest.mark.lengthy
def test_copies_made_during_encryption_share_key_and_chunks(database: Meta, alice: Caller, bob: Caller) -> None:
    for turn in range(4):
        file_id = put_plain(database, alice, f"a{turn}", 10)
        database.run(sharing.share, alice, file_id, bob.email, Terms("read", None))
        version_id = find_file(database, alice, file_id).version_id

        def copies(turn: int = turn, file_id: str = file_id) -> list[Any]:
            return [
                partial(copying.copy, user, file_id, CopyTarget("", f"{turn} {name}"), LIMITS, KEEP)
                for user, name in ((alice, "one"), (bob, "two"), (bob, "three"))
            ]

        first = database.race([partial(plain_data.assign_data_key, version_id), *copies()[:2]])
        assert not [one for one in first if isinstance(one, Exception)], first
        assign_keys(database)
        (one,) = list_plain_chunks(database)
        second = database.race(
            [partial(plain_data.swap_chunk, one, send_encrypted(database, one), TWO_COPIES, HOUR), *copies()[2:]]
        )
        assert not [one for one in second if isinstance(one, Exception)], second
        for _ in range(3):  # repeat for concurrent copies in other drives
            encrypt_all(database)
        assert not read_progress(database).is_left
        check_consistency(database)
        seals = {
            tuple(key_fingerprint(database.read(files.find_file, user, file.file_id).seal))
            for user in (alice, bob)
            for file in database.read(folder_lists.list_page, user, "", with_trash=False, after=None, limit=99).files
            if file.name.startswith((f"a{turn}", f"{turn} "))
        }
        assert len(seals) == 1
    database.check_consistency(alice, bob)


@pytest.mark.both_databases
def test_swap_waits_for_copy_in_progress(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = put_plain(database, alice, "a", 10)
    database.run(sharing.share, alice, file_id, bob.email, Terms("read", None))
    assign_keys(database)
    encrypt_upload_results(database)
    (chunk,) = list_plain_chunks(database)
    sealed, copied, swapped = send_encrypted(database, chunk), threading.Event(), threading.Event()

    def slow_copy() -> None:
        copying.copy(bob, file_id, CopyTarget("", "his"), LIMITS, KEEP)
        copied.set()
        swapped.wait(0.3)

    def swap() -> None:
        copied.wait(10)
        plain_data.swap_chunk(chunk, sealed, TWO_COPIES, HOUR)
        swapped.set()

    outcomes = database.race([slow_copy, swap])
    assert outcomes == [None, None]
    encrypt_all(database)
    assert not read_progress(database).is_left
    check_consistency(database)
    database.check_consistency(alice, bob)


@pytest.mark.both_databases
def test_deleting_file_during_swap_leaks_no_chunks(database: Meta, alice: Caller) -> None:
    for turn in range(4):
        file_id = put_plain(database, alice, f"a{turn}", 10)
        assign_keys(database)
        (one,) = list_plain_chunks(database)
        database.run(changes.purge, alice, file_id)
        swap = partial(plain_data.swap_chunk, one, send_encrypted(database, one), TWO_COPIES, HOUR)
        outcomes = database.race([swap, partial(purging.sweep, 100), partial(purging.sweep, 1)])
        assert not [one for one in outcomes if isinstance(one, Exception)], outcomes
        database.check_consistency(alice)


@pytest.mark.both_databases
def test_sweep_releases_chunk_swapped_in_concurrently(
    database: Meta, alice: Caller, plain_chunk: UnencryptedChunk, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The chunk is replaced after the sweep reads the file's chunk list, but before it releases the chunks."""
    version_id = database.read(plain_data.find_keyless_versions, "", 1) or [
        row.version_id for row in database.run(lambda: list(Version.select()))
    ]
    assert version_id
    sealed = send_encrypted(database, plain_chunk)
    (file_id,) = (
        file.file_id
        for file in database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=9).files
    )
    database.run(changes.purge, alice, file_id)
    release_extents = purging._release_extents

    def after_a_swap(extents: Any, delete: Any) -> None:
        if extents:
            plain_data.swap_chunk(plain_chunk, sealed, TWO_COPIES, HOUR)
        release_extents(extents, delete)

    monkeypatch.setattr(purging, "_release_extents", after_a_swap)
    database.sweep()
    assert database.unreferenced_at(sealed.chunk_id) is not None
    database.check_consistency(alice)


# Events and counts


def test_encryption_start_and_completion_events_are_recorded_once(database: Meta, alice: Caller) -> None:
    put_plain(database, alice, "a", 10)
    assert read_progress(database) == EncryptionProgress(is_left=True, is_begun=False)
    database.run(plain_data.record_start)
    database.run(plain_data.record_start)
    assert not database.run(plain_data.record_completion)
    assert read_progress(database) == EncryptionProgress(is_left=True, is_begun=True)
    encrypt_all(database)
    assert database.run(plain_data.record_completion)
    assert database.run(plain_data.record_completion)
    assert read_progress(database) == EncryptionProgress(is_left=False, is_begun=False)
    assert (database.events("sealing.begun"), database.events("sealing.done")) == (1, 1)


def test_census_counts_only_referenced_unencrypted_chunks(database: Meta, alice: Caller) -> None:
    put_plain(database, alice, "a", 10, 20)
    database.put(alice, "sealed", 40)
    with sealing_with(None):
        database.orphan(alice)
    counted = database.read(cluster_totals.count, 2)
    assert (counted.unsealed, counted.bytes_unsealed) == (2, 30)
    encrypt_all(database)
    assert database.read(cluster_totals.count, 2).unsealed == 0


# The master key


def test_rewrap_switches_master_key_and_preserves_account_keys(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "a", 10)
    database.put(bob, "b", 10)
    database.enroll()  # this account has no key yet
    before = key_fingerprint(find_file(database, alice, file_id).seal)
    with sealing_with(NEW_KEYS):
        ids = database.read(master_keys.find_outdated_accounts, "", 10)
        assert set(ids) == {alice.account_id, bob.account_id}
        assert database.run(master_keys.rewrap, ids) == (2, 0)
        assert database.run(master_keys.rewrap, ids) == (0, 0)
        assert database.read(master_keys.find_outdated_accounts, "", 10) == []
    assert database.events("master_key.rewrapped") == 1
    with sealing_with(MasterKeys({"0b0b0b0b": b"\x0b" * 32}, "0b0b0b0b")):  # without the old master key
        assert key_fingerprint(find_file(database, alice, file_id).seal) == before
        database.run(sealing.check_master_keys)


def test_rewrap_skips_undecryptable_key_and_removed_account(database: Meta, alice: Caller, bob: Caller) -> None:
    for user in (alice, bob, carol := database.enroll()):
        database.put(user, "a", 10)
    database.sql(f"UPDATE account SET wrapped_key = 'ffffffff:AAAA' WHERE account_id = '{alice.account_id}'")
    with sealing_with(NEW_KEYS):
        ids = database.read(master_keys.find_outdated_accounts, "", 10)
        remove(database, carol)
        assert database.run(master_keys.rewrap, ids) == (1, 1)
        assert database.read(master_keys.find_outdated_accounts, "", 10) == [alice.account_id]
    assert database.run(Account.get_by_id, carol.account_id).wrapped_key == ""
