"""Test how `setup` changes a config.toml and a Caddyfile."""

from __future__ import annotations

import subprocess

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cloudgrpc.errors import SettingsWrong
from cloudgrpc.host.setup.proxy import with_options
from cloudgrpc.host.setup.settings_file import SettingsFile
from support.processes.installed_programs import installed

pytestmark = pytest.mark.quick


@pytest.mark.lengthy
@given(st.text(min_size=1))
@example("\x1b\x7f\\e")
def test_password_round_trips_and_is_hidden_in_changes(password):
    settings = SettingsFile('[mail]\nuser = "a@example.org"  # mine\n\n[campay]\npassword = "other"\n')
    settings.put("mail", password=password)
    assert (settings.load().mail.password, settings.load().campay.password) == (password, "other")
    assert "# mine" in settings.text
    assert settings.changes() == ["[mail] password = (hidden)"]


def test_new_file_has_only_headings_and_chosen_values():
    settings = SettingsFile("")
    settings.put_assignments(["drive.trash_days=7", "site.name=2026", "site.text=Bonjour à tous"])
    lines = [line for line in settings.text.splitlines()[1:] if line and not line.startswith("[")]
    assert sorted(lines) == ['name = "2026"', 'text = "Bonjour à tous"', "trash_days = 7"]
    assert "\n[mail]\n" in settings.text
    assert (settings.load().site.name, settings.load().site.text) == ("2026", "Bonjour à tous")


@pytest.mark.parametrize(
    ("layout", "earlier"),
    [
        ("[alerts]\nemails = VALUE  # mine\n\n[site]\n", '["a@example.org"]'),
        ("[alerts]\nemails = VALUE\n# mine\n", '[\n  "a@example.org",\n]'),
        ("alerts.emails = VALUE\r\n", "[]"),
        ('[ "alerts" ]\n# emails = []\n  emails=VALUE', "[]"),
    ],
)
def test_setting_update_preserves_admin_formatting(layout, earlier):
    settings = SettingsFile(layout.replace("VALUE", earlier))
    settings.put("alerts", emails=["b@example.org"])
    assert settings.text == layout.replace("VALUE", '["b@example.org"]')


def test_tiers_can_be_overwritten():
    settings = SettingsFile("")
    for price_xaf in (500, 900):
        settings.put("payments", tiers=[{"tier_id": "one", "name": "One", "storage_mb": 5, "price_xaf": price_xaf}])
    assert [tier.price_xaf for tier in settings.load().payments.tiers] == [900]


@pytest.mark.parametrize(("text", "value"), [("[drive]\n", "null"), ("[drive]\n", "[null]"), ("drive = 5\n", "7")])
def test_unwritable_setting_is_rejected_without_changes(text, value):
    settings = SettingsFile(text)
    with pytest.raises(SettingsWrong, match="trash_days"):
        settings.put_assignments([f"drive.trash_days={value}"])
    assert settings.text == text


@pytest.mark.parametrize(
    ("start", "timeout_s"),
    [
        ("# Debian's {\n\n", 30),
        ("# mine\n\n{\n\temail a@example.org\n}\n", 30),
        ("{ # mine\n\tservers {\n\t\ttimeouts {\n\t\t\tread_header 7s\n\t\t}\n\t}\n}\n", 7),
    ],
)
def test_caddyfile_options_are_added_once_and_keep_admin_options(tmp_path, start, timeout_s):
    text = with_options(f"{start}:80 {{\n\trespond mine\n}}\n")
    assert with_options(text) == text
    (tmp_path / "Caddyfile").write_text(text)
    adapted = subprocess.check_output([installed("caddy"), "adapt"], cwd=tmp_path, text=True)
    assert f'"read_header_timeout":{timeout_s * 10**9}' in adapted
    assert '"request":{"filter":"delete"}' in adapted
    assert '"body":"mine"' in adapted
