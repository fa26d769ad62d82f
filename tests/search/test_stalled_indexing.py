"""Test that files which can't be read yet don't hold up the others, and are read once they can be."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from cloudgrpc.common.system import clock
from cloudgrpc.core.search.readable_files import MAX_LETTERS
from cloudgrpc.gateway.actions.search import indexing
from cloudgrpc.gateway.decoder import process
from cloudgrpc.gateway.decoder.messages import TextRequest
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.search import index_rows, indexing_jobs, sweep

HOUR_S = 3600
HOUR_US = HOUR_S * 1_000_000


@pytest.fixture
def nodes():
    """The node registry, in which "pool" is on the server's own disk."""

    async def view():
        return {"pool": None}

    return SimpleNamespace(view=view, stores_on_disk={"pool": True})


@pytest.fixture
def run_sweeps(database, nodes):
    """A function that runs the indexer once, and returns the names of the files that are due to be read."""

    async def is_paused():
        return False

    database.run(index_rows.enable)
    indexer = indexing.SearchIndexer(database.database, nodes, is_on=True, is_local=lambda _: True, is_paused=is_paused)

    def run():
        asyncio.run(indexer.run_once())
        return list_due(database)

    return run


def list_due(database):
    jobs = "job JOIN version USING (version_id) JOIN entry USING (entry_id)"
    query = f"SELECT name, subject FROM {jobs} WHERE job.kind = 'indexing' AND job.due_at = job.created_at"
    return dict(database.rows(query))


def test_existing_file_is_read_once_repair_has_copied_it_to_own_disk(database, alice, run_sweeps, monkeypatch):
    database.put(alice, "lesson.txt", 10)
    database.age("version", "created_at", HOUR_US)
    database.sql("UPDATE copy SET state = 'bad'")
    assert not run_sweeps()

    database.sql("UPDATE copy SET state = 'good'")
    later_s = clock.monotonic() + HOUR_S
    monkeypatch.setattr(indexing, "clock", SimpleNamespace(monotonic=lambda: later_s))
    assert list(run_sweeps()) == ["lesson.txt"]


def test_photo_is_queued_once_its_preview_is_ready(database, alice, run_sweeps):
    database.put(alice, "receipt.jpg", 10)
    assert not run_sweeps()
    database.sql("UPDATE media SET state = 'ready'")
    database.sql("DELETE FROM job WHERE kind = 'preview'")
    assert list(run_sweeps()) == ["receipt.jpg"]


def test_files_on_offline_node_do_not_hold_up_older_files(database, alice, run_sweeps, monkeypatch):
    monkeypatch.setattr(indexing, "FILES_PER_SWEEP", 2)
    for name in ("old.txt", "offline 1.txt", "offline 2.txt"):
        database.age("version", "created_at", HOUR_US)
        database.put(alice, name, 10)
    due = run_sweeps()
    assert sorted(due) == ["offline 1.txt", "offline 2.txt"]
    for version_id in due.values():
        database.run(queue.postpone, database.run(indexing_jobs.claim, version_id).attempt, HOUR_US)
    assert list(run_sweeps()) == ["old.txt"]


def test_drive_whose_sweep_fails_does_not_hold_up_other_drives(database, alice, bob, run_sweeps, monkeypatch):
    for person in (alice, bob):
        database.put(person, "lesson.txt", 10)
    real_sweep = sweep.sweep
    owner_ids = []

    def fail_first(owner_id, limit):
        owner_ids.append(owner_id)
        if owner_id == owner_ids[0]:
            raise RuntimeError("damaged drive")
        return real_sweep(owner_id, limit)

    monkeypatch.setattr(sweep, "sweep", fail_first)
    with pytest.raises(RuntimeError, match="damaged drive"):
        run_sweeps()
    assert list(list_due(database)) == ["lesson.txt"]


@pytest.mark.slow
def test_document_that_arrives_slowly_is_read_instead_of_downloaded_again(monkeypatch):
    monkeypatch.setattr(process, "SEND_TIMEOUT_S", 0)
    content = b"rent ".ljust(400_000)

    async def arrive():
        await asyncio.sleep(len(content) / process.MIN_SEND_BYTES_S + 0.1)
        yield content

    async def read():
        decoder = process.Decoder()
        try:
            return await decoder.read_text(TextRequest(len(content), MAX_LETTERS), arrive())
        finally:
            await decoder.close()

    assert asyncio.run(read()).text == "rent"
