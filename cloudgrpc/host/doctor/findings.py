"""The result of a check: its status, a description and what the user should do."""

from __future__ import annotations

import os
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.base.languages import ENGLISH, TranslatableText
from cloudgrpc.common.language import current_locale, tr, translate, translate_advice
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, decode

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# Scripts use a check's name as a key, while people see its translation. Labels of up to 13 characters keep the columns
# aligned.
LABELS = (
    TranslatableText("app", context="label of a check"),
    TranslatableText("backup", context="label of a check"),
    TranslatableText("build", context="label of a check"),
    TranslatableText("certificate", context="label of a check"),
    TranslatableText("certificates", context="label of a check"),
    TranslatableText("clock", context="label of a check"),
    TranslatableText("cluster", context="label of a check"),
    TranslatableText("copies", context="label of a check"),
    TranslatableText("data folder", context="label of a check"),
    TranslatableText("database", context="label of a check"),
    TranslatableText("disk", context="label of a check"),
    TranslatableText("forwarder", context="label of a check"),
    TranslatableText("gateway", context="label of a check"),
    TranslatableText("gateways", context="label of a check"),
    TranslatableText("keys", context="label of a check"),
    TranslatableText("machine", context="label of a check"),
    TranslatableText("mail", context="label of a check"),
    TranslatableText("memory", context="label of a check"),
    TranslatableText("monitoring", context="label of a check"),
    TranslatableText("node", context="label of a check"),
    TranslatableText("open files", context="label of a check"),
    TranslatableText("page", context="label of a check"),
    TranslatableText("payment", context="label of a check"),
    TranslatableText("payments", context="label of a check"),
    TranslatableText("ports", context="label of a check"),
    TranslatableText("previews", context="label of a check"),
    TranslatableText("proxy", context="label of a check"),
    TranslatableText("replica", context="label of a check"),
    TranslatableText("restore", context="label of a check"),
    TranslatableText("search", context="label of a check"),
    TranslatableText("secrets", context="label of a check"),
    TranslatableText("settings", context="label of a check"),
    TranslatableText("setup", context="label of a check"),
    TranslatableText("spare space", context="label of a check"),
    TranslatableText("status", context="label of a check"),
    TranslatableText("terms", context="label of a check"),
    TranslatableText("webhook", context="label of a check"),
)


class CheckStatus(StrEnum):
    OK = "ok"
    # Working, but with a weakness that the user should know about.
    NOTE = "note"
    # Not working, or about to stop working.
    WRONG = "wrong"


@dataclass(frozen=True)
class DoctorFinding:
    """One result of a check. `check` names what was checked. `to_do` is advice, or "" if none is needed."""

    check: str
    status: CheckStatus
    words: str
    to_do: str = ""
    # A path on the missing or failed disk that caused this problem. Several checks can report the same disk.
    disk_path: Path | None = None
    # The code of the gateway's warning about the same thing.
    warning_code: str = ""


def make_ok(check: str, words: str) -> DoctorFinding:
    return DoctorFinding(check, CheckStatus.OK, words)


def make_note(check: str, words: str, to_do: str = "", *, warning_code: str = "") -> DoctorFinding:
    return DoctorFinding(check, CheckStatus.NOTE, words, to_do, warning_code=warning_code)


def make_problem(check: str, words: str, to_do: str, *, disk_path: Path | None = None) -> DoctorFinding:
    return DoctorFinding(check, CheckStatus.WRONG, words, to_do, disk_path)


def from_error(check: str, error: CloudError) -> DoctorFinding:
    return DoctorFinding(check, CheckStatus.WRONG, translate(error), translate_advice(error))


def count_problems(findings: Sequence[DoctorFinding]) -> int:
    """Count the problems, treating all findings about the same disk as one."""
    paths = [finding.disk_path for finding in findings if finding.status is CheckStatus.WRONG]
    disks = {path for path in paths if path and not any(parent in paths for parent in path.parents)}
    return paths.count(None) + len(disks)


def drop_repeats(findings: Sequence[DoctorFinding], earlier: Sequence[DoctorFinding]) -> list[DoctorFinding]:
    """Leave out the notes that repeat an earlier finding. The gateway also warns about things that doctor checks."""
    shown = {finding.words.rstrip(".:") for finding in earlier}
    # The gateway may have several warnings with one code, but they arrive together.
    shown_codes = {finding.warning_code for finding in earlier if finding.warning_code}
    return [
        finding
        for finding in findings
        if finding.status is not CheckStatus.NOTE
        or not (finding.words.rstrip(".:") in shown or finding.warning_code in shown_codes)
    ]


def check_label(check: str) -> str:
    return next((tr(label) for label in LABELS if label == check), check)


def describe_warning(warning: pb.Concern) -> tuple[str, str]:
    """Return the title and advice of a gateway warning."""
    translatable = _decode_warning(warning)
    return (
        (translate(translatable), translatable.format_advice(current_locale()))
        if translatable
        else (warning.title, warning.advice)
    )


def _decode_warning(warning: pb.Concern) -> AdminWarning | None:
    """Rebuild a warning from its facts so that it can be translated.

    Return None if the gateway's English text can be used as it is, or if the warning's code is unknown.
    """
    coded = warning.diagnosis if warning.HasField("diagnosis") else warning.coded
    return None if current_locale().language == ENGLISH else decode(coded.code, coded.facts)


def has_only_nodes(config: Config) -> bool:
    """Return whether this machine only runs nodes that have joined a gateway on another machine."""
    folder = config.data_folder / "certs"
    return os.path.exists(folder / "joined.json") and not os.path.exists(folder / "gateway.crt")  # noqa: PTH110 - never raises
