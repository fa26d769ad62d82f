"""Distinguish the owner's files from those a member or link visitor uploaded, changed, renamed or moved."""

from __future__ import annotations

from typing import Any

from peewee import Expression, ModelSelect, fn

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files.models import Entry, Version

_Authored = Version.alias("authored")
_Owner = Account.alias("author")


def is_owners_own(entry: Any) -> Any:
    """Return the condition that a file's owner chose its name, folder and content. `entry` is `Entry` or an alias."""
    return ~entry.is_foreign & _has_owners_version(entry, _Authored.version_id == entry.version_id)


def is_placed_by_owner(entry: Any) -> Any:
    """Return the condition that a file's owner put it there, even if someone else has overwritten it since."""
    return ~entry.is_foreign & _has_owners_version(entry, _Authored.entry == entry.entry_id)


def is_copy_foreign(entry: Any) -> Any:
    """Return `is_foreign` for a copy of an entry.

    The copy has a new author, so this flag is the only record of whose work it was.
    """
    return entry.is_foreign | ((entry.kind == "file") & ~is_owners_own(entry))


@prepared.exists
def is_from_visitor(version_id: str) -> ModelSelect[Version]:
    return Version.select(Version.version_id).where(Version.version_id == version_id, Version.is_from_visitor)


def get_original_for_copy(entry_id: str) -> Entry:
    """Return the attributes that a copy inherits from an entry."""
    query = Entry.select(Entry.name, Entry.modified_ns, Entry.mode, Entry.is_hidden, Entry.is_locked)
    query = query.select_extend(Entry.s3_metadata, is_copy_foreign(Entry).alias("is_foreign"))
    original: Entry = query.where(Entry.entry_id == entry_id).get()
    return original


def _has_owners_version(entry: Any, is_candidate: Any) -> Expression:
    # `Version.is_foreign` doesn't say who wrote the content, because a new version inherits it with the mode.
    email = _Owner.select(_Owner.email).where(_Owner.account_id == entry.account)
    # The concatenation stops the database from using the author index, where every one of the owner's versions would
    # match.
    is_by_owner = _Authored.made_by.concat("") == email
    # These are scalar subqueries, because PostgreSQL may turn an EXISTS into a scan of all versions.
    return _Authored.select(fn.COUNT(_Authored.version_id)).where(is_candidate, is_by_owner) > 0
