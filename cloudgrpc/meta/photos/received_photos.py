"""Keep the photos sent to a file request out of the timeline, but not out of Recent and searches.

Such a photo is marked as hidden like any other. A visitor's version starts with `is_foreign` set, and we clear that
flag when the owner sets the mark themselves. The flag means nothing else on a version without a mode, and unlike a new
column, it lets 0.6.0 still replay the change log.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, Expression, fn

from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence


def hide_on_arrival(file_id: str) -> None:
    """Hide a file that a visitor has just uploaded, if it's a photo or video."""
    is_photo = fn.EXISTS(Media.select(Media.version).where(Media.version == Entry.version_id, Media.kind != "pdf"))
    Entry.update(is_hidden=True).where(Entry.entry_id == file_id, is_photo).execute()


def record_owners_choice(entry_ids: Sequence[str]) -> None:
    """Record that the owner has hidden or shown these entries, so that their marks now count everywhere."""
    is_flagged = Version.is_foreign & _can_be_flagged(Version)
    Version.update(is_foreign=False).where(Version.entry.in_(entry_ids), is_flagged).execute()


def is_hidden_on_arrival() -> Expression:
    """Return the condition that `Entry` was hidden by a file request, rather than by its owner."""
    version = Version.alias("received")
    flagged = version.select(version.is_foreign).where(version.version_id == Entry.version_id, _can_be_flagged(version))
    return fn.COALESCE(Entry.is_hidden, SQL("FALSE")) & fn.COALESCE(flagged, SQL("FALSE"))


def _can_be_flagged(version: Any) -> Any:
    # The concatenation stops the database from using the author index.
    return (version.made_by.concat("") == "") & version.mode.is_null() & (version.link_target == "")
