"""Run OCR on the queued scans, one page at a time, while no previews or documents are waiting."""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.jobs import OCR
from cloudgrpc.core.search.readable_files import MAX_LETTERS, Gap
from cloudgrpc.core.search.row_limits import add_page
from cloudgrpc.errors import DecoderUnavailable
from cloudgrpc.gateway.actions.jobs import PostponementLog
from cloudgrpc.gateway.decoder import programs
from cloudgrpc.gateway.decoder.messages import ScanRequest
from cloudgrpc.gateway.decoder.process import READ_TEXT_TIMEOUT_S, Decoder, iter_pieces
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.search import index_state, scan_jobs

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.gateway.actions.jobs import Jobs
    from cloudgrpc.gateway.actions.photos.decoding_policy import DecodingPolicy
    from cloudgrpc.gateway.actions.search.fetching import IndexFetcher
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.search.scan_jobs import ClaimedPage

log = logging.getLogger(__name__)

# The polling interval while no page can be read.
POLL_INTERVAL_S = 10.0


class ScanReader:
    """Accounts take turns, a file each. `should_wait` returns whether more urgent work is waiting."""

    def __init__(
        self,
        database: Database,
        fetcher: IndexFetcher,
        jobs: Jobs,
        site: SiteSettings,
        *,
        policy: DecodingPolicy,
        should_wait: Callable[[], Awaitable[bool]],
    ) -> None:
        self._db = database
        self._fetcher = fetcher
        self._jobs = jobs
        self._policy = policy
        self._site = site
        self._should_wait = should_wait
        self._decoder = Decoder(is_for_ocr=True)
        self._has_ocr = False
        # The current or last file. Its content is kept until its last page, so that it's only downloaded once.
        self._job = queue.DueJob("", "")
        self._content = bytearray()
        self._postponements = PostponementLog("reading scans for content search")

    async def read_page(self) -> bool:
        """Read the next page. Return False if there's nothing to do now. Raises: DecoderUnavailable."""
        job = self._job if self._content else await self._db.read(queue.find_next_due, OCR, self._job.account_id)
        if job is None or not await self._check_tesseract() or await self._should_wait():
            return False
        self._job = job
        has_budget = await self._db.read(scan_jobs.needs_budget, self._site)
        page = await self._db.run(scan_jobs.claim, job.account_id, job.subject, has_budget=has_budget)
        if page is None or not await self._attempt(page):
            self._content = bytearray()
        await self._fetcher.rest()
        return True

    async def close(self) -> None:
        await self._decoder.close()

    async def _check_tesseract(self) -> bool:
        """Return whether tesseract is installed. Raises: DecoderUnavailable if it can't even read a blank page."""
        if self._has_ocr:
            return True
        tesseract = await asyncio.to_thread(programs.find_tesseract)
        is_installed = tesseract is not None and not tesseract.missing_languages
        works = is_installed and await self._decoder.can_read_scans()
        state = await self._db.read(index_state.get_state)
        if state and state.has_ocr != works:
            await self._db.run(index_state.set_has_ocr, has_ocr=works)
        if is_installed and not works:
            raise DecoderUnavailable(reason="tesseract is installed, but it failed to read a test page")
        self._has_ocr = works
        return works

    async def _attempt(self, page: ClaimedPage) -> bool:
        """Read a page, and return whether to continue with the same file."""
        check = None if self._content else partial(self._fetcher.check, page.job)
        with self._postponements.catching():
            async with self._jobs.running(page.job.attempt, check=check, counts_faults=False):
                return await self._read(page)
        return False

    async def _read(self, page: ClaimedPage) -> bool:
        file = page.job.file
        if not await self._policy.allows(file.version_id):
            return await self._store(page, "", "unreadable")
        self._content = self._content or await self._fetcher.read(page.job)
        deadline_s = clock.monotonic() + READ_TEXT_TIMEOUT_S
        page_text = await self._recognise(self._content, page.number)
        gap: Gap = ""
        if page_text is None:
            if clock.monotonic() >= deadline_s:
                # A slow page would have reached its CPU limit first.
                raise DecoderUnavailable(reason="the machine is too busy for OCR")
            # Only skip the page if it's at fault. A broken tesseract would otherwise use up every waiting scan.
            self._has_ocr = False
            if not await self._check_tesseract():
                raise DecoderUnavailable(reason="tesseract is no longer installed")
            # Each retry downloads the file again, so a file that has already lost a page gets no more of them.
            if page.gap != "unreadable" and not OCR.is_exhausted(page.job.attempt.faults + 1):
                await self._jobs.record_crash(page.job.attempt)
                return False
            log.warning("OCR failed on page %d of version %s", page.number, file.version_id)
            gap = "unreadable"
        return await self._store(page, page_text or "", gap)

    async def _store(self, page: ClaimedPage, text: str, gap: Gap) -> bool:
        rows = await asyncio.to_thread(add_page, page.job.text, page.number, text, page.job.file.size_bytes, gap)
        return await self._db.run(scan_jobs.finish, page, *rows)

    async def _recognise(self, content: bytearray, page: int) -> str | None:
        document = await self._decoder.read_text(ScanRequest(len(content), MAX_LETTERS, page), iter_pieces(content))
        return document.text if document else None
