"""Read change tokens, which tell a client whether anything has changed in or under a folder.

`Entry.stamp`, `Entry.total_bytes` and `Entry.entry_number` are maintained by the triggers in triggers.sql, not by
application code. The triggers log each change in `EntryChange`, and apply the logged changes to all ancestor folders
when the transaction commits. Until then, the transaction itself still sees the old change tokens and sizes.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import ModelSelect, Select, Value, fn

from cloudgrpc.core.sharing.consent import ACCEPTED, WAITING
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rerun_in_thread_if
from cloudgrpc.gateway.meta.files import damage, tree
from cloudgrpc.gateway.meta.files.models import Entry, EntryChange, Version
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.sharing.models import Share, ShareName, is_unexpired
from cloudgrpc.gateway.meta.sharing.share_names import owner_folder_name

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal

FINGERPRINT = Cluster.select(Cluster.fingerprint)

# The entry number of the virtual folder that contains all shares. No real entry has this number.
SHARED_FOLDER_NUMBER = 1

# The maximum number of a user's shares to read on the event loop, including pending and inactive shares.
MAX_SHARES_IN_LOOP = 20


@dataclass(slots=True)
class ReceivedShareState:
    """The state of an entry that someone has shared with the user."""

    share_id: str
    entry_id: str
    name: str
    share_name: str
    permission: str
    owner_email: str
    # The entry number of the owner's root folder, which the user never sees.
    owner_number: int
    stamp: int
    size_bytes: int

    @property
    def owner(self) -> str:
        return owner_folder_name(self.owner_email)


def get_fingerprint() -> str:
    """Return a string that changes every time a backup is restored."""
    return "".join(_read_fingerprint())


def hash_state(*state: object) -> str:
    """Hash `state` into a change token for clients.

    `state` must include the fingerprint, because counter values repeat after a restore.
    """
    return hashlib.blake2s(repr(state).encode(), digest_size=16).hexdigest()


def make_listed_token(fingerprint: str, folder_id: str, stamp: int, principal: Principal | None) -> str:
    """Return the token in a folder's description. It covers the folder's contents, but not its path."""
    return hash_state(fingerprint, folder_id, stamp, principal and principal.account_id)


def get_for_folder(principal: Principal, folder_id: str) -> str:
    """Return a change token that covers a folder's path, its permission and everything under it.

    The root folder's token also covers the accepted shares and the newest pending share, but not their contents.
    Damage is only covered for the files directly in the folder.

    Raises: Missing.
    """
    folder = tree.resolve_folder(principal, folder_id)
    shares = (
        []
        if folder.depth
        else [
            (share.share_id, share.entry_id, share.name, share.permission) for share in list_received_shares(principal)
        ]
    )
    pending = [] if folder.depth else _get_newest_pending(principal.email)
    stamp, fingerprint, may_have_losses = _read_token_state(folder.entry_id) or (0, "", False)
    rerun_in_thread_if(lambda: bool(may_have_losses))
    damaged_ids = sorted(damage.list_damaged_children(folder.entry_id)) if may_have_losses else []
    return hash_state(
        folder.entry_id, (stamp, fingerprint), folder.path, folder.permission, *shares, *pending, *damaged_ids
    )


def touch(entry_id: str | None) -> None:
    """Update the change tokens of an entry and its ancestors."""
    prepared.insert_row(EntryChange, entry_id=entry_id, added_bytes=0)


def list_received_shares(principal: Principal) -> list[ReceivedShareState]:
    """Return the accepted shares that `sharing.list_received` lists, using a single query."""
    if tree.is_confined(principal):
        return []
    rerun_in_thread_if(lambda: _has_many_shares(principal.email))
    return list_accepted_shares(principal.email, now())


@prepared.rows(ReceivedShareState)
def list_accepted_shares(email: str, moment: int) -> ModelSelect[Share]:
    return _select_received((Share.email == email) & (Share.consent == ACCEPTED), moment)


@prepared.rows(ReceivedShareState)
def list_pending_shares(email: str, owner: str, moment: int) -> ModelSelect[Share]:
    """Return one owner's shares that the user at `email` hasn't responded to yet.

    `owner` is the owner's name as it appears in paths.
    """
    entry_ids = ShareName.select(ShareName.entry_id).where(ShareName.email == email, ShareName.owner == owner)
    return _select_received(Share.entry.in_(entry_ids) & (Share.email == email) & (Share.consent == WAITING), moment)


@prepared.exists
def _has_many_shares(email: str) -> ModelSelect[ShareName]:
    return ShareName.select(ShareName.email).where(ShareName.email == email).limit(1).offset(MAX_SHARES_IN_LOOP)


@prepared.rows(str)
def _get_newest_pending(email: str) -> ModelSelect[Share]:
    query = Share.select(Share.share_id).where(Share.email == email, Share.consent == WAITING)
    return query.order_by(Share.created_at.desc(), Share.share_id.desc()).limit(1)


def _select_received(which: Any, moment: int) -> ModelSelect[Share]:
    """Build a query for `ReceivedShareState` rows: the shares that match `which` and grant access at `moment`.

    This excludes expired and suspended shares, deleted entries, and owners whose accounts are closed or disabled.
    """
    is_active = is_unexpired(Share.until_at, moment) & ~Share.is_suspended
    is_open = Account.closes_at.is_null() & Account.disabled_at.is_null()
    shared = Entry.alias()
    root = Entry.alias()
    size_bytes = Version.select(Version.size_bytes).where(Version.version_id == shared.version_id)
    return (
        Share.select(
            Share.share_id,
            shared.entry_id,
            shared.name,
            Share.name.alias("share_name"),
            Share.permission,
            Account.email.alias("owner_email"),
            root.select(root.entry_number).where(root.entry_id == Account.root_id).alias("owner_number"),
            shared.stamp,
            fn.COALESCE(size_bytes, shared.total_bytes).alias("size_bytes"),
        )
        .join(Account)
        .join_from(Share, shared, on=(shared.entry_id == Share.entry))
        # If `which` were repeated here, PostgreSQL would scan all of the user's shares once per share.
        .where(is_active, is_open, Share.share_id.in_(_select_live_shares(which)))
        .order_by(Share.created_at, Share.share_id)
    )


def _select_live_shares(which: Any) -> Select:
    """Build a query for the IDs of the matching shares whose entries are under their owner's root folder."""
    root_id = Account.select(Account.root_id).where(Account.account_id == Share.account)
    first = Share.select(Share.share_id, root_id, Share.entry, Value(0)).where(which)
    chain = first.cte("chain", recursive=True, columns=("share_id", "root_id", "entry_id", "step"))
    parent_id = Entry.select(Entry.parent).where(Entry.entry_id == chain.c.entry_id)
    can_continue = chain.c.entry_id.is_null(False) & (chain.c.step < tree.MAX_RECURSION_DEPTH)
    chain = chain.union_all(
        chain.select(chain.c.share_id, chain.c.root_id, parent_id, chain.c.step + 1).where(can_continue)
    )
    return chain.select_from(chain.c.share_id).where(chain.c.entry_id == chain.c.root_id)


@prepared.rows(str)
def _read_fingerprint() -> ModelSelect[Cluster]:
    return FINGERPRINT


@prepared.row(tuple[int, str, int])
def _read_token_state(entry_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.stamp, FINGERPRINT, damage.may_have_losses()).where(Entry.entry_id == entry_id)
