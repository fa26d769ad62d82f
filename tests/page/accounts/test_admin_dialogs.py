"""Test that the admin console's account dialogs say whom they affect, and what follows."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.grpc_user import CALL_S
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def server(make_shared_cluster):
    port = free_port()
    return make_shared_cluster(nodes=1, drive_new_account_mb=1, web_port=port, **IDLE)


def test_sign_in_link_asks_before_opening_existing_account(server, console):
    admin(server, "user", "add", "lea@no-mail.invalid", "Lea Ndi", "--yes")
    tab = console(server, "/people", "phone")
    dialog = tab.page.get_by_role("dialog")
    tab.press("Sign-in link")
    dialog.get_by_label("Email address or username").fill("Lea")
    dialog.get_by_label("Name (optional)").fill("Lea Martin")
    dialog.get_by_role("button", name="Create link").click()
    expect(dialog).to_contain_text("already belongs to Lea Ndi")
    tab.answer("Create link", {"Name (optional)": ""})
    expect(dialog).to_contain_text("existing account for Lea Ndi")
    assert not server.rows("SELECT 1 FROM operator_link")
    tab.answer("Create link for this account")
    expect(dialog).to_contain_text("existing account for Lea Ndi")
    tab.press("Close")

    tab.press("Sign-in link")
    tab.answer("Create link", {"Email address or username (for example, lea)": "leam", "Name (optional)": "Lea Martin"})
    expect(dialog).to_contain_text("A new account was created for Lea Martin")


def close_account(server, person):
    request = pb.CloseAccountRequest(session_token=person.token, verification_token=server.verify_email(person.email))
    server.auth.CloseAccount(request, timeout=CALL_S)


def test_taken_over_account_is_disabled_reopened_and_enabled_without_its_keys(server, console):
    victim = server.enroll("victim@example.org")
    victim.add_key("stolen")
    close_account(server, victim)
    state = f"SELECT closes_at IS NULL, disabled_at IS NULL FROM account WHERE email = '{victim.email}'"
    tab = console(server, f"/people/{victim.user_id}", "phone")
    dialog = tab.page.get_by_role("dialog")

    tab.press("Disable")
    expect(dialog).to_contain_text("Its deletion will be paused")
    tab.answer("Disable")
    tab.press("Reopen account")
    tab.answer("Reopen account")
    assert server.rows(state) == [(True, False)]

    tab.press("Enable")
    expect(dialog).to_contain_text("Access key: stolen")
    tab.answer("Enable")
    assert server.rows(state) == [(True, True)]
    assert not server.rows("SELECT 1 FROM access_key")


def test_address_change_asks_before_taking_waiting_shares(server, console):
    teacher, pupil = server.enroll("teacher@example.org"), server.enroll("pupil@example.org")
    teacher.share(teacher.mkdir("Marks"), "paul@example.org")
    address = f"SELECT email FROM account WHERE account_id = '{pupil.user_id}'"
    tab = console(server, f"/people/{pupil.user_id}", "phone")
    tab.press("Rename")
    tab.answer("Rename", {"Email address": "paul@example.org"})
    expect(tab.page.get_by_role("dialog")).to_contain_text("/Marks, shared by teacher@example.org")
    assert server.rows(address) == [(pupil.email,)]
    tab.answer("Change email address")
    assert server.rows(address) == [("paul@example.org",)]


def test_removal_is_undone_by_enabling_which_offers_sign_in_link(server, console):
    admin(server, "sign-in-link", "noe")
    ((account_id,),) = server.rows("SELECT account_id FROM account WHERE email = 'noe@no-mail.invalid'")
    state = f"SELECT closes_at IS NULL, disabled_at IS NULL FROM account WHERE account_id = '{account_id}'"
    tab = console(server, f"/people/{account_id}", "phone")
    dialog = tab.page.get_by_role("dialog")
    tab.press("Remove account")
    expect(dialog).to_contain_text("unless you enable it")
    tab.answer("Remove account")
    assert server.rows(state) == [(False, False)]

    tab.press("Enable")
    dialog.get_by_role("button", name="Enable").click()
    dialog.get_by_role("button", name="Create link").click()
    expect(dialog).to_contain_text("If asked for a code")
    assert server.rows(state) == [(True, True)]
