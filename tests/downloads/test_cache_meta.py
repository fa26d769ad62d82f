"""Tests for which chunks the gateway's cache must evict."""

from __future__ import annotations

import pytest

from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.replication import orphans
from support.metadata.meta_database import HOUR

pytestmark = pytest.mark.quick


def test_cache_keeps_chunks_of_active_upload_and_evicts_unknown_chunks(database, alice):
    uploading, unknown = database.send(database.begin(alice, "film.mp4", 20), 0, 10), new_id()
    assert database.read(orphans.find_unknown_or_expired, [uploading, unknown], HOUR) == {unknown}


def test_cache_evicts_chunk_of_deleted_file_only_after_grace_period(database, alice):
    old = database.orphan(alice)
    database.age("chunk", "unreferenced_at", 2 * HOUR)
    kept = [database.orphan(alice), *database.chunks_of(database.put(alice, "film.mp4", 10))]
    assert database.run(orphans.find_unknown_or_expired, [old, *kept], HOUR) == {old}
