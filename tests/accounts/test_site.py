"""Test the admin's site settings: who can sign up, branding and storage prices."""

from __future__ import annotations

import pytest
import requests

from cloudgrpc import config
from cloudgrpc.errors import Exit, SettingsWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.grpc_user import refused
from support.clients.json_client import WebClient
from support.program import free_port
from support.settings import CALM

pytestmark = pytest.mark.slow

LOGO = b'<?xml version="1.0"?>\n<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>'


@pytest.fixture(scope="module")
def running(make_shared_cluster):
    settings = {**CALM, "web_port": free_port(), "site_join": "invitation"}
    return make_shared_cluster(nodes=1, capacity_gb=100, **settings)


@pytest.fixture
def drive(running):
    admin(running, "site", "reset", "join", "domains", "name", "text", "terms_url", "logo", "--yes")
    return running


def cannot_join(drive, *emails):
    for email in emails:
        for attempt in (drive.enroll, drive.login):
            with refused("PERMISSION_DENIED", "not_invited"):
                attempt(email)


def test_an_invitation_admits_its_address_once(drive):
    admin(drive, "invite", "add", "Ann@example.org, ben@example.org", "--yes")
    admin(drive, "invite", "add", "cleo@example.org", "nonsense", "--yes", exit_code=Exit.BAD_INPUT)
    admin(drive, "invite", "revoke", "ben@example.org", "--yes")
    assert "ann@example.org" in admin(drive, "invite")
    assert drive.rows("SELECT email FROM notice WHERE kind = 'invited'") == [("ann@example.org",)]
    drive.enroll("ann@example.org")
    assert "already has an account" in admin(drive, "invite", "add", "ann@example.org", "--yes")
    admin(drive, "user", "remove", "ann@example.org", "--yes")
    cannot_join(drive, "ann@example.org", "ben@example.org", "cleo@example.org")


def test_a_class_list_invites_its_clear_addresses_and_names_the_others(drive):
    rows = "Nom;Adresse\nZoé;Zoé Ndi <zoe@class.example>\nMarie;marie abena@class.example"
    as_windows_saves_it = rows.encode("cp1252").decode(errors="surrogateescape")
    admin(drive, "invite", "add", as_windows_saves_it, "--no-mail", "--yes", exit_code=Exit.BAD_INPUT)
    assert drive.rows("SELECT email FROM invitation WHERE email LIKE '%@class.example'") == [("zoe@class.example",)]


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16", "utf-8-sig"])
def test_terms_are_read_from_a_file_as_a_word_processor_saves_it(drive, tmp_path, encoding):
    path = tmp_path / "terms.txt"
    path.write_text(f"Règles d\u2019uti\u00adlisation\f5 € en {encoding}\n", encoding, newline="\r\n")
    admin(drive, "site", "set", "--terms-fr-file", path, "--yes")
    terms = admin(drive, "site", "terms")
    admin(drive, "site", "reset", "terms_fr", "--yes")
    assert f"Règles d\u2019utilisation\n5 € en {encoding}" in terms


def test_a_domain_admits_exactly_its_addresses_and_nobody_moves_out_of_it(drive):
    admin(drive, "site", "set", "--join", "domain", "--domains", "@School.example", "--yes")
    cannot_join(drive, "a@myschool.example", "a@school.example.org", "a@x.school.example", "school.example@example.org")
    cannot_join(drive, "a%example.org@school.example", "example.org!a@school.example")
    pupil, outside = drive.enroll("a@school.example"), "outside@example.org"
    request = pb.ChangeEmailRequest(session_token=pupil.token, new_email=outside)
    request.verification_token, request.new_verification_token = drive.prove(pupil.email), drive.prove(outside)
    with refused("PERMISSION_DENIED", "not_invited"):
        drive.auth.ChangeEmail(request)
    admin(drive, "invite", "add", outside, "--no-mail", "--yes")
    assert drive.auth.ChangeEmail(request).email == outside


def test_a_closed_drive_gets_accounts_only_from_operators(drive):
    admin(drive, "invite", "add", "late@example.org", "--no-mail", "--yes")
    admin(drive, "site", "set", "--join", "closed", "--yes")
    cannot_join(drive, "late@example.org")
    admin(drive, "invite", "add", "later@example.org", "--yes", exit_code=Exit.NOT_NOW)
    admin(drive, "user", "add", "late@example.org", "Late Comer", "--quota", "5MB", "--yes")
    admin(drive, "user", "add", "late@example.org", "Twice", "--yes", exit_code=Exit.EXISTS)
    assert drive.login("late@example.org").storage().allocated_bytes == 5 << 20


def test_without_the_code_members_invited_people_and_strangers_look_the_same(drive):
    admin(drive, "user", "add", "member@example.org", "Member", "--yes")
    admin(drive, "invite", "add", "invited@example.org", "--no-mail", "--yes")
    browser = WebClient(drive)

    def answers(email):
        guess = {"verificationToken": "guess"}
        calls = {"SendOTP": {}, "Login": guess, "Enroll": {**guess, "fullName": "X"}}
        sent = [browser.post(f"AuthService/{name}", json={"email": email, **more}) for name, more in calls.items()]
        assert [each.status_code for each in sent] == [200, 401, 401]
        return [each.text.replace(email, "") for each in sent]

    assert answers("member@example.org") == answers("invited@example.org") == answers("stranger@example.org")


def test_links_show_the_name_as_text_and_a_logo_that_cannot_run(drive, tmp_path):
    (logo := tmp_path / "logo.svg").write_bytes(LOGO)
    terms = "https://example.org/terms"
    admin(drive, "site", "set", "--name", "<b>Ndi", "--logo", logo, "--terms-url", terms, "--yes")
    admin(drive, "user", "add", "linker@example.org", "Linker", "--yes")
    owner, browser, path = drive.login("linker@example.org"), WebClient(drive), admin_json(drive, "site")["logo"]
    for page in (requests.get(owner.link(owner.mkdir("a")).url).text, browser.get("/s/ended").text):
        assert all(part in page for part in ("&lt;b&gt;Ndi", path, terms))
        assert not any(part in page for part in ("<b>Ndi", "CloudGrpc", "Get your own storage"))
    assert browser.get("/manifest.webmanifest").json()["name"] == "<b>Ndi"
    assert browser.get(path).content == LOGO
    assert browser.get(path).headers["Content-Security-Policy"].startswith("sandbox;")
    admin(drive, "site", "set", "--logo", "", "--yes")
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
def test_a_bad_value_changes_nothing(drive, words):
    admin(drive, *words, "--yes", exit_code=Exit.BAD_INPUT)
    assert drive.rows("SELECT * FROM site_setting") == []


def test_the_configuration_obeys_the_same_rules(tmp_path):
    with pytest.raises(SettingsWrong, match=r"\[site\] terms_url"):
        config.load(environment={"CLOUDGRPC_SITE_TERMS_URL": "javascript:alert(1)"}, folder=tmp_path)


def test_buyers_see_new_prices_at_once(drive):
    def prices():
        return {one.tier_id: one.price_xaf for one in drive.payments.GetStorageTiers(pb.GetStorageTiersRequest()).tiers}

    configured = prices()
    admin(drive, "price", "set", "basic", "--xaf", "1000", "--yes")
    admin(drive, "price", "set", "family", "--size", "10GB", "--xaf", "9000", "--yes")
    admin(drive, "price", "remove", "starter", "--yes")
    assert prices() == {"basic": 1000, "standard": 1500, "premium": 2500, "family": 9000}
    assert admin_json(drive, "price")[-1]["storage_mb"] == 10240
    admin(drive, "price", "reset", "--yes")
    assert prices() == configured
