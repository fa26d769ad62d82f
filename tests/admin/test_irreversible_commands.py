"""Test that --yes only answers a question: it never replaces a check or hides a warning.

The commands for keys, nodes, settings and the database itself are tested with their topics.
"""

from __future__ import annotations

import pytest

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, admin_streams
from support.clients.file_transfers import new_user

COMMANDS = [
    "user remove {email}",
    "user rename {email} --email other@example.org",
    "links end --user {email}",
    "access-key end {email} program",
    "key revoke helper",
    "payment refund 3f9c2a17 --reason twice",
    "voucher revoke ABCD",
    "reclaim",
    "clock --confirm",
    "backups --restore newest",
    "move --cancel",
]


@pytest.mark.parametrize("command", COMMANDS)
def test_command_with_yes_fails_and_changes_nothing_if_it_cannot_ask_the_gateway(user, monkeypatch, command):
    file_id = user.upload("essay.txt", b"draft").file_id
    user.link(file_id)
    user.add_key()
    monkeypatch.setenv("ADMIN_KEY", "an-outdated-key-that-is-long-enough")
    admin(user.cluster, *command.format(email=user.email).split(), "--yes", exit_code=Exit.NOT_SIGNED_IN)
    assert (user.download(file_id), len(user.links())) == (b"draft", 1)


def test_yes_prints_warnings_to_stderr_before_the_result(user):
    member = new_user(user.cluster)
    user.share(user.mkdir("Class"), member.email, "write")

    stdout, stderr = admin_streams(user.cluster, "user", "rename", user.email, "--email", f"new-{user.email}", "--yes")
    assert "will get all of this account's files" in stderr
    assert stdout.startswith("The account is now")

    stdout, stderr = admin_streams(user.cluster, "user", "remove", f"new-{user.email}", "--permanent", "--yes")
    assert "Other people were using these items" in stderr
    assert "/Class" in stderr
    assert stdout == f"Removed new-{user.email} and deleted their files.\n"
