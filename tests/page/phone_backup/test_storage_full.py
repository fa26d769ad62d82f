"""Tests for backing up a phone to a full drive.

They cover what the owner sees by email, in the web app and in the CLI, and how they can fix it.
"""

from __future__ import annotations

import json

import pytest
from playwright.sync_api import expect

from apps.test_chunking import ChunkedUploadFolder
from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import limit_quota, new_user
from support.clients.shell_user import ShellUser
from support.clusters.settings import UNHURRIED
from support.processes.program import free_port
from trash.test_retention import upload_and_trash

pytestmark = pytest.mark.slow


def test_rejected_backup_sends_email_lists_missing_files_and_resumes_after_one_tap(visit, make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, web_port=free_port(), **UNHURRIED)
    user = new_user(cluster)
    phone = SyncAppClient(user, for_device=True)
    upload_and_trash(user, "film.mp4", 900)
    limit_quota(user, 1000)
    phone("PUT", "/IMG_1.jpg", 201, bytes(80))
    for _ in range(2):
        assert "enough for all your files" in phone("PUT", "/IMG_2.jpg", 507, bytes(90)).text
    ChunkedUploadFolder(phone).begin("/VID_3.mp4").put(1, bytes(300), 507)
    phone("PUT", "/a\x01.jpg", 400, b"x")
    # An email that's interrupted by a crash is only retried after a minute, so wait for it before crashing.
    cluster.wait(lambda: "Libérer de l’espace automatiquement" in cluster.gateway.out.read_text(), what="the mail")
    cluster.kill_gateway()
    cluster.start_gateway()

    shell = ShellUser(cluster, tmp_path)
    shell.use_session(user)
    assert "VID_3.mp4 (not enough storage)" in shell.run_in_process("keys")
    assert "storage --auto-free on" in shell.run_in_process("storage")
    backup = json.loads(shell.run_in_process("keys", "--json"))[0]["backup"]
    assert (backup["last_photo"], backup["missing_files"], backup["missing_bytes"]) == ("IMG_1.jpg", 3, 390)

    tab = visit(user, "/account", "phone", "fr")
    expect(tab.page.locator(".last-photo")).to_contain_text("IMG_1.jpg")
    tab.page.get_by_text("3 fichiers ne sont toujours pas sauvegardés, car le serveur les a refusés").click()
    expect(tab.page.locator(".missing li")).to_contain_text(["a_.jpg renommez", "VID_3.mp4", "IMG_2.jpg"])
    tab.assert_accessible()
    tab.press("Free up space", "link")
    tab.press("Free up space automatically")
    expect(tab.field("Free up space automatically")).to_be_checked()
    phone("PUT", "/IMG_2.jpg", 201, bytes(90))
    phone("PUT", "/IMG_2.jpg", 204, iter([b"x" * 900]))  # over half the quota, with no known length
    parts = ChunkedUploadFolder(phone, "again").begin("/IMG_2.jpg")
    parts.put(1, b"y" * 900)
    parts.finish("/IMG_2.jpg", 204)
    tab.page.goto("/account")
    tab.sees("{n} files were rejected by the server and still aren't backed up", n=2)
    tab.page.goto("/storage")
    expect(tab.page.locator(".note")).to_contain_text("Il vous manque 280")
