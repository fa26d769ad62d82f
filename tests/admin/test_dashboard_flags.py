"""Test which dashboard view each `cloudgrpc admin` flag selects."""

from __future__ import annotations

import pytest

from cloudgrpc import cli
from cloudgrpc.client.admin.client import EventStreamStart
from cloudgrpc.client.admin.views import events_view, selection
from cloudgrpc.errors import UsageWrong

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("words", "view"),
    [
        ("--status", "status"),
        ("--status --json", "status"),
        ("--users --search alice", "users"),
        ("--nodes --json", "nodes"),
        ("--user alice@example.org", "user"),
        ("--payments", "payments"),
        ("--payments --status failed --user alice@example.org --since 7d -n 3", "payments"),
        ("--events --since 12 --type node. --type copy.bad --user bob@example.org -n 5", "events"),
        ("--monitor --since 1h --type node.offline --json", "monitor"),
    ],
)
def test_flags_select_view(words: str, view: str) -> None:
    assert selection.choose_view(cli.parse_arguments(["admin", *words.split()])) == view


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        ("--status failed", "--payments"),
        ("--payments --status", "completed"),
        ("--users --nodes", "choose only one view"),
        ("--status --user alice@example.org", "choose only one view"),
        ("--status --events", "--status"),
        ("--users --since 7d", "--since"),
        ("--payments --type node.offline", "--type"),
        ("--monitor -n 3", "--lines"),
        ("--nodes -n 0", "--lines"),
        ("--json", "--status"),
        ("--since 7d", "--monitor"),
    ],
)
def test_conflicting_flags_are_rejected(words: str, hint: str) -> None:
    with pytest.raises(UsageWrong) as error:
        selection.choose_view(cli.parse_arguments(["admin", *words.split()]))
    assert hint in str(error.value)


def test_no_view_flags_selects_dashboard() -> None:
    assert not selection.get_passed_flags(cli.parse_arguments(["admin", "--gateway", "127.0.0.1:1"]))


def test_since_accepts_event_id_or_timestamp() -> None:
    assert events_view.parse_start(None) is None
    assert events_view.parse_start("0") == EventStreamStart(after_id=0)
    assert events_view.parse_start("812") == EventStreamStart(after_id=812)
    start = events_view.parse_start("2026-11-23 18:00")
    assert start is not None
    assert start.since.startswith("2026-11-23T")
    for wrong in ("soon", "9" * 30, "-5"):
        with pytest.raises(UsageWrong):
            events_view.parse_start(wrong)
