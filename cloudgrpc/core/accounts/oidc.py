"""Define the two signed tokens that carry a sign-in with OpenID Connect from one request to the next.

The browser keeps them, so any gateway can handle any step.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

import msgspec

from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.core.accounts.sign_in_links import has_no_mailbox
from cloudgrpc.errors import InvalidField

# The web app's route that the provider redirects to.
REDIRECT_PATH = "/signin/oidc"

# Long enough to reset a forgotten password at the provider.
FLOW_LIFETIME_US = 30 * 60 * 1_000_000
# Long enough to read the terms, or to wait for an emailed code.
TICKET_LIFETIME_US = 15 * 60 * 1_000_000


class OidcFlow(msgspec.Struct, frozen=True, array_like=True, tag=3):
    """A sign-in that has been started. `account_id` is the account that is being linked, or "" for a sign-in."""

    seed: str
    account_id: str
    asked_at: int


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
    is_email_verified: bool


class OidcTicket(msgspec.Struct, frozen=True, array_like=True, tag=4):
    """Single-use proof that the provider has authenticated a user.

    If `account_id` is set, the ticket can only link the identity to that account. Otherwise it can only be used to sign
    in or sign up.
    """

    identity: OidcIdentity
    account_id: str
    nonce: str
    asked_at: int


class NextStep(StrEnum):
    """What a client does after returning from the provider."""

    LOG_IN = "login"
    ENROLL = "enroll"
    LINK = "link"
    CANCELLED = "cancelled"


def build_identity(issuer: str, subject: str, email: object, email_verified: object) -> OidcIdentity:
    """Build an identity from the provider's claims, ignoring an email address that no account could have."""
    try:
        address = check_email(email) if isinstance(email, str) else ""
    except InvalidField:
        address = ""
    # Addresses without a mailbox are usernames, which only an admin can give out.
    if not address or has_no_mailbox(address):
        return OidcIdentity(issuer, subject, "", is_email_verified=False)
    # Amazon Cognito sends the boolean as a string.
    return OidcIdentity(issuer, subject, address, is_email_verified=email_verified is True or email_verified == "true")
