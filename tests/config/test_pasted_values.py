"""Test URLs and other pasted settings from each source, and how rejected values are shown."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.errors import SettingsWrong, UsageWrong
from cloudgrpc.host.serve.options import parse_url
from cloudgrpc.host.setup.settings_file import SettingsFile

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

PASTED = {
    ("web", "public_url"): "https://drive.example.org",
    ("web", "security_contact"): "https://example.org/security",
    ("oidc", "issuer"): "https://ID.example.org:443/o/Drive/",
    ("oidc", "client_id"): "drive",
    ("oidc", "client_secret"): "two words",
    ("sms", "url"): "https://sms.example.org/?to={phone}",
    ("sms", "token_url"): "https://sms.example.org/token",
    ("alerts", "webhook_url"): "https://example.org/hook",
    ("alerts", "ping_url"): "https://example.org/ping",
    ("campay", "base_url"): "https://example.org/api",
    ("store", "endpoint"): "https://s3.example.org",
    ("site", "terms_url"): "https://example.org/terms",
}


def load_from(source: str, values: dict[config.Key, object], folder: Path) -> config.Config:
    if source == "flag":
        return config.load(None, {}, values, folder)
    if source == "variable":
        variables = {f"CLOUDGRPC_{section}_{key}".upper(): str(value) for (section, key), value in values.items()}
        return config.load(None, variables, None, folder)
    lines = [f"{section}.{key} = {json.dumps(value)}" for (section, key), value in values.items()]
    (folder / "config.toml").write_text("\n".join(lines))
    return config.load(None, {}, None, folder)


def get_error(key: config.Key, value: object, folder: Path) -> str:
    with pytest.raises(SettingsWrong) as raised:
        load_from("file", {key: value}, folder)
    return str(raised.value)


@pytest.mark.parametrize("source", ["flag", "variable", "file"])
@pytest.mark.parametrize("blank", [" ", "\r\n", "\t\u00a0\u200b"])
def test_whitespace_is_trimmed_and_spelling_is_kept(source: str, blank: str, tmp_path: Path) -> None:
    loaded = load_from(source, {key: f"{blank}{value}{blank}" for key, value in PASTED.items()}, tmp_path)
    assert {(section, key): getattr(getattr(loaded, section), key) for section, key in PASTED} == PASTED


def test_every_url_setting_is_covered() -> None:
    keys = {(name, key) for name, section in config.sections().items() for key in section.__struct_fields__}
    assert {key for key in keys if key[1].endswith("url")} <= PASTED.keys()


@pytest.mark.parametrize(
    "value", [[" https://a.org ", "HTTP://nas.local\n"], '[" https://a.org ", "HTTP://nas.local"]']
)
def test_other_urls_are_trimmed(value: object, tmp_path: Path) -> None:
    loaded = load_from("file", {("web", "other_urls"): value}, tmp_path)
    assert loaded.web.other_urls == ("https://a.org", "http://nas.local")


@pytest.mark.parametrize(
    "url",
    [
        "https://Drive.Example.org:443/",
        "https://drive.example.org.",
        "https://drive.example.org:",
        "http://drive.example.org",
        "http://my_nas:8080",
        "http://[fd00::1]:8080",
        "https://données.example",
    ],
)
def test_public_url_keeps_its_spelling(url: str, tmp_path: Path) -> None:
    assert load_from("file", {("web", "public_url"): url}, tmp_path).web.public_url == url


def test_serve_flag_and_setting_accept_the_same_pasted_url(tmp_path: Path) -> None:
    typed = " HTTPS://drive.example.org// "
    assert parse_url(typed) == "https://drive.example.org"
    assert load_from("file", {("web", "public_url"): typed}, tmp_path).web.public_url == "https://drive.example.org/"


@pytest.mark.parametrize(
    "url", ["a.org", "https://a b.org", "https://a.org:http", "https://a.org:70000", "https://a.org/b"]
)
def test_serve_flag_and_setting_reject_and_quote_the_same_urls(url: str, tmp_path: Path) -> None:
    with pytest.raises(UsageWrong) as raised:
        parse_url(url)
    assert f'(got "{url}")' in str(raised.value)
    assert f'(got "{url}")' in get_error(("web", "public_url"), url, tmp_path)


@pytest.mark.parametrize("source", ["variable", "file"])
@pytest.mark.parametrize(
    ("text", "proxies"),
    [
        ("", ()),
        ("10.0.0.1", ("10.0.0.1",)),
        (" 10.0.0.0/8 , ::1,", ("10.0.0.0/8", "::1")),
        ('["10.0.0.1 ", "::1"]', ("10.0.0.1", "::1")),
    ],
)
def test_trusted_proxies_are_one_address_or_a_list(
    source: str, text: str, proxies: tuple[str, ...], tmp_path: Path
) -> None:
    assert load_from(source, {("gateway", "trusted_proxies"): text}, tmp_path).gateway.trusted_proxies == proxies


def test_set_flag_saves_values_that_earlier_releases_can_load() -> None:
    settings = SettingsFile("[web]\n")
    settings.put_assignments(["gateway.trusted_proxies=10.0.0.1, ::1", "web.public_url= https://a.org \n"])
    assert 'trusted_proxies = ["10.0.0.1", "::1"]' in settings.text
    assert 'public_url = "https://a.org"' in settings.text


@pytest.mark.parametrize(
    ("key", "value", "shown"),
    [
        (("gateway", "port"), 0, '"0"'),
        (("gateway", "trusted_proxies"), "10.0.0.1, caddy", '["10.0.0.1", "caddy"]'),
        (("site", "country"), "Kenya", '"Kenya"'),
        (("node", "zone"), "a\u00a0{b}\x1b", r'"a\u00a0{b}\u001b"'),
    ],
)
def test_rejected_value_is_quoted(key: config.Key, value: object, shown: str, tmp_path: Path) -> None:
    assert f"(got {shown})" in get_error(key, value, tmp_path)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *((key, [["hunter2"]]) for key in sorted(config.REDACTED_KEYS)),
        (("alerts", "webhook_url"), "ntfy.sh/hunter2"),
        (("cluster", "old_secrets"), "hunter2"),
        (("encryption", "old_master_keys"), "hunter2"),
        (("admin", "key"), "hunter2"),
        (("campay", "base_url"), "https://anna:hunter2@example.org"),
        (("web", "public_url"), "https://example.org/?token=hunter2"),
        (("database", "host"), "anna:hunter2@db"),
    ],
)
def test_rejected_secret_is_not_shown(key: config.Key, value: object, tmp_path: Path) -> None:
    assert "hunter2" not in get_error(key, value, tmp_path)
