"""Test that an admin's commands name the account that they touch, and say what follows from them."""

from __future__ import annotations

import json

import pytest

from cloudgrpc.admin.client import AdminClient
from cloudgrpc.admin.dashboard.actions import build_user_menu
from cloudgrpc.client.session import Gateway
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.terminal import render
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

    output, warning = admin_streams(idle_cluster, "sign-in-link", "lea", "--name", "Lea Martin")
    assert "the existing account lea@no-mail.invalid (Lea Ndi)" in output.splitlines()[-1]
    assert "belongs to Lea Ndi, so no account was created for Lea Martin" in warning

    output, warning = admin_streams(idle_cluster, "sign-in-link", "lea", "--name", "Lea Ndi", "--json")
    assert (json.loads(output)["name"], json.loads(output)["is_new_account"], warning) == ("Lea Ndi", False, "")


def test_closed_account_shows_its_deletion_date_until_admin_reopens_it(idle_cluster, user):
    editor = idle_cluster.enroll("editor@example.org")
    user.share(user.mkdir("Clients"), editor.email, "write")
    editor.answer(user.email)
    deletion = f"permanently deleted on {render.local_time(close_account(idle_cluster, user))}"

    disabled = admin(idle_cluster, "user", "disable", user.email, "--reason", "left", "--yes")
    assert deletion in disabled
    assert "have been kept" not in disabled
    assert deletion in admin(idle_cluster, "user", "disable", user.email, "--yes")
    assert deletion in admin(idle_cluster, "offer-folder", user.email)
    assert deletion in admin(idle_cluster, "offer-folder", user.email, "/Clients", editor.email, "--yes")

    assert "won't be deleted" in admin(idle_cluster, "user", "reopen", user.email, "--yes")
    (account,) = admin_json(idle_cluster, "--users", "--search", user.email)
    assert (account["closes_at"], account["disabled_reason"]) == (None, "left")
    assert "isn't closed" in admin(idle_cluster, "user", "reopen", user.email, "--yes")


def test_enable_lists_credentials_and_only_revokes_them_on_request(idle_cluster, user):
    user.add_key("intruder's rclone")
    admin(idle_cluster, "user", "disable", user.email, "--yes")
    output, warning = admin_streams(idle_cluster, "user", "enable", user.email, "--yes")
    assert "will work again" in warning
    assert "Access key: intruder's rclone" in warning
    assert "Kept 1 credential" in output.splitlines()[-1]
    assert list_key_names(idle_cluster, user) == ["intruder's rclone"]

    intruder = idle_cluster.login(user.email)
    output = admin(idle_cluster, "user", "enable", user.email, "--revoke", "--yes")
    assert "has been signed out everywhere" in output
    assert "Revoked 1 credential" in output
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
        assert f"enable {user.email} --revoke" in "\n".join(question.lines)
        assert "can now sign in" in question.options["Yes"]()


@pytest.mark.slow
def test_enable_offers_to_revoke_in_terminal(idle_cluster, user, tmp_path):
    user.add_key("stolen")
    admin(idle_cluster, "user", "disable", user.email, "--yes")
    terminal = start_in_terminal(idle_cluster, tmp_path, "user", "enable", user.email)
    for question in ("Re-enable this account", "Revoke its keys"):
        terminal.expect(question)
        terminal.sendline("y")
    assert terminal.wait_for_exit() == 0
    assert not list_key_names(idle_cluster, user)


def test_address_change_names_invitation_and_shares_waiting_there(idle_cluster, user):
    teacher = idle_cluster.enroll("teacher@example.org")
    teacher.share(teacher.mkdir("Marks"), "paul@example.org")
    admin(idle_cluster, "invite", "add", "paul@example.org", "--yes")
    _, warning = admin_streams(idle_cluster, "user", "rename", user.email, "--email", "Paul@example.org", "--yes")
    assert "An invitation to sign up" in warning
    assert "/Marks, shared by teacher@example.org" in warning

    _, warning = admin_streams(idle_cluster, "user", "rename", user.user_id, "--email", "paula@example.org", "--yes")
    assert "waiting" not in warning
