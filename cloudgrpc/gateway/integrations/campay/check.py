"""Check during gateway setup that Campay accepts our credentials and that our clocks agree."""

from __future__ import annotations

import contextlib
import time
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING

from cloudgrpc.gateway.integrations.campay.client import CampayToken
from cloudgrpc.gateway.integrations.campay.http import CampayTransport
from cloudgrpc.gateway.integrations.campay.responses import NoCampayResponse

if TYPE_CHECKING:
    from cloudgrpc.config import Campay as Settings


@dataclass(frozen=True)
class CampayCheckResult:
    """The result of the check.

    `fault`: why Campay didn't issue a token, or "" if it did.

    `ahead_s`: how many seconds our clock is ahead of Campay's, give or take one, or None if Campay didn't send its
    time.
    """

    fault: str
    ahead_s: float | None


def probe(settings: Settings) -> CampayCheckResult:
    """Request a token from Campay, without making any other request.

    This blocks for up to `timeout_s`. Raises: SettingsWrong, in the same cases as `CampayTransport`.
    """
    transport = CampayTransport(settings)
    error_message = ""
    try:
        CampayToken(transport, settings.username, settings.password).get()
    except NoCampayResponse as error:
        error_message = str(error)
    finally:
        transport.close()
    return CampayCheckResult(error_message, _compute_clock_offset_s(transport.date))


def _compute_clock_offset_s(date: str) -> float | None:
    with contextlib.suppress(ValueError):
        return time.time() - parsedate_to_datetime(date).timestamp()
    return None
