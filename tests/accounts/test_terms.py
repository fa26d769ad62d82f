"""Test how customers accept the terms of service, and how admins send announcements to all customers."""

from __future__ import annotations

import json

import pytest
from msgspec.structs import replace

from cloudgrpc.config import Config
from cloudgrpc.config.settings import Alerts, Campay, Drive, Mail, Payments, Sms
from cloudgrpc.core.accounts import terms
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.doctor.checks_terms import judge
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.file_transfers import someone
from support.clients.grpc_user import refused
from support.clients.shell_user import Person
from support.settings import CALM

SITE = SiteSettings(server_countries="Cameroun", seller_name="Ndi {title} [SARL]", contact_email="aide@example.org")
ALL_SERVICES = Config(
    mail=Mail(host="relay.example.org", user="shop"),
    sms=Sms(url="https://sms.example.org/send"),
    campay=Campay(username="shop"),
    alerts=Alerts(webhook_url="https://alerts.example.org"),
    payments=Payments(remove_excess_days=91, expire_idle_days=400),
)


@pytest.fixture(scope="module")
def running(make_shared_cluster):
    return make_shared_cluster(nodes=1, capacity_gb=100, site_server_countries="Cameroun", **CALM)


@pytest.fixture
def drive(running):
    admin(running, "site", "reset", "terms_en", "terms_fr", "--yes")
    return running


def current(cluster):
    return cluster.auth.GetTerms(pb.GetTermsRequest())


def is_due(user):
    return user.cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=user.token)).terms_due


def accept(user, version):
    user.cluster.auth.AcceptTerms(pb.AcceptTermsRequest(session_token=user.token, version=version))


def exported(user):
    pieces = user.cluster.auth.ExportAccount(pb.ExportAccountRequest(session_token=user.token))
    return json.loads(b"".join(piece.data for piece in pieces))["accepted_terms"]


def test_the_template_names_the_seller_the_services_and_the_real_times_but_no_secret():
    config = Config(
        drive=Drive(trash_days=17),
        mail=Mail(host="relay.example.org", user="shop", password="hush"),
        sms=Sms(url="https://me:hush@sms.example.org/send?key=hush"),
        campay=Campay(username="hush"),
        payments=Payments(remove_excess_days=91),
    )
    full, plain = terms.of(SITE, config), terms.of(SITE, Config())
    used = ("relay.example.org", "sms.example.org", "Campay", " 17 ", " 91 ")
    for text, other, caveat in ((full.english, plain.english, "lawyer"), (full.french, plain.french, "juriste")):
        assert all(one in text for one in (SITE.seller_name, "Cameroun", "aide@example.org", caveat, *used))
        assert not any(one in other for one in used)
        assert "hush" not in text
        assert not {*"{}[]_"} & {*text.replace(SITE.seller_name, "")}
    assert full.version != plain.version == terms.of(replace(SITE, text="Welcome"), Config()).version
    assert not terms.of(replace(SITE, server_countries=""), config).version


@pytest.mark.parametrize(
    ("site", "config", "version_in_0_6_0"),
    [
        (SITE, Config(), "6c3d4b6ad5d8"),
        (SITE, ALL_SERVICES, "b9e556b13e05"),
        (replace(SITE, terms_url="https://example.org", sells=False), ALL_SERVICES, "18b30a6f04d0"),
    ],
)
def test_terms_accepted_in_an_earlier_release_stay_accepted_until_they_change(site, config, version_in_0_6_0):
    assert version_in_0_6_0 in terms.equivalent_versions(site, config)
    assert version_in_0_6_0 not in terms.equivalent_versions(site, replace(config, drive=Drive(trash_days=3)))
    assert version_in_0_6_0 not in terms.equivalent_versions(replace(site, terms_en="Our own terms."), config)


def test_an_account_of_a_released_client_keeps_its_files_and_is_asked_for_each_version(anna):
    cluster = anna.cluster
    assert all(part in admin(cluster, "site", "terms") for part in ("Version: none", "a lawyer", "Un juriste"))
    assert (is_due(anna), current(cluster).english) == (False, "")
    try:
        admin(cluster, "site", "set", "--server-countries", "Cameroun", "--yes")
        first, newcomer = current(cluster), someone(cluster)
        assert is_due(newcomer)
        assert newcomer.download(newcomer.upload("a", b"mine").file_id) == b"mine"
        accept(anna, first.version)
        (before,) = exported(anna)
        accept(anna, first.version)
        assert (is_due(anna), is_due(newcomer)) == (False, True)

        admin(cluster, "site", "set", "--terms-fr", "Nos {règles}.\r\nDeux.", "--yes")
        admin(cluster, "site", "set", "--terms-en", "\x1b[2J", "--yes", exit_code=Exit.BAD_INPUT)
        assert "Nos {règles}.\nDeux.\n\nNos {règles}." in admin(cluster, "site", "terms")
        with refused("FAILED_PRECONDITION", "terms_changed"):
            accept(anna, first.version)
        assert is_due(anna)
        accept(anna, current(cluster).version)
    finally:
        admin(cluster, "site", "reset", "server_countries", "terms_fr", "--yes")
    old, new = exported(anna)
    assert old == before
    assert (old["version"], old["french"], new["english"]) == (first.version, first.french, "Nos {règles}.\nDeux.")
    assert "2" < old["accepted_at"] <= new["accepted_at"]


def test_the_shell_asks_a_person_before_enrolling_and_after_a_change_but_never_a_script(drive, tmp_path):
    shell, email = Person(drive, tmp_path), "shell@example.org"
    shell.environment["LANGUAGE"] = "fr_CM"

    def answer(words, *steps):
        seen, screen = len(shell.codes(email)), shell.terminal(*words)
        for question, typed in steps:
            screen.expect(question)
            screen.sendline(typed or drive.wait(lambda: shell.codes(email)[seen:], what="a code")[-1])
        return screen.left()

    assert answer(["enroll", email, "A"], ("juriste.*accept", "n")) == Exit.NOT_NOW
    assert not shell.codes(email)
    assert answer(["enroll", email, "A"], ("accept these", "y"), ("Code: ", "")) == Exit.OK
    user = drive.login(email)
    assert not is_due(user)
    admin(drive, "site", "set", "--terms-en", "New rules.", "--yes")
    for typed in "ny":
        assert answer(["login", email], ("Code: ", ""), ("New rules.*accept", typed)) == Exit.OK
        assert is_due(user) == (typed == "n")
    shell.sign_in("enroll", "script@example.org", "B")
    assert is_due(drive.login("script@example.org"))


def test_an_announcement_is_listed_for_everybody_at_once_and_a_bad_one_for_nobody(drive):
    def shown(user, language):
        request = pb.ListNoticesRequest(session_token=user.token, language=language, count_only=True)
        return drive.history.ListNotices(request).announcement

    her, gone = someone(drive), someone(drive)
    admin(drive, "user", "remove", gone.email, "--yes")
    for bad in ([], ["--en", " "], ["--en", "Fine", "--fr", "x" * 1001], ["--fr", "\x1b[2J"]):
        admin(drive, "site", "announce", *bad, "--yes", exit_code=Exit.BAD_INPUT)
    assert not shown(her, "en")
    admin(drive, "site", "announce", "--en", "A stop {text_fr}", "--fr", "Un arrêt", "--yes")
    assert (shown(her, "en"), shown(her, "fr")) == ("A stop {text_fr}", "Un arrêt")
    admin(drive, "site", "announce", "--fr", "Fini", "--yes")
    assert shown(her, "en") == "Fini"
    assert not drive.rows("SELECT email FROM notice WHERE kind = 'announced' AND email LIKE 'removed%'")


def test_doctor_names_what_the_terms_lack_and_insists_only_if_storage_is_sold():
    def finding(*, is_selling=True, **site):
        (found,) = judge(pb.SiteSettings(**site), is_selling=is_selling)
        return found.status, found.to_do

    named = {"server_countries": "Cameroun", "seller_name": "Ndi", "seller_address": "Kribi"}
    assert (finding()[0], finding(is_selling=False)[0]) == ("wrong", "note")
    assert finding(**named) == ("wrong", "Run: cloudgrpc admin site set --contact-email …")
    assert "lawyer" in finding(**named, contact_email="a@example.org")[1]
    assert finding(terms_fr="Nos règles") == ("ok", "")
