"""Tests for the record of a gateway's traffic over the last 24 hours."""

from __future__ import annotations

import pytest

from cloudgrpc.actions.monitoring.traffic import Traffic

pytestmark = pytest.mark.quick

NOON_S = 1_800_014_400


def test_traffic_adds_up_by_half_hours_outlives_a_restart_and_ends_after_a_day(tmp_path):
    traffic = Traffic(tmp_path)
    for after_s in (0, 1799, 3600):
        traffic.add(NOON_S + after_s, 5, 1)
    traffic.save()
    again = Traffic(tmp_path)
    assert list(again.day(NOON_S + 3600).values()) == [(0, 0)] * 45 + [(10, 2), (0, 0), (5, 1)]
    assert sum(up for up, _ in again.day(NOON_S + 86400).values()) == 5


def test_a_damaged_or_unwritable_record_stops_nothing(tmp_path):
    (tmp_path / "traffic.json").write_bytes(b'{"1\xff')
    for traffic in (Traffic(tmp_path), Traffic(tmp_path / "missing")):
        traffic.add(NOON_S, 5, 1)
        traffic.save()
        assert traffic.day(NOON_S)[NOON_S] == (5, 1)


def test_gateways_of_one_folder_show_their_sum_and_count_no_byte_twice(tmp_path):
    first, second = Traffic(tmp_path), Traffic(tmp_path, 2)
    for _ in range(2):
        for traffic, up_bytes in ((first, 1), (second, 10)):
            traffic.add(1800, up_bytes, 0)
            traffic.save()
    assert first.day(1800)[1800] == second.day(1800)[1800] == (22, 0)
