"""Check Campay while a gateway is set up: whether it accepts our credentials, and whether the clocks agree."""

from __future__ import annotations

import contextlib
import time
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING

from cloudgrpc.integrations.campay.answers import Unanswered
from cloudgrpc.integrations.campay.client import Token
from cloudgrpc.integrations.campay.http import Http

if TYPE_CHECKING:
    from cloudgrpc.config import Campay as Settings


@dataclass(frozen=True)
class Met:
    """The result of the check.

    `fault`: why Campay gave no token; "" if it gave one.
    `ahead_s`: by how many seconds our clock is ahead of Campay's, give or take one; None if Campay sent no time.
    """

    fault: str
    ahead_s: float | None


def meet(settings: Settings) -> Met:
    """Ask Campay for a token and nothing else.

    This blocks for up to `timeout_s`. Raises: SettingsWrong, as `Campay`.
    """
    http = Http(settings)
    fault = ""
    try:
        Token(http, settings.username, settings.password).get()
    except Unanswered as error:
        fault = str(error)
    finally:
        http.close()
    return Met(fault, _ahead(http.date))


def _ahead(date: str) -> float | None:
    with contextlib.suppress(ValueError):
        return time.time() - parsedate_to_datetime(date).timestamp()
    return None
