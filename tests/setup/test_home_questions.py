"""Test the questions that `setup` asks about selling storage, and about the address of a server with no public
domain.
"""

from __future__ import annotations

from argparse import Namespace

import pytest

from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import address, selling
from cloudgrpc.setup.address import AddressQuestions, Reach
from cloudgrpc.setup.answers import Answers
from cloudgrpc.setup.settings_file import SettingsFile
from support.program import free_port

pytestmark = pytest.mark.quick

FLAGS = dict.fromkeys(("sells", "campay_user", "photo_prices", "domain", "tunnel", "address_for_boxes"))


def answers(**flags):
    return Answers(Namespace(**(FLAGS | flags)), is_asking=False)


def after_selling(text, **flags):
    settings = SettingsFile(text)
    selling.ask(answers(**flags), settings, is_new=not text)
    return settings


def test_a_script_without_the_flag_gets_a_drive_that_sells_as_before():
    assert after_selling("").changes() == []


def test_a_drive_that_sells_nothing_is_by_invitation_and_can_begin_to_sell():
    family = after_selling("", sells="no")
    config = family.load()
    assert (config.site.sells, config.site.join, config.drive.shared_space) == (False, "invitation", True)
    assert config.drive.new_account_mb == 0
    assert after_selling(family.text).changes() == []

    config = after_selling(family.text, sells="oui").load()
    assert (config.site.sells, config.drive.new_account_mb, config.drive.overcommit) == (True, 1024, 4)
    assert not config.drive.shared_space


FAMILY = "[cluster]\naccepted_copies = 2\n[drive]\novercommit = 1000\nnew_account_mb = 500000\n"


def test_the_family_quotas_end_also_if_the_file_was_edited_to_sell():
    drive = after_selling(f"[site]\nsells = true\n{FAMILY}", sells="yes").load().drive
    assert (drive.new_account_mb, drive.overcommit) == (1024, 4)


@pytest.mark.parametrize(("typed", "wanted"), [("new_account_mb=2000", (2000, 4)), ("overcommit=2", (1024, 2))])
def test_a_value_that_is_set_while_beginning_to_sell_stays(typed, wanted):
    settings = SettingsFile(f"[site]\nsells = false\n{FAMILY}")
    settings.put_typed([f"drive.{typed}"])
    selling.ask(answers(sells="yes"), settings, is_new=False)
    drive = settings.load().drive
    assert (drive.new_account_mb, drive.overcommit) == wanted


@pytest.mark.parametrize("size_mb", [0, 600_000])
def test_the_settings_of_an_earlier_release_get_the_named_mode_only_with_a_new_quota(size_mb):
    settings = SettingsFile(f"[site]\nsells = false\n{FAMILY}")
    assert after_selling(settings.text).changes() == []
    settings.put_typed([f"drive.new_account_mb={size_mb}"])
    selling.ask(answers(), settings, is_new=False)
    assert settings.load().drive.shared_space


def test_a_drive_that_has_always_sold_keeps_its_large_overcommit():
    assert after_selling("[drive]\novercommit = 1000\n", sells="yes").changes() == []


def test_a_drive_that_stops_selling_keeps_its_rules_for_joining_and_quotas():
    assert after_selling("[site]\n", sells="no").changes() == ["[site] sells = false"]


@pytest.mark.parametrize("flags", [{"sells": "perhaps"}, {"sells": "no", "campay_user": "app"}])
def test_an_unclear_answer_about_selling_is_refused(flags):
    with pytest.raises(SetupFailed, match="--sells"):
        after_selling("", **flags)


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
def test_only_an_address_of_a_private_network_gets_plain_http(typed, url):
    assert address.home_url(typed) == url


@pytest.mark.parametrize("typed", ["http://drive.example.org", "http://8.8.8.8"])
def test_plain_http_on_the_internet_is_refused(typed):
    with pytest.raises(SetupFailed, match="isn't on a home network"):
        address.home_url(typed)


def after_address(text, **flags):
    settings = SettingsFile(text)
    AddressQuestions(answers(**flags), settings, settings.load(), may_follow=False).ask()
    return settings


def test_boxes_follow_the_pages_address_until_the_operator_gives_them_their_own():
    port = free_port()
    settings = after_address(
        f"[site]\nsells = false\n[gateway]\nport = {free_port() + 1}\n", domain=f"nas.local:{port}"
    )
    settings = after_address(settings.text, domain=f"box.local:{port}")
    assert settings.load().cluster.gateway_host == "box.local"

    settings = after_address(settings.text, address_for_boxes="ndi.example.org")
    settings = after_address(settings.text, domain="https://drive.example.net", tunnel="yes")
    config = settings.load()
    assert (address.reach_of(config), config.cluster.gateway_host) == (Reach.TUNNEL, "ndi.example.org")
    assert (config.web.other_urls, address.plain_port(config)) == ((f"http://box.local:{port}",), port)
    assert after_address(settings.text).changes() == []


@pytest.mark.parametrize(
    ("sells", "earlier", "domain"),
    [("true", "", "drive.lan"), ("true", "https://drive.lan:8443", None), ("false", "https://drive.lan", None)],
)
def test_a_private_name_keeps_https_on_a_drive_that_sells_or_has_it_already(sells, earlier, domain):
    web = f'public_url = "{earlier}"\nother_urls = ["http://nas.local:{free_port()}"]'
    text = f"[site]\nsells = {sells}\n[gateway]\nport = {free_port() + 1}\n[web]\n{web}\n"
    settings = SettingsFile(text)
    AddressQuestions(answers(domain=domain, tunnel="yes"), settings, settings.load([]), may_follow=False).ask()
    assert settings.load().web.public_url == "https://drive.lan"


def test_a_tunnel_without_its_name_is_refused():
    with pytest.raises(SetupFailed, match="--tunnel requires --domain"):
        after_address("[site]\nsells = false\n", domain="nas.local", tunnel="yes")


def test_a_drive_that_sells_is_refused_the_home_network():
    with pytest.raises(SetupFailed, match="requires a public domain"):
        after_address("", domain="192.168.1.20")
