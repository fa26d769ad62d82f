"""Check that tests are deterministic: they use seeded random data, and only they can move the program's clock."""

from __future__ import annotations

import asyncio
import importlib
import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

from support.clients.admin_cli import admin, admin_json
from support.clusters.moved_clock import MovedClock
from support.clusters.settings import IDLE

DAY_S = 86_400


def test_sleep_ends_only_when_clock_passes_its_deadline(clock):
    async def main():
        short, long = asyncio.create_task(asyncio.sleep(3600)), asyncio.create_task(asyncio.sleep(7200))
        await asyncio.sleep(0)
        clock.advance(3601)
        await short
        return long.done()

    assert not asyncio.run(main())


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_trash_expires_when_cluster_clock_advances_a_month(make_cluster, request, engine):
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(nodes=2, database=database, movable=True, **IDLE)
    alice = cluster.enroll("alice@example.org")
    alice.delete(alice.upload("trashed", b"").file_id)
    trash = "SELECT name FROM entry WHERE trashed_at IS NOT NULL"
    assert cluster.rows(trash)

    cluster.pass_time(31 * DAY_S)
    cluster.run_round("old trash", "purged trash")
    assert not cluster.rows(trash)
    assert admin_json(cluster, "clock")["confirmed"]


def test_advance_waits_for_work_that_became_due(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, **IDLE)
    cluster.enroll("alice@example.org")
    admin(cluster, "site", "announce", "--en", "Closed on Sunday", "--yes")
    cluster.advance(IDLE["upkeep_round_s"])
    assert cluster.rows("SELECT subject FROM job") == []
    assert "Closed on Sunday" in cluster.gateway.output


def test_property_test_examples_do_not_depend_on_loaded_modules(is_soak, tmp_path, monkeypatch):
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


def test_real_program_ignores_test_clock_file(make_cluster):
    cluster = make_cluster(nodes=2, start=False, **IDLE)
    MovedClock(cluster.logs).advance(DAY_S)
    cluster.start().enroll("alice@example.org")
    assert cluster.rows("SELECT created_at FROM account")[0][0] <= time.time() * 1e6
