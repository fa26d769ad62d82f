"""List the people that an owner shares with, and plan the removal of one of them.

Pending and suspended shares count like any other, because they can start working without being shared again. So do the
shares of items in the trash, which return when the item is restored.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import SQL

from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.core.sharing.removal import ShareFate, decide_fate
from cloudgrpc.errors import ShareUnknown
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files import audiences, authors
from cloudgrpc.gateway.meta.files.ancestry import Ancestry, trace_paths
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.sharing import access_reports, sharing, typed_addresses
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.teams import roles

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.sharing.access_reports import Audience
    from cloudgrpc.gateway.meta.sharing.sharing import OutgoingShare


@dataclass(frozen=True)
class Member:
    email: str
    # Only known once the person has accepted. Otherwise anyone could look up a name by inviting its address.
    full_name: str
    share_count: int


@dataclass(frozen=True)
class RemovalPlan:
    """The shares that removing a person deletes, and the ways in that remain. Each list is sorted by path."""

    removed: list[OutgoingShare]
    kept_above: list[OutgoingShare]
    # The links that the person can still use.
    links: Audience
    # Shares of permanently deleted items whose rows still exist. They're revoked too, as a restore could return them.
    purged_ids: list[str]


def list_page(principal: Principal, after: str, limit: int) -> tuple[list[Member], str]:
    """Return a page of the people that the person shares with, by address, and the next `after` ("" at the end)."""
    is_owned = (Share.account == principal.account_id) & audiences.share_has_audience(now())
    address = typed_addresses.select_share_address()
    # PostgreSQL doesn't recognise a repeated expression that has parameters, so sort by its alias.
    addresses = (
        Share.select(address.alias("address")).distinct().where(is_owned, address > after).order_by(SQL("address"))
    )
    emails = [email for (email,) in rows(addresses.limit(limit + 1))]
    page = emails[:limit]
    if not page:
        return [], ""
    query = Share.select(address, Share.entry, Share.consent)
    shares = rows(query.where(is_owned, address > after, address <= page[-1]))
    ancestry = Ancestry()
    ancestry.load(entry_id for _, entry_id, _ in shares)
    counts = Counter(email for email, entry_id, _ in shares if not ancestry.is_erased(entry_id))
    names = authors.get_names(email for email, _, consent in shares if consent == ACCEPTED)
    members = [Member(email, names.get(email, ""), counts[email]) for email in page if counts[email]]
    return members, page[-1] if len(emails) > limit else ""


def find_owned_share(principal: Principal, share_id: str) -> tuple[str, str] | None:
    """Return the entry ID and the recipient's current address of a share, or None unless the person owns it."""
    query = Share.select(Share.entry, Share.email).where(
        Share.share_id == share_id, Share.account == principal.account_id
    )
    return next(((entry_id, email) for entry_id, email in rows(query)), None)


def plan_removal(principal: Principal, email: str, entry_id: str, *, is_current: bool = False) -> RemovalPlan:
    """Return what removing someone from one of the person's entries, or with no entry from everything, would do.

    The removal covers an account, whichever of its addresses each share shows. `email` means its present holder and
    anyone whose share still shows it. With `is_current`, it only means the holder, and the owner may not know it.

    Removing someone from a team folder removes them from the whole team.

    Raises: ShareUnknown if it wouldn't remove anything, LastTeamManager.
    """
    what = f"A share of {entry_id}" if entry_id else "A share"
    emails = {email}
    if not is_current:
        what += f" with {email}"
        is_shown = (Share.account == principal.account_id) & (typed_addresses.select_share_address() == email)
        emails |= {current for (current,) in rows(Share.select(Share.email).distinct().where(is_shown))}
    if (
        entry_id
        and not Entry.select().where(Entry.entry_id == entry_id, Entry.account == principal.account_id).exists()
    ):
        raise ShareUnknown(what=what)
    if team_folders := roles.find_folders(principal.account_id):
        entry_id = "" if entry_id == team_folders.folder_id else entry_id
        if entry_id in {"", team_folders.managers_folder_id}:
            roles.check_can_step_down(Account.get_by_id(principal.account_id), email)
    ancestry = Ancestry()
    shares = sharing.list_shared_with(principal, emails, ancestry)
    paths = trace_paths([*(share.entry_id for share in shares), *filter(None, [entry_id])], ancestry)
    by_fate = defaultdict(list)
    purged_ids = []
    for share in sorted(shares, key=lambda share: (not share.path, share.path)):
        fate = decide_fate(paths.get(entry_id, ()), paths[share.entry_id])
        if not ancestry.is_erased(share.entry_id):
            by_fate[fate].append(share)
        elif fate is ShareFate.REMOVED:
            purged_ids.append(share.share_id)
    removed = by_fate[ShareFate.REMOVED]
    if not removed:
        raise ShareUnknown(what=what)
    affected_ids = {*filter(None, [entry_id]), *(share.entry_id for share in removed)}
    # The invitation links to anything else will reject the person.
    above_ids = set(paths.get(entry_id, ())[:-1])
    links = access_reports.report_links(principal, [paths[each] for each in affected_ids], above_ids)
    return RemovalPlan(removed, by_fate[ShareFate.KEPT_ABOVE], links, purged_ids)
