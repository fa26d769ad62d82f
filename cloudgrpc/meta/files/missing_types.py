"""Set a MIME type, based on the file name, for versions that an earlier release stored without one."""

from __future__ import annotations

from collections import defaultdict

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE, guess_type
from cloudgrpc.meta.db import rows
from cloudgrpc.meta.files.models import Entry, Version

BATCH_ROWS = 500


def fill() -> None:
    """Replace each version's UNKNOWN_TYPE with the MIME type for its file name, in batches."""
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
