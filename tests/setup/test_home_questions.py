"""Test the questions that `setup` asks about selling storage, and about the address of a server with no public
domain.
"""

from __future__ import annotations

from argparse import Namespace

import pytest

from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import address, shop_setup
from cloudgrpc.host.setup.address import AddressQuestions, ServerAccessMode
from cloudgrpc.host.setup.answers import SetupAnswers
from cloudgrpc.host.setup.settings_file import SettingsFile
from support.processes.program import free_port

pytestmark = pytest.mark.quick

FLAGS = dict.fromkeys(("sells", "campay_user", "photo_prices", "domain", "tunnel", "address_for_boxes", "recover"))


def make_answers(**flags):
    return SetupAnswers(Namespace(**(FLAGS | flags)), is_asking=False)


def run_selling_questions(text, **flags):
    settings = SettingsFile(text)
    shop_setup.ask(make_answers(**flags), settings, is_new=not text)
    return settings


def test_scripted_setup_only_sells_if_asked_to():
    assert not run_selling_questions("").load().site.sells
    assert run_selling_questions("", sells="yes").load().site.sells
    assert run_selling_questions("", campay_user="app").load().site.sells


def test_scripted_setup_keeps_existing_or_recovered_server_selling():
    assert run_selling_questions("[site]\n").changes() == []
    assert run_selling_questions("", recover="kit").changes() == []


def test_non_selling_server_is_invitation_only_and_can_start_selling():
    family = run_selling_questions("", sells="no")
    config = family.load()
    assert (config.site.sells, config.site.join, config.drive.shared_space) == (False, "invitation", True)
    assert config.drive.new_account_mb == 0
    assert run_selling_questions(family.text).changes() == []

    config = run_selling_questions(family.text, sells="oui").load()
    assert (config.site.sells, config.drive.new_account_mb, config.drive.overcommit) == (True, 1024, 4)
    assert not config.drive.shared_space


FAMILY_SETTINGS = "[cluster]\naccepted_copies = 2\n[drive]\novercommit = 1000\nnew_account_mb = 500000\n"


def test_family_quotas_are_reset_even_if_selling_was_enabled_by_hand():
    drive = run_selling_questions(f"[site]\nsells = true\n{FAMILY_SETTINGS}", sells="yes").load().drive
    assert (drive.new_account_mb, drive.overcommit) == (1024, 4)


@pytest.mark.parametrize(("typed", "wanted"), [("new_account_mb=2000", (2000, 4)), ("overcommit=2", (1024, 2))])
def test_explicit_setting_is_kept_when_enabling_selling(typed, wanted):
    settings = SettingsFile(f"[site]\nsells = false\n{FAMILY_SETTINGS}")
    settings.put_assignments([f"drive.{typed}"])
    shop_setup.ask(make_answers(sells="yes"), settings, is_new=False)
    drive = settings.load().drive
    assert (drive.new_account_mb, drive.overcommit) == wanted


@pytest.mark.parametrize("size_mb", [0, 600_000])
def test_older_settings_switch_to_shared_space_only_when_quota_is_changed(size_mb):
    settings = SettingsFile(f"[site]\nsells = false\n{FAMILY_SETTINGS}")
    assert run_selling_questions(settings.text).changes() == []
    settings.put_assignments([f"drive.new_account_mb={size_mb}"])
    shop_setup.ask(make_answers(), settings, is_new=False)
    assert settings.load().drive.shared_space


def test_server_that_always_sold_keeps_its_large_overcommit():
    assert run_selling_questions("[drive]\novercommit = 1000\n", sells="yes").changes() == []


def test_disabling_selling_keeps_sign_up_and_quota_settings():
    assert run_selling_questions("[site]\n", sells="no").changes() == ["[site] sells = false"]


@pytest.mark.parametrize("flags", [{"sells": "perhaps"}, {"sells": "no", "campay_user": "app"}])
def test_invalid_or_conflicting_sells_flag_is_rejected(flags):
    with pytest.raises(SetupFailed, match="--sells"):
        run_selling_questions("", **flags)


@pytest.mark.parametrize(
    ("typed", "url"),
    [
        ("192.168.1.20", "http://192.168.1.20"),
        ("http://10.0.0.5:80/", "http://10.0.0.5"),
        ("100.101.1.2:8000", "http://100.101.1.2:8000"),
        ("nas.local", "http://nas.local"),
        ("http://nas", "http://nas"),
        *((other, "") for other in ("nas", "drive.example.org", "8.8.8.8", "127.0.0.1", "192.168.1", "a.lan:99999")),
    ],
)
def test_plain_http_is_used_only_for_private_network_addresses(typed, url):
    assert address.parse_home_url(typed) == url


@pytest.mark.parametrize("typed", ["http://drive.example.org", "http://8.8.8.8"])
def test_plain_http_on_public_address_is_rejected(typed):
    with pytest.raises(SetupFailed, match="isn't on a home network"):
        address.parse_home_url(typed)


def run_address_questions(text, **flags):
    settings = SettingsFile(text)
    AddressQuestions(make_answers(**flags), settings, settings.load(), may_follow=False).ask()
    return settings


def test_remote_nodes_use_web_address_until_admin_sets_a_separate_one():
    port = free_port()
    settings = run_address_questions(
        f"[site]\nsells = false\n[gateway]\nport = {free_port() + 1}\n", domain=f"nas.local:{port}"
    )
    settings = run_address_questions(settings.text, domain=f"box.local:{port}")
    assert settings.load().cluster.gateway_host == "box.local"

    settings = run_address_questions(settings.text, address_for_boxes="ndi.example.org")
    settings = run_address_questions(settings.text, domain="https://drive.example.net", tunnel="yes")
    config = settings.load()
    assert (address.get_reach(config), config.cluster.gateway_host) == (ServerAccessMode.TUNNEL, "ndi.example.org")
    assert (config.web.other_urls, address.plain_port(config)) == ((f"http://box.local:{port}",), port)
    assert run_address_questions(settings.text).changes() == []


@pytest.mark.parametrize(
    ("sells", "earlier", "domain"),
    [("true", "", "drive.lan"), ("true", "https://drive.lan:8443", None), ("false", "https://drive.lan", None)],
)
def test_private_hostname_keeps_https_if_server_sells_or_already_uses_https(sells, earlier, domain):
    web = f'public_url = "{earlier}"\nother_urls = ["http://nas.local:{free_port()}"]'
    text = f"[site]\nsells = {sells}\n[gateway]\nport = {free_port() + 1}\n[web]\n{web}\n"
    settings = SettingsFile(text)
    AddressQuestions(make_answers(domain=domain, tunnel="yes"), settings, settings.load([]), may_follow=False).ask()
    assert settings.load().web.public_url == "https://drive.lan"


def test_tunnel_without_public_domain_is_rejected():
    with pytest.raises(SetupFailed, match="--tunnel requires --domain"):
        run_address_questions("[site]\nsells = false\n", domain="nas.local", tunnel="yes")


def test_home_network_address_is_rejected_for_selling_server():
    with pytest.raises(SetupFailed, match="requires a public domain"):
        run_address_questions("", domain="192.168.1.20")
