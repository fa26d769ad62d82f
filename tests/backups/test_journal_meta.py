"""Test the payments and revocations that are read from a backup and replayed after a restore."""

from __future__ import annotations

import io
from dataclasses import replace

import pytest

from cloudgrpc.core.payments.offers import StorageOffer
from cloudgrpc.core.payments.payment_states import CampayHistoryEntry
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.gateway.meta.backups import backup, money_replay, restoring, revocation_replay, revocations
from cloudgrpc.gateway.meta.backups.models import Revocation
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import get_fields
from cloudgrpc.gateway.meta.payments import claims, gifts, payment_rebuild, vouchers
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.gateway.meta.payments.models import Payment, Voucher
from support.metadata.backups import another_database, back_up, journal_records, read_records, restore
from support.metadata.meta_database import visitor
from support.metadata.payments import GENEROUS_POLICY
from support.metadata.purchases import MONTH, buy, order_transfer

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

FREE_BYTES = 100
PERMANENT_OFFER = StorageOffer("ever", "Ever", "", 20_000, 500, 500)
SHILLING_OFFER = replace(PERMANENT_OFFER, currency="KES")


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


@pytest.mark.lengthy
def test_current_release_recovers_every_column_of_every_sale(database, alice, request, tmp_path):
    queries = ["SELECT * FROM payment WHERE account_id <> '' ORDER BY 1", "SELECT * FROM voucher ORDER BY 1"]
    data = back_up(database)
    make_basic_sales(database, alice)
    make_newer_sales(database, alice)
    sales = [database.rows(query) for query in queries]
    records = journal_records(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        restored.run(money_replay.replay, records)
        assert [restored.rows(query) for query in queries] == sales
        assert restored.rows("SELECT storage_bytes FROM payment WHERE account_id = ''") == [(0,)]


def test_both_sections_of_an_earlier_journal_are_read(database, alice):
    make_basic_sales(database, alice)

    def make_section(name, table, condition):
        fields = [field for field in get_fields(table) if field.name not in {"is_money_returned", "batch_id"}]
        return backup.BackupSection(name, fields, table.select(*fields).where(condition))

    sections = [
        make_section("payment_0020", Payment, Payment.payment_id != ""),
        make_section("voucher", Voucher, Voucher.payment_id == ""),
        make_section("voucher_0020", Voucher, Voucher.payment_id != ""),
    ]
    database.read(backup.write_rows, file := io.BytesIO(), "0.9.0", sections, ["0001_first"])
    records = read_records(file, is_journal=True)
    assert len(records.rows[Payment]) == 2
    assert sorted(records.rows[Voucher]) == ["1" * 64, "2" * 64]


def test_backup_lists_every_migration(database):
    header = next(restoring.read_parts(io.BytesIO(back_up(database))))
    assert header.schema == [name for (name,) in database.rows("SELECT name FROM schema_step ORDER BY name")]


def read_old_revocation(database, kind, subject):
    """Return the records in a file from 0.10.0 that has just this revocation."""
    database.run(revocations.store, Revocation, kind=kind, subject=subject, recorded_at=database.run(now))
    fields = [Revocation.subject, Revocation.kind, Revocation.recorded_at]
    sections = [backup.BackupSection("revocation", fields, Revocation.select(*fields))]
    migrations = [name for name in schema_steps.list_names() if name < "0035"]
    database.read(backup.write_rows, file := io.BytesIO(), "0.10.0", sections, migrations)
    database.sql("DELETE FROM revocation")
    return read_records(file)


@pytest.mark.lengthy
def test_old_passkey_revocation_signs_out_session_that_database_still_has(database, alice, bob):
    database.run(revocation_replay.replay, read_old_revocation(database, "passkey", alice.session_id))
    assert database.rows("SELECT session_id FROM session") == [(bob.session_id,)]


@pytest.mark.lengthy
def test_replay_rejects_unknown_revocation_in_old_file(database):
    records = read_old_revocation(database, "unknown_kind", "id")
    with pytest.raises(BackupUnreadable, match="revocation that this version doesn't recognise"):
        database.run(revocation_replay.replay, records)


def test_replay_rejects_unknown_revocation(database):
    recorded_at = database.run(now)
    database.sql(f"INSERT INTO revocation (kind, subject, recorded_at) VALUES ('newer_kind', 'id', {recorded_at})")
    records = read_records(io.BytesIO(back_up(database)))
    database.sql("DELETE FROM revocation")
    with pytest.raises(BackupUnreadable, match="revocation that this version doesn't recognise"):
        database.run(revocation_replay.replay, records)
