"""Test that SMS warnings don't follow a payment to another phone number."""

from __future__ import annotations

import pytest

from cloudgrpc.gateway.meta.backups import money_replay
from cloudgrpc.gateway.meta.payments import payments
from support.metadata.backups import another_database, back_up, journal_records, restore
from support.metadata.purchases import begin

pytestmark = pytest.mark.quick


def pay_from(database, customer, sealed_phone):
    payment_id = begin(database, customer)
    database.sql(f"UPDATE payment SET sealed_phone = '{sealed_phone}' WHERE payment_id = '{payment_id}'")
    database.run(payments.mark_requested, payment_id, 1)
    assert database.run(payments.complete, payment_id)


def read_sms_state(database):
    """Return whether SMS is on, and how many times the user was told that it was turned off."""
    ((wants_sms,),) = database.rows("SELECT wants_sms FROM account")
    return bool(wants_sms), len(database.rows("SELECT 1 FROM notice WHERE kind = 'sms_turned_off'"))


def test_payment_from_another_number_turns_sms_off_and_tells_user_once(database, alice):
    pay_from(database, alice, "own")
    database.sql("UPDATE account SET wants_sms = TRUE")
    for sealed_phone in ("own", ""):
        pay_from(database, alice, sealed_phone)
    assert read_sms_state(database) == (True, 0)
    for sealed_phone in ("friend", "shop"):
        pay_from(database, alice, sealed_phone)
        assert read_sms_state(database) == (False, 1)


@pytest.mark.lengthy
def test_replayed_payment_from_another_number_turns_sms_off(database, alice, request, tmp_path):
    pay_from(database, alice, "own")
    database.sql("UPDATE account SET wants_sms = TRUE")
    data = back_up(database)
    pay_from(database, alice, "friend")
    records = journal_records(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path / "restored") as restored:
        restore(restored, data)
        restored.run(money_replay.replay, records)
        assert read_sms_state(restored) == (False, 1)
