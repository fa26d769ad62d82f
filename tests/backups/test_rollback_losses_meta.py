"""Test the numbers of files and accounts that an admin is shown before a rollback."""

from __future__ import annotations

import pytest

from cloudgrpc.meta.accounts import account_admin, closed_accounts
from cloudgrpc.meta.backups import snapshots
from cloudgrpc.meta.db import now
from support.metadata.meta_database import HOUR, visitor

pytestmark = pytest.mark.quick


def test_rollback_losses_skip_removed_account_before_its_rows_are_deleted(database, alice):
    database.put(alice, "before", 10)
    for table in ("account", "version"):
        database.age(table, "created_at", 2 * HOUR)
    backed_up_at = database.read(now) - HOUR

    database.put(alice, "after", 10)
    # An upgrade's smoke test creates a temporary account, and then removes it.
    temporary = database.enroll()
    database.put(temporary, "check", 10)
    assert database.read(snapshots.count_created_since, backed_up_at) == [2, 1, 0]

    database.run(account_admin.remove, temporary.email, temporary.email, "boss", visitor())
    assert database.read(snapshots.count_created_since, backed_up_at) == [1, 0, 0]


def test_rollback_losses_include_closed_account_and_its_files(database, alice):
    database.put(alice, "report", 10)
    database.run(closed_accounts.close, alice, database.verify_email(alice.email), HOUR, visitor())
    assert database.read(snapshots.count_created_since, 0) == [1, 1, 0]
