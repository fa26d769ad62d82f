"""The moderation queue for public links: visitors report a link, and an admin decides what to do.

A link has at most one report, which collects the notes from all visitors. The report also stores the admin's decision
and outlives the link, so that an owner can't escape a takedown by disabling the link.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import notifications as words
from cloudgrpc.core.accounts.rate_limit import RateLimit, ceil_seconds
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.errors import InvalidField, LinkEnded, LinkUnknown, TooManyCalls
from cloudgrpc.gateway.meta.accounts import notifications, rate_limits, users
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.links import links, reported_files, takedowns
from cloudgrpc.gateway.meta.links.models import Link, Report, ReportedFile

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

MAX_LISTED = 200

# The number of notes kept at each end (oldest and newest), so that a flood of notes can't push out the one that opened
# the report.
NOTES_AT_EACH_END = 5


@dataclass(frozen=True)
class ListedReport:
    """A report with its `account`, and the paths within the link that visitors reported."""

    report: Report
    paths: list[str]


@dataclass(frozen=True)
class ModerationDecision:
    """An admin's decision about a link. The fields match those of HandleReportRequest."""

    action: str
    reason: str = ""
    paths: Sequence[str] = ()


@dataclass(frozen=True)
class ModerationResult:
    """The link that a decision applied to, and how many content items its takedown now blocks."""

    link_id: str
    blocked_count: int


def add(digest: str, path: str, note: str, limits: list[RateLimit]) -> None:
    """Open the report for a working link and add a visitor's note. Raises: LinkEnded, TooManyCalls.

    `digest` is the digest of the link's token, and `limits` are the rate limits that the report counts against. This
    also takes a snapshot of the content at `path`, so that a takedown blocks it even if the owner changes the files.
    """
    matches, _ = links.list_all(links.LinkFilter(digest=digest), after=None, limit=1)
    if not matches or matches[0].state not in {"active", "used_up"}:
        raise LinkEnded
    report = _lock_report(matches[0].link_id)
    wait_us = rate_limits.take(limits)
    if wait_us:
        raise TooManyCalls(seconds=ceil_seconds(wait_us))

    notes = report.notes.splitlines() if report.is_open else []
    if note not in notes:
        notes.insert(0, note)
    del notes[NOTES_AT_EACH_END:-NOTES_AT_EACH_END]
    change = Report.update(notes="\n".join(notes), count=Report.count + 1, is_open=True, reported_at=now())
    change.where(Report.link_id == report.link_id).execute()

    # The owner may have disabled the link while this transaction was waiting for the lock.
    link = _find_link(report)
    if link:
        reported_files.remember(link, path)


def list_reports(user: str) -> list[ListedReport]:
    """Return the open reports, then the latest closed ones, for one account or all ("").

    Accounts are interleaved round robin. Otherwise an owner could bury all other reports by reporting their own links.

    Raises: UserUnknown.
    """
    turn = fn.ROW_NUMBER().over(partition_by=[Report.account, Report.is_open], order_by=[Report.reported_at.desc()])
    condition = Account.account_id == users.find(user).account_id if user else users.IS_NOT_REMOVED
    query = Report.select(Report, Account).join(Account).where(condition)
    reports = list(query.order_by(Report.is_open.desc(), turn, Report.reported_at.desc()).limit(MAX_LISTED))
    paths = reported_files.list_paths_by_link([report.link_id for report in reports])
    return [ListedReport(report, paths[report.link_id]) for report in reports]


def count_open() -> int:
    return int(Report.select().join(Account).where(Report.is_open, users.IS_NOT_REMOVED).count())


def handle(link_filter: links.LinkFilter, decision: ModerationDecision, operator: str) -> ModerationResult:
    """Apply and record an admin's decision about a link. Raises: LinkUnknown, InvalidField.

    "take_down" stops the link and blocks its content, and "restore" undoes that. "suspend" and "resume" apply to all of
    the owner's links. "dismiss" closes the report. "review" only checks that the admin may open the link.
    """
    link_id = (
        tree.replace_nul(link_filter.link_id)
        or Link.select(Link.link_id).where(Link.digest == link_filter.digest).scalar()
    )
    report = _lock_report(link_id)
    if decision.paths and decision.action != "take_down":
        raise InvalidField(field="paths", reason="can only be used with take_down")

    match decision.action:
        case "review":
            _check_reviewable(report)
        case "dismiss":
            _dismiss(report)
        case "take_down":
            _take_down(report, decision)
        case "restore":
            _restore(report)
        case "suspend":
            _suspend(report.account, decision.reason)
        case "resume":
            _resume(report.account)
        case _:
            raise InvalidField(field="action", reason="must be review, dismiss, take_down, restore, suspend or resume")

    email = report.account.email
    event = kinds.LinkModerated(link_id=link_id, email=email, action=decision.action, reason=decision.reason)
    events.record(event, operator=operator)
    return ModerationResult(link_id, takedowns.count(report.account_id, link_id))


def handle_owner(decision: ModerationDecision, operator: str, *, key_id: str, email: str) -> ModerationResult:
    """Suspend or resume the owner of a presigned URL's key or, without a key, the account with this email address.

    Such an account may have no link. Raises: LinkUnknown, UserUnknown, InvalidField.
    """
    if decision.action not in {"suspend", "resume"} or decision.paths:
        raise InvalidField(field="action", reason="must be suspend or resume for a presigned URL or an email address")
    user = AccessKey.select(AccessKey.account).where(AccessKey.key_id == key_id).scalar() if key_id else email
    if user is None:
        raise LinkUnknown
    tree.lock([users.find(user).account_id])
    # Another admin may have decided while this transaction waited for the lock.
    owner = users.find(user)
    if decision.action == "suspend":
        _suspend(owner, decision.reason)
    else:
        _resume(owner)
    event = kinds.LinkModerated(link_id="", email=owner.email, action=decision.action, reason=decision.reason)
    events.record(event, operator=operator)
    return ModerationResult(link_id="", blocked_count=0)


def sync_with_links() -> None:
    """Sync reports and blocked content with each link's `is_taken_down` after a backup is restored.

    A link may have been taken down or reinstated since the backup was made.
    """
    taken_down_ids = Report.select(Report.link_id).where(Report.is_taken_down)
    out_of_sync = Link.select().where(Link.is_taken_down != Link.link_id.in_(taken_down_ids))
    for link in list(out_of_sync):
        report = _lock_report(link.link_id)
        if link.is_taken_down:
            _block(report, paths=())
        else:
            _unblock(report)


def follow_transfer(former_owner: Account, owner_id: str, paths: Mapping[str, str]) -> None:
    """Give the reports of a transferred folder's links to its new owner. `paths` has each link's new path, by link ID.

    If the former owner's links are all suspended, each of these is taken down, so that it still takes an admin to bring
    it back.
    """
    for link_ids in tree.split_batches(list(paths)):
        ReportedFile.update(account=owner_id).where(ReportedFile.link_id.in_(link_ids)).execute()
        for report in list(Report.select().where(Report.link_id.in_(link_ids))):
            change = Report.update(account=owner_id, name=paths[report.link_id])
            change.where(Report.link_id == report.link_id).execute()
        if former_owner.are_links_suspended:
            for link_id in link_ids:
                creation = Report.insert(link_id=link_id, account=owner_id, name=paths[link_id], reported_at=now())
                creation.on_conflict_ignore().execute()
            Report.update(is_taken_down=True).where(Report.link_id.in_(link_ids)).execute()
            Link.update(is_taken_down=True).where(Link.link_id.in_(link_ids)).execute()


def _check_reviewable(report: Report) -> None:
    """Check that an admin may open the link, which requires a visitor's report. Raises: InvalidField."""
    is_pending = report.is_open or report.is_taken_down or report.account.are_links_suspended
    if not (_find_link(report) and report.count and is_pending):
        raise InvalidField(field="link", reason="must exist and have a report that hasn't been dismissed")


def _dismiss(report: Report) -> None:
    _close(report)
    if not report.is_taken_down:
        reported_files.delete_snapshot(report.link_id)


def _take_down(report: Report, decision: ModerationDecision) -> None:
    """Take a link down. If it's already down, just update its blocked content when paths are given."""
    if not report.is_taken_down or decision.paths:
        _block(report, decision.paths)
    if not report.is_taken_down:
        notifications.add(report.account.email, words.LinkTakenDown(name=report.name, reason=decision.reason))
    _close(report)


def _restore(report: Report) -> None:
    if report.is_taken_down:
        _unblock(report)
        notifications.add(report.account.email, words.LinksUnblocked(name=report.name))


def _suspend(owner: Account, reason: str) -> None:
    if not owner.are_links_suspended:
        _set_suspended(owner, is_suspended=True)
        notifications.add(owner.email, words.LinksSuspendedNotification(reason=reason))
    Report.update(is_open=False).where(Report.account == owner.account_id).execute()


def _resume(owner: Account) -> None:
    if owner.are_links_suspended:
        _set_suspended(owner, is_suspended=False)
        notifications.add(owner.email, words.LinksUnblocked(name=""))


def _set_suspended(owner: Account, *, is_suspended: bool) -> None:
    Account.update(are_links_suspended=is_suspended).where(Account.account_id == owner.account_id).execute()
    revocations.record(RevocationKind.ACCOUNT, owner.account_id)


def _block(report: Report, paths: Sequence[str]) -> None:
    contents = reported_files.find_contents_to_block(report.link_id, _find_link(report), paths)
    takedowns.set_blocked(report.account_id, report.link_id, contents)
    _set_taken_down(report, is_taken_down=True)


def _unblock(report: Report) -> None:
    takedowns.set_blocked(report.account_id, report.link_id, contents=())
    reported_files.delete_snapshot(report.link_id)
    _set_taken_down(report, is_taken_down=False)


def _set_taken_down(report: Report, *, is_taken_down: bool) -> None:
    Report.update(is_taken_down=is_taken_down).where(Report.link_id == report.link_id).execute()
    Link.update(is_taken_down=is_taken_down).where(Link.link_id == report.link_id).execute()
    revocations.record(RevocationKind.TAKEDOWN, report.link_id)


def _close(report: Report) -> None:
    Report.update(is_open=False).where(Report.link_id == report.link_id).execute()


def _find_link(report: Report) -> Link | None:
    link: Link | None = Link.get_or_none(Link.link_id == report.link_id)
    return link


def _lock_report(link_id: str) -> Report:
    """Lock the owner's drive and return the link's report, creating it if needed. Raises: LinkUnknown."""
    report_or_link = Report.get_or_none(Report.link_id == link_id) or Link.get_or_none(Link.link_id == link_id)
    if report_or_link is None:
        raise LinkUnknown
    tree.lock([report_or_link.account_id])
    if isinstance(report_or_link, Link):
        link = report_or_link
        creation = Report.insert(
            link_id=link_id, account=link.account_id, name=links.describe_target(link), reported_at=now()
        )
        # Another transaction may have created the report while this one waited for the lock.
        creation.on_conflict_ignore().execute()
    report: Report = Report.get_by_id(link_id)
    return report
