"""Test that an admin's commands name the account that they touch, and say what follows from them."""

from __future__ import annotations

import json

import pytest

from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.dashboard.actions import build_user_menu
from cloudgrpc.client.session import Gateway
from cloudgrpc.client.terminal import render
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, admin_key, admin_streams, start_in_terminal
from support.clients.grpc_user import CALL_S, rejected


def close_account(cluster, person):
    request = pb.CloseAccountRequest(session_token=person.token, verification_token=cluster.verify_email(person.email))
    return cluster.auth.CloseAccount(request, timeout=CALL_S).closes_at


def list_key_names(cluster, person):
    return [name for (name,) in cluster.rows(f"SELECT name FROM access_key WHERE account_id = '{person.user_id}'")]


def test_sign_in_link_says_whose_account_it_opens(idle_cluster):
    first = admin(idle_cluster, "sign-in-link", "lea", "--name", "Lea Ndi")
    assert "the new account lea@no-mail.invalid (Lea Ndi)" in first.splitlines()[-1]

    link = idle_cluster.rows("SELECT digest FROM operator_link")
    request = pb.MakeSignInLinkRequest(admin_key=admin_key(idle_cluster), email="lea", full_name="Lea Martin")
    with rejected("ALREADY_EXISTS", "account_name_differs"):
        idle_cluster.admin.MakeSignInLink(request, timeout=CALL_S)
    assert idle_cluster.rows("SELECT digest FROM operator_link") == link
    output = admin(idle_cluster, "sign-in-link", "lea")
    assert "the existing account lea@no-mail.invalid (Lea Ndi)" in output.splitlines()[-1]

    output, warning = admin_streams(idle_cluster, "sign-in-link", "lea", "--name", "léa  ndi", "--json")
    assert (json.loads(output)["name"], json.loads(output)["is_new_account"], warning) == ("Lea Ndi", False, "")


def test_removed_account_keeps_its_files_until_it_is_enabled(idle_cluster, user):
    file_id = user.upload("thesis.txt", b"five years").file_id
    output = admin(idle_cluster, "user", "remove", user.email, "--yes")
    (account,) = admin_json(idle_cluster, "--users", "--search", user.email)
    assert account["is_removal_pending"]
    assert f"deleted on {render.local_time(account['closes_at'])}" in output
    assert f"user enable {user.email}" in output
    with rejected("UNAUTHENTICATED"):
        user.names()

    admin(idle_cluster, "user", "enable", user.email, "--yes")
    assert idle_cluster.login(user.email).download(file_id) == b"five years"


def test_closed_account_shows_its_deletion_is_paused_until_admin_reopens_it(idle_cluster, user):
    deletion = f"permanently deleted on {render.local_time(close_account(idle_cluster, user))}"
    assert deletion in admin(idle_cluster, "offer-folder", user.email)

    disabled = admin(idle_cluster, "user", "disable", user.email, "--reason", "left", "--yes")
    assert "deletion is paused" in disabled
    assert deletion not in disabled

    assert "won't be deleted" in admin(idle_cluster, "user", "reopen", user.email, "--yes")
    (account,) = admin_json(idle_cluster, "--users", "--search", user.email)
    assert (account["closes_at"], account["disabled_reason"]) == (None, "left")
    assert "isn't closed" in admin(idle_cluster, "user", "reopen", user.email, "--yes")


def test_enable_lists_and_revokes_credentials(idle_cluster, user):
    user.add_key("intruder's rclone")
    admin(idle_cluster, "user", "disable", user.email, "--yes")
    _, warning = admin_streams(idle_cluster, "user", "enable", user.email, "--yes")
    assert "will be revoked" in warning
    assert "Access key: intruder's rclone" in warning
    assert not list_key_names(idle_cluster, user)

    intruder = idle_cluster.login(user.email)
    intruder.add_key("second try")
    output = admin(idle_cluster, "user", "enable", user.email, "--revoke", "--yes")
    assert "has been signed out everywhere" in output
    assert "sign-in-link" not in output
    assert not list_key_names(idle_cluster, user)
    with rejected("UNAUTHENTICATED"):
        intruder.names()


def test_enable_says_how_user_without_email_gets_back_in(idle_cluster):
    admin(idle_cluster, "sign-in-link", "tom")
    admin(idle_cluster, "user", "disable", "tom", "--yes")
    assert "admin sign-in-link tom@no-mail.invalid" in admin(idle_cluster, "user", "enable", "tom", "--yes")


def test_dashboard_lists_credentials_before_enabling(idle_cluster, user):
    user.add_key("stolen")
    admin(idle_cluster, "user", "disable", user.email, "--yes")
    with Gateway(idle_cluster.address) as gateway:
        menu = build_user_menu(user.email, AdminClient(gateway, admin_key(idle_cluster)))
        question = menu.options["Enable"]()
        assert "Access key: stolen" in "\n".join(question.lines)
        assert "can now sign in" in question.options["Yes"]()
    assert not list_key_names(idle_cluster, user)


@pytest.mark.slow
def test_enable_offers_sign_in_link_in_terminal(idle_cluster, tmp_path):
    admin(idle_cluster, "sign-in-link", "zoe")
    admin(idle_cluster, "user", "disable", "zoe", "--yes")
    terminal = start_in_terminal(idle_cluster, tmp_path, "user", "enable", "zoe")
    for question in ("Re-enable this account", "Create a sign-in link"):
        terminal.expect(question)
        terminal.sendline("y")
    terminal.expect("This link opens the existing account zoe@")
    assert terminal.wait_for_exit() == 0


def test_address_change_names_invitation_and_shares_waiting_there(idle_cluster, user):
    teacher = idle_cluster.enroll("teacher@example.org")
    teacher.share(teacher.mkdir("Marks"), "paul@example.org")
    admin(idle_cluster, "invite", "add", "paul@example.org", "--yes")
    _, warning = admin_streams(idle_cluster, "user", "rename", user.email, "--email", "Paul@example.org", "--yes")
    assert "An invitation to sign up" in warning
    assert "/Marks, shared by teacher@example.org" in warning

    _, warning = admin_streams(idle_cluster, "user", "rename", user.user_id, "--email", "paula@example.org", "--yes")
    assert "waiting" not in warning


def test_inviting_everyone_skips_revoked_address(idle_cluster, user):
    folder_id = user.mkdir("Club")
    admin(idle_cluster, "site", "set", "--join", "invitation", "--yes")
    try:
        for email in ("banned@example.org", "welcome@example.org"):
            user.share(folder_id, email)
        admin(idle_cluster, "invite", "add", "banned@example.org", "--yes")
        admin(idle_cluster, "invite", "revoke", "banned@example.org", "--yes")
        output, warning = admin_streams(idle_cluster, "invite", "waiting", "--invite", "--yes")
    finally:
        admin(idle_cluster, "site", "set", "--join", "open", "--yes")
    assert "Invited welcome@example.org" in output
    assert "banned@" not in output
    assert "Left out banned@example.org (invitation revoked)" in warning
