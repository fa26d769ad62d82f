"""Tests that photos' sidecar files don't count towards an archive's entry limit."""

from __future__ import annotations

import asyncio

import pytest

from cloudgrpc.errors import ArchiveTooLarge
from cloudgrpc.gateway.actions.transfers import archiving
from cloudgrpc.gateway.actions.transfers.budget import MemoryBudget
from cloudgrpc.gateway.meta.transfers import archive_listing

pytestmark = pytest.mark.quick


def test_archive_entry_limit_ignores_only_sidecar_files(database, alice, monkeypatch, tmp_path):
    monkeypatch.setattr(archive_listing, "MAX_ENTRIES", 3)
    folder_id = database.mkdir(alice, "Photos")
    for name in ("a.jpg", "a.jpg.json", "b.jpg", "b.xmp"):
        database.put(alice, name, 1, parent_id=folder_id)
    archives = archiving.ArchiveSource(database.database, MemoryBudget(0), tmp_path)
    assert [entry.name for entry in asyncio.run(archives.select(alice, [folder_id]))] == ["Photos"]

    database.put(alice, "package.json", 1, parent_id=folder_id)
    with pytest.raises(ArchiveTooLarge):
        asyncio.run(archives.select(alice, [folder_id]))
