"""Test how customers accept the terms of service, and how admins send announcements to all customers."""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from cloudgrpc.config import Config
from cloudgrpc.config.settings import Alerts, Campay, Drive, Mail, Payments, Sms
from cloudgrpc.core.accounts import terms
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.errors import Exit
from cloudgrpc.host.doctor.checks_terms import run_checks
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE

SITE = SiteSettings(server_countries="Cameroun", seller_name="Ndi {title} [SARL]", contact_email="aide@example.org")
ALL_SERVICES = Config(
    mail=Mail(host="relay.example.org", user="shop"),
    sms=Sms(url="https://sms.example.org/send"),
    campay=Campay(username="shop"),
    alerts=Alerts(webhook_url="https://alerts.example.org"),
    payments=Payments(remove_excess_days=91, expire_idle_days=400),
)


@pytest.fixture(scope="module")
def shared_cluster(make_shared_cluster):
    return make_shared_cluster(nodes=1, capacity_gb=100, site_server_countries="Cameroun", **IDLE)


@pytest.fixture
def drive(shared_cluster):
    admin(shared_cluster, "site", "reset", "terms_en", "terms_fr", "--yes")
    return shared_cluster


def current_terms(cluster):
    return cluster.auth.GetTerms(pb.GetTermsRequest())


def must_accept_terms(user):
    return user.cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=user.token)).terms_due


def accept_terms(user, version):
    user.cluster.auth.AcceptTerms(pb.AcceptTermsRequest(session_token=user.token, version=version))


def export_accepted_terms(user):
    pieces = user.cluster.auth.ExportAccount(pb.ExportAccountRequest(session_token=user.token))
    return json.loads(b"".join(piece.data for piece in pieces))["accepted_terms"]


def test_terms_template_lists_seller_services_and_periods_but_no_secrets():
    config = Config(
        drive=Drive(trash_days=17),
        mail=Mail(host="relay.example.org", user="shop", password="hush"),
        sms=Sms(url="https://me:hush@sms.example.org/send?key=hush"),
        campay=Campay(username="hush"),
        payments=Payments(remove_excess_days=91),
    )
    full, plain = terms.get_current(SITE, config), terms.get_current(SITE, Config())
    used = ("relay.example.org", "sms.example.org", "Campay", " 17 ", " 91 ")
    for text, other, caveat in ((full.english, plain.english, "lawyer"), (full.french, plain.french, "juriste")):
        assert all(part in text for part in (SITE.seller_name, "Cameroun", "aide@example.org", caveat, *used))
        assert not any(part in other for part in used)
        assert "hush" not in text
        assert not {*"{}[]_"} & {*text.replace(SITE.seller_name, "")}
    assert full.version != plain.version == terms.get_current(replace(SITE, text="Welcome"), Config()).version
    assert not terms.get_current(replace(SITE, server_countries=""), config).version


def test_existing_client_keeps_file_access_and_each_terms_version_is_due(anna):
    cluster = anna.cluster
    assert all(part in admin(cluster, "site", "terms") for part in ("Version: none", "a lawyer", "un juriste"))
    assert (must_accept_terms(anna), current_terms(cluster).english) == (False, "")
    try:
        admin(cluster, "site", "set", "--server-countries", "Cameroun", "--yes")
        first, newcomer = current_terms(cluster), new_user(cluster)
        assert must_accept_terms(newcomer)
        assert newcomer.download(newcomer.upload("a", b"mine").file_id) == b"mine"
        accept_terms(anna, first.version)
        (before,) = export_accepted_terms(anna)
        accept_terms(anna, first.version)
        assert (must_accept_terms(anna), must_accept_terms(newcomer)) == (False, True)

        admin(cluster, "site", "set", "--terms-fr", "Nos {règles}.\r\nDeux.", "--yes")
        admin(cluster, "site", "set", "--terms-en", "\x1b[2J", "--yes", exit_code=Exit.BAD_INPUT)
        assert "Nos {règles}.\nDeux.\n\nNos {règles}." in admin(cluster, "site", "terms")
        with rejected("FAILED_PRECONDITION", "terms_changed"):
            accept_terms(anna, first.version)
        assert must_accept_terms(anna)
        accept_terms(anna, current_terms(cluster).version)
    finally:
        admin(cluster, "site", "reset", "server_countries", "terms_fr", "--yes")
    old, new = export_accepted_terms(anna)
    assert old == before
    assert (old["version"], old["french"], new["english"]) == (first.version, first.french, "Nos {règles}.\nDeux.")
    assert "2" < old["accepted_at"] <= new["accepted_at"]


@pytest.mark.release
def test_shell_prompts_for_terms_on_enrol_and_change_but_not_in_scripts(drive, tmp_path):
    shell, email = ShellUser(drive, tmp_path), "shell@example.org"
    shell.environment["LANGUAGE"] = "fr_CM"

    def answer(words, *steps):
        seen, screen = len(shell.codes(email)), shell.terminal(*words)
        for question, typed in steps:
            screen.expect(question)
            screen.sendline(typed or drive.wait(lambda: shell.codes(email)[seen:], what="a code")[-1])
        return screen.wait_for_exit()

    assert answer(["enroll", email, "A"], ("juriste.*accept", "n")) == Exit.NOT_NOW
    assert not shell.codes(email)
    assert answer(["enroll", email, "A"], ("accept these", "y"), ("Code: ", "")) == Exit.OK
    user = drive.login(email)
    assert not must_accept_terms(user)
    admin(drive, "site", "set", "--terms-en", "New rules.", "--yes")
    for typed in "ny":
        assert answer(["login", email], ("Code: ", ""), ("New rules.*accept", typed)) == Exit.OK
        assert must_accept_terms(user) == (typed == "n")
    shell.sign_in("enroll", "script@example.org", "B")
    assert must_accept_terms(drive.login("script@example.org"))


def test_announcement_reaches_users_immediately_and_invalid_one_is_rejected(drive):
    def shown(user, language):
        request = pb.ListNoticesRequest(session_token=user.token, language=language, count_only=True)
        return drive.history.ListNotices(request).announcement

    customer, removed = new_user(drive), new_user(drive)
    admin(drive, "user", "remove", removed.email, "--permanent", "--yes")
    for bad in ([], ["--en", " "], ["--en", "Fine", "--fr", "x" * 1001], ["--fr", "\x1b[2J"]):
        admin(drive, "site", "announce", *bad, "--yes", exit_code=Exit.BAD_INPUT)
    assert not shown(customer, "en")
    admin(drive, "site", "announce", "--en", "A stop {text_fr}", "--fr", "Un arrêt", "--yes")
    assert (shown(customer, "en"), shown(customer, "fr")) == ("A stop {text_fr}", "Un arrêt")
    admin(drive, "site", "announce", "--fr", "Fini", "--yes")
    assert shown(customer, "en") == "Fini"
    assert not drive.rows("SELECT email FROM notice WHERE kind = 'announced' AND email LIKE 'removed%'")


def test_doctor_reports_incomplete_terms_as_error_only_if_storage_is_sold():
    def finding(*, is_selling=True, **site):
        (result,) = run_checks(pb.SiteSettings(sells=True, **site), is_selling=is_selling)
        return result.status, result.to_do

    named = {"server_countries": "Cameroun", "seller_name": "Ndi", "seller_address": "Kribi"}
    assert (finding()[0], finding(is_selling=False)[0]) == ("wrong", "note")
    assert finding(**named) == ("wrong", "Run: cloudgrpc admin site set --contact-email …")
    assert "lawyer" in finding(**named, contact_email="a@example.org")[1]
    assert finding(terms_fr="Nos règles") == ("ok", "")
