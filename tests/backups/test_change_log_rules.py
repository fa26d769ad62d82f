"""Test that the change log stays short, and that older restore points are kept without retaining erased data."""

from __future__ import annotations

from dataclasses import dataclass, replace

import pytest

from cloudgrpc.core.backups.change_log import MAX_SEGMENTS, find_paths, has_outgrown, replaces, select_for_merge
from cloudgrpc.core.backups.retention import RestorePointRecord, find_obsolete

pytestmark = pytest.mark.quick


@dataclass
class FakeLogSegment:
    start: str
    end: str
    size_bytes: int = 1


def test_log_path_prefers_merged_segment_and_stops_at_gap():
    first, second, merged, fork, after_gap = (FakeLogSegment(*ends) for ends in ("ab", "bd", "ad", "bc", "ef"))
    paths = find_paths("a", [first, second, fork, after_gap, merged])
    assert paths == {"a": [], "b": [first], "c": [first, fork], "d": [merged]}
    assert [replaces(merged, other) for other in (first, second, merged, after_gap)] == [True, True, False, False]


def test_merging_on_busy_day_limits_segment_count_and_rewritten_bytes():
    runs, rewritten_bytes, count = [], 0, 24 * 720
    for number in range(count):
        if number % 720 == 0:
            runs.append([])
        runs[-1].append(FakeLogSegment(f"{number:06}", f"{number + 1:06}"))
        if chosen := select_for_merge(runs):
            run = next(run for run in runs if run[-1] is chosen[-1])
            run[-len(chosen) :] = [
                FakeLogSegment(chosen[0].start, chosen[-1].end, sum(segment.size_bytes for segment in chosen))
            ]
            rewritten_bytes += run[-1].size_bytes
        if len(runs) > 6:
            runs[:2] = [runs[0] + runs[1]]
        assert sum(map(len, runs)) <= MAX_SEGMENTS
    assert f"{count:06}" in find_paths("000000", [segment for run in runs for segment in run])
    assert rewritten_bytes < 5 * count


def test_long_log_merges_two_segments_if_no_run_is_longer():
    singles = [[FakeLogSegment("a", "b")]] * (MAX_SEGMENTS + 1)
    pair = [FakeLogSegment("b", "c"), FakeLogSegment("c", "d")]
    assert not select_for_merge(singles)
    assert select_for_merge([*singles, pair]) == pair


@pytest.mark.parametrize(
    ("log_bytes", "backup_bytes", "is_due"), [(50_000, 5_000, False), (10**8, 10**9, False), (10**9, 10**9, True)]
)
def test_full_backup_is_due_when_log_is_as_large_as_last_backup(log_bytes, backup_bytes, is_due):
    assert has_outgrown(log_bytes, backup_bytes) == is_due


def make_restore_point(number, **facts):
    return RestorePointRecord(
        **{"name": f"{number:04}", "position": f"{number:04}", "number": number, "is_base": False} | facts
    )


def kept(points, intervals_since=0):
    obsolete_names = find_obsolete(points, intervals_since)
    return [point for point in points if point.name not in obsolete_names]


def test_retention_keeps_three_points_per_interval_and_their_base_backup():
    series = [make_restore_point(0, is_base=True)]
    for number in range(1, 501):
        series = kept([*series, make_restore_point(number)])
    assert [point.number for point in series] == [0, 320, 384, 448, 480, 488, 496, 498, 499, 500]


def test_retention_expires_idle_servers_restore_points_but_keeps_last_backup():
    series = [
        make_restore_point(0, is_base=True),
        make_restore_point(70),
        make_restore_point(71, is_base=True, is_expired=True),
    ]
    assert kept(series, 100) == series
    assert kept(series, 200) == series[2:]


def test_retention_thins_full_backups_without_log_like_other_restore_points():
    series = [make_restore_point(number, is_base=True) for number in range(11)]
    assert [point.number for point in kept(series)] == [0, 8, 9, 10]


def test_backup_with_erased_data_and_its_points_expire_after_next_good_backup():
    old = [make_restore_point(0, is_base=True, is_expired=True), make_restore_point(64)]
    new = make_restore_point(100, is_base=True)
    assert kept(old) == old
    assert kept([*old, replace(new, has_failed=True)])[:2] == old
    assert kept([*old, new]) == [new]


def test_retention_keeps_only_last_failed_attempt_and_running_attempt():
    failed, failed_again, running = (
        replace(make_restore_point(n, is_base=True, has_failed=n < 3), number=None) for n in (1, 2, 3)
    )
    assert kept([failed, failed_again, running]) == [failed_again, running]


def test_backup_attempts_interrupted_by_crashes_do_not_pile_up():
    good = make_restore_point(0, is_base=True)
    interrupted = [replace(make_restore_point(n, is_base=True), number=None) for n in range(1, 60)]
    assert kept([good, *interrupted]) == [good, *interrupted[-3:]]
