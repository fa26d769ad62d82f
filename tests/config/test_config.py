"""Tests for settings: their sources, the order of precedence, and the error messages for invalid values."""

from __future__ import annotations

import json
import re
import tomllib
from pathlib import Path

import msgspec
import pytest

from cloudgrpc import cli, config
from cloudgrpc.config import SECRET_KEYS, Config, load
from cloudgrpc.errors import SettingsWrong

pytestmark = pytest.mark.quick

CONFIG_TOML = Path(__file__).resolve().parents[2] / "config.toml"
SECRET = "sixteen characters at least"


def load_errors(folder: Path, **arguments: object) -> list[str]:
    with pytest.raises(SettingsWrong) as raised:
        load(folder=folder, **{"environment": {}, **arguments})  # type: ignore[arg-type]
    return str(raised.value).splitlines()


def read_uncommented_config() -> str:
    """Return the content of config.toml with every key uncommented."""
    return re.sub(r"^# (?=\w+ = |    \{|\])", "", CONFIG_TOML.read_text(encoding="utf-8"), flags=re.MULTILINE)


def test_removed_setting_is_ignored_with_one_line_in_the_log(tmp_path: Path, monkeypatch, caplog) -> None:
    monkeypatch.setattr("cloudgrpc.config.loading.REMOVED_SETTINGS", {("drive", "gone")})
    (tmp_path / "config.toml").write_text("[drive]\ngone = 1\n")
    (tmp_path / ".env").write_text("CLOUDGRPC_DRIVE_GONE=2\n")
    for _ in range(2):
        assert load(environment={}, folder=tmp_path) == Config()
    assert [message.partition(" is ignored")[0] for message in caplog.messages] == [
        f"{tmp_path / 'config.toml'}: [drive] gone",
        ".env: CLOUDGRPC_DRIVE_GONE",
    ]


def test_sample_config_lists_every_key_with_its_default() -> None:
    assert tomllib.loads(read_uncommented_config()) == msgspec.json.decode(msgspec.json.encode(Config()))


def test_unedited_sample_config_gives_defaults(tmp_path: Path) -> None:
    assert load(CONFIG_TOML, environment={}, folder=tmp_path) == Config()


def test_sample_config_documents_every_key() -> None:
    for paragraph in CONFIG_TOML.read_text(encoding="utf-8").split("\n\n")[1:]:
        explanation, *settings = re.split(r"\n(?=# \w+ = )", paragraph.rstrip())
        assert len(settings) == 1, paragraph
        assert re.search(r"^# [A-Z].*", explanation, flags=re.MULTILINE), paragraph
        assert explanation.endswith("."), paragraph


def test_sample_config_mentions_every_secret_file_setting() -> None:
    for _, key in SECRET_KEYS:
        assert f'{key}_file = "PATH"' in CONFIG_TOML.read_text(encoding="utf-8")


def test_config_command_prints_sample_config(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["config"]) == 0
    assert capsys.readouterr().out == CONFIG_TOML.read_text(encoding="utf-8")


def test_defaults_apply_when_nothing_is_configured(tmp_path: Path) -> None:
    assert load(environment={}, folder=tmp_path) == Config()


def test_data_folder_defaults_to_subfolder_of_working_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert load(environment={}).data_folder == tmp_path / "cloudgrpc-data"


def test_precedence_is_flags_then_environment_then_env_file_then_config_file(tmp_path: Path) -> None:
    (tmp_path / "config.toml").write_text("[gateway]\nport = 1001\n")
    port = {("gateway", "port"): 1004}
    assert load(environment={}, folder=tmp_path).gateway.port == 1001
    (tmp_path / ".env").write_text("CLOUDGRPC_GATEWAY_PORT=1002\n")
    assert load(environment={}, folder=tmp_path).gateway.port == 1002
    environment = {"CLOUDGRPC_GATEWAY_PORT": "1003"}
    assert load(environment=environment, folder=tmp_path).gateway.port == 1003
    assert load(environment=environment, flags=port, folder=tmp_path).gateway.port == 1004


def test_legacy_environment_variable_names_still_work(tmp_path: Path) -> None:
    legacy_variables = {
        "DB_HOST": "db.example.org",
        "DB_PORT": "5433",
        "DB_NAME": "drive",
        "DB_USER": "someone",
        "DB_PASSWORD": "a password",
        "GRPC_SERVER_HOST": "127.0.0.2",
        "GRPC_SERVER_PORT": "50099",
    }
    settings = load(environment=legacy_variables, folder=tmp_path)
    assert settings.database == config.Database("db.example.org", 5433, "drive", "someone", "a password")
    assert settings.gateway_address == "127.0.0.2:50099"


@pytest.mark.parametrize(
    ("section", "key"),
    [(section, key) for section, kind in config.sections().items() for key in kind.__struct_fields__],
)
def test_every_setting_has_an_environment_variable(tmp_path: Path, section: str, key: str) -> None:
    default = getattr(getattr(Config(), section), key)
    is_json = isinstance(default, (bool, tuple))
    value = msgspec.json.encode(default).decode() if is_json else str(default)
    environment = {f"CLOUDGRPC_{section}_{key}".upper(): value}
    assert load(environment=environment, folder=tmp_path) == Config()


@pytest.mark.parametrize(
    ("tier", "words"),
    [
        ({"storage_mb": 0}, "at least 1"),
        ({"storage_mb": -1}, "at least 1"),
        ({"storage_mb": 1 << 62}, "at most 1000000000"),
        ({"storage_mb": 1.5}, "whole number"),
        ({"price_xaf": 0}, "at least 1"),
        ({"price_xaf": 99.5}, "whole number"),
        ({"price_xaf": 1 << 40}, "at most 100000000"),
        ({"tier_id": "Big One"}, "entry 1: tier_id must be 1 to 32 lowercase letters"),
        ({"name": "\x1b[2J"}, "printable"),
        ({"tier_id": "second"}, "must each have a unique tier_id"),
    ],
)
def test_invalid_tier_is_rejected(tmp_path: Path, tier: dict[str, object], words: str) -> None:
    good = {"tier_id": "first", "name": "First", "storage_mb": 1, "price_xaf": 1}
    tiers = [{**good, **tier}, {**good, "tier_id": "second"}]
    errors = load_errors(tmp_path, environment={"CLOUDGRPC_PAYMENTS_TIERS": json.dumps(tiers)})
    assert len(errors) == 1
    assert "tiers" in errors[0].lower()
    assert words in errors[0]


@pytest.mark.parametrize(
    ("url", "mode", "api"),
    [
        ("https://demo.campay.net/api", "demo", "https://demo.campay.net/api"),
        ("https://demo.campay.net", "demo", "https://demo.campay.net/api"),
        ("https://www.campay.net/api/", "production", "https://www.campay.net/api"),
        ("http://127.0.0.1:50053/api", "sandbox", "http://127.0.0.1:50053/api"),
        ("http://localhost:1", "sandbox", "http://localhost:1/api"),
    ],
)
def test_campay_url_determines_payment_mode(tmp_path: Path, url: str, mode: str, api: str) -> None:
    variables = {"CAMPAY_BASE_URL": url, "CAMPAY_APP_USERNAME": "drive", "CAMPAY_APP_PASSWORD": "a password"}
    campay = load(environment=variables, folder=tmp_path).campay
    assert (campay.mode, campay.api_url) == (mode, api)


@pytest.mark.parametrize("host", ["www.campay.net", "127.0.0.1.example.org", "localhost.example.org", "192.168.0.1"])
def test_campay_url_requires_https_for_remote_hosts(tmp_path: Path, host: str) -> None:
    variables = {"CAMPAY_BASE_URL": f"http://{host}/api"}
    assert load_errors(tmp_path, environment=variables) == [
        f'[campay] base_url: must start with https:// (got "http://{host}/api")'
    ]


def test_campay_url_with_password_is_rejected_without_printing_it(tmp_path: Path) -> None:
    (error,) = load_errors(tmp_path, environment={"CAMPAY_BASE_URL": "https://user:hush@www.campay.net/api"})
    assert error.startswith("environment: CAMPAY_BASE_URL: ")
    assert "hush" not in error


def test_invalid_json_list_error_names_variable_but_not_value(tmp_path: Path) -> None:
    (error,) = load_errors(tmp_path, environment={"CLOUDGRPC_CLUSTER_OLD_SECRETS": "hush, hush"})
    assert error.startswith("environment: CLOUDGRPC_CLUSTER_OLD_SECRETS: must be a list in square brackets")
    assert "hush" not in error


def test_all_errors_are_reported_together_with_their_sources(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    path.write_text('[gateway]\nport = "many"\ncolour = "red"\n[garden]\nroses = 3\n')
    errors = load_errors(tmp_path, environment={"CLOUDGRPC_UPKEEP_ROUND_S": "-1", "CLOUDGRPC_UPKEEP_ROUNDS": "2"})
    assert len(errors) == 5
    for error in (
        f"{path}: [gateway] port: ",
        f"{path}: [gateway] colour: unknown key",
        f"{path}: [garden]: unknown section",
        "environment: CLOUDGRPC_UPKEEP_ROUND_S: ",
        "environment: CLOUDGRPC_UPKEEP_ROUNDS: unknown setting",
    ):
        assert any(line.startswith(error) for line in errors), (error, errors)


@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("[cluster]\nreplication_factor = 2\nwrite_quorum = 3", "[cluster] write_quorum"),
        ("[cluster]\nheartbeat_s = 9\noffline_after_s = 9", "[cluster] offline_after_s"),
        ("[drive]\nupload_lease_s = 100\n[upkeep]\ngrace_s = 100", "[upkeep] grace_s"),
        ('[cluster]\nlisten = "a\\nb:1"', "[cluster] listen"),
        ('[gateway]\nhost = "a\\nb"', "[gateway] host"),
        ('[cluster]\nsecret = "short"', "[cluster] secret"),
        ('[cluster]\nold_secrets = ["short"]', "[cluster] old_secrets"),
        ('[gateway]\ndigest_key = "short"', "[gateway] digest_key"),
    ],
)
def test_conflicting_or_invalid_settings_are_rejected(tmp_path: Path, text: str, fault: str) -> None:
    (tmp_path / "config.toml").write_text(text)
    assert [line.partition(": ")[0] for line in load_errors(tmp_path)] == [fault]


def test_error_message_never_includes_secret(tmp_path: Path) -> None:
    (tmp_path / "config.toml").write_text('[cluster]\nsecret = "hunter2"')
    assert "hunter2" not in "".join(load_errors(tmp_path))


def test_explicit_config_file_must_exist(tmp_path: Path) -> None:
    missing = tmp_path / "other.toml"
    assert load_errors(tmp_path, path=missing) == [f"{missing}: file not found"]


def test_invalid_toml_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "config.toml").write_text("port: 50051")
    (error,) = load_errors(tmp_path)
    assert error.startswith(f"{tmp_path / 'config.toml'}: ")


def test_fraction_for_integer_setting_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "config.toml").write_text("[drive]\nnew_account_mb = 1.5\n")
    (error,) = load_errors(tmp_path)
    assert "[drive] new_account_mb" in error


def test_secret_can_be_read_from_file(tmp_path: Path) -> None:
    secret_file = tmp_path / "secret"
    secret_file.write_text(f"{SECRET}\n")
    environment = {"CLOUDGRPC_CLUSTER_SECRET_FILE": str(secret_file)}
    assert load(environment=environment, folder=tmp_path).cluster.secret == SECRET


def test_secret_rotation_keeps_secret_file_path_and_old_secrets(tmp_path: Path) -> None:
    secret_file = tmp_path / "secret"
    secret_file.write_text(f"{SECRET}\n{SECRET} of before\n")
    old = [f"{SECRET} of long ago"]
    environment = {
        "CLOUDGRPC_CLUSTER_SECRET_FILE": str(secret_file),
        "CLOUDGRPC_CLUSTER_OLD_SECRETS": json.dumps(old),
        "CLOUDGRPC_ENCRYPTION_MASTER_KEY_FILE": "",
    }
    settings = load(environment=environment, folder=tmp_path)
    assert (settings.cluster.secret_file, settings.cluster.old_secrets) == (str(secret_file), tuple(old))
    assert settings.encryption == config.Encryption()


@pytest.mark.parametrize("content", [None, "", " \n"])
def test_missing_or_empty_secret_file_is_rejected(tmp_path: Path, content: str | None) -> None:
    secret_file = tmp_path / "secret"
    if content is not None:
        secret_file.write_text(content)
    (error,) = load_errors(tmp_path, environment={"CLOUDGRPC_CLUSTER_SECRET_FILE": str(secret_file)})
    assert error.startswith("environment: CLOUDGRPC_CLUSTER_SECRET_FILE: ")


def test_setting_both_secret_and_secret_file_is_rejected(tmp_path: Path) -> None:
    secret_file = tmp_path / "secret"
    secret_file.write_text(SECRET)
    environment = {"CLOUDGRPC_CLUSTER_SECRET_FILE": str(secret_file), "CLOUDGRPC_CLUSTER_SECRET": SECRET}
    (error,) = load_errors(tmp_path, environment=environment)
    assert "use one or the other" in error


def test_file_suffix_is_accepted_only_for_secrets(tmp_path: Path) -> None:
    (error,) = load_errors(tmp_path, environment={"CLOUDGRPC_GATEWAY_HOST_FILE": "/etc/hostname"})
    assert error.endswith("unknown setting")


def test_settings_are_immutable() -> None:
    with pytest.raises(AttributeError):
        Config().gateway.port = 1  # type: ignore[misc]


def test_invalid_flag_error_names_corresponding_setting(tmp_path: Path) -> None:
    with pytest.raises(SettingsWrong, match=r"command line: \[gateway\] port: "):
        load(environment={}, flags={("gateway", "port"): 99999}, folder=tmp_path)
