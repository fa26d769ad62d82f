"""Test that after `upgrade --back`, release 0.4.0 can replay the current journal on top of its own older backup."""

from __future__ import annotations

import io
import json
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from cloudgrpc.core.payments.offers import StorageOffer
from cloudgrpc.core.payments.payment_states import CampayHistoryEntry
from cloudgrpc.meta.backups import journal, money_replay
from cloudgrpc.meta.db import now
from cloudgrpc.meta.payments import claims, downgrade_check, gifts, payment_admin, payment_rebuild, vouchers
from cloudgrpc.meta.payments.claims import ClaimConfirmation
from cloudgrpc.meta.payments.models import Payment, Voucher
from cloudgrpc.setup import upgrade_messages
from support.metadata.backups import another_database, back_up, journal_records, read_records, restore
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, buy, order_transfer
from support.releases.executable import RELEASE_0_4_0

pytestmark = pytest.mark.quick

ROOT = Path(__file__).parents[2]
BACKUP_OF_0_4_0 = Path(__file__).parent / "released" / "0.4.0.backup"

FREE_BYTES = 100
PERMANENT_OFFER = StorageOffer("ever", "Ever", "", 20_000, 500, 500)
SHILLING_OFFER = replace(PERMANENT_OFFER, currency="KES")

# A script for release 0.4.0. It takes the paths of a backup and a journal, and prints the resulting rows.
RESTORE_AND_REPLAY = """
import json, sys
from pathlib import Path
from cloudgrpc import __version__, config
from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.meta import db, schema
from cloudgrpc.meta.database import money_journal, restoring
from cloudgrpc.meta.encryption import sealing

assert __version__ == "0.4.0"
sealing.bind(lambda: MasterKeys({"0a0a0a0a": bytes([10]) * 32}, "0a0a0a0a"))
database = db.open_database(config.Database(), Path("data"))
try:
    database.call(schema.migrate)
    database.call(schema.cluster_id)
    database.call(restoring.restore, open(sys.argv[1], "rb"), "boss")
    database.call(money_journal.replay, money_journal.read(open(sys.argv[2], "rb")))
    queries = {
        "payments": "SELECT payment_id, state FROM payment",
        "vouchers": "SELECT digest, payment_id FROM voucher",
        "quotas": "SELECT account_id, quota_bytes FROM account",
    }
    fetch = lambda query: dict(database.engine.execute_sql(query).fetchall())
    print(json.dumps({name: database.call(fetch, query) for name, query in queries.items()}))
finally:
    database.close()
"""


def make_basic_sales(database, customer):
    """Make a Campay sale and a voucher sale in XAF, and return both payment IDs.

    A second voucher is left unused.
    """
    bought_id = buy(database, customer, MONTH)
    database.run(vouchers.add, ["1" * 64, "2" * 64], PERMANENT_OFFER, "", "boss")
    return bought_id, database.run(vouchers.redeem, customer, "1" * 64, GENEROUS_POLICY, "").payment_id


def make_newer_sales(database, customer):
    """Make transfer, gift and shilling sales, and rebuild a payment whose storage amount is unknown."""
    transfer_id = order_transfer(database, customer, PERMANENT_OFFER)
    database.run(claims.claim, customer, transfer_id, "SGH7K2LM9P", "", visitor())
    database.run(claims.confirm, ClaimConfirmation(transfer_id, "SGH7K2LM9P", 500), visitor(), "boss")

    giver = database.enroll(FREE_BYTES)
    for digest in ("3" * 64, "4" * 64):
        gift_id = buy(database, giver, replace(PERMANENT_OFFER, is_gift=True))
        database.run(gifts.issue_voucher, giver, gift_id, digest)
    database.run(vouchers.redeem, customer, "3" * 64, GENEROUS_POLICY, "")

    database.run(vouchers.add, ["5" * 64, "6" * 64], SHILLING_OFFER, "", "boss")
    database.run(vouchers.redeem, customer, "5" * 64, GENEROUS_POLICY, "")
    database.run(payment_rebuild.add, CampayHistoryEntry("reference", "a" * 32, 500, "SUCCESSFUL"), "production")


def write_journal(database, **options):
    file = io.BytesIO()
    database.read(journal.write, file, "test", **options)
    return file


def replay_on_0_4_0(journal_file, folder):
    """Use release 0.4.0 to restore its backup and replay a journal, and return the resulting rows."""
    archive = subprocess.check_output(["git", "archive", RELEASE_0_4_0, "cloudgrpc"], cwd=ROOT)
    folder.mkdir()
    subprocess.run(["tar", "-xC", folder], input=archive, check=True)
    (folder / "journal").write_bytes(journal_file.getvalue())
    command = [sys.executable, "-c", RESTORE_AND_REPLAY, str(BACKUP_OF_0_4_0), "journal"]
    return json.loads(subprocess.check_output(command, cwd=folder))


@pytest.mark.slow
@pytest.mark.usefixtures("keyring")
def test_downgrade_to_0_4_0_recovers_basic_sales_and_credits_no_others(request, tmp_path):
    with another_database(request, "sqlite", tmp_path) as upgraded:
        restore(upgraded, BACKUP_OF_0_4_0.read_bytes())
        upgraded.sql("UPDATE cluster SET restored_at = NULL")
        earlier_vouchers = dict(upgraded.rows("SELECT digest, payment_id FROM voucher"))
        # The email addresses in the backup are numbered like the ones that `enroll` generates, so they would clash. A
        # replay finds customers by email address, and an address only gets free storage once.
        upgraded.sql("UPDATE account SET email = 'earlier.' || email")
        customer = upgraded.enroll(FREE_BYTES)
        own_values = f"email = 'buyer@example.org', quota_bytes = {FREE_BYTES}"
        upgraded.sql(f"UPDATE account SET {own_values} WHERE account_id = '{customer.account_id}'")
        upgraded_at = upgraded.run(now)
        bought_id, redeemed_id = make_basic_sales(upgraded, customer)
        make_newer_sales(upgraded, customer)
        journal_file = write_journal(upgraded, since_at=upgraded_at)

    recovered = replay_on_0_4_0(journal_file, tmp_path / "released")
    assert recovered["payments"] == {bought_id: "completed", redeemed_id: "completed"}
    assert recovered["vouchers"] == {**earlier_vouchers, "1" * 64: redeemed_id, "2" * 64: ""}
    # The customer's account is recreated. Storage from the lost sales must not turn into free storage.
    assert recovered["quotas"][customer.account_id] == FREE_BYTES + MONTH.storage_bytes + PERMANENT_OFFER.storage_bytes


@pytest.mark.lengthy
def test_current_release_recovers_every_column_of_every_sale(database, alice, request, tmp_path):
    queries = ["SELECT * FROM payment WHERE account_id <> '' ORDER BY 1", "SELECT * FROM voucher ORDER BY 1"]
    backup = back_up(database)
    make_basic_sales(database, alice)
    make_newer_sales(database, alice)
    sales = [database.rows(query) for query in queries]
    records = journal_records(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, backup)
        restored.run(money_replay.replay, records)
        assert [restored.rows(query) for query in queries] == sales
        assert restored.rows("SELECT storage_bytes FROM payment WHERE account_id = ''") == [(0,)]


def test_journal_keeps_refunds_and_revocations_of_pre_upgrade_sales(database):
    refunded_id = buy(database, database.enroll())
    buy(database, database.enroll())
    database.run(vouchers.add, ["1" * 64, "2" * 64], MONTH, "", "boss")
    upgraded_at = database.run(now) + 1
    database.run(payment_admin.refund, refunded_id, "paid twice", visitor(), "boss")
    database.sql(f"UPDATE payment SET refunded_at = {upgraded_at} WHERE state = 'refunded'")
    database.run(vouchers.revoke, "1" * 64, "boss")
    records = read_records(write_journal(database, since_at=upgraded_at))
    assert list(records.rows[Payment]) == [refunded_id]
    assert list(records.rows[Voucher]) == ["1" * 64]


def test_each_sale_lost_by_downgrade_is_counted_once(database, alice):
    make_basic_sales(database, alice)
    assert database.read(downgrade_check.count) == downgrade_check.IncompatibleSaleCounts(
        gifts=0, transfers=0, in_other_currencies=0
    )
    make_newer_sales(database, alice)
    order_transfer(database, alice, replace(SHILLING_OFFER, is_gift=True))
    assert database.read(downgrade_check.count) == downgrade_check.IncompatibleSaleCounts(
        gifts=3, transfers=1, in_other_currencies=2
    )
    assert "transfers: 1; gifts: 3" in "".join(database.read(upgrade_messages._describe_lost_sales, "0018_bad_days"))
    assert not database.read(upgrade_messages._describe_lost_sales, downgrade_check.MIGRATION)
