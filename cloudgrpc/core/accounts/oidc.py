"""Decide what an identity from an OpenID Connect provider may do, and define the tokens that carry a sign-in.

The tokens are signed but not encrypted. The browser keeps them, so any gateway can handle any step.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.core.accounts.sign_in_links import has_no_mailbox
from cloudgrpc.errors import InvalidField, OidcEmailUnverified, OidcNotReauthenticated

if TYPE_CHECKING:
    from collections.abc import Mapping

# The web app's route that the provider redirects to.
REDIRECT_PATH = "/signin/oidc"

# Long enough to reset a forgotten password at the provider.
FLOW_LIFETIME_US = 30 * 60 * 1_000_000
# Long enough to read the terms, or to wait for an emailed code.
TICKET_LIFETIME_US = 15 * 60 * 1_000_000
# How long before a flow began the user may have authenticated, and still count as the person at the keyboard. It's also
# sent as `max_age`, where 0 makes some providers loop.
MAX_AUTH_AGE_S = 60

GMAIL_DOMAINS = ("@gmail.com", "@googlemail.com")
MAX_NAME_CLAIM_LENGTH = 100


class OidcFlow(msgspec.Struct, frozen=True, array_like=True, tag=3):
    """A sign-in that has been started. `account_id` is the account that is being linked, or "" for a sign-in."""

    seed: str
    account_id: str
    asked_at: int
    # Whether the provider was asked to authenticate the user again, instead of relying on its cookie.
    reauthenticates: bool = False


@dataclass(frozen=True)
class FlowSecrets:
    """The values that tie the provider's responses to one flow. `code_verifier` is PKCE's secret (RFC 7636)."""

    state: str
    nonce: str
    code_verifier: str


class OidcIdentity(msgspec.Struct, frozen=True, array_like=True):
    """A user at the provider. Only `issuer` and `subject` identify them, because the email address can change."""

    issuer: str
    subject: str
    # "" if the provider didn't give a usable address.
    email: str
    # The provider's own claim, which doesn't prove that the user can read the mailbox.
    is_email_verified: bool
    full_name: str = ""
    username: str = ""
    # Whether the `hd` claim is set. At Google, it means that the address belongs to a Workspace domain.
    has_hosted_domain: bool = False

    @property
    def label(self) -> str:
        """The text that tells a person whose identity this is, such as "Dora Eto (dora, dora@example.org)"."""
        first, *others = dict.fromkeys(filter(None, [self.full_name, self.username, self.email])) or [self.subject]
        return f"{first} ({', '.join(others)})" if others else first


class OidcTicket(msgspec.Struct, frozen=True, array_like=True, tag=4):
    """Single-use proof that the provider has authenticated a user.

    If `account_id` is set, the ticket can only link the identity to that account. Otherwise it can sign in, sign up, or
    link the identity to the account that has the same email address.
    """

    identity: OidcIdentity
    account_id: str
    nonce: str
    asked_at: int
    # See `is_fresh_authentication`.
    is_fresh: bool = False


class NextStep(StrEnum):
    """What a client does after returning from the provider."""

    LOG_IN = "login"
    ENROLL = "enroll"
    LINK = "link"
    # Verify the address with our own code, then sign up or link.
    CONFIRM = "confirm"
    REAUTHENTICATE = "reauthenticate"
    CANCELLED = "cancelled"


@dataclass(frozen=True)
class AddressPolicy:
    """The settings that decide when the provider's word for an email address is enough."""

    is_google: bool = False
    trusts_emails: bool = False
    gives_codes: bool = True

    def accepts(self, identity: OidcIdentity) -> bool:
        """Return whether an identity's address needs no confirmation with our own code."""
        if self.trusts_emails:
            return True
        # Google only vouches for the mailboxes that it hosts. Any other address may have changed hands.
        is_hosted_by_google = self.is_google and (identity.has_hosted_domain or identity.email.endswith(GMAIL_DOMAINS))
        # Without codes, the address's real owner can't sign in to an account that someone else has created.
        return identity.is_email_verified and (is_hosted_by_google or not self.gives_codes)


def decide_next_step(
    identity: OidcIdentity,
    policy: AddressPolicy,
    *,
    is_fresh: bool,
    is_linking: bool = False,
    is_linked: bool = False,
    has_account: bool = False,
) -> NextStep:
    """Decide what an identity may do.

    `is_fresh`: see `is_fresh_authentication`. `is_linking`: a signed-in user wants to link it. `is_linked`: it's
    already linked to an account. `has_account`: an account has its email address.

    Raises: OidcEmailUnverified.
    """
    if is_linking:
        return NextStep.LINK if is_fresh else NextStep.REAUTHENTICATE
    if is_linked:
        return NextStep.LOG_IN
    is_accepted = policy.accepts(identity)
    if not identity.email or not (is_accepted or policy.gives_codes):
        raise OidcEmailUnverified
    if is_accepted and not has_account:
        return NextStep.ENROLL
    # The mailbox's owner is about to give this identity access, so it mustn't come from someone else's cookie.
    if not is_fresh:
        return NextStep.REAUTHENTICATE
    # CONFIRM doesn't depend on `has_account`, so that only an address's owner can find out whether it has an account.
    return NextStep.LINK if is_accepted else NextStep.CONFIRM


def is_fresh_authentication(flow: OidcFlow, auth_age_s: float | None, now: int) -> bool:
    """Return whether the user authenticated for this flow, as far as the provider lets us know.

    `auth_age_s` is the time since they did, or None if the provider doesn't say. Then having asked has to be enough.

    Raises: OidcNotReauthenticated if the provider was asked to authenticate them again, and didn't.
    """
    if auth_age_s is None:
        return flow.reauthenticates
    is_fresh = auth_age_s <= (now - flow.asked_at) / 1_000_000 + MAX_AUTH_AGE_S
    if flow.reauthenticates and not is_fresh:
        raise OidcNotReauthenticated
    return is_fresh


def build_identity(issuer: str, subject: str, claims: Mapping[str, object]) -> OidcIdentity:
    """Build an identity from the provider's claims, ignoring an email address that no account could have."""
    address = _read_address(claims.get("email"))
    verified = claims.get("email_verified")
    return OidcIdentity(
        issuer,
        subject,
        address,
        # Amazon Cognito sends the boolean as a string.
        is_email_verified=bool(address) and (verified is True or verified == "true"),
        full_name=_read_name(claims.get("name")),
        username=_read_name(claims.get("preferred_username")),
        has_hosted_domain=bool(claims.get("hd")),
    )


def _read_address(claim: object) -> str:
    try:
        address = check_email(claim) if isinstance(claim, str) else ""
    except InvalidField:
        return ""
    # Addresses without a mailbox are usernames, which only an admin can give out.
    return "" if has_no_mailbox(address) else address


def _read_name(claim: object) -> str:
    return claim.strip()[:MAX_NAME_CLAIM_LENGTH] if isinstance(claim, str) and is_one_line(claim) else ""
