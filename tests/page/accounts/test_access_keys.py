"""Test access keys on the account page."""

from __future__ import annotations

import shlex
from dataclasses import replace

import pytest
from botocore.credentials import Credentials
from playwright.sync_api import expect

from support.clients.grpc_user import rejected
from support.clients.mounts import run
from support.clients.s3_client import connect

pytestmark = pytest.mark.slow


def test_access_key_can_be_created_shows_usage_and_can_be_revoked(visit, user):
    user.upload("a.jpg", b"x", folder=user.mkdir("Été"))
    tab = visit(user, "/account", "phone", "fr")
    tab.expand("Access keys")
    tab.press("New key")
    tab.field("What's this key for?").fill("<b>frame")
    tab.field("Limit to folder").fill("Été")
    tab.field("Access").select_option("read")
    tab.field("Expires").select_option("date")
    tab.press("Create key")
    program = replace(user, token=tab.page.get_by_label(tab.say("Access key"), exact=True).input_value())
    assert program.names() == ["a.jpg"]
    with rejected("PERMISSION_DENIED"):
        program.mkdir("new")
    dialog = tab.page.get_by_role("dialog")
    dialog.locator("summary").first.click()
    dialog.locator("select").select_option("macOS")
    expect(dialog.locator("ol textarea")).to_have_value(tab.page.url.replace("/account", "/dav/"))
    tab.assert_accessible()

    tab.page.reload()
    tab.expand("Access keys")
    listed = tab.page.locator(".access-keys")
    for text in ("<b>frame", "/Été", "127.0.0.1", tab.say("expires on {day}", day="")):
        expect(listed).to_contain_text(text)
    listed.get_by_role("button").click()
    tab.press("Revoke key")
    expect(listed).to_have_count(0)
    with rejected("UNAUTHENTICATED"):
        program.ls()


@pytest.mark.parametrize("size", ["phone", "desktop"])
def test_backup_key_gets_new_folder_and_working_commands(visit, user, tmp_path, size):
    user.upload("photo.jpg", b"x", folder=user.mkdir("Backups"))
    tab = visit(user, "/account", size, "en")
    tab.expand("Access keys")
    tab.press("New key")
    tab.field("What's this key for?").fill("Ada's laptop")
    expect(tab.page.locator("#key-folders option")).to_have_count(1)
    tab.field("Use with a backup app").check()
    expect(tab.field("Limit to folder")).to_have_value("/Backups 2")
    tab.press("Create key")

    for label in ("rclone command", "restic command"):
        command = tab.page.get_by_label(label).input_value()
        run(tmp_path, *shlex.split(command), RESTIC_PASSWORD="secret")
    assert user.resolve("/Backups 2/restic/config").file.file_id

    tab.page.get_by_text("Use with an S3 app").click()
    labels = "Endpoint", "Access key ID", "Secret access key"
    endpoint, *credentials = (tab.page.get_by_label(label, exact=True).input_value() for label in labels)
    connect(endpoint, Credentials(*credentials)).head_object(Bucket="restic", Key="config")
    tab.assert_accessible()
