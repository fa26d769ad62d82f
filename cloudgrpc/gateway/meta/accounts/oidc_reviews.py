"""Ask an address's owner whether they created the account that an identity provider opened for that address.

An account that was created without our own code may belong to an impostor (account pre-hijacking). Its link stays under
review until a session that has proved the address answers. The impostor's sessions can't answer, and can't hide the
question by removing or replacing the link, or by signing the owner out as soon as they arrive.
"""

from __future__ import annotations

from enum import StrEnum
from typing import TYPE_CHECKING, Any, Protocol
from urllib.parse import urlsplit

from cloudgrpc.core.accounts.notifications import OidcLinkedNotification
from cloudgrpc.errors import OidcReviewNeeded
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import OidcLink, Session
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.prepared import update_row

if TYPE_CHECKING:
    from peewee import ModelSelect

# How long the owner's new session is protected from the others. It's short, so that an honest user who never answers
# can still sign out a lost device.
TIME_TO_ANSWER_US = 10 * 60 * 1_000_000


class SignedInUser(Protocol):
    """The part of `accounts.Caller` that's needed here. That module imports this one."""

    @property
    def account_id(self) -> str: ...
    @property
    def email(self) -> str: ...
    @property
    def session_id(self) -> str: ...


class ReviewState(StrEnum):
    """Whether the address's owner has accepted a link. One that a session added starts as confirmed."""

    UNCONFIRMED = "unconfirmed"
    OWNER_NOTIFIED = "notified"
    CONFIRMED = "confirmed"


def record_sign_in(caller: SignedInUser, *, is_paired: bool) -> None:
    """Notify the owner at their first sign-in with a code or an admin's link. The account must be locked."""
    link = _find_under_review(caller.account_id)
    if link is None:
        return
    if is_paired:
        # A pairing code doesn't prove the address, so the session counts as one that the link started.
        update_row(Session.session_id, caller.session_id, oidc_link_id=link.link_id)
    elif link.review_state == ReviewState.UNCONFIRMED:
        update_row(OidcLink.link_id, link.link_id, review_state=ReviewState.OWNER_NOTIFIED.value)
        notice = OidcLinkedNotification(
            provider=urlsplit(link.issuer).hostname or link.issuer,
            # The address alone isn't enough, because an impostor's is the same as the owner's.
            identity=f"{link.email} ({link.subject})",
            added_at=link.created_at,
            created_account=True,
        )
        notifications.add(caller.email, notice)


def is_under_review(account_id: str) -> bool:
    return _find_under_review(account_id) is not None


def is_due(caller: SignedInUser) -> bool:
    """Return whether this session should be asked about the account's link."""
    return is_under_review(caller.account_id) and _has_proved_address(caller.session_id)


def is_reserved_for_owner(caller: SignedInUser) -> bool:
    """Return whether the link is under review, and this session can't answer."""
    return is_under_review(caller.account_id) and not _has_proved_address(caller.session_id)


def check_can_sign_out(caller: SignedInUser, targets: Any) -> None:
    """Check that signing out the sessions that match `targets` won't stop the owner from answering.

    The account must be locked. Raises: OidcReviewNeeded.
    """
    is_new = Session.created_at > now() - TIME_TO_ANSWER_US
    if is_reserved_for_owner(caller) and _select_proved_sessions().where(targets, is_new).exists():
        raise OidcReviewNeeded


def confirm(caller: SignedInUser) -> None:
    """Record that the linked identity is the owner's. Raises: OidcReviewNeeded."""
    link = _find_under_review(caller.account_id)
    if link is None:
        return
    if not _has_proved_address(caller.session_id):
        raise OidcReviewNeeded
    update_row(OidcLink.link_id, link.link_id, review_state=ReviewState.CONFIRMED.value)


@prepared.row(OidcLink)
def _find_under_review(account_id: str) -> ModelSelect[OidcLink]:
    is_open = OidcLink.review_state != ReviewState.CONFIRMED.value
    return OidcLink.select().where(OidcLink.account == account_id, is_open)


@prepared.exists
def _has_proved_address(session_id: str) -> ModelSelect[Session]:
    return _select_proved_sessions().where(Session.session_id == session_id)


def _select_proved_sessions() -> ModelSelect[Session]:
    return Session.select(Session.digest).where(Session.passkey_id == "", Session.oidc_link_id == "")
