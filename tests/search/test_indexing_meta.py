"""Test the search index's sweep, jobs and keys on both databases."""

from __future__ import annotations

import random

import pytest

from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.core.jobs import INDEXING
from cloudgrpc.core.search.row_limits import MAX_SIZE_RATIO, build_rows
from cloudgrpc.gateway.actions.photos.hidden_photos import _apply_marks
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.photos.imported_metadata import ImportedMetadata
from cloudgrpc.gateway.meta.search import index_rows, index_state, indexing_jobs, sweep
from cloudgrpc.gateway.meta.search.models import TEXT, WORDS
from support.files.media_files import DOUALA
from support.metadata import large_folder
from support.metadata.backups import another_database, back_up, restore
from support.metadata.meta_database import sealing_with
from support.metadata.query_cost import measure_work

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

OLD_KEY = {"0b0b0b0b": bytes([11]) * 32}
NEW_KEY = {"0c0c0c0c": bytes([12]) * 32}


@pytest.fixture(autouse=True)
def enabled(database):
    database.run(index_rows.enable)
    database.age("search_index", "created_at", 1_000_000)


def queue_unread(database, person):
    """Sweep a drive, queue its unread files and return their versions."""
    unread = database.read(sweep.sweep, person.account_id, 10).unread
    database.run(sweep.add_jobs, person.account_id, unread)
    return [file.version_id for file in unread]


def read_words(database, person, version_id):
    ((content,),) = database.rows(
        f"SELECT content FROM search_row WHERE version_id = '{version_id}' AND kind = 'words'"
    )
    return database.read(index_rows.get_cipher, person.account_id).open(version_id, WORDS, content)


def test_file_replaced_while_being_read_leaves_no_rows(database, alice):
    database.put(alice, "a.txt", 10)
    (first,) = queue_unread(database, alice)
    assert database.run(indexing_jobs.claim, first).file.name == "a.txt"
    database.put(alice, "a.txt", 20)
    database.run(indexing_jobs.finish, alice.account_id, first, b" old ", b"text")
    assert not database.rows("SELECT version_id FROM search_row UNION SELECT subject FROM job WHERE kind = 'indexing'")


def test_photo_given_a_location_while_being_read_is_read_again(database, alice):
    file_id = database.put(alice, "a.jpg", 10)
    database.sql("UPDATE media SET state = 'ready', location = ''")
    (version_id,) = queue_unread(database, alice)
    claimed = database.run(indexing_jobs.claim, version_id)
    database.run(_apply_marks, alice, [ImportedMetadata(file_id, location=DOUALA)], "Photos")
    database.run(indexing_jobs.finish_attempt, claimed, b"", b"", "", place=b"", scanned_pages=())

    claimed = database.run(indexing_jobs.claim, version_id)
    assert claimed
    database.run(indexing_jobs.finish_attempt, claimed, b"", b"", "", place=b"Douala", scanned_pages=())
    assert database.read(index_rows.load, version_id).place == b"Douala"


def test_photo_given_a_location_after_being_read_is_read_again(database, alice):
    file_id = database.put(alice, "a.jpg", 10)
    database.sql("UPDATE media SET state = 'ready', location = ''")
    (version_id,) = queue_unread(database, alice)
    database.run(indexing_jobs.finish, alice.account_id, version_id, b"", b"")
    assert queue_unread(database, alice) == []
    database.run(_apply_marks, alice, [ImportedMetadata(file_id, location=DOUALA)], "Photos")
    assert queue_unread(database, alice) == [version_id]


def test_file_that_keeps_killing_gateway_gets_empty_row(database, alice):
    database.put(alice, "a.pdf", 10)
    (version_id,) = queue_unread(database, alice)
    for _ in range(INDEXING.max_faults):
        assert database.run(indexing_jobs.claim, version_id)
        database.age("job", "due_at", INDEXING.lease_us)
    assert not database.run(indexing_jobs.claim, version_id)
    assert read_words(database, alice, version_id) == b""
    assert queue_unread(database, alice) == []


def test_restore_needs_admin_to_agree_again_unless_files_are_local(database, alice, request, tmp_path):
    database.put(alice, "a.pdf", 10)
    (version_id,) = queue_unread(database, alice)
    data = back_up(database)
    (tmp_path / "other").mkdir()
    with another_database(request, "sqlite", tmp_path / "other") as restored:
        restored.run(index_rows.enable)
        restored.age("search_index", "created_at", 3_600_000_000)
        restored.run(index_state.allow_downloads, "admin")
        restore(restored, data)
        assert restored.run(indexing_jobs.claim, version_id) is None
        expected = sweep.IndexProgress(True, waiting_files=1, waiting_bytes=20, has_ocr=True)
        assert restored.read(sweep.measure_progress) == expected
        restored.run(index_state.set_local_nodes, ["pool"])
        assert queue_unread(restored, alice) == [version_id]


def test_existing_photo_only_needs_its_original_if_location_is_unknown(database, alice):
    (original_chunk,) = database.chunks_of(database.put(alice, "a.jpg", 3000))
    (preview_chunk,) = database.chunks_of(database.put(alice, "preview.bin", 100))
    photo = "(SELECT version_id FROM media)"
    database.sql(f"UPDATE extent SET position = -2, version_id = {photo} WHERE chunk_id = '{preview_chunk}'")
    database.sql("UPDATE media SET state = 'ready'")
    database.age("version", "created_at", 3_600_000_000)
    assert database.read(sweep.measure_progress).waiting_bytes == 3200
    database.sql("UPDATE media SET location = ''")
    assert database.read(sweep.measure_progress).waiting_bytes == 200

    database.run(index_state.set_local_nodes, ["pool"])
    database.sql(f"UPDATE copy SET state = 'bad' WHERE chunk_id = '{original_chunk}'")
    assert queue_unread(database, alice)
    database.sql("UPDATE media SET location = NULL")
    assert not queue_unread(database, alice)


def test_copy_of_existing_content_is_not_downloaded_but_reuses_rows(database, alice, bob):
    original_id = database.put(alice, "a.txt", 10)
    copy_id = database.put(bob, "b.txt", 10)
    (original,), (copy,) = queue_unread(database, alice), queue_unread(database, bob)
    (chunk_id,) = database.chunks_of(original_id)
    database.sql(f"UPDATE extent SET chunk_id = '{chunk_id}' WHERE version_id = '{copy}'")
    database.age("chunk", "created_at", 3_600_000_000)
    assert database.read(sweep.sweep, bob.account_id, 10).waiting_bytes == 10

    database.run(index_rows.store, original, b" rent ", b"text")
    assert database.run(indexing_jobs.claim, copy) is None
    assert read_words(database, bob, copy) == b" rent "
    assert database.chunks_of(copy_id) == [chunk_id]


def test_rows_survive_key_rotation_and_are_rebuilt_if_key_is_lost(database, alice):
    database.put(alice, "a.txt", 10)
    (version_id,) = queue_unread(database, alice)
    with sealing_with(MasterKeys(OLD_KEY, "0b0b0b0b")):
        database.run(index_rows.store, version_id, b" rent ", b"text")
    with sealing_with(MasterKeys(OLD_KEY | NEW_KEY, "0c0c0c0c")):
        database.run(index_rows.rewrap_keys, database.read(index_rows.find_outdated_keys, "", 10))
        assert database.read(index_rows.find_outdated_keys, "", 10) == []
    with sealing_with(MasterKeys(NEW_KEY, "0c0c0c0c")):
        assert read_words(database, alice, version_id) == b" rent "

    assert not sealing.keyring().ids & NEW_KEY.keys()
    result = database.read(sweep.sweep, alice.account_id, 10)
    assert result.has_lost_key
    database.run(index_rows.delete, result.stale_ids)
    database.run(sweep.drop_lost_key, alice.account_id)
    assert database.read(sweep.measure_progress).waiting_files == 1


def test_row_only_opens_for_its_own_version_and_kind(database, alice):
    database.put(alice, "a.txt", 10)
    (version_id,) = queue_unread(database, alice)
    database.run(index_rows.store, version_id, b" rent ", b"")
    ((content,),) = database.rows("SELECT content FROM search_row")
    cipher = database.read(index_rows.get_cipher, alice.account_id)
    assert cipher.open(version_id, WORDS, content) == b" rent "
    assert cipher.open(version_id, TEXT, content) == cipher.open("other", WORDS, content) == b""


def test_rows_of_highly_compressed_file_keep_only_its_beginning():
    rng = random.Random(1)
    text = "first " + " ".join(rng.randbytes(4).hex() for _ in range(5000))
    words, packed, gap = build_rows(text, has_pages=False, size_bytes=1000)
    assert b" first " in words
    assert gap == "too_long"
    assert len(words) + len(packed) <= MAX_SIZE_RATIO * 1000


@pytest.mark.lengthy
def test_sweep_work_grows_linearly_with_unread_copies(database, alice):
    folder_id = database.mkdir(alice, "Copies")
    file_id = database.put(alice, "a.txt", 10)
    work = []
    for batch in ("first", "second"):
        for statement in large_folder.clone_statements(file_id, [folder_id], 300, name=batch):
            database.sql(statement)
        database.sql("UPDATE entry SET name = REPLACE(name, '.jpg', '.txt')")
        # Make the content old, so that the sweep has to look for a source for every copy.
        database.age("chunk", "created_at", 3_600_000_000)
        work.append(database.read(measure_work, lambda: sweep.sweep(alice.account_id, 10)))
    assert work[1] < 2.5 * work[0]
