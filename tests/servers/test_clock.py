"""Test clock jumps on both database engines: how they're detected, what waits for confirmation, and what's
corrected.
"""

from __future__ import annotations

import asyncio
import inspect
import re
import time
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.common.system.machine_clocks import MachineClocks, read_clock_id
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.gateway_credentials import CERTS_FOLDER, certify, open_gateway_credentials
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.rate_limit import RateLimit
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import ClockDiffers
from cloudgrpc.gateway.actions.accounts.self_service import AccountSelfService
from cloudgrpc.gateway.actions.clock_monitor import ClockMonitor
from cloudgrpc.gateway.actions.files.trash import Trash
from cloudgrpc.gateway.actions.sharing.sharing import ShareManager
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import closed_accounts, rate_limits
from cloudgrpc.gateway.meta.backups.backup import get_column_names
from cloudgrpc.gateway.meta.clock import confirmed_time, timestamp_repair
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import orphans
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.tables import TABLES
from cloudgrpc.gateway.meta.transfers import uploads
from support.faults.backdating import postgres_clock_sql
from support.metadata.meta_database import HOUR, SECOND, Meta, opened, shortages, visitor
from support.metadata.payments import ADMIN, TIER, PaymentHarness
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]

REAL_NS = time.time_ns
GRACE_US = 3 * DAY_US


class ClockJumpMachine(MachineClocks):
    """A gateway and its database on one machine without a time server."""

    def __init__(self, meta: Meta) -> None:
        self.meta = meta
        self.ahead_us = self.own_us = self.slept_us = 0
        self.has_time_server = False

    def wall(self) -> int:
        return REAL_NS() // 1000 + self.ahead_us + self.own_us

    def monotonic(self) -> int:
        return super().monotonic() + self.slept_us

    def synchronized(self) -> int | None:
        return self.wall() if self.has_time_server else None

    def set(self, days: float) -> None:
        self.ahead_us = int(days * DAY_US)
        if self.meta.is_postgres:
            self.meta.sql(postgres_clock_sql(self.ahead_us // SECOND))

    def start(self) -> bool:
        self.watch = ClockMonitor(self.meta.database, config.Config(), self)
        return self.check()

    def check(self) -> bool:
        """Check the clock, and return whether the time is confirmed."""
        asyncio.run(self.watch.check())
        return self.meta.read(confirmed_time.is_confirmed)

    def jump(self, days: float) -> bool:
        self.set(days)
        return self.check()

    def confirm(self) -> None:
        asyncio.run(self.watch.confirm(ADMIN, self.meta.run(now)))


@pytest.fixture
def machine(settings: config.Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ClockJumpMachine]:
    monkeypatch.setenv("PGOPTIONS", "-c search_path=public,pg_catalog")
    with opened(settings, tmp_path) as meta:
        machine = ClockJumpMachine(meta)
        # A statement prepared before the fake clock is installed would keep using the real clock.
        machine.set(0)
        monkeypatch.setattr(time, "time_ns", lambda: REAL_NS() + machine.ahead_us * 1000)
        meta.run(schema.migrate)
        meta.run(schema.cluster_id)
        assert machine.start()
        yield machine


def store_expiring_data(meta: Meta) -> None:
    alice, bob, carol = meta.enroll(), meta.enroll(), meta.enroll()
    meta.run(changes.trash, alice, meta.put(alice, "trashed", 1))
    meta.run(closed_accounts.close, bob, meta.verify_email(bob.email), 30 * DAY_US, visitor())
    meta.orphan(alice)
    meta.compare("pool", new_id(), listed_at=0)
    meta.begin(alice, "unfinished", 1)
    at = meta.run(now)
    meta.sql(f"UPDATE upload SET is_resumable = TRUE, lease_until_at = {at + 2 * DAY_US} WHERE state = 'open'")
    meta.sql(f"UPDATE session SET expires_at = {at + DAY_US}")
    # A share with Bob would be erased with his account before it could expire.
    share = {"entry": alice.root_id, "account": alice.account_id, "email": carol.email, "permission": "read"}
    meta.run(Share.create, share_id=new_id(), created_at=at, until_at=at + HOUR, **share)


ALL_EXPIRING_KINDS = {"trash.ended", "account.removed", "session.expired", "share.ended", "orphan", "stray", "upload"}


def run_expiry(meta: Meta) -> set[str]:
    """Run every task that deletes expired data, and return the kinds of data that were found."""
    asyncio.run(Trash(meta.database, config.Drive()).delete_expired())
    asyncio.run(AccountSelfService(meta.database, config.Upkeep()).clean_up())
    asyncio.run(ShareManager(meta.database, SiteSettings()).delete_expired())
    results = {kind: meta.events(kind) for kind in ALL_EXPIRING_KINDS} | {
        "orphan": meta.run(orphans.mark_orphans_for_deletion, GRACE_US, 10),
        "stray": meta.run(orphans.find_due_strays, "pool", GRACE_US, 1, 10),
        "upload": meta.run(uploads.find_expired, 10),
    }
    return {kind for kind, result in results.items() if result}


@pytest.mark.lengthy
def test_nothing_expires_after_clock_jump_until_admin_confirms_it(machine: ClockJumpMachine) -> None:
    meta = machine.meta
    store_expiring_data(meta)
    meta.run(events.assign_numbers, 100)
    machine.set(35)
    for _ in ("before the jump is noticed", "afterwards"):
        assert not run_expiry(meta)
        assert not meta.run(events.delete_expired, DAY_US, 100)
        assert not meta.run(nodes.mark_silent_offline, HOUR)
        assert not machine.check()
    with pytest.raises(ClockDiffers):
        asyncio.run(machine.watch.confirm(ADMIN, REAL_NS() // 1000))
    assert not machine.start()
    machine.confirm()
    assert run_expiry(meta) == ALL_EXPIRING_KINDS
    assert meta.events("clock.jumped") == meta.events("clock.confirmed") == 1


@pytest.mark.lengthy
def test_data_stored_while_clock_was_ahead_expires_on_normal_schedule(machine: ClockJumpMachine) -> None:
    machine.jump(350)
    store_expiring_data(machine.meta)
    assert machine.jump(0)
    assert not run_expiry(machine.meta)
    machine.has_time_server = True
    assert machine.jump(31)
    assert run_expiry(machine.meta) == ALL_EXPIRING_KINDS


@pytest.mark.lengthy
def test_clock_that_was_behind_does_not_shorten_lifetimes(machine: ClockJumpMachine) -> None:
    store_expiring_data(machine.meta)
    assert not machine.jump(-3500)
    machine.meta.sql("UPDATE upload SET state = 'abandoned'")
    machine.meta.sql("DELETE FROM session")
    store_expiring_data(machine.meta)
    assert machine.jump(0)
    assert run_expiry(machine.meta) == {"share.ended"}  # the share's owner chose its expiry time


@pytest.mark.lengthy
def test_future_timestamps_block_nothing_even_while_clock_is_unconfirmed(machine: ClockJumpMachine) -> None:
    meta, resend = machine.meta, [RateLimit("code", HOUR, 1)]
    machine.jump(35)
    machine.confirm()
    alice = meta.enroll()
    meta.add_node("dead")
    meta.add_node("spare")
    meta.run(changes.trash, alice, meta.put(alice, "trashed", 1, on=("pool", "dead")))
    meta.set_offline("dead")
    meta.run(nodes.record_inventory, "pool", is_collecting=True, files=0, unknown=0)
    meta.run(nodes.acquire_leases, ["upkeep"], "one", 15 * SECOND)
    meta.run(rate_limits.take, resend)
    assert not machine.jump(0)
    assert meta.run(nodes.acquire_leases, ["upkeep"], "other", 15 * SECOND)
    assert meta.run(rate_limits.take, resend) == 0
    assert 0 < meta.run(rate_limits.take, resend) <= HOUR
    assert meta.run(shortages, 2, 0, 10)
    assert "pool" in meta.run(nodes.list_due_for_inventory, 0)
    assert meta.compare("pool").missing == 1
    assert "pool" in meta.run(nodes.mark_silent_offline, 0)
    assert asyncio.run(Trash(meta.database, config.Drive()).empty(alice)).entries == 1


@pytest.mark.lengthy
def test_payments_complete_after_clock_jumps_in_either_direction(machine: ClockJumpMachine) -> None:
    meta = machine.meta
    with SandboxServer() as campay:
        shop = PaymentHarness(meta.database, campay.settings())
        shop.run(shop.payments.buy(meta.enroll(), TIER, "mtn_momo", "237670000012", ""))  # stays pending
        machine.jump(35)
        shop.run(shop.settling.poll_due())
        shop.run(shop.payments.buy(meta.enroll(), TIER, "mtn_momo", "237670000018", ""))  # outcome is unclear
        machine.jump(0)
        for transaction in campay.sandbox.transactions.values():
            transaction.status = "SUCCESSFUL"
        shop.run(shop.settling.poll_due())
        shop.close()
    assert meta.rows("SELECT state FROM payment") == [("completed",)] * 2


@pytest.mark.lengthy
def test_overnight_gap_needs_no_confirmation_but_week_long_gap_needs_other_machines(machine: ClockJumpMachine) -> None:
    machine.slept_us = DAY_US // 2
    assert machine.jump(0.5)
    machine.set(1)
    assert machine.start()
    machine.set(8)
    assert not machine.start()
    machine.watch.record_node_time("here", read_clock_id(), machine.wall())
    assert not machine.check()
    machine.watch.record_node_time("wrong", "a", machine.wall() - HOUR)
    machine.watch.record_node_time("right", "b", machine.wall())
    machine.watch.record_node_time("beside it", "b", machine.wall())
    assert not machine.check()
    machine.watch.record_node_time("third", "c", machine.wall())
    assert machine.check()
    assert machine.meta.events("clock.jumped") == 1


@pytest.mark.lengthy
def test_clock_jump_seen_by_two_gateways_is_recorded_once(machine: ClockJumpMachine) -> None:
    other = ClockJumpMachine(machine.meta)
    other.start()
    assert not machine.jump(0.1)
    assert not other.jump(0.1)
    assert machine.meta.events("clock.jumped") == 1
    machine.set(0)
    assert other.jump(0)


@pytest.mark.lengthy
def test_gateway_clock_differing_from_database_needs_another_gateway_to_confirm(machine: ClockJumpMachine) -> None:
    wrong = ClockJumpMachine(machine.meta)
    wrong.own_us = 35 * DAY_US
    assert not wrong.start()
    assert not wrong.check()
    assert machine.check()
    assert wrong.check()
    (warning,) = asyncio.run(wrong.watch.get_warnings())
    assert "gateway's clock doesn't match the database's (35 days fast)" in str(warning)
    assert re.search(r"avance de 5\ssemaines", Locale("fr").say(warning))


def test_gateway_replaces_certificate_that_is_not_yet_valid(tmp_path: Path) -> None:
    CertificateAuthority.create(tmp_path / CERTS_FOLDER)
    early = CertificateAuthority.open(tmp_path / CERTS_FOLDER, clock=lambda: time.time() + 35 * 86400)
    serial = certify(early, Credentials(tmp_path / CERTS_FOLDER, GATEWAY_IDENTITY), ["localhost"])
    assert open_gateway_credentials(config.Config(data=config.Data(str(tmp_path)))).serial != serial


def test_every_timestamp_column_has_a_limit_or_a_documented_exemption() -> None:
    named = re.findall(r"\b[A-Z]\w+\.(?:\w+_)?at\b", inspect.getsource(timestamp_repair))
    columns = {f"{table.__name__}.{column}" for table in TABLES for column in get_column_names(table)}
    assert set(named) == {name for name in columns if name.endswith(("_at", ".at"))}
