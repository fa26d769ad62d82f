"""Test that clients ignore another project's settings, but not mistakes in their own."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.config import Config, scopes
from cloudgrpc.errors import SettingsWrong

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("config.toml", 'title = "Blog"\ndata = "x"\n[params]\nx = 1'),
        ("config.toml", '[database]\nport = "x"\npassword_file = "missing"\n[data]\npath = "x"'),
        ("config.toml", '[logging]\nlevel = "WARN"\nfile = "log"'),
        ("config.toml", "[server]\nport = {{ port }}"),
        (".env", "DB_PORT="),
        (".env", "GMAIL_USER=me@example.org\nADMIN_KEY=short"),
        (".env", 'DB_PASSWORD=a #b\nDB_HOST\nDB_USER="x'),
        (".env", "CLOUDGRPC_URL=https://example.org\nCLOUDGRPC_MAIL_PORT=x"),
    ],
)
def test_shell_ignores_settings_that_stop_a_server(tmp_path: Path, name: str, text: str) -> None:
    (tmp_path / name).write_text(text)
    assert config.load(environment={"DB_PORT": "tcp://db"}, folder=tmp_path, scope=scopes.SHELL) == Config()
    with pytest.raises(SettingsWrong):
        config.load(environment={}, folder=tmp_path)


@pytest.mark.parametrize(
    ("name", "text", "reason"),
    [
        ("config.toml", "[gateway]\nprot = 1", "prot"),
        ("config.toml", '[gateway]\nport = "x"', "port"),
        ("config.toml", "[gateway\nport = 1", "line 1"),
        ("config.toml", '[tls]\nkey_file = "k"', "set together"),
        (".env", "GRPC_SERVER_PORT=x", "GRPC_SERVER_PORT"),
        (".env", "CLOUDGRPC_GATWAY_HOST=x", "unknown setting"),
        (".env", "CLOUDGRPC_KEY=x", "export it"),
        (".env", "CLOUDGRPC_CONFIG=x", "export it"),
        (".env", 'DB_USER="x\nCLOUDGRPC_CA=ca.crt\nDB_NAME="y"', "unclosed quote"),
    ],
)
def test_shell_rejects_mistakes_in_its_own_settings(tmp_path: Path, name: str, text: str, reason: str) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(SettingsWrong, match=reason):
        config.load(environment={}, folder=tmp_path, scope=scopes.SHELL)


@pytest.mark.parametrize("text", ["[params]", '[mail]\nport = "x"', "[cluster]\nwrite_quorum = 3"])
def test_shell_rejects_any_mistake_in_a_named_file(tmp_path: Path, text: str) -> None:
    path = tmp_path / "config.toml"
    path.write_text(text)
    with pytest.raises(SettingsWrong) as raised:
        config.load(path, {"DB_PORT": ""}, folder=tmp_path, scope=scopes.SHELL)
    assert "DB_PORT" not in str(raised.value)


@pytest.mark.parametrize("is_named", [False, True])
def test_admin_accepts_server_settings_that_depend_on_ignored_ones(tmp_path: Path, is_named: bool) -> None:
    path = tmp_path / "config.toml"
    path.write_text(
        'gateway.processes = 2\nhttp.port = 9100\nmail.user = "me@example.org"\n'
        'data.folder = "drive"\ncluster.allow_plaintext = true\nlogging.level = "debug"'
    )
    (tmp_path / ".env").write_text("DB_HOST=db\nGMAIL_APP_PASSWORD=x\nADMIN_KEY=0123456789abcdef")
    loaded = config.load(path if is_named else None, {}, folder=tmp_path, scope=scopes.ADMIN)
    assert (loaded.data.folder, loaded.logging.level, loaded.admin.key) == ("drive", "debug", "0123456789abcdef")
    assert loaded.cluster.allow_plaintext
