"""Email the owner the first time that a backup key deletes or replaces a file that is older than the key.

A backup app normally only changes what it has uploaded itself. Its changes don't count as a mass change, so without
this, no one would notice a sync to the wrong folder until the files had expired.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.notifications import OlderFilesDeletedByBackupKey
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.tree import Principal


def report_if_older_than_key(principal: Principal, entry_id: str, path: str) -> None:
    """Check an entry that the user's backup key is deleting or replacing. The caller must have locked the drive."""
    key_id = tree.get_key_id(principal)
    key = _find_unreported_key(key_id)
    if key is None:
        return
    name, created_at = key
    if _contains_older_file(entry_id, created_at):
        prepared.update_row(AccessKey.key_id, key_id, deletion_emailed_at=now())
        notifications.add(principal.email, OlderFilesDeletedByBackupKey(device=name, path=path))


@prepared.row(tuple[str, int])
def _find_unreported_key(key_id: str) -> ModelSelect[AccessKey]:
    query = AccessKey.select(AccessKey.name, AccessKey.created_at)
    return query.where(AccessKey.key_id == key_id, AccessKey.deletion_emailed_at.is_null())


@prepared.exists
def _contains_older_file(entry_id: str, moment: int) -> ModelSelect[Entry]:
    contents = tree.subtree_cte(Entry.entry_id == entry_id)
    is_older_file = (contents.c.kind != "folder") & (Entry.created_at < moment)
    return tree.select_entries(contents, Entry.entry_id).where(is_older_file).limit(1)
