"""The result of a check: its status, a description and what the user should do."""

from __future__ import annotations

import os
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring.concerns import Concern, decoded
from cloudgrpc.languages import ENGLISH, Message
from cloudgrpc.terminal.language import advice_of, reader, say, tr

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# Scripts use a check's name as a key, while people see its translation. Labels of up to 13 characters keep the columns
# aligned.
LABELS = (
    Message("app", context="label of a check"),
    Message("backup", context="label of a check"),
    Message("build", context="label of a check"),
    Message("certificate", context="label of a check"),
    Message("certificates", context="label of a check"),
    Message("clock", context="label of a check"),
    Message("cluster", context="label of a check"),
    Message("copies", context="label of a check"),
    Message("data folder", context="label of a check"),
    Message("database", context="label of a check"),
    Message("disk", context="label of a check"),
    Message("forwarder", context="label of a check"),
    Message("gateway", context="label of a check"),
    Message("gateways", context="label of a check"),
    Message("keys", context="label of a check"),
    Message("machine", context="label of a check"),
    Message("mail", context="label of a check"),
    Message("memory", context="label of a check"),
    Message("monitoring", context="label of a check"),
    Message("node", context="label of a check"),
    Message("open files", context="label of a check"),
    Message("page", context="label of a check"),
    Message("payment", context="label of a check"),
    Message("payments", context="label of a check"),
    Message("ports", context="label of a check"),
    Message("previews", context="label of a check"),
    Message("replica", context="label of a check"),
    Message("restore", context="label of a check"),
    Message("secrets", context="label of a check"),
    Message("settings", context="label of a check"),
    Message("setup", context="label of a check"),
    Message("spare space", context="label of a check"),
    Message("terms", context="label of a check"),
    Message("webhook", context="label of a check"),
)


class CheckStatus(StrEnum):
    OK = "ok"
    # Working, but with a weakness that the user should know about.
    NOTE = "note"
    # Not working, or about to stop working.
    WRONG = "wrong"


@dataclass(frozen=True)
class Finding:
    """One result of a check. `check` names what was checked. `to_do` is advice, or "" if none is needed."""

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
    return Finding(check, CheckStatus.WRONG, say(error), advice_of(error))


def label_of(check: str) -> str:
    return next((tr(label) for label in LABELS if label == check), check)


def words_of_warning(warning: pb.Concern) -> tuple[str, str]:
    """Return the title and advice of a gateway warning."""
    concern = concern_to_translate(warning)
    return (say(concern), concern.full_advice(reader())) if concern else (warning.title, warning.advice)


def concern_to_translate(warning: pb.Concern) -> Concern | None:
    """Rebuild a warning from its facts so that it can be translated.

    Return None if the gateway's English text can be used as it is, or if the warning's code is unknown.
    """
    coded = warning.diagnosis if warning.HasField("diagnosis") else warning.coded
    return None if reader().language == ENGLISH else decoded(coded.code, coded.facts)


def has_only_nodes(config: Config) -> bool:
    """Return whether this machine only runs nodes that have joined a gateway on another machine."""
    folder = config.data_folder / "certs"
    return os.path.exists(folder / "joined.json") and not os.path.exists(folder / "gateway.crt")  # noqa: PTH110 - never raises
