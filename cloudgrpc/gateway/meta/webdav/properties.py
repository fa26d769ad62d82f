"""Store dead properties. They belong to an entry, so they survive moves, new versions and the trash."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.item_limits import ItemCounts
from cloudgrpc.errors import PropertiesTooLarge
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.ancestry import Ancestry
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.webdav.models import DavProperties

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from peewee import ModelDelete, ModelInsert, ModelSelect

# Maximum total size of one entry's properties.
MAX_BYTES = 8 << 10


def load(entry_id: str) -> dict[str, str]:
    return dict(json.loads(_select_content(entry_id) or "{}"))


def load_many(entry_ids: Sequence[str]) -> dict[str, dict[str, str]]:
    """Return properties keyed by entry ID, omitting entries that have none."""
    return {entry_id: json.loads(text) for entry_id, text in _select_contents(entry_ids)}


def change(entry_id: str, changes: Mapping[str, str | None]) -> None:
    """Set properties, removing any whose value is None. Raises: PropertiesTooLarge, PropertiesFull."""
    kept = {name: value for name, value in {**load(entry_id), **changes}.items() if value is not None}
    content = json.dumps(kept, ensure_ascii=False)
    if len(content.encode()) > MAX_BYTES:
        raise PropertiesTooLarge(most=f"{MAX_BYTES >> 10} KiB")
    _clear_and_recount(entry_id, len(content.encode()) if kept else 0)
    if kept:
        _add(entry_id, content)


def copy(source_id: str, copy_id: str) -> None:
    """Copy properties from an entry and its descendants to their new copies.

    The copies under `copy_id` have new IDs, so each is looked up by its original's path relative to `source_id`.

    Raises: PropertiesFull.
    """
    below = tree.select_entries(tree.subtree_cte(Entry.entry_id == source_id), Entry.entry_id, DavProperties.content)
    originals = dict(rows(below.join(DavProperties, on=(DavProperties.entry == Entry.entry_id))))
    ancestry = Ancestry()
    ancestry.load(originals)
    by_copy_id = {
        _descend(copy_id, ancestry.get_relative_names(entry_id, source_id) or []): content
        for entry_id, content in originals.items()
    }
    copies = {target_id: content for target_id, content in by_copy_id.items() if target_id}
    _clear_and_recount(copy_id, sum(len(content.encode()) for content in copies.values()))
    for target_id, content in copies.items():
        _add(target_id, content)


def copy_to_drive(copy_ids: Mapping[str, str], owner_id: str) -> None:
    """Copy properties to new entries in a drive. `copy_ids` maps originals to copies. Raises: PropertiesFull."""
    originals = _select_contents(list(copy_ids))
    if originals:
        quota.add_items(owner_id, ItemCounts(property_bytes=sum(len(content.encode()) for _, content in originals)))
    for entry_id, content in originals:
        _add(copy_ids[entry_id], content)


def move(source_id: str, file_id: str) -> None:
    """Replace a file's properties with those of another file in the same drive."""
    _clear_and_recount(file_id, 0)
    DavProperties.update(entry=file_id).where(DavProperties.entry == source_id).execute()


def _clear_and_recount(entry_id: str, new_bytes: int) -> None:
    """Remove an entry's properties and count `new_bytes` against the quota instead. Raises: PropertiesFull."""
    old_bytes = len((_select_content(entry_id) or "").encode())
    if new_bytes != old_bytes:
        quota.add_items(Entry.get_by_id(entry_id).account_id, ItemCounts(property_bytes=new_bytes - old_bytes))
    _remove(entry_id)


def _descend(entry_id: str, names: Sequence[str]) -> str | None:
    for name in names:
        child = tree.find_live_child(entry_id, name)
        if child is None:
            return None
        entry_id = child.entry_id
    return entry_id


@prepared.row(str)
def _select_content(entry_id: str) -> ModelSelect[DavProperties]:
    return DavProperties.select(DavProperties.content).where(DavProperties.entry == entry_id)


@prepared.rows(tuple[str, str])
def _select_contents(ids: Sequence[str]) -> ModelSelect[DavProperties]:
    return DavProperties.select().where(DavProperties.entry.in_(ids))


@prepared.change
def _remove(entry_id: str) -> ModelDelete:
    return DavProperties.delete().where(DavProperties.entry == entry_id)


@prepared.change
def _add(entry_id: str, content: str) -> ModelInsert:
    return DavProperties.insert(entry=entry_id, content=content)
