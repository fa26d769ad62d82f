"""Tests for when alerts are sent to the admin."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.clock import MINUTE_US
from cloudgrpc.core.monitoring import admin_warnings, alerts

pytestmark = pytest.mark.quick

START, DAY = 1_800_000_000_000_000, 1440
OFFLINE, MISSING = (
    admin_warnings.NodeOfflineWarning(node_id="box"),
    admin_warnings.CopiesMissingWarning(count=3, copies=3, size_bytes=9),
)
FULL = admin_warnings.PoolFullWarning(share="95%", deleted_bytes=0)


def sent_messages(minutes, state=None):
    """Return (minute, message) for each message sent. `minutes` lists the warnings seen in each minute."""
    state, sent = state or alerts.AlertState(), []
    for minute, seen in enumerate(minutes):
        now = START + minute * MINUTE_US
        state = alerts.observe(state, seen, now)
        if result := alerts.get_due_message(state, now, 2 * MINUTE_US) or alerts.get_due_report(
            state, ["Accounts: 3"], now
        ):
            sent.append((minute, result[0]))
            state = result[1]
    return sent


def subjects(minutes):
    return [message.subject for _, message in sent_messages(minutes)]


def test_most_severe_problem_comes_first_in_notification_and_reminder():
    sent = [message for _, message in sent_messages([[FULL]] * 30 + [[OFFLINE, FULL]] * (DAY + 30))]
    assert sent[1].summary.startswith(
        "box is offline. Check its power and network connection. — Also: The disks are 95% full"
    )
    assert sent[2].subject == "Reminder: box is offline"


def test_nodes_and_time_server_get_grace_period_after_long_downtime():
    state = alerts.observe(alerts.AlertState(), [OFFLINE], START)
    resumed_at = START + 4 * DAY * MINUTE_US
    clock_warning = admin_warnings.ClockUnconfirmed(finding="no gateway ran")
    due_minutes = []
    for minute in range(40):
        now = resumed_at + minute * MINUTE_US
        state = alerts.observe(state, [clock_warning] if minute else [OFFLINE, clock_warning], now, resumed_at)
        if alerts.get_due_message(state, now, 2 * MINUTE_US):
            due_minutes.append(minute)
    assert due_minutes[0] == 32


def test_brief_node_reboot_sends_no_alert():
    assert not sent_messages([[OFFLINE]] * 2 + [[]] * 60)


def test_two_day_node_outage_sends_alert_two_reminders_and_resolution():
    minutes = [[OFFLINE]] * 30 + [[OFFLINE, MISSING]] * (2 * DAY) + [[]] * 60
    assert subjects(minutes) == ["box is offline", *["Reminder: box is offline"] * 2, "Resolved: box is offline"]


def test_advice_to_remove_node_is_sent_with_reminder():
    minutes = [[OFFLINE]] * DAY + [[admin_warnings.NodeOfflineWarning(node_id="box", lost_id="box")]] * 60
    assert ["admin node remove --lost box" in message.text for _, message in sent_messages(minutes)] == [False, True]


def test_flapping_connection_sends_one_alert():
    assert subjects(([[OFFLINE]] * 5 + [[]]) * 50) == ["box is offline"]


def test_problem_missed_by_one_check_is_not_resolved_in_another_message():
    dead_tunnel = admin_warnings.AddressUnreachable(host="nas.example.org", error="HTTP 502")
    # The server restarts as the reminder falls due, and its first probe doesn't count.
    minutes = [[FULL, dead_tunnel]] * (DAY + 2) + [[FULL]] + [[FULL, dead_tunnel]] * 30
    assert [subject.partition(":")[0] for subject in subjects(minutes)[1:]] == ["Reminder"]


def test_new_problem_is_reported_while_node_is_offline():
    (_, _), (_, second) = sent_messages([[OFFLINE]] * 30 + [[OFFLINE, FULL]] * 30)
    assert second.text.startswith("New:\n- The disks are 95% full")
    assert "Still unresolved:\n- box is offline." in second.text


def test_node_alerts_are_suppressed_while_database_cannot_record_heartbeats():
    failing = [
        OFFLINE,
        MISSING,
        admin_warnings.DatabaseFailing(error="It is full."),
        admin_warnings.ServerDiskLow(free_bytes=0, folder="/"),
    ]
    (_, first), (_, later) = sent_messages([failing] * 30 + [[OFFLINE]] * 30)
    assert "own disk" in first.text
    assert OFFLINE.message not in first.text
    assert MISSING.message not in first.text
    assert later.subject == "box is offline"


def test_healthy_server_sends_weekly_report():
    assert [(minute, message.text) for minute, message in sent_messages([[]] * 8 * DAY)] == [
        (7 * DAY, "Accounts: 3\n\nNothing needs your attention.")
    ]


def test_alerts_are_still_sent_after_clock_was_ahead():
    assert sent_messages([[OFFLINE]] * 15, alerts.AlertState(told_at=2 * START))


@pytest.mark.lengthy
@given(st.lists(st.tuples(st.sets(st.sampled_from([OFFLINE, MISSING, FULL])), st.integers(1, 15)), max_size=30))
def test_alerts_are_rate_limited_and_last_one_resolves_everything(spans):
    sent = sent_messages([seen for seen, length in [*spans, ([], 15)] for _ in range(length)])
    assert all(later - earlier >= 10 for (earlier, _), (later, _) in zip(sent, sent[1:], strict=False))  # noqa: RUF007
    assert not sent or (sent[-1][1].text.startswith("Resolved:") and "Still unresolved" not in sent[-1][1].text)
