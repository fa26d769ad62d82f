"""Check the wrapped keys in the database, and replace the damaged ones."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.key_check import ACCOUNT, VERSION, KeyCheck, StoredKey
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import disable_timeouts, rows
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files.models import Version

if TYPE_CHECKING:
    from collections.abc import Iterator


PAGE = 10_000


def check(*, with_files: bool) -> KeyCheck:
    """Try to unwrap every account's key and, if `with_files` is set, every version's key."""
    disable_timeouts()

    def iter_keys() -> Iterator[StoredKey]:
        yield from _iter_keys(ACCOUNT, Account.account_id, Account.account_id, Account.wrapped_key)
        if with_files:
            yield from _iter_keys(VERSION, Version.version_id, Version.owner_id, Version.wrapped_key)

    return KeyCheck(sealing.keyring(), iter_keys())


def replace(replacements: dict[StoredKey, str]) -> None:
    """Replace the keys that haven't changed since they were checked.

    If an account has been erased in the meantime, its key stays deleted.
    """
    count = 0
    for key, wrapped in replacements.items():
        if key.table == ACCOUNT:
            query = Account.update(wrapped_key=wrapped)
            query = query.where(Account.account_id == key.row_id, Account.wrapped_key == key.wrapped)
        else:
            query = Version.update(wrapped_key=wrapped)
            query = query.where(Version.version_id == key.row_id, Version.wrapped_key == key.wrapped)
        count += query.execute()
    record_repair(count)


def record_repair(count: int) -> None:
    if count:
        events.record(kinds.KeysRepaired(count=count), by="")


def _iter_keys(table: str, row_id: Any, owner_id: Any, wrapped: Any) -> Iterator[StoredKey]:
    query = row_id.model.select(row_id, owner_id.alias("owner"), wrapped).order_by(row_id).limit(PAGE)
    after = ""
    while page := rows(query.where(row_id > after)):
        yield from (StoredKey(table, *row) for row in page if row[-1])
        after = page[-1][0]
