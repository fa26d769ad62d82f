"""Test how files are grouped into timelines, which timeline is newest, and when a database may resume automatically."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX, BackupManifest, BackupPiece
from cloudgrpc.core.backups.timelines import (
    MAX_WRITERS,
    LogPoint,
    compute_expiry,
    extend_history,
    is_brief_failover,
    is_brief_loss,
)
from cloudgrpc.core.clock import DAY_US, SECOND_US
from cloudgrpc.gateway.actions.backups.backup_reader import BackupReader
from cloudgrpc.gateway.actions.backups.sealed_files import SealedFile, SealedFileListing

pytestmark = pytest.mark.quick


def name(number):
    return f"{number:08x}0000"


def make_log_file(prefix, start, end, writer, generation, earlier):
    """Return a file written `end` seconds after the epoch. An empty `writer` means that 0.6.0 wrote it."""
    history = {writer_id: name(last) for writer_id, last in {**earlier, writer: end}.items()} if writer else {}
    manifest = BackupManifest(end * SECOND_US, 1, [], log_start=name(start), log_end=name(end))
    manifest.generation, manifest.writer, manifest.history = generation, writer, history
    return SealedFile(name(end), manifest, {BackupPiece(prefix, name(end), 1, 0): []})


def make_backup(number, writer="", generation=0, **earlier):
    """Return a full backup that starts a chain.

    It's taken while the change log segment that ends at `number + 1` is being written.
    """
    file = make_log_file(BACKUP_PREFIX, number, number, writer, generation, earlier)
    file.manifest.log_end = name(number + 1)
    return file


def make_segment(start, end, writer="", generation=0, **earlier):
    return make_log_file(SEGMENT_PREFIX, start, end, writer, generation, earlier)


class ListedFiles:
    def __init__(self, files):
        self._files = sorted(files, key=lambda file: file.name, reverse=True)

    async def find(self, *, is_quick):
        return SealedFileListing(self._files, [], set(), set())


def find_backups(*files):
    reader = BackupReader(None, None)
    reader.bases = ListedFiles(file for file in files if not file.is_segment)
    reader.segments = ListedFiles(file for file in files if file.is_segment)
    return asyncio.run(reader.find())


def list_restore_points(listing):
    """Return the restore points in order, with the abandoned ones negated."""
    return [int(point.position[:8], 16) * (-1 if point.is_abandoned else 1) for point in listing.backups]


def test_higher_generation_beats_later_name():
    old_server = [make_backup(1, "a"), make_segment(1, 2, "a"), make_segment(2, 9, "revived", a=2)]
    new_server = [make_backup(5, "b", 1, a=2), make_segment(5, 6, "b", 1, a=2)]
    assert list_restore_points(find_backups(*old_server, *new_server)) == [6, 2, -9]


def test_segment_that_lost_a_race_is_not_a_timeline():
    listing = find_backups(
        make_backup(1, "a"), make_segment(1, 2, "a"), make_segment(1, 3, "b", a=2), make_segment(2, 4, "a", b=3)
    )
    assert len(listing.timelines) == 1
    assert list_restore_points(listing) == [4, 2]


def test_gap_in_abandoned_timeline_is_not_a_gap_in_the_newest():
    listing = find_backups(make_backup(1, "a"), make_segment(8, 9, "a"), make_backup(5, "b", 1, a=1))
    assert (listing.backups[0].position, listing.backups[0].gap) == (name(5), "")
    assert [file.name for file in listing.timelines[1].replayable_files] == [name(1), name(9)]


def test_new_timeline_without_its_first_backup_ends_at_the_restored_point():
    listing = find_backups(
        make_backup(1, "a"), make_segment(1, 2, "a"), make_segment(2, 3, "a"), make_segment(5, 6, "b", 1, a=2)
    )
    assert list_restore_points(listing) == [2, -3]
    assert listing.backups[0].gap


@pytest.mark.parametrize("new_writer", ["", "b"], ids=["recovered by 0.6.0", "recovered by this release"])
def test_revived_server_of_0_6_0_does_not_win(new_writer):
    old_server = [make_backup(1), make_segment(1, 2), make_segment(2, 9)]
    inherited = {"": 2}
    generation = 1 if new_writer else 0
    new_server = [
        make_backup(5, new_writer, generation, **inherited),
        make_segment(5, 6, new_writer, generation, **inherited),
    ]
    newest = find_backups(*old_server, *new_server).backups[0]
    assert (newest.position, newest.gap) == (name(6), "")


def test_0_6_0_wins_after_going_back_to_it():
    assert (
        list_restore_points(
            find_backups(make_backup(1), make_backup(3, "a", 7, **{"": 1}), make_backup(5), make_segment(5, 6))
        )[0]
        == 6
    )


def test_history_stays_bounded_and_still_includes_its_oldest_writer():
    history = {}
    for number in range(1, 2 * MAX_WRITERS):
        history = extend_history(history, f"writer {number}", name(number))
    assert len(history) == MAX_WRITERS + 1
    assert LogPoint(name(1), "writer 1", {}).is_in(history)
    assert not LogPoint(name(2 * MAX_WRITERS - 2), "unknown", {}).is_in(history)


@pytest.mark.parametrize(
    ("lost", "running_since_s", "is_brief"),
    [
        ([make_segment(1, 9000, "a")], 10_000, True),
        ([make_segment(1, 100, "a"), make_segment(100, 105, "a")], 10_000, False),
        ([make_segment(1, 100, "a"), make_segment(100, 105, "a")], 0, True),
        ([make_segment(1, 100, "a"), make_segment(100, 200, "a")], 0, False),
        ([make_segment(50, 100, "a")], 0, False),
        ([replace(make_segment(1, 100, "a"), name="00000064abcd")], 0, False),
        ([make_backup(100, "a")], 0, False),
    ],
    ids=["one segment", "after a restart", "failover", "minutes", "after a gap", "merged", "full backup"],
)
def test_only_brief_loss_continues_without_admin(lost, running_since_s, is_brief):
    assert is_brief_loss(lost, {name(1)}, running_since_s * SECOND_US) == is_brief


@pytest.mark.parametrize(
    ("history", "shipped_s", "running_since_s", "is_brief"),
    [
        ({"a": 95}, 95, 0, True),
        ({"a": 50}, 50, 0, False),
        ({"a": 95}, 95, 200, False),
        ({"a": 10, "b": 95}, 95, 0, False),
    ],
    ids=["seconds", "a minute", "after a restart", "forked earlier"],
)
def test_failover_right_after_a_merge_continues_without_admin(history, shipped_s, running_since_s, is_brief):
    merged = replace(make_segment(1, 100, "a"), name="00000064abcd")
    names = {writer: name(last) for writer, last in history.items()}
    assert is_brief_failover(merged, names, shipped_s * SECOND_US, running_since_s * SECOND_US) == is_brief


@pytest.mark.parametrize(("noticed_day", "expiry_day"), [(0, 3), (4, 7), (6, 8), (30, 31)])
def test_abandoned_timeline_expires_within_retention_period_if_possible(noticed_day, expiry_day):
    assert compute_expiry(0, noticed_day * DAY_US, grace_us=3 * DAY_US, retention_us=8 * DAY_US) == expiry_day * DAY_US
