"""Import the admin's statements and forwarded SMS as incoming transactions, and manage the forwarder.

The text of a statement or SMS is never stored or logged.
"""

from __future__ import annotations

import asyncio
import secrets
from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.incoming.forwarder import DEFAULT_PAYMENTS_PER_DAY, PATH, hash_key
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF
from cloudgrpc.core.payments.statements import sms_readings, statement_parser
from cloudgrpc.errors import ForwarderKeyWrong, ForwarderNeedsPage
from cloudgrpc.gateway.actions.payments import statement_files
from cloudgrpc.gateway.meta.accounts import site
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.payments import claim_lists, claims, payment_numbers
from cloudgrpc.gateway.meta.payments.incoming import forwarder, learning, transactions, wallets
from cloudgrpc.gateway.meta.payments.matching import alarms, auto_confirm, deliveries, intake

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from decimal import Decimal

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.payments.incoming.balances import BalanceChange
    from cloudgrpc.core.payments.incoming.forwarder import ForwarderRules, LearnedLayout, SmsEnvelope
    from cloudgrpc.core.payments.incoming.matching import ClaimMatch, UnlistedConfirmation
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction
    from cloudgrpc.core.payments.statements.entries import Entry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.payments.claim_lists import OpenClaim
    from cloudgrpc.gateway.meta.payments.models import LastDelivery, Payment

KEY_BYTES = 16
MAX_SEARCH_LENGTH = 60


@dataclass(frozen=True)
class TransactionListing:
    unused: list[ReportedTransaction]
    alarms: list[tuple[ReportedTransaction, Payment]]
    unchecked: list[tuple[ReportedTransaction, Payment]]
    # Unexplained changes in the balance, by transaction key.
    balance_gaps: dict[str, Decimal]
    # The keys of the transactions that have no earlier balance to be checked against.
    first_keys: set[str]
    disputing_emails: dict[str, str]
    # Each with its SMS sender.
    unconfirmed_debits: list[tuple[str, BalanceChange]]
    currency: str
    unlisted_confirmations: list[UnlistedConfirmation]


@dataclass(frozen=True)
class ForwarderState:
    rules: ForwarderRules
    has_key: bool
    is_silent: bool
    deliveries: list[LastDelivery]
    layouts: tuple[LearnedLayout, ...]


class IncomingTransactions:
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
        """Parse a file or pasted text into entries. Raises: the same errors as `statement_files.extract_text`."""
        text = await statement_files.extract_text(statement, password)
        # Parsing a long statement takes a few seconds, which must not block the gateway.
        return await asyncio.to_thread(
            statement_parser.read_statement, text, await self._get_currency(), await self._get_own_numbers()
        )

    async def compare(self, entries: list[Entry]) -> list[tuple[OpenClaim, ClaimMatch]]:
        """Compare each open claim against these entries alone, and return the findings."""
        open_claims = await self._db.read(claim_lists.open_claims, await self._get_currency())
        claimed = [claim.claimed for claim in open_claims]
        matches = await asyncio.to_thread(matching.reconcile, entries, claimed, await self._db.read(now))
        return list(zip(open_claims, matches, strict=True))

    async def import_entries(self, admin: AdminIdentity, entries: list[Entry]) -> int:
        """Store the transactions in these entries, and return how many are new. Raises: DriveRestored."""
        added = await self._db.run(intake.import_entries, entries, CURRENT_PEER.get(), admin.name)
        await self._save_changes()
        return added

    async def list_transactions(self, search: str) -> TransactionListing:
        return await self._db.read(_read_listing, search.strip()[:MAX_SEARCH_LENGTH])

    async def dismiss_alarm(self, admin: AdminIdentity, payment_id: str) -> None:
        await self._db.run(alarms.dismiss, payment_id, CURRENT_PEER.get(), admin.name)

    async def exclude(self, admin: AdminIdentity, transaction_id: str) -> None:
        """Mark a transaction as not for storage. Raises: the same errors as `claims.exclude`."""
        await self._db.run(claims.exclude, transaction_id, CURRENT_PEER.get(), admin.name)
        await self._save_changes()

    async def confirm_balance(self, admin: AdminIdentity, sms_id: str) -> None:
        await self._db.run(auto_confirm.confirm_balance, sms_id, CURRENT_PEER.get(), admin.name)
        await self._save_changes()

    async def remove_layout(self, admin: AdminIdentity, layout_id: str) -> None:
        await self._db.run(learning.remove_layout, layout_id, CURRENT_PEER.get(), admin.name)
        await self._save_changes()

    async def check_key(self, key: str) -> None:
        """Reject an unauthorised caller before the SMS is read. Raises: ForwarderKeyWrong."""
        settings = await self._db.read(forwarder.load)
        if not settings.accepts(key):
            raise ForwarderKeyWrong

    async def deliver(self, key: str, envelope: SmsEnvelope, text: str) -> None:
        """Process a forwarded SMS. Raises: the same errors as `deliveries.deliver`."""
        sms = await asyncio.to_thread(
            sms_readings.scan, text, await self._get_currency(), await self._get_own_numbers()
        )
        await self._db.run(deliveries.deliver, key, envelope, sms)
        # Save the change to the nodes before responding, because the phone never resends an SMS once it has a response.
        await self._save_changes()

    async def get_forwarder_state(self) -> ForwarderState:
        return await self._db.read(_read_forwarder_state, self._configured_site)

    async def set_forwarder(self, admin: AdminIdentity, rules: ForwarderRules, *, new_key: bool) -> str:
        """Replace the rules, and return the new forwarding URL, or "" if no new key was requested.

        Raises: InvalidField, ForwarderNeedsPage.
        """
        full_rules = _with_default_caps(rules, await self._db.read(site.get_current, self._configured_site))
        full_rules.check()
        if new_key and not self._page:
            raise ForwarderNeedsPage
        key = secrets.token_hex(KEY_BYTES)
        await self._db.run(
            forwarder.configure, full_rules, hash_key(key) if new_key else "", CURRENT_PEER.get(), admin.name
        )
        await self._save_changes()
        return f"{self._page}{PATH}{key}" if new_key else ""

    async def disconnect_forwarder(self, admin: AdminIdentity) -> None:
        await self._db.run(forwarder.disconnect, CURRENT_PEER.get(), admin.name)
        await self._save_changes()

    async def _get_currency(self) -> str:
        settings = await self._db.read(site.get_current, self._configured_site)
        return settings.currency

    async def _get_own_numbers(self) -> list[str]:
        return [payment_number.number for payment_number in await self._db.read(payment_numbers.get_current)]


def _read_listing(search: str) -> TransactionListing:
    unused = transactions.list_unused(search)
    return TransactionListing(
        unused,
        transactions.list_with_alarms(),
        transactions.list_recent_unchecked(),
        wallets.measure_gaps(unused),
        wallets.list_keys_before_first_balance(),
        alarms.list_disputing_emails(),
        wallets.list_unconfirmed_debits(),
        forwarder.load().rules.currency,
        transactions.list_unlisted_confirmations(),
    )


def _read_forwarder_state(configured_site: SiteSettings) -> ForwarderState:
    stored = forwarder.load()
    settings = site.get_current(configured_site)
    rules = stored.rules
    # Caps set in a previous currency can't be used, so turn off automatic confirmation and use the default caps.
    if rules.currency != settings.currency:
        rules = _with_default_caps(
            replace(rules, confirms=False, max_payment=0, max_day=0, max_overpayment=0), settings
        )
    return ForwarderState(
        rules, bool(stored.key_digest), alarms.is_forwarder_silent(), forwarder.get_last_deliveries(), stored.layouts
    )


def _with_default_caps(rules: ForwarderRules, settings: SiteSettings) -> ForwarderRules:
    """Return the rules in the site's currency, deriving any cap of 0 from the highest tier price."""
    max_payment = rules.max_payment or max((tier.price_xaf for tier in settings.tiers), default=0)
    max_day = rules.max_day or min(max_payment * DEFAULT_PAYMENTS_PER_DAY, MAX_PRICE_XAF)
    return replace(rules, max_payment=max_payment, max_day=max_day, currency=settings.currency)
