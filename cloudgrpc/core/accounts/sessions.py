"""Define the lifetimes of sessions, and of the pairing codes that a session uses to sign in another device."""

from __future__ import annotations

from cloudgrpc.core.accounts.sign_in_links import has_no_mailbox

DAY_US = 24 * 3600 * 1_000_000
SESSION_US = DAY_US

# How long after its last use a persistent session expires.
PERSISTENT_SESSION_US = 30 * DAY_US

# Without email, only an admin can get a user back in once their last session has expired, so sessions survive a full
# year of inactivity. This is also the longest that browsers keep a cookie.
NO_EMAIL_SESSION_US = 400 * DAY_US

# 12 characters carry 60 bits, which can't be guessed online in ten minutes.
PAIRING_CODE_LENGTH = 12
PAIRING_VALID_US = 600 * 1_000_000


def get_renewal_us(email: str, *, gives_codes: bool) -> int:
    """Return how long a persistent session for this account stays valid after its last use.

    `gives_codes` is whether the server issues sign-in codes.
    """
    if gives_codes and not has_no_mailbox(email):
        return PERSISTENT_SESSION_US
    return NO_EMAIL_SESSION_US
