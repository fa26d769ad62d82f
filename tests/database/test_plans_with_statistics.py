"""Tests for PostgreSQL's query plans once the tables have been analysed."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.meta import schema
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.models import DATABASE
from support.metadata.meta_database import opened, settings_of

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


def scanned_entries() -> int:
    query = "SELECT seq_tup_read FROM pg_stat_xact_user_tables WHERE relname = 'entry'"
    return DATABASE.execute_sql(query).fetchone()[0]


def test_a_check_of_access_scans_no_entries_of_a_small_drive(postgres_database: Database, tmp_path: Path) -> None:
    with opened(settings_of(postgres_database), tmp_path) as meta:
        meta.run(schema.migrate)
        alice = meta.enroll()
        meta.sql(COPY_ACCOUNT)

        def scanned_by_a_check() -> int:
            before = scanned_entries()
            tree.reach(alice, alice.root_id)
            return scanned_entries() - before

        assert meta.read(scanned_by_a_check) == 0
