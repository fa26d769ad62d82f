"""Decide when the operator gets a message, and write it.

A problem is reported once it has lasted for a delay, and as over once it has been gone for as long. One message holds
all that is due. So a reboot sends nothing, and a line that comes and goes sends one message.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec import Struct, json
from msgspec.structs import replace

from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.clock import DAY_US, MINUTE_US
from cloudgrpc.core.monitoring.concerns import (
    ClockUnconfirmed,
    CopiesMissing,
    DatabaseFails,
    News,
    NodeOffline,
    NodeUnreachable,
    NoWrites,
    decoded,
)
from cloudgrpc.languages import ENGLISH

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from cloudgrpc.core.monitoring.concerns import Concern

# Two messages are at least this many delays apart.
PAUSE_DELAYS = 5

REPORT_US = 7 * DAY_US
SUBJECT_LETTERS = 120

# One part of a message lists this many alerts.
MAX_LINES = 20

# After a long time off, a time server gets this long to confirm the clock, because the router may start later.
CONFIRMING_US = 30 * MINUTE_US

# The summary of a message names this many further problems.
SUMMARY_ALERTS = 3

GONE = frozenset({NodeOffline.code, NodeUnreachable.code})

# These warnings follow from a node that is gone, so they cause no further message.
CONSEQUENCES = frozenset({CopiesMissing.code, NoWrites.code})


class Alert(Struct, frozen=True):
    """A problem. `gone_at`: since when it is no longer seen, or 0. `latest_at`: that of `News`, otherwise 0."""

    message: str
    advice: str
    began_at: int
    is_told: bool = False
    gone_at: int = 0
    latest_at: int = 0
    # These two describe the warning as `Entry.coded` does. `message` and `advice` are its English.
    code: str = ""
    facts: str = ""

    def translated(self, locale: Locale) -> Alert:
        concern = decoded(self.code, self.facts)
        if concern is None:
            return self
        message = f"{locale.say(concern)} {locale.advice(concern)}".rstrip()
        return replace(self, message=message, advice=locale.fill(concern, concern.extra_hint))


class AlertState(Struct, frozen=True):
    """`alerts`: by kind and node. `told_at`: of the last message. `reported_at`: of the last weekly report."""

    alerts: dict[str, Alert] = {}
    told_at: int = 0
    reported_at: int = 0


@dataclass(frozen=True)
class Message:
    subject: str
    text: str
    # This is the short form for the bell.
    summary: str = ""
    # The message can be written again from this, in another language.
    content: Changes | Report | None = None


class Changes(Struct, frozen=True):
    """What one message reports. `has_news` means that a new problem is its cause, and not an end or a reminder."""

    lasting: list[Alert]
    over: list[Alert]
    has_news: bool

    @classmethod
    def from_json(cls, text: str) -> Changes:
        return json.decode(text, type=cls)

    def to_json(self) -> str:
        return json.encode(self).decode()

    def message(self, locale: Locale) -> Message:
        lasting = [alert.translated(locale) for alert in self.lasting]
        over = [replace(alert.translated(locale), advice="") for alert in self.over]
        new = [alert for alert in lasting if not alert.is_told]
        still_open = [alert for alert in lasting if alert.is_told]

        if self.has_news:
            headline = new[0].message
        elif over:
            headline = locale.tr("Resolved: {problem}", problem=over[0].message)
        else:
            headline = locale.tr("Reminder: {problem}", problem=still_open[0].message)
        subject = _first_sentence(headline)[:SUBJECT_LETTERS]

        parts = [
            _part(locale.tr("New:"), new, locale),
            _part(locale.tr("Resolved:"), over, locale),
            _part(locale.tr("Still unresolved:"), still_open, locale),
        ]
        text = "\n\n".join(part for part in parts if part)
        return Message(subject, text, summary=_summary(lasting, over, locale), content=self)


@dataclass(frozen=True)
class Report:
    """What the weekly report says. Each of its `figures` is a line that `Locale.say` can translate."""

    figures: list[str]
    problems: list[Alert]

    def message(self, locale: Locale) -> Message:
        problems = _part(locale.tr("Unresolved:"), [alert.translated(locale) for alert in self.problems], locale)
        lines = [*map(locale.say, self.figures), "", problems or locale.tr("Nothing needs your attention.")]
        return Message(locale.tr("Weekly report"), "\n".join(lines), content=self)


def observe(state: AlertState, concerns: Collection[Concern], now: int, resumed_at: int = 0) -> AlertState:
    """Return the state after a check that found these warnings. Nothing is sent here.

    `is_told` means that the operator has been sent the alert. Such an alert stays when its warning disappears, with
    `gone_at` set, so that its end can be reported. An unreported one is simply dropped. GONE are the warnings that a
    node is offline or unreachable, and CONSEQUENCES are those that follow from that. Times from a clock that was ahead
    become the present. The alerts keep the order of the warnings, and their delays begin again at `resumed_at`, when
    the drive was last switched on.
    """
    alerts = {
        key: replace(alert, gone_at=min(max(alert.gone_at or now, resumed_at), now))
        for key, alert in state.alerts.items()
        if alert.is_told and not alert.latest_at
    }
    # While the database fails, no heartbeat can be recorded, so new warnings about nodes would be false.
    is_deaf = any(isinstance(concern, DatabaseFails) for concern in concerns)
    for concern in concerns:
        key = f"{concern.kind} {concern.node_id}"
        if is_deaf and key not in alerts and (concern.node_id or concern.kind in CONSEQUENCES):
            continue
        is_confirming = resumed_at > 0 and now < resumed_at + CONFIRMING_US
        if is_confirming and key not in alerts and isinstance(concern, ClockUnconfirmed):
            continue
        known = state.alerts.get(key, Alert("", "", now))
        latest_at = max(known.latest_at, concern.latest_at) if isinstance(concern, News) else 0
        is_told = known.is_told and latest_at == known.latest_at
        began_at = min(max(known.began_at, resumed_at), now)
        alerts.pop(key, None)
        alerts[key] = replace(
            _reworded(known, concern), began_at=began_at, is_told=is_told, gone_at=0, latest_at=latest_at
        )
        # The node's other problems are dropped. They are not over, but nobody can see them now.
        if concern.kind in GONE:
            alerts = {one: alert for one, alert in alerts.items() if one == key or one.split(" ")[1] != concern.node_id}
    return AlertState(alerts, min(state.told_at, now), min(state.reported_at or now, now))


def _reworded(alert: Alert, concern: Concern) -> Alert:
    """Give an alert the words of a warning. Facts that change without changing the words must not cause a write."""
    advice = concern.fill(concern.extra_hint)
    if (alert.code, alert.message, alert.advice) == (concern.code, concern.message, advice):
        return alert
    return replace(alert, message=concern.message, advice=advice, **concern.coded())


def due(state: AlertState, now: int, delay_us: int) -> tuple[Message, AlertState] | None:
    """Return the message to send now, and the state after it was sent. Return None if nothing is due.

    A message is due when a new problem has lasted for `delay_us`, when a reported one has been gone for as long, or as
    a daily reminder. `is_told` marks the alerts that were reported, and `told_at` is the time of the last message. The
    returned state drops the problems that are over. The caller saves it only after the message was sent.
    """
    if now - state.told_at < PAUSE_DELAYS * delay_us:
        return None

    lasting = {key: alert for key, alert in state.alerts.items() if not alert.gone_at}
    still_open = [alert for alert in lasting.values() if alert.is_told]
    over = [alert for alert in state.alerts.values() if alert.gone_at]

    has_ended = any(now - alert.gone_at >= delay_us for alert in over)
    is_reminder_due = bool(still_open) and now - state.told_at >= DAY_US
    has_news = _has_new_problem(state, now, delay_us)
    if not (has_news or has_ended or is_reminder_due):
        return None

    alerts_after = {key: replace(alert, is_told=True) for key, alert in lasting.items()}
    message = Changes(list(lasting.values()), over, has_news).message(Locale(ENGLISH))
    return message, replace(state, alerts=alerts_after, told_at=now)


def _summary(lasting: list[Alert], over: list[Alert], locale: Locale) -> str:
    """Return the gravest problem with its advice, and then the headlines of a few others, the new ones first."""
    gravest = [f"{alert.message} {alert.advice}".rstrip() for alert in lasting[:1]]
    ended = [locale.tr("Resolved: {problem}", problem=f"{_first_sentence(alert.message)}.") for alert in over]
    others = sorted(lasting[1:], key=lambda alert: alert.is_told)
    further = [locale.tr("Also: {problem}", problem=f"{_first_sentence(alert.message)}.") for alert in others]
    # The advice may end with a command, which must not run into the next sentence.
    return " — ".join([*gravest, *ended[:SUMMARY_ALERTS], *further[:SUMMARY_ALERTS]])


def _first_sentence(text: str) -> str:
    return text.partition(". ")[0].rstrip(".")


def _has_new_problem(state: AlertState, now: int, delay_us: int) -> bool:
    """Return whether an unreported problem has lasted for the delay, and deserves a message of its own.

    `is_told` marks the alerts that were already reported. Once the operator knows that a node is gone, the warnings
    that follow from it, such as missing copies, cause no further message.
    """
    is_gone_node_reported = any(_kind(key) in GONE and alert.is_told for key, alert in state.alerts.items())
    for key, alert in state.alerts.items():
        if alert.is_told or alert.gone_at:
            continue
        if is_gone_node_reported and _kind(key) in CONSEQUENCES:
            continue
        if now - alert.began_at >= delay_us:
            return True
    return False


def report(state: AlertState, figures: Iterable[str], now: int) -> tuple[Message, AlertState] | None:
    """Do as `due` for the weekly report."""
    if now - state.reported_at < REPORT_US:
        return None
    problems = [alert for alert in state.alerts.values() if not alert.gone_at]
    return Report(list(figures), problems).message(Locale(ENGLISH)), replace(state, reported_at=now)


def _kind(key: str) -> str:
    return key.partition(" ")[0]


def _part(title: str, alerts: list[Alert], locale: Locale) -> str:
    lines = [f"- {alert.message} {alert.advice}".rstrip() for alert in alerts[:MAX_LINES]]
    more = [locale.tr("- and {count} more", count=len(alerts) - MAX_LINES)] if len(alerts) > MAX_LINES else []
    return "\n".join([title, *lines, *more]) if alerts else ""
