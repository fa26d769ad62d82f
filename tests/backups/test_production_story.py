"""An operator restores a lost database from a backup, with the production defaults."""

import pytest

from support.clients.admin_cli import admin
from support.clients.file_transfers import MIB, content
from support.clients.grpc_user import refused

pytestmark = pytest.mark.story

HOUR_S = 3600


def test_a_restored_backup_serves_its_files_and_is_read_only_at_first(production, tmp_path):
    alice = production.enroll("alice@example.org")
    file_id = alice.upload("film.bin", content(MIB)).file_id
    backup = tmp_path / "drive.backup"
    admin(production, "backup", backup)
    alice.upload("later.txt", b"not in the backup")

    production.kill(*production.programs)
    for lost in production.data.glob("metadata.sqlite3*"):
        lost.unlink()
    production.start_gateway()
    admin(production, "restore", backup, "--yes")
    production.start_nodes("node1", "node2", "node3")
    production.advance(HOUR_S)

    alice = production.login(alice.email)
    assert alice.names() == ["film.bin"]
    assert alice.download(file_id) == content(MIB)
    with refused("UNAVAILABLE"):
        alice.mkdir("new")
