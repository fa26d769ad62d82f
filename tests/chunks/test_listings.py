"""Test that a node scans each subfolder only once while paging, and never returns a stale listing."""

from __future__ import annotations

import asyncio
import os
from contextlib import closing
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.common.chunks.base import LAST_ID
from support.servers.chunk_stores import open_disk, random_chunk

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.node.stores.disk import DiskStore

pytestmark = pytest.mark.quick

IDS = [f"00{number:030x}" for number in range(0, 60, 2)]
NEW_ID = f"00{11:030x}"


@pytest.fixture
def store(tmp_path: Path) -> Iterator[DiskStore]:
    with closing(open_disk(tmp_path / "node")) as opened:
        for chunk_id in IDS:
            (opened.path / "00" / chunk_id).touch()
        yield opened


def list_page(store: DiskStore, after: str, limit: int = 4) -> list[str]:
    return asyncio.run(store.page(after, limit))


def test_paging_scans_each_subfolder_once(store: DiskStore, monkeypatch: pytest.MonkeyPatch) -> None:
    scanned: list[str] = []
    scandir = os.scandir

    def counting(path: str) -> Any:
        scanned.append(path[-2:])
        return scandir(path)

    monkeypatch.setattr(os, "scandir", counting)
    listed = list_page(store, "")
    while len(listed) < len(IDS):
        assert list_page(store, LAST_ID, 1) == []  # probes continue between pages
        listed += list_page(store, listed[-1])
    assert listed == IDS
    assert scanned.count("00") == 1


def test_chunk_stored_between_pages_is_listed_even_if_folder_mtime_is_same(store: DiskStore) -> None:
    os.utime(store.path / "00", ns=(1, 1))
    assert list_page(store, "") == IDS[:4]
    asyncio.run(store.put(replace(random_chunk(), chunk_id=NEW_ID)))
    os.utime(store.path / "00", ns=(1, 1))
    assert NEW_ID in list_page(store, IDS[3])


def test_file_deleted_externally_between_pages_is_not_listed(store: DiskStore) -> None:
    os.utime(store.path / "00", ns=(1, 1))
    list_page(store, "")
    (store.path / "00" / IDS[4]).unlink()
    assert list_page(store, IDS[3]) == IDS[5:9]
