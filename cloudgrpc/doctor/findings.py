"""Define the result of a check: its status, a description, and what the user should do."""

from __future__ import annotations

import os
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.errors import CloudError


class CheckStatus(StrEnum):
    OK = "ok"
    # The checked thing works, but the user should know about a weakness.
    NOTE = "note"
    # The checked thing does not work, or will soon stop working.
    WRONG = "wrong"


@dataclass(frozen=True)
class Finding:
    """One result of a check. `check`: what was checked. `to_do`: advice, or "" if there is nothing to do."""

    check: str
    status: CheckStatus
    words: str
    to_do: str = ""


def ok(check: str, words: str) -> Finding:
    return Finding(check, CheckStatus.OK, words)


def note(check: str, words: str, to_do: str = "") -> Finding:
    return Finding(check, CheckStatus.NOTE, words, to_do)


def wrong(check: str, words: str, to_do: str) -> Finding:
    return Finding(check, CheckStatus.WRONG, words, to_do)


def failed(check: str, error: CloudError) -> Finding:
    return Finding(check, CheckStatus.WRONG, str(error), error.advice)


def has_only_nodes(config: Config) -> bool:
    """Return whether nodes of this machine have joined a gateway on another one."""
    folder = config.data_folder / "certs"
    return os.path.exists(folder / "joined.json") and not os.path.exists(folder / "gateway.crt")  # noqa: PTH110 - never raises
