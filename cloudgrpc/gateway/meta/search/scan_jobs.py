"""Claim the pages that are waiting for OCR, within any daily budget, and record their words.

A file has one job, and each attempt reads one page, so a restart loses at most that page.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from peewee import SQL, Case, ModelSelect, fn

from cloudgrpc.core.accounts.rate_limit import RateLimit, per_day
from cloudgrpc.core.accounts.site import OPEN, SiteSettings
from cloudgrpc.core.jobs import MAX_DELAY_US, OCR
from cloudgrpc.core.search.readable_files import SCANNED_PAGES_PER_DAY, Gap
from cloudgrpc.errors import DataLost
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import rate_limits, site
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.models import limit_condition
from cloudgrpc.gateway.meta.search import index_rows, index_state, sweep
from cloudgrpc.gateway.meta.search.indexing_jobs import ClaimedIndexingJob
from cloudgrpc.gateway.meta.search.models import SearchIndex

# Limits the work that a backlog adds to each search.
MAX_LISTED_SCANS = 10_000


@dataclass(frozen=True)
class ClaimedPage:
    job: ClaimedIndexingJob
    # Counted from 1, or 0 for a photo.
    number: int
    gap: Gap
    has_budget: bool


def needs_budget(configured: SiteSettings) -> bool:
    """Return whether accounts may belong to strangers, who could otherwise keep the server busy for ever."""
    current = site.get_current(configured)
    return current.sells or current.join == OPEN


def claim(owner_id: str, version_id: str, *, has_budget: bool = True) -> ClaimedPage | None:
    """Start an attempt at a file's next page. Return None if it has to wait, or no longer needs OCR."""
    tree.lock([owner_id])
    rows = index_rows.load(version_id) if index_rows.is_enabled() else None
    if rows is None or not rows.scanned_pages:
        queue.remove(OCR, version_id)
        return None
    file = sweep.find_scan(owner_id, version_id)
    if file and file.source_id and index_rows.copy(file.source_id, version_id):
        queue.remove(OCR, version_id)
        return None
    # A file only starts if all of its pages fit, because it would have to be downloaded again for the rest.
    budget = replace(_get_budget(owner_id), cost=len(rows.scanned_pages))
    if has_budget and (wait_us := rate_limits.get_wait_us([budget])):
        _postpone_due_jobs(owner_id, wait_us)
        return None

    def give_up() -> None:
        index_rows.save(version_id, rows._replace(scanned_pages=[], gap="unreadable"))

    attempt = queue.claim(OCR, version_id, on_give_up=give_up)
    if attempt is None:
        return None
    if file is None or not tree.is_retained(file.entry_id) or not (file.may_download or file.is_local):
        # Keep the job for as long as the rows, because the file may come back and nothing else would queue it.
        queue.postpone(attempt, MAX_DELAY_US)
        return None
    job = ClaimedIndexingJob(owner_id, file, frozenset(index_state.list_local_nodes()), attempt, rows.text)
    return ClaimedPage(job, rows.scanned_pages[0], rows.gap, has_budget)


def finish(page: ClaimedPage, words: bytes, text: bytes, gap: Gap = "") -> bool:
    """Store the file's words including this page's, and return whether more pages are waiting."""
    owner_id = page.job.owner_id
    version_id = page.job.file.version_id
    tree.lock([owner_id])
    if page.has_budget:
        rate_limits.take([_get_budget(owner_id)])
    rows = index_rows.load(version_id)
    is_unchanged = rows and rows.scanned_pages[:1] == [page.number] and rows.text == page.job.text
    if rows is None or not is_unchanged or not sweep.find_scan(owner_id, version_id):
        # The file has changed meanwhile. The next claim decides what becomes of the job.
        queue.postpone(page.job.attempt, delay_us=0)
        return False
    later_pages = rows.scanned_pages[1:]
    queue.remove(OCR, version_id)
    index_rows.save(version_id, rows._replace(words=words, text=text, scanned_pages=later_pages, gap=gap or rows.gap))
    return bool(later_pages)


def list_unread(owner_id: str) -> set[str]:
    """Return the newest versions that OCR has yet to read. Without tesseract there are none."""
    return set(_list_unread(owner_id))


def _get_budget(owner_id: str) -> RateLimit:
    return per_day(f"scanned pages of {owner_id}", SCANNED_PAGES_PER_DAY)


def _postpone_due_jobs(owner_id: str, wait_us: int) -> None:
    """Postpone each job by its age, up to a day.

    A backlog is then read in one go each day, which lets the disks rest, and new scans get the budget in between.
    """
    moment = now()
    age_us = moment - Job.created_at
    delay_us = Case(None, [(age_us < wait_us, wait_us), (age_us < MAX_DELAY_US, age_us)], MAX_DELAY_US)
    is_due = (Job.kind == OCR.name) & (Job.account_id == owner_id) & (Job.due_at <= moment)
    Job.update(due_at=delay_us + moment, lease_id=None).where(limit_condition(Job, is_due)).execute()


@prepared.rows(str)
def _list_unread(owner_id: str) -> ModelSelect[Job]:
    has_ocr = fn.EXISTS(SearchIndex.select(SQL("1")).where(SearchIndex.has_ocr))
    query = Job.select(Job.subject).where(has_ocr, Job.kind == OCR.name, Job.account_id == owner_id)
    query = query.where(Job.given_up_at.is_null(), Job.reason != DataLost.code)
    return query.order_by(Job.priority).limit(MAX_LISTED_SCANS)
