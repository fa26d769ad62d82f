"""Test that a folder with one translated message is enough to add a language for links, accounts and the
admin's texts.
"""

from __future__ import annotations

import shutil

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_args, admin_key
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clusters.settings import IDLE
from support.processes.program import ROOT, free_port


@pytest.fixture(scope="module")
def drive(make_shared_cluster, tmp_path_factory):
    copy = tmp_path_factory.mktemp("checkout")
    shutil.copytree(ROOT / "cloudgrpc", copy / "cloudgrpc")
    folder = copy / "cloudgrpc" / "base" / "languages" / "pt_BR"
    folder.mkdir(exist_ok=True)
    (folder / "customers.po").write_text('msgid "This folder is empty"\nmsgstr "<b>Pasta vazia"\n')
    cluster = make_shared_cluster(nodes=1, capacity_gb=100, start=False, as_deployed=True, web_port=free_port(), **IDLE)
    cluster.checkout = copy
    return cluster.start()


def change_site(drive, *words):
    result = drive.run(*admin_args(drive, "site", *words, "--yes"))
    assert result.returncode == 0, result.stderr


def get_terms(drive, language):
    return drive.auth.GetTerms(pb.GetTermsRequest(language=language))


@pytest.mark.release
@pytest.mark.parametrize("accepted", ["pt-BR", "pt-PT, fr", "xx, fr;q=0.5, pt;q=0.9"])
def test_link_page_escapes_translation_and_falls_back_to_english(drive, accepted):
    owner = new_user(drive)
    link = owner.link(owner.mkdir("empty"))
    page = requests.get(link.url, headers={"Accept": "text/html", "Accept-Language": accepted}).text
    for part in ('<html lang="pt-BR"', "&lt;b&gt;Pasta vazia", "Report this link", "?lang=fr", "?lang=en"):
        assert part in page


def test_announcement_is_shown_in_account_language(drive):
    reader = new_user(drive)
    other = new_user(drive)
    drive.history.SetNoticeChoices(pb.SetNoticeChoicesRequest(session_token=reader.token, language="pt-BR"))
    change_site(drive, "announce", "--en", "Sunday", "--pt-BR", "Domingo")
    for user, text in ((reader, "Domingo"), (other, "Sunday")):
        assert drive.history.ListNotices(pb.ListNoticesRequest(session_token=user.token)).announcement == text


def test_announcement_in_unknown_language_is_rejected(drive):
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        drive.admin.Announce(pb.AnnounceRequest(admin_key=admin_key(drive), translations={"xx": "Sunday"}))


def test_terms_in_added_language_become_new_version_for_its_readers(drive):
    change_site(drive, "set", "--terms-fr", "Conditions")
    before = get_terms(drive, "pt-BR")
    change_site(drive, "set", "--terms-pt-BR", "Termos")
    after = get_terms(drive, "pt-BR")
    assert (before.text, after.text, after.french) == ("Conditions", "Termos", "Conditions")
    assert after.version != before.version


def test_setting_sign_in_text_in_one_language_keeps_the_others(drive):
    change_site(drive, "set", "--text", "Hello", "--text-fr", "Bonjour")
    change_site(drive, "set", "--text-pt-BR", "Bom dia")
    settings = drive.admin.GetSite(pb.GetSiteRequest(admin_key=admin_key(drive))).settings
    assert (settings.text, settings.text_translations) == ("Hello", {"fr": "Bonjour", "pt_BR": "Bom dia"})


@pytest.mark.parametrize("texts", [{"xx": "Hello"}, {"fr": "a" * 1001}], ids=["unknown language", "too long"])
def test_invalid_sign_in_text_is_rejected(drive, texts):
    settings = pb.SiteSettings(text_translations=texts)
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        drive.admin.SetSite(
            pb.SetSiteRequest(admin_key=admin_key(drive), settings=settings, change=["text_translations"])
        )
