"""Test signing in with a passkey, and every way a passkey can be revoked."""

from __future__ import annotations

import json
import random

import pytest

from cloudgrpc.core.accounts.operator_links import expand_user_name
from cloudgrpc.core.accounts.sessions import LASTING_SESSION_WITHOUT_MAIL_US
from cloudgrpc.integrations.webauthn import host_of
from cloudgrpc.meta.accounts.passkeys import MAX_PASSKEYS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.authenticator import FLAG, PAGE, Authenticator, add, challenge_in, listed, log_in
from support.clients.file_transfers import someone
from support.clients.grpc_user import CALL_S, refused
from support.every_rpc import UNLIMITED, admin_key
from support.settings import CALM


@pytest.fixture(scope="module", params=["sqlite", "postgres"])
def drive(make_shared_cluster, request):
    database = request.getfixturevalue("postgres").fresh_database() if request.param == "postgres" else None
    settings = {**CALM, **UNLIMITED, "web_public_url": PAGE}
    return make_shared_cluster(nodes=1, capacity_gb=500, movable=True, database=database, **settings)


@pytest.fixture
def her(drive):
    return someone(drive)


@pytest.fixture
def phone(her):
    return Authenticator(her.email).add_to(her)


def is_refused():
    return refused("FAILED_PRECONDITION", "passkey_refused")


def call(user, name, **fields):
    request = getattr(pb, f"{name}Request")(session_token=user.token, **fields)
    return getattr(user.cluster.auth, name)(request, timeout=CALL_S)


def session_id(user):
    return next(one.session_id for one in call(user, "ListSessions").sessions if one.is_current)


def test_a_passkey_opens_its_account_and_is_listed_told_and_exported(drive, her, phone):
    phone.add_to(her)  # a retry, as if the first response had been lost
    assert call(phone.log_in(drive), "WhoAmI").email == her.email
    (passkey,) = listed(her).passkeys
    assert (passkey.host, bool(passkey.last_used_at)) == ("drive.example.org", True)
    told = drive.history.ListNotices(pb.ListNoticesRequest(session_token=her.token), timeout=CALL_S).notices
    assert [one.subject for one in told] == ["A passkey (fingerprint or screen lock) was added to your account"]
    export = json.loads(b"".join(piece.data for piece in call(her, "ExportAccount")))
    assert [one["id"] for one in export["passkeys"]] == [passkey.passkey_id]


def test_a_signed_challenge_outlasts_a_restart_and_works_once_for_ten_minutes(drive, phone):
    first, late = phone.signed(drive), phone.signed(drive)
    drive.kill_gateway()
    drive.start_gateway()
    log_in(drive, first)
    drive.advance(300)
    with is_refused():
        log_in(drive, first)
    drive.advance(301)
    with is_refused():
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
def test_a_response_with_one_fault_opens_nothing(drive, phone, change):
    vars(phone).update(change)
    with is_refused():
        phone.log_in(drive)


def test_passkey_sign_in_without_email_gets_the_accounts_session_lifetime(drive, her, phone):
    is_account = f"account_id = '{her.user_id}'"
    drive.change(f"UPDATE account SET email = '{expand_user_name('lea')}' WHERE {is_account}")
    drive.auth.Login(pb.LoginRequest(passkey=phone.signed(drive), stay_signed_in=True), timeout=CALL_S)
    lifetimes = drive.rows(f"SELECT renewal_us FROM session WHERE {is_account} AND passkey_id != ''")
    assert lifetimes == [(LASTING_SESSION_WITHOUT_MAIL_US,)]


def test_malformed_responses_are_refused(drive, her, phone):
    signed = phone.signed(drive)
    for text in ("x", "[]", "{}", "[" * 9000, signed[:-9], signed.replace('Data": "', 'Data": "AAAA')):
        with is_refused():
            log_in(drive, text)
        with is_refused():
            add(her, text)


def test_a_passkey_whose_id_is_longer_than_the_standard_allows_is_refused(her):
    odd = Authenticator(her.email)
    odd.id = random.Random(0).randbytes(3000)
    with is_refused():
        odd.add_to(her)


def test_a_passkey_and_its_challenge_serve_one_account(drive, her, phone):
    other = someone(drive)
    with is_refused():
        phone.log_in(drive, other.email)
    with is_refused():
        phone.add_to(other)
    with is_refused():
        add(other, Authenticator(other.email).created(challenge_in(listed(her).options)))
    call(other, "RemovePasskey", passkey_id=listed(her).passkeys[0].passkey_id)
    assert phone.log_in(drive, her.email.upper()).user_id == her.user_id


def test_only_a_passkey_that_no_account_has_is_called_unknown(drive, her, phone):
    """The web app tells the browser to delete any passkey that is reported as unknown."""
    signed = phone.signed(drive)
    log_in(drive, signed)
    with is_refused() as replayed:
        log_in(drive, signed)
    with is_refused() as for_another_account:
        phone.log_in(drive, someone(drive).email)
    call(her, "RemovePasskey", passkey_id=listed(her).passkeys[0].passkey_id)
    with is_refused() as removed:
        phone.log_in(drive)
    assert [error.is_unknown for error in (*replayed, *for_another_account, *removed)] == [False, False, True]


def test_removing_a_passkey_ends_the_other_sessions_that_it_opened(drive, her, phone):
    here, elsewhere = phone.log_in(drive), phone.log_in(drive)
    call(here, "RemovePasskey", passkey_id=listed(her).passkeys[0].passkey_id)
    assert not listed(here).passkeys
    with refused("UNAUTHENTICATED"):
        elsewhere.names()
    with is_refused():
        phone.log_in(drive)


@pytest.mark.parametrize(
    "how", ["added", "opened", "all others", "new address", "by the operator", "closed", "removed"]
)
def test_a_lost_phone_cannot_sign_in_again_after_it_was_signed_out(drive, her, phone, how):
    laptop, new = drive.login(her.email), f"new-{her.email}"
    match how:
        case "added" | "opened":
            call(laptop, "EndSession", session_id=session_id(her if how == "added" else phone.log_in(drive)))
        case "all others":
            call(laptop, "EndSession", others=True)
        case "new address":
            proofs = {"verification_token": drive.prove(her.email), "new_verification_token": drive.prove(new)}
            call(laptop, "ChangeEmail", new_email=new, **proofs)
        case "by the operator":
            drive.admin.RenameUser(pb.RenameUserRequest(admin_key=admin_key(drive), user=her.email, new_email=new))
        case "closed":
            call(laptop, "CloseAccount", verification_token=drive.prove(her.email))
        case "removed":
            drive.admin.RemoveUser(
                pb.RemoveUserRequest(admin_key=admin_key(drive), user=her.email, confirmation=her.email)
            )
    with is_refused():
        phone.log_in(drive)


def test_a_passkey_outlasts_its_own_sign_out_and_that_of_an_unrelated_device(drive, her, phone):
    call(her, "EndSession", session_id=session_id(drive.login(her.email)))
    call(her, "EndSession", session_id=session_id(her))
    call(phone.log_in(drive), "Logout")
    assert phone.log_in(drive).user_id == her.user_id


def test_a_passkey_rests_while_its_account_is_disabled(drive, her, phone):
    request = pb.SetUserDisabledRequest(admin_key=admin_key(drive), user=her.email, disabled=True)
    drive.admin.SetUserDisabled(request)
    with refused("PERMISSION_DENIED", "account_disabled"):
        phone.log_in(drive)
    request.disabled = False
    drive.admin.SetUserDisabled(request)
    assert phone.log_in(drive).user_id == her.user_id


def test_an_account_has_a_limited_number_of_passkeys(her):
    for number in range(MAX_PASSKEYS):
        Authenticator(f"{number} {her.email}").add_to(her)
    with refused("RESOURCE_EXHAUSTED", "too_many_passkeys"):
        Authenticator(her.email).add_to(her)


def test_without_a_host_name_there_are_no_passkeys(user):
    assert [host_of(url) for url in ("", "http://192.0.2.1:80", "http://[::1]", "https://A.cm/")] == [
        "",
        "",
        "",
        "a.cm",
    ]
    assert not listed(user).options
    assert not user.cluster.auth.BeginPasskey(pb.BeginPasskeyRequest(), timeout=CALL_S).options
