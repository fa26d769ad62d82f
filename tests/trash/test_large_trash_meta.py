"""Test that a large trash doesn't block the database writer, which all accounts share."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.files import auto_free, changes, trash
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from support.metadata.meta_database import LIMITS

if TYPE_CHECKING:
    from support.metadata.meta_database import Meta


@pytest.mark.parametrize("is_on", [False, True], ids=["plain", "auto_free"])
def test_quota_errors_reuse_trash_total_until_drive_changes(
    database: Meta, caplog: pytest.LogCaptureFixture, is_on: bool
) -> None:
    ada = database.enroll(quota=30)
    ids = [database.put(ada, str(number), 1) for number in range(30)]
    for item in ids:
        database.run(changes.trash, ada, item)
    database.run(auto_free.set_enabled, ada, is_on=is_on)
    with pytest.raises(QuotaExceeded, match="trash is using 30 B"):
        database.begin(ada, "large", 31)
    with caplog.at_level(logging.DEBUG, "peewee"), pytest.raises(QuotaExceeded, match="trash is using 30 B"):
        database.begin(ada, "larger", 32)
    assert "SELECT" in caplog.text
    assert 'SUM("t1"."size_bytes")' not in caplog.text
    database.run(trash.restore, ada, ids[0], RestoreTarget(None), LIMITS)
    with pytest.raises(QuotaExceeded, match="trash is using 29 B"):
        database.begin(ada, "fitted before", 30)


def test_auto_free_purges_empty_items_to_avoid_rescanning_them(database: Meta) -> None:
    ada = database.enroll(quota=2)
    ids = [database.mkdir(ada, "empty"), database.put(ada, "a", 1), database.mkdir(ada, "b"), database.put(ada, "c", 1)]
    for item in ids:
        database.run(changes.trash, ada, item)
    database.run(auto_free.set_enabled, ada, is_on=True)
    database.put(ada, "new", 1)
    assert [item.name for item in database.read(trash.list_page, ada, None, 10)[0]] == ["c", "b"]
    database.check_consistency(ada)


def test_rolled_back_deletion_does_not_count_as_freeable_storage(database: Meta) -> None:
    ada = database.enroll(quota=10)
    file_id = database.put(ada, "file", 10)
    database.run(auto_free.set_enabled, ada, is_on=True)

    def replace_by_too_much() -> None:
        changes.trash(ada, file_id)
        quota.charge(ada, ada.account_id, "large", 11)

    with pytest.raises(QuotaExceeded):
        database.run(replace_by_too_much)
    database.mkdir(ada, "its event gets the same ID")
    with pytest.raises(QuotaExceeded):
        database.begin(ada, "more", 10)
