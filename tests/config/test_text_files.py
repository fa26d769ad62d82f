"""Tests that settings, secrets and scripts are read the same way, whatever encoding and line endings an editor used."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.base.text import text_files
from cloudgrpc.common.trust import recovery_kit_sealing, secrets_backup
from cloudgrpc.common.trust.secret_files import SecretFile
from cloudgrpc.common.trust.secrets import check_encodings, ensure_cluster_secret
from cloudgrpc.config import load, scopes
from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.host.setup import recovery_damage

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

UNICODE_FORMATS = [("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-8", "\r")]
# Earlier releases accepted these too.
OLD_ENCODINGS = ["cp1252", "utf-16-le", "utf-16-be", "utf-32"]
SECRET = "été" * 8


@pytest.mark.parametrize(("encoding", "newline"), UNICODE_FORMATS)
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


def write_private(path: Path, content: bytes) -> None:
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    path.write_bytes(content)
    path.chmod(0o600)


@pytest.mark.parametrize(("value", "encoding"), [("пароль", "cp1251"), ("été", "cp1252"), ("a", "utf-16-le")])
def test_unsupported_encoding_is_rejected_with_line_number(tmp_path: Path, value: str, encoding: str) -> None:
    (tmp_path / ".env").write_bytes(b"DB_USER=u\n" + f"DB_PASSWORD={value}".encode(encoding))
    with pytest.raises(SettingsWrong, match=r"\.env: line 2 isn't valid UTF-8; save the file as UTF-8"):
        load(environment={}, folder=tmp_path)


@pytest.mark.parametrize(
    ("name", "foreign", "ours"),
    [(".env", "TOWN=Yaoundé", "ADMIN_KEY=" + SECRET), ("config.toml", 'town = "Yaoundé"', '[tls]\nca_file = "été"')],
)
def test_client_only_rejects_encoding_of_file_with_its_settings(
    tmp_path: Path, name: str, foreign: str, ours: str
) -> None:
    (tmp_path / name).write_text(foreign, "cp1252")
    load(environment={}, folder=tmp_path, scope=scopes.ADMIN)
    (tmp_path / name).write_text(ours, "cp1252")
    with pytest.raises(SettingsWrong, match="save the file as UTF-8"):
        load(environment={}, folder=tmp_path, scope=scopes.ADMIN)


@given(
    st.lists(st.sampled_from(["a", "é", "#", "\r", "\n", "\0", "\x1a", "\ufeff", "\u0100"])).map("".join),
    st.sampled_from(["utf-8", "utf-8-sig", "utf-16", *OLD_ENCODINGS]),
)
def test_file_is_rejected_or_read_as_earlier_releases_read_it(text: str, encoding: str) -> None:
    content = text.encode(encoding, errors="ignore")
    with suppress(text_files.NotUnicodeError):
        assert encodings.decode(content) == text_files.decode(content)


@pytest.mark.parametrize("encoding", OLD_ENCODINGS)
def test_key_file_in_old_encoding_is_rejected_and_never_replaced(tmp_path: Path, encoding: str) -> None:
    config = load(environment={"CLOUDGRPC_DATA_FOLDER": str(tmp_path)}, folder=tmp_path)
    path = tmp_path / "secrets/cluster.key"
    write_private(path, SECRET.encode(encoding))
    for use in (ensure_cluster_secret, check_encodings, lambda config: SecretFile(config, "cluster").add()):
        with pytest.raises(SettingsWrong, match=r"cluster\.key: .* save it as UTF-8"):
            use(config)
    assert not recovery_damage.find_files(tmp_path, tmp_path)
    assert path.read_bytes() == SECRET.encode(encoding)


@pytest.mark.parametrize("is_sealed", [False, True])
@pytest.mark.parametrize("encoding", OLD_ENCODINGS)
def test_kit_in_old_encoding_restores_usable_files(tmp_path: Path, encoding: str, is_sealed: bool) -> None:
    texts = {"config.toml": '[mail]\nsender_name = "Société"', ".env": "DB_PASSWORD=5€"}
    texts |= {"secrets/cluster.key": SECRET, "secrets/digest.key": "clé" * 8}
    files = {name: text.encode(encoding) for name, text in texts.items()}
    if is_sealed:
        code = recovery_code.generate(min)
        sealed = recovery_kit_sealing.seal(files, recovery_kit_sealing.derive_sealing_key(code, 1), 1)
        kit = recovery_kit_sealing.unseal(sealed, code)
    else:
        (tmp_path / "kit").write_bytes(secrets_backup.build_archive(files))
        kit = secrets_backup.read(tmp_path / "kit")
    assert kit
    assert kit["secrets/digest.key"] == files["secrets/digest.key"]
    for name, content in kit.items():
        write_private(tmp_path / name, content)
    config = load(environment={"CLOUDGRPC_DATA_FOLDER": str(tmp_path)}, folder=tmp_path)
    assert (config.mail.sender_name, config.database.password) == ("Société", "5€")
    assert ensure_cluster_secret(config).current == SECRET


@pytest.mark.parametrize("name", ["secrets/master.key", "secrets/admin.key"])
def test_kit_converts_key_file_in_old_encoding(tmp_path: Path, name: str) -> None:
    text = "# clé de 2026\n" + "k" * 44
    (tmp_path / "kit").write_bytes(secrets_backup.build_archive({name: text.encode("cp1252")}))
    assert text_files.decode(secrets_backup.read(tmp_path / "kit")[name]) == text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32", "cp1252"])
@pytest.mark.parametrize("text", ["", "é", "café", "été", "«\u00a0payé\u00a0» 5 €\nCAFÉ\u00a0:"])
def test_export_is_read_exactly(text: str, encoding: str, caplog: pytest.LogCaptureFixture) -> None:
    assert text_files.decode_export(text.replace("\n", "\r\n").encode(encoding)) == text
    assert not caplog.records


@pytest.mark.parametrize("word", ["SALARIÉ·E", "NESCAFÉ®", "PAYÉ€", "YAOUNDÉ\u2013DOUALA", "CARRÉ²", "thaï\u00a0»"])
def test_french_export_is_read_even_if_an_accent_and_a_symbol_look_like_utf_8(word: str) -> None:
    text = f"Hélène;{word}\n"
    assert text_files.decode_export(text.encode("cp1252")) == text


def test_byte_that_windows_1252_lacks_does_not_garble_the_rest() -> None:
    assert text_files.decode_any(b"\xe9l\xe8ve \x81").startswith("élève ")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_export_with_a_line_added_in_another_encoding_is_rejected(encoding: str) -> None:
    content = "Zoé Hélène;zoe@example.org\r\n".encode(encoding) + "éric@example.org\r\n".encode("cp1252")
    with pytest.raises(text_files.NotUnicodeError, match="line 2 "):
        text_files.decode_export(content)


@pytest.mark.parametrize(
    "name", ["Zoé", "voilà", "O\u2019Neil", "Ma\u014bga", "\u0639\u0644\u064a", "SŒUR", "Ada\u00a0Eto", "\ufeffAda"]
)
def test_windows_1252_export_with_one_line_in_utf_8_is_rejected(name: str) -> None:
    content = f"{name};a@example.org\r\n".encode() + "Hélène Côté;b@example.org\r\n".encode("cp1252")
    with pytest.raises(text_files.NotUnicodeError, match="line 2 "):
        text_files.decode_export(content)


@pytest.mark.parametrize("added", [b"payroll/\r\n", b"payroll\n", b"tax\r\nbanks\r\n", b"hr\r\nx\0"])
@pytest.mark.parametrize("decode", [text_files.decode, text_files.decode_export])
def test_utf_16_file_with_ascii_appended_is_rejected(decode, added: bytes) -> None:
    """PowerShell 5 creates the file, and `echo payroll/ >> FILE` in another shell appends to it."""
    with pytest.raises(text_files.NotUnicodeError, match=r"line 2 .* save the file as UTF-8"):
        decode("*.tmp\r\n".encode("utf-16") + added)


def test_export_with_nul_is_rejected() -> None:
    with pytest.raises(text_files.NotUnicodeError):
        text_files.decode_export("ann@example.org".encode("utf-16-le"))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("missing_bytes", [1, 2, 3])
def test_text_cut_inside_character_keeps_its_accents(encoding: str, missing_bytes: int) -> None:
    start = text_files.drop_cut_character("été\U0001f600".encode(encoding)[:-missing_bytes])
    assert text_files.decode_any(start) == "été"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "cp1252"])
def test_text_cut_between_characters_loses_nothing(encoding: str) -> None:
    assert text_files.decode_any(text_files.drop_cut_character("été 5 €".encode(encoding))) == "été 5 €"


@pytest.mark.parametrize("name", ["1\u00a0Go", "\U0001f468\u200d\U0001f467", "\U0001fae9"])
def test_tier_name_can_contain_any_emoji_or_space(tmp_path: Path, name: str) -> None:
    tier = f'[[payments.tiers]]\ntier_id = "a"\nname = "{name}"\nstorage_mb = 1\nprice_xaf = 1'
    (tmp_path / "config.toml").write_text(tier, "utf-8")
    assert load(environment={}, folder=tmp_path).payments.tiers[0].name == name


@pytest.mark.parametrize(("encoding", "newline"), UNICODE_FORMATS)
def test_script_lines_are_read_in_any_unicode_encoding(tmp_path: Path, encoding: str, newline: str) -> None:
    (tmp_path / "script").write_text("mkdir été\nls\n", encoding, newline=newline)
    with (tmp_path / "script").open(encoding="utf-8", newline="\n") as stream:
        assert [text_files.read_line(stream) for _ in range(3)] == ["mkdir été\n", "ls\n", ""]


def test_digest_key_keeps_bom_so_sessions_stay_valid(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("k" * 20, "utf-8-sig")
    config = load(environment={"CLOUDGRPC_GATEWAY_DIGEST_KEY_FILE": str(tmp_path / "key")}, folder=tmp_path)
    assert config.gateway.digest_key == text_files.BOM + "k" * 20


@pytest.mark.parametrize(("value", "name"), [('\u00a0"a"', "no-break space"), ("\u201ca\u201d", "left double quot")])
def test_syntax_error_names_pasted_unicode_character(tmp_path: Path, value: str, name: str) -> None:
    (tmp_path / "config.toml").write_text(f"[mail]\nhost ={value}\n", "utf-8")
    with pytest.raises(SettingsWrong, match=f"line 2.*unexpected {name}"):
        load(environment={}, folder=tmp_path)
