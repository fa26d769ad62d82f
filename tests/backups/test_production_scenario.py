"""Scenario: an admin restores a lost database from a backup, with the production defaults."""

import pytest
import requests

from support.clients.admin_cli import admin, admin_json
from support.clients.file_transfers import MIB, content
from support.clients.grpc_user import rejected

pytestmark = pytest.mark.story

HOUR_S = 3600


def test_restored_server_serves_backed_up_files_and_starts_read_only(production, tmp_path):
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
    with rejected("UNAVAILABLE"):
        alice.mkdir("new")


def test_restoring_older_backup_does_not_republish_taken_down_or_deleted_files(production):
    def statuses():
        return [requests.get(f"{link.url}?download=1").status_code for link in (phishing, folder_link)]

    alice = production.enroll("alice@example.org")
    phishing = alice.link(alice.upload("bank.html", b"Enter your PIN").file_id)
    folder = alice.mkdir("documents")
    passport_id = alice.upload("passport", b"private", folder=folder).file_id
    folder_link = alice.link(folder)
    earlier = admin_json(production, "backups", "--now")["backups"][0]["name"]
    admin(production, "reports", "take-down", phishing.link_id, "--reason", "phishing")
    alice.delete(passport_id)
    production.run_round("change log")

    production.kill(*production.programs)
    for lost in production.data.glob("metadata.sqlite3*"):
        lost.unlink()
    production.start_gateway()
    production.start_nodes("node1", "node2", "node3")
    assert "1 takedown, 1 linked file" in admin(production, "backups", "--restore", earlier, "--yes")
    assert statuses() == [404, 404]

    admin(production, "reconcile", "--open", "--force", "--yes")
    alice = production.login(alice.email)
    assert alice.names(folder) == ["passport"]
    alice.delete(passport_id)
    alice.change_link(folder_link.link_id)
    assert statuses() == [404, 200]
