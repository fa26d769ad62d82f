"""Decide when to send the admin an alert message, and compose it.

A problem is reported once it has lasted for a delay, and reported as resolved once it has been gone for the same delay.
Everything that is due is combined into one message. So a reboot sends nothing, and a flapping connection sends a single
message.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec import Struct, json
from msgspec.structs import replace

from cloudgrpc.base.languages import ENGLISH
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.clock import DAY_US, MINUTE_US
from cloudgrpc.core.monitoring.admin_warnings import (
    ClockUnconfirmed,
    CopiesMissingWarning,
    DatabaseFailing,
    NodeFull,
    NodeOfflineWarning,
    NodeUnhealthy,
    NodeUnreachableWarning,
    RecurringWarning,
    WriteQuorumLost,
    decode,
)

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning

# The minimum time between two messages, as a multiple of the alert delay.
MIN_DELAYS_BETWEEN_MESSAGES = 5

REPORT_INTERVAL_US = 7 * DAY_US
MAX_SUBJECT_CHARS = 120

# The maximum number of alerts listed in each section of a message.
MAX_SECTION_LINES = 20

# How long a time server gets to confirm the clock after a long downtime, because the router may start later.
CLOCK_GRACE_PERIOD_US = 30 * MINUTE_US

# The maximum number of additional problems named in a message's summary.
MAX_SUMMARY_ALERTS = 3

NODE_DOWN_CODES = frozenset({NodeOfflineWarning.code, NodeUnreachableWarning.code})

# Warnings that result from a node being down, so they don't trigger another message.
NODE_DOWN_EFFECTS = frozenset({CopiesMissingWarning.code, WriteQuorumLost.code})


class Alert(Struct, frozen=True):
    """A problem that is being tracked.

    `gone_at` is when the problem disappeared, or 0 while it persists. `latest_at` comes from a `RecurringWarning`
    warning, and is 0 for other warnings.
    """

    message: str
    advice: str
    began_at: int
    is_told: bool = False
    gone_at: int = 0
    latest_at: int = 0
    # `code` and `facts` describe the warning as `Entry.serialize` does. `message` and `advice` are its English text.
    code: str = ""
    facts: str = ""

    def translate(self, locale: Locale) -> Alert:
        warning = decode(self.code, self.facts)
        if warning is None:
            return self
        message = f"{locale.say(warning)} {locale.advice(warning)}".rstrip()
        return replace(self, message=message, advice=locale.fill(warning, warning.extra_hint))


class AlertState(Struct, frozen=True):
    """The alerts, keyed by kind and subject, and when messages were last sent.

    `told_at` is the time of the last alert message, and `reported_at` is the time of the last weekly report.
    """

    alerts: dict[str, Alert] = {}
    told_at: int = 0
    reported_at: int = 0


@dataclass(frozen=True)
class AlertMessage:
    subject: str
    text: str
    # The short form for in-app notifications.
    summary: str = ""
    # The data needed to render the message again in another language.
    content: AlertChanges | WeeklyReport | None = None


class AlertChanges(Struct, frozen=True):
    """The content of an alert message. `has_news` means that a new problem triggered it, not a resolution or
    reminder.
    """

    lasting: list[Alert]
    over: list[Alert]
    has_news: bool

    @classmethod
    def from_json(cls, text: str) -> AlertChanges:
        return json.decode(text, type=cls)

    def to_json(self) -> str:
        return json.encode(self).decode()

    def message(self, locale: Locale) -> AlertMessage:
        active = [alert.translate(locale) for alert in self.lasting]
        resolved = [replace(alert.translate(locale), advice="") for alert in self.over]
        new = [alert for alert in active if not alert.is_told]
        still_open = [alert for alert in active if alert.is_told]

        if self.has_news:
            headline = new[0].message
        elif resolved:
            headline = locale.tr("Resolved: {problem}", problem=resolved[0].message)
        else:
            headline = locale.tr("Reminder: {problem}", problem=still_open[0].message)
        subject = _first_sentence(headline)[:MAX_SUBJECT_CHARS]

        parts = [
            _format_section(locale.tr("New:"), new, locale),
            _format_section(locale.tr("Resolved:"), resolved, locale),
            _format_section(locale.tr("Still unresolved:"), still_open, locale),
        ]
        text = "\n\n".join(part for part in parts if part)
        return AlertMessage(subject, text, summary=_format_summary(active, resolved, locale), content=self)


@dataclass(frozen=True)
class WeeklyReport:
    """The content of the weekly report. Each item in `figures` is a line that `Locale.say` can translate."""

    figures: list[str]
    problems: list[Alert]

    def message(self, locale: Locale) -> AlertMessage:
        problems = _format_section(
            locale.tr("Unresolved:"), [alert.translate(locale) for alert in self.problems], locale
        )
        lines = [*map(locale.say, self.figures), "", problems or locale.tr("Nothing needs your attention.")]
        return AlertMessage(locale.tr("Weekly report"), "\n".join(lines), content=self)


def observe(state: AlertState, warnings: Collection[AdminWarning], now: int, resumed_at: int = 0) -> AlertState:
    """Return the updated state after a check has found these warnings. This doesn't send anything.

    `is_told` means that the alert has been sent to the admin. When its warning disappears, such an alert is kept with
    `gone_at` set, so that it can be reported as resolved. An unsent alert is simply dropped. `NODE_DOWN_CODES` contains
    the warnings that a node is offline or unreachable, and `NODE_DOWN_EFFECTS` contains the warnings that result from
    that.

    Timestamps from a clock that was ahead are clamped to `now`. Alerts keep the order of the warnings, and their delays
    restart at `resumed_at`, when the server was last switched on.
    """
    alerts = {
        key: replace(alert, gone_at=min(max(alert.gone_at or now, resumed_at), now))
        for key, alert in state.alerts.items()
        if alert.is_told and not alert.latest_at
    }
    # Heartbeats can't be recorded while the database is failing, so new warnings about nodes would be false.
    is_database_down = any(isinstance(warning, DatabaseFailing) for warning in warnings)
    for warning in warnings:
        key = f"{warning.kind} {warning.subject}"
        is_about_nodes = warning.node_id or warning.kind in NODE_DOWN_EFFECTS
        if is_database_down and is_about_nodes and key not in alerts:
            continue
        in_grace_period = resumed_at > 0 and now < resumed_at + CLOCK_GRACE_PERIOD_US
        if in_grace_period and key not in alerts and isinstance(warning, ClockUnconfirmed):
            continue
        previous = state.alerts.get(key, Alert("", "", now))
        latest_at = max(previous.latest_at, warning.latest_at) if isinstance(warning, RecurringWarning) else 0
        is_told = previous.is_told and latest_at == previous.latest_at
        began_at = min(max(previous.began_at, resumed_at), now)
        alerts.pop(key, None)
        alerts[key] = replace(
            _update_text(previous, warning), began_at=began_at, is_told=is_told, gone_at=0, latest_at=latest_at
        )
        # The warnings that led up to this one have disappeared, but mustn't be reported as resolved.
        for covered in warning.covered:
            for kind in (covered.kind, NodeFull.code, NodeUnhealthy.code):
                alerts.pop(f"{kind} {covered.subject}", None)
        # Drop the node's other problems. They aren't resolved, but they can't be observed while the node is down.
        if warning.kind in NODE_DOWN_CODES:
            alerts = {
                other: alert
                for other, alert in alerts.items()
                if other == key or other.split(" ")[1] != warning.node_id
            }
    return AlertState(alerts, min(state.told_at, now), min(state.reported_at or now, now))


def _update_text(alert: Alert, warning: AdminWarning) -> Alert:
    """Update an alert's text from a warning.

    If the code and text are the same, the alert is returned unchanged even if the warning's parameters differ, so that
    it doesn't have to be saved again.
    """
    advice = warning.fill(warning.extra_hint)
    if (alert.code, alert.message, alert.advice) == (warning.code, warning.message, advice):
        return alert
    return replace(alert, message=warning.message, advice=advice, **warning.serialize())


def get_due_message(state: AlertState, now: int, delay_us: int) -> tuple[AlertMessage, AlertState] | None:
    """Return the message to send now and the state after sending it, or None if nothing is due.

    A message is due when a new problem has lasted for `delay_us`, when a reported problem has been gone for that long,
    or as a daily reminder. `is_told` marks the alerts that were reported, and `told_at` is the time of the last
    message. The returned state omits resolved problems. The caller saves it only after the message has been sent.
    """
    if now - state.told_at < MIN_DELAYS_BETWEEN_MESSAGES * delay_us:
        return None

    active = {key: alert for key, alert in state.alerts.items() if not alert.gone_at}
    still_open = [alert for alert in active.values() if alert.is_told]
    # A single check can miss a problem, especially the first one after a restart.
    just_gone = {key: alert for key, alert in state.alerts.items() if alert.gone_at == now}
    resolved = [alert for alert in state.alerts.values() if 0 < alert.gone_at < now]

    has_resolved = any(now - alert.gone_at >= delay_us for alert in resolved)
    is_reminder_due = bool(still_open) and now - state.told_at >= DAY_US
    has_news = _has_new_problem(state, now, delay_us)
    if not (has_news or has_resolved or is_reminder_due):
        return None

    alerts_after = just_gone | {key: replace(alert, is_told=True) for key, alert in active.items()}
    message = AlertChanges(list(active.values()), resolved, has_news).message(Locale(ENGLISH))
    return message, replace(state, alerts=alerts_after, told_at=now)


def _format_summary(active: list[Alert], resolved: list[Alert], locale: Locale) -> str:
    """Return the most severe problem with its advice, followed by a few other headlines, new ones first."""
    worst = [f"{alert.message} {alert.advice}".rstrip() for alert in active[:1]]
    resolved_lines = [
        locale.tr("Resolved: {problem}", problem=f"{_first_sentence(alert.message)}.") for alert in resolved
    ]
    others = sorted(active[1:], key=lambda alert: alert.is_told)
    other_lines = [locale.tr("Also: {problem}", problem=f"{_first_sentence(alert.message)}.") for alert in others]
    # The advice may end with a command, which must not run into the next sentence.
    return " — ".join([*worst, *resolved_lines[:MAX_SUMMARY_ALERTS], *other_lines[:MAX_SUMMARY_ALERTS]])


def _first_sentence(text: str) -> str:
    return text.partition(". ")[0].rstrip(".")


def _has_new_problem(state: AlertState, now: int, delay_us: int) -> bool:
    """Return whether an unreported problem has lasted for the delay and deserves its own message.

    `is_told` marks the alerts that were already reported. Once the admin knows that a node is down, the resulting
    warnings, such as missing copies, don't trigger another message.
    """
    is_gone_node_reported = any(_kind(key) in NODE_DOWN_CODES and alert.is_told for key, alert in state.alerts.items())
    for key, alert in state.alerts.items():
        if alert.is_told or alert.gone_at:
            continue
        if is_gone_node_reported and _kind(key) in NODE_DOWN_EFFECTS:
            continue
        if now - alert.began_at >= delay_us:
            return True
    return False


def get_due_report(state: AlertState, figures: Iterable[str], now: int) -> tuple[AlertMessage, AlertState] | None:
    """Return the weekly report and the state after sending it, or None if it isn't due."""
    if now - state.reported_at < REPORT_INTERVAL_US:
        return None
    problems = [alert for alert in state.alerts.values() if not alert.gone_at]
    return WeeklyReport(list(figures), problems).message(Locale(ENGLISH)), replace(state, reported_at=now)


def _kind(key: str) -> str:
    return key.partition(" ")[0]


def _format_section(title: str, alerts: list[Alert], locale: Locale) -> str:
    lines = [f"- {alert.message} {alert.advice}".rstrip() for alert in alerts[:MAX_SECTION_LINES]]
    more = (
        [locale.tr("- and {count} more", count=len(alerts) - MAX_SECTION_LINES)]
        if len(alerts) > MAX_SECTION_LINES
        else []
    )
    return "\n".join([title, *lines, *more]) if alerts else ""
