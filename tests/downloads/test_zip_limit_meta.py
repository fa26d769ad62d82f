"""Tests that photos' sidecar files don't count towards an archive's entry limit."""

from __future__ import annotations

import asyncio

import pytest

from cloudgrpc.actions.transfers import archiving
from cloudgrpc.errors import ArchiveTooLarge

pytestmark = pytest.mark.quick


def test_an_archive_at_its_limit_still_takes_side_files_but_no_other_file(database, alice, monkeypatch):
    monkeypatch.setattr(archiving, "MAX_ENTRIES", 3)
    folder_id = database.mkdir(alice, "Photos")
    for name in ("a.jpg", "a.jpg.json", "b.jpg", "b.xmp"):
        database.put(alice, name, 1, parent_id=folder_id)
    archives = archiving.Archiving(database.database)
    assert [one.name for one in asyncio.run(archives.select(alice, [folder_id]))] == ["Photos"]

    database.put(alice, "package.json", 1, parent_id=folder_id)
    with pytest.raises(ArchiveTooLarge):
        asyncio.run(archives.select(alice, [folder_id]))
