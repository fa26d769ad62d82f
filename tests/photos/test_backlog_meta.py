"""Test the preview queue's order, crash recovery and the life cycle of preview chunks, on both database engines."""

from __future__ import annotations

import importlib
from functools import partial

import pytest

from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.jobs import PREVIEW, VIDEO_COPY
from cloudgrpc.core.photos import dates
from cloudgrpc.core.photos.takeout import SidecarMetadata
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.encryption.plain_data import EncryptedChunk
from cloudgrpc.gateway.meta.files import changes, copying, files, versions
from cloudgrpc.gateway.meta.files.attributes import set_attributes
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.models import DATABASE, new_id
from cloudgrpc.gateway.meta.monitoring import cluster_totals
from cloudgrpc.gateway.meta.nodes import node_admin
from cloudgrpc.gateway.meta.photos import backlog, photo_dates, previews, timeline, video_copies
from cloudgrpc.gateway.meta.photos.backlog import DecodedMetadata, StoredRendition
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter
from cloudgrpc.gateway.meta.replication import consistency
from cloudgrpc.gateway.meta.transfers import upload_commit
from support.metadata.meta_database import HOUR, KEEP, LIMITS
from support.metadata.migrations import run_fill

FACTS = DecodedMetadata(640, 480, 0, ["2024:03:15 18:30:12"])


def add_photo(database, person, name="a.jpg"):
    file_id = database.put(person, name, 100)
    return database.read(files.find_file, person, file_id)


def plan_previews(database, on="pool"):
    pictures = [StoredRendition(position, 10, EncryptedChunk(new_id(), "00", (on,))) for position in (-1, -2)]
    database.run(
        partial(backlog.plan_chunks, is_sealed=True), [(picture.chunk.chunk_id, 10 + TAG_BYTES) for picture in pictures]
    )
    return pictures


def make_previews(database, file, on="pool"):
    pictures = plan_previews(database, on)
    assert database.run(backlog.finish, database.run(backlog.claim, file.version_id), FACTS, pictures, HOUR)
    return [picture.chunk.chunk_id for picture in pictures]


def media_states(database):
    return [state for (state,) in database.rows("SELECT state FROM media")]


def test_preview_queue_is_round_robin_by_account_with_newest_photo_first(database, alice, bob):
    years = {year: add_photo(database, alice, f"IMG_{year}0315.jpg").version_id for year in (2021, 2023, 2022)}
    add_photo(database, bob)
    first, second = sorted([alice.account_id, bob.account_id])
    turns = [database.read(queue.find_next_due, PREVIEW, after).account_id for after in ("", first, second)]
    assert turns == [first, second, first]
    for year in (2023, 2022, 2021):
        assert database.read(queue.find_next_due_for_account, PREVIEW, alice.account_id).subject == years[year]
        database.run(backlog.claim, years[year])
    assert database.read(queue.find_next_due, PREVIEW, bob.account_id).account_id == bob.account_id


@pytest.mark.both_databases
def test_only_one_gateway_can_claim_a_version(database, alice):
    claim = partial(backlog.claim, add_photo(database, alice).version_id)
    assert sum(result is not None for result in database.race([claim] * 4)) == 1


def test_preview_that_keeps_crashing_gateway_fails_until_admin_retries(database, alice):
    version_id = add_photo(database, alice).version_id
    for is_wary in (False, False, False, True):
        assert database.run(backlog.claim, version_id).is_wary == is_wary
        database.age("job", "due_at", PREVIEW.lease_us)
    for _ in range(2):
        assert not database.run(backlog.claim, version_id)
    assert media_states(database) == ["failed"]
    assert database.read(queue.count_given_up) == [queue.FailureCount("preview", "crashed", 1)]
    assert database.run(backlog.retry) == 1
    assert database.read(queue.count_given_up) == []
    assert not database.run(backlog.claim, version_id).is_wary


def test_requested_preview_skips_backoff(database, alice):
    version_id = add_photo(database, alice).version_id
    attempt = database.run(backlog.claim, version_id).attempt
    assert not database.run(backlog.claim, version_id, is_urgent=True)
    database.run(queue.fail, attempt, "copies_unreachable", is_fault=False)
    assert not database.run(backlog.claim, version_id)
    assert database.run(backlog.claim, version_id, is_urgent=True)


def test_preview_job_exists_if_and_only_if_version_is_waiting(database, alice):
    def check(expected_count):
        waiting = database.rows("SELECT version_id FROM media WHERE state = 'waiting' ORDER BY 1")
        assert database.rows("SELECT subject FROM job WHERE kind = 'preview' ORDER BY 1") == waiting
        assert len(waiting) == expected_count

    folder = database.mkdir(alice, "folder")
    file = add_photo(database, alice)
    database.run(changes.move, alice, file.file_id, MoveTarget(folder), LIMITS)
    copy_id = database.run(copying.copy, alice, folder, CopyTarget("", "copy"), LIMITS, KEEP).entry_id
    check(2)
    database.run(changes.purge, alice, copy_id)
    database.sweep()
    check(1)
    database.run(backlog.give_up, file.version_id, "video")
    check(0)
    database.run(backlog.resume, "video")
    check(1)
    make_previews(database, file)
    check(0)
    for taken_at in (0, None):
        database.run(photo_dates.override_date, alice, file.file_id, taken_at)
    check(1)
    database.run(changes.move, alice, database.put(alice, "scan", 5), MoveTarget(None, "scan.jpg"), LIMITS)
    check(2)


def test_previews_finished_too_late_are_left_to_garbage_collection(database, alice):
    purged, made = add_photo(database, alice, "purged.jpg"), add_photo(database, alice)
    claims = [database.run(backlog.claim, file.version_id) for file in (purged, made)]
    database.run(changes.purge, alice, purged.file_id)
    assert database.run(backlog.finish, claims[1], FACTS, plan_previews(database), HOUR)
    for claimed in claims:
        late = plan_previews(database)
        assert not database.run(backlog.finish, claimed, FACTS, late, HOUR)
        assert all(database.unreferenced_at(picture.chunk.chunk_id) for picture in late)
    database.check_consistency(alice)


def test_previews_pass_check_follow_restored_version_and_are_purged_with_file(database, alice):
    file = add_photo(database, alice)
    chunk_ids = make_previews(database, file)
    database.run(upload_commit.commit, database.begin(alice, "a.jpg", 0), [], "blake3:01", 1, KEEP)
    database.run(versions.restore, alice, file.file_id, 1, None, KEEP)
    restored = database.read(files.find_file, alice, file.file_id)
    assert (restored.media.state, restored.chunk_count) == ("ready", 1)
    assert database.read(previews.find, restored.version_id, "thumbnail").picture.chunk_id == chunk_ids[0]
    assert not database.read(consistency.check_versions, "").faults
    assert not database.read(consistency.check_chunks, "").faults
    database.run(changes.purge, alice, file.file_id)
    database.check_consistency(alice)
    assert all(map(database.unreferenced_at, chunk_ids))
    assert media_states(database) == []


def test_month_counts_and_totals_follow_every_change_to_photo(database, alice):
    def check(*expected):
        kept = database.read(timeline.list_months, alice, PhotoFilter())
        assert kept == database.read(timeline.list_months, alice, PhotoFilter(before=1 << 60)), "counted from the rows"
        assert [(month if month < "2025" else "now", count) for month, count in kept] == list(expected)
        database.check_totals()

    folder = database.mkdir(alice, "folder")
    file = add_photo(database, alice)
    check(("now", 1))
    database.run(set_attributes, alice, file.file_id, FileAttributes(modified_ns=1_000_000_000 * 10**9), None)
    check(("2001-09", 1))
    make_previews(database, file)
    database.run(changes.move, alice, file.file_id, MoveTarget(folder), LIMITS)
    copy = database.run(copying.copy, alice, folder, CopyTarget("", "copy"), LIMITS, KEEP).entry_id
    check(("2024-03", 2))
    for parent_id in (folder, copy):
        database.put(alice, "a.jpg", 5, parent_id=parent_id)
    database.run(changes.trash, alice, copy)
    check(("now", 1))
    database.run(versions.restore, alice, file.file_id, 1, None, KEEP)
    database.run(versions.delete, alice, file.file_id, 1)
    database.run(changes.purge, alice, copy)
    check(("2024-03", 1))
    database.run(changes.move, alice, database.put(alice, "scan", 5), MoveTarget(None, "scan.jpg"), LIMITS)
    database.run(changes.purge, alice, folder)
    database.sweep()
    check(("now", 1))


def test_lost_preview_is_requeued_and_not_counted_as_lost_file(database, alice):
    database.add_node("other")
    file = add_photo(database, alice)
    chunk_ids = make_previews(database, file, on="other")
    loss = database.read(node_admin._calculate_loss, "other")
    assert (loss.chunks, loss.files) == (0, 0)
    assert database.read(previews.find_lost, "") == ([], "")
    database.mark_copy_bad(chunk_ids[0], "other")
    assert database.read(consistency.find_lost, 10).files == 0
    count = database.read(cluster_totals.count, 1)
    assert (count.lost, count.unreachable, count.missing) == (0, 0, 0)
    assert database.read(previews.find_lost, "") == ([file.version_id], "")
    database.run(previews.discard, file.version_id)
    assert media_states(database) == ["waiting"]
    database.check_consistency(alice)
    make_previews(database, file)


@pytest.mark.both_databases
def test_upgrade_queues_previews_for_existing_photos(database, alice):
    file = add_photo(database, alice, "IMG-20230704-WA0007.jpg")
    database.put(alice, "notes.txt", 100)
    database.sql("DELETE FROM media")
    database.run(backfills.run)
    assert media_states(database) == ["waiting"]
    assert database.read(files.find_file, alice, file.file_id).media == file.media


def read_date(database, person, file):
    return dates.format_iso(database.read(files.find_file, person, file.file_id).media.taken_at)


@pytest.mark.both_databases
def test_upgrade_rereads_undated_camcorder_videos_and_likely_motion_photos(database, alice):
    reread = {
        "00001.MTS": 100,
        "tape.avi": 100,
        "PXL_1.MP.jpg": 100,
        "MVIMG_1.jpg": 100,
        "20240315_183012.heic": 6_000_000,
    }
    others = {"a.mp4": 100, "a.jpg": 6_000_000, "20240315_183013.jpg": 100}
    names = {}
    for name, size_bytes in (reread | others).items():
        version_id = database.read(files.find_file, alice, database.put(alice, name, size_bytes)).version_id
        claimed = database.run(backlog.claim, version_id)
        database.run(backlog.finish, claimed, DecodedMetadata(640, 480, 0, []), plan_previews(database), HOUR)
        names[version_id] = name
    migration = importlib.import_module("cloudgrpc.gateway.meta.migrations.0023_oidc")
    database.run(lambda: migration.reread_media(DATABASE.obj))
    database.run(backfills.run)
    assert {names[subject] for (subject,) in database.rows("SELECT subject FROM job")} == set(reread)


def test_failed_preview_is_retried_once_per_new_decoder(database, alice):
    version_id = add_photo(database, alice).version_id
    for fingerprint, expected in (("one", "waiting"), ("two", "waiting"), ("one", "failed")):
        database.run(backlog.give_up, version_id)
        database.run(backlog.register_decoders, fingerprint)
        assert media_states(database) == [expected]


@pytest.mark.both_databases
def test_upgrade_rereads_undated_photos_without_losing_previews(database, alice):
    file = add_photo(database, alice)
    old = make_previews(database, file)
    for is_decoded in (False, True):
        database.sql("UPDATE media SET is_dated = FALSE, taken_at = 0")
        run_fill(database, "0018_bad_days")
        database.run(backfills.run)
        assert media_states(database) == ["waiting"]
        assert database.read(previews.find, file.version_id, "thumbnail").picture.chunk_id == old[0]
        if is_decoded:
            make_previews(database, file)
        else:
            database.run(backlog.finish_undecoded, database.run(backlog.claim, file.version_id), FACTS, "")
        assert (media_states(database), read_date(database, alice, file)) == (["ready"], "2024-03-15T18:30:12")
    assert all(map(database.unreferenced_at, old))
    database.check_consistency(alice)


def test_corrected_date_survives_decoding_sidecar_mtime_change_and_new_version(database, alice):
    file, sidecar = add_photo(database, alice), add_photo(database, alice, "a.jpg.json")
    claimed = database.run(backlog.claim, file.version_id)
    database.run(photo_dates.override_date, alice, file.file_id, 0)
    database.run(backlog.finish, claimed, FACTS, plan_previews(database), HOUR)
    database.run(photo_dates.record_sidecar, sidecar.version_id, alice.account_id, SidecarMetadata(10**15))
    database.run(set_attributes, alice, file.file_id, FileAttributes(modified_ns=10**18), None)
    assert read_date(database, alice, file) == "1970-01-01T00:00:00"
    make_previews(database, add_photo(database, alice))
    assert read_date(database, alice, file) == "1970-01-01T00:00:00"
    database.check_totals()


@pytest.mark.both_databases
def test_upgrade_queues_existing_sidecar_files(database, alice):
    sidecar = add_photo(database, alice, "a.jpg.json")
    database.put(alice, "package.json", 100)
    database.sql("DELETE FROM side_file")
    database.sql("DELETE FROM job")
    for _ in range(2):
        database.run(backfills.run)
    assert database.rows("SELECT kind, subject, account_id FROM job") == [
        ("side_file", sidecar.version_id, alice.account_id)
    ]


def request_video_copy(database, person, name, duration_ms=1000):
    version_id = add_photo(database, person, name).version_id
    facts = DecodedMetadata(640, 480, duration_ms, [])
    assert database.run(backlog.finish, database.run(backlog.claim, version_id), facts, plan_previews(database), HOUR)
    database.run(video_copies.request, version_id, video_copies.PLAYED)
    return queue.DueJob(person.account_id, version_id)


@pytest.mark.both_databases
def test_reread_video_keeps_its_small_copy(database, alice):
    version_id = request_video_copy(database, alice, "a.mp4").subject
    copy = StoredRendition(-1000, 10, plan_previews(database)[0].chunk)
    database.run(backlog.attach_chunks, version_id, [copy])
    database.sql("UPDATE media SET state = 'waiting'")
    database.run(backfills.run)
    assert database.run(backlog.finish, database.run(backlog.claim, version_id), FACTS, plan_previews(database), HOUR)
    assert database.read(video_copies.find_stored, version_id) == (copy.chunk.chunk_id, 10)


def test_video_copy_queue_is_round_robin_and_short_videos_skip_ahead(database, alice, bob):
    first, second = sorted([alice, bob], key=lambda person: person.account_id)
    long, short = request_video_copy(database, first, "a.mp4", 90_000), request_video_copy(database, second, "b.mp4")
    cursors = ("", long.account_id, short.account_id)
    turns = [database.read(video_copies.find_next_due, after, video_copies.VideoCopyLimits(100)) for after in cursors]
    assert turns == [long, short, long]
    assert database.read(video_copies.find_next_due, "", video_copies.VideoCopyLimits(100, 60_000)) == short


@pytest.mark.both_databases
def test_video_copy_is_claimed_by_one_gateway_and_fails_after_repeated_crashes(database, alice):
    due = request_video_copy(database, alice, "a.mp4", 1)
    database.run(lambda: Account.update(quota_bytes=1 << 30).execute())
    for _ in range(VIDEO_COPY.max_faults):
        assert sum(result is not None for result in database.race([partial(video_copies.claim, due)] * 3)) == 1
        database.age("job", "due_at", VIDEO_COPY.lease_us)
    assert not database.run(video_copies.claim, due)
    assert database.read(video_copies.get_status, due.subject) == video_copies.VideoCopyStatus(
        "none", should_request=False
    )
    assert database.run(backlog.retry) == 1
    assert database.run(video_copies.claim, due)


def test_video_copy_job_is_dropped_if_video_is_too_long(database, alice):
    limits = video_copies.VideoCopyLimits(100, 60_000)
    short = request_video_copy(database, alice, "short.mp4")
    unread_id = add_photo(database, alice, "unread.mp4").version_id
    database.run(video_copies.request, unread_id, video_copies.PLAYED)
    assert not database.read(video_copies.has_impossible, limits)
    request_video_copy(database, alice, "long.mp4", 90_000)
    assert database.read(video_copies.has_impossible, limits)
    database.run(video_copies.drop_impossible, limits)
    assert set(database.rows("SELECT subject FROM job WHERE kind = 'video_copy'")) == {(short.subject,), (unread_id,)}
