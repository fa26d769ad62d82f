"""Test the admin's site settings: who can sign up, branding and storage prices."""

from __future__ import annotations

import pytest
import requests

from cloudgrpc import config
from cloudgrpc.errors import Exit, SettingsWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.grpc_user import rejected
from support.clients.json_client import WebClient
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow

LOGO = b'<?xml version="1.0"?>\n<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>'


@pytest.fixture(scope="module")
def shared_cluster(make_shared_cluster):
    settings = {**IDLE, "web_port": free_port(), "site_join": "invitation"}
    return make_shared_cluster(nodes=1, capacity_gb=100, **settings)


@pytest.fixture
def server(shared_cluster):
    admin(shared_cluster, "site", "reset", "join", "domains", "name", "text", "terms_url", "logo", "--yes")
    return shared_cluster


def assert_cannot_join(cluster, *emails):
    for email in emails:
        for attempt in (cluster.enroll, cluster.login):
            with rejected("PERMISSION_DENIED", "not_invited"):
                attempt(email)


def test_invitation_lets_only_its_email_sign_up_once(server):
    admin(server, "invite", "add", "Ann@example.org, ben@example.org", "--yes")
    admin(server, "invite", "add", "cleo@example.org", "nonsense", "--yes", exit_code=Exit.BAD_INPUT)
    admin(server, "invite", "revoke", "ben@example.org", "--yes")
    assert "ann@example.org" in admin(server, "invite")
    assert server.rows("SELECT email FROM notice WHERE kind = 'invited'") == [("ann@example.org",)]
    server.enroll("ann@example.org")
    assert "already has an account" in admin(server, "invite", "add", "ann@example.org", "--yes")
    admin(server, "user", "remove", "ann@example.org", "--permanent", "--yes")
    assert_cannot_join(server, "ann@example.org", "ben@example.org", "cleo@example.org")


def test_invite_list_adds_valid_emails_and_reports_invalid_ones(server):
    rows = "Nom;Adresse\nZoé;Zoé Ndi <zoe@class.example>\nMarie;marie abena@class.example"
    windows_text = rows.encode("cp1252").decode(errors="surrogateescape")
    admin(server, "invite", "add", windows_text, "--no-mail", "--yes", exit_code=Exit.BAD_INPUT)
    assert server.rows("SELECT email FROM invitation WHERE email LIKE '%@class.example'") == [("zoe@class.example",)]


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16", "utf-8-sig"])
def test_terms_file_is_read_in_word_processor_encodings(server, tmp_path, encoding):
    path = tmp_path / "terms.txt"
    path.write_text(f"Règles d\u2019uti\u00adlisation\f5 € en {encoding}\n", encoding, newline="\r\n")
    admin(server, "site", "set", "--terms-fr-file", path, "--yes")
    terms = admin(server, "site", "terms")
    admin(server, "site", "reset", "terms_fr", "--yes")
    assert f"Règles d\u2019utilisation\n5 € en {encoding}" in terms


def test_domain_restriction_matches_exactly_and_applies_to_email_changes(server):
    admin(server, "site", "set", "--join", "domain", "--domains", "@School.example", "--yes")
    assert_cannot_join(
        server, "a@myschool.example", "a@school.example.org", "a@x.school.example", "school.example@example.org"
    )
    assert_cannot_join(server, "a%example.org@school.example", "example.org!a@school.example")
    pupil, outside = server.enroll("a@school.example"), "outside@example.org"
    request = pb.ChangeEmailRequest(session_token=pupil.token, new_email=outside)
    request.verification_token, request.new_verification_token = (
        server.verify_email(pupil.email),
        server.verify_email(outside),
    )
    with rejected("PERMISSION_DENIED", "not_invited"):
        server.auth.ChangeEmail(request)
    admin(server, "invite", "add", outside, "--no-mail", "--yes")
    assert server.auth.ChangeEmail(request).email == outside


def test_closed_sign_up_lets_only_admins_create_accounts(server):
    admin(server, "invite", "add", "late@example.org", "--no-mail", "--yes")
    admin(server, "site", "set", "--join", "closed", "--yes")
    assert_cannot_join(server, "late@example.org")
    admin(server, "invite", "add", "later@example.org", "--yes", exit_code=Exit.NOT_NOW)
    admin(server, "user", "add", "late@example.org", "Late Comer", "--quota", "5MB", "--yes")
    admin(server, "user", "add", "late@example.org", "Twice", "--yes", exit_code=Exit.EXISTS)
    assert server.login("late@example.org").storage().allocated_bytes == 5 << 20


def test_sign_in_responses_do_not_reveal_membership_or_invitation(server):
    admin(server, "user", "add", "member@example.org", "Member", "--yes")
    admin(server, "invite", "add", "invited@example.org", "--no-mail", "--yes")
    browser = WebClient(server)

    def answers(email):
        guess = {"verificationToken": "guess"}
        calls = {"SendOTP": {}, "Login": guess, "Enroll": {**guess, "fullName": "X"}}
        responses = [browser.post(f"AuthService/{name}", json={"email": email, **more}) for name, more in calls.items()]
        assert [response.status_code for response in responses] == [200, 401, 401]
        return [response.text.replace(email, "") for response in responses]

    assert answers("member@example.org") == answers("invited@example.org") == answers("stranger@example.org")


def test_link_pages_escape_site_name_and_logo_is_sandboxed(server, tmp_path):
    (logo := tmp_path / "logo.svg").write_bytes(LOGO)
    terms = "https://example.org/terms"
    admin(server, "site", "set", "--name", "<b>Ndi", "--logo", logo, "--terms-url", terms, "--yes")
    admin(server, "user", "add", "linker@example.org", "Linker", "--yes")
    owner, browser, path = server.login("linker@example.org"), WebClient(server), admin_json(server, "site")["logo"]
    for page in (requests.get(owner.link(owner.mkdir("a")).url).text, browser.get("/s/ended").text):
        assert all(part in page for part in ("&lt;b&gt;Ndi", path, terms))
        assert not any(part in page for part in ("<b>Ndi", "CloudGrpc", "Get your own storage"))
    assert browser.get("/manifest.webmanifest").json()["name"] == "<b>Ndi"
    assert browser.get(path).content == LOGO
    assert browser.get(path).headers["Content-Security-Policy"].startswith("sandbox;")
    admin(server, "site", "set", "--logo", "", "--yes")
    assert browser.get(path).status_code == 404


@pytest.mark.parametrize(
    "words",
    [
        ("site", "set", "--name", "Good", "--terms-url", "javascript:alert(1)"),
        ("site", "set", "--join", "domain"),
        ("site", "set", "--domains", "*.example.org"),
        ("site", "set", "--name", "two\nlines"),
        ("site", "set", "--text", "x" * 1001),
        ("site", "set", "--logo", __file__),
        ("site", "set", "--contact-email", "help@example.org?bcc=x@example.org"),
        ("site", "set", "--contact-phone", "*126*1#"),
        ("site", "set", "--contact-whatsapp", "6700"),
        ("price", "set", "basic", "--xaf", "0"),
        ("price", "set", "No ID", "--xaf", "1", "--size", "1GB"),
    ],
)
def test_invalid_site_or_price_value_changes_nothing(server, words):
    admin(server, *words, "--yes", exit_code=Exit.BAD_INPUT)
    assert server.rows("SELECT * FROM site_setting") == []


def test_site_settings_in_config_are_validated_too(tmp_path):
    with pytest.raises(SettingsWrong, match=r"\[site\] terms_url"):
        config.load(environment={"CLOUDGRPC_SITE_TERMS_URL": "javascript:alert(1)"}, folder=tmp_path)


def test_price_changes_reach_customers_immediately(server):
    def prices():
        return {
            tier.tier_id: tier.price_xaf for tier in server.payments.GetStorageTiers(pb.GetStorageTiersRequest()).tiers
        }

    configured = prices()
    admin(server, "price", "set", "basic", "--xaf", "1000", "--yes")
    admin(server, "price", "set", "family", "--size", "10GB", "--xaf", "9000", "--yes")
    admin(server, "price", "remove", "starter", "--yes")
    assert prices() == {"basic": 1000, "standard": 1500, "premium": 2500, "family": 9000}
    assert admin_json(server, "price")[-1]["storage_mb"] == 10240
    admin(server, "price", "reset", "--yes")
    assert prices() == configured
