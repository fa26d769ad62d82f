"""Review the rows that an older reader stored, and mark the files that the sweep should queue again.

The rows stay searchable throughout.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.search import rereading
from cloudgrpc.core.search.readable_files import READER_VERSION
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import disable_timeouts
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.search import eligibility, index_rows
from cloudgrpc.gateway.meta.search.models import NOT_READ, WORDS, SearchRow

if TYPE_CHECKING:
    from peewee import ModelSelect


@dataclass(frozen=True)
class OldFile:
    version_id: str
    owner_id: str
    name: str
    size_bytes: int


def list_old_files(after_id: str, limit: int) -> list[OldFile]:
    """Return the next documents that an older reader has read. Nothing has changed for photos."""
    disable_timeouts()
    return _list_old_files(after_id, limit)


def review(file: OldFile) -> None:
    """Mark a file's rows as either outdated or current."""
    tree.lock([file.owner_id])
    rows = index_rows.load(file.version_id)
    if rows is None or rows.gap or rows.reader_version >= READER_VERSION:
        return
    if rereading.is_affected(file.name, file.size_bytes, rows.words, rows.text, rows.reader_version):
        index_rows.save(file.version_id, rows._replace(gap="outdated"))
    else:
        update = SearchRow.update(reader_version=READER_VERSION)
        update.where(SearchRow.version == file.version_id, SearchRow.kind == WORDS).execute()


@prepared.rows(OldFile)
def _list_old_files(after_id: str, limit: int) -> ModelSelect[SearchRow]:
    query = SearchRow.select(Version.version_id, Version.owner_id, Entry.name, Version.size_bytes)
    query = query.join(Version).join(Entry, on=(Entry.entry_id == Version.entry))
    is_old = (SearchRow.reader_version > NOT_READ) & ~eligibility.is_read_by_current_rules()
    query = query.where(SearchRow.version > after_id, SearchRow.kind == WORDS, is_old, ~index_rows.has_gap())
    return query.where(~eligibility.is_photo() | eligibility.is_tiff()).order_by(SearchRow.version).limit(limit)
