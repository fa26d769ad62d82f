"""Restart a whole cluster that uses the production defaults."""

import pytest

pytestmark = pytest.mark.story


def test_cluster_restarts_cleanly_and_keeps_files_and_sessions(production):
    alice = production.enroll("alice@example.org")
    file_id = alice.upload("notes.txt", b"notes").file_id
    assert {name: production.stop(name) for name in production.programs} == dict.fromkeys(production.programs, 0)
    production.start()
    assert alice.download(file_id) == b"notes"
    assert [log.name for log in production.logs.glob("*.err") if "Traceback" in log.read_text()] == []
