"""Test that the change log stays short, and that older restore points are kept without retaining erased data."""

from __future__ import annotations

from dataclasses import dataclass, replace

import pytest

from cloudgrpc.core.database.change_log import MAX_SEGMENTS, has_outgrown, paths_from, replaces, to_merge
from cloudgrpc.core.database.retention import Moment, obsolete

pytestmark = pytest.mark.quick


@dataclass
class Segment:
    start: str
    end: str
    size_bytes: int = 1


def test_the_way_through_the_log_takes_a_merged_segment_and_stops_at_a_gap():
    first, second, merged, fork, after_gap = (Segment(*ends) for ends in ("ab", "bd", "ad", "bc", "ef"))
    paths = paths_from("a", [first, second, fork, after_gap, merged])
    assert paths == {"a": [], "b": [first], "c": [first, fork], "d": [merged]}
    assert [replaces(merged, other) for other in (first, second, merged, after_gap)] == [True, True, False, False]


def test_a_busy_day_leaves_few_segments_and_rewrites_each_byte_only_a_few_times():
    runs, rewritten_bytes, count = [], 0, 24 * 720
    for number in range(count):
        if number % 720 == 0:
            runs.append([])
        runs[-1].append(Segment(f"{number:06}", f"{number + 1:06}"))
        if chosen := to_merge(runs):
            run = next(run for run in runs if run[-1] is chosen[-1])
            run[-len(chosen) :] = [Segment(chosen[0].start, chosen[-1].end, sum(one.size_bytes for one in chosen))]
            rewritten_bytes += run[-1].size_bytes
        if len(runs) > 6:
            runs[:2] = [runs[0] + runs[1]]
        assert sum(map(len, runs)) <= MAX_SEGMENTS
    assert f"{count:06}" in paths_from("000000", [one for run in runs for one in run])
    assert rewritten_bytes < 5 * count


def test_a_long_log_merges_two_segments_if_no_run_has_more():
    singles = [[Segment("a", "b")]] * (MAX_SEGMENTS + 1)
    pair = [Segment("b", "c"), Segment("c", "d")]
    assert not to_merge(singles)
    assert to_merge([*singles, pair]) == pair


@pytest.mark.parametrize(
    ("log_bytes", "backup_bytes", "is_due"), [(50_000, 5_000, False), (10**8, 10**9, False), (10**9, 10**9, True)]
)
def test_a_whole_backup_is_due_when_the_log_is_as_large_as_the_last_one(log_bytes, backup_bytes, is_due):
    assert has_outgrown(log_bytes, backup_bytes) == is_due


def moment(number, **facts):
    return Moment(**{"name": f"{number:04}", "position": f"{number:04}", "number": number, "is_base": False} | facts)


def kept(moments, intervals_since=0):
    gone = obsolete(moments, intervals_since)
    return [one for one in moments if one.name not in gone]


def test_a_busy_drive_keeps_three_hours_three_of_the_day_three_of_the_week_and_their_backup():
    series = [moment(0, is_base=True)]
    for number in range(1, 501):
        series = kept([*series, moment(number)])
    assert [one.number for one in series] == [0, 320, 384, 448, 480, 488, 496, 498, 499, 500]


def test_the_moments_of_an_unchanged_drive_age_but_its_last_backup_stays():
    series = [moment(0, is_base=True), moment(70), moment(71, is_base=True, is_expired=True)]
    assert kept(series, 100) == series
    assert kept(series, 200) == series[2:]


def test_whole_backups_without_a_log_are_thinned_like_other_moments():
    series = [moment(number, is_base=True) for number in range(11)]
    assert [one.number for one in kept(series)] == [0, 8, 9, 10]


def test_a_backup_with_erased_data_goes_with_its_moments_once_a_good_one_follows():
    old = [moment(0, is_base=True, is_expired=True), moment(64)]
    new = moment(100, is_base=True)
    assert kept(old) == old
    assert kept([*old, replace(new, has_failed=True)])[:2] == old
    assert kept([*old, new]) == [new]


def test_only_the_last_failed_attempt_and_a_running_one_stay():
    failed, failed_again, running = (replace(moment(n, is_base=True, has_failed=n < 3), number=None) for n in (1, 2, 3))
    assert kept([failed, failed_again, running]) == [failed_again, running]


def test_attempts_that_crashes_have_interrupted_do_not_pile_up():
    good = moment(0, is_base=True)
    interrupted = [replace(moment(n, is_base=True), number=None) for n in range(1, 60)]
    assert kept([good, *interrupted]) == [good, *interrupted[-3:]]
