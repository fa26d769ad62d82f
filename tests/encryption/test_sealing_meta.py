"""Test the keys that encrypt file contents.

An upload gets its key when it begins. Copies share that key, which is wrapped separately for each owner and deleted
with the account.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.core.encryption.sealing import TAG_BYTES, ContentCipher, get_master_key_id
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing, Missing
from cloudgrpc.gateway.chunks.sealed_store import build_chunk
from cloudgrpc.gateway.meta.accounts import accounts, closed_accounts, exports
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.backups import restoring
from cloudgrpc.gateway.meta.encryption import key_agreement, sealing
from cloudgrpc.gateway.meta.files import (
    changes,
    chunk_lists,
    copying,
    descriptions,
    file_search,
    files,
    folder_lists,
    versions,
)
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.file_search import SearchFilter
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.replication import consistency
from cloudgrpc.gateway.meta.replication.models import Chunk
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_sessions, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.upload_start import StartedUpload
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, UploadResult
from support.metadata.backups import another_database, back_up, restore
from support.metadata.meta_database import (
    HOUR,
    KEEP,
    LIMITS,
    MASTER_KEYS,
    Meta,
    plan,
    sealing_with,
    session,
    upload_request,
)

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

PLAIN_DIGEST = "blake3:00"  # the digest of every file that the tests store
OTHER_KEYS = MasterKeys({"0b0b0b0b": b"\x0b" * 32}, "0b0b0b0b")
BOTH_KEYS = MasterKeys({**OTHER_KEYS.keys, **MASTER_KEYS.keys}, "0b0b0b0b")


def account_key(database: Meta, person: Caller) -> str:
    return str(database.run(Account.get_by_id, person.account_id).wrapped_key)


def version_rows(database: Meta, file_id: str) -> list[Version]:
    return database.run(lambda: list(Version.select().where(Version.entry == file_id).order_by(Version.number)))


def get_chunk(database: Meta, chunk_id: str) -> Chunk:
    row: Chunk = database.run(Chunk.get_by_id, chunk_id)
    return row


def find_file(database: Meta, person: Caller, file_id: str) -> descriptions.File:
    return database.read(files.find_file, person, file_id)


def key_fingerprint(seal: ContentCipher | None) -> bytes:
    """Return a fingerprint that matches for two ciphers only if they use the same key."""
    assert seal is not None
    return bytes(build_chunk(seal, "00" * 16, 0, [b"mark"]).data)


def remove(database: Meta, person: Caller) -> None:
    database.sql(f"UPDATE account SET closes_at = 1 WHERE account_id = '{person.account_id}'")
    assert database.run(closed_accounts.remove, person.account_id)


# Beginning an upload


def test_each_upload_gets_own_data_key_under_one_account_key(database: Meta, alice: Caller) -> None:
    assert account_key(database, alice) == ""
    first, second = database.put(alice, "one", 10), database.put(alice, "other", 10)
    assert get_master_key_id(account_key(database, alice)) == MASTER_KEYS.current
    assert key_fingerprint(find_file(database, alice, first).seal) != key_fingerprint(
        find_file(database, alice, second).seal
    )
    (row,), (another_row,) = version_rows(database, first), version_rows(database, second)
    assert row.wrapped_key != another_row.wrapped_key


@pytest.mark.both_databases
def test_concurrent_first_uploads_create_one_account_key(database: Meta, alice: Caller) -> None:
    operations = [
        partial(
            upload_start.begin, new_id(), upload_request(alice, f"file{n}", 1, request_id=f"r{n}"), [], HOUR, LIMITS
        )
        for n in range(6)
    ]
    begun = database.race(operations)
    assert all(isinstance(upload, StartedUpload) and upload.seal for upload in begun), begun
    keys = database.rows("SELECT wrapped_key FROM upload")
    owner = account_key(database, alice)
    opened = database.run(lambda: [key_fingerprint(sealing.get_seal(owner, key)) for (key,) in keys])
    assert sorted(opened) == sorted(key_fingerprint(upload.seal) for upload in begun)


def test_committed_file_uses_key_assigned_at_upload_start(database: Meta, alice: Caller) -> None:
    upload_id = new_id()
    begun = database.run(upload_start.begin, upload_id, upload_request(alice, "a", 10), [], HOUR, LIMITS)
    assert isinstance(begun, StartedUpload)
    chunk_id = database.send(upload_id, 0, 10)
    file_id = database.commit(upload_id).file_id
    file = find_file(database, alice, file_id)
    (piece,) = database.read(chunk_lists.list_chunks, file.version_id, -1, 10, file.seal)
    assert key_fingerprint(begun.seal) == key_fingerprint(file.seal) == key_fingerprint(piece.seal)
    assert (piece.chunk_id, piece.length) == (chunk_id, 10)


def test_upload_session_streams_share_one_key(database: Meta, alice: Caller) -> None:
    upload_id, request = new_id(), upload_request(alice, "a", 20, request_id="r")
    begun = database.run(upload_sessions.begin, upload_id, request, "", HOUR, LIMITS, quorum=1)
    again = database.run(upload_sessions.begin, new_id(), request, "", HOUR, LIMITS, quorum=1)
    found = database.read(upload_sessions.find, alice, upload_id, 1)
    assert key_fingerprint(begun.seal) == key_fingerprint(again.seal) == key_fingerprint(found.seal)


def test_upload_to_shared_folder_is_encrypted_with_owners_key(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "shared")
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    file_id = database.put(bob, "from bob", 10, parent_id=folder)
    assert account_key(database, bob) == ""
    assert key_fingerprint(find_file(database, alice, file_id).seal) == key_fingerprint(
        find_file(database, bob, file_id).seal
    )
    remove(database, bob)
    assert find_file(database, alice, file_id).digest == PLAIN_DIGEST


# Stored lengths and digests


def test_chunk_stores_encrypted_length_and_version_stores_original_size(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10, 20)
    first, second = (get_chunk(database, chunk_id) for chunk_id in database.chunks_of(file_id))
    assert (first.length, second.length) == (10 + TAG_BYTES, 20 + TAG_BYTES)
    assert first.is_sealed
    assert second.is_sealed
    assert find_file(database, alice, file_id).size_bytes == 30
    assert database.used(alice.account_id) == (30, 0)


def test_aborted_upload_records_encrypted_chunk_lengths(database: Meta, alice: Caller) -> None:
    upload_id, planned = database.begin(alice, "a", CHUNK_BYTES + 20), PlannedChunk(1, new_id())
    sent = database.send(upload_id, 0, 10)
    database.run(plan, upload_id, planned)
    database.run(uploads.abort, upload_id)
    assert get_chunk(database, sent).length == 10 + TAG_BYTES
    assert get_chunk(database, planned.chunk_id).length == 20 + TAG_BYTES, "it may have been sent without a receipt"


def test_resending_chunk_records_encrypted_length_of_first_attempt(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "a", 20)
    sent = database.send(upload_id, 0, 10)
    database.run(uploads.record_progress, upload_id, [], [PlannedChunk(0, new_id())], HOUR)
    assert (get_chunk(database, sent).length, bool(get_chunk(database, sent).is_sealed)) == (10 + TAG_BYTES, True)


def test_digest_is_decrypted_in_all_responses_but_encrypted_in_database(database: Meta, alice: Caller) -> None:
    request = upload_request(alice, "a", 10, request_id="r")
    upload_id = new_id()
    database.run(upload_start.begin, upload_id, request, [], HOUR, LIMITS)
    database.send(upload_id, 0, 10)
    result = database.commit(upload_id)
    again = database.run(upload_start.begin, new_id(), request, [], HOUR, LIMITS)
    assert isinstance(again, UploadResult)
    file_id = result.file_id
    everything = SearchFilter(None, "file", "", None, None)
    (found,), _ = database.read(file_search.search, alice, "", everything, "", 10)
    (content,), _ = database.read(versions.list_page, alice, file_id, None, 10)
    (exported,), _ = database.read(exports.list_versions, alice, None, 10)
    page = database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=10)
    resolved = database.read(files.resolve, alice, "", ["a"])
    trashed = database.read(files.find_including_trash, alice, file_id)
    reported = [result.digest, again.digest, page.files[0].digest, content.digest, exported["checksum"], trashed.digest]
    assert {*reported, found.entry.digest, resolved.entry.digest} == {PLAIN_DIGEST}  # type: ignore[union-attr]
    stored = {digest for table in ("version", "upload") for (digest,) in database.rows(f"SELECT digest FROM {table}")}
    assert all(value.startswith("sealed:") and PLAIN_DIGEST not in value for value in stored), stored


def test_finished_upload_session_returns_decrypted_digest(database: Meta, alice: Caller) -> None:
    upload_id = new_id()
    request = upload_request(alice, "a", 10)
    database.run(upload_sessions.begin, upload_id, request, "", HOUR, LIMITS, quorum=1)
    database.send(upload_id, 0, 10)
    database.commit(upload_id)
    finished_session = database.read(upload_sessions.find, alice, upload_id, 1)
    assert finished_session.answer is not None
    assert finished_session.answer.digest == PLAIN_DIGEST


# Copies


def test_copy_within_account_keeps_same_wrapped_key(database: Meta, alice: Caller) -> None:
    file_id, folder = database.put(alice, "a", 10), database.mkdir(alice, "folder")
    copied = database.run(copying.copy, alice, file_id, CopyTarget(folder), LIMITS, KEEP)
    (row,), (copy_row,) = version_rows(database, file_id), version_rows(database, copied.entry_id)
    assert (copy_row.wrapped_key, copy_row.digest) == (row.wrapped_key, row.digest)


@pytest.mark.lengthy
@pytest.mark.parametrize("way", ["file", "folder", "replacing"])
def test_copy_from_share_is_readable_after_owner_is_removed(
    database: Meta, alice: Caller, bob: Caller, way: str
) -> None:
    folder = database.mkdir(alice, "shared")
    file_id = database.put(alice, "a", 10, 20, parent_id=folder)
    before = key_fingerprint(find_file(database, alice, file_id).seal)
    database.run(sharing.share, alice, folder, bob.email, Terms("read", None))
    to = CopyTarget("", "mine", replace=way == "replacing")
    if way == "replacing":
        database.put(bob, "mine", 1)
    copied = database.run(copying.copy, bob, folder if way == "folder" else file_id, to, LIMITS, KEEP)
    remove(database, alice)
    names = ["mine", "a"] if way == "folder" else ["mine"]
    mine = database.read(files.resolve, bob, "", names).entry
    assert isinstance(mine, descriptions.File)
    assert mine.digest == PLAIN_DIGEST
    pieces = database.read(chunk_lists.list_chunks, mine.version_id, -1, 10)
    assert [key_fingerprint(piece.seal) for piece in pieces] == [before, before], (
        "also where the page finds the key itself"
    )
    assert copied.files == 1
    assert version_rows(database, mine.file_id)[-1].wrapped_key != version_rows(database, file_id)[0].wrapped_key


def test_copy_of_unencrypted_file_has_no_key(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "shared")
    with sealing_with(None):
        file_id = database.put(alice, "a", 10, parent_id=folder)
    database.run(sharing.share, alice, folder, bob.email, Terms("read", None))
    for entry_id in (file_id, folder):
        database.run(copying.copy, bob, entry_id, CopyTarget(""), LIMITS, KEEP)
    assert database.rows("SELECT DISTINCT wrapped_key, digest FROM version") == [("", PLAIN_DIGEST)]


def test_restored_version_keeps_its_key(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10)
    upload_id = database.begin(alice, "a", 5)
    database.send(upload_id, 0, 5)
    database.run(upload_commit.commit, upload_id, [], "blake3:11", 1, KEEP)
    assert database.run(versions.restore, alice, file_id, 1, None, KEEP) == 3
    first, _, third = version_rows(database, file_id)
    assert (third.wrapped_key, third.digest) == (first.wrapped_key, first.digest)
    assert find_file(database, alice, file_id).digest == PLAIN_DIGEST


def test_version_restore_compares_decrypted_digests(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10)
    database.put(alice, "a", 10)
    first, second = version_rows(database, file_id)
    assert first.digest != second.digest
    assert database.run(versions.restore, alice, file_id, 1, None, KEEP) == 2, "it is the newest already"


# Unencrypted contents, and encryption turned off


def test_unencrypted_file_is_read_without_key(database: Meta, alice: Caller) -> None:
    with sealing_with(None):
        file_id = database.put(alice, "a", 10)
    file = find_file(database, alice, file_id)
    (piece,) = database.read(chunk_lists.list_chunks, file.version_id, -1, 10)
    assert (file.seal, piece.seal, file.digest) == (None, None, PLAIN_DIGEST)
    (chunk_id,) = database.chunks_of(file_id)
    assert (get_chunk(database, chunk_id).length, bool(get_chunk(database, chunk_id).is_sealed)) == (10, False)


def test_reader_started_before_encryption_gets_key_with_chunk_page(database: Meta, alice: Caller) -> None:
    """Unencrypted chunks are encrypted one by one, even while someone is reading the file."""
    file_id = database.put(alice, "a", 10, 20)
    first, _ = database.chunks_of(file_id)
    database.sql(f"UPDATE chunk SET is_sealed = FALSE WHERE chunk_id = '{first}'")
    file = find_file(database, alice, file_id)
    plain, sealed = database.read(chunk_lists.list_chunks, file.version_id, -1, 10, None)
    assert plain.seal is None
    assert key_fingerprint(sealed.seal) == key_fingerprint(file.seal)


def test_disabling_encryption_affects_only_new_files(database: Meta, alice: Caller) -> None:
    sealed = database.put(alice, "sealed", 10)
    sealing.bind(lambda: MASTER_KEYS, seals_new=False)
    plain = database.put(alice, "plain", 10)
    assert (find_file(database, alice, sealed).digest, find_file(database, alice, plain).digest) == (
        PLAIN_DIGEST,
        PLAIN_DIGEST,
    )
    assert find_file(database, alice, sealed).seal is not None
    assert version_rows(database, plain)[0].wrapped_key == ""


# Master keys


def test_missing_master_key_error_includes_key_id_in_every_operation(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    file_id = database.put(alice, "a", 10)
    assert database.read(key_agreement.find_required_master_keys) == {MASTER_KEYS.current}
    with sealing_with(OTHER_KEYS):
        for work in (
            sealing.check_master_keys,
            partial(files.find_file, alice, file_id),
            partial(upload_start.begin, new_id(), upload_request(alice, "b", 1), [], HOUR, LIMITS),
            # This must not create a key for Bob, because the other gateways couldn't decrypt it.
            partial(upload_start.begin, new_id(), upload_request(bob, "b", 1), [], HOUR, LIMITS),
        ):
            with pytest.raises(MasterKeyMissing, match=MASTER_KEYS.current):
                database.run(work)
    with sealing_with(BOTH_KEYS):
        database.put(bob, "b", 1)
        database.run(sealing.check_master_keys)
        assert database.read(key_agreement.find_required_master_keys) == set(BOTH_KEYS.keys)
        assert find_file(database, alice, file_id).digest == PLAIN_DIGEST


def test_master_keys_are_looked_up_on_every_use(database: Meta, alice: Caller, bob: Caller) -> None:
    now = [MASTER_KEYS]
    sealing.bind(lambda: now[0])
    first = database.put(alice, "a", 10)
    now[0] = BOTH_KEYS
    database.put(bob, "b", 10)
    assert find_file(database, alice, first).digest == PLAIN_DIGEST
    masters = [get_master_key_id(account_key(database, user)) for user in (alice, bob)]
    assert masters == [MASTER_KEYS.current, BOTH_KEYS.current]


@pytest.mark.lengthy
def test_backup_contains_wrapped_keys_and_restore_requires_master_key(
    database: Meta, alice: Caller, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    file_id = database.put(alice, "a", 10)
    key, data = key_fingerprint(find_file(database, alice, file_id).seal), back_up(database)
    assert MASTER_KEYS.keys[MASTER_KEYS.current] not in data
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        with sealing_with(OTHER_KEYS), pytest.raises(MasterKeyMissing, match=MASTER_KEYS.current):
            restore(meta, data)
        meta.run(restoring.check_empty)
        restore(meta, data)
        assert key_fingerprint(meta.read(files.find_file, alice, file_id).seal) == key


# Removing an account


def test_removing_account_deletes_its_key_and_sweep_still_works(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "a", 10, 20)
    trashed = database.put(alice, "trashed", 10)
    database.run(changes.trash, alice, trashed)
    (row,) = version_rows(database, file_id)
    owner = account_key(database, alice)
    remove(database, alice)
    assert account_key(database, alice) == ""
    with pytest.raises(Missing):
        database.run(sealing.get_seal, "", row.wrapped_key)
    assert owner not in str(database.digest())
    database.sweep()
    assert database.rows("SELECT COUNT(*) FROM version") == [(0,)]


def test_upload_session_in_removed_owners_folder_is_not_found(database: Meta, alice: Caller, bob: Caller) -> None:
    folder = database.mkdir(alice, "shared")
    database.run(sharing.share, alice, folder, bob.email, Terms("write", None))
    upload_id = new_id()
    request = upload_request(bob, "a", 10, parent_id=folder)
    database.run(upload_sessions.begin, upload_id, request, "", HOUR, LIMITS, quorum=1)
    database.send(upload_id, 0, 10)
    database.commit(upload_id)
    remove(database, alice)
    with pytest.raises(Missing):
        database.read(upload_sessions.find, bob, upload_id, 1)


def test_re_enrolled_email_gets_new_account_key(database: Meta, alice: Caller) -> None:
    database.put(alice, "a", 10)
    key = account_key(database, alice)
    remove(database, alice)
    proof = database.verify_email(alice.email)
    again = database.run(accounts.enroll, alice.email, "Again", proof, session(), OvercommitPolicy(1 << 30, 1, 1.0))
    database.put(again, "a", 10)
    assert account_key(database, again) not in {"", key}


def test_data_key_from_another_account_cannot_be_decrypted(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id, other = database.put(alice, "a", 10), database.put(bob, "b", 10)
    (row,) = version_rows(database, other)
    database.sql(f"UPDATE version SET wrapped_key = '{row.wrapped_key}' WHERE entry_id = '{file_id}'")
    with pytest.raises(KeyDamaged):
        find_file(database, alice, file_id)


def test_file_with_damaged_key_is_listed_without_checksum_alongside_others(database: Meta, alice: Caller) -> None:
    file_id, other = database.put(alice, "a", 10), database.put(alice, "b", 10)
    database.sql(f"UPDATE version SET wrapped_key = 'AAAA' WHERE entry_id = '{file_id}'")
    page = database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=10)
    assert [(file.file_id, file.digest) for file in page.files] == [(file_id, ""), (other, PLAIN_DIGEST)]
    contents, _ = database.read(versions.list_page, alice, file_id, None, 10)
    assert [content.digest for content in contents] == [""]
    exported, _ = database.read(exports.list_versions, alice, None, 10)
    assert {row["file_id"]: row["checksum"] for row in exported} == {file_id: "", other: PLAIN_DIGEST}
    resolved = database.read(files.resolve, alice, "", ["a"])
    assert resolved.entry.digest == ""
    with pytest.raises(KeyDamaged):
        database.read(files.find_file, alice, file_id)
    check_page = database.read(consistency.check_versions, "")
    assert ["can't be decrypted" in fault.message for fault in check_page.faults] == [True]
    # A new version can still be uploaded.
    database.put(alice, "a", 20)
    assert find_file(database, alice, file_id).digest == PLAIN_DIGEST


def test_upload_with_damaged_key_is_listed_and_can_be_cancelled(database: Meta, alice: Caller) -> None:
    def begin(name: str) -> str:
        request = upload_request(alice, name, 10)
        return database.run(upload_sessions.begin, new_id(), request, "", HOUR, LIMITS, quorum=1).upload_id

    damaged, other = begin("a"), begin("b")
    database.sql(f"UPDATE upload SET wrapped_key = 'AAAA' WHERE upload_id = '{damaged}'")
    listed = database.read(upload_sessions.list_unfinished, alice, "", 10, 1)
    assert {upload.upload_id for upload in listed} == {damaged, other}
    with pytest.raises(KeyDamaged):
        database.read(upload_sessions.find, alice, damaged, 1)
    database.run(upload_sessions.cancel, alice, damaged)
    assert [upload.upload_id for upload in database.read(upload_sessions.list_unfinished, alice, "", 10, 1)] == [other]


# Number of SQL statements


@pytest.mark.both_databases
def test_encrypted_file_needs_no_extra_sql_statements(
    database: Meta, alice: Caller, caplog: pytest.LogCaptureFixture
) -> None:
    """An account's first file needs two extra statements, to check that the master key is the cluster's."""
    database.run(sealing.claim)

    def statements(name: str, *, is_sealed: bool) -> int:
        sealing.bind(lambda: MASTER_KEYS, seals_new=is_sealed)
        caplog.clear()
        with caplog.at_level("DEBUG", logger="peewee"):
            file_id = database.put(alice, name, 10)
            file = find_file(database, alice, file_id)
            database.read(chunk_lists.list_chunks, file.version_id, -1, 10, file.seal)
            database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=10)
        return len([record for record in caplog.records if record.name == "peewee"])

    first, plain, sealed = (statements(name, is_sealed=name != "plain") for name in ("first", "plain", "sealed"))
    # With PostgreSQL, creating the account's key also reads the other gateways' keys and the removed ones.
    assert (first, sealed) == (plain + (6 if database.is_postgres else 2), plain)
