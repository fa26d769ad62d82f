"""After a restore, the gateway asks Campay about open payments and rebuilds any that are missing from the backup."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

import msgspec
import pytest

from cloudgrpc.actions.payments.restored_payments import RestoredPayments
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.meta.accounts import accounts
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.database import restore_mode
from cloudgrpc.meta.payments.models import Payment
from support.metadata.backups import another, back_up, restore
from support.metadata.payments import BOSS, TIER, TIER_BYTES, Shop
from support.program import free_port
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.config import Campay
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.database.restore_mode import Reconciliation
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

WAITING = "237670000012"


@pytest.fixture
def campay() -> Iterator[SandboxServer]:
    with SandboxServer() as server:
        yield server


def buy(shop: Shop, person: Caller, phone: str, tier: str, quantity: int = 1) -> Payment:
    payment, _ = shop.run(shop.payments.buy(person, tier, "mtn_momo", phone, "", quantity=quantity))
    found: Payment = payment
    return found


def catch_up(meta: Meta, settings: Campay) -> None:
    """Reconcile payments with Campay, as a gateway does after starting."""
    shop = Shop(meta.database, settings)
    shop.run(
        RestoredPayments(meta.database, shop.client, shop.settling, partial(asyncio.sleep, 0, result=True)).catch_up()
    )
    shop.close()


def looked(meta: Meta) -> Reconciliation:
    return meta.read(restore_mode.reconciliation, sells=True)


def test_what_campay_knows_better_is_found_out_after_a_restore(
    database: Meta, campay: SandboxServer, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice, shop = database.enroll(), Shop(database.database, campay.settings())
    before = buy(shop, alice, WAITING, TIER)
    data = back_up(database)
    (made,) = campay.sandbox.transactions.values()
    campay.sandbox.settle(made.reference, "SUCCESSFUL")
    after = buy(shop, alice, WAITING, "basic", 3)
    campay.sandbox.settle(after.reference, "SUCCESSFUL")
    campay.sandbox.settle(buy(shop, alice, WAITING, "standard").reference, "FAILED")
    campay_knows = {one.external_reference: one.reference for one in campay.sandbox.transactions.values()}
    shop.close()
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        closed = f"http://127.0.0.1:{free_port()}/api"
        nobody = msgspec.structs.replace(campay.settings(), base_url=closed, timeout_s=0.5)
        catch_up(meta, nobody)
        assert not looked(meta).is_compared
        catch_up(meta, campay.settings())
        assert looked(meta).is_compared
        assert meta.run(Payment.get_by_id, before.payment_id).state == State.COMPLETED
        quota = meta.run(Account.get_by_id, alice.account_id).quota_bytes
        assert quota == (1 << 30) + TIER_BYTES + after.storage_bytes
        rebuilt = meta.run(Payment.get_by_id, after.payment_id)
        assert (rebuilt.state, rebuilt.tier_id, rebuilt.quantity) == (State.COMPLETED, "basic", 3)
        assert (rebuilt.reference, rebuilt.phone) == (campay_knows[after.payment_id], after.phone)
        assert not looked(meta).payments_unknown
        catch_up(meta, campay.settings())
        assert meta.run(Account.get_by_id, alice.account_id).quota_bytes == quota


@pytest.mark.parametrize("decision", ["ask again", "close"])
def test_money_of_an_unknown_account_waits_for_the_operator_and_counts_once_the_buyer_is_back(
    database: Meta, campay: SandboxServer, request: pytest.FixtureRequest, tmp_path: Path, decision: str
) -> None:
    database.enroll()
    data, newcomer, shop = back_up(database), database.enroll(), Shop(database.database, campay.settings())
    paid = buy(shop, newcomer, WAITING, TIER)
    campay.sandbox.settle(paid.reference, "SUCCESSFUL")
    shop.close()
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        catch_up(meta, campay.settings())
        (told,) = looked(meta).payments_unknown
        assert f"10 XAF from {paid.phone} with reference {paid.reference}" in told
        waiting = meta.run(Payment.get_by_id, paid.payment_id)
        assert (looked(meta).payments_attention, waiting.tier_name) == (1, "CloudGrpc Starter")
        assert waiting.operator_reference == campay.sandbox.transactions[paid.reference].operator_reference

        back, shop = meta.run(accounts.create, newcomer.email, "Back", 0), Shop(meta.database, campay.settings())
        if decision == "close":
            assert shop.run(shop.desk.close(BOSS, paid.payment_id, "paid back")).look_at is None
        else:
            assert shop.run(shop.desk.reconcile(BOSS, paid.payment_id)).state == State.COMPLETED
        shop.close()
        quota = meta.run(Account.get_by_id, back.account_id).quota_bytes
        assert quota == (0 if decision == "close" else TIER_BYTES)
        assert (looked(meta).payments_unknown, looked(meta).payments_attention) == ([], 0)
        data = back_up(meta)
    with another(request, "sqlite", tmp_path / "second") as meta:
        restore(meta, data)
        catch_up(meta, campay.settings())
        assert meta.run(Account.get_by_id, back.account_id).quota_bytes == quota, "a second restore undid the decision"
        assert looked(meta).payments_attention == 0


def test_a_payment_that_campay_lists_only_after_the_drive_has_opened_is_credited(
    database: Meta, campay: SandboxServer, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice, shop = database.enroll(100), Shop(database.database, campay.settings())
    data, paid = back_up(database), buy(shop, alice, WAITING, TIER)
    shop.close()
    campay.sandbox.settle(paid.reference, "SUCCESSFUL")
    unlisted = campay.sandbox.transactions.pop(paid.reference)
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        catch_up(meta, campay.settings())
        meta.run(restore_mode.allow_writes, "boss", grace_us=0, sells=True, force=True)
        assert meta.run(Account.get_by_id, alice.account_id).quota_bytes == 100
        campay.sandbox.transactions[paid.reference] = unlisted
        catch_up(meta, campay.settings())
        assert meta.run(Account.get_by_id, alice.account_id).quota_bytes == 100 + TIER_BYTES
