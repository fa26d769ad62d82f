"""Which WebDAV uploads wait in memory for a group commit, and which are streamed."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from cloudgrpc import config
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
from cloudgrpc.gateway.actions.transfers.path_writer import IncomingFile, PathWriter
from cloudgrpc.gateway.actions.webdav.path_uploads import PathUploads
from cloudgrpc.gateway.meta.transfers.path_writes import FileDetails
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from support.metadata.transfers import reader

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


@pytest.mark.parametrize(
    ("size_bytes", "condition", "is_grouped"),
    [
        (256 << 10, "", True),
        ((256 << 10) + 1, "", False),
        (150_000, "memory is short", False),
        (4000, "memory is short", True),
        (150_000, "Android", False),
    ],
)
def test_grouped_file_counts_against_memory_budget(database, alice, tmp_path, size_bytes, condition, is_grouped):
    budget = MemoryBudget(0)
    others_bytes = budget.arriving.capacity if condition == "memory is short" else 0
    budget.arriving.count(others_bytes, "bob")

    async def upload_in_group(_file):
        return budget.arriving.taken - others_bytes

    async def do_nothing(*_):
        return None

    groups = SimpleNamespace(upload=upload_in_group, wait_for_earlier=do_nothing)
    streams = SimpleNamespace(upload=do_nothing)
    writer = PathWriter(streams, groups, budget, silence_s=60)
    uploads = PathUploads(database.database, writer, settings=config.Drive(), folder=tmp_path)
    file = IncomingFile(size_bytes, reader([memoryview(bytes(size_bytes))]), FileDetails("", FileAttributes()))
    counted_bytes, _ = asyncio.run(uploads.put(DavRequest(alice, ("a",), is_by_android=condition == "Android"), file))
    assert counted_bytes == (size_bytes if is_grouped else None)
    assert budget.arriving.taken == others_bytes
