"""Import the admin's statements and forwarded SMS as incoming transactions, and manage the forwarder.

The text of a statement or SMS is never stored or logged.
"""

from __future__ import annotations

import asyncio
import secrets
from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.actions.payments import statement_files
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.incoming.forwarder import DEFAULT_PAYMENTS_PER_DAY, PATH, digest_of
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF
from cloudgrpc.core.payments.statements import reading
from cloudgrpc.errors import ForwarderKeyWrong, ForwarderNeedsPage
from cloudgrpc.meta.accounts import site
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments import claim_lists, places
from cloudgrpc.meta.payments.incoming import forwarder, transactions
from cloudgrpc.meta.payments.matching import alarms, intake

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.payments.incoming.forwarder import Envelope, Rules
    from cloudgrpc.core.payments.incoming.matching import Finding
    from cloudgrpc.core.payments.incoming.transactions import Transaction
    from cloudgrpc.core.payments.statements.entries import Entry
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.payments.claim_lists import Claim
    from cloudgrpc.meta.payments.models import LastDelivery, Payment

KEY_BYTES = 16
SEARCH_LETTERS = 60


@dataclass(frozen=True)
class Listing:
    unused: list[Transaction]
    alarms: list[tuple[Transaction, Payment]]
    unchecked: list[tuple[Transaction, Payment]]


@dataclass(frozen=True)
class ForwarderState:
    rules: Rules
    has_key: bool
    is_silent: bool
    deliveries: list[LastDelivery]


class Incoming:
    """Handles incoming transactions and the SMS forwarder.

    `save_changes` saves the latest changes to the nodes. `page` is the web app's URL, or "" if there isn't one.
    """

    def __init__(
        self, database: Database, save_changes: Callable[[], Awaitable[None]], configured_site: SiteSettings, page: str
    ) -> None:
        self._db = database
        self._save_changes = save_changes
        self._configured_site = configured_site
        self._page = page

    async def read(self, statement: bytes, password: str) -> list[Entry]:
        """Parse a file or pasted text into entries. Raises: the same errors as `statement_files.text_of`."""
        text = await statement_files.text_of(statement, password)
        # Parsing a long statement takes a few seconds, which must not block the gateway.
        return await asyncio.to_thread(reading.read_statement, text, await self._currency(), await self._own_numbers())

    async def compare(self, entries: list[Entry]) -> list[tuple[Claim, Finding]]:
        """Compare each open claim against these entries alone, and return the findings."""
        open_claims = await self._db.read(claim_lists.open_claims, await self._currency())
        claimed = [claim.claimed for claim in open_claims]
        findings = await asyncio.to_thread(matching.reconcile, entries, claimed, await self._db.read(now))
        return list(zip(open_claims, findings, strict=True))

    async def import_entries(self, operator: Operator, entries: list[Entry]) -> int:
        """Store the transactions in these entries, and return how many are new. Raises: DriveRestored."""
        added = await self._db.run(intake.import_entries, entries, VISITOR.get(), operator.name)
        await self._save_changes()
        return added

    async def listing(self, search: str) -> Listing:
        return await self._db.read(_listing, search.strip()[:SEARCH_LETTERS])

    async def dismiss_alarm(self, operator: Operator, payment_id: str) -> None:
        await self._db.run(alarms.dismiss, payment_id, VISITOR.get(), operator.name)

    async def check_key(self, key: str) -> None:
        """Reject an unauthorised caller before the SMS is read. Raises: ForwarderKeyWrong."""
        settings = await self._db.read(forwarder.stored)
        if not settings.accepts(key):
            raise ForwarderKeyWrong

    async def deliver(self, key: str, envelope: Envelope, text: str) -> None:
        """Process a forwarded SMS. Raises: the same errors as `intake.deliver`."""
        entry = await asyncio.to_thread(reading.read_message, text, await self._currency(), await self._own_numbers())
        await self._db.run(intake.deliver, key, envelope, entry)
        # Once the phone gets a response, it never resends the SMS.
        await self._save_changes()

    async def forwarder_state(self) -> ForwarderState:
        return await self._db.read(_forwarder_state, self._configured_site)

    async def set_forwarder(self, operator: Operator, rules: Rules, *, new_key: bool) -> str:
        """Replace the rules, and return the new forwarding URL, or "" if no new key was requested.

        Raises: InvalidField, ForwarderNeedsPage.
        """
        completed = _with_default_caps(rules, await self._db.read(site.current, self._configured_site))
        completed.check()
        if new_key and not self._page:
            raise ForwarderNeedsPage
        key = secrets.token_hex(KEY_BYTES)
        await self._db.run(
            forwarder.configure, completed, digest_of(key) if new_key else "", VISITOR.get(), operator.name
        )
        await self._save_changes()
        return f"{self._page}{PATH}{key}" if new_key else ""

    async def disconnect_forwarder(self, operator: Operator) -> None:
        await self._db.run(forwarder.disconnect, VISITOR.get(), operator.name)
        await self._save_changes()

    async def _currency(self) -> str:
        settings = await self._db.read(site.current, self._configured_site)
        return settings.currency

    async def _own_numbers(self) -> list[str]:
        return [place.number for place in await self._db.read(places.current)]


def _listing(search: str) -> Listing:
    return Listing(transactions.unused(search), transactions.with_alarms(), transactions.unchecked())


def _forwarder_state(configured_site: SiteSettings) -> ForwarderState:
    stored = forwarder.stored()
    settings = site.current(configured_site)
    rules = stored.rules
    # Caps set in a previous currency don't allow any confirmations, and are no basis for new caps.
    if rules.currency != settings.currency:
        rules = _with_default_caps(replace(rules, confirms=False, max_payment=0, max_day=0), settings)
    return ForwarderState(rules, bool(stored.key_digest), alarms.is_forwarder_silent(), forwarder.last_deliveries())


def _with_default_caps(rules: Rules, settings: SiteSettings) -> Rules:
    """Return the rules in the site's currency, deriving any cap of 0 from the highest tier price."""
    max_payment = rules.max_payment or max((tier.price_xaf for tier in settings.tiers), default=0)
    max_day = rules.max_day or min(max_payment * DEFAULT_PAYMENTS_PER_DAY, MAX_PRICE_XAF)
    return replace(rules, max_payment=max_payment, max_day=max_day, currency=settings.currency)
