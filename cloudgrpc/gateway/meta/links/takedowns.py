"""Prevent an owner from republishing content that an admin took down.

Each account has a blocklist. Content is identified by its size and digest, so it's recognised under any name, in a
copy, in a new upload and after a rewind. A digest that was only claimed by the uploader may be false, so such versions
are matched by size alone.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import ModelInsert, ModelSelect, Value

from cloudgrpc.errors import ContentTakenDown
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import digests, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links.models import AlbumMember, Link, Report, TakenDown

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry

UNKNOWN_DIGEST = ""


@dataclass(frozen=True)
class TakedownContent:
    size_bytes: int
    digest: str


def identify_content(account_id: str, version: Version) -> TakedownContent:
    """Return the size and digest of an account's version. A merely claimed digest becomes `UNKNOWN_DIGEST`."""
    digest = digests.get_trusted_digest(version, sealing.get_wrapped_key(account_id), principal=None)
    return TakedownContent(version.size_bytes, digest)


def set_blocked(account_id: str, link_id: str, contents: Iterable[TakedownContent]) -> None:
    """Set the content that a link's takedown blocks. Empty files are never blocked.

    After a folder transfer, a takedown applies to both the former and the new owner.
    """
    blocked_accounts = TakenDown.select(TakenDown.account).where(TakenDown.link_id == link_id)
    link_owner = Link.select(Link.account).where(Link.link_id == link_id)
    account_ids = {account_id, *(other_id for (other_id,) in rows(blocked_accounts | link_owner))}
    TakenDown.delete().where(TakenDown.link_id == link_id).execute()
    for content in contents:
        if content.size_bytes:
            for blocked_id in account_ids:
                _block(blocked_id, link_id, content.size_bytes, content.digest)


def follow_transfer(former_owner_id: str, folder: AccessibleEntry, link_ids: Sequence[str]) -> None:
    """Block content for a folder's new owner if it may be in the folder, or was blocked through one of these links."""
    if not _has_blocklist(former_owner_id):
        return
    newest_ids = tree.select_entries(tree.subtree_cte(Entry.entry_id == folder.entry_id), Entry.version_id)
    sizes = Version.select(Version.size_bytes).where(Version.version_id.in_(newest_ids))
    columns = [TakenDown.link_id, TakenDown.size_bytes, TakenDown.digest]
    blocked = TakenDown.select(Value(folder.owner_id), *columns).where(
        TakenDown.account == former_owner_id, TakenDown.size_bytes.in_(sizes) | TakenDown.link_id.in_(link_ids)
    )
    TakenDown.insert_from(blocked, [TakenDown.account, *columns]).on_conflict_ignore().execute()


def transfer_reports(account_id: str) -> None:
    """Before an account is erased, give away its reports that still block content in folders it has transferred.

    An admin needs the report to lift the takedown. It's renamed after a blocked file in the drive that receives it.
    """
    link_ids = Report.select(Report.link_id).where(Report.account == account_id, Report.is_taken_down)
    if not link_ids.exists():
        return
    query = TakenDown.select().join(Account).where(TakenDown.link_id.in_(link_ids))
    blocks = {row.link_id: row for row in query.where(Account.account_id != account_id, Account.root_id != "")}
    for link_id, block in blocks.items():
        same_size = Version.select().where(Version.owner_id == block.account_id, Version.size_bytes == block.size_bytes)
        paths = (
            tree.get_owner_path(version.entry_id)
            for version in list(same_size)
            if _is_blocked(block.account_id, version)
        )
        name = next(filter(None, paths), link_id)
        Report.update(account=block.account_id, name=name).where(Report.link_id == link_id).execute()


def count(account_id: str, link_id: str) -> int:
    """Return the number of content items that a link's takedown blocks."""
    return int(TakenDown.select().where(TakenDown.account == account_id, TakenDown.link_id == link_id).count())


def get_linked_entry_ids(link: Link) -> list[str]:
    """Return the ID of the linked file or folder, or the IDs of the album's members, even if trashed."""
    if not link.album_id:
        return [link.entry_id]
    members = AlbumMember.select(AlbumMember.entry).where(AlbumMember.album == link.album_id)
    return [entry_id for (entry_id,) in rows(members)]


def check(link: Link) -> None:
    """Check that a link doesn't expose anything that was taken down. Raises: ContentTakenDown."""
    if _has_blocklist(link.account_id):
        check_below(link.account_id, get_linked_entry_ids(link))


def check_below(account_id: str, entry_ids: Sequence[str]) -> None:
    """Check that nothing in these files and folders was taken down. Raises: ContentTakenDown.

    Only the newest versions are checked. Sizes are compared first, so that few digests need to be decrypted.
    """
    if not _has_blocklist(account_id):
        return
    blocked_sizes = TakenDown.select(TakenDown.size_bytes).where(TakenDown.account == account_id)
    for batch in tree.split_batches(entry_ids):
        # An entry without a parent is in the trash, so it isn't served.
        below = tree.subtree_cte(Entry.entry_id.in_(batch) & Entry.parent.is_null(False))
        newest_ids = tree.select_entries(below, Entry.version_id)
        candidates = Version.select().where(Version.version_id.in_(newest_ids), Version.size_bytes.in_(blocked_sizes))
        for version in list(candidates):
            if _is_blocked(account_id, version):
                raise ContentTakenDown(name=version.entry.name)


def find_blocked(files: Sequence[File]) -> list[File]:
    """Return the files whose content is on their owner's blocklist."""
    owners = {file.owner_id for file in files}
    owners_with_blocklist = {owner_id for owner_id in owners if _has_blocklist(owner_id)}
    blocked_files = []
    for file in files:
        if file.owner_id in owners_with_blocklist:
            version = Version.get_or_none(Version.version_id == file.version_id)
            if version and _is_blocked(file.owner_id, version):
                blocked_files.append(file)
    return blocked_files


def find_blocked_versions(account_id: str, version_ids: Sequence[str]) -> set[str]:
    """Return the IDs of the account's versions that are on its blocklist. Sizes are compared first."""
    if not _has_blocklist(account_id):
        return set()
    blocked_sizes = TakenDown.select(TakenDown.size_bytes).where(TakenDown.account == account_id)
    candidates = Version.select().where(Version.size_bytes.in_(blocked_sizes))
    return {
        version.version_id
        for batch in tree.split_batches(version_ids)
        for version in list(candidates.where(Version.version_id.in_(batch)))
        if _is_blocked(account_id, version)
    }


def _is_blocked(account_id: str, version: Version) -> bool:
    blocked_digests = _list_digests_by_size(account_id, version.size_bytes)
    return bool(blocked_digests) and matches(identify_content(account_id, version).digest, blocked_digests)


def matches(digest: str, blocked_digests: Sequence[str]) -> bool:
    """Return whether content is blocked, given the digests of the blocked content of the same size."""
    return any(blocked == digest or UNKNOWN_DIGEST in {blocked, digest} for blocked in blocked_digests)


@prepared.change
def _block(account_id: str, link_id: str, size_bytes: int, digest: str) -> ModelInsert:
    insertion = TakenDown.insert(account=account_id, link_id=link_id, size_bytes=size_bytes, digest=digest)
    return insertion.on_conflict_ignore()


@prepared.exists
def _has_blocklist(account_id: str) -> ModelSelect[TakenDown]:
    return TakenDown.select(TakenDown.link_id).where(TakenDown.account == account_id)


@prepared.rows(str)
def _list_digests_by_size(account_id: str, size_bytes: int) -> ModelSelect[TakenDown]:
    return TakenDown.select(TakenDown.digest).where(TakenDown.account == account_id, TakenDown.size_bytes == size_bytes)
