"""Store passkeys' public keys, and start sessions with them.

Every change locks the account first. Otherwise a stolen session could add a passkey just as the owner signs that
session out, or a passkey could start a session just as the owner removes it.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Unpack

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import PasskeyAddedNotification
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.errors import PasskeyRefused, TooManyPasskeys
from cloudgrpc.gateway.meta.accounts import accounts, notifications
from cloudgrpc.gateway.meta.accounts.models import Account, Passkey, Session
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.prepared import fetch_records, update_row

if TYPE_CHECKING:
    from peewee import ColumnBase, ModelSelect

    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.accounts.accounts import Caller, NewSession

# The limit per account.
MAX_PASSKEYS = 20


@dataclass(frozen=True)
class ListedPasskey:
    passkey_id: str
    account_id: str
    credential: str
    host: str
    client: str
    created_at: int
    last_used_at: int | None


def list_all(account_id: str) -> list[ListedPasskey]:
    """Return an account's passkeys, newest first."""
    query = _select_listed().where(Passkey.account == account_id).order_by(Passkey.created_at.desc())
    return fetch_records(ListedPasskey, query)


def find(credential_id: str, email: str) -> ListedPasskey:
    """Return the passkey with this credential ID.

    If `email` isn't "", the passkey must belong to that account.

    Raises: PasskeyRefused.
    """
    query = _select_listed().where(Passkey.credential_id == credential_id)
    if email:
        query = query.join(Account).where(Account.email == email)
    matches = fetch_records(ListedPasskey, query)
    if not matches:
        belongs_to_other_account = Passkey.select().where(Passkey.credential_id == credential_id).exists()
        raise PasskeyRefused(is_unknown=not belongs_to_other_account)
    return matches[0]


def find_owner_email(passkey: ListedPasskey) -> str:
    """Return the email address of the passkey's account. Raises: PasskeyRefused if the account no longer exists."""
    email: str | None = Account.select(Account.email).where(Account.account_id == passkey.account_id).scalar()
    if email is None:
        raise PasskeyRefused
    return email


def add(caller: Caller, credential_id: str, credential: str, host: str, peer: PeerInfo) -> None:
    """Store a passkey and notify its owner. Retrying has no effect.

    `credential` contains the public key, and `credential_id` is the browser's ID for it. `host` is the server's
    hostname; browsers don't offer the passkey anywhere else.

    Raises: SessionEnded, PasskeyRefused, TooManyPasskeys.
    """
    tree.lock([caller.account_id])
    # The session may have been signed out while this transaction was waiting for the lock.
    accounts.refresh_caller(caller)

    existing = Passkey.get_or_none(Passkey.credential_id == credential_id)
    if existing:
        is_retry = existing.account_id == caller.account_id and existing.credential == credential
        if is_retry:
            return
        raise PasskeyRefused
    if len(list_all(caller.account_id)) >= MAX_PASSKEYS:
        raise TooManyPasskeys(most=MAX_PASSKEYS)

    passkey_id = new_id()
    Passkey.create(
        passkey_id=passkey_id,
        account=caller.account_id,
        credential_id=credential_id,
        credential=credential,
        host=host,
        client=peer.client,
        made_in=caller.session_id,
        created_at=now(),
    )
    events.record(kinds.PasskeyAdded(passkey_id=passkey_id), account_id=caller.account_id, peer=peer)
    notifications.add(caller.email, PasskeyAddedNotification(added_at=now()))


def log_in(passkey: ListedPasskey, nonce: str, session: NewSession) -> Caller:
    """Start a session for a passkey that signed the challenge with this nonce.

    The caller must have verified the signature. Each nonce works only once, so a recorded response can't be replayed.
    The session records its passkey, so that removing the passkey signs the session out.

    Raises: PasskeyRefused, AccountDisabled.
    """
    tree.lock([passkey.account_id])
    _use_challenge(nonce)
    still_exists = Passkey.update(last_used_at=now()).where(Passkey.passkey_id == passkey.passkey_id).execute()
    if not still_exists:
        raise PasskeyRefused
    caller = accounts.open_session(Account.get_by_id(passkey.account_id), session)
    update_row(Session.digest, session.digest, passkey_id=passkey.passkey_id)
    return caller


def remove_own(caller: Caller, passkey_id: str, peer: PeerInfo) -> None:
    """Remove a passkey if it belongs to the caller, and sign out its sessions except the current one."""
    removed_count = remove(caller.account_id, Passkey.passkey_id == tree.replace_nul(passkey_id), peer=peer)
    if removed_count:
        Session.delete().where(Session.passkey_id == passkey_id, Session.session_id != caller.session_id).execute()


def remove_for_session(caller: Caller, session_id: str, peer: PeerInfo) -> None:
    """Remove the passkeys that a session added or signed in with, so that a lost phone can't sign in again."""
    was_added_by_session = Passkey.made_in == session_id
    has_opened_session = Passkey.passkey_id.in_(
        Session.select(Session.passkey_id).where(Session.session_id == session_id)
    )
    remove(caller.account_id, was_added_by_session | has_opened_session, peer=peer)


def remove(account_id: str, *conditions: ColumnBase, **cause: Unpack[events.EventCause]) -> int:
    """Remove the account's passkeys that match all `conditions`, and return how many were removed.

    `cause` contains keyword arguments for `events.record` that identify who is removing them.
    """
    tree.lock([account_id])
    matches = list(Passkey.select().where(Passkey.account == account_id, *conditions))
    for passkey in matches:
        passkey.delete_instance()
        revocations.record(RevocationKind.PASSKEY, passkey.passkey_id)
        events.record(kinds.PasskeyRemoved(passkey_id=passkey.passkey_id), account_id=account_id, **cause)
    return len(matches)


def _use_challenge(nonce: str) -> None:
    """Mark a challenge as used. Raises: PasskeyRefused if it has been used before."""
    if not accounts.use_nonce(nonce):
        raise PasskeyRefused


def _select_listed() -> ModelSelect[Passkey]:
    """Return a query that selects the fields of `ListedPasskey`."""
    columns = [getattr(Passkey, field.name).alias(field.name) for field in fields(ListedPasskey)]
    return Passkey.select(*columns)
