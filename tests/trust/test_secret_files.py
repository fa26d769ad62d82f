"""Tests for secret files: three-step rotation, backup to a single archive, and restore."""

from __future__ import annotations

import io
import stat
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.trust import private_files, secrets_backup
from cloudgrpc.common.trust.secret_files import SETTLED_S, SecretFile, list_statuses
from cloudgrpc.common.trust.secrets import (
    ADMIN,
    DIGEST,
    ensure_cluster_secret,
    ensure_master_keys,
    ensure_shared_secret,
    generate_master_key,
    secrets_folder,
)
from cloudgrpc.common.trust.secrets_backup import back_up, read_last_backup, watch_unsaved
from cloudgrpc.common.trust.watched_file import CHECK_INTERVAL_S
from cloudgrpc.config import Cluster, Config, Data, Encryption, load
from cloudgrpc.errors import (
    LocalFile,
    NameTaken,
    SecretInUse,
    SecretsBackupWrong,
    SecretsConfigured,
    SecretsThere,
    SecretUnknown,
    SettingsWrong,
)

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

BOTH_SECRETS = pytest.mark.parametrize("name", ["cluster", "master"])


def restore(config: Config, path: Path) -> list[str]:
    return secrets_backup.restore(config, secrets_backup.read(path), path)


@pytest.fixture
def config(tmp_path: Path) -> Config:
    """The settings of a gateway that has already started once and created its secrets."""
    config = Config(data=Data(folder=str(tmp_path / "data")))
    create_secrets(config)
    return config


def create_secrets(config: Config) -> None:
    ensure_cluster_secret(config)
    ensure_master_keys(config)
    for key in (DIGEST, ADMIN):
        ensure_shared_secret(config, key)


def list_fingerprints(config: Config, name: str) -> list[str]:
    return next(secret.fingerprints for secret in list_statuses(config) if secret.name == name)


def read_key_files(config: Config) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in secrets_folder(config).glob("*.key")}


# Rotation


@BOTH_SECRETS
def test_secret_rotates_in_three_steps_with_both_valid_in_between(config: Config, name: str) -> None:
    file = SecretFile(config, name)
    (old,) = file.fingerprints()
    new, is_new = file.add()
    assert is_new
    assert file.fingerprints() == [old, new] == list_fingerprints(config, name)
    assert file.use(new)
    assert file.fingerprints() == [new, old]
    assert not file.use(new), "it is already"
    file.remove(old)
    assert file.fingerprints() == [new]


@BOTH_SECRETS
def test_adding_secret_from_another_machine_is_idempotent(config: Config, tmp_path: Path, name: str) -> None:
    other = SecretFile(Config(data=Data(folder=str(tmp_path / "other"))), name)
    line = generate_master_key()
    added, is_new = other.add(line)
    assert (is_new, other.fingerprints()) == (True, [added]), "the first is in use at once"
    assert SecretFile(config, name).add(line) == (added, True)
    assert SecretFile(config, name).add(line) == (added, False)


@BOTH_SECRETS
def test_active_secret_cannot_be_removed(config: Config, name: str) -> None:
    file = SecretFile(config, name)
    before = read_key_files(config)
    with pytest.raises(SecretInUse, match="it's currently in use"):
        file.remove(file.fingerprints()[0])
    for action in (file.use, file.remove):
        with pytest.raises(SecretUnknown):
            action("00000000")
    assert read_key_files(config) == before


@pytest.mark.parametrize(("name", "line"), [("cluster", "short"), ("master", "no key but more than 16 letters")])
def test_invalid_secret_is_not_added(config: Config, name: str, line: str) -> None:
    before = read_key_files(config)
    with pytest.raises(SettingsWrong) as raised:
        SecretFile(config, name).add(line)
    assert line not in str(raised.value)
    assert read_key_files(config) == before


@BOTH_SECRETS
def test_secret_file_stays_private_after_change(config: Config, name: str) -> None:
    SecretFile(config, name).add()
    assert {stat.S_IMODE(path.stat().st_mode) for path in secrets_folder(config).glob("*.key")} == {0o600}


def test_concurrently_added_secrets_are_all_kept(config: Config) -> None:
    with ThreadPoolExecutor(8) as threads:
        added = list(threads.map(lambda _: SecretFile(config, "cluster").add()[0], range(16)))
    assert sorted(added) == sorted(list_fingerprints(config, "cluster")[1:])


def test_configured_secret_can_only_be_changed_in_settings(tmp_path: Path) -> None:
    config = Config(
        data=Data(folder=str(tmp_path)),
        cluster=Cluster(secret="configured by a person", old_secrets=("the one of before it",)),
        encryption=Encryption(master_key=generate_master_key()),
    )
    with pytest.raises(SecretsConfigured, match=r"\[cluster\] secret"):
        SecretFile(config, "cluster")
    with pytest.raises(SecretsConfigured) as raised:
        SecretFile(config, "master")
    assert "old_master_keys" in raised.value.advice
    assert [len(list_fingerprints(config, name)) for name in ("cluster", "master", "digest")] == [2, 1, 0]


def test_configured_secret_file_is_edited_in_place_keeping_symlink(tmp_path: Path) -> None:
    real, link = tmp_path / "real", tmp_path / "link"
    private_files.write(real, b"the first secret of all\n")
    link.symlink_to(real)
    config = Config(data=Data(folder=str(tmp_path / "data")), cluster=Cluster(secret_file=str(link)))
    added, _ = SecretFile(config, "cluster").add()
    assert link.is_symlink()
    assert len(real.read_text().splitlines()) == 2
    assert list_fingerprints(config, "cluster")[1] == added


def test_delay_between_secret_changes_lets_every_process_reload(config: Config) -> None:
    assert SETTLED_S >= 2 * CHECK_INTERVAL_S
    file = SecretFile(config, "cluster")
    started_at = time.time()
    file.add()
    remaining_s = file.propagation_remaining_s()
    assert SETTLED_S - 1 - (time.time() - started_at) < remaining_s <= SETTLED_S


def test_listing_never_reveals_secrets(config: Config) -> None:
    SecretFile(config, "cluster").add()
    listing = repr(list_statuses(config))
    for content in read_key_files(config).values():
        for line in content.decode().split():
            assert line not in listing
            assert line[:8] not in listing


# Backup


def test_backup_restores_all_secrets(config: Config, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)  # a config.toml in the working directory would be backed up too
    SecretFile(config, "master").add()
    certs = config.data_folder / "certs"
    private_files.make_folder(certs)
    private_files.write(certs / "ca.key", b"a key")
    private_files.write(certs / "ca.crt", b"a certificate")
    private_files.write(certs / "gateway.key", b"made anew when it is missing")
    names = back_up(config, tmp_path / "saved.tar")
    assert names == [
        *(f"secrets/{name}.key" for name in ("cluster", "master", "digest", "admin")),
        *secrets_backup.CA_FILES,
    ]
    assert stat.S_IMODE((tmp_path / "saved.tar").stat().st_mode) == 0o600
    other = Config(data=Data(folder=str(tmp_path / "other")))
    assert restore(other, tmp_path / "saved.tar") == names
    assert read_key_files(other) == read_key_files(config)
    assert (other.data_folder / "certs" / "ca.key").read_bytes() == b"a key"
    for path in other.data_folder.rglob("*"):
        assert stat.S_IMODE(path.stat().st_mode) == (0o700 if path.is_dir() else 0o600), path
    assert read_last_backup(other).fingerprints == read_last_backup(config).fingerprints


def test_backup_never_overwrites_existing_file(config: Config, tmp_path: Path) -> None:
    path = tmp_path / "saved.tar"
    path.write_text("something else")
    with pytest.raises(NameTaken):
        back_up(config, path)
    assert path.read_text() == "something else"
    assert read_last_backup(config) == secrets_backup.NO_BACKUP


def test_backup_includes_configured_key_file_but_not_directly_set_secret(tmp_path: Path) -> None:
    private_files.write(tmp_path / "mounted.key", generate_master_key().encode())
    config = Config(
        data=Data(folder=str(tmp_path / "data")),
        encryption=Encryption(master_key_file=str(tmp_path / "mounted.key")),
        cluster=Cluster(secret="configured by a person"),
    )
    back_up(config, tmp_path / "saved.tar")
    other = Config(data=Data(folder=str(tmp_path / "other")))
    assert restore(other, tmp_path / "saved.tar") == ["secrets/master.key"]
    assert read_key_files(other) == {"master.key": (tmp_path / "mounted.key").read_bytes()}


def test_backup_includes_digest_key_from_settings_so_access_keys_stay_valid(tmp_path: Path) -> None:
    (tmp_path / "mounted.key").write_text("a digest key in a mounted file\n")
    config = load(
        environment={"CLOUDGRPC_GATEWAY_DIGEST_KEY_FILE": str(tmp_path / "mounted.key")},
        flags={("data", "folder"): str(tmp_path / "data")},
        folder=tmp_path,
    )
    ensure_master_keys(config)
    back_up(config, tmp_path / "saved.tar")
    other = Config(data=Data(folder=str(tmp_path / "other")))
    restore(other, tmp_path / "saved.tar")
    assert ensure_shared_secret(other, DIGEST) == ensure_shared_secret(config, DIGEST)


def test_backup_fails_without_secrets(tmp_path: Path) -> None:
    with pytest.raises(LocalFile, match="doesn't contain any secrets"):
        back_up(Config(data=Data(folder=str(tmp_path / "data"))), tmp_path / "saved.tar")
    assert list(tmp_path.iterdir()) == []


def test_restore_never_overwrites_existing_secrets(config: Config, tmp_path: Path) -> None:
    back_up(config, tmp_path / "saved.tar")
    other = Config(data=Data(folder=str(tmp_path / "other")))
    ensure_shared_secret(other, ADMIN)
    before = read_key_files(other)
    with pytest.raises(SecretsThere, match=r"admin\.key"):
        restore(other, tmp_path / "saved.tar")
    assert read_key_files(other) == before


def test_partial_restore_is_completed_by_restoring_again(config: Config, tmp_path: Path) -> None:
    back_up(config, tmp_path / "saved.tar")
    (secrets_folder(config) / "master.key").unlink()
    (secrets_folder(config) / "admin.key").unlink()
    restore(config, tmp_path / "saved.tar")
    assert sorted(read_key_files(config)) == ["admin.key", "cluster.key", "digest.key", "master.key"]


def repack(path: Path, change: dict[str, bytes | None]) -> None:
    """Replace the given files in the archive. A value of None removes the file."""
    with tarfile.open(path) as tar:
        files = {name: tar.extractfile(name).read() for name in tar.getnames()}  # type: ignore[union-attr]
    with tarfile.open(path, "w") as tar:
        for name, content in {**files, **change}.items():
            if content is not None:
                member = tarfile.TarInfo(name)
                member.size = len(content)
                tar.addfile(member, io.BytesIO(content))


@pytest.mark.parametrize(
    "change",
    [
        {"secrets/master.key": None},
        {"secrets/master.key": b"another"},
        {"certs/ca.key": b"was not in it"},
        {"manifest.json": None},
        {"manifest.json": b"[]"},
    ],
)
def test_incomplete_or_modified_backup_is_rejected(
    config: Config, tmp_path: Path, change: dict[str, bytes | None]
) -> None:
    path, other = tmp_path / "saved.tar", Config(data=Data(folder=str(tmp_path / "other")))
    back_up(config, path)
    repack(path, change)
    with pytest.raises(SecretsBackupWrong):
        restore(other, path)
    assert not other.data_folder.exists()


@pytest.mark.parametrize("cut", [0, 100, 3000])
def test_truncated_backup_is_rejected(config: Config, tmp_path: Path, cut: int) -> None:
    path = tmp_path / "saved.tar"
    back_up(config, path)
    path.write_bytes(path.read_bytes()[:cut])
    with pytest.raises(SecretsBackupWrong):
        secrets_backup.read(path)


def test_restore_ignores_unexpected_paths_in_backup(config: Config, tmp_path: Path) -> None:
    path, other = tmp_path / "saved.tar", Config(data=Data(folder=str(tmp_path / "other")))
    back_up(config, path)
    repack(path, {"../outside": b"x", "/tmp/outside": b"x", "secrets/more.key": b"x"})
    restore(other, path)
    assert sorted(read_key_files(other)) == ["admin.key", "cluster.key", "digest.key", "master.key"]
    assert not (tmp_path / "outside").exists()


# Secrets that exist only on this machine


def test_master_key_is_reported_unsaved_until_backed_up(config: Config, tmp_path: Path) -> None:
    def is_unsaved() -> bool:
        return watch_unsaved(config, lambda: ensure_master_keys(config).keys)()

    assert is_unsaved()
    back_up(config, tmp_path / "first.tar")
    assert not is_unsaved()
    SecretFile(config, "master").add()
    assert is_unsaved(), "a further one is in no backup"
    back_up(config, tmp_path / "second.tar")
    assert not is_unsaved()


def test_only_generated_master_key_needs_backup(tmp_path: Path) -> None:
    data = Data(folder=str(tmp_path / "data"))
    configured = Encryption(master_key=generate_master_key())
    assert not watch_unsaved(Config(data=data, encryption=configured), lambda: ["00000000"])()
    off = Config(data=data, encryption=Encryption(at_rest=False))
    assert not watch_unsaved(off, lambda: ensure_master_keys(off).keys)(), "there is none"
    assert watch_unsaved(off, lambda: ["00000000"])(), "it opens what was sealed before"
