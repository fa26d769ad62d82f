"""Define the files that belong to a backup program, which clean-up lists, Photos and content search leave out.

A backup file is one that its owner's backup key created, and that is still in the folder where the key put it. That
doesn't depend on the key, which may be revoked or replaced, or on where the folder is, because a repository can be
moved or transferred as a whole. A file that someone moves or copies out is an ordinary one, and so is a file that a key
has only replaced.

This only decides what is offered. It never stops anyone from reading, moving or deleting a file.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, ColumnBase, Expression, ModelUpdate, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos import hidden_filter

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal

# SQLite won't match the partial index entry_backup against a bound parameter.
_EMPTY = SQL("''")


def is_backup_file(entry: Any = Entry) -> Expression:
    """Return the condition, which is never null, that a file in `Entry` or an alias of it is a backup file."""
    is_in_place = (entry.backup_parent_id == _EMPTY) | (entry.backup_parent_id == fn.COALESCE(entry.parent, _EMPTY))
    return Expression(entry.backup_folder_id != _EMPTY, "AND", is_in_place)


def is_in_key_folder(owner_id: str) -> Expression:
    """Return the condition that `Entry` is anywhere inside a folder that one of its owner's backup keys is limited to.

    A repository that was copied there with another key has no backup files, but its program still needs them all.
    """
    folder_ids = AccessKey.select(AccessKey.folder_id).where(AccessKey.account == owner_id, AccessKey.is_for_backups)
    # Concatenating turns the column into an expression, which stops the database from using an index on it.
    is_inside: Expression = Entry.parent.concat("").in_(hidden_filter.with_subfolders(folder_ids))
    return is_inside


def is_not_backup_version(owner_id: str, version_id: ColumnBase) -> Expression:
    """Return the condition that a version isn't the newest of a backup file.

    This needs only the index entry_backup, so a query that starts from photos can skip a large backup without reading
    its entries.
    """
    entry = Entry.alias("backup_entry")
    query = entry.select(SQL("1")).where(entry.account == owner_id, entry.version_id == version_id)
    # With NOT EXISTS, PostgreSQL might join the tables in another order.
    return fn.COALESCE(query.where(is_backup_file(entry)).limit(SQL("1")), SQL("0")) == SQL("0")


def record_move(principal: Principal, owner_id: str, file_id: str, former_folder_id: str) -> None:
    """Record that a file is leaving a folder. Call this before its row changes."""
    if tree.get_backup_folder_id(principal, owner_id):
        _follow_move(file_id, former_folder_id)
    else:
        _remember_folder(file_id, former_folder_id)


@prepared.deferred
def _remember_folder(file_id: str, folder_id: str) -> ModelUpdate:
    """Remember where a backup file belongs, so that it's one again after an undo or a rewind."""
    is_first_move = (Entry.backup_folder_id != _EMPTY) & (Entry.backup_parent_id == _EMPTY)
    return Entry.update(backup_parent_id=folder_id).where(Entry.entry_id == file_id, is_first_move)


@prepared.deferred
def _follow_move(file_id: str, former_folder_id: str) -> ModelUpdate:
    """Let a file that has been moved out and back again belong wherever its program moves it."""
    query = Entry.update(backup_parent_id="")
    return query.where(Entry.entry_id == file_id, Entry.backup_parent_id == former_folder_id)
