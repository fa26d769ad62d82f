"""Tests for upload sessions, which can span several streams: stored chunks, access, finishing and cancelling."""

from __future__ import annotations

import dataclasses
import functools
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.core.transfers.content import ContentDigest
from cloudgrpc.errors import (
    Missing,
    NameTaken,
    QuotaExceeded,
    ReadOnlyShare,
    RequestIdReused,
    UploadBusy,
    UploadDiffers,
    UploadEnded,
    UploadUnfinished,
    VersionMoved,
)
from cloudgrpc.gateway.meta.files import changes, chunk_lists, files
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.replication import copies
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import upload_sessions as sessions
from cloudgrpc.gateway.meta.transfers import upload_start, uploads
from cloudgrpc.gateway.meta.transfers.models import Upload, UploadChunk
from cloudgrpc.gateway.meta.transfers.upload_sessions import ChunkSpan, Session
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, StoredChunk, UploadResult
from support.metadata.meta_database import HOUR, INVALID_IDS, KEEP, LIMITS, Meta, upload_request

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

SIZE = 3 * CHUNK_BYTES + 5  # four chunks


def begin_call(
    person: Caller, name: str = "film", size: int = SIZE, expected_version: int | None = None, **options: Any
) -> functools.partial[Session]:
    request = dataclasses.replace(upload_request(person, name, size, **options), expected_version=expected_version)
    return functools.partial(sessions.begin, new_id(), request, "a word", HOUR, LIMITS, quorum=1)


def begin(database: Meta, person: Caller, name: str = "film", size: int = SIZE, **options: Any) -> str:
    return database.run(begin_call(person, name, size, **options)).upload_id


def plan(database: Meta, upload_id: str, *positions: int) -> list[PlannedChunk]:
    """Record chunk ids for the given positions, as a stream does before it sends the chunks."""
    planned = [PlannedChunk(position, new_id()) for position in positions]
    database.run(uploads.record_progress, upload_id, [], planned, HOUR)
    return planned


def as_stored(planned: PlannedChunk, size: int = SIZE, on: tuple[str, ...] = ("pool",)) -> StoredChunk:
    length = min(CHUNK_BYTES, size - planned.position * CHUNK_BYTES)
    return StoredChunk(planned.chunk_id, length, f"sum-{planned.chunk_id}", on)


def send(database: Meta, upload_id: str, *positions: int, size: int = SIZE, on: tuple[str, ...] = ("pool",)) -> None:
    """Store chunks at the given positions, on the nodes listed in `on`."""
    receipts = [as_stored(chunk, size, on) for chunk in plan(database, upload_id, *positions)]
    database.run(uploads.record_progress, upload_id, receipts, [], HOUR)


def current_content(database: Meta, upload_id: str) -> ContentDigest:
    """Return the digest of the upload's current chunks, which are empty in these tests."""
    result = ContentDigest()
    query = UploadChunk.select().where(UploadChunk.upload == upload_id).order_by(UploadChunk.position)
    for chunk in database.run(lambda: list(query)):
        result.add(chunk.chunk_id, [])
    return result


def finish_call(
    database: Meta,
    person: Caller,
    upload_id: str,
    checksum: str = "",
    quorum: int = 1,
    expected: int | None = None,
) -> functools.partial[UploadResult]:
    known = current_content(database, upload_id)
    return functools.partial(sessions.finish, person, upload_id, known, checksum, expected, quorum=quorum, keep=KEEP)


def find_session(database: Meta, person: Caller, upload_id: str, quorum: int = 1) -> Session:
    return database.read(sessions.find, person, upload_id, quorum)


def share_with(database: Meta, owner: Caller, entry_id: str, guest: Caller, permission: str) -> str:
    return database.run(sharing.share, owner, entry_id, guest.email, Terms(permission, None))


# Stored chunks


def test_new_session_has_no_chunks_and_reserves_full_size(database: Meta, alice: Caller) -> None:
    session = database.run(begin_call(alice))
    assert (session.name, session.size_bytes, session.chunk_count) == ("film", SIZE, 4)
    assert (session.fingerprint, session.stored, session.stored_bytes, session.answer) == ("a word", (), 0, None)
    assert session.ends_at - session.created_at == HOUR
    assert database.used(alice.account_id) == (0, SIZE)
    assert find_session(database, alice, session.upload_id) == session


def test_stored_chunks_are_reported_as_spans_in_any_upload_order(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    for position, spans in (
        (3, (ChunkSpan(3, 1),)),
        (0, (ChunkSpan(0, 1), ChunkSpan(3, 1))),
        (1, (ChunkSpan(0, 2), ChunkSpan(3, 1))),
        (2, (ChunkSpan(0, 4),)),
    ):
        send(database, upload_id, position)
        assert find_session(database, alice, upload_id).stored == spans
    assert find_session(database, alice, upload_id).stored_bytes == SIZE


def test_planned_or_under_replicated_chunk_does_not_count_as_stored(database: Meta, alice: Caller) -> None:
    database.add_node("node1")
    upload_id = begin(database, alice)
    plan(database, upload_id, 0)
    send(database, upload_id, 1)
    send(database, upload_id, 2, on=("pool", "node1"))
    assert find_session(database, alice, upload_id, quorum=1).stored == (ChunkSpan(1, 2),)
    assert find_session(database, alice, upload_id, quorum=2).stored == (ChunkSpan(2, 1),)


def test_lost_copy_no_longer_counts_as_stored(database: Meta, alice: Caller) -> None:
    """One node reports that the chunk is missing, and the other comes back with a new storage folder."""
    for node in ("node1", "node2"):
        database.add_node(node)
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1, on=("node1", "node2"))
    first = chunk_ids(database, upload_id)[0]
    assert database.run(copies.mark_bad, first, "node2", "chunk_missing")
    assert find_session(database, alice, upload_id, quorum=2).stored == (ChunkSpan(1, 1),)
    assert not database.run(copies.mark_bad, first, "node2", "chunk_missing")
    database.set_offline("node1")
    database.add_node("node1", instance_id="another folder")
    assert find_session(database, alice, upload_id, quorum=1).stored == (ChunkSpan(1, 1),)


def chunk_ids(database: Meta, upload_id: str) -> list[str]:
    query = UploadChunk.select().where(UploadChunk.upload == upload_id).order_by(UploadChunk.position)
    return [chunk.chunk_id for chunk in database.run(lambda: list(query))]


def test_the_stored_chunks_can_be_read_in_order(database: Meta, alice: Caller) -> None:
    database.add_node("node1")
    upload_id = begin(database, alice)
    send(database, upload_id, 2, 3, on=("pool", "node1"))
    send(database, upload_id, 0, 1)
    ids = chunk_ids(database, upload_id)
    pieces = database.read(sessions.list_chunks, upload_id, 0, 2)
    assert [(piece.position, piece.chunk_id) for piece in pieces] == [(1, ids[1]), (2, ids[2])]
    assert [{holder.node_id for holder in piece.holders} for piece in pieces] == [{"pool"}, {"pool", "node1"}]
    assert pieces[0].checksum == f"sum-{ids[1]}"
    plan(database, upload_id, 2)
    with pytest.raises(UploadBusy):
        database.read(sessions.list_chunks, upload_id, -1, 10)
    database.run(sessions.cancel, alice, upload_id)
    with pytest.raises(UploadEnded):
        database.read(sessions.list_chunks, upload_id, -1, 10)


def test_receiving_chunk_extends_expiry(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    database.age("upload", "lease_until_at", HOUR // 2)
    before = find_session(database, alice, upload_id).ends_at
    send(database, upload_id, 0)
    assert find_session(database, alice, upload_id).ends_at > before + HOUR // 3


def test_session_list_paginates_own_unfinished_uploads(database: Meta, alice: Caller) -> None:
    mine = sorted(begin(database, alice, f"film{n}") for n in range(5))
    begin(database, database.enroll())
    for ended in (begin(database, alice, "done", 0), begin(database, alice, "late")):
        mine = [upload_id for upload_id in mine if upload_id != ended]
    database.run(finish_call(database, alice, find_upload_id(database, "done")))
    database.age("upload", "lease_until_at", 2 * HOUR, "name = 'late'")
    database.begin(alice, "one stream", 5)
    listed_ids = [upload_id.upload_id for upload_id in database.read(sessions.list_unfinished, alice, "", 3, 1)]
    listed_ids += [
        upload_id.upload_id for upload_id in database.read(sessions.list_unfinished, alice, listed_ids[-1], 100, 1)
    ]
    assert listed_ids == mine
    assert database.read(sessions.list_unfinished, alice, listed_ids[-1], 100, 1) == []


def find_upload_id(database: Meta, name: str) -> str:
    return database.run(lambda: Upload.get(Upload.name == name).upload_id)


# Request ids


def test_request_id_of_unfinished_upload_returns_same_session(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice, request_id="r")
    send(database, upload_id, 0)
    before = database.digest()
    again = database.run(begin_call(alice, request_id="r"))
    assert (again.upload_id, again.stored) == (upload_id, (ChunkSpan(0, 1),))
    assert database.digest() == before
    assert database.used(alice.account_id) == (0, SIZE)


def test_request_id_of_finished_upload_returns_its_result(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice, request_id="r")
    send(database, upload_id, 0, 1, 2, 3)
    result = database.run(finish_call(database, alice, upload_id))
    again = database.run(begin_call(alice, request_id="r"))
    assert (again.answer, again.stored, again.stored_bytes) == (result, (ChunkSpan(0, 4),), SIZE)
    assert database.run(
        upload_start.begin, new_id(), upload_request(alice, "film", SIZE, request_id="r"), [], HOUR, LIMITS
    ) == (result)


@pytest.mark.parametrize("way", ["cancelled", "late"])
def test_request_id_of_cancelled_or_expired_upload_starts_new_session(database: Meta, alice: Caller, way: str) -> None:
    upload_id = begin(database, alice, request_id="r")
    send(database, upload_id, 0)
    if way == "cancelled":
        database.run(sessions.cancel, alice, upload_id)
    else:
        database.age("upload", "lease_until_at", 2 * HOUR)
    again = database.run(begin_call(alice, request_id="r"))
    assert again.upload_id != upload_id
    assert again.stored == ()
    assert database.used(alice.account_id) == (0, SIZE) == database.recount_usage(alice.account_id)


def test_request_id_cannot_be_reused_for_different_upload(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice, request_id="r")
    for other in (begin_call(alice, "other", request_id="r"), begin_call(alice, size=SIZE + 1, request_id="r")):
        with pytest.raises(RequestIdReused):
            database.run(other)
    one_stream = functools.partial(
        upload_start.begin, new_id(), upload_request(alice, "film", SIZE, request_id="r"), [], HOUR, LIMITS
    )
    with pytest.raises(RequestIdReused):
        database.run(one_stream)
    assert find_session(database, alice, upload_id).answer is None
    database.begin(alice, "film", SIZE, request_id="s")
    with pytest.raises(RequestIdReused):
        database.run(begin_call(alice, request_id="s"))


@pytest.mark.both_databases
def test_concurrent_begins_with_same_request_id_share_one_session(database: Meta, alice: Caller) -> None:
    begun = database.race([begin_call(alice, request_id="r") for _ in range(4)])
    assert len({session.upload_id for session in begun}) == 1
    assert database.used(alice.account_id) == (0, SIZE) == database.recount_usage(alice.account_id)


# Resent chunks


def test_resent_chunk_replaces_previous_one(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1)
    old, _ = chunk_ids(database, upload_id)
    (planned,) = plan(database, upload_id, 0)
    assert find_session(database, alice, upload_id).stored == (ChunkSpan(1, 1),)
    assert database.unreferenced_at(old) is not None
    assert database.state(old, "pool") == "good"
    database.run(uploads.record_progress, upload_id, [as_stored(planned)], [], HOUR)
    assert find_session(database, alice, upload_id).stored == (ChunkSpan(0, 2),)
    assert database.used(alice.account_id) == (0, SIZE)


def test_older_stream_cannot_store_chunk_taken_over_by_newer_stream(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    older = plan(database, upload_id, 0, 1)
    (newer,) = plan(database, upload_id, 0)
    assert database.unreferenced_at(older[0].chunk_id) is not None, "it may be on a node already"
    with pytest.raises(UploadEnded):
        database.run(uploads.record_progress, upload_id, [as_stored(older[0])], [PlannedChunk(2, new_id())], HOUR)
    assert chunk_ids(database, upload_id) == [newer.chunk_id, older[1].chunk_id], "and plans nothing more"
    database.run(uploads.record_progress, upload_id, [as_stored(older[1])], [], HOUR)
    assert find_session(database, alice, upload_id).stored == (ChunkSpan(1, 1),), "what nobody else sends is welcome"


@pytest.mark.both_databases
def test_concurrent_streams_leave_one_chunk_per_position(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    ids = [[PlannedChunk(position, new_id()) for position in range(4)] for _ in range(4)]
    results = database.race([functools.partial(uploads.record_progress, upload_id, [], chunks, HOUR) for chunks in ids])
    assert results == [None] * 4
    assert chunk_ids(database, upload_id) in [[planned.chunk_id for planned in chunks] for chunks in ids]


def test_chunk_without_good_copy_must_be_resent(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1)
    lost, _ = chunk_ids(database, upload_id)
    database.run(sessions.discard_lost_chunk, upload_id, 0, HOUR)
    assert find_session(database, alice, upload_id).stored == (ChunkSpan(1, 1),)
    assert database.unreferenced_at(lost) is not None


# Finishing


def test_finished_upload_becomes_newest_version(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "film", 7)
    upload_id = begin(database, alice)
    send(database, upload_id, 2, 3)
    send(database, upload_id, 0, 1)
    ids = chunk_ids(database, upload_id)
    result = database.run(finish_call(database, alice, upload_id))
    assert (result.file_id, result.chunks_stored, result.version) == (file_id, 4, 2)
    assert result.digest == current_content(database, "nothing").digest, "no bytes were hashed here"
    file = database.read(files.find_file, alice, file_id)
    assert [piece.chunk_id for piece in database.read(chunk_lists.list_chunks, file.version_id, -1, 10)] == ids
    assert database.used(alice.account_id) == (SIZE + 7, 0) == database.recount_usage(alice.account_id)
    assert database.run(UploadChunk.select().count) == 0
    assert database.events("file.uploaded") == 2
    assert find_session(database, alice, upload_id).answer == result


def test_finish_retry_returns_original_result(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1, 2, 3)
    first = finish_call(database, alice, upload_id)
    result = database.run(first)
    database.put(alice, "film", 7)
    before = database.digest()
    assert database.run(first) == result
    assert database.run(finish_call(database, alice, upload_id, checksum=result.digest)) == result
    with pytest.raises(UploadDiffers):
        database.run(finish_call(database, alice, upload_id, checksum="blake3:other"))
    assert database.digest() == before


def test_empty_file_can_be_finished_immediately(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice, "empty", 0)
    result = database.run(finish_call(database, alice, upload_id))
    assert (result.chunks_stored, find_session(database, alice, upload_id).stored) == (0, ())


@pytest.mark.lengthy
@pytest.mark.parametrize(("sent", "missing"), [((), 4), ((0, 1, 3), 1), ((1, 2, 3), 1), ((0, 1, 2), 1)])
def test_incomplete_upload_cannot_be_finished(
    database: Meta, alice: Caller, sent: tuple[int, ...], missing: int
) -> None:
    upload_id = begin(database, alice)
    if sent:
        send(database, upload_id, *sent)
    plan(database, upload_id, *({0, 1, 2, 3} - set(sent)))
    before = database.digest()
    for call in (finish_call(database, alice, upload_id), check_call(alice, upload_id)):
        with pytest.raises(UploadUnfinished, match=f"{missing} of its 4 chunks"):
            database.run(call)
    assert database.digest() == before


def check_call(person: Caller, upload_id: str) -> functools.partial[Session]:
    """Return a callable for the check that runs before an upload's content is verified."""
    return functools.partial(sessions.check_finishable, person, upload_id, 1)


def test_under_replicated_chunks_must_be_resent_before_finish(database: Meta, alice: Caller) -> None:
    database.add_node("node1")
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1, 2, on=("pool", "node1"))
    send(database, upload_id, 3)
    with pytest.raises(UploadUnfinished, match="1 of its 4 chunks"):
        database.run(finish_call(database, alice, upload_id, quorum=2))
    send(database, upload_id, 3, on=("pool", "node1"))
    assert database.run(finish_call(database, alice, upload_id, quorum=2)).chunks_stored == 4


def test_finish_fails_if_chunk_changed_after_verification(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1, 2, 3)
    known = finish_call(database, alice, upload_id)
    send(database, upload_id, 1)
    with pytest.raises(UploadBusy):
        database.run(known)
    assert database.used(alice.account_id) == (0, SIZE)
    assert database.run(finish_call(database, alice, upload_id)).version == 1


def test_finish_with_wrong_checksum_changes_nothing(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1, 2, 3)
    before = database.digest()
    with pytest.raises(UploadDiffers):
        database.run(finish_call(database, alice, upload_id, checksum="blake3:other"))
    assert database.digest() == before


def test_finish_blocked_by_conflict_leaves_upload_unchanged(database: Meta, alice: Caller) -> None:
    folder = database.run(changes.make_folder, alice, "", "folder", LIMITS).folder_id
    in_folder = begin(database, alice, parent_id=folder)
    of_new_file = begin(database, alice, expected_version=0)
    beside_folder = begin(database, alice, "name")
    for upload_id in (in_folder, of_new_file, beside_folder):
        send(database, upload_id, 0, 1, 2, 3)
    database.run(changes.trash, alice, folder)
    database.put(alice, "film", 7)
    database.run(changes.make_folder, alice, "", "name", LIMITS)
    before = database.digest()
    for upload_id, error in ((in_folder, Missing), (of_new_file, VersionMoved), (beside_folder, NameTaken)):
        for call in (check_call(alice, upload_id), finish_call(database, alice, upload_id)):
            with pytest.raises(error):
                database.run(call)
    assert database.digest() == before


def test_expected_version_is_also_checked_at_begin(database: Meta, alice: Caller) -> None:
    database.put(alice, "film", 7)
    for expected in (0, 2):
        with pytest.raises(VersionMoved):
            database.run(begin_call(alice, expected_version=expected))
    upload_id = begin(database, alice, expected_version=1)
    send(database, upload_id, 0, 1, 2, 3)
    assert database.run(finish_call(database, alice, upload_id)).version == 2


def test_expected_version_at_finish_overrides_the_one_at_begin(database: Meta, alice: Caller) -> None:
    database.put(alice, "film", 7)
    begun = [begin(database, alice, expected_version=expected) for expected in (None, 1)]
    database.put(alice, "film", 8)
    for upload_id, expected_at_begin in zip(begun, (None, 1), strict=True):
        send(database, upload_id, 0, 1, 2, 3)
        current = 2 + begun.index(upload_id)
        before = database.digest()
        for expected in (0, 1, current + 1):
            with pytest.raises(VersionMoved):
                database.run(sessions.check_finishable, alice, upload_id, 1, expected)
            with pytest.raises(VersionMoved):
                database.run(finish_call(database, alice, upload_id, expected=expected))
        assert database.digest() == before
        if expected_at_begin is not None:
            with pytest.raises(VersionMoved):
                database.run(finish_call(database, alice, upload_id))
        result = database.run(finish_call(database, alice, upload_id, expected=current))
        assert result.version == current + 1
        assert database.run(finish_call(database, alice, upload_id, expected=current)) == result, "the first answer"


@pytest.mark.both_databases
def test_concurrent_finish_and_chunk_resend_lose_nothing(database: Meta, alice: Caller) -> None:
    for attempt in range(4):
        upload_id = begin(database, alice, f"film{attempt}")
        send(database, upload_id, 0, 1, 2, 3)
        again = functools.partial(uploads.record_progress, upload_id, [], [PlannedChunk(1, new_id())], HOUR)
        finished, sent = database.race([finish_call(database, alice, upload_id), again])
        if isinstance(finished, UploadResult):
            assert isinstance(sent, UploadEnded)
            assert database.read(files.find_file, alice, finished.file_id).chunk_count == 4
        else:
            assert isinstance(finished, UploadUnfinished)
            assert sent is None
            assert find_session(database, alice, upload_id).stored == (ChunkSpan(0, 1), ChunkSpan(2, 2))
        assert database.used(alice.account_id) == database.recount_usage(alice.account_id)


@pytest.mark.both_databases
def test_concurrent_finishes_create_one_version(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1, 2, 3)
    first, second = database.race([finish_call(database, alice, upload_id)] * 2)
    assert isinstance(first, UploadResult)
    assert first == second
    assert database.run(Version.select().count) == 1


# Cancelling and expiring


def test_cancelled_upload_frees_its_space_and_orphans_its_chunks(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0)
    (chunk_id,) = chunk_ids(database, upload_id)
    database.run(sessions.cancel, alice, upload_id)
    assert database.used(alice.account_id) == (0, 0)
    assert database.unreferenced_at(chunk_id) is not None
    assert database.events("upload.abandoned") == 1
    for call in (finish_call(database, alice, upload_id), check_call(alice, upload_id)):
        with pytest.raises(UploadEnded):
            database.run(call)
    with pytest.raises(UploadEnded):
        plan(database, upload_id, 1)


def cancel_call(person: Caller, upload_id: str) -> functools.partial[None]:
    return functools.partial(sessions.cancel, person, upload_id)


def test_finished_upload_cannot_be_cancelled(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice, "empty", 0)
    database.run(finish_call(database, alice, upload_id))
    before = database.digest()
    with pytest.raises(UploadEnded):
        database.run(sessions.cancel, alice, upload_id)
    assert database.digest() == before


def test_expired_upload_can_only_be_cancelled(database: Meta, alice: Caller) -> None:
    upload_id = begin(database, alice)
    send(database, upload_id, 0, 1, 2, 3)
    database.age("upload", "lease_until_at", 2 * HOUR)
    for call in (finish_call(database, alice, upload_id), check_call(alice, upload_id)):
        with pytest.raises(UploadEnded):
            database.run(call)
    assert database.read(uploads.find_expired, 10) == [upload_id]
    database.run(cancel_call(alice, upload_id))
    assert database.used(alice.account_id) == (0, 0)


# Access by other users


@pytest.mark.parametrize("upload_id", INVALID_IDS)
@pytest.mark.both_databases
def test_unknown_or_malformed_upload_id_is_not_found(database: Meta, alice: Caller, upload_id: str) -> None:
    bad_id = upload_id.replace("\0", "?")  # the service layer rejects NUL characters before this point
    for call in (check_call(alice, bad_id), cancel_call(alice, bad_id), finish_call(database, alice, bad_id)):
        with pytest.raises(Missing):
            database.run(call)


def test_only_sender_can_continue_upload(database: Meta, alice: Caller) -> None:
    bob = database.enroll()
    folder = database.run(changes.make_folder, alice, "", "folder", LIMITS).folder_id
    share_with(database, alice, folder, bob, "write")
    upload_id = begin(database, bob, parent_id=folder)
    send(database, upload_id, 0, 1, 2, 3)
    before = database.digest()
    for call in (check_call(alice, upload_id), finish_call(database, alice, upload_id)):
        with pytest.raises(Missing):
            database.run(call)
    assert database.read(sessions.list_unfinished, alice, "", 100, 1) == []
    assert database.digest() == before


def test_single_stream_upload_is_not_a_session(database: Meta, alice: Caller) -> None:
    upload_id = database.begin(alice, "film", SIZE)
    for call in (check_call(alice, upload_id), finish_call(database, alice, upload_id)):
        with pytest.raises(Missing):
            database.run(call)


def test_upload_to_shared_folder_is_charged_to_owner(database: Meta, alice: Caller) -> None:
    bob = database.enroll(quota=10)
    folder = database.run(changes.make_folder, alice, "", "folder", LIMITS).folder_id
    share_with(database, alice, folder, bob, "write")
    with pytest.raises(QuotaExceeded):
        begin(database, bob)
    upload_id = begin(database, bob, parent_id=folder)
    assert (database.used(alice.account_id), database.used(bob.account_id)) == ((0, SIZE), (0, 0))
    send(database, upload_id, 0, 1, 2, 3)
    result = database.run(finish_call(database, bob, upload_id))
    assert (database.used(alice.account_id), database.used(bob.account_id)) == ((SIZE, 0), (0, 0))
    assert database.read(files.find_file, alice, result.file_id).name == "film"
    assert database.run(Version.get).made_by == bob.email


@pytest.mark.parametrize("then", ["read", ""])
def test_finish_fails_if_share_was_removed_or_made_read_only(database: Meta, alice: Caller, then: str) -> None:
    bob = database.enroll()
    folder = database.run(changes.make_folder, alice, "", "folder", LIMITS).folder_id
    share_id = share_with(database, alice, folder, bob, "write")
    upload_id = begin(database, bob, parent_id=folder)
    send(database, upload_id, 0, 1, 2, 3)
    if then:
        share_with(database, alice, folder, bob, then)
    else:
        database.run(sharing.unshare, alice, share_id)
    before = database.digest()
    for call in (check_call(bob, upload_id), finish_call(database, bob, upload_id)):
        with pytest.raises(ReadOnlyShare if then else Missing):
            database.run(call)
    assert database.digest() == before
    database.run(sessions.cancel, bob, upload_id)
    assert database.used(alice.account_id) == (0, 0)


@pytest.mark.both_databases
def test_quota_can_be_reserved_to_last_byte_but_not_beyond(database: Meta) -> None:
    person = database.enroll(quota=SIZE + 10)
    begin(database, person)
    with pytest.raises(QuotaExceeded):
        begin(database, person, "b", 11)
    begin(database, person, "b", 10)
    results = database.race([begin_call(person, f"more{n}", 1) for n in range(3)])
    assert all(isinstance(result, QuotaExceeded) for result in results)
    assert database.used(person.account_id) == (0, SIZE + 10) == database.recount_usage(person.account_id)
