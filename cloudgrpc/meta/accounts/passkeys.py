"""Store passkeys, and open sessions with them. Each change locks the account, so none overtakes a sign-out."""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Any

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.device_links import USED_CHALLENGE_US
from cloudgrpc.core.accounts.notices import PasskeyAdded
from cloudgrpc.errors import PasskeyRefused, TooManyPasskeys
from cloudgrpc.meta.accounts import accounts, notices
from cloudgrpc.meta.accounts.models import Account, Passkey, Session, UsedChallenge
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.prepared import records, update_row

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import Visitor
    from cloudgrpc.meta.accounts.accounts import Caller, NewSession

MAX_PASSKEYS = 20  # of one account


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
    """Return the passkeys of an account, the newest first."""
    return records(ListedPasskey, _listed().where(Passkey.account == account_id).order_by(Passkey.created_at.desc()))


def find(credential_id: str, email: str) -> ListedPasskey:
    """Return a passkey of the account with this address, or of any if it is "". Raises: PasskeyRefused."""
    query = _listed().where(Passkey.credential_id == credential_id)
    if found := records(ListedPasskey, query.join(Account).where(Account.email == email) if email else query):
        return found[0]
    raise PasskeyRefused


def add(caller: Caller, credential_id: str, credential: str, host: str, visitor: Visitor) -> None:
    """Store a passkey. A repeated call changes nothing. Raises: SessionEnded, PasskeyRefused, TooManyPasskeys."""
    tree.lock([caller.account_id])
    accounts.find_caller_again(caller)
    if held := Passkey.get_or_none(Passkey.credential_id == credential_id):
        if (held.account_id, held.credential) != (caller.account_id, credential):
            raise PasskeyRefused
        return
    if len(list_all(caller.account_id)) >= MAX_PASSKEYS:
        raise TooManyPasskeys(most=MAX_PASSKEYS)
    passkey_id = new_id()
    facts = {"credential_id": credential_id, "credential": credential, "host": host, "client": visitor.client}
    Passkey.create(
        passkey_id=passkey_id, account=caller.account_id, made_in=caller.session_id, created_at=now(), **facts
    )
    events.record(kinds.PasskeyAdded(passkey_id=passkey_id), account_id=caller.account_id, visitor=visitor)
    notices.add(caller.email, PasskeyAdded(added_at=now()))


def log_in(passkey: ListedPasskey, nonce: str, session: NewSession) -> Caller:
    """Open a session for a verified passkey. `nonce`: of its challenge. Raises: PasskeyRefused, AccountDisabled."""
    tree.lock([passkey.account_id])
    _use_challenge(nonce)
    still_exists = Passkey.update(last_used_at=now()).where(Passkey.passkey_id == passkey.passkey_id).execute()
    if not still_exists:
        raise PasskeyRefused
    caller = accounts.open_session(Account.get_by_id(passkey.account_id), session)
    update_row(Session.digest, session.digest, passkey_id=passkey.passkey_id)
    return caller


def remove_own(caller: Caller, passkey_id: str, visitor: Visitor) -> None:
    """Remove a passkey if the caller has it, and end the other sessions that it has opened."""
    if remove(caller.account_id, Passkey.passkey_id == tree.sound(passkey_id), visitor=visitor):
        Session.delete().where(Session.passkey_id == passkey_id, Session.session_id != caller.session_id).execute()


def remove_of_session(caller: Caller, session_id: str, visitor: Visitor) -> None:
    """Remove the passkeys that a session has added or was opened with. A lost phone could sign in again otherwise."""
    used = Session.select(Session.passkey_id).where(Session.session_id == session_id)
    remove(caller.account_id, (Passkey.made_in == session_id) | Passkey.passkey_id.in_(used), visitor=visitor)


def remove(account_id: str, *which: Any, **cause: Any) -> int:
    """Remove the account's passkeys that meet the conditions, and return their number. `cause`: for the events."""
    tree.lock([account_id])
    found = list(Passkey.select().where(Passkey.account == account_id, *which))
    for passkey in found:
        passkey.delete_instance()
        events.record(kinds.PasskeyRemoved(passkey_id=passkey.passkey_id), account_id=account_id, **cause)
    return len(found)


def _use_challenge(nonce: str) -> None:
    """Record that a challenge has been answered. Raises: PasskeyRefused if it was answered before."""
    insert = UsedChallenge.insert(nonce=nonce, expires_at=now() + USED_CHALLENGE_US)
    is_new = insert.on_conflict_ignore().as_rowcount().execute()
    if not is_new:
        raise PasskeyRefused


def _listed() -> Any:
    return Passkey.select(*(getattr(Passkey, column.name).alias(column.name) for column in fields(ListedPasskey)))
