"""Tests for when alerts are sent to the admin."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.clock import MINUTE_US
from cloudgrpc.core.monitoring import alerts, concerns

pytestmark = pytest.mark.quick

START, DAY = 1_800_000_000_000_000, 1440
GONE, MISSING = concerns.NodeOffline(node_id="box"), concerns.CopiesMissing(count=3, copies=3, size_bytes=9)
FULL = concerns.PoolFull(share="95%", deleted_bytes=0)


def messages(minutes, state=None):
    """Return (minute, message) for each message sent. `minutes` lists the warnings seen in each minute."""
    state, sent = state or alerts.AlertState(), []
    for minute, seen in enumerate(minutes):
        now = START + minute * MINUTE_US
        state = alerts.observe(state, seen, now)
        if found := alerts.due(state, now, 2 * MINUTE_US) or alerts.report(state, ["Accounts: 3"], now):
            sent.append((minute, found[0]))
            state = found[1]
    return sent


def subjects(minutes):
    return [message.subject for _, message in messages(minutes)]


def test_the_gravest_problem_leads_the_bell_and_the_reminder_although_another_is_older():
    sent = [message for _, message in messages([[FULL]] * 30 + [[GONE, FULL]] * (DAY + 30))]
    assert sent[1].summary.startswith(
        "box is offline. Check its power and network connection. — Also: The storage pool is 95% full"
    )
    assert sent[2].subject == "Reminder: box is offline"


def test_after_days_off_nodes_and_a_time_server_get_time_to_answer():
    state = alerts.observe(alerts.AlertState(), [GONE], START)
    resumed_at = START + 4 * DAY * MINUTE_US
    doubt = concerns.ClockUnconfirmed(finding="no gateway ran")
    due_minutes = []
    for minute in range(40):
        now = resumed_at + minute * MINUTE_US
        state = alerts.observe(state, [doubt] if minute else [GONE, doubt], now, resumed_at)
        if alerts.due(state, now, 2 * MINUTE_US):
            due_minutes.append(minute)
    assert due_minutes[0] == 32


def test_a_reboot_sends_nothing():
    assert not messages([[GONE]] * 2 + [[]] * 60)


def test_a_node_that_is_gone_for_two_days_gets_a_beginning_two_reminders_and_an_end():
    minutes = [[GONE]] * 30 + [[GONE, MISSING]] * (2 * DAY) + [[]] * 60
    assert subjects(minutes) == ["box is offline", *["Reminder: box is offline"] * 2, "Resolved: box is offline"]


def test_the_advice_to_remove_a_node_comes_with_the_reminder():
    minutes = [[GONE]] * DAY + [[concerns.NodeOffline(node_id="box", lost_id="box")]] * 60
    assert ["admin node remove --lost box" in message.text for _, message in messages(minutes)] == [False, True]


def test_a_line_that_comes_and_goes_sends_one_message():
    assert subjects(([[GONE]] * 5 + [[]]) * 50) == ["box is offline"]


def test_another_problem_is_told_although_a_node_is_gone():
    (_, _), (_, second) = messages([[GONE]] * 30 + [[GONE, FULL]] * 30)
    assert second.text.startswith("New:\n- The storage pool is 95% full")
    assert "Still unresolved:\n- box is offline." in second.text


def test_nodes_are_not_blamed_while_the_database_cannot_record_their_heartbeats():
    failing = [GONE, MISSING, concerns.DatabaseFails(error="It is full."), concerns.DiskLow(free_bytes=0, folder="/")]
    (_, first), (_, later) = messages([failing] * 30 + [[GONE]] * 30)
    assert "own disk" in first.text
    assert GONE.message not in first.text
    assert MISSING.message not in first.text
    assert later.subject == "box is offline"


def test_a_quiet_drive_reports_once_a_week():
    assert [(minute, one.text) for minute, one in messages([[]] * 8 * DAY)] == [
        (7 * DAY, "Accounts: 3\n\nNothing needs your attention.")
    ]


def test_a_clock_that_was_ahead_does_not_silence_alerts():
    assert messages([[GONE]] * 15, alerts.AlertState(told_at=2 * START))


@given(st.lists(st.tuples(st.sets(st.sampled_from([GONE, MISSING, FULL])), st.integers(1, 15)), max_size=30))
def test_messages_never_flood_and_the_last_one_leaves_nothing_open(spans):
    sent = messages([seen for seen, length in [*spans, ([], 15)] for _ in range(length)])
    assert all(later - earlier >= 10 for (earlier, _), (later, _) in zip(sent, sent[1:], strict=False))  # noqa: RUF007
    assert not sent or (sent[-1][1].text.startswith("Resolved:") and "Still unresolved" not in sent[-1][1].text)
