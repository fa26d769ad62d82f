"""Remove the empty folders that S3 left behind, once nothing can need them again. They skip the trash."""

from __future__ import annotations

from typing import TYPE_CHECKING

from peewee import SQL, ModelSelect, fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import actors, changes, tree
from cloudgrpc.gateway.meta.files.models import Entry, Favourite, FormerState, Rewind
from cloudgrpc.gateway.meta.s3 import folders
from cloudgrpc.gateway.meta.webdav.models import DavProperties

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry

# A new folder is empty until its first file arrives, and a small upload has no row that would show it.
MIN_AGE_US = DAY_US

# Written exactly as in the partial index.
_IS_IMPLICIT = SQL("is_made_by_s3 AND NOT has_s3_marker")


@prepared.rows(str)
def list_implicit(after: str, limit: int) -> ModelSelect[Entry]:
    """Return the sorted IDs of the folders that S3 created and that have no marker, starting after `after`."""
    query = Entry.select(Entry.entry_id).where(_IS_IMPLICIT, Entry.entry_id > after)
    return query.order_by(Entry.entry_id).limit(limit)


def find_unused(folder_ids: Sequence[str]) -> list[AccessibleEntry]:
    """Return those of the folders that may be removed. One that's inside a deleted folder stays with it."""
    prefer_indexes()
    unreferenced = _filter_unreferenced(confirmed_now() - MIN_AGE_US, folder_ids)
    live = (actors.find_entry(owner_id, folder_id) for folder_id, owner_id in unreferenced)
    return [folder for folder in live if folder and not folder.is_transferring]


def remove(candidates: Sequence[AccessibleEntry]) -> list[str]:
    """Remove the folders from `find_unused` that are still unused. Return their parents, which may now be unused."""
    tree.lock({folder.owner_id for folder in candidates})
    unused = find_unused([folder.entry_id for folder in candidates])
    for folder in unused:
        changes.drop_entries(folder.owner_id, [folder.entry_id])
        event = kinds.EmptyFolderRemoved(path=folder.owner_path, entry_id=folder.entry_id)
        events.record(event, account_id=folder.owner_id, by="")
    return [folder.parent_id for folder in unused if folder.parent_id]


@prepared.rows(tuple[str, str])
def _filter_unreferenced(created_before: int, ids: Sequence[str]) -> ModelSelect[Entry]:
    """Return the ID and owner of each empty, implicit folder that nothing refers to."""
    folder_id = Entry.entry_id
    other = Entry.alias("other")
    others = other.select(SQL("1"))
    references = (
        fn.EXISTS(others.where(other.parent == folder_id)),
        # An item in the trash, or a kept one, is restored to this folder.
        fn.EXISTS(others.where(other.trashed_from_id == folder_id)),
        # A rewind may move something back here, or be undone.
        folders.is_referred_to(folder_id, FormerState.parent_id),
        folder_id.in_(Rewind.select(Rewind.folder_id)),
        folders.is_upload_target(folder_id),
        folders.is_granted(folder_id),
        # To a key that's limited to its parent, the folder is a bucket.
        Entry.parent.in_(AccessKey.select(AccessKey.folder_id)),
        # Someone has a use for the folder. Hiding it from Photos also applies to the files that arrive later.
        folders.is_referred_to(folder_id, Favourite.entry),
        folders.is_referred_to(folder_id, DavProperties.entry),
        Entry.is_hidden.is_null(False),
    )
    return Entry.select(folder_id, Entry.account).where(
        folder_id.in_(ids), _IS_IMPLICIT, Entry.created_at < created_before, *(~reference for reference in references)
    )
