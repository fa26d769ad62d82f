"""Tests for which chunks the gateway's cache must evict."""

from __future__ import annotations

import pytest

from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.replication import orphans
from support.metadata.meta_database import HOUR

pytestmark = pytest.mark.quick


def test_the_cache_keeps_the_chunks_of_a_running_upload_and_drops_unknown_ones(database, alice):
    uploading, unknown = database.send(database.begin(alice, "film.mp4", 20), 0, 10), new_id()
    assert database.read(orphans.forgotten, [uploading, unknown], HOUR) == {unknown}


def test_the_cache_drops_a_deleted_files_chunk_only_after_its_grace_period(database, alice):
    old = database.orphan(alice)
    database.age("chunk", "unreferenced_at", 2 * HOUR)
    kept = [database.orphan(alice), *database.chunks_of(database.put(alice, "film.mp4", 10))]
    assert database.run(orphans.forgotten, [old, *kept], HOUR) == {old}
