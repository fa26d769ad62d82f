"""Public link management for owners and admins."""

from __future__ import annotations

import secrets
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.config import MIB
from cloudgrpc.core import faults, units
from cloudgrpc.core.files.link_addresses import JOIN_PATH, PATH, token_in
from cloudgrpc.core.files.link_secrets import TOKEN_BYTES, token_digest
from cloudgrpc.core.files.link_terms import LinkPolicy
from cloudgrpc.core.monitoring.concerns import Concern, LinksReported
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.errors import InvalidField, LinkEnded, LinksOff, LinkUnknown
from cloudgrpc.meta.links import joining, links, reports, traffic
from cloudgrpc.meta.links.links import LinkFilter, Subject
from cloudgrpc.meta.transfers import lapsed
from cloudgrpc.system import clock
from cloudgrpc.text.letters import is_one_line

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.actions.links.passwords import Passwords
    from cloudgrpc.config import Links as Settings
    from cloudgrpc.core.files.link_secrets import LinkKey
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person
    from cloudgrpc.meta.links.joining import Invitation
    from cloudgrpc.meta.links.links import ListedLink
    from cloudgrpc.meta.links.reports import Decision, Handled, ListedReport
    from cloudgrpc.meta.links.traffic import AccountTraffic

    # The fields that are set in a LinkOptions protobuf message.
    Options = Mapping[str, Any]

MAX_PAGE_SIZE = 500
REASON_LETTERS = 200
REVIEW_US = 3_600_000_000


class Links:
    """Manages public links. `page` is the web app's URL, or "" if there is no web app."""

    def __init__(self, database: Database, settings: Settings, key: LinkKey, passwords: Passwords, page: str) -> None:
        self.is_enabled = settings.enabled and bool(page)
        self.policy = LinkPolicy(settings.default_days, settings.max_days, settings.upload_limit_mb * MIB)
        self._db = database
        self._key = key
        self._passwords = passwords
        self.page = page

    def address(self, link: ListedLink) -> str:
        """Return the link's URL, or "" if the digest key has been replaced since the link was created."""
        token = self._key.token(link.sealed_token)
        return token and f"{self.page}{JOIN_PATH if link.terms.is_invitation else PATH}{token}"

    async def create(
        self, person: Person, entry_id: str, options: Options, *, album_id: str = "", entry_ids: Sequence[str] = ()
    ) -> ListedLink:
        """Create a link to an entry, an album or several entries. Raises: LinksOff, and see `links.create`."""
        if not self.is_enabled:
            raise LinksOff
        sealed = self._key.seal(secrets.token_bytes(TOKEN_BYTES))
        chosen = await self._chosen(person, options)
        digest = token_digest(self._key.token(sealed))
        return await self._db.run(
            links.create,
            person,
            Subject(entry_id, album_id, entry_ids),
            chosen,
            self.policy,
            digest=digest,
            sealed_token=sealed,
        )

    async def change(self, person: Person, link_id: str, options: Options) -> ListedLink:
        link = await self._db.run(links.change, person, link_id, await self._chosen(person, options), self.policy)
        # Abort any open uploads that the link no longer allows, to free the quota they reserved.
        await self._db.run(lapsed.end, person.account_id)
        return link

    async def end(self, person: Person, link_id: str) -> None:
        await self._db.run(links.end, person, link_id)
        # Abort the link's open uploads, to free the quota they reserved.
        await self._db.run(lapsed.end, person.account_id)

    async def invitation(self, person: Person, link: str) -> Invitation:
        """Return what an invitation link offers. `link` is its URL or token. Raises: LinkEnded."""
        return await self._db.read(joining.find, person, self._invitation_digest(link))

    async def join(self, person: Person, link: str) -> Invitation:
        """Accept an invitation. Raises: see `joining.join`."""
        return await self._db.run(joining.join, person, self._invitation_digest(link))

    async def mine(
        self, person: Person, entry_id: str, size: int, token: str, album_id: str = ""
    ) -> tuple[list[ListedLink], str]:
        """Return a page of the person's links, and the next page's token ("" after the last)."""
        limit = check_page_size(size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        found, last = await self._db.read(links.mine, person, entry_id, read_token(token, int, str), limit, album_id)
        return found, write_token(*last) if last else ""

    async def everybodys(self, user: str, link: str, size: int, token: str) -> tuple[list[ListedLink], str]:
        """Return a page of links for an admin. `link` is an ID or URL. Raises: UserUnknown, InvalidField."""
        limit = check_page_size(size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        found, last = await self._db.read(links.everybodys, _filter(user, link), read_token(token, int, str), limit)
        return found, write_token(*last) if last else ""

    async def end_as_operator(self, user: str, link: str, operator: str) -> int:
        """Disable one link or all of an account's links, and return the count. Raises: LinkUnknown, UserUnknown."""
        if not user and not link:
            raise InvalidField(field="link", reason="is required unless user is specified")
        count = 0
        while ended := await self._db.run(links.end_selected, _filter(user, link), operator, VISITOR.get()):
            count += ended
        if link and not count:
            raise LinkUnknown
        return count

    async def reports(self, user: str) -> tuple[list[ListedReport], list[AccountTraffic]]:
        """Return the link reports and the busiest accounts' traffic. Raises: UserUnknown."""
        return await self._db.read(lambda: (reports.listed(user), traffic.busiest(user)))

    async def handle_report(self, link: str, decision: Decision, operator: str) -> Handled:
        """Apply an admin's decision to the link with this ID or URL. Raises: see `reports.handle`."""
        reason = decision.reason.strip()
        lacks_reason = decision.action in {"take_down", "suspend"} and not reason
        if lacks_reason or len(reason) > REASON_LETTERS or not is_one_line(reason):
            raise InvalidField(field="reason", reason=faults.BadText(maximum=REASON_LETTERS))
        return await self._db.run(reports.handle, _filter("", link), replace(decision, reason=reason), operator)

    def review_address(self, link_id: str) -> str:
        """Return the URL where an admin can review a link, once `handle_report` has allowed the review."""
        return self.page + PATH + self._key.review_token(link_id, clock.wall_us() + REVIEW_US)

    async def concerns(self) -> list[Concern]:
        return [LinksReported(count=count)] if (count := await self._db.read(reports.count_open)) else []

    def _invitation_digest(self, link: str) -> str:
        if not self.is_enabled:
            raise LinkEnded
        return token_digest(token_in(link) or link)

    async def _chosen(self, person: Person, options: Options) -> dict[str, Any]:
        """Convert a request's options to their stored form, with the expiry in microseconds and a password hash."""
        chosen = dict(options)
        if (until := chosen.pop("until", None)) is not None:
            chosen["until_at"] = units.micros_of(until, "until") if until else None
        if (password := chosen.pop("password", None)) is not None:
            chosen["password_hash"] = await self._passwords.hash(person.account_id, password)
        return chosen


def _filter(user: str, link: str) -> LinkFilter:
    token = token_in(link)
    return LinkFilter(user, digest=token_digest(token)) if token else LinkFilter(user, link)
