"""Test the preview queue's order, crash recovery and the life cycle of preview chunks, on both database engines."""

from __future__ import annotations

from functools import partial

from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.core.jobs import PREVIEW, VIDEO_COPY
from cloudgrpc.core.photos import dates
from cloudgrpc.core.photos.takeout import SideFacts
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.encryption.plain_data import Sealed
from cloudgrpc.meta.files import changes, copying, files, versions
from cloudgrpc.meta.files.attributes import set_attributes
from cloudgrpc.meta.files.changes import Move
from cloudgrpc.meta.files.copying import CopyTo
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.monitoring import census
from cloudgrpc.meta.nodes import node_admin
from cloudgrpc.meta.photos import backlog, dating, previews, timeline, video_copies
from cloudgrpc.meta.photos.backlog import Facts, Picture
from cloudgrpc.meta.photos.timeline import PhotoFilter
from cloudgrpc.meta.replication import consistency
from cloudgrpc.meta.transfers import committing
from support.metadata.meta_database import HOUR, KEEP, LIMITS

FACTS = Facts(640, 480, 0, ["2024:03:15 18:30:12"])


def photo(database, person, name="a.jpg"):
    file_id = database.put(person, name, 100)
    return database.read(files.find_file, person, file_id)


def sent(database, on="pool"):
    pictures = [Picture(position, 10, Sealed(new_id(), "00", (on,))) for position in (-1, -2)]
    database.run(partial(backlog.plan, is_sealed=True), [(one.chunk.chunk_id, 10 + TAG_BYTES) for one in pictures])
    return pictures


def make(database, file, on="pool"):
    pictures = sent(database, on)
    assert database.run(backlog.finish, database.run(backlog.claim, file.version_id), FACTS, pictures, HOUR)
    return [one.chunk.chunk_id for one in pictures]


def states(database):
    return [state for (state,) in database.rows("SELECT state FROM media")]


def test_accounts_follow_each_other_in_a_circle_with_their_newest_photo_first(database, alice, bob):
    years = {year: photo(database, alice, f"IMG_{year}0315.jpg").version_id for year in (2021, 2023, 2022)}
    photo(database, bob)
    first, second = sorted([alice.account_id, bob.account_id])
    turns = [database.read(queue.next_due, PREVIEW, after).account_id for after in ("", first, second)]
    assert turns == [first, second, first]
    for year in (2023, 2022, 2021):
        assert database.read(queue.next_due_of, PREVIEW, alice.account_id).subject == years[year]
        database.run(backlog.claim, years[year])
    assert database.read(queue.next_due, PREVIEW, bob.account_id).account_id == bob.account_id


def test_only_one_of_several_gateways_gets_a_version(database, alice):
    claim = partial(backlog.claim, photo(database, alice).version_id)
    assert sum(one is not None for one in database.race([claim] * 4)) == 1


def test_a_file_whose_gateway_dies_each_time_is_given_up_until_the_operator_retries_it(database, alice):
    version_id = photo(database, alice).version_id
    for is_wary in (False, False, False, True):
        assert database.run(backlog.claim, version_id).is_wary == is_wary
        database.age("job", "due_at", PREVIEW.lease_us)
    for _ in range(2):
        assert not database.run(backlog.claim, version_id)
    assert states(database) == ["failed"]
    assert database.read(queue.given_up) == [queue.FailureCount("preview", "crashed", 1)]
    assert database.run(backlog.retry) == 1
    assert database.read(queue.given_up) == []
    assert not database.run(backlog.claim, version_id).is_wary


def test_a_photo_that_somebody_asks_for_does_not_wait_for_its_backoff(database, alice):
    version_id = photo(database, alice).version_id
    attempt = database.run(backlog.claim, version_id).attempt
    assert not database.run(backlog.claim, version_id, is_urgent=True)
    database.run(queue.fail, attempt, "copies_unreachable", is_fault=False)
    assert not database.run(backlog.claim, version_id)
    assert database.run(backlog.claim, version_id, is_urgent=True)


def test_a_version_has_a_job_exactly_while_it_waits_whatever_made_it_wait(database, alice):
    def check(expected_count):
        waiting = database.rows("SELECT version_id FROM media WHERE state = 'waiting' ORDER BY 1")
        assert database.rows("SELECT subject FROM job WHERE kind = 'preview' ORDER BY 1") == waiting
        assert len(waiting) == expected_count

    folder = database.mkdir(alice, "folder")
    file = photo(database, alice)
    database.run(changes.move, alice, file.file_id, Move(folder), LIMITS)
    copy_id = database.run(copying.copy, alice, folder, CopyTo("", "copy"), LIMITS, KEEP).entry_id
    check(2)
    database.run(changes.purge, alice, copy_id)
    database.sweep()
    check(1)
    database.run(backlog.give_up, file.version_id, "video")
    check(0)
    database.run(backlog.resume, "video")
    check(1)
    make(database, file)
    check(0)
    for taken_at in (0, None):
        database.run(dating.correct, alice, file.file_id, taken_at)
    check(1)
    database.run(changes.move, alice, database.put(alice, "scan", 5), Move(None, "scan.jpg"), LIMITS)
    check(2)


def test_pictures_that_come_too_late_are_left_to_garbage_collection(database, alice):
    purged, made = photo(database, alice, "purged.jpg"), photo(database, alice)
    claims = [database.run(backlog.claim, file.version_id) for file in (purged, made)]
    database.run(changes.purge, alice, purged.file_id)
    assert database.run(backlog.finish, claims[1], FACTS, sent(database), HOUR)
    for claimed in claims:
        late = sent(database)
        assert not database.run(backlog.finish, claimed, FACTS, late, HOUR)
        assert all(database.unreferenced_at(one.chunk.chunk_id) for one in late)
    database.check_books(alice)


def test_previews_pass_the_check_follow_a_restored_version_and_end_with_their_file(database, alice):
    file = photo(database, alice)
    chunk_ids = make(database, file)
    database.run(committing.commit, database.begin(alice, "a.jpg", 0), [], "blake3:01", 1, KEEP)
    database.run(versions.restore, alice, file.file_id, 1, None, KEEP)
    restored = database.read(files.find_file, alice, file.file_id)
    assert (restored.media.state, restored.chunk_count) == ("ready", 1)
    assert database.read(previews.find, restored.version_id, "thumbnail").picture.chunk_id == chunk_ids[0]
    assert not database.read(consistency.versions, "").faults
    assert not database.read(consistency.chunks, "").faults
    database.run(changes.purge, alice, file.file_id)
    database.check_books(alice)
    assert all(map(database.unreferenced_at, chunk_ids))
    assert states(database) == []


def test_the_months_and_the_times_of_change_follow_all_that_happens_to_a_photo(database, alice):
    def check(*expected):
        kept = database.read(timeline.months, alice, PhotoFilter())
        assert kept == database.read(timeline.months, alice, PhotoFilter(before=1 << 60)), "counted from the rows"
        assert [(month if month < "2025" else "now", count) for month, count in kept] == list(expected)
        database.check_totals()

    folder = database.mkdir(alice, "folder")
    file = photo(database, alice)
    check(("now", 1))
    database.run(set_attributes, alice, file.file_id, Attributes(modified_ns=1_000_000_000 * 10**9), None)
    check(("2001-09", 1))
    make(database, file)
    database.run(changes.move, alice, file.file_id, Move(folder), LIMITS)
    copy = database.run(copying.copy, alice, folder, CopyTo("", "copy"), LIMITS, KEEP).entry_id
    check(("2024-03", 2))
    for parent_id in (folder, copy):
        database.put(alice, "a.jpg", 5, parent_id=parent_id)
    database.run(changes.trash, alice, copy)
    check(("now", 1))
    database.run(versions.restore, alice, file.file_id, 1, None, KEEP)
    database.run(versions.delete, alice, file.file_id, 1)
    database.run(changes.purge, alice, copy)
    check(("2024-03", 1))
    database.run(changes.move, alice, database.put(alice, "scan", 5), Move(None, "scan.jpg"), LIMITS)
    database.run(changes.purge, alice, folder)
    database.sweep()
    check(("now", 1))


def test_a_lost_preview_is_no_lost_file_and_waits_again(database, alice):
    database.add_node("other")
    file = photo(database, alice)
    chunk_ids = make(database, file, on="other")
    loss = database.read(node_admin._loss, "other")
    assert (loss.chunks, loss.files) == (0, 0)
    assert database.read(previews.lost, "") == ([], "")
    database.lose(chunk_ids[0], "other")
    assert database.read(consistency.lost, 10).files == 0
    count = database.read(census.count, 1)
    assert (count.lost, count.unreachable, count.missing) == (0, 0, 0)
    assert database.read(previews.lost, "") == ([file.version_id], "")
    database.run(previews.discard, file.version_id)
    assert states(database) == ["waiting"]
    database.check_books(alice)
    make(database, file)


def test_photos_of_an_earlier_release_join_the_backlog(database, alice):
    file = photo(database, alice, "IMG-20230704-WA0007.jpg")
    database.put(alice, "notes.txt", 100)
    database.sql("DELETE FROM media")
    database.run(schema.fill_derived)
    assert states(database) == ["waiting"]
    assert database.read(files.find_file, alice, file.file_id).media == file.media


def date_of(database, person, file):
    return dates.text(database.read(files.find_file, person, file.file_id).media.taken_at)


def test_a_failed_file_waits_again_once_for_each_new_decoder(database, alice):
    version_id = photo(database, alice).version_id
    for fingerprint, expected in (("one", "waiting"), ("two", "waiting"), ("one", "failed")):
        database.run(backlog.give_up, version_id)
        database.run(backlog.note_decoders, fingerprint)
        assert states(database) == [expected]


def test_the_upgrade_has_undated_photos_read_again_and_they_keep_pictures_throughout(database, alice):
    file = photo(database, alice)
    old = make(database, file)
    for is_decoded in (False, True):
        database.sql("UPDATE media SET is_dated = FALSE, taken_at = 0")
        database.run(schema.fill_restored, schema.steps()[:17])
        database.run(schema.fill_derived)
        assert states(database) == ["waiting"]
        assert database.read(previews.find, file.version_id, "thumbnail").picture.chunk_id == old[0]
        if is_decoded:
            make(database, file)
        else:
            database.run(backlog.finish_undecoded, database.run(backlog.claim, file.version_id), FACTS, "")
        assert (states(database), date_of(database, alice, file)) == (["ready"], "2024-03-15T18:30:12")
    assert all(map(database.unreferenced_at, old))
    database.check_books(alice)


def test_a_corrected_date_outlasts_reading_a_side_file_a_time_of_change_and_a_new_version(database, alice):
    file, side = photo(database, alice), photo(database, alice, "a.jpg.json")
    claimed = database.run(backlog.claim, file.version_id)
    database.run(dating.correct, alice, file.file_id, 0)
    database.run(backlog.finish, claimed, FACTS, sent(database), HOUR)
    database.run(dating.note_side_file, side.version_id, alice.account_id, SideFacts(10**15))
    database.run(set_attributes, alice, file.file_id, Attributes(modified_ns=10**18), None)
    assert date_of(database, alice, file) == "1970-01-01T00:00:00"
    make(database, photo(database, alice))
    assert date_of(database, alice, file) == "1970-01-01T00:00:00"
    database.check_totals()


def test_side_files_of_an_earlier_release_are_read_too(database, alice):
    side = photo(database, alice, "a.jpg.json")
    database.put(alice, "package.json", 100)
    database.sql("DELETE FROM side_file")
    database.sql("DELETE FROM job")
    for _ in range(2):
        database.run(schema.fill_derived)
    assert database.rows("SELECT kind, subject, account_id FROM job") == [
        ("side_file", side.version_id, alice.account_id)
    ]


def wanted_video(database, person, name, duration_ms=1000):
    version_id = photo(database, person, name).version_id
    facts = Facts(640, 480, duration_ms, [])
    assert database.run(backlog.finish, database.run(backlog.claim, version_id), facts, sent(database), HOUR)
    database.run(video_copies.request, version_id, video_copies.PLAYED)
    return queue.Due(person.account_id, version_id)


def test_a_video_that_is_read_again_keeps_its_small_copy(database, alice):
    version_id = wanted_video(database, alice, "a.mp4").subject
    copy = Picture(-1000, 10, sent(database)[0].chunk)
    database.run(backlog.attach, version_id, [copy])
    database.sql("UPDATE media SET state = 'waiting'")
    database.run(schema.fill_derived)
    assert database.run(backlog.finish, database.run(backlog.claim, version_id), FACTS, sent(database), HOUR)
    assert database.read(video_copies.stored, version_id) == (copy.chunk.chunk_id, 10)


def test_accounts_take_turns_for_copies_of_videos_and_short_ones_pass_long_ones(database, alice, bob):
    first, second = sorted([alice, bob], key=lambda person: person.account_id)
    long, short = wanted_video(database, first, "a.mp4", 90_000), wanted_video(database, second, "b.mp4")
    afters = ("", long.account_id, short.account_id)
    turns = [database.read(video_copies.next_due, after, video_copies.Limits(100)) for after in afters]
    assert turns == [long, short, long]
    assert database.read(video_copies.next_due, "", video_copies.Limits(100, 60_000)) == short


def test_a_video_is_copied_by_one_gateway_and_given_up_if_that_dies_each_time(database, alice):
    due = wanted_video(database, alice, "a.mp4", 1)
    database.run(lambda: Account.update(quota_bytes=1 << 30).execute())
    for _ in range(VIDEO_COPY.max_faults):
        assert sum(one is not None for one in database.race([partial(video_copies.claim, due)] * 3)) == 1
        database.age("job", "due_at", VIDEO_COPY.lease_us)
    assert not database.run(video_copies.claim, due)
    assert database.read(video_copies.status, due.subject) == video_copies.Status("none", is_worth_asking=False)
    assert database.run(backlog.retry) == 1
    assert database.run(video_copies.claim, due)


def test_the_job_of_a_video_that_turns_out_too_long_is_dropped(database, alice):
    limits = video_copies.Limits(100, 60_000)
    short = wanted_video(database, alice, "short.mp4")
    unread_id = photo(database, alice, "unread.mp4").version_id
    database.run(video_copies.request, unread_id, video_copies.PLAYED)
    assert not database.read(video_copies.has_impossible, limits)
    wanted_video(database, alice, "long.mp4", 90_000)
    assert database.read(video_copies.has_impossible, limits)
    database.run(video_copies.drop_impossible, limits)
    assert set(database.rows("SELECT subject FROM job WHERE kind = 'video_copy'")) == {(short.subject,), (unread_id,)}
