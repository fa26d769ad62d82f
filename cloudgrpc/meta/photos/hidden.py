"""Define which photos are hidden from timelines and searches, as conditions on `Entry`.

An entry is hidden by its owner's mark, or by a default that the owner has not overruled. The defaults cover folders
in which the owner has put a file `.nomedia`, the owner's folders of thumbnails, and on request screenshots. A hidden
folder hides all that is below it.

Only the marks are stored. Each query derives the rest from small partial indexes, so a move, a copy or a rewind has
nothing to keep in step. Hiding does not change who may read a file.
"""

from __future__ import annotations

from typing import Any

from peewee import SQL, Value, fn

from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import is_postgres
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.files.provenance import is_placed_by_owner

# These constants are written as in the partial indexes, which SQLite does not match with parameters.
_NO_MEDIA = SQL("'.nomedia'")
# Android, Synology, QNAP and desktop programs keep their thumbnails in folders of these names.
THUMBNAIL_FOLDER_NAMES = (".thumbnails", ".thumbs", "@eaDir", ".@__thumb", "@__thumb")
_THUMBNAIL_FOLDERS = SQL(repr(THUMBNAIL_FOLDER_NAMES))
# These begin the sort keys of "Screenshot", "Screen Shot", "Capture d'écran" and "Captures d'écran".
_SCREENSHOT_KEYS = SQL("('screenshot', 'screen!sho', 'capture!d*', 'captures!d')")

# The page's import keeps Google's locked photos in a hidden folder of this name.
LOCKED_FOLDER = "Locked Folder"


def is_shown(owner_id: str) -> Any:
    """Return the condition that `Entry`, which is in this account's drive, is not hidden in any way."""
    is_hidden_by_default = is_screenshot(Entry) & _hides_screenshots(owner_id)
    return ~fn.COALESCE(Entry.is_hidden, is_hidden_by_default) & ~is_in_hidden_folder(owner_id)


def is_in_hidden_folder(owner_id: str) -> Any:
    """Return the condition that a folder above `Entry` is hidden."""
    # The concatenation makes an expression of the column, so that the database uses no index for it.
    return Entry.parent.concat("").in_(_all_folder_ids(owner_id))


def is_in_locked_folder(owner_id: str) -> Any:
    """Return the condition that a hidden folder above `Entry` is that of the locked photos."""
    top = Entry.alias("locked_top")
    marked = top.select(top.entry_id).where(top.account == owner_id, top.kind == "folder", top.is_hidden)
    return Entry.parent.concat("").in_(_with_subfolders(marked.where(top.name == LOCKED_FOLDER)))


def keep_hidden(owner_id: str, entry_id: str, former_folder_id: str) -> None:
    """Mark an entry that could not return to its folder, if that folder is hidden."""
    was_hidden = Value(former_folder_id).in_(_all_folder_ids(owner_id))
    Entry.update(is_hidden=True).where(Entry.entry_id == entry_id, was_hidden).execute()


def is_hidden_itself(owner_id: str, kind: str) -> Any:
    """Return a condition that finds the files or the folders that are hidden wherever they lie, also deleted ones."""
    return is_in(Entry.entry_id, _top_ids(owner_id, kind))


def is_hidden_file(owner_id: str) -> Any:
    """Return a condition that finds all files that `is_shown` leaves out, without reading the others."""
    inner = Entry.alias("hidden_file")
    in_folders = inner.select(inner.entry_id).where(is_in(inner.parent, _all_folder_ids(owner_id)))
    return is_in(Entry.entry_id, _top_ids(owner_id, "file") + in_folders.where(inner.kind == "file"))


def _top_ids(owner_id: str, kind: str) -> Any:
    top = Entry.alias("hidden_top")
    of_kind = top.select(top.entry_id).where(top.account == owner_id, top.kind == kind)
    unmarked = of_kind.where(top.is_hidden.is_null())
    found = of_kind.where(top.is_hidden) + unmarked.where(is_screenshot(top), _hides_screenshots(owner_id))
    if kind == "file":
        return found

    marker = Entry.alias("marker")
    parent_ids = marker.select(marker.parent).where(marker.account == owner_id, marker.name_key == _NO_MEDIA)
    parent_ids = parent_ids.where(is_placed_by_owner(marker))
    # A stray `.nomedia` in the root folder, which has no name, must not empty the whole timeline.
    with_marker = top.select(top.entry_id).where(
        is_in(top.entry_id, parent_ids), top.is_hidden.is_null(), top.name != ""
    )
    return found + unmarked.where(top.name_key.in_(_THUMBNAIL_FOLDERS), ~top.is_foreign) + with_marker


def is_in(column: Any, query: Any) -> Any:
    """Return the condition `column IN query` in a form that runs the query once, and looks each value up by index.

    PostgreSQL would make a join of a plain IN, and may then run the query again for each entry of the drive.
    """
    return column == fn.ANY(fn.ARRAY(query)) if is_postgres() else column.in_(query)


def _all_folder_ids(owner_id: str) -> Any:
    return _with_subfolders(_top_ids(owner_id, "folder"))


def _with_subfolders(folder_ids: Any) -> Any:
    folder = Entry.alias("hidden_folder")
    found = folder_ids.cte("hidden_folders", recursive=True, columns=("entry_id",))
    children = folder.select(folder.entry_id).join(found, on=(folder.parent == found.c.entry_id))
    folders = found.union(children.where(folder.kind == "folder"))
    return folders.select_from(folders.c.entry_id)


def is_screenshot(entry: Any) -> Any:
    """Return the condition that `Entry`, or an alias of it, is named as a screenshot."""
    return fn.SUBSTR(entry.sort_key, SQL("1"), SQL("10")).in_(_SCREENSHOT_KEYS)


def _hides_screenshots(owner_id: str) -> Any:
    owner = Account.alias("hiding_owner")
    return fn.EXISTS(owner.select(owner.account_id).where(owner.account_id == owner_id, owner.hides_screenshots))
