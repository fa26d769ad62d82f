"""Set and list the marks that an owner uses to hide photos. See `hidden_filter` for their effect."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import JOIN, ModelSelect, Select

from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import prefer_indexes, rows
from cloudgrpc.gateway.meta.files import change_tokens, file_search, files, tree
from cloudgrpc.gateway.meta.files.file_search import SearchHit
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.photos import hidden_filter, live_photos, received_photos
from cloudgrpc.gateway.meta.photos.models import Media

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal

# A NAS puts a thumbnail folder in every folder, so the list needs a limit. Folders that the owner hid are listed first.
MAX_LISTED_FOLDERS = 200


@dataclass(frozen=True)
class HiddenPhotosPage:
    """A page of hidden items, excluding the contents of hidden folders. Only the first page includes folders."""

    found: list[SearchHit]
    last: tuple[int, str] | None
    hides_screenshots: bool


def set_hidden(
    principal: Principal,
    entry_ids: Sequence[str],
    *,
    is_hidden: bool | None,
    keeps_choice: bool = False,
    locks: bool = False,
) -> list[str]:
    """Hide or show the user's own files and folders, along with their Live Photo videos.

    If `is_hidden` is None, remove the mark. With `keeps_choice`, entries that were already explicitly hidden or shown
    are left unchanged. With `locks`, a hidden folder can't be searched (see `hidden_filter.is_locked`). Return the IDs
    of the entries that are hidden anyway because they're inside a hidden folder.

    Raises: Missing, OwnerOnly, AccessKeyReadOnly, InvalidField.
    """
    tree.lock([principal.account_id])
    for entry_id in entry_ids:
        entry = tree.resolve_entry(principal, entry_id).check_own().check_writable()
        if entry.parent_id is None:
            raise InvalidField(
                field="file_ids", reason="can't include the root folder; select files or folders inside it instead"
            )
        change_tokens.touch(entry.parent_id)
    video_ids = [video_id for _, video_id in live_photos.find_videos(entry_ids)]
    update = Entry.update(is_hidden=is_hidden).where(Entry.entry_id.in_([*entry_ids, *video_ids]))
    if keeps_choice:
        update = update.where(Entry.is_hidden.is_null())
    else:
        received_photos.record_owners_choice([*entry_ids, *video_ids])
    update.execute()
    if locks:
        Entry.update(is_locked=True).where(Entry.entry_id.in_(list(entry_ids)), Entry.kind == "folder").execute()
    return filter_in_hidden_folders(principal.account_id, entry_ids)


def set_screenshots_hidden(principal: Principal, *, is_hidden: bool) -> None:
    """Hide or show all current and future screenshots. A mark on an individual screenshot overrides this."""
    Account.update(hides_screenshots=is_hidden).where(Account.account_id == principal.account_id).execute()
    change_tokens.touch(principal.root_id)


def list_page(principal: Principal, after: tuple[int, str] | None, limit: int) -> HiddenPhotosPage:
    """Return the hidden folders and up to `limit` hidden photos, newest first."""
    root = tree.resolve_folder(principal, "")
    prefer_indexes()
    photos = _select_top_level_hidden(principal, "file").select(
        Media.taken_at, Entry.entry_id, Entry.parent, Entry.name
    )
    photos = photos.join(Media, JOIN.CROSS).where(Media.version == Entry.version_id, ~live_photos.has_still())
    entries, last = file_search.build_dated_page(
        principal, root, rows(file_search.paginate_by_time(photos, after, limit + 1)), limit
    )
    folders = [] if after else _list_folders(principal)
    return HiddenPhotosPage([*folders, *entries], last, Account.get_by_id(principal.account_id).hides_screenshots)


@prepared.rows(str)
def filter_in_hidden_folders(owner_id: str, ids: Sequence[str]) -> ModelSelect[Entry]:
    """Return the IDs in `ids` of entries that are inside a hidden folder."""
    return Entry.select(Entry.entry_id).where(Entry.entry_id.in_(ids), hidden_filter.is_in_hidden_folder(owner_id))


@prepared.rows(str)
def filter_marked(ids: Sequence[str]) -> ModelSelect[Entry]:
    """Return the IDs in `ids` of entries that are explicitly marked as hidden."""
    return Entry.select(Entry.entry_id).where(Entry.entry_id.in_(ids), Entry.is_hidden)


def _list_folders(principal: Principal) -> list[SearchHit]:
    query = _select_top_level_hidden(principal, "folder").order_by(Entry.is_hidden.is_null(), Entry.sort_key)
    accessible = [tree.resolve_entry(principal, folder_id) for (folder_id,) in rows(query.limit(MAX_LISTED_FOLDERS))]
    return [SearchHit(files.locate(folder, principal).entry, folder.path) for folder in accessible]


def _select_top_level_hidden(principal: Principal, kind: str) -> Select:
    owner_id = principal.account_id
    query = Entry.select(Entry.entry_id).where(hidden_filter.is_directly_hidden(owner_id, kind))
    return tree.filter_live(query.where(~hidden_filter.is_in_hidden_folder(owner_id)), owner_id, principal.root_id)
