"""Test exactly how much storage can be sold, and which purchases are exempt from the limit."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import SoldOut
from cloudgrpc.gateway.meta.accounts import account_admin, overcommit
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.payments import payments, plans, vouchers
from support.metadata.meta_database import GB, visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, begin, buy, order_transfer

pytestmark = pytest.mark.quick

FREE_BYTES = 100
LIMIT_BYTES = 4096
# The node that `enroll` registers has a capacity of 2**60 bytes.
POLICY = OvercommitPolicy(FREE_BYTES, 1, LIMIT_BYTES / 2**60)
SOLD_OUT = replace(POLICY, overcommit=0)


def check_largest_sale(database, customer, size_bytes, days=0, policy=POLICY):
    database.run(payments.check_available, customer.account_id, size_bytes, days, policy)
    with pytest.raises(SoldOut):
        database.run(payments.check_available, customer.account_id, size_bytes + 1, days, policy)


@pytest.mark.parametrize(
    ("quota_bytes", "used_bytes", "idle_days", "counted_bytes"),
    [
        pytest.param(100, 0, 0, 0, id="empty"),
        pytest.param(100, 10, 29, 100, id="in use"),
        pytest.param(100, 10, 31, 10, id="idle"),
        pytest.param(101, 0, 31, 0, id="from before the free quota was lowered"),
        pytest.param(100, 150, 31, 150, id="over quota"),
    ],
)
def test_only_other_dormant_free_accounts_storage_is_resold(
    database, quota_bytes, used_bytes, idle_days, counted_bytes
):
    database.enroll(quota_bytes)
    database.sql(f"UPDATE account SET used_bytes = {used_bytes}")
    for table, column in (("account", "created_at"), ("account", "last_login_at"), ("session", "last_used_at")):
        database.age(table, column, idle_days * DAY_US)
    check_largest_sale(database, database.enroll(FREE_BYTES), LIMIT_BYTES - FREE_BYTES - counted_bytes)


def test_quota_set_by_admin_is_not_resold(database):
    database.run(account_admin.set_quota, database.enroll(FREE_BYTES).account_id, 60, None, "boss", visitor())
    database.run(account_admin.create, "a@example.org", "A", POLICY, "boss", visitor(), notify=False, quota_bytes=7)
    check_largest_sale(database, database.enroll(0), LIMIT_BYTES - 67)


def test_paid_and_pending_storage_is_not_resold_but_unpaid_transfers_reserve_none(database):
    other = database.enroll(0)
    buy(database, other, replace(MONTH, storage_bytes=50))
    begin(database, other)
    order_transfer(database, other)
    check_largest_sale(database, database.enroll(0), LIMIT_BYTES - 50 - MONTH.storage_bytes)


def test_sold_out_pool_only_sells_renewal_or_storage_for_existing_files(database):
    customer = database.enroll(FREE_BYTES)
    buy(database, customer)
    database.put(customer, "film", 500)
    check_largest_sale(database, customer, MONTH.storage_bytes, MONTH.days, SOLD_OUT)
    check_largest_sale(database, customer, 0, policy=SOLD_OUT)
    database.age("storage_grant", "granted_at", 61 * DAY_US)
    database.run(plans.settle, customer.account_id)
    check_largest_sale(database, customer, MONTH.storage_bytes, MONTH.days, SOLD_OUT)
    check_largest_sale(database, customer, 500 - FREE_BYTES, policy=SOLD_OUT)
    database.sql("UPDATE account SET used_bytes = 0")
    check_largest_sale(database, customer, 0, MONTH.days, SOLD_OUT)


def test_sold_voucher_is_honoured_while_pool_is_sold_out(database):
    customer = database.enroll(0)
    database.run(vouchers.add, list("abcde"), MONTH, "", "boss")
    assert database.read(vouchers.compute_shortfall_bytes, POLICY) == 5000 - LIMIT_BYTES
    assert database.run(vouchers.redeem, customer, "a", SOLD_OUT, "").state == "completed"


def test_free_voucher_is_rejected_while_pool_is_sold_out_and_stays_valid(database, alice):
    database.run(vouchers.add, ["a" * 64], replace(MONTH, amount_xaf=0), "", "boss")
    with pytest.raises(SoldOut):
        database.run(vouchers.redeem, alice, "a" * 64, SOLD_OUT, "")
    assert database.run(vouchers.redeem, alice, "a" * 64, GENEROUS_POLICY, "").state == "completed"


@pytest.mark.parametrize(
    ("change", "accepted_copies", "limit_gb"),
    [
        ("is_online = TRUE", 0, 9),
        ("is_online = FALSE, offline_since_at = 1", 0, 6),
        ("distrusted_at = 1", 0, 6),
        ("draining_at = 1", 0, 6),
        ("capacity_bytes = capacity_bytes * 100", 0, 12),
        ("is_online = FALSE, offline_since_at = 1", 1, 9),
        ("distrusted_at = 1", 1, 6),
    ],
)
def test_limit_is_what_usable_nodes_can_store_times_overcommit(database, change, accepted_copies, limit_gb):
    for node_id in ("a", "b", "c"):
        database.add_node(node_id, capacity=2 * GB)
    database.sql(f"UPDATE node SET {change} WHERE node_id = 'c'")
    policy = OvercommitPolicy(0, factor=2, overcommit=3, accepted_copies=accepted_copies)
    assert database.run(overcommit.compute_limit_bytes, policy) == limit_gb * GB
