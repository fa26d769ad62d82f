"""Share files and folders with other users, and list what is shared."""

from __future__ import annotations

import logging
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import MAX_PAGE_SIZE, MAX_WHOLE_LIST
from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.core import faults, units
from cloudgrpc.core.accounts import otp
from cloudgrpc.core.accounts.operator_links import expand_user_name, is_user_name
from cloudgrpc.core.event_kinds import ALLOWED
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.core.sharing import address_lists
from cloudgrpc.core.sharing.consent import ACCEPTED, WAITING
from cloudgrpc.errors import InvalidField, ListTooLong
from cloudgrpc.meta.accounts import users
from cloudgrpc.meta.sharing import contacts, ended_shares, share_names, sharing
from cloudgrpc.meta.sharing.sharing import Terms
from cloudgrpc.meta.transfers import lapsed

if TYPE_CHECKING:
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.tree import Person, Reached
    from cloudgrpc.meta.sharing.ended_shares import Ended
    from cloudgrpc.meta.sharing.sharing import Mine, Place, WithMe

log = logging.getLogger(__name__)

MAX_SHARES_PAGE_SIZE = 1000
ENDED_AT_ONCE = 1000
GUESTS_PER_ROUND = 50
ANSWERS = ("accept", "decline", "block", "unblock")


@dataclass(frozen=True)
class Report:
    """The result of sharing with a list of addresses. Those in `unmailed` got the share but weren't emailed."""

    shared: list[str]
    unclear: list[str]
    unmailed: list[str]


class Sharing:
    """Shares files and folders between users.

    With `takes_user_names`, a username such as "lea" can be given instead of an email address. This reveals whether the
    account exists.
    """

    def __init__(self, database: Database, *, takes_user_names: bool = False) -> None:
        self._db = database
        self._takes_user_names = takes_user_names
        self._last_guest = ""

    async def share(
        self, person: Person, entry_id: str, email: str, permission: str, until: str, *, notify: bool = False
    ) -> str:
        """Share a file or folder, and return the share ID.

        `permission` is "read" or "write", and "" means "read". `until` is the expiry time (RFC 3339), or "" for no
        expiry. Sharing works the same whether or not the address has an account, so the caller can't tell which is the
        case.

        Raises: InvalidField, and the same errors as `sharing.share`.
        """
        address = await self._address_of(email, "share_with_email")
        if address == person.email:
            raise InvalidField(field="share_with_email", reason=faults.OwnAddress())
        terms = _terms(permission, until)
        share_id = await self._db.run(sharing.share, person, entry_id, address, terms, notify=notify)
        # If a share has become read-only, abort the recipient's open uploads and release their WebDAV locks.
        await self._db.run(lapsed.end, person.account_id)
        return share_id

    async def share_with_list(
        self, person: Person, entry_id: str, text: str, permission: str, until: str, *, notify: bool
    ) -> Report:
        """Share with every address in pasted text except the person's own. Raises: the same as `share`."""
        found = await self._addresses_in(text)
        terms = _terms(permission, until)
        emails = [email for email in found.emails if email != person.email]
        if not emails and not found.unclear:
            raise InvalidField(field="addresses", reason=faults.OwnAddress())
        unmailed = await self._db.run(sharing.share_with_all, person, entry_id, emails, terms, notify=notify)
        # If a share has become read-only, abort the recipient's open uploads and release their WebDAV locks.
        await self._db.run(lapsed.end, person.account_id)
        return Report(emails, found.unclear, unmailed)

    async def _address_of(self, typed: str, field: str) -> str:
        """Resolve an email address or an account's username to a normalised address. Raises: InvalidField."""
        known = await self._known_user_names([typed])
        return known.get(typed) or otp.check_email(typed, field)

    async def _addresses_in(self, text: str) -> address_lists.AddressList:
        """Return the addresses in pasted text, or look up the accounts if it contains only usernames.

        In a list that contains addresses, a bare name is reported as unclear, because the account could belong to
        someone else with the same name.

        Raises: InvalidField.
        """
        found = address_lists.parse(text, "addresses")
        names = list(dict.fromkeys(filter(None, map(str.strip, re.split(r"[,;\n]", text)))))
        if "@" in text or len(names) > address_lists.MAX_ADDRESSES:
            return found
        known = await self._known_user_names(names)
        if not known:
            return found
        unclear = [name for name in names if name not in known]
        return address_lists.AddressList(list(dict.fromkeys(known.values())), unclear)

    async def _known_user_names(self, texts: list[str]) -> dict[str, str]:
        """Map each string that is an existing account's username to that account's email address."""
        addresses = {text: expand_user_name(text) for text in texts if is_user_name(text)}
        if not (addresses and self._takes_user_names):
            return {}
        existing = await self._db.read(users.existing_addresses, list(addresses.values()))
        return {name: address for name, address in addresses.items() if address in existing}

    async def has_members(self, entry: Reached) -> bool:
        return await self._db.look(sharing.has_members, entry)

    async def unshare(self, person: Person, share_id: str, entry_id: str, email: str) -> None:
        """Remove a share, identified either by its ID or by the shared entry and the recipient's address.

        Raises: InvalidField, Missing.
        """
        if share_id and (entry_id or email):
            raise InvalidField(
                field="share_token", reason="must be empty when file_id and shared_with_email are specified"
            )
        if share_id:
            owner_id = await self._db.run(sharing.unshare, person, share_id)
        else:
            address = await self._address_of(email, "shared_with_email")
            await self._db.run(sharing.unshare_with, person, entry_id, address)
            owner_id = person.account_id
        # The recipient can no longer write here. Abort their open uploads and release their WebDAV locks, which frees
        # the owner's quota.
        await self._db.run(lapsed.end, owner_id)

    async def open(self, person: Person, share_id: str) -> WithMe:
        """Return a share that the person received. Raises: Missing."""
        return await self._db.read(sharing.find_with_me, person, share_id)

    async def answer(self, person: Person, owner_email: str, verb: str) -> None:
        """Accept, decline, block or unblock someone's shares. Raises: InvalidField, ShareUnknown."""
        address = await self._address_of(owner_email, "owner_email")
        if address == person.email:
            raise InvalidField(field="owner_email", reason=faults.OwnAddress())
        if verb not in ANSWERS:
            raise InvalidField(field="answer", reason=f"must be one of: {', '.join(ANSWERS)}")
        owner_id = await self._db.run(sharing.answer, person, address, verb)
        if owner_id:
            await self._db.run(lapsed.end, owner_id)

    async def blocked(self, person: Person) -> list[str]:
        return await self._db.read(contacts.blocked, person.email)

    async def ended(self, person: Person) -> list[Ended]:
        return await self._db.read(sharing.ended, person)

    async def remove_ended(self, person: Person, owner_email: str, name: str) -> None:
        await self._db.run(sharing.remove_ended, person, owner_email, name)

    async def with_me(
        self, person: Person, page_size: int, page_token: str, consent: str = ""
    ) -> tuple[list[WithMe], str]:
        """Return a page of the shares the person has received, and the next page token ("" on the last page).

        A `page_size` of 0 returns everything in one page. `consent` is "accepted", "waiting", or "" for both.

        Raises: InvalidField, ListTooLong.
        """
        if consent not in {"", ACCEPTED, WAITING}:
            raise InvalidField(field="consent", reason="must be accepted, waiting or empty")
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_WHOLE_LIST)
        found, last = await self._db.read(sharing.with_me, person, read_token(page_token, int, str), limit, consent)
        if last and not page_size:
            raise ListTooLong
        return found, _token(last)

    async def mine(self, person: Person, entry_id: str, page_size: int, page_token: str) -> tuple[list[Mine], str]:
        """Return a page of the shares the person owns, and the next page token ("" on the last page).

        `entry_id` selects the shares of one file or folder; pass "" for all shares.

        Raises: InvalidField, Missing.
        """
        limit = check_page_size(page_size, MAX_SHARES_PAGE_SIZE, MAX_SHARES_PAGE_SIZE)
        found, last = await self._db.read(sharing.mine, person, entry_id, read_token(page_token, int, str), limit)
        return found, _token(last)

    async def end_expired(self) -> None:
        """Delete expired shares, notify recipients of ended shares and release old names. Run by maintenance."""
        while ended := await self._db.run(sharing.end_expired, ENDED_AT_ONCE):
            log.info("%d shares expired", ended)
        guests, self._last_guest = await self._db.read(ended_shares.outdated, self._last_guest, GUESTS_PER_ROUND)
        for email in guests:
            await self._db.run(ended_shares.update, email)
        await self._db.run(share_names.expire, ENDED_AT_ONCE)


def _terms(permission: str, until: str) -> Terms:
    if permission not in {"", *ALLOWED}:
        raise InvalidField(field="permission", reason="must be read or write")
    return Terms(permission or "read", units.micros_of(until, "until") if until else None)


def _token(last: Place | None) -> str:
    return write_token(*last) if last else ""
