"""Test the account page, and the sign-in page of a site with a custom name and rules."""

from __future__ import annotations

import json
import zipfile

import pytest
from playwright.sync_api import expect

from cloudgrpc.core.accounts.anonymous_limits import FIRST_EMAILS_PER_NETWORK
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.processes.program import ROOT, free_port
from support.servers.campay_sandbox import SandboxServer
from support.servers.smtp import SelfSignedCertificate, SmtpServer

pytestmark = pytest.mark.slow


def test_email_change_disconnects_sync_apps_but_keeps_other_keys(visit, user):
    user.add_key("laptop", for_device=True)
    user.add_key("nightly")
    new = f"new-{user.email}"
    tab = visit(user, "/account")
    tab.press("Change")
    tab.sees("Also disconnect my sync apps ({n})", n=1)
    tab.field("New email address").fill(new)
    tab.enter_code(new, lambda: (tab.enter_code(user.email, lambda: tab.press("Continue")), tab.sees("Code 2 of 2")))
    tab.sees("Your email address was changed to {mail}.", mail=new)
    expect(tab.page.locator(".devices li")).to_have_count(1)
    tab.sees("Sign out all other devices")
    tab.expand("Access keys")
    tab.sees("nightly")


def test_account_email_change_export_close_and_reopen(visit, user):
    link = user.link(user.upload("a.txt", b"mine").file_id, password="a secret")
    taken, new = new_user(user.cluster).email, f"new-{user.email}"
    tab = visit(user, "/account")
    tab.press("Change")
    tab.field("New email address").fill(taken)
    tab.enter_code(taken, lambda: (tab.enter_code(user.email, lambda: tab.press("Continue")), tab.sees("Code 2 of 2")))
    tab.sees("already exists")
    tab.field("New email address").fill(new)
    tab.enter_code(new, lambda: tab.press("Continue"))
    tab.expand("History")
    tab.sees(f"Email address changed from {user.email} to {new}")
    tab.expand("Export or close account")
    with zipfile.ZipFile(tab.download(lambda: tab.press("Download all files"))[1]) as archive:
        assert [archive.read(name) for name in archive.namelist() if name.endswith("a.txt")] == [b"mine"]

    tab.press("Close account")
    tab.enter_code(new, lambda: tab.press("Continue anyway"))
    tab.sees("Your files will be deleted on")
    name, path = tab.download(lambda: tab.press("Export account data"))
    (listed,) = json.loads(path.read_bytes())["links"]
    assert (name, listed["id"], listed["has_password"]) == ("account.json", link.link_id, True)
    assert link.url.rpartition("/")[2].encode() not in path.read_bytes()
    tab.page.locator(".note button").click()
    tab.expand("History")
    tab.sees("Account reopened")


def test_sign_in_page_explains_that_codes_for_new_accounts_are_paused(visit, make_cluster, tmp_path):
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as server:
        settings = {**IDLE, **server.variables(), "limits_code_reserve_percent": 100}
        cluster = make_cluster(nodes=0, web_port=free_port(), **settings)
        for number in range(FIRST_EMAILS_PER_NETWORK):  # each network still gets this many emails
            cluster.auth.SendOTP(pb.SendOTPRequest(email=f"early{number}@example.org"))
        cluster.wait(lambda: len(server.received) == FIRST_EMAILS_PER_NETWORK)
        tab = visit(cluster, "/", "phone", "fr")
        tab.page.locator("input[type=email]").fill("new@example.org")
        tab.keys("Enter")
        tab.sees(
            "If there's an account for {mail}, we've sent a code to that address. We've paused sending codes for new "
            "accounts for a few hours.",
            mail="new@example.org",
        )
        assert len(server.received) == FIRST_EMAILS_PER_NETWORK


def test_french_history_describes_saves_and_odd_names(visit, user):
    old, dav = user.mkdir("old"), DavClient(user)
    dav("PUT", "/lettre.odt", 201, b"one")
    dav("PUT", "/.~lock.lettre.odt#", 201, b"mine")
    dav("MOVE", "/lettre.odt", 201, to="/lettre.odt~")
    dav("DELETE", "/lettre.odt~", 204)
    dav("PUT", "/lettre.odt", 201, b"two")
    dav("DELETE", "/.~lock.lettre.odt#", 204)
    user.move(user.upload("what was moved to Douala {path}.txt", b"x", folder=old).file_id)
    tab = visit(user, "/account", "phone", "fr")
    tab.expand("History")
    tab.press("Show more")
    expect(tab.page.locator(".history dd")).to_contain_text(
        [
            "Élément /old/what was moved to Douala {path}.txt déplacé vers /what was moved to Douala {path}.txt",
            "Fichier temporaire /.~lock.lettre.odt# supprimé",
            "Fichier /lettre.odt réenregistré",
            "Dossier /old créé",
            "Connexion avec un code",
        ]
    )


def test_history_is_translated_and_names_other_users(visit, user):
    friend, folder = new_user(user.cluster), user.mkdir("Été")
    share = user.share(folder, friend.email, "write")
    file = friend.upload("<b>.txt", b"x", folder=folder).file_id
    user.end_link(user.link(file).link_id)
    user.move(file)
    user.delete(file)
    user.unshare(share)
    tab = visit(user, "/account", "phone", "fr")
    tab.expand("History")
    tab.press("Show more")
    expect(tab.page.locator(".history dd")).to_contain_text(
        [
            f"Fin du partage de /Été avec {friend.email}",
            "Élément /<b>.txt mis à la corbeille",
            "Élément /Été/<b>.txt déplacé vers /<b>.txt",
            "Lien vers /Été/<b>.txt désactivé",
            "Lien vers /Été/<b>.txt créé",
            f"Fichier /Été/<b>.txt téléversépar {friend.email}",
            f"Élément /Été partagé avec {friend.email}",
            "Dossier /Été créé",
            "Connexion avec un code",
            "Compte créé",
        ]
    )
    tab.assert_accessible()


def test_sign_in_page_shows_site_branding_and_requires_invitation(visit, make_cluster):
    with SandboxServer() as campay:
        cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE, **campay.variables())
        logo, terms = ROOT / "cloudgrpc" / "web" / "static" / "mark-maskable.png", "https://example.org/terms"
        admin(cluster, "site", "set", "--name", "Ndi & Fils", "--logo", logo, "--terms-url", terms, "--yes")
        admin(cluster, "site", "set", "--join", "invitation", "--text", "<i>Members</i> only.\nAsk us.", "--yes")
        tab = visit(cluster, "/", "phone")
        tab.page.get_by_text("Prices for extra storage").tap()
        for text in ("Ndi & Fils", "<i>Members</i> only.", "need an invitation", "2,500"):
            tab.sees(text)
        expect(tab.page.get_by_role("link", name="Terms")).to_have_attribute("href", terms)
        tab.field("Email address").fill("guest@example.org")
        tab.enter_code("guest@example.org", lambda: tab.press("Send me a code"))
        tab.sees("doesn't have access to this site")
        admin(cluster, "invite", "add", "guest@example.org", "--yes")
        tab.press("Change")
        tab.enrol("guest@example.org")
        assert tab.page.title().endswith("Ndi & Fils")
        expect(tab.page.locator(".top .brand img")).to_have_js_property("naturalWidth", 512)
