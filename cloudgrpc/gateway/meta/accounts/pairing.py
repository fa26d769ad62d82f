"""Store pairing codes, which let a signed-in device sign in another. Callers pass only keyed digests.

A code is stored in the row of the session that created it, so ending the session also invalidates the code. Verifying
the code replaces it with a verification token. Unlike a `Proof`, this token can only be used to sign in: an unlocked
phone mustn't be enough to close the account or change its email address.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import DevicePaired
from cloudgrpc.core.accounts.sessions import PAIRING_VALID_US
from cloudgrpc.errors import PairingCodeEnded
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import Account, Session
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.files.tree import Principal


def create(principal: Principal, session_id: str, digest: str, peer: PeerInfo) -> int:
    """Store a pairing code, replacing the session's previous one, and return its expiry time."""
    expires_at = now() + PAIRING_VALID_US
    change = Session.update(pairing_digest=digest, pairing_expires_at=expires_at)
    change.where(Session.session_id == session_id).execute()
    events.record(kinds.PairingCodeCreated(email=principal.email), account_id=principal.account_id, peer=peer)
    return expires_at


def verify(email: str, digest: str, proof_digest: str, peer: PeerInfo) -> None:
    """Exchange a code for a verification token, and notify the user. Raises: PairingCodeEnded."""
    account = locked(Account.select().where(Account.email == email)).first()
    if account is None or not _replace_digest(account.account_id, digest, proof_digest):
        raise PairingCodeEnded(email=email)
    events.record(kinds.PairingCodeUsed(email=email), account_id=account.account_id, peer=peer)
    notifications.add(email, DevicePaired(at=now()))


def use_token(account_id: str, proof_digest: str) -> bool:
    """Consume a pairing code's verification token. Return False if the account has no such token."""
    return _replace_digest(account_id, proof_digest, new_digest=None)


def revoke_all(account_id: str) -> None:
    Session.update(pairing_digest=None).where(Session.account == account_id).execute()


def _replace_digest(account_id: str, digest: str, new_digest: str | None) -> bool:
    moment = now()
    change = Session.update(pairing_digest=new_digest).where(
        Session.account == account_id,
        Session.expires_at > moment,
        Session.pairing_digest == digest,
        Session.pairing_expires_at > moment,
    )
    return bool(change.execute())
