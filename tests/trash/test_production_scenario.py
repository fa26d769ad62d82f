"""Test that the trash keeps a file for 30 days, with the production defaults."""

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S

pytestmark = pytest.mark.story

DAY_S = 86_400


def test_trashed_file_is_restorable_for_30_days_then_frees_storage(production):
    alice = production.enroll("alice@example.org")
    kept = alice.upload("kept.txt", b"kept").file_id
    alice.delete(kept)
    alice.delete(alice.upload("forgotten.txt", b"forgotten").file_id)

    production.pass_time(29 * DAY_S)
    production.run_round("old trash", "purged trash")
    alice = production.login(alice.email)
    production.history.RestoreFile(pb.RestoreFileRequest(session_token=alice.token, file_id=kept), timeout=CALL_S)
    assert alice.storage().used_bytes == len(b"kept") + len(b"forgotten")

    production.pass_time(2 * DAY_S)
    production.run_round("old trash", "purged trash")
    alice = production.login(alice.email)
    assert alice.names() == ["kept.txt"]
    assert alice.storage().used_bytes == len(b"kept")
