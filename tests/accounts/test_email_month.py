"""Simulate a month on a server with 1,000 paying customers, a budget of 300 emails a day and one abuser."""

from __future__ import annotations

import asyncio
import random
from collections import Counter, defaultdict
from contextlib import suppress

import pytest
from peewee import Case

from cloudgrpc.config import Config
from cloudgrpc.core.accounts.email_priority import EmailBudget
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.notifications import PaymentReceipt, PlanExpiredNotification, PlanExpiring
from cloudgrpc.core.accounts.site import DEFAULTS
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.nodes.peers import CURRENT_PEER, PeerInfo, hash_device_email
from cloudgrpc.core.payments.plans import REMINDER_DAYS
from cloudgrpc.errors import TooMany
from cloudgrpc.gateway.actions.accounts.accounts import Accounts
from cloudgrpc.gateway.actions.accounts.notification_lists import NotificationLists
from cloudgrpc.gateway.actions.accounts.notifications import NotificationSender
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.meta.accounts.accounts import create
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.payments import crediting, plans
from cloudgrpc.gateway.meta.payments.models import Payment, Plan, StorageGrant
from cloudgrpc.gateway.meta.prepared import insert_row
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.meta_database import GB
from support.metadata.payments import GENEROUS_POLICY

CUSTOMERS, DAYS, SIGN_INS, NEWCOMERS = 1000, 30, 112, 4  # sign-ins and newcomers are per day
ABUSE_DAY, ABUSER_ACCOUNTS = 3, 47
# Before `LEAK_DAY`, the abuser has unlimited IP addresses. From then on, they have five, and know every customer's
# email address.
LEAK_DAY, ABUSER_HOSTS, CARRIER_HOSTS = 12, 5, 200
DAY_HOURS = range(7, 21)
KINDS_BY_SUBJECT = {
    f"{notice.subject} / {Locale('fr').tr(notice.subject)}": notice
    for notice in (PaymentReceipt, PlanExpiring, PlanExpiredNotification)
}


class Drive:
    """The gateway's real sign-in and notification code, with a fake mailer that counts emails per hour."""

    def __init__(self, database):
        self.database, self.hour, self.dice = database, 0, random.Random(1)
        self.sent, self.codes, self.readers = Counter(), {}, defaultdict(set)
        self.reminded, self.renewing, self.abusers = Counter(), [], []
        self.locked_out, self.refused, self.warned, self.waited_h = [], [], [], Counter()
        config, budget, db = Config(), EmailBudget(300, 50), database.database
        self.accounts = Accounts(db, "key", self.deliver, GENEROUS_POLICY, config.limits, site=DEFAULTS, budget=budget)
        lists = NotificationLists(db, config, "key", "https://drive.example.org")
        self.notices = NotificationSender(db, config, lists, Jobs(db), notify=self.notify, text=None, budget=budget)

    async def deliver(self, email, code, _link, _language):
        self.sent[self.hour] += 1
        self.codes[email] = code

    async def notify(self, email, subject, _text, _unsubscribe_url):
        self.sent[self.hour] += 1
        self.readers[kind := KINDS_BY_SUBJECT.get(subject)].add(email)
        self.reminded[email] += kind is PlanExpiring
        if kind is PlanExpiring and self.reminded[email] == 2:
            self.renewing.append(email)

    async def request_code(self, email, host, *, is_own_device=False):
        """Request a code, and return it if the email arrived."""
        device = f"{self.dice.getrandbits(64):x}"
        marks = (hash_device_email(device, email),) if is_own_device else ()
        CURRENT_PEER.set(PeerInfo(host=host or device, device=device, email_marks=marks))
        with suppress(TooMany):
            await self.accounts.send_code(email, language="fr")
            await asyncio.sleep(0)  # emails from the reserve are sent in the background
        return self.codes.pop(email, None)

    async def verify_email(self, email, host, *, is_own_device=False):
        code = await self.request_code(email, host, is_own_device=is_own_device)
        return code and (await self.accounts.verify_code(email, code))[0]

    async def join(self, email, host):
        proof = await self.verify_email(email, host)
        return proof and (await self.accounts.enroll(email, "Somebody", proof))[1]

    async def abuse(self, customers):
        """Use up the remaining email budget with new accounts, their sign-ins and shares, and customers' codes."""
        own, host = self.abusers, f"192.0.2.{self.hour % ABUSER_HOSTS}" if self.hour >= 24 * LEAK_DAY else ""
        while len(own) < ABUSER_ACCOUNTS and (account := await self.join(f"mallory{len(own)}@example.net", host)):
            own.append(account)
        while own and await self.verify_email(self.dice.choice(own).email, host, is_own_device=True):
            pass
        while await self.verify_email(f"{self.dice.getrandbits(32)}@example.net", host):
            pass
        while host and await self.request_code(self.dice.choice(customers), host):
            pass
        if own and self.hour % 24 == 0:
            sender, victims = self.dice.choice(own), [f"{self.hour}.{number}@example.com" for number in range(6)]
            folder = self.database.mkdir(sender, f"Pay now {self.hour}")
            self.database.run(sharing.share_with_all, sender, folder, victims, sharing.Terms("read", None), notify=True)


def insert_payment(account_id, **columns):
    payment_id = new_id()
    texts = dict.fromkeys(("email", "tier_id", "tier_name", "provider", "phone"), "") | {"mode": "production"}
    sold = {"storage_bytes": GB, "price_xaf": 500, "amount_xaf": 500, "days": 30, "created_at": now()}
    insert_row(Payment, payment_id=payment_id, account_id=account_id, **texts, **sold, **columns)
    return payment_id


def renew(account_id):
    """Complete a payment for one month, as the gateway does when Campay reports it."""
    assert crediting.complete(insert_payment(account_id, state="processing"), account_id)


def add_customer(email, until_at):
    """Create an account whose plan expires at `until_at`. Return its ID and the number of reminders sent."""
    account_id, paid_at = create(email, "A Customer", GB).account_id, until_at - 30 * DAY_US
    payment_id = insert_payment(account_id, state="completed", completed_at=paid_at)
    grant = {"storage_bytes": GB, "granted_at": paid_at, "is_timed": True}
    insert_row(StorageGrant, payment=payment_id, account_id=account_id, **grant)
    reminders = int(until_at - 7 * DAY_US <= now())
    insert_row(Plan, account=account_id, storage_bytes=GB, until_at=until_at, check_at=0, reminders=reminders)
    return account_id, reminders


def settle_due_plans():
    """Settle the plans that are due a reminder or have expired.

    Checking the other plans daily wouldn't change anything.
    """
    days = Case(Plan.reminders, list(enumerate(REMINDER_DAYS)), 0)
    for plan in list(Plan.select().where(Plan.storage_bytes > 0, Plan.until_at - days * DAY_US <= now())):
        plans.settle(plan.account_id)


async def simulate_month(drive, customers, clock):
    """Simulate a month. Customers renew in the daytime, and only after their second reminder arrives."""
    database, rng, emails = drive.database, drive.dice, list(customers)
    hosts = [f"198.51.100.{number}" for number in range(CARRIER_HOSTS)]
    sign_ins = Counter(24 * rng.randrange(DAYS) + rng.choice(DAY_HOURS) for _ in range(DAYS * SIGN_INS))
    for drive.hour in range(24 * DAYS):
        day, hour = divmod(drive.hour, 24)
        if day >= ABUSE_DAY:
            await drive.abuse(emails)
        clock.advance(60)  # otherwise a customer would have to use the code that the abuser just requested
        for _ in range(sign_ins[drive.hour]):
            if not await drive.verify_email(
                email := rng.choice(emails), rng.choice(hosts), is_own_device=rng.random() < 0.7
            ):
                drive.locked_out.append((email, day))
        if hour in DAY_HOURS[:NEWCOMERS] and not await drive.join(f"new{drive.hour}@example.org", rng.choice(hosts)):
            drive.refused.append(drive.hour)
        while hour in DAY_HOURS and drive.renewing:
            database.run(renew, customers[drive.renewing.pop()])
        database.run(settle_due_plans)
        await drive.notices.send_emails()
        drive.waited_h.update(database.rows("SELECT notice_id FROM notice WHERE kind IN ('receipt', 'plan_ending')"))
        if not drive.warned and await drive.accounts.get_warnings():
            drive.warned.append(drive.hour)
        clock.advance(3540)


@pytest.mark.slow
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
@pytest.mark.release
def test_month_of_abuse_delays_no_receipt_and_locks_out_no_paying_customer(clock, database):
    drive, customers, start_at = Drive(database), {}, database.run(now)
    database.add_node("pool", capacity=1 << 60)
    for number in range(CUSTOMERS):
        email, until_at = f"customer{number}@example.org", start_at + int((1.5 + 28.5 * number / CUSTOMERS) * DAY_US)
        customers[email], drive.reminded[email] = database.run(add_customer, email, until_at)

    asyncio.run(simulate_month(drive, customers, clock))

    assert (drive.readers[PaymentReceipt], drive.readers[PlanExpiredNotification]) == (set(customers), set())
    assert max(drive.waited_h.values(), default=0) <= 6
    assert drive.locked_out == []
    assert drive.warned[0] < drive.refused[0]
    assert sum(hour >= 24 * LEAK_DAY for hour in drive.refused) <= (DAYS - LEAK_DAY) * NEWCOMERS // 4
    assert len(drive.abusers) == ABUSER_ACCOUNTS
    assert max(sum(drive.sent[hour + later] for later in range(24)) for hour in drive.sent) <= 300
