"""Test a server that can't send email, where an admin gives each user a sign-in link."""

from __future__ import annotations

import hashlib
import itertools
import re

import pytest
import requests

from cloudgrpc.config import load
from cloudgrpc.core.accounts.operator_links import code_in
from cloudgrpc.errors import Exit, SettingsWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.terminal import qr_code
from support.clients.admin_cli import admin, admin_json, admin_key
from support.clients.grpc_user import CALL_S, refused
from support.clients.shell_user import Person
from support.program import HOST, free_port
from support.settings import CALM

PAGE = "http://192.168.1.20:8080"
TUNNEL = "https://drive.example.org"
HOME = {
    "web_public_url": PAGE,
    "web_other_urls": f'["{TUNNEL}"]',
    "mail_print_codes": False,
    "site_join": "invitation",
    **CALM,
}
_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def drive(make_shared_cluster):
    # Emails are dequeued during maintenance runs, which `CALM` would schedule only once an hour.
    settings = {**HOME, "upkeep_round_s": 0.2}
    return make_shared_cluster(nodes=1, drive_new_account_mb=1, web_port=free_port(), **settings)


@pytest.fixture
def email():
    return f"relative{next(_numbers)}@example.org"


def make_link(drive, email, key=None):
    return drive.admin.MakeSignInLink(
        pb.MakeSignInLinkRequest(admin_key=key or admin_key(drive), email=email), timeout=CALL_S
    )


def sign_in(drive, email, typed):
    proof = drive.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, otp=typed), timeout=CALL_S).verification_token
    return drive.auth.Login(pb.LoginRequest(email=email, verification_token=proof), timeout=CALL_S).session_token


def link_is_refused():
    return refused("FAILED_PRECONDITION", "operator_link_ended")


def test_the_command_creates_an_uninvited_account_whose_link_works_once(drive, email):
    made = admin_json(drive, "sign-in-link", email, "--name", "Awa Ndi")
    assert made["is_new_account"]
    assert made["url"].startswith(f"{PAGE}/signin#")
    session = sign_in(drive, email, made["url"])
    assert drive.auth.WhoAmI(pb.WhoAmIRequest(session_token=session), timeout=CALL_S).full_name == "Awa Ndi"
    with link_is_refused():
        sign_in(drive, email, made["url"])


def test_a_link_opens_no_other_account_and_a_newer_one_replaces_it(drive, email):
    first = make_link(drive, email)
    other = make_link(drive, f"other-{email}")
    with link_is_refused():
        sign_in(drive, other.email, first.code)
    second = make_link(drive, email)
    with link_is_refused():
        sign_in(drive, email, first.code)
    assert sign_in(drive, email, second.code.upper())


def test_digits_that_look_like_letters_of_a_code_are_read_as_those():
    assert code_in("105e-rtd2 BIDT-70yi") == "lo5ertd2bidt7oyi"


def test_a_key_that_only_operates_cannot_make_a_link(drive, email):
    request = pb.AddAdminKeyRequest(admin_key=admin_key(drive), name="teacher", role="operate")
    key = drive.admin.AddAdminKey(request, timeout=CALL_S).key
    with refused("PERMISSION_DENIED", "admin_role_too_low"):
        make_link(drive, email, key)


def test_a_link_ends_when_its_account_is_disabled(drive, email):
    link = make_link(drive, email)
    drive.admin.SetUserDisabled(
        pb.SetUserDisabledRequest(admin_key=admin_key(drive), user=email, disabled=True), timeout=CALL_S
    )
    with refused("PERMISSION_DENIED", "account_disabled"):
        make_link(drive, email)
    drive.admin.SetUserDisabled(pb.SetUserDisabledRequest(admin_key=admin_key(drive), user=email), timeout=CALL_S)
    with link_is_refused():
        sign_in(drive, email, link.code)


def test_a_link_does_not_open_a_new_account_with_the_address_of_a_removed_one(drive, email):
    link = make_link(drive, email)
    drive.admin.RemoveUser(
        pb.RemoveUserRequest(admin_key=admin_key(drive), user=email, confirmation=email), timeout=CALL_S
    )
    drive.admin.CreateUser(
        pb.CreateUserRequest(admin_key=admin_key(drive), email=email, full_name="Next"), timeout=CALL_S
    )
    with link_is_refused():
        sign_in(drive, email, link.code)


def test_a_link_does_not_follow_its_account_to_a_new_address(drive, email):
    link = make_link(drive, email)
    drive.admin.RenameUser(
        pb.RenameUserRequest(admin_key=admin_key(drive), user=email, new_email=f"new-{email}"), timeout=CALL_S
    )
    with link_is_refused():
        sign_in(drive, f"new-{email}", link.code)


def test_the_owner_ends_a_link_by_signing_out_all_other_devices(drive, email):
    session = sign_in(drive, email, make_link(drive, email).code)
    unwanted = make_link(drive, email)
    drive.auth.EndSession(pb.EndSessionRequest(session_token=session, others=True), timeout=CALL_S)
    with link_is_refused():
        sign_in(drive, email, unwanted.code)


def test_a_child_without_an_address_is_told_of_each_further_link(drive):
    first = make_link(drive, "Lea")
    assert first.email == "lea@no-mail.invalid"
    session = sign_in(drive, first.email, first.code)
    sign_in(drive, first.email, make_link(drive, "lea").code)
    history = drive.history.ListHistory(pb.ListHistoryRequest(session_token=session), timeout=CALL_S)
    assert str(history).count("a sign-in link was created") == 2
    assert str(history).count("link for lea@no-mail.invalid was used") == 2
    listed = drive.rows("SELECT kind FROM listed_notice JOIN account USING (account_id) WHERE email LIKE 'lea@%'")
    assert sorted(listed) == [("sign_in_link_made",), ("sign_in_link_used",)]


def test_the_operator_names_a_child_by_her_user_name(drive):
    make_link(drive, "tom")
    admin(drive, "user", "rename", "Tom", "--name", "Tom Ndi", "--yes")
    assert "Tom Ndi" in admin(drive, "--user", "tom")


def test_a_user_name_is_enough_for_sharing_if_it_has_an_account(drive, email, tmp_path):
    for name in ("ida", "max"):
        make_link(drive, name)
    link = make_link(drive, email)
    parent = Person(drive, tmp_path)
    screen = parent.terminal("login", email)
    screen.expect("Code: ")
    screen.sendline(link.code)
    assert screen.left() == Exit.OK
    parent.here("mkdir", "homework")

    def recipients():
        return re.findall(r"\w+(?=@no-mail.invalid)", parent.here("shares"))

    # A bare name in a list of email addresses stands for someone whose address is missing. A user with the same name
    # may be a different person.
    parent.here("share", "Ida\nbob@example.org", "homework", exit_code=Exit.BAD_INPUT)
    assert "idda isn't a valid email address" in parent.here("share", "idda", "homework", exit_code=Exit.BAD_INPUT)
    assert recipients() == []
    parent.here("share", "Ida", "homework")
    assert recipients() == ["ida"]
    parent.here("unshare", "ida", "homework")
    assert "found in: idda" in parent.here("share", "max, idda", "homework", exit_code=Exit.BAD_INPUT)
    assert recipients() == ["max"]


def test_no_secret_or_mail_reaches_the_log_and_no_mail_stays_queued(drive, email):
    make_link(drive, email)
    link = make_link(drive, email)
    stored = str(drive.rows("SELECT * FROM operator_link"))
    sign_in(drive, email, link.url)
    with refused("FAILED_PRECONDITION", "no_code_by_mail"):
        drive.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
    drive.wait(lambda: not drive.rows(f"SELECT 1 FROM notice WHERE email = '{email}'"), what="the mail to be dropped")
    log = drive.gateway.out.read_text() + drive.gateway.err.read_text()
    written = stored + str(drive.rows("SELECT * FROM event")) + log
    assert link.url.rpartition("=")[2] not in written
    assert f"for {email}" not in drive.gateway.out.read_text()


def test_a_link_expires_after_an_hour(drive, email):
    link = make_link(drive, email)
    account = f"SELECT account_id FROM account WHERE email = '{email}'"
    drive.change(f"UPDATE operator_link SET expires_at = expires_at - 3600000000 WHERE account_id = ({account})")
    with link_is_refused():
        sign_in(drive, email, link.code)


def test_an_invitation_tells_the_operator_to_give_a_link(drive, email):
    assert "admin sign-in-link" in admin(drive, "invite", "add", email, "--yes")


@pytest.mark.parametrize(("url", "is_protected"), [(PAGE, False), (TUNNEL, True)])
def test_cookies_and_the_address_for_apps_follow_the_address_of_the_request(drive, email, url, is_protected):
    def post(path, **fields):
        headers = {"Host": url.partition("//")[2], "Origin": url}
        return requests.post(
            f"http://{HOST}:{drive.settings['web_port']}{path}", json=fields, headers=headers, timeout=CALL_S
        )

    proof = post("/api/AuthService/VerifyOTP", email=email, otp=make_link(drive, email).code)
    session = post("/api/AuthService/Login", email=email, verificationToken=proof.json()["verificationToken"])
    console = post("/admin/api/SignIn", adminKey=admin_key(drive))
    for answer in (proof, session, console):
        cookie = answer.headers["Set-Cookie"]
        assert (cookie.startswith("__"), "; Secure" in cookie) == (is_protected, is_protected)
        assert ("Strict-Transport-Security" in answer.headers) == is_protected
    assert post("/index.php/login/v2").json()["login"].startswith(f"{url}/")


def test_the_shell_takes_a_link_in_place_of_a_code(drive, email, tmp_path):
    replaced = make_link(drive, email)
    link = make_link(drive, email)
    screen = Person(drive, tmp_path).terminal("login", email)
    screen.expect("(?s)can't email a code.*Code: ")
    screen.sendline(replaced.code)
    screen.expect("(?s)replaced by a newer link.*Code: ")
    screen.sendline(link.url)
    assert screen.left() == Exit.OK


# Digests of QR codes (versions 4, 7 and 9) that the zxing-cpp reader decoded successfully.
@pytest.mark.parametrize(
    ("length", "digest"), [(72, "3148fb2d1fbdf8e6"), (150, "494b7a2a34c7d12b"), (230, "0e5492862049f766")]
)
def test_the_qr_code_of_a_terminal_is_one_that_a_reader_decoded(length, digest):
    links = "http://192.168.1.20/signin#for=lea@no-mail.invalid&code=lo5ertd2bidt7oyi" * 4
    picture = qr_code.for_terminal(links[:length], has_colors=False)
    assert hashlib.sha256(picture.encode()).hexdigest().startswith(digest)


@pytest.mark.parametrize("url", ["http://example.net", "http://8.8.8.8", "https://example.net/drive", f"{TUNNEL}:8443"])
def test_a_further_address_is_refused_if_it_is_public_and_plain_or_is_no_host_of_its_own(tmp_path, url):
    environment = {"CLOUDGRPC_WEB_PUBLIC_URL": TUNNEL, "CLOUDGRPC_WEB_OTHER_URLS": f'["{url}"]'}
    with pytest.raises(SettingsWrong, match=r"\[web\] other_urls: each"):
        load(environment=environment, folder=tmp_path)
