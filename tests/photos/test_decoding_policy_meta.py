"""Test that jobs queued by a gateway with Landlock don't make one without it decode a visitor's file."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from unittest.mock import AsyncMock, Mock

import pytest

from cloudgrpc.config import Config
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.search.row_limits import build_rows
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.actions.photos.decoding_policy import DecodingPolicy
from cloudgrpc.gateway.actions.photos.video_copies import VideoCopies
from cloudgrpc.gateway.actions.search.scan_reading import ScanReader
from cloudgrpc.gateway.decoder import programs
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files import files
from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.photos import video_copies
from cloudgrpc.gateway.meta.photos.models import Media
from cloudgrpc.gateway.meta.search import index_rows, indexing_jobs, sweep

pytestmark = [pytest.mark.quick, pytest.mark.parametrize("is_from_visitor", [True, False])]

SIZE_BYTES = 1000


class Fetched(BaseException):
    """Stops a job when it starts to fetch the content for the decoder."""


def add_file(database, person, name, is_from_visitor):
    file_id = database.put(person, name, SIZE_BYTES)
    database.run(lambda: Version.update(is_from_visitor=is_from_visitor).execute())
    return database.read(files.find_file, person, file_id).version_id


def is_fetched_by(step):
    async def run():
        with suppress(Fetched):
            assert await step(), "no job was due"
            return False
        return True

    return asyncio.run(run())


def test_visitors_video_gets_no_copy_without_landlock(database, alice, monkeypatch, is_from_visitor):
    version_id = add_file(database, alice, "a.mp4", is_from_visitor)
    database.run(lambda: Media.update(state="ready", duration_ms=1000).execute())
    database.run(lambda: Account.update(quota_bytes=1 << 30).execute())
    database.run(video_copies.request, version_id, video_copies.PLAYED)
    monkeypatch.setattr(programs, "find", lambda _kind: "ffmpeg")
    monkeypatch.setattr(VideoCopies, "_check_resources", AsyncMock())
    copies = VideoCopies(
        Mock(db=database.database),
        Mock(policy=DecodingPolicy(database.database, skips_visitors=True)),
        Jobs(database.database),
        restore_mode=Mock(is_paused=AsyncMock(return_value=False)),
        throttle=Mock(acquire=AsyncMock(side_effect=Fetched)),
        settings=Config().previews,
    )

    assert is_fetched_by(copies.build_worker_steps()[0]) != is_from_visitor
    if is_from_visitor:
        assert database.read(video_copies.get_status, version_id).state == "none"


def test_visitors_scan_is_not_read_without_landlock(database, alice, monkeypatch, is_from_visitor):
    database.run(index_rows.enable)
    database.age("search_index", "created_at", 1_000_000)
    version_id = add_file(database, alice, "a.pdf", is_from_visitor)
    database.run(sweep.add_jobs, alice.account_id, database.read(sweep.sweep, alice.account_id, 10).unread)
    rows = build_rows("", has_pages=True, size_bytes=SIZE_BYTES)
    database.run(indexing_jobs.finish, alice.account_id, version_id, *rows, scanned_pages=[1])
    monkeypatch.setattr(ScanReader, "_check_tesseract", AsyncMock(return_value=True))
    reader = ScanReader(
        database.database,
        AsyncMock(read=AsyncMock(side_effect=Fetched)),
        Jobs(database.database),
        from_config(Config()),
        policy=DecodingPolicy(database.database, skips_visitors=True),
        should_wait=AsyncMock(return_value=False),
    )

    assert is_fetched_by(reader.read_page) != is_from_visitor
    if is_from_visitor:
        assert database.read(index_rows.load, version_id).gap == "unreadable"
