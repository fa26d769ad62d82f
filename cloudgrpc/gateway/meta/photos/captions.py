"""Store photo captions.

A caption belongs to the file, so it survives new versions, moves and the trash, and is deleted with the file. Only the
owner can edit it. Members of a share can view it, and it's included when they copy the file. Link pages never request
it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from peewee import JOIN, ModelDelete, ModelInsert, ModelSelect

from cloudgrpc.core.photos.captions import Caption
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos.models import Media, StoredCaption

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal

_CONTENT = StoredCaption.text, StoredCaption.people, StoredCaption.search_key


def store(principal: Principal, captions: Mapping[str, Caption], *, keeps_existing: bool) -> list[str]:
    """Store captions by file ID. Skip and return any IDs that aren't the user's own photos.

    An empty caption still has a row, so that an import with `keeps_existing` doesn't restore a caption that the owner
    removed.

    Raises: AccessKeyReadOnly.
    """
    tree.lock([principal.account_id])
    skipped_ids = []
    for file_id, raw_caption in captions.items():
        if not _is_own_photo(principal, file_id):
            skipped_ids.append(file_id)
            continue
        if not keeps_existing:
            _delete(file_id)
        caption = raw_caption.clean()
        _insert(file_id, principal.account_id, caption.text, "\n".join(caption.people), caption.key())
    return skipped_ids


def get_for_file(file_id: str) -> Caption:
    """Return a file's caption, which may be empty. The caller must have checked access."""
    text, people = _get_caption(file_id) or ("", "")
    return Caption(text, tuple(people.splitlines()))


def merge(principal: Principal, from_file_id: str, to_file_id: str) -> None:
    """Merge the caption of one of the user's photos into the caption of another."""
    if _get_caption(from_file_id):
        store(principal, {to_file_id: get_for_file(to_file_id).merge(get_for_file(from_file_id))}, keeps_existing=False)


@prepared.rows(str)
def filter_captioned(ids: Sequence[str]) -> ModelSelect[StoredCaption]:
    """Return the IDs in `ids` of files that have caption text or people's names."""
    return StoredCaption.select(StoredCaption.entry).where(StoredCaption.entry.in_(ids), StoredCaption.search_key != "")


def build_copy_values(entry_id: Any, account_id: Any) -> dict[Any, Any]:
    """Return the column values for copying a caption row to another file and owner."""
    kept: dict[Any, Any] = {column: column for column in _CONTENT}
    return kept | {StoredCaption.entry: entry_id, StoredCaption.account_id: account_id}


@prepared.change
def copy_if_missing(from_entry_id: str, to_entry_id: str) -> ModelInsert:
    """Copy a caption to a file that doesn't have one. The caller must have locked the target drive."""
    values = build_copy_values(Entry.entry_id, Entry.account)
    original = StoredCaption.select(*values.values()).join(Entry, JOIN.CROSS)
    original = original.where(StoredCaption.entry == from_entry_id, Entry.entry_id == to_entry_id)
    return StoredCaption.insert_from(original, list(values)).on_conflict_ignore()


def _is_own_photo(principal: Principal, file_id: str) -> bool:
    try:
        file = tree.resolve_entry(principal, file_id)
    except Missing:
        return False
    return file.is_own and _is_photo(file.check_writable().version_id or "")


@prepared.exists
def _is_photo(version_id: str) -> ModelSelect[Media]:
    return Media.select(Media.version).where(Media.version == version_id, Media.kind != "pdf")


@prepared.row(tuple[str, str])
def _get_caption(file_id: str) -> ModelSelect[StoredCaption]:
    return StoredCaption.select(StoredCaption.text, StoredCaption.people).where(StoredCaption.entry == file_id)


@prepared.change
def _insert(file_id: str, account_id: str, text: str, people: str, key: str) -> ModelInsert:
    insertion = StoredCaption.insert(entry=file_id, account_id=account_id, text=text, people=people, search_key=key)
    return insertion.on_conflict_ignore()


@prepared.change
def _delete(file_id: str) -> ModelDelete:
    return StoredCaption.delete().where(StoredCaption.entry == file_id)
