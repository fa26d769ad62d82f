"""Decide what a folder is to S3, which only knows keys.

A folder that someone created on purpose has a marker: the empty object whose key is its path and a slash. A folder
without one only exists for S3 while there's a file or a marker below it. Otherwise it's hidden.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import SQL, ColumnBase, ModelSelect, fn

from cloudgrpc.core.s3.metadata import ObjectMetadata
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links.models import Album, AlbumMember, Link
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from peewee import CTE, Field


def set_marker(folder_id: str, headers: Mapping[str, str]) -> None:
    """Add or replace a folder's marker. The caller must have locked the drive and checked access."""
    text = ObjectMetadata(headers=dict(headers)).encode()
    encrypted = sealing.get_spare_cipher().encrypt_digest(text) if headers else ""
    prepared.update_row(Entry.entry_id, folder_id, has_s3_marker=True, s3_metadata=encrypted)


def remove_marker(folder_id: str) -> None:
    prepared.update_row(Entry.entry_id, folder_id, has_s3_marker=False, s3_metadata="")


def mark_as_implicit(folder_id: str) -> None:
    """Record that S3 has just created a folder because it's part of a key."""
    prepared.update_row(Entry.entry_id, folder_id, has_s3_marker=False, is_made_by_s3=True)


@prepared.exists
def has_marker(folder_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id).where(Entry.entry_id == folder_id, Entry.has_s3_marker)


@prepared.exists
def has_files(folder_id: str) -> ModelSelect[Entry]:
    """Return whether there's a file anywhere below a folder."""
    folders = tree.subfolders_cte(Entry.entry_id == folder_id)
    return _select_with_objects(folders, counts_markers=False).limit(1)


@prepared.rows(str)
def filter_with_objects(ids: Sequence[str]) -> ModelSelect[Entry]:
    """Return the folders that have a file or a marker somewhere below them."""
    return _select_with_objects(tree.subfolders_cte(Entry.entry_id.in_(ids)), counts_markers=True).distinct()


def is_hidden(folder_id: str) -> bool:
    prefer_indexes()
    return not (has_marker(folder_id) or _has_objects(folder_id))


def is_removable(folder_id: str) -> bool:
    """Return whether a folder can go to the trash without taking an object, an upload or anyone's access with it."""
    prefer_indexes()
    return not (_has_objects(folder_id) or grants_access(folder_id) or _has_uploads(folder_id))


@prepared.exists
def grants_access(folder_id: str) -> ModelSelect[Entry]:
    """Return whether a share, link, album or access key refers to this folder or one below it."""
    folders = tree.subfolders_cte(Entry.entry_id == folder_id)
    return Entry.select(SQL("1")).from_(folders).where(is_granted(folders.c.entry_id)).limit(1).with_cte(folders)


def is_granted(folder_id: ColumnBase) -> ColumnBase:
    """Return the condition that a share, link, album or access key refers to the folder itself."""
    # An album's folder receives its visitors' uploads. These last two columns have no index, so each is read once.
    return (
        is_referred_to(folder_id, Share.entry)
        | is_referred_to(folder_id, Link.entry)
        | is_referred_to(folder_id, AlbumMember.entry)
        | folder_id.in_(Album.select(Album.folder_id))
        | folder_id.in_(AccessKey.select(AccessKey.folder_id))
    )


def is_upload_target(folder_id: ColumnBase) -> ColumnBase:
    return folder_id.in_(Upload.select(Upload.parent_id).where(Upload.state == "open"))


def is_referred_to(folder_id: ColumnBase, column: Field[Any]) -> ColumnBase:
    """Return the condition that some row has the folder's ID in this indexed column."""
    return fn.EXISTS(column.model.select(SQL("1")).where(column == folder_id))


@prepared.exists
def _has_objects(folder_id: str) -> ModelSelect[Entry]:
    return _select_with_objects(tree.subfolders_cte(Entry.entry_id == folder_id), counts_markers=True).limit(1)


@prepared.exists
def _has_uploads(folder_id: str) -> ModelSelect[Entry]:
    folders = tree.subfolders_cte(Entry.entry_id == folder_id)
    return Entry.select(SQL("1")).from_(folders).where(is_upload_target(folders.c.entry_id)).limit(1).with_cte(folders)


def _select_with_objects(folders: CTE, *, counts_markers: bool) -> ModelSelect[Entry]:
    """Select the top folder of each subfolder that directly contains an object."""
    child = Entry.alias()
    is_object = (child.kind == "file") | child.has_s3_marker if counts_markers else child.kind == "file"
    has_object = fn.EXISTS(child.select(child.entry_id).where(child.parent == folders.c.entry_id, is_object))
    return Entry.select(folders.c.top_id).from_(folders).where(has_object).with_cte(folders)
