"""Define which photos are hidden from timelines and searches, as conditions on `Entry`.

An entry is hidden if its owner has marked it as hidden, or if a default applies that the owner hasn't overridden. The
defaults cover folders where the owner has put a `.nomedia` file, the owner's thumbnail folders and, optionally,
screenshots. Hiding a folder hides everything under it.

Only the marks are stored. Each query derives the rest from small partial indexes, so moves, copies and rewinds have
nothing to keep in sync. Hiding a file doesn't change who can view it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, ColumnBase, Expression, ModelSelect, Select, SelectBase, Value, fn

from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import is_postgres, rows
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.files.provenance import is_placed_by_owner

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

# These SQL literals must be the same as in the partial indexes. SQLite won't match those indexes against bound
# parameters.
_NO_MEDIA = SQL("'.nomedia'")
# The thumbnail folder names used by Android, Synology, QNAP and desktop apps.
THUMBNAIL_FOLDER_NAMES = (".thumbnails", ".thumbs", "@eaDir", ".@__thumb", "@__thumb")
_THUMBNAIL_FOLDERS = SQL(repr(THUMBNAIL_FOLDER_NAMES))
# The sort key prefixes of "Screenshot", "Screen Shot", "Capture d'écran" and "Captures d'écran".
_SCREENSHOT_KEYS = SQL("('screenshot', 'screen!sho', 'capture!d*', 'captures!d')")

# The hidden folder where the web app's import puts Google's locked photos.
LOCKED_FOLDER = "Locked Folder"


def is_shown(owner_id: str, despite_mark: Any = None) -> Any:
    """Return a condition that is true if an `Entry` in this account's drive isn't hidden in any way.

    An entry that matches the condition `despite_mark` is only hidden if its folder is.
    """
    is_hidden_by_default = is_screenshot(Entry) & _hides_screenshots(owner_id)
    is_unmarked = ~fn.COALESCE(Entry.is_hidden, is_hidden_by_default)
    return (is_unmarked if despite_mark is None else is_unmarked | despite_mark) & ~is_in_hidden_folder(owner_id)


def is_in_hidden_folder(owner_id: str) -> Expression:
    """Return a condition that is true if `Entry` is anywhere inside a hidden folder."""
    return _select_unindexed_parent().in_(_select_hidden_folder_ids(owner_id))


def is_in_locked_folder(owner_id: str) -> Expression:
    """Return a condition that is true if `Entry` is anywhere inside the hidden folder for locked photos."""
    return _select_unindexed_parent().in_(with_subfolders(_select_locked_folders([owner_id])))


def _select_unindexed_parent() -> Expression:
    # Concatenating turns the column into an expression, which stops the database from using an index on it.
    parent: Expression = Entry.parent.concat("")
    return parent


def list_locked_folder_ids(owner_ids: Collection[str]) -> set[str]:
    """Return the IDs of these accounts' folders for locked photos, without their subfolders."""
    return {folder_id for (folder_id,) in rows(_select_locked_folders(owner_ids))}


def _select_locked_folders(owner_ids: Collection[str]) -> ModelSelect[Entry]:
    top = Entry.alias("locked_top")
    marked = top.select(top.entry_id).where(top.account.in_(list(owner_ids)), top.kind == "folder", top.is_hidden)
    return marked.where(is_locked(top))


def is_locked(entry: Any) -> Any:
    """Return a condition that is true if `Entry`, or an alias of it, is for locked photos whenever it's hidden."""
    has_name = (entry.kind == "folder") & (entry.name == LOCKED_FOLDER)
    return entry.is_locked | (has_name & fn.COALESCE(entry.is_hidden, False))


def keep_locked(entry_id: str, name: str) -> None:
    """Keep the folder for locked photos unsearchable. Call this before an entry called `name` is moved or restored."""
    if name == LOCKED_FOLDER:
        Entry.update(is_locked=True).where(Entry.entry_id == entry_id, is_locked(Entry)).execute()


def keep_hidden(owner_id: str, entry_id: str, former_folder_id: str) -> None:
    """Hide an entry that has left one of this owner's folders without being moved, if that folder is hidden."""
    was_hidden = Value(former_folder_id).in_(_select_hidden_folder_ids(owner_id))
    Entry.update(is_hidden=True).where(Entry.entry_id == entry_id, was_hidden).execute()


def keep_folders_hidden(owner_id: str, copy_ids: Mapping[str, str]) -> None:
    """Mark the copies of this owner's hidden folders as hidden. `copy_ids` maps the folders' IDs to their copies' IDs.

    The defaults that hid the originals, such as a `.nomedia` file, don't apply in another person's drive.
    """
    if not copy_ids:
        return
    is_hidden = Entry.entry_id.in_(list(copy_ids)) & is_directly_hidden(owner_id, "folder")
    hidden_ids = [copy_ids[folder_id] for (folder_id,) in rows(Entry.select(Entry.entry_id).where(is_hidden))]
    if hidden_ids:
        Entry.update(is_hidden=True).where(Entry.entry_id.in_(hidden_ids)).execute()


def is_directly_hidden(owner_id: str, kind: str) -> Expression:
    """Return a condition for files or folders that are hidden regardless of their parent, even if deleted."""
    return is_in(Entry.entry_id, _select_directly_hidden_ids(owner_id, kind))


def is_hidden_file(owner_id: str) -> Expression:
    """Return a condition that matches all files that `is_shown` excludes, without scanning the rest."""
    inner = Entry.alias("hidden_file")
    in_folders = inner.select(inner.entry_id).where(is_in(inner.parent, _select_hidden_folder_ids(owner_id)))
    return is_in(Entry.entry_id, _select_directly_hidden_ids(owner_id, "file") + in_folders.where(inner.kind == "file"))


def _select_directly_hidden_ids(owner_id: str, kind: str) -> SelectBase:
    top = Entry.alias("hidden_top")
    entries = top.select(top.entry_id).where(top.account == owner_id, top.kind == kind)
    unmarked = entries.where(top.is_hidden.is_null())
    hidden_ids = entries.where(top.is_hidden) + unmarked.where(is_screenshot(top), _hides_screenshots(owner_id))
    if kind == "file":
        return hidden_ids

    marker = Entry.alias("marker")
    parent_ids = marker.select(marker.parent).where(marker.account == owner_id, marker.name_key == _NO_MEDIA)
    parent_ids = parent_ids.where(is_placed_by_owner(marker))
    # A stray `.nomedia` in the root folder (which has an empty name) must not hide the whole timeline.
    with_marker = top.select(top.entry_id).where(
        is_in(top.entry_id, parent_ids), top.is_hidden.is_null(), top.name != ""
    )
    return hidden_ids + unmarked.where(top.name_key.in_(_THUMBNAIL_FOLDERS), ~top.is_foreign) + with_marker


def is_in(column: ColumnBase, query: SelectBase) -> Expression:
    """Return `column IN query` in a form that runs the query once and looks up each value by index.

    PostgreSQL would turn a plain IN into a join, and might then rerun the query for every entry in the drive.
    """
    return column == fn.ANY(fn.ARRAY(query)) if is_postgres() else column.in_(query)


def _select_hidden_folder_ids(owner_id: str) -> Select:
    return with_subfolders(_select_directly_hidden_ids(owner_id, "folder"))


def with_subfolders(folder_ids: SelectBase) -> Select:
    """Return a query for the folders that the query `folder_ids` selects, and all the folders inside them."""
    folder = Entry.alias("hidden_folder")
    cte = folder_ids.cte("hidden_folders", recursive=True, columns=("entry_id",))
    children = folder.select(folder.entry_id).join(cte, on=(folder.parent == cte.c.entry_id))
    folders = cte.union(children.where(folder.kind == "folder"))
    return folders.select_from(folders.c.entry_id)


def is_screenshot(entry: Any) -> Expression:
    """Return a condition that is true if `Entry`, or an alias of it, is named like a screenshot."""
    return fn.SUBSTR(entry.sort_key, SQL("1"), SQL("10")).in_(_SCREENSHOT_KEYS)


def _hides_screenshots(owner_id: str) -> ColumnBase:
    owner = Account.alias("hiding_owner")
    return fn.EXISTS(owner.select(owner.account_id).where(owner.account_id == owner_id, owner.hides_screenshots))
