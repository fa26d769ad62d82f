"""Test in a real browser that an editor is asked before a restore publishes something."""

from __future__ import annotations

import pytest

from support.clients.file_transfers import new_user

pytestmark = pytest.mark.slow


def test_editor_is_asked_before_restoring_into_public_folder_and_owner_is_told(visit, user):
    folder, editor = user.mkdir("Office"), new_user(user.cluster)
    user.share(folder, editor.email, "write")
    editor.answer(user.email)
    editor.delete(user.upload("salaries.txt", b"secret", folder=folder).file_id)
    user.link(folder)
    user.share(folder, "newcomer@example.org")

    tab = visit(editor, "/trash")
    tab.press("Restore all")
    tab.sees("Who will get access")
    assert "newcomer" not in tab.page.get_by_role("dialog").inner_text()
    tab.press("Cancel")
    assert user.names(folder) == []
    tab.press("Restore")
    tab.sees("Who will get access")
    tab.page.get_by_role("dialog").get_by_role("button", name="Restore").click()
    tab.sees("Restored to “{folder}”.", folder="Office")
    owner = visit(user, "/notices")
    owner.sees("An editor restored an item, and more people can now open it")
