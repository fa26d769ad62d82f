"""Link accounts to their identities at an OpenID Connect provider, and start sessions with those identities.

Linking an existing account requires a signed-in session. A matching email address isn't enough, because some providers
let users edit theirs. As with passkeys, every change locks the account first.
"""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Unpack

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import OidcLinkedNotification
from cloudgrpc.core.accounts.oidc import NextStep, decide_next_step
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.errors import OidcFailed, OidcLinkTaken, OidcReviewNeeded, ProofMissing
from cloudgrpc.gateway.meta.accounts import accounts, invitations, notifications, oidc_reviews
from cloudgrpc.gateway.meta.accounts.models import Account, OidcLink, Session
from cloudgrpc.gateway.meta.accounts.oidc_reviews import ReviewState
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.prepared import fetch_records, update_row

if TYPE_CHECKING:
    from peewee import Expression

    from cloudgrpc.core.accounts.oidc import AddressPolicy, OidcIdentity, OidcTicket
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.gateway.meta.accounts.accounts import Caller, NewSession
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy


@dataclass(frozen=True)
class ListedOidcLink:
    issuer: str
    subject: str
    email: str
    created_at: int
    last_used_at: int | None


@dataclass(frozen=True)
class SignInPlan:
    """How an identity can sign in, and the account's email address. `account_id` is only set if it must be linked."""

    next_step: NextStep
    email: str
    account_id: str = ""


def find(account_id: str) -> ListedOidcLink | None:
    columns = [getattr(OidcLink, field.name) for field in fields(ListedOidcLink)]
    return next(
        iter(fetch_records(ListedOidcLink, OidcLink.select(*columns).where(OidcLink.account == account_id))), None
    )


def find_account_email(identity: OidcIdentity) -> str:
    """Return the email address of the account that an identity is linked to, or ""."""
    return Account.select(Account.email).join(OidcLink).where(_matches(identity)).scalar() or ""


def plan_sign_in(
    identity: OidcIdentity, addresses: AddressPolicy, site: SiteSettings, *, is_fresh: bool, link_to: str = ""
) -> SignInPlan:
    """Look up an identity and decide its next step. `link_to` is the ID of the account that asked to link it, if any.

    Raises: OidcEmailUnverified, NotInvited.
    """
    linked_email = find_account_email(identity)
    account_id = Account.select(Account.account_id).where(Account.email == identity.email).scalar() or ""
    step = decide_next_step(
        identity,
        addresses,
        is_fresh=is_fresh,
        is_linking=bool(link_to),
        is_linked=bool(linked_email),
        has_account=bool(account_id),
    )
    if link_to:
        return SignInPlan(step, "", link_to)
    if step is NextStep.ENROLL:
        invitations.check_can_sign_up(identity.email, site)
    return SignInPlan(step, linked_email or identity.email, account_id if step is NextStep.LINK else "")


def log_in(ticket: OidcTicket, session: NewSession) -> Caller:
    """Start a session for the account that the ticket's identity is linked to. Raises: OidcFailed, AccountDisabled."""
    link = OidcLink.get_or_none(_matches(ticket.identity))
    if link is None:
        raise OidcFailed
    tree.lock([link.account_id])
    _use_ticket(ticket, is_allowed=not ticket.account_id)
    change = OidcLink.update(last_used_at=now(), email=ticket.identity.email or link.email)
    still_exists = change.where(OidcLink.link_id == link.link_id).execute()
    if not still_exists:
        raise OidcFailed
    caller = accounts.open_session(Account.get_by_id(link.account_id), session)
    update_row(Session.digest, session.digest, oidc_link_id=link.link_id)
    return caller


def enroll(
    ticket: OidcTicket,
    full_name: str,
    session: NewSession,
    policy: OvercommitPolicy,
    site: SiteSettings,
    *,
    addresses: AddressPolicy,
    proof: str,
) -> Caller:
    """Create a linked account for the ticket's email address, with its first session.

    `proof` is the digest of the verification token for that address, or "" if there is none.

    Raises: OidcFailed, OidcEmailUnverified, ProofMissing, OidcLinkTaken, and the errors of `accounts.sign_up`.
    """
    identity = ticket.identity
    step = decide_next_step(identity, addresses, is_fresh=ticket.is_fresh)
    _use_ticket(ticket, is_allowed=not ticket.account_id and step in {NextStep.ENROLL, NextStep.CONFIRM})
    state = ReviewState.UNCONFIRMED
    if step is NextStep.CONFIRM:
        # Without a token, `use_proof` would accept a code that someone else verified on the same connection.
        if not proof:
            raise ProofMissing(email=identity.email)
        accounts.use_proof(identity.email, proof, session.peer)
        state = ReviewState.CONFIRMED
    caller = accounts.sign_up(identity.email, full_name, session, policy, site)
    link_id = _insert(caller.account_id, identity, session.peer, state, made_in="")
    update_row(Session.digest, session.digest, oidc_link_id=link_id)
    return caller


def add(caller: Caller, ticket: OidcTicket, addresses: AddressPolicy, provider: str, peer: PeerInfo) -> None:
    """Link an identity to the caller's account in place of any other, and notify the owner. Retrying has no effect.

    `provider` is the provider's name, for the notification.

    Raises: SessionEnded, OidcFailed, OidcReviewNeeded, OidcLinkTaken.
    """
    tree.lock([caller.account_id])
    # The session may have been signed out while this transaction was waiting for the lock.
    accounts.refresh_caller(caller)
    identity = ticket.identity
    if OidcLink.select().where(_matches(identity), OidcLink.account == caller.account_id).exists():
        return
    is_for_caller = ticket.account_id == caller.account_id if ticket.account_id else identity.email == caller.email
    step = decide_next_step(identity, addresses, is_fresh=ticket.is_fresh, is_linking=True)
    _use_ticket(ticket, is_allowed=is_for_caller and step is NextStep.LINK)
    # Even the owner has to answer first, or an impostor's keys and passkeys would go unnoticed.
    if addresses.gives_codes and oidc_reviews.is_under_review(caller.account_id):
        raise OidcReviewNeeded
    remove_own(caller, peer)
    _insert(caller.account_id, identity, peer, ReviewState.CONFIRMED, made_in=caller.session_id)
    notifications.add(caller.email, OidcLinkedNotification(provider=provider, identity=identity.label, added_at=now()))


def remove_own(caller: Caller, peer: PeerInfo) -> None:
    """Remove the caller's link, if any, and sign out the sessions that it started, except the current one."""
    if link_id := remove(caller.account_id, peer=peer):
        was_started_by_link = (Session.account == caller.account_id) & (Session.oidc_link_id == link_id)
        Session.delete().where(was_started_by_link, Session.session_id != caller.session_id).execute()


def remove_unless_used_by(caller: Caller, peer: PeerInfo, *, made_in: str | None = None) -> None:
    """Remove the caller's link, unless their current session added it or signed in with it.

    Otherwise, someone who had borrowed a session could link their own identity, and get back in after being signed
    out. If `made_in` is a session ID, only remove a link that was added by that session. A link under review is only
    removed by a session that has proved the address.
    """
    used_link_ids = Session.select(Session.oidc_link_id).where(Session.session_id == caller.session_id)
    conditions = [OidcLink.made_in != caller.session_id, OidcLink.link_id.not_in(used_link_ids)]
    if made_in is not None:
        conditions.append(OidcLink.made_in == made_in)
    tree.lock([caller.account_id])
    is_match = OidcLink.select().where(OidcLink.account == caller.account_id, *conditions).exists()
    if is_match and not oidc_reviews.is_reserved_for_owner(caller):
        remove_own(caller, peer)


def remove(account_id: str, **cause: Unpack[events.EventCause]) -> str:
    """Remove an account's link, and return its ID, or "" if there was none.

    `cause` contains keyword arguments for `events.record` that identify who is removing it.
    """
    tree.lock([account_id])
    link = OidcLink.get_or_none(OidcLink.account == account_id)
    if link is None:
        return ""
    link.delete_instance()
    revocations.record(RevocationKind.OIDC_LINK, link.link_id)
    events.record(kinds.OidcUnlinked(issuer=link.issuer), account_id=account_id, **cause)
    return str(link.link_id)


def _insert(account_id: str, identity: OidcIdentity, peer: PeerInfo, review_state: ReviewState, *, made_in: str) -> str:
    """Store a link and return its ID. Raises: OidcLinkTaken."""
    link_id = new_id()
    insert = OidcLink.insert(
        link_id=link_id,
        account=account_id,
        issuer=identity.issuer,
        subject=identity.subject,
        email=identity.email,
        made_in=made_in,
        review_state=review_state.value,
        created_at=now(),
    )
    if not insert.on_conflict_ignore().as_rowcount().execute():
        raise OidcLinkTaken
    events.record(kinds.OidcLinked(issuer=identity.issuer), account_id=account_id, peer=peer)
    return link_id


def _use_ticket(ticket: OidcTicket, *, is_allowed: bool) -> None:
    """Redeem a ticket. Raises: OidcFailed if this use of it isn't allowed, or it has been used before."""
    if not is_allowed or not accounts.use_nonce(ticket.nonce):
        raise OidcFailed


def _matches(identity: OidcIdentity) -> Expression:
    return (OidcLink.issuer == identity.issuer) & (OidcLink.subject == identity.subject)
