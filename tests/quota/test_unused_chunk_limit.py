"""Test that an account can't fill the nodes by repeatedly uploading and deleting. Uses in-memory nodes."""

from __future__ import annotations

import asyncio

import pytest

from cloudgrpc.core.replication.pool import compute_unused_limit_bytes
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.gateway.meta.files import changes
from support.metadata.meta_database import HOUR, upload_request
from support.metadata.transfers import Gateway, reader, split_into_pieces, three_nodes

pytestmark = pytest.mark.quick

QUOTA_BYTES = 2 * CHUNK_BYTES


def test_upload_frees_deleted_chunks_over_limit(database):
    person = database.enroll(QUOTA_BYTES)
    gateway = Gateway(database, three_nodes(database))
    limit_bytes = compute_unused_limit_bytes(QUOTA_BYTES)
    for _ in range(limit_bytes // CHUNK_BYTES + 4):
        database.run(changes.purge, person, database.put(person, "deleted", CHUNK_BYTES, on=["node1"]))
        database.sweep()
    database.age("chunk", "unreferenced_at", HOUR)

    def unused_bytes():
        copies = "chunk JOIN copy USING (chunk_id) WHERE unreferenced_at IS NOT NULL AND state = 'good'"
        return database.rows(f"SELECT SUM(length) FROM {copies}")[0][0]

    async def upload_twice():
        for name in ("first", "second"):
            await gateway.uploads.upload(
                upload_request(person, name, CHUNK_BYTES), reader(split_into_pieces(bytes(CHUNK_BYTES)))
            )

    assert unused_bytes() > limit_bytes
    asyncio.run(upload_twice())
    assert limit_bytes - 2 * CHUNK_BYTES < unused_bytes() <= limit_bytes
