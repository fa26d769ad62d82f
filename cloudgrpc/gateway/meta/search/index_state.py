"""Turn the search index on and off, and record what may be downloaded to build it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.jobs import SEARCH_KIND_NAMES
from cloudgrpc.core.search.readable_files import READER_VERSION
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.models import limit_condition
from cloudgrpc.gateway.meta.search import index_rows
from cloudgrpc.gateway.meta.search.models import SearchIndex, SearchKey, SearchLocalNode, SearchRow

if TYPE_CHECKING:
    from collections.abc import Collection

    from peewee import ModelSelect


@dataclass(frozen=True)
class IndexState:
    """See `SearchIndex` for the fields."""

    created_at: int
    reader_version: int
    may_download: bool
    waiting_bytes: int
    has_ocr: bool


@prepared.row(IndexState)
def get_state() -> ModelSelect[SearchIndex]:
    """Return the index's state, or None if content search is off."""
    return SearchIndex.select(
        SearchIndex.created_at,
        SearchIndex.reader_version,
        SearchIndex.may_download,
        SearchIndex.waiting_bytes,
        SearchIndex.has_ocr,
    )


def apply_setting(*, is_on: bool) -> None:
    """Turn content search on or off. This writes nothing if the index is already in that state."""
    state = get_state()
    if state is None:
        if is_on:
            index_rows.enable()
    elif not is_on:
        SearchIndex.delete().execute()
    elif state.reader_version < READER_VERSION:
        restart()


def restart() -> None:
    """Treat all stored content as existing, before many files are read again. The admin must agree to downloads."""
    SearchIndex.update(created_at=now(), reader_version=READER_VERSION, may_download=False, waiting_bytes=0).execute()


def allow_downloads(operator: str) -> None:
    """Let existing files be downloaded from remote nodes and object stores. Does nothing if search is off."""
    if SearchIndex.update(may_download=True, waiting_bytes=0).where(~SearchIndex.may_download).execute():
        events.record(kinds.SearchDownloadsStarted(), operator=operator)


def record_waiting(waiting_bytes: int) -> bool:
    """Record how much is waiting for the admin. Return True, and record an event, if nothing was waiting before."""
    state = get_state()
    if state is None or state.may_download:
        return False
    SearchIndex.update(waiting_bytes=waiting_bytes).execute()
    is_news = waiting_bytes > 0 and not state.waiting_bytes
    if is_news:
        events.record(kinds.SearchDownloadsWaiting(bytes=waiting_bytes), by="")
    return is_news


def set_has_ocr(*, has_ocr: bool) -> None:
    SearchIndex.update(has_ocr=has_ocr).execute()


@prepared.rows(str)
def list_local_nodes() -> ModelSelect[SearchLocalNode]:
    return SearchLocalNode.select(SearchLocalNode.node_id)


def set_local_nodes(node_ids: Collection[str]) -> None:
    SearchLocalNode.delete().execute()
    for node_id in node_ids:
        SearchLocalNode.insert(node_id=node_id).on_conflict_ignore().execute()


def has_leftovers() -> bool:
    """Return whether anything is left of an index that has been turned off."""
    return _has_jobs() or _has_keys()


def delete_leftovers() -> None:
    """Run one step of deleting an index that has been turned off.

    The rows go first, so that the remaining ones have their keys and OCR jobs if content search is turned on again.
    """
    version_ids = SearchRow.select(SearchRow.version).limit(index_rows.VERSIONS_PER_DELETION)
    if index_rows.is_enabled() or SearchRow.delete().where(SearchRow.version.in_(version_ids)).execute():
        return
    if not Job.delete().where(limit_condition(Job, Job.kind.in_(SEARCH_KIND_NAMES))).execute():
        SearchKey.delete().where(limit_condition(SearchKey, SearchKey.wrapped_key != "")).execute()


@prepared.exists
def _has_jobs() -> ModelSelect[Job]:
    return Job.select(Job.subject).where(Job.kind.in_(SEARCH_KIND_NAMES)).limit(1)


@prepared.exists
def _has_keys() -> ModelSelect[SearchKey]:
    return SearchKey.select(SearchKey.account).limit(1)
