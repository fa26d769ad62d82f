"""Test a customer filling their storage, with the production defaults."""

import pytest

from support.clients.admin_cli import admin
from support.clients.file_transfers import MIB, content
from support.clients.grpc_user import rejected

pytestmark = pytest.mark.story


def test_upload_over_quota_is_rejected_until_storage_is_freed(production):
    alice = production.enroll("alice@example.org")
    admin(production, "quota", alice.email, "3MB", "--yes")
    first = alice.upload("first.bin", content(2 * MIB)).file_id
    with rejected("RESOURCE_EXHAUSTED"):
        alice.upload("second.bin", content(2 * MIB + 1))
    assert production.used_bytes(alice.email) == (2 * MIB, 0)

    alice.delete(first, permanent=True)
    alice.upload("second.bin", content(2 * MIB + 1))
    assert alice.names() == ["second.bin"]
