"""Tests that a setting either has the value the user intended, or is rejected with an explanation."""

from __future__ import annotations

import io
import json
from typing import TYPE_CHECKING, get_type_hints

import msgspec
import pytest
from dotenv import dotenv_values

from cloudgrpc import cli
from cloudgrpc.config import Config, env_file, load, sections, validation_messages
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.host.setup.settings_file import SettingsFile

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick


def load_text(folder: Path, text: str, name: str = ".env") -> Config:
    (folder / name).write_text(text, "utf-8")
    return load(environment={"OUTER": "outer", "DB_USER": "drive"}, folder=folder)


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ('CLOUDGRPC_SITE_JOIN="closed', "unclosed quote"),
        ("DB_PASSWORD='hush'hush'", "unclosed quote"),
        ('OTHER="x\nCLOUDGRPC_SITE_JOIN=closed\nMORE="y"', "hides the settings"),
        ('DB_USER="x\nDB_PASSWORD=hush"', "hides the settings"),
        ("CLOUDGRPC_SITE_JOIN closed", "CLOUDGRPC_SITE_JOIN=VALUE"),
        ("CLOUDGRPC_SITE_JOIN:closed", "CLOUDGRPC_SITE_JOIN=VALUE"),
        ("CLOUDGRPC_GATEWAY_BEHIND_PROXY", "CLOUDGRPC_GATEWAY_BEHIND_PROXY=VALUE"),
        ("set CLOUDGRPC_SITE_JOIN=closed", "CLOUDGRPC_SITE_JOIN=VALUE"),
        ("$env:CLOUDGRPC_SITE_JOIN=closed", "CLOUDGRPC_SITE_JOIN=VALUE"),
        ("cloudgrpc_site_join=closed", "CLOUDGRPC_SITE_JOIN=VALUE"),
        ("\u200bCLOUDGRPC_SITE_JOIN=closed", "CLOUDGRPC_SITE_JOIN=VALUE"),
        ("DB_PASSWORD=a${hush}b", "would be dropped"),
        ("DB_PASSWORD='a${HUSH}b'", "would be dropped"),
        ("DB_PASSWORD=a #hush", "cut off at #"),
        ("CLOUDGRPC_SITE_NAME=Drive #1", "cut off at #"),
        ('DB_PASSWORD="hush\\now"', "backslash"),
        ('CLOUDGRPC_DATA_FOLDER="C:\\temp"', "backslash"),
    ],
)
def test_env_line_that_would_be_skipped_or_truncated_is_rejected_with_line_number(
    tmp_path: Path, line: str, cause: str
) -> None:
    with pytest.raises(SettingsWrong, match=f".env: line 3: .*{cause}") as raised:
        load_text(tmp_path, f"# DB_HOST\n\n{line}\n")
    assert "hush" not in str(raised.value).lower()


@pytest.mark.parametrize(
    ("text", "password"),
    [
        ("INNER=in\nexport DB_PASSWORD='${INNER}-${OUTER}-${UNSET:-x}'", "in-outer-x"),
        ("DB_PASSWORD=${OPTIONAL}", ""),
        ("DB_PASSWORD=a#b$c\\n # a comment", "a#b$c\\n"),
        ('DB_PASSWORD="a #b\\\\n\\"" #comment', 'a #b\\n"'),
        ("DB_PASSWORD=2.000", "2.000"),
        ("DB_PASSWORD=new\n;DB_PASSWORD=old\n// DB_PASSWORD=older\nREM DB_PASSWORD=oldest", "new"),
        ("cloudgrpc_word=a\nDB_PASSWORD=${cloudgrpc_word}", "a"),
        ("CLOUDGRPC_DRIVE_NEW_ACCOUNT_MB=2048 #2 GB\nDB_HOST=db #2nd server\nDB_PASSWORD=a", "a"),
        ("DB_USER\nDB_PASSWORD=a", "a"),
        ("a line of another program\nMY_DB_HOST\nOTHER=${x} #1\nDB_PASSWORD=a", "a"),
    ],
)
def test_unambiguous_env_line_keeps_its_value(tmp_path: Path, text: str, password: str) -> None:
    assert load_text(tmp_path, text).database.password == password


@pytest.mark.parametrize("number", ["2.000", "1,5", "2 000", "1.000.000"])
@pytest.mark.parametrize("key", ["new_account_mb", "overcommit"])
def test_ambiguous_number_is_rejected_from_every_source(tmp_path: Path, key: str, number: str) -> None:
    settings = SettingsFile("[drive]\n")
    settings.put_assignments([f"drive.{key}={number}"])
    variable = f"CLOUDGRPC_DRIVE_{key.upper()}"
    with pytest.raises(SettingsWrong, match="2000 or"):
        load(environment={variable: number}, folder=tmp_path)
    for text in (settings.text, f"[drive]\n{key} = {number}"):
        with pytest.raises(SettingsWrong, match="2000 or"):
            load_text(tmp_path, text, "config.toml")


def test_ambiguous_node_capacity_is_rejected(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        cli.parse_arguments(["node", "node1", "9001", "2.000"])
    assert "use 2000 or 2" in capsys.readouterr().err


def test_version_json_reports_invalid_env_line_for_upgrades(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / ".env").write_text('CLOUDGRPC_SITE_JOIN="closed')
    monkeypatch.chdir(tmp_path)
    assert cli.run(["version", "--json"]) == 0
    assert ".env: line 1: CLOUDGRPC_SITE_JOIN" in json.loads(capsys.readouterr().out)["schema"]["fault"]


def test_soft_hyphen_is_removed_from_site_text(tmp_path: Path) -> None:
    assert load_text(tmp_path, '[site]\ntext = "Bien\u00advenue"', "config.toml").site.text == "Bienvenue"


def test_unambiguous_decimal_is_accepted(tmp_path: Path) -> None:
    assert load_text(tmp_path, "CLOUDGRPC_DRIVE_OVERCOMMIT=1.125").drive.overcommit == 1.125


@pytest.mark.parametrize("value", ["--host 0.0.0.0", "--zone 'a #1'", '"a" \\n ', ""])
def test_written_env_line_round_trips(value: str) -> None:
    assert dotenv_values(stream=io.StringIO(env_file.format_assignment("OPTIONS", value))) == {"OPTIONS": value}


def test_every_setting_with_pattern_has_description() -> None:
    for section in sections().values():
        for key, hint in get_type_hints(section, include_extras=True).items():
            message = validation_messages.explain(ValueError(), hint)
            assert "cloudgrpc config" not in message, key
            if getattr(msgspec.inspect.type_info(hint), "pattern", None):
                assert message.startswith("must be one of"), f"give the pattern of {key} a description"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ('[site]\njoin = "Closed"', 'must be one of "open", "invitation", "domain", "closed"'),
        ('[node]\nupkeep_hours = "night"', 'must be a range of hours, such as "22-6"'),
        ("[gateway]\nport = 0", "must be a whole number that is at least 1 and at most 65535"),
        ('[gateway]\nbehind_proxy = "oui"', "must be true or false"),
        ("[site]\ndomains = [1]", "entry 1 must be a quoted string"),
    ],
)
def test_invalid_value_error_says_what_setting_accepts(tmp_path: Path, text: str, words: str) -> None:
    with pytest.raises(SettingsWrong, match=words):
        load_text(tmp_path, text, "config.toml")
