"""Helpers that back up a metadata database, and restore the backup into a new one."""

from __future__ import annotations

import io
from contextlib import closing, contextmanager
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from cloudgrpc import config
from cloudgrpc.core.backups.backup_format import BackupDigestCheck
from cloudgrpc.core.clock import ClockState
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.backups import backup, journal, restoring
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import DATABASE, new_id
from cloudgrpc.gateway.meta.payments.models import Payment, StorageGrant
from cloudgrpc.gateway.meta.replication import consistency
from support.metadata.meta_database import Meta, database_settings, opened

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    import pytest

    from cloudgrpc.gateway.meta.accounts.accounts import Caller

CONSISTENCY_CHECKS = (
    consistency.check_accounts,
    consistency.check_entries,
    consistency.check_versions,
    consistency.check_chunks,
)


def add_payment(meta: Meta, person: Caller, state: PaymentState, **overrides: Any) -> str:
    payment_id = new_id()
    values: dict[str, Any] = {
        "tier_id": payment_id,
        "tier_name": "Starter",
        "storage_bytes": 5,
        "price_xaf": 500,
        "amount_xaf": 10,
        "mode": "demo",
        "provider": "mtn_momo",
        "phone": "23767*****12",
        "state": state,
        "created_at": meta.run(now),
        **overrides,
    }
    account = {"account_id": person.account_id, "email": person.email}
    meta.run(lambda: Payment.create(payment_id=payment_id, **account, **values))
    if state == PaymentState.COMPLETED:
        grant = {"storage_bytes": 5, "granted_at": 1}
        meta.run(lambda: StorageGrant.create(payment=payment_id, account_id=person.account_id, **grant))
    return payment_id


def back_up(meta: Meta) -> bytes:
    file = io.BytesIO()
    result = meta.read(backup.write, file, "test")
    assert result.size_bytes == len(file.getvalue())
    return file.getvalue()


def journal_records(database: Meta) -> journal.JournalRecords:
    """Return the records that a replay would read from this database."""
    return database.read(journal.read_database)


def read_records(file: io.BytesIO, *, is_journal: bool = False) -> journal.JournalRecords:
    with closing(journal.JournalReader()) as reader:
        reader.add(file, is_journal=is_journal)
        return reader.finish()


def restore(meta: Meta, data: bytes) -> restoring.BackupRestoreResult:
    """Verify the backup's checksum and then restore it, as the gateway does."""
    seal = BackupDigestCheck()
    seal.update(data)
    seal.check()
    return meta.run(restoring.restore, io.BytesIO(data), "boss")


@contextmanager
def another_database(request: pytest.FixtureRequest, engine: str, folder: Path) -> Iterator[Meta]:
    """Open a new database on this engine, and make it the current database.

    The previous database becomes current again afterwards.
    """
    before = DATABASE.obj
    settings = (
        config.Database() if engine == "sqlite" else database_settings(request.getfixturevalue("postgres_database"))
    )
    try:
        with opened(settings, folder / "another") as meta:
            meta.run(schema.migrate)
            meta.run(schema.cluster_id)
            yield meta
    finally:
        DATABASE.initialize(before)


def find_faults(meta: Meta, limit: int = consistency.PAGE) -> list[str]:
    """Run the metadata consistency checks in pages of `limit` rows, and return every fault they find."""
    faults = []
    for check in CONSISTENCY_CHECKS:
        after = ""
        while True:
            page = meta.read(check, after, limit)
            faults += [f"{fault.subject}: {fault.message}" for fault in page.faults]
            if not page.last:
                break
            after = page.last
    return faults


def distrust_clock() -> None:
    """Mark the time as unconfirmed, as after a clock jump. Call this in a transaction."""
    Clock.create(name="clock", **asdict(ClockState(now(), is_confirmed=False)))
