"""Tests for the record of a gateway's traffic over the last 24 hours."""

from __future__ import annotations

import pytest

from cloudgrpc.gateway.actions.monitoring.traffic import TrafficLog

pytestmark = pytest.mark.quick

NOON_S = 1_800_014_400


def test_traffic_is_summed_per_half_hour_survives_restart_and_expires_after_a_day(tmp_path):
    traffic = TrafficLog(tmp_path)
    for after_s in (0, 1799, 3600):
        traffic.add(NOON_S + after_s, 5, 1)
    traffic.save()
    reloaded = TrafficLog(tmp_path)
    assert list(reloaded.day(NOON_S + 3600).values()) == [(0, 0)] * 45 + [(10, 2), (0, 0), (5, 1)]
    assert sum(up for up, _ in reloaded.day(NOON_S + 86400).values()) == 5


def test_corrupt_or_unwritable_traffic_file_is_ignored(tmp_path):
    (tmp_path / "traffic.json").write_bytes(b'{"1\xff')
    for traffic in (TrafficLog(tmp_path), TrafficLog(tmp_path / "missing")):
        traffic.add(NOON_S, 5, 1)
        traffic.save()
        assert traffic.day(NOON_S)[NOON_S] == (5, 1)


def test_gateways_sharing_folder_sum_traffic_without_double_counting(tmp_path):
    first, second = TrafficLog(tmp_path), TrafficLog(tmp_path, 2)
    for _ in range(2):
        for traffic, up_bytes in ((first, 1), (second, 10)):
            traffic.add(1800, up_bytes, 0)
            traffic.save()
    assert first.day(1800)[1800] == second.day(1800)[1800] == (22, 0)
