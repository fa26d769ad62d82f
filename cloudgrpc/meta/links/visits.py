"""Look up a public link for a visitor, and count visits and downloads."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.accounts.rate_limit import per_hour
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import LinkEnded, LinkUsedUp
from cloudgrpc.meta.accounts import rate_limits
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.db import locked, now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.link_models import Link, LinkDownload
from cloudgrpc.meta.links.links import state_of, terms_of, with_owners

if TYPE_CHECKING:
    from cloudgrpc.core.files.link_terms import LinkTerms

SAME_US = DAY_US  # for this long, all that a browser fetches is one download
RESUME_US = 7 * DAY_US
COUNTED_PER_HOUR = 100  # uses by one address that count without need, so that nobody can fill the database


@dataclass(frozen=True)
class Guest:
    """A visitor as a `Person`: they reach the owner's entry `root_id` with its contents, and no shares."""

    account_id: str
    root_id: str
    email: str = ""
    key: None = None


@dataclass(frozen=True)
class OpenLink:
    """A link that works, at least for those who began a download before it was used up."""

    link_id: str
    guest: Guest
    name: str
    owner_name: str
    terms: LinkTerms
    is_used_up: bool
    uploads: int
    upload_left_bytes: int
    asked_at: int


@dataclass(frozen=True)
class Downloader:
    """What a visitor is recognized by, as keyed digests."""

    browser: str  # of their cookie; "" without one
    resumer: str  # of the content together with their cookie, or else with their address
    is_resuming: bool


def find(digest: str) -> OpenLink:
    """Return the link with this token's digest. Raises: LinkEnded, whatever the reason."""
    return _open(Link.digest == digest)


def find_by_id(link_id: str) -> OpenLink:
    """Return the present state of a link. Raises: LinkEnded."""
    return _open(Link.link_id == link_id)


def count_visit(link_id: str, host: str) -> None:
    _lock(link_id)
    if _is_worth_counting(link_id, host):
        Link.update(visits=Link.visits + 1, last_used_at=now()).where(Link.link_id == link_id).execute()


def has_download(link_id: str, who: Downloader) -> bool:
    """Return whether this request belongs to a download that was counted."""
    return _began_within(link_id, who.browser, SAME_US) or (
        who.is_resuming and _began_within(link_id, who.resumer, RESUME_US)
    )


def count_download(link_id: str, who: Downloader, host: str) -> None:
    """Count a download, unless it is part of an earlier one. Raises: LinkEnded, LinkUsedUp."""
    _lock(link_id)
    link = find_by_id(link_id)
    if has_download(link_id, who):
        if not who.is_resuming:
            _remember(link_id, who.resumer)
        return
    most = link.terms.max_downloads
    if link.is_used_up:
        raise LinkUsedUp(most=most)
    if not most and (who.is_resuming or not _is_worth_counting(link_id, host)):
        return
    is_old = LinkDownload.began_at < confirmed_now() - RESUME_US
    LinkDownload.delete().where((LinkDownload.link == link_id) & is_old).execute()
    for visitor in filter(None, [who.browser, who.resumer]):
        _remember(link_id, visitor)
    Link.update(downloads=Link.downloads + 1, last_used_at=now()).where(Link.link_id == link_id).execute()
    if most and find_by_id(link_id).is_used_up:
        message = f"the downloads of a public link to {tree.visible_path(link.guest.root_id)} are used up"
        events.record("link.used_up", message, account_id=link.guest.account_id, link_id=link_id, by="")


def _open(which: Any) -> OpenLink:
    link, moment = with_owners().where(which).first(), now()
    state = link and state_of(link, moment, is_live=tree.is_within(link.account.root_id, link.entry_id))
    if state not in {"active", "used_up"}:
        raise LinkEnded
    return OpenLink(
        link_id=link.link_id,
        guest=Guest(link.account_id, link.entry_id),
        name=link.entry.name,
        owner_name=link.account.full_name,
        terms=terms_of(link),
        is_used_up=state == "used_up",
        uploads=link.uploads,
        upload_left_bytes=max(0, link.max_upload_bytes - link.uploaded_bytes),
        asked_at=moment,
    )


def _lock(link_id: str) -> None:
    locked(Link.select(Link.link_id).where(Link.link_id == link_id)).first()


def _is_worth_counting(link_id: str, host: str) -> bool:
    return not rate_limits.take([per_hour(f"link {link_id} used by {host}", COUNTED_PER_HOUR)])


def _began_within(link_id: str, visitor: str, span_us: int) -> bool:
    is_theirs = (LinkDownload.link == link_id) & (LinkDownload.visitor == visitor)
    return bool(visitor and LinkDownload.select().where(is_theirs & (LinkDownload.began_at > now() - span_us)).exists())


def _remember(link_id: str, visitor: str) -> None:
    LinkDownload.insert(link=link_id, visitor=visitor, began_at=now()).on_conflict(
        conflict_target=[LinkDownload.link, LinkDownload.visitor], preserve=[LinkDownload.began_at]
    ).execute()
