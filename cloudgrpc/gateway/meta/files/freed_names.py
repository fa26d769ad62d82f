"""Briefly remember which file had a name after an access key deleted or moved that file."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.files.saves import MAX_SAVE_DURATION_US, MAX_WAIT_US, compute_freed_name_window
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import FreedName

if TYPE_CHECKING:
    from peewee import ModelDelete, ModelInsert, ModelSelect

    from cloudgrpc.gateway.meta.files.tree import Principal


def add(principal: Principal, file_id: str, folder_id: str, name: str, *, is_retry: bool = False) -> None:
    """Record that a file has freed a name. See `FreedName.is_retry`.

    If a different key or a session moved or deleted the file, the names it freed earlier are forgotten.
    """
    name_and_key = folder_id, name_key(name), tree.get_key_id(principal)
    _clear(file_id, now() - MAX_WAIT_US, *name_and_key)
    if principal.key:
        _add(file_id, now(), *name_and_key, is_retry=is_retry)


def find(principal: Principal, folder_id: str, name: str, filled_at: int) -> tuple[str, bool] | None:
    """Return (file ID, `is_retry`) if the user's key freed this name just before `filled_at`, or None."""
    return _find(folder_id, name_key(name), tree.get_key_id(principal), *compute_freed_name_window(filled_at, now()))


def has_any(key_id: str, filled_at: int) -> bool:
    """Return whether `find` could return a result for this key at `filled_at` or later."""
    return _has_recent(key_id, *compute_freed_name_window(filled_at, now()))


def set_successor(folder_id: str, name: str, file_id: str) -> None:
    is_match = (FreedName.folder_id == folder_id) & (FreedName.name_key == name_key(name))
    FreedName.update(successor_id=file_id).where(is_match).execute()


def find_successor(principal: Principal, file_id: str) -> str:
    """Return the ID of the file that the user's key has just put at this file's previous name, or "".

    An editor renames a document to make a backup, writes the successor, and then deletes the backup. `saves.delete`
    uses this function to recognise that last step. The successor only counts as long as it still has that name.
    """
    candidates = _list_with_successor(
        file_id, tree.get_key_id(principal), *compute_freed_name_window(now(), now(), MAX_SAVE_DURATION_US)
    )
    for folder_id, name, successor_id in candidates:
        child = tree.find_live_child(folder_id, name)
        if child and child.entry_id == successor_id:
            return child.entry_id
    return ""


@prepared.change
def forget(file_id: str) -> ModelDelete:
    return FreedName.delete().where(FreedName.entry == file_id)


@prepared.change
def _clear(entry_id: str, before: int, folder_id: str, name_key: str, key_id: str) -> ModelDelete:
    return FreedName.delete().where(
        ((FreedName.folder_id == folder_id) & (FreedName.name_key == name_key))
        | ((FreedName.entry == entry_id) & ~(FreedName.key_id == key_id))
        | ((FreedName.key_id == key_id) & (FreedName.vacated_at < before))
    )


@prepared.change
def _add(entry_id: str, moment: int, folder_id: str, name_key: str, key_id: str, *, is_retry: bool) -> ModelInsert:
    return FreedName.insert(
        folder_id=folder_id, name_key=name_key, entry=entry_id, key_id=key_id, vacated_at=moment, is_retry=is_retry
    )


@prepared.row(tuple[str, bool])
def _find(folder_id: str, name_key: str, key_id: str, first_at: int, last_at: int) -> ModelSelect[FreedName]:
    return FreedName.select(FreedName.entry, FreedName.is_retry).where(
        (FreedName.folder_id == folder_id)
        & (FreedName.name_key == name_key)
        & (FreedName.key_id == key_id)
        & FreedName.vacated_at.between(first_at, last_at)
    )


@prepared.exists
def _has_recent(key_id: str, first_at: int, last_at: int) -> ModelSelect[FreedName]:
    query = FreedName.select(FreedName.entry)
    return query.where((FreedName.key_id == key_id) & FreedName.vacated_at.between(first_at, last_at)).limit(1)


@prepared.rows(tuple[str, str, str])
def _list_with_successor(entry_id: str, key_id: str, first_at: int, last_at: int) -> ModelSelect[FreedName]:
    return FreedName.select(FreedName.folder_id, FreedName.name_key, FreedName.successor_id).where(
        (FreedName.entry == entry_id)
        & (FreedName.key_id == key_id)
        & FreedName.vacated_at.between(first_at, last_at)
        & (FreedName.successor_id != "")
    )
