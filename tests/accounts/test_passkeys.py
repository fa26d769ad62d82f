"""Test signing in with a passkey, and every way a passkey can be revoked."""

from __future__ import annotations

import json
import random

import pytest

from cloudgrpc.core.accounts.sessions import NO_EMAIL_SESSION_US
from cloudgrpc.core.accounts.sign_in_links import expand_user_name
from cloudgrpc.gateway.integrations.webauthn import get_passkey_host
from cloudgrpc.gateway.meta.accounts.passkeys import MAX_PASSKEYS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.authenticator import FLAG, PAGE, Authenticator, add_passkey, list_passkeys, log_in, parse_challenge
from support.clients.every_rpc import UNLIMITED, admin_key
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE


@pytest.fixture(scope="module", params=["sqlite", "postgres"])
def drive(make_shared_cluster, request):
    database = request.getfixturevalue("postgres").fresh_database() if request.param == "postgres" else None
    settings = {**IDLE, **UNLIMITED, "web_public_url": PAGE}
    return make_shared_cluster(nodes=1, capacity_gb=500, movable=True, database=database, **settings)


@pytest.fixture
def account(drive):
    return new_user(drive)


@pytest.fixture
def phone(account):
    return Authenticator(account.email).add_to(account)


def expect_rejected():
    return rejected("FAILED_PRECONDITION", "passkey_refused")


def call(user, name, **fields):
    request = getattr(pb, f"{name}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.auth, name)(request, timeout=CALL_S)


def session_id(user):
    return next(item.session_id for item in call(user, "ListSessions").sessions if item.is_current)


def test_passkey_signs_in_and_is_listed_notified_and_exported(drive, account, phone):
    phone.add_to(account)  # a retry, as if the first response had been lost
    assert call(phone.log_in(drive), "WhoAmI").email == account.email
    (passkey,) = list_passkeys(account).passkeys
    assert (passkey.host, bool(passkey.last_used_at)) == ("drive.example.org", True)
    notifications = drive.history.ListNotices(
        pb.ListNoticesRequest(session_token=account.token), timeout=CALL_S
    ).notices
    assert [item.subject for item in notifications] == [
        "A passkey (fingerprint or screen lock) was added to your account"
    ]
    export = json.loads(b"".join(piece.data for piece in call(account, "ExportAccount")))
    assert [item["id"] for item in export["passkeys"]] == [passkey.passkey_id]


def test_signed_challenge_survives_restart_and_works_once_within_ten_minutes(drive, phone):
    first, late = phone.sign_new_challenge(drive), phone.sign_new_challenge(drive)
    drive.kill_gateway()
    drive.start_gateway()
    log_in(drive, first)
    drive.advance(300)
    with expect_rejected():
        log_in(drive, first)
    drive.advance(301)
    with expect_rejected():
        log_in(drive, late)


@pytest.mark.parametrize(
    "change",
    [
        {"page": "https://other.example.org"},
        {"page": f"{PAGE}:8443"},
        {"flags": FLAG.UP},
        {"key": Authenticator("").key},
    ],
    ids=["another name", "another port", "no fingerprint", "another key"],
)
def test_response_with_wrong_origin_flags_or_key_is_rejected(drive, phone, change):
    vars(phone).update(change)
    with expect_rejected():
        phone.log_in(drive)


def test_passkey_sign_in_without_email_gets_the_accounts_session_lifetime(drive, account, phone):
    is_account = f"account_id = '{account.user_id}'"
    drive.change(f"UPDATE account SET email = '{expand_user_name('lea')}' WHERE {is_account}")
    drive.auth.Login(pb.LoginRequest(passkey=phone.sign_new_challenge(drive), stay_signed_in=True), timeout=CALL_S)
    lifetimes = drive.rows(f"SELECT renewal_us FROM session WHERE {is_account} AND passkey_id != ''")
    assert lifetimes == [(NO_EMAIL_SESSION_US,)]


def test_malformed_responses_are_rejected(drive, account, phone):
    signed = phone.sign_new_challenge(drive)
    for text in ("x", "[]", "{}", "[" * 9000, signed[:-9], signed.replace('Data": "', 'Data": "AAAA')):
        with expect_rejected():
            log_in(drive, text)
        with expect_rejected():
            add_passkey(account, text)


def test_passkey_with_oversized_id_is_rejected(account):
    odd = Authenticator(account.email)
    odd.id = random.Random(0).randbytes(3000)
    with expect_rejected():
        odd.add_to(account)


def test_passkey_and_challenge_are_bound_to_one_account(drive, account, phone):
    other = new_user(drive)
    with expect_rejected():
        phone.log_in(drive, other.email)
    with expect_rejected():
        phone.add_to(other)
    with expect_rejected():
        add_passkey(
            other, Authenticator(other.email).create_credential(parse_challenge(list_passkeys(account).options))
        )
    call(other, "RemovePasskey", passkey_id=list_passkeys(account).passkeys[0].passkey_id)
    assert phone.log_in(drive, account.email.upper()).user_id == account.user_id


def test_passkey_is_reported_unknown_only_if_no_account_has_it(drive, account, phone):
    """The web app tells the browser to delete any passkey that is reported as unknown."""
    signed = phone.sign_new_challenge(drive)
    log_in(drive, signed)
    with expect_rejected() as replayed:
        log_in(drive, signed)
    with expect_rejected() as for_another_account:
        phone.log_in(drive, new_user(drive).email)
    call(account, "RemovePasskey", passkey_id=list_passkeys(account).passkeys[0].passkey_id)
    with expect_rejected() as removed:
        phone.log_in(drive)
    assert [error.is_unknown for error in (*replayed, *for_another_account, *removed)] == [False, False, True]


def test_removing_passkey_ends_other_sessions_it_opened(drive, account, phone):
    here, elsewhere = phone.log_in(drive), phone.log_in(drive)
    call(here, "RemovePasskey", passkey_id=list_passkeys(account).passkeys[0].passkey_id)
    assert not list_passkeys(here).passkeys
    with rejected("UNAUTHENTICATED"):
        elsewhere.names()
    with expect_rejected():
        phone.log_in(drive)


@pytest.mark.parametrize(
    "how", ["added", "opened", "all others", "new address", "by the operator", "closed", "removed"]
)
def test_lost_phone_cannot_sign_in_again_after_being_signed_out(drive, account, phone, how):
    laptop, new = drive.login(account.email), f"new-{account.email}"
    match how:
        case "added" | "opened":
            call(laptop, "EndSession", session_id=session_id(account if how == "added" else phone.log_in(drive)))
        case "all others":
            call(laptop, "EndSession", others=True)
        case "new address":
            proofs = {
                "verification_token": drive.verify_email(account.email),
                "new_verification_token": drive.verify_email(new),
            }
            call(laptop, "ChangeEmail", new_email=new, **proofs)
        case "by the operator":
            drive.admin.RenameUser(pb.RenameUserRequest(admin_key=admin_key(drive), user=account.email, new_email=new))
        case "closed":
            call(laptop, "CloseAccount", verification_token=drive.verify_email(account.email))
        case "removed":
            drive.admin.RemoveUser(
                pb.RemoveUserRequest(
                    admin_key=admin_key(drive), user=account.email, confirmation=account.email, permanent=True
                )
            )
    with expect_rejected():
        phone.log_in(drive)


def test_passkey_survives_own_sign_out_and_sign_out_of_unrelated_device(drive, account, phone):
    call(account, "EndSession", session_id=session_id(drive.login(account.email)))
    call(account, "EndSession", session_id=session_id(account))
    call(phone.log_in(drive), "Logout")
    assert phone.log_in(drive).user_id == account.user_id


def test_passkey_is_rejected_while_account_is_disabled_and_revoked_by_enabling(drive, account, phone):
    request = pb.SetUserDisabledRequest(admin_key=admin_key(drive), user=account.email, disabled=True)
    drive.admin.SetUserDisabled(request)
    with rejected("PERMISSION_DENIED", "account_disabled"):
        phone.log_in(drive)
    request.disabled = False
    drive.admin.SetUserDisabled(request)
    with rejected("FAILED_PRECONDITION", "passkey_refused"):
        phone.log_in(drive)


def test_passkeys_per_account_are_limited(account):
    for number in range(MAX_PASSKEYS):
        Authenticator(f"{number} {account.email}").add_to(account)
    with rejected("RESOURCE_EXHAUSTED", "too_many_passkeys"):
        Authenticator(account.email).add_to(account)


def test_passkeys_are_unavailable_without_hostname(user):
    assert [get_passkey_host(url) for url in ("", "http://192.0.2.1:80", "http://[::1]", "https://A.cm/")] == [
        "",
        "",
        "",
        "a.cm",
    ]
    assert not list_passkeys(user).options
    assert not user.cluster.auth.BeginPasskey(pb.BeginPasskeyRequest(), timeout=CALL_S).options
