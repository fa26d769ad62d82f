"""Test "Upload new version" in a real browser."""

from __future__ import annotations

import os

import pytest

from support.clients.file_transfers import new_user

pytestmark = pytest.mark.slow


def upload_version(tab, name, content):
    with tab.page.expect_file_chooser() as chooser:
        tab.menu("Budget.xlsx", "Upload new version")
    chooser.value.set_files({"name": name, "mimeType": "", "buffer": content})


def test_new_version_keeps_file_and_asks_about_type_and_unseen_changes(visit, user):
    folder, member = user.mkdir("Office"), new_user(user.cluster)
    file_id = user.upload("Budget.xlsx", b"first", folder=folder).file_id
    user.share(folder, member.email, "write")
    tab = visit(member, f"/shared/{folder}")
    tab.download(lambda: tab.menu("Budget.xlsx", "Download"))

    def wait_for_content(content):
        user.cluster.wait(lambda: user.download(file_id) == content, what="the new version")

    # The member's own versions raise no question. The large one is sent in pieces.
    for content in (b"mine", os.urandom(9 << 20)):
        upload_version(tab, "Budget (1).xlsx", content)
        wait_for_content(content)

    user.upload("Budget.xlsx", b"theirs", folder=folder)
    tab.page.reload()
    upload_version(tab, "Budget.pdf", b"wrong")
    tab.sees("Upload a different type of file?")
    tab.press("Upload")
    tab.sees("saved version 4")
    tab.press("Cancel")
    upload_version(tab, "Budget (2).xlsx", b"merged")
    tab.sees("saved version 4")
    assert user.download(file_id) == b"theirs"
    tab.press("Replace")
    wait_for_content(b"merged")
    assert user.names(folder) == ["Budget.xlsx"]


def test_new_version_asks_about_colleagues_save_without_download_record(visit, user):
    folder, member = user.mkdir("Office"), new_user(user.cluster)
    file_id = user.upload("Budget.xlsx", b"theirs", folder=folder).file_id
    user.share(folder, member.email, "write")
    tab = visit(member, f"/shared/{folder}")
    upload_version(tab, "Budget.xlsx", b"stale")
    tab.sees("saved version 1")
    tab.press("Cancel")
    assert user.download(file_id) == b"theirs"
