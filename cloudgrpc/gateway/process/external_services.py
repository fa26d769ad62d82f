"""The external services that the gateway uses."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.gateway.actions.accounts.notifications import Notify
    from cloudgrpc.gateway.integrations.campay.client import CampayClient


@dataclass(frozen=True)
class ExternalServices:
    """Email and payment services.

    `deliver(email, code, link, language)` sends a user a sign-in code, along with its link (which may be ""). `campay`
    is the payment provider, or None if it isn't configured. `notify(email, subject, text, unsubscribe_url)` sends any
    other email. `mail_fault()` returns the reason why emails are failing, or "".
    """

    deliver: Callable[[str, str, str, str], Awaitable[None]]
    campay: CampayClient | None
    notify: Notify
    mail_fault: Callable[[], str] = str
