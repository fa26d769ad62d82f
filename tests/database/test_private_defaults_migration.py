"""Test that migration 0038 keeps invitation limits and link settings, and extends blocks to the address they show."""

from __future__ import annotations

import pytest

from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.links import invitation_limits
from support.metadata.meta_database import opened

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.lengthy, pytest.mark.usefixtures("keyring")]

OLD_ROWS = """
    INSERT INTO account (account_id, email, full_name, quota_bytes, used_bytes, reserved_bytes, root_id, created_at)
        VALUES ('ada', 'ada@example.org', '', 0, 0, 0, 'root', 1), ('ben', 'ben@example.org', '', 0, 0, 0, '', 1);
    INSERT INTO entry (entry_id, account_id, parent_id, kind, name, name_key, created_at, modified_at)
        VALUES ('root', 'ada', NULL, 'folder', '', '', 1, 1), ('class', 'ada', 'root', 'folder', 'c', 'c', 1, 1);
    INSERT INTO link (link_id, entry_id, account_id, digest, sealed_token, access, label, password_hash, max_downloads,
        max_upload_bytes, notify, created_at, visits, downloads, uploads, uploaded_bytes, is_suspended)
        VALUES ('one', 'class', 'ada', '1', '', 'join_read', '', '', 0, 1, TRUE, 1, 0, 0, 0, 0, FALSE),
        ('two', 'class', 'ada', '2', '', 'join_write', '', '', 0, 1, TRUE, 1, 0, 0, 0, 0, FALSE),
        ('public', 'class', 'ada', '3', '', 'read', '', '', 0, 1, TRUE, 1, 0, 0, 0, 0, FALSE);
    INSERT INTO invitation_limit VALUES ('one', 'ben', '', 'removed', 5), ('two', 'ben', '', 'removed', 6);
    INSERT INTO contact (email, other_email, consent, typed_email)
        VALUES ('cleo@example.org', 'moved@example.org', 'blocked', 'ada@example.org');
    INSERT INTO share (share_id, entry_id, account_id, email, permission, created_at, consent, name)
        VALUES ('pending', 'class', 'ada', 'cleo@example.org', 'read', 1, 'waiting', 'c')
"""


def test_migration_ties_limits_to_folders_and_blocks_shown_addresses(settings, tmp_path):
    with opened(settings, tmp_path) as database:
        database.run(schema.migrate, "0037_coded_messages")
        for statement in OLD_ROWS.split(";"):
            database.sql(statement)
        database.run(schema.migrate)
        assert database.rows("SELECT * FROM invitation_limit") == [("class", "ben", "", "removed", 6)]
        assert not database.rows("SELECT 1 FROM link WHERE hide_position OR is_suspended")
        blocked = database.rows("SELECT other_email FROM contact WHERE consent = 'blocked' ORDER BY 1")
        assert blocked == [("ada@example.org",), ("moved@example.org",)]
        assert database.rows("SELECT consent FROM share") == [("blocked",)]

        # A journal without the link can't be converted until it's replayed.
        limit = {"folder_id": "one", "account_id": "ben", "email_hash": "", "kind": "view_only", "recorded_at": 7}
        database.run(invitation_limits.replay, limit)
        assert database.read(invitation_limits.find, ["root", "class"], "ben@example.org") == "view_only"
