"""Set a MIME type, based on the file name, for versions that were stored without one."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE, guess_type
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.files.models import Entry, Version

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import AccessibleEntry

BATCH_ROWS = 500


def fill_from_name(file: AccessibleEntry) -> None:
    """Set the MIME type of a file uploaded under a temporary name from its final name, as previews need it."""
    is_unknown = (Version.version_id == file.version_id) & (Version.mime_type == UNKNOWN_TYPE)
    Version.update(mime_type=guess_type(file.name)).where(is_unknown).execute()


def fill() -> None:
    """Replace the UNKNOWN_TYPE that earlier releases stored with the MIME type for the file name, in batches."""
    untyped = (
        Version.select(Version.version_id, Entry.name)
        .join(Entry, on=(Entry.entry_id == Version.entry))
        .where(Version.mime_type == UNKNOWN_TYPE)
        .order_by(Version.version_id)
        .limit(BATCH_ROWS)
    )
    after = ""
    while batch := rows(untyped.where(Version.version_id > after)):
        by_type = defaultdict(list)
        for version_id, name in batch:
            by_type[guess_type(name)].append(version_id)
        by_type.pop(UNKNOWN_TYPE, None)
        for mime_type, version_ids in by_type.items():
            Version.update(mime_type=mime_type).where(Version.version_id.in_(version_ids)).execute()
        after = batch[-1][0]
