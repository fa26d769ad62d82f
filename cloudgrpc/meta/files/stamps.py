"""Read the stamps that tell a client whether anything has changed in or below a folder.

No writer maintains `Entry.stamp`, `Entry.total_bytes` or `Entry.entry_number`: the triggers of migration 0016 do. They
note each change in `EntryChange`, and apply the notes to all folders above when the transaction commits. Until then,
the transaction itself reads the earlier stamps and sizes.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import JOIN, Value, fn

from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.models import Account, Cluster, Entry, Share, Version
from cloudgrpc.meta.prepared import Prepared, Records, blank

if TYPE_CHECKING:
    from cloudgrpc.meta.files.tree import Person

FINGERPRINT = Cluster.select(Cluster.fingerprint)
SHARED_NUMBER = 1  # of the virtual folder with all shares; no entry has it


@dataclass(slots=True)
class Received:
    """The state of an entry that somebody shares with the person."""

    share_id: str
    entry_id: str
    share_name: str
    permission: str
    owner_email: str
    owner_number: int  # of the owner's root folder, which the person never sees
    stamp: int
    size_bytes: int


def fingerprint() -> str:
    """Return a text that each restore of a backup changes."""
    return "".join(_FINGERPRINT.column())


def digest(*state: object) -> str:
    """Return a stamp for clients. `state` must include the fingerprint, because counters repeat after a restore."""
    return hashlib.blake2s(repr(state).encode(), digest_size=16).hexdigest()


def of_folder(person: Person, folder_id: str) -> str:
    """Return a stamp of a folder's path, permission and everything below it. Raises: Missing."""
    folder = tree.reach_folder(person, folder_id)
    return digest(folder.entry_id, _STAMP.one(id=folder.entry_id), folder.path, folder.permission)


def received(person: Person) -> list[Received]:
    """Return the shares that `sharing.with_me` lists, by one query."""
    return [] if tree.is_confined(person) else _RECEIVED.all(email=person.email, now=now())


def _received() -> Any:
    is_active = (Share.until_at.is_null() | (Share.until_at > blank("now"))) & ~Share.is_suspended
    first = Share.select(Share.share_id, Share.entry, Value(0)).where((Share.email == blank("email")) & is_active)
    chain = first.cte("chain", recursive=True, columns=("share_id", "entry_id", "step"))
    parent_id = Entry.select(Entry.parent).where(Entry.entry_id == chain.c.entry_id)
    goes_on = chain.c.entry_id.is_null(False) & (chain.c.step < tree.MAX_STEPS)
    chain = chain.union_all(chain.select(chain.c.share_id, parent_id, chain.c.step + 1).where(goes_on))
    shared, own = Entry.alias(), Version.select(Version.size_bytes)
    return (
        tree.entries_of(
            chain,
            Share.share_id,
            shared.entry_id,
            Share.name.alias("share_name"),
            Share.permission,
            Account.email.alias("owner_email"),
            Entry.entry_number.alias("owner_number"),
            shared.stamp,
            fn.COALESCE(own.where(Version.version_id == shared.version_id), shared.total_bytes).alias("size_bytes"),
        )
        .join(Account, JOIN.CROSS)
        .join(Share, JOIN.CROSS)
        .join(shared, JOIN.CROSS)
        .where(
            Account.account_id == Entry.account,
            Account.root_id == Entry.entry_id,  # so the shared entry is live
            Account.closes_at.is_null() & Account.disabled_at.is_null(),
            Share.share_id == chain.c.share_id,
            shared.entry_id == Share.entry,
        )
        .order_by(Share.share_id)
    )


_FINGERPRINT = Prepared(lambda: FINGERPRINT)
_STAMP = Prepared(lambda: Entry.select(Entry.stamp, FINGERPRINT).where(Entry.entry_id == blank("id")))
_RECEIVED = Records(Received, _received)
