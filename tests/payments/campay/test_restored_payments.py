"""After a restore, the gateway asks Campay about open payments and rebuilds any that are missing from the backup."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

import msgspec
import pytest

from cloudgrpc.core.payments.payment_ids import to_external_reference
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.gateway.actions.payments.restored_payments import RestoredPayments
from cloudgrpc.gateway.meta.accounts import accounts
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.payments.models import Payment
from support.metadata.backups import another_database, back_up, restore
from support.metadata.payments import ADMIN, TIER, TIER_BYTES, PaymentHarness
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.config import Campay
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.backups.restore_mode import Reconciliation
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

STAYS_PENDING = "237670000012"


@pytest.fixture
def campay() -> Iterator[SandboxServer]:
    with SandboxServer() as server:
        yield server


def buy(shop: PaymentHarness, person: Caller, phone: str, tier: str, quantity: int = 1) -> Payment:
    payment, _ = shop.run(shop.payments.buy(person, tier, "mtn_momo", phone, "", quantity=quantity))
    result: Payment = payment
    return result


def catch_up(meta: Meta, settings: Campay) -> None:
    """Reconcile payments with Campay, as a gateway does after starting."""
    shop = PaymentHarness(meta.database, settings)
    shop.run(
        RestoredPayments(meta.database, shop.client, shop.settling, partial(asyncio.sleep, 0, result=True)).catch_up()
    )
    shop.close()


def read_reconciliation(meta: Meta) -> Reconciliation:
    return meta.read(restore_mode.get_reconciliation, sells=True)


@pytest.mark.lengthy
def test_restore_reconciles_open_and_missing_payments_with_campay(
    database: Meta, campay: SandboxServer, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice, shop = database.enroll(), PaymentHarness(database.database, campay.settings())
    before = buy(shop, alice, STAYS_PENDING, TIER)
    data = back_up(database)
    (made,) = campay.sandbox.transactions.values()
    campay.sandbox.settle(made.reference, "SUCCESSFUL")
    after = buy(shop, alice, STAYS_PENDING, "basic", 3)
    campay.sandbox.settle(after.reference, "SUCCESSFUL")
    campay.sandbox.settle(buy(shop, alice, STAYS_PENDING, "standard").reference, "FAILED")
    campay_references = {
        transaction.external_reference: transaction.reference for transaction in campay.sandbox.transactions.values()
    }
    shop.close()
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        closed_url = f"http://127.0.0.1:{free_port()}/api"
        unreachable = msgspec.structs.replace(campay.settings(), base_url=closed_url, timeout_s=0.5)
        catch_up(meta, unreachable)
        assert not read_reconciliation(meta).is_compared
        catch_up(meta, campay.settings())
        assert read_reconciliation(meta).is_compared
        assert meta.run(Payment.get_by_id, before.payment_id).state == PaymentState.COMPLETED
        quota = meta.run(Account.get_by_id, alice.account_id).quota_bytes
        assert quota == (1 << 30) + TIER_BYTES + after.storage_bytes
        rebuilt = meta.run(Payment.get_by_id, after.payment_id)
        assert (rebuilt.state, rebuilt.tier_id, rebuilt.quantity) == (PaymentState.COMPLETED, "basic", 3)
        assert (rebuilt.reference, rebuilt.phone) == (
            campay_references[to_external_reference(after.payment_id)],
            after.phone,
        )
        assert not read_reconciliation(meta).payments_unknown
        catch_up(meta, campay.settings())
        assert meta.run(Account.get_by_id, alice.account_id).quota_bytes == quota


@pytest.mark.lengthy
@pytest.mark.parametrize("decision", ["ask again", "close"])
def test_payment_of_unknown_account_waits_for_admin_decision(
    database: Meta, campay: SandboxServer, request: pytest.FixtureRequest, tmp_path: Path, decision: str
) -> None:
    database.enroll()
    data, newcomer, shop = back_up(database), database.enroll(), PaymentHarness(database.database, campay.settings())
    paid = buy(shop, newcomer, STAYS_PENDING, TIER)
    campay.sandbox.settle(paid.reference, "SUCCESSFUL")
    shop.close()
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        catch_up(meta, campay.settings())
        (description,) = read_reconciliation(meta).payments_unknown
        assert f"10 XAF from {paid.phone} with reference {paid.reference}" in description
        waiting = meta.run(Payment.get_by_id, paid.payment_id)
        assert (read_reconciliation(meta).payments_attention, waiting.tier_name) == (1, "CloudGrpc Starter")
        assert waiting.operator_reference == campay.sandbox.transactions[paid.reference].operator_reference

        recreated, shop = (
            meta.run(accounts.create, newcomer.email, "Back", 0),
            PaymentHarness(meta.database, campay.settings()),
        )
        if decision == "close":
            assert shop.run(shop.desk.close(ADMIN, paid.payment_id, "paid back")).look_at is None
        else:
            assert shop.run(shop.desk.reconcile(ADMIN, paid.payment_id)).state == PaymentState.COMPLETED
        shop.close()
        quota = meta.run(Account.get_by_id, recreated.account_id).quota_bytes
        assert quota == (0 if decision == "close" else TIER_BYTES)
        assert (read_reconciliation(meta).payments_unknown, read_reconciliation(meta).payments_attention) == ([], 0)
        data = back_up(meta)
    with another_database(request, "sqlite", tmp_path / "second") as meta:
        restore(meta, data)
        catch_up(meta, campay.settings())
        assert meta.run(Account.get_by_id, recreated.account_id).quota_bytes == quota, (
            "a second restore undid the decision"
        )
        assert read_reconciliation(meta).payments_attention == 0


@pytest.mark.lengthy
def test_payment_listed_by_campay_after_writes_resume_is_credited(
    database: Meta, campay: SandboxServer, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice, shop = database.enroll(100), PaymentHarness(database.database, campay.settings())
    data, paid = back_up(database), buy(shop, alice, STAYS_PENDING, TIER)
    shop.close()
    campay.sandbox.settle(paid.reference, "SUCCESSFUL")
    unlisted = campay.sandbox.transactions.pop(paid.reference)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        catch_up(meta, campay.settings())
        meta.run(restore_mode.allow_writes, "boss", grace_us=0, sells=True, force=True)
        assert meta.run(Account.get_by_id, alice.account_id).quota_bytes == 100
        campay.sandbox.transactions[paid.reference] = unlisted
        catch_up(meta, campay.settings())
        assert meta.run(Account.get_by_id, alice.account_id).quota_bytes == 100 + TIER_BYTES
