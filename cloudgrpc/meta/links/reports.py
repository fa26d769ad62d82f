"""Queue visitors' reports of links, and carry out what operators decide."""

from __future__ import annotations

from peewee import fn

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts import notices as words
from cloudgrpc.core.accounts.rate_limit import RateLimit, in_seconds
from cloudgrpc.errors import InvalidField, LinkEnded, LinkUnknown, TooManyCalls
from cloudgrpc.meta.accounts import notices, rate_limits, users
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.links import links, takedowns
from cloudgrpc.meta.links.models import Link, Report, TakenDown

LISTED = 200
NOTES = 5  # of the first and of the latest, so that a flood does not push out the note that opened the report


def add(digest: str, note: str, limits: list[RateLimit]) -> None:
    """Add a visitor's note to the report of a working link, and open that. Raises: LinkEnded, TooManyCalls."""
    found, _ = links.everybodys(links.LinkFilter(digest=digest), None, 1)
    if not found or found[0].state not in {"active", "used_up"}:
        raise LinkEnded
    report = _locked(found[0].link_id)
    if wait_us := rate_limits.take(limits):
        raise TooManyCalls(seconds=in_seconds(wait_us))
    notes = report.notes.splitlines() if report.is_open else []
    notes = notes if note in notes else [note, *notes]
    del notes[NOTES:-NOTES]
    change = Report.update(notes="\n".join(notes), count=Report.count + 1, is_open=True, reported_at=now())
    change.where(Report.link_id == report.link_id).execute()


def listed(user: str) -> list[Report]:
    """Return the open reports and then the latest others, with their `account`. Raises: UserUnknown.

    Accounts take turns, or an owner could bury all other reports under those of their own links.
    """
    turn = fn.ROW_NUMBER().over(partition_by=[Report.account, Report.is_open], order_by=[Report.reported_at.desc()])
    wanted = Account.account_id == users.find(user).account_id if user else users.IS_NOT_REMOVED
    query = Report.select(Report, Account).join(Account).where(wanted)
    return list(query.order_by(Report.is_open.desc(), turn, Report.reported_at.desc()).limit(LISTED))


def count_open() -> int:
    return int(Report.select().join(Account).where(Report.is_open, users.IS_NOT_REMOVED).count())


def handle(selected: links.LinkFilter, action: str, reason: str, operator: str) -> str:
    """Do an action of HandleReportRequest, and return the link's ID. Raises: LinkUnknown, InvalidField."""
    link_id = tree.sound(selected.link_id) or Link.select(Link.link_id).where(Link.digest == selected.digest).scalar()
    report = _locked(link_id)
    owner = report.account
    link = Link.get_or_none(Link.link_id == link_id)
    if action == "review":
        if not (link and report.count and (report.is_open or report.is_taken_down or owner.are_links_suspended)):
            raise InvalidField(field="link", reason="must exist, and have a report that was not dismissed")
    elif action in {"suspend", "resume"}:
        if owner.are_links_suspended != (is_on := action == "suspend"):
            Account.update(are_links_suspended=is_on).where(Account.account_id == owner.account_id).execute()
            notices.add(owner.email, words.LinksSuspended(reason=reason) if is_on else words.LinksBack(name=""))
        if is_on:
            Report.update(is_open=False).where(Report.account == owner.account_id).execute()
    elif action in {"take_down", "restore"}:
        if report.is_taken_down != (action == "take_down"):
            _turn(report, link)
            down = words.TakenDown(name=report.name, reason=reason)
            back = words.LinksBack(name=report.name)
            notices.add(owner.email, down if report.is_taken_down else back)
    elif action != "dismiss":
        raise InvalidField(field="action", reason="must be review, dismiss, take_down, restore, suspend or resume")
    report.is_open = report.is_open and action in {"review", "restore", "resume"}
    report.save()
    handled = kinds.LinkHandled(link_id=link_id, email=owner.email, action=action, reason=reason)
    events.record(handled, operator=operator)
    return str(link_id)


def follow_links() -> None:
    """Make reports and blocked contents agree with the links, which a later backup has taken down or restored."""
    down = Report.select(Report.link_id).where(Report.is_taken_down)
    for link in list(Link.select().where(Link.is_taken_down != Link.link_id.in_(down))):
        _turn(report := _locked(link.link_id), link)
        report.save()


def _turn(report: Report, link: Link | None) -> None:
    is_down = not report.is_taken_down
    report.is_taken_down = not report.is_taken_down
    Link.update(is_taken_down=is_down).where(Link.link_id == report.link_id).execute()
    if not is_down:
        TakenDown.delete().where(TakenDown.account == report.account_id, TakenDown.link_id == report.link_id).execute()
    elif not link:
        raise InvalidField(field="link", reason="has ended, so its content is unknown; dismiss the report, or suspend")
    elif link.access != "drop":
        takedowns.add(link)


def _locked(link_id: str) -> Report:
    """Lock the owner's drive, and return the link's report, which is created if needed. Raises: LinkUnknown."""
    known = Report.get_or_none(Report.link_id == link_id) or Link.get_or_none(Link.link_id == link_id)
    if known is None:
        raise LinkUnknown
    tree.lock([known.account_id])
    if isinstance(known, Link):
        new = Report.insert(link_id=link_id, account=known.account_id, name=links.described(known), reported_at=now())
        new.on_conflict_ignore().execute()
    report: Report = Report.get_by_id(link_id)
    return report
