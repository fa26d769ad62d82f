"""Test a server that can't send email, where an admin gives each user a sign-in link."""

from __future__ import annotations

import hashlib
import itertools
import re

import pytest
import requests

from cloudgrpc.client.terminal import qr_code
from cloudgrpc.config import load
from cloudgrpc.core.accounts.sign_in_links import extract_code
from cloudgrpc.errors import Exit, SettingsWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, admin_key
from support.clients.grpc_user import CALL_S, rejected
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port

PAGE = "http://192.168.1.20:8080"
TUNNEL_URL = "https://drive.example.org"
HOME = {
    "web_public_url": PAGE,
    "web_other_urls": f'["{TUNNEL_URL}"]',
    "mail_print_codes": False,
    "site_join": "invitation",
    **IDLE,
}
_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def drive(make_shared_cluster):
    # Emails are dequeued during maintenance runs, which `IDLE` would schedule only once an hour.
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


def expect_link_rejected():
    return rejected("FAILED_PRECONDITION", "operator_link_ended")


def test_sign_in_link_command_says_what_to_do_with_the_qr_code(drive, email):
    assert "To sign in, scan this QR code" in admin(drive, "sign-in-link", email)


def test_sign_in_link_command_creates_uninvited_account_and_link_works_once(drive, email):
    result = admin_json(drive, "sign-in-link", email, "--name", "Awa Ndi")
    assert result["is_new_account"]
    assert result["url"].startswith(f"{PAGE}/signin#")
    session = sign_in(drive, email, result["url"])
    assert drive.auth.WhoAmI(pb.WhoAmIRequest(session_token=session), timeout=CALL_S).full_name == "Awa Ndi"
    with expect_link_rejected():
        sign_in(drive, email, result["url"])


def test_link_works_only_for_its_account_and_newer_link_replaces_it(drive, email):
    first = make_link(drive, email)
    other = make_link(drive, f"other-{email}")
    with expect_link_rejected():
        sign_in(drive, other.email, first.code)
    second = make_link(drive, email)
    with expect_link_rejected():
        sign_in(drive, email, first.code)
    assert sign_in(drive, email, second.code.upper())


def test_lookalike_digits_in_code_are_read_as_letters():
    assert extract_code("105e-rtd2 BIDT-70yi") == "lo5ertd2bidt7oyi"


def test_operate_key_cannot_create_link(drive, email):
    request = pb.AddAdminKeyRequest(admin_key=admin_key(drive), name="teacher", role="operate")
    key = drive.admin.AddAdminKey(request, timeout=CALL_S).key
    with rejected("PERMISSION_DENIED", "admin_role_too_low"):
        make_link(drive, email, key)


def test_link_is_invalidated_when_account_is_disabled(drive, email):
    link = make_link(drive, email)
    drive.admin.SetUserDisabled(
        pb.SetUserDisabledRequest(admin_key=admin_key(drive), user=email, disabled=True), timeout=CALL_S
    )
    with rejected("PERMISSION_DENIED", "account_disabled") as errors:
        make_link(drive, email)
    assert errors[0].advice.endswith(f" user enable {email}")
    drive.admin.SetUserDisabled(pb.SetUserDisabledRequest(admin_key=admin_key(drive), user=email), timeout=CALL_S)
    with expect_link_rejected():
        sign_in(drive, email, link.code)


def test_link_of_removed_account_does_not_open_new_account_with_same_email(drive, email):
    link = make_link(drive, email)
    drive.admin.RemoveUser(
        pb.RemoveUserRequest(admin_key=admin_key(drive), user=email, confirmation=email, permanent=True), timeout=CALL_S
    )
    drive.admin.CreateUser(
        pb.CreateUserRequest(admin_key=admin_key(drive), email=email, full_name="Next"), timeout=CALL_S
    )
    with expect_link_rejected():
        sign_in(drive, email, link.code)


def test_link_is_invalidated_when_account_email_changes(drive, email):
    link = make_link(drive, email)
    drive.admin.RenameUser(
        pb.RenameUserRequest(admin_key=admin_key(drive), user=email, new_email=f"new-{email}"), timeout=CALL_S
    )
    with expect_link_rejected():
        sign_in(drive, f"new-{email}", link.code)


def test_signing_out_other_devices_invalidates_link(drive, email):
    session = sign_in(drive, email, make_link(drive, email).code)
    unwanted = make_link(drive, email)
    drive.auth.EndSession(pb.EndSessionRequest(session_token=session, others=True), timeout=CALL_S)
    with expect_link_rejected():
        sign_in(drive, email, unwanted.code)


def test_user_without_email_is_notified_of_each_additional_link(drive):
    first = make_link(drive, "Lea")
    assert first.email == "lea@no-mail.invalid"
    session = sign_in(drive, first.email, first.code)
    sign_in(drive, first.email, make_link(drive, "lea").code)
    history = drive.history.ListHistory(pb.ListHistoryRequest(session_token=session), timeout=CALL_S)
    assert str(history).count("a sign-in link was created") == 2
    assert str(history).count("link for lea@no-mail.invalid was used") == 2
    listed = drive.rows("SELECT kind FROM listed_notice JOIN account USING (account_id) WHERE email LIKE 'lea@%'")
    assert sorted(listed) == [("sign_in_link_made",), ("sign_in_link_used",)]


def test_admin_commands_accept_username_instead_of_email(drive):
    make_link(drive, "tom")
    admin(drive, "user", "rename", "Tom", "--name", "Tom Ndi", "--yes")
    assert "Tom Ndi" in admin(drive, "--user", "tom")


def test_sharing_accepts_username_of_existing_account(drive, email, tmp_path):
    for name in ("ida", "max"):
        make_link(drive, name)
    link = make_link(drive, email)
    parent = ShellUser(drive, tmp_path)
    terminal = parent.terminal("login", email)
    terminal.expect("Code: ")
    terminal.sendline(link.code)
    assert terminal.wait_for_exit() == Exit.OK
    parent.run_in_process("mkdir", "homework")

    def recipients():
        return re.findall(r"\w+(?=@no-mail.invalid)", parent.run_in_process("shares"))

    # In a list of email addresses, a bare name such as "Ida" is rejected. It stands for someone whose address is
    # missing, who may not be the user with that username.
    parent.run_in_process("share", "Ida\nbob@example.org", "homework", exit_code=Exit.BAD_INPUT)
    assert "idda isn't a valid email address" in parent.run_in_process(
        "share", "idda", "homework", exit_code=Exit.BAD_INPUT
    )
    assert recipients() == []
    parent.run_in_process("share", "Ida", "homework")
    assert recipients() == ["ida"]
    parent.run_in_process("unshare", "ida", "homework")
    assert "found in: idda" in parent.run_in_process("share", "max, idda", "homework", exit_code=Exit.BAD_INPUT)
    assert recipients() == ["max"]


def test_no_secret_or_email_is_logged_and_no_email_stays_queued(drive, email):
    make_link(drive, email)
    link = make_link(drive, email)
    stored = str(drive.rows("SELECT * FROM operator_link"))
    sign_in(drive, email, link.url)
    with rejected("FAILED_PRECONDITION", "no_code_by_mail"):
        drive.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
    drive.wait(lambda: not drive.rows(f"SELECT 1 FROM notice WHERE email = '{email}'"), what="the mail to be dropped")
    log = drive.gateway.out.read_text() + drive.gateway.err.read_text()
    written = stored + str(drive.rows("SELECT * FROM event")) + log
    assert link.url.rpartition("=")[2] not in written
    assert f"for {email}" not in drive.gateway.out.read_text()


def test_link_expires_after_one_hour(drive, email):
    link = make_link(drive, email)
    account = f"SELECT account_id FROM account WHERE email = '{email}'"
    drive.change(f"UPDATE operator_link SET expires_at = expires_at - 3600000000 WHERE account_id = ({account})")
    with expect_link_rejected():
        sign_in(drive, email, link.code)


def test_invite_command_tells_admin_to_create_sign_in_link(drive, email):
    assert "admin sign-in-link" in admin(drive, "invite", "add", email, "--yes")


@pytest.mark.parametrize(("url", "is_protected"), [(PAGE, False), (TUNNEL_URL, True)])
def test_cookie_security_and_app_login_url_follow_request_url(drive, email, url, is_protected):
    def post(path, **fields):
        headers = {"Host": url.partition("//")[2], "Origin": url}
        return requests.post(
            f"http://{HOST}:{drive.settings['web_port']}{path}", json=fields, headers=headers, timeout=CALL_S
        )

    proof = post("/api/AuthService/VerifyOTP", email=email, otp=make_link(drive, email).code)
    session = post("/api/AuthService/Login", email=email, verificationToken=proof.json()["verificationToken"])
    console = post("/admin/api/SignIn", adminKey=admin_key(drive))
    for response in (proof, session, console):
        cookie = response.headers["Set-Cookie"]
        assert (cookie.startswith("__"), "; Secure" in cookie) == (is_protected, is_protected)
        assert ("Strict-Transport-Security" in response.headers) == is_protected
    assert post("/index.php/login/v2").json()["login"].startswith(f"{url}/")


def test_shell_accepts_link_instead_of_code(drive, email, tmp_path):
    replaced = make_link(drive, email)
    link = make_link(drive, email)
    terminal = ShellUser(drive, tmp_path).terminal("login", email)
    terminal.expect("(?s)can't email a code.*Code: ")
    terminal.sendline(replaced.code)
    terminal.expect("(?s)replaced by a newer link.*Code: ")
    terminal.sendline(link.url)
    assert terminal.wait_for_exit() == Exit.OK


# Digests of QR codes (versions 4, 7 and 9) that the zxing-cpp reader decoded successfully.
@pytest.mark.parametrize(
    ("length", "digest"), [(72, "3148fb2d1fbdf8e6"), (150, "494b7a2a34c7d12b"), (230, "0e5492862049f766")]
)
def test_terminal_qr_code_matches_known_decodable_output(length, digest):
    links = "http://192.168.1.20/signin#for=lea@no-mail.invalid&code=lo5ertd2bidt7oyi" * 4
    picture = qr_code.render_for_terminal(links[:length], has_colors=False)
    assert hashlib.sha256(picture.encode()).hexdigest().startswith(digest)


@pytest.mark.parametrize(
    "url", ["http://example.net", "http://8.8.8.8", "https://example.net/drive", f"{TUNNEL_URL}:8443"]
)
def test_other_urls_rejects_public_http_path_and_duplicate_host(tmp_path, url):
    environment = {"CLOUDGRPC_WEB_PUBLIC_URL": TUNNEL_URL, "CLOUDGRPC_WEB_OTHER_URLS": f'["{url}"]'}
    with pytest.raises(SettingsWrong, match=r"\[web\] other_urls: each"):
        load(environment=environment, folder=tmp_path)
