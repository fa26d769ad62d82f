"""Tests for this machine's secrets: created unless configured, private to their owner, and reloaded on change."""

from __future__ import annotations

import base64
import os
import stat
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.trust.secrets import (
    CLUSTER,
    DIGEST,
    MASTER,
    ensure_cluster_secret,
    ensure_master_keys,
    ensure_shared_secret,
    secret_path,
    secrets_folder,
    watch_master_keys,
)
from cloudgrpc.common.trust.watched_file import CHECK_INTERVAL_S
from cloudgrpc.config import Cluster, Config, Data, Encryption
from cloudgrpc.errors import LocalFile, SettingsWrong

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

KEY, OTHER_KEY = (base64.b64encode(bytes([filling]) * 32).decode() for filling in (1, 2))
FIRST, SECOND = "the first secret of all", "the second secret of all"


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return Config(data=Data(folder=str(tmp_path / "data")))


class FakeSecretsClock:
    """A fake clock that the test advances manually."""

    def __init__(self) -> None:
        self.now = 0.0

    def __call__(self) -> float:
        return self.now

    def advance(self) -> None:
        """Advance the clock far enough for the secret files to be checked again."""
        self.now += CHECK_INTERVAL_S


@pytest.fixture
def clock() -> FakeSecretsClock:
    return FakeSecretsClock()


def kept(config: Config) -> list[str]:
    return sorted(path.name for path in secrets_folder(config).glob("*.key"))


def test_configured_secret_is_used_and_no_file_is_created(tmp_path: Path) -> None:
    config = Config(data=Data(folder=str(tmp_path / "data")), cluster=Cluster(secret="configured by a person"))
    assert ensure_shared_secret(config, CLUSTER) == "configured by a person"
    assert list(tmp_path.iterdir()) == []


def test_secret_is_generated_once_and_reused(config: Config) -> None:
    created = ensure_shared_secret(config, CLUSTER)
    assert len(created) >= 32
    assert ensure_shared_secret(config, CLUSTER) == created
    assert ensure_shared_secret(config, DIGEST) != created
    assert kept(config) == ["cluster.key", "digest.key"]


def test_secret_is_readable_only_by_owner(config: Config) -> None:
    ensure_shared_secret(config, CLUSTER)
    folder = config.data_folder / "secrets"
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700
    assert stat.S_IMODE((folder / "cluster.key").stat().st_mode) == 0o600


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o620])
def test_secret_accessible_to_others_is_rejected(config: Config, mode: int) -> None:
    ensure_shared_secret(config, CLUSTER)
    path = config.data_folder / "secrets" / "cluster.key"
    path.chmod(mode)
    with pytest.raises(SettingsWrong, match=f"chmod 600 {path}"):
        ensure_shared_secret(config, CLUSTER)


@pytest.mark.parametrize("content", [b"", b"short", b"\xff" * 40])
def test_damaged_secret_is_rejected_and_not_replaced(config: Config, content: bytes) -> None:
    ensure_shared_secret(config, CLUSTER)
    path = config.data_folder / "secrets" / "cluster.key"
    path.write_bytes(content)
    with pytest.raises(SettingsWrong, match="damaged"):
        ensure_shared_secret(config, CLUSTER)
    assert path.read_bytes() == content


def test_concurrent_secret_creation_yields_one_secret(config: Config) -> None:
    barrier = threading.Barrier(8)

    def ask() -> str:
        barrier.wait()
        return ensure_shared_secret(config, CLUSTER)

    with ThreadPoolExecutor(8) as threads:
        results = [future.result() for future in [threads.submit(ask) for _ in range(8)]]
    assert len(set(results)) == 1
    assert kept(config) == ["cluster.key"]


def test_error_names_data_folder_that_cannot_be_created(tmp_path: Path) -> None:
    (tmp_path / "data").write_text("a file stands in the way")
    with pytest.raises(LocalFile, match="data"):
        ensure_shared_secret(Config(data=Data(folder=str(tmp_path / "data"))), CLUSTER)


def test_secrets_folder_readable_by_others_is_rejected(config: Config) -> None:
    ensure_shared_secret(config, CLUSTER)
    secrets_folder(config).chmod(0o750)
    with pytest.raises(SettingsWrong, match=f"chmod 700 {secrets_folder(config)}"):
        ensure_shared_secret(config, CLUSTER)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
def test_secret_owned_by_another_user_is_rejected(config: Config, monkeypatch: pytest.MonkeyPatch) -> None:
    ensure_shared_secret(config, CLUSTER)
    path = secrets_folder(config) / "cluster.key"
    os.chown(path, 12345, -1)
    with pytest.raises(SettingsWrong, match=f"owned by another user.* chown 0 {path}"):
        ensure_shared_secret(config, CLUSTER)


def test_configured_secret_file_is_read_and_must_be_private(tmp_path: Path) -> None:
    path = tmp_path / "elsewhere"
    path.write_text(f"{FIRST}\n")
    path.chmod(0o644)
    config = Config(data=Data(folder=str(tmp_path / "data")), cluster=Cluster(secret_file=str(path)))
    with pytest.raises(SettingsWrong, match=f"chmod 600 {path}"):
        ensure_cluster_secret(config)
    path.chmod(0o600)
    assert ensure_cluster_secret(config).current == FIRST
    assert not (tmp_path / "data").exists()


def test_configured_old_secrets_are_accepted_but_not_current(tmp_path: Path) -> None:
    secret = ensure_cluster_secret(Config(cluster=Cluster(secret=FIRST, old_secrets=(SECOND,))))
    assert (secret.current, list(secret.accepted)) == (FIRST, [FIRST, SECOND])


def test_master_key_is_generated_once_and_its_id_does_not_reveal_it(config: Config) -> None:
    created = ensure_master_keys(config)
    assert [len(key) for key in created.keys.values()] == [32]
    assert list(created.keys) == [created.current]
    assert ensure_master_keys(config) == created
    assert created.current not in (secrets_folder(config) / "master.key").read_text()


def test_without_encryption_master_key_is_loaded_but_not_generated(config: Config) -> None:
    plain = Config(data=config.data, encryption=Encryption(at_rest=False))
    assert ensure_master_keys(plain).keys == {}
    assert kept(config) == []
    created = ensure_master_keys(config)
    assert ensure_master_keys(plain) == created


def test_deleted_master_key_stays_loaded_even_without_encryption(config: Config, clock: FakeSecretsClock) -> None:
    created = ensure_master_keys(config)
    keys = watch_master_keys(Config(data=config.data, encryption=Encryption(at_rest=False)), clock)
    (secrets_folder(config) / "master.key").unlink()
    clock.advance()
    assert keys.value == created


def test_old_master_keys_are_loaded_alongside_current_one(config: Config) -> None:
    created = ensure_master_keys(config)
    path = secrets_folder(config) / "master.key"
    path.write_text(f"{KEY}\n{path.read_text()}")
    both = ensure_master_keys(config)
    assert both.keys == {both.current: bytes([1]) * 32, **created.keys}
    assert both.current != created.current
    configured = Config(encryption=Encryption(master_key=KEY, old_master_keys=(OTHER_KEY,)))
    assert [*ensure_master_keys(configured).keys.values()] == [bytes([1]) * 32, bytes([2]) * 32]
    assert ensure_master_keys(configured).current == both.current


@pytest.mark.parametrize("content", ["", "short", KEY[:-4], f"{KEY}\nno key at all", "ä" * 44])
def test_damaged_master_key_is_rejected_and_never_shown_or_replaced(config: Config, content: str) -> None:
    ensure_master_keys(config)
    path = secrets_folder(config) / "master.key"
    path.write_text(content)
    with pytest.raises(SettingsWrong, match="damaged") as raised:
        ensure_master_keys(config)
    assert KEY[:8] not in str(raised.value)
    assert path.read_text() == content


def test_secret_is_reloaded_when_its_file_changes(config: Config, clock: FakeSecretsClock) -> None:
    secret, keys = ensure_cluster_secret(config, clock), watch_master_keys(config, clock)
    old_secret, old_key = secret.current, keys.value.current
    path = secrets_folder(config) / "cluster.key"
    path.write_text(f"{FIRST}\n{old_secret}\n")
    (secrets_folder(config) / "master.key").write_text(f"{KEY}\n")
    assert list(secret.accepted) == [old_secret]
    clock.advance()
    assert (secret.current, list(secret.accepted)) == (FIRST, [FIRST, old_secret])
    assert keys.value.current != old_key


@pytest.mark.parametrize("harm", ["unlink", "chmod", "empty"])
def test_secret_stays_in_use_while_file_is_broken_and_reloads_after_fix(
    config: Config, clock: FakeSecretsClock, harm: str, caplog: pytest.LogCaptureFixture
) -> None:
    secret = ensure_cluster_secret(config, clock)
    old_secret, path = secret.current, secrets_folder(config) / "cluster.key"
    content = path.read_text()
    if harm == "unlink":
        path.unlink()
    elif harm == "chmod":
        path.chmod(0o644)
    else:
        path.write_text("")
    for _ in range(3):
        clock.advance()
        assert list(secret.accepted) == [old_secret]
    assert len(caplog.records) == 1, "it is told once"
    assert old_secret not in caplog.text
    path.write_text(f"{SECOND}\n{content}")
    path.chmod(0o600)
    clock.advance()
    assert list(secret.accepted) == [SECOND, old_secret]


def test_secret_source_precedence_is_named_file_then_settings_then_default(config: Config, tmp_path: Path) -> None:
    assert secret_path(config, MASTER) == secrets_folder(config) / "master.key"
    assert secret_path(Config(encryption=Encryption(master_key=KEY)), MASTER) is None
    named = Config(encryption=Encryption(master_key=KEY, master_key_file=str(tmp_path / "m")))
    assert secret_path(named, MASTER) == tmp_path / "m"
