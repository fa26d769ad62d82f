"""Tests for PostgreSQL's query plans once the tables have been analysed."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.models import DATABASE
from support.metadata.meta_database import database_settings, opened

if TYPE_CHECKING:
    from pathlib import Path

    from support.servers.postgres import Database

pytestmark = [pytest.mark.quick, pytest.mark.lengthy, pytest.mark.usefixtures("keyring")]

# Foreign key checks are turned off, because an account and its root folder reference each other.
COPY_ACCOUNT = """
SET LOCAL session_replication_role = replica;
INSERT INTO account SELECT copied.* FROM account, generate_series(100, 3100) AS number, jsonb_populate_record(
    account, jsonb_build_object('account_id', md5(number::text), 'root_id', md5(number::text), 'email', number::text)
) AS copied;
INSERT INTO entry SELECT copied.* FROM entry, generate_series(100, 3100) AS number, jsonb_populate_record(
    entry, jsonb_build_object('account_id', md5(number::text), 'entry_id', md5(number::text), 'entry_number', number)
) AS copied;
ANALYZE
"""


def count_scanned_entries() -> int:
    query = "SELECT seq_tup_read FROM pg_stat_xact_user_tables WHERE relname = 'entry'"
    return DATABASE.execute_sql(query).fetchone()[0]


def test_access_check_on_small_drive_does_not_scan_entry_table(postgres_database: Database, tmp_path: Path) -> None:
    with opened(database_settings(postgres_database), tmp_path) as meta:
        meta.run(schema.migrate)
        alice = meta.enroll()
        meta.sql(COPY_ACCOUNT)

        def measure_access_check() -> int:
            before = count_scanned_entries()
            tree.resolve_entry(alice, alice.root_id)
            return count_scanned_entries() - before

        assert meta.read(measure_access_check) == 0
