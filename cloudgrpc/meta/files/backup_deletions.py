"""Email the owner the first time that a backup key deletes a file that is older than the key.

A backup app normally only deletes what it has uploaded itself. Its deletions don't count as a mass change, so without
this, no one would notice a sync to the wrong folder until the files had expired.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.notifications import OlderFilesDeletedByBackupKey
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import notifications
from cloudgrpc.meta.accounts.models import AccessKey
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.meta.files.tree import AccessibleEntry, Principal


def report_if_older_than_key(principal: Principal, entry: AccessibleEntry) -> None:
    """Check an entry that the user's backup key is about to delete. The caller must have locked the drive."""
    key_id = tree.get_key_id(principal)
    key = _find_unreported_key(key_id)
    if key is None:
        return
    name, created_at = key
    is_older = _contains_older_file(entry.entry_id, created_at) if entry.is_folder else entry.created_at < created_at
    if is_older:
        prepared.update_row(AccessKey.key_id, key_id, deletion_emailed_at=now())
        notifications.add(principal.email, OlderFilesDeletedByBackupKey(device=name, path=entry.owner_path))


@prepared.row(tuple[str, int])
def _find_unreported_key(key_id: str) -> ModelSelect[AccessKey]:
    query = AccessKey.select(AccessKey.name, AccessKey.created_at)
    return query.where(AccessKey.key_id == key_id, AccessKey.deletion_emailed_at.is_null())


@prepared.exists
def _contains_older_file(folder_id: str, moment: int) -> ModelSelect[Entry]:
    contents = tree.subtree_cte(Entry.parent == folder_id)
    is_older_file = (contents.c.kind != "folder") & (Entry.created_at < moment)
    return tree.select_entries(contents, Entry.entry_id).where(is_older_file).limit(1)
