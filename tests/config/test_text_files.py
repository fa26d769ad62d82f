"""Tests that settings, secrets and scripts are read the same way, whatever encoding and line endings an editor used."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.config import load
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.text import text_files
from cloudgrpc.trust.secrets import ensure_cluster_secret

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

UNICODE_FORMATS = [("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-16-be", "\n"), ("utf-32", "\n"), ("utf-8", "\r")]


@pytest.mark.parametrize(("encoding", "newline"), [*UNICODE_FORMATS, ("cp1252", "\r\n")])
def test_settings_and_secrets_are_read_in_supported_encodings(tmp_path: Path, encoding: str, newline: str) -> None:
    for name, text in {
        "config.toml": f'[mail]\nsender_name = "Société"\n[cluster]\nsecret_file = "{tmp_path}/secret"\n',
        ".env": "DB_PASSWORD=été€\nDB_USER=u\n",
        "secret": "s" * 20 + "\n",
    }.items():
        (tmp_path / name).write_text(text, encoding, newline=newline)
        (tmp_path / name).chmod(0o600)
    config = load(environment={}, folder=tmp_path)
    assert (config.mail.sender_name, config.database.password, config.database.user) == ("Société", "été€", "u")
    assert ensure_cluster_secret(config).accepted == ("s" * 20,)


@pytest.mark.parametrize(("value", "encoding"), [("пароль", "cp1251"), ("été", "cp850"), ("a", "utf-16-le")])
def test_unsupported_encoding_is_rejected_with_line_number(tmp_path: Path, value: str, encoding: str) -> None:
    (tmp_path / ".env").write_bytes(b"DB_USER=u\n" + f"DB_PASSWORD={value}".encode(encoding))
    with pytest.raises(SettingsWrong, match=r"\.env: line 2 isn't valid UTF-8; save"):
        load(environment={}, folder=tmp_path)


@pytest.mark.parametrize("name", ["1\u00a0Go", "\U0001f468\u200d\U0001f467", "\U0001fae9"])
def test_tier_name_can_contain_any_emoji_or_space(tmp_path: Path, name: str) -> None:
    tier = f'[[payments.tiers]]\ntier_id = "a"\nname = "{name}"\nstorage_mb = 1\nprice_xaf = 1'
    (tmp_path / "config.toml").write_text(tier, "utf-8")
    assert load(environment={}, folder=tmp_path).payments.tiers[0].name == name


@pytest.mark.parametrize(("encoding", "newline"), UNICODE_FORMATS)
def test_script_lines_are_read_in_any_unicode_encoding(tmp_path: Path, encoding: str, newline: str) -> None:
    (tmp_path / "script").write_text("mkdir été\nls\n", encoding, newline=newline)
    with (tmp_path / "script").open(encoding="utf-8", newline="\n") as stream:
        assert list(text_files.configure_stream(stream)) == ["mkdir été\n", "ls\n"]


def test_digest_key_keeps_bom_so_sessions_stay_valid(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("k" * 20, "utf-8-sig")
    config = load(environment={"CLOUDGRPC_GATEWAY_DIGEST_KEY_FILE": str(tmp_path / "key")}, folder=tmp_path)
    assert config.gateway.digest_key == text_files.BOM + "k" * 20


@pytest.mark.parametrize(("value", "name"), [('\u00a0"a"', "no-break space"), ("\u201ca\u201d", "left double quot")])
def test_syntax_error_names_pasted_unicode_character(tmp_path: Path, value: str, name: str) -> None:
    (tmp_path / "config.toml").write_text(f"[mail]\nhost ={value}\n", "utf-8")
    with pytest.raises(SettingsWrong, match=f"line 2.*unexpected {name}"):
        load(environment={}, folder=tmp_path)
