"""Distinguish the files that editors create while saving from the user's own files.

A placeholder is an empty version that only reserves a name. A leftover is a temporary file, such as a lock file, that
can skip the trash when it's deleted.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.files.paths import name_key
from cloudgrpc.core.files.saves import MAX_SAVE_DURATION_US, SaveLeftover, classify_leftover
from cloudgrpc.core.files.temporary_names import is_temporary, parse_backup_name, parse_lock_name
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import damage, digests, tree
from cloudgrpc.gateway.meta.files.models import Entry, ScratchFile, Version
from cloudgrpc.gateway.meta.links.models import AlbumMember, Link
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelDelete, ModelInsert, ModelSelect

    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal

# The maximum number of versions to compare with one deleted file.
MAX_COMPARED_VERSIONS = 100


def mark(principal: Principal, file_id: str, name: str, placeholder_id: str = "") -> None:
    """Record that the user's access key created a file, if it's a placeholder or has a temporary name."""
    if principal.key and (placeholder_id or is_temporary(name)):
        unmark(file_id)
        _insert(entry_id=file_id, key_id=principal.key.key_id, placeholder_id=placeholder_id)


@prepared.change
def unmark(file_id: str) -> ModelDelete:
    return ScratchFile.delete().where(ScratchFile.entry == file_id)


def is_placeholder(file_id: str, version_id: str | None) -> bool:
    """Return whether a version only reserves the file's name."""
    row = _find(file_id)
    return row is not None and row[1] == version_id


def has_only_content(file_id: str) -> bool:
    """Return whether a file has no previous versions, shares or links."""
    return Version.select().where(Version.entry == file_id).count() == 1 and not _is_shared(file_id)


def is_leftover(principal: Principal, file: AccessibleEntry, documents: Sequence[str] = ()) -> bool:
    """Return whether a file is an editor's leftover, which can be deleted without losing any user data.

    The name alone is never enough. The file must have been created by the same access key. It must also either be the
    lock file for a document in the same folder, or be new and either empty or a copy of one of such a document's
    versions. `documents` lists the IDs of additional files to treat as such documents.
    """
    key_id, placeholder_id = _find(file.entry_id) or (None, None)
    if placeholder_id and placeholder_id == file.version_id:
        return has_only_content(file.entry_id)
    if key_id != tree.get_key_id(principal) or not is_temporary(file.name) or _is_shared(file.entry_id):
        return False
    version = Version.get_by_id(file.version_id)
    verdict = classify_leftover(
        file.name, version.size_bytes, now() - file.created_at, is_bare=has_only_content(file.entry_id)
    )
    if verdict in {SaveLeftover.YES, SaveLeftover.NO}:
        return verdict is SaveLeftover.YES
    is_sibling = Entry.parent == file.parent_id
    if documents:
        is_sibling |= Entry.entry_id.in_(documents[: tree.IDS_PER_STATEMENT])
    is_sibling &= (Entry.kind == "file") & (Entry.entry_id != file.entry_id)
    if verdict is SaveLeftover.IF_DOCUMENT_IS_BESIDE:
        suffix = name_key(parse_lock_name(file.name, version.size_bytes))
        return bool(Entry.select().where(is_sibling & Entry.name_key.endswith(suffix)).exists())
    # Look for a document that this file is a copy of: either one that has just changed or, if this file has a backup's
    # name, the document that the name refers to.
    is_original = (Entry.modified_at > now() - MAX_SAVE_DURATION_US) | (
        Entry.name_key == name_key(parse_backup_name(file.name))
    )
    same_size = Version.select(Version, Entry.account).join(Entry).where(Version.size_bytes == version.size_bytes)
    candidates = same_size.where(is_sibling & is_original, ~damage.is_unreachable()).limit(MAX_COMPARED_VERSIONS)
    return any(_is_copy(version, file.owner_id, candidate, principal) for candidate in candidates)


def _is_copy(version: Version, owner_id: str, other: Version, principal: Principal) -> bool:
    digest = digests.get_trusted_digest(version, sealing.get_wrapped_key(owner_id), principal)
    return digest != "" and digest == digests.get_trusted_digest(
        other, sealing.get_wrapped_key(other.entry.account_id), principal
    )


def _is_shared(file_id: str) -> bool:
    return any(table.select().where(table.entry == file_id).exists() for table in (Share, Link, AlbumMember))


@prepared.row(tuple[str, str])
def _find(entry_id: str) -> ModelSelect[ScratchFile]:
    return ScratchFile.select(ScratchFile.key_id, ScratchFile.placeholder_id).where(ScratchFile.entry == entry_id)


@prepared.change
def _insert(entry_id: str, key_id: str, placeholder_id: str) -> ModelInsert:
    return ScratchFile.insert(entry=entry_id, key_id=key_id, placeholder_id=placeholder_id)
