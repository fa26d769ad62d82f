"""Keep the photos sent to a file request out of the timeline, but not out of Recent and searches.

Such a photo is marked as hidden like any other, and its version has `is_hidden_on_arrival` set until the owner hides or
shows it themselves. A later version or a copy doesn't inherit that flag, so it's hidden everywhere.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import SQL, Expression, fn

from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence


def hide_on_arrival(file_id: str) -> None:
    """Hide a file that a visitor has just uploaded, if it's a photo or video."""
    is_photo = fn.EXISTS(Media.select(Media.version).where(Media.version == Entry.version_id, Media.kind != "pdf"))
    if Entry.update(is_hidden=True).where(Entry.entry_id == file_id, is_photo).execute():
        Version.update(is_hidden_on_arrival=True).where(Version.entry == file_id).execute()


def record_owners_choice(entry_ids: Sequence[str]) -> None:
    """Record that the owner has hidden or shown these entries, so that their marks now count everywhere."""
    change = Version.update(is_hidden_on_arrival=False)
    change.where(Version.entry.in_(entry_ids), Version.is_hidden_on_arrival).execute()


def is_hidden_on_arrival() -> Expression:
    """Return the condition that `Entry` was hidden by a file request, rather than by its owner."""
    version = Version.alias("received")
    flagged = version.select(version.is_hidden_on_arrival).where(version.version_id == Entry.version_id)
    return fn.COALESCE(Entry.is_hidden, SQL("FALSE")) & fn.COALESCE(flagged, SQL("FALSE"))
