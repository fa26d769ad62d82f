"""Check that tests are deterministic: they use seeded random data, and only they can move the program's clock."""

from __future__ import annotations

import asyncio
import importlib
import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

from support.clients.admin_cli import admin, admin_json
from support.moved_clock import MovedClock
from support.settings import CALM

DAY_S = 86_400


def test_a_sleep_ends_when_the_clock_passes_its_end_and_not_before(clock):
    async def main():
        short, long = asyncio.create_task(asyncio.sleep(3600)), asyncio.create_task(asyncio.sleep(7200))
        await asyncio.sleep(0)
        clock.advance(3601)
        await short
        return long.done()

    assert not asyncio.run(main())


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_the_trash_of_a_running_cluster_expires_when_its_clock_passes_a_month(make_cluster, request, engine):
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=2, database=database, movable=True, **CALM)
    alice = cluster.enroll("alice@example.org")
    alice.delete(alice.upload("trashed", b"").file_id)
    trash = "SELECT name FROM entry WHERE trashed_at IS NOT NULL"
    assert cluster.rows(trash)

    cluster.pass_time(31 * DAY_S)
    cluster.run_round("old trash", "purged trash")
    assert not cluster.rows(trash)
    assert admin_json(cluster, "clock")["confirmed"]


def test_advance_returns_after_the_work_that_became_due(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **CALM)
    cluster.enroll("alice@example.org")
    admin(cluster, "site", "announce", "--en", "Closed on Sunday", "--yes")
    cluster.advance(CALM["upkeep_round_s"])
    assert cluster.rows("SELECT subject FROM job") == []
    assert "Closed on Sunday" in cluster.gateway.said


def test_property_tests_draw_the_same_examples_whichever_modules_are_loaded(is_soak, tmp_path, monkeypatch):
    def draws():
        @given(words=st.text(), number=st.integers())
        def draw(*, words, number):
            drawn.append((words, number))

        drawn = []
        draw()
        return drawn

    first = draws()
    (tmp_path / "loaded_later.py").write_text(f"CONSTANTS = {[f'word{n}' for n in range(50)]}")
    monkeypatch.syspath_prepend(tmp_path)
    importlib.import_module("loaded_later")
    assert (draws() == first) != is_soak


def test_the_real_program_ignores_the_file_that_moves_the_clocks_of_tests(make_cluster):
    cluster = make_cluster(nodes=2, start=False, **CALM)
    MovedClock(cluster.logs).advance(DAY_S)
    cluster.start().enroll("alice@example.org")
    assert cluster.rows("SELECT created_at FROM account")[0][0] <= time.time() * 1e6
