"""Back up the data folder's secrets and keys to a single file, the recovery kit, and restore them from it.

The kit is a tar archive that contains:

    README                        an explanation for anyone who finds the file
    manifest.json                 digests of the other files, to verify that the backup is complete
    secrets/*.key                 from the data folder, or from the files that the settings name
    secrets/recovery.json         if there is a recovery code (see sealing_keys.py)
    certs/ca.crt, certs/ca.key    if there is a CA
    config.toml, .env             the settings files, if they exist; only `--recover` applies them

A sealed kit from `serve` also has `disks.json`, the list of its disks.

Related files:

    <data folder>/secrets/backed-up.json    when and where the last backup was saved, and which secrets it has
    <data folder>/secrets/delivered.json    which secrets a node has in its sealed kit, and for which code
    <data folder>/secrets/kit-date          when the newest kit that this folder knows was sealed (see kit_secrets.py)
    <data folder>/restored-settings/        the settings from a kit that was restored manually
"""

from __future__ import annotations

import hashlib
import io
import os
import tarfile
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base import deployment
from cloudgrpc.base.old_formats import encodings
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.system.files import exists
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.sealing_keys import CONFIRMED_FILE, SealingKeys
from cloudgrpc.common.trust.secret_files import list_statuses
from cloudgrpc.common.trust.secrets import MASTER, SECRET_NAMES, is_generated, secret_path, secrets_folder
from cloudgrpc.common.trust.watched_file import WatchedFile
from cloudgrpc.errors import LocalFile, NameTaken, SecretsBackupWrong, SecretsThere

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from cloudgrpc.common.trust.recovery_kit_sealing import SealingKey
    from cloudgrpc.config import Config

BACKUP_RECORD_FILE = "backed-up.json"
DELIVERY_RECORD_FILE = "delivered.json"
MANIFEST = "manifest.json"
README = "README"
SECRET_FILES = [f"secrets/{name}.key" for name in SECRET_NAMES.values()]
CA_FILES = ["certs/ca.crt", "certs/ca.key"]
SEALING_KEY_FILE = f"secrets/{CONFIRMED_FILE}"
SETTINGS_FILES = ["config.toml", ".env"]
DISKS_FILE = "disks.json"
RESTORED_SETTINGS_FOLDER = "restored-settings"

# The kit that `setup` leaves next to the data folder, for scripts and server moves. It never counts as a saved backup.
SETUP_KIT_FILE = "recovery.kit"

# The maximum size of each file in a backup.
MAX_FILE_BYTES = 1 << 20

README_TEXT = b"""The secrets of a CloudGrpc gateway. Whoever has them can act as its operator and its nodes, and
read what its database and its nodes' disks hold; without secrets/master.key nobody can read that.

Bring the whole drive back on a new server:              cloudgrpc setup --recover FILE
Bring them back, into a data folder that has none yet:   cloudgrpc secrets restore FILE
"""


class SecretsBackupRecord(msgspec.Struct, frozen=True):
    """A record of the last backup. `made_at` is a Unix timestamp, and `fingerprints` covers every secret in it."""

    made_at: int
    file: str
    fingerprints: list[str]


class DeliveredRecoveryKit(msgspec.Struct, frozen=True):
    """A record of the last sealed kit that a node acknowledged."""

    code_made_at: int
    fingerprints: list[str]


class ListedDisk(msgspec.Struct, frozen=True):
    """An entry in `DISKS_FILE`."""

    node_id: str
    folder: str


class _ServeState(msgspec.Struct):
    disks: list[ListedDisk] = []


class RecoveryKit(msgspec.Struct, frozen=True):
    """A recovery kit's files, keyed by name, and the fingerprints of its secrets."""

    files: dict[str, bytes]
    fingerprints: list[str]


NO_BACKUP = SecretsBackupRecord(0, "", [])


def back_up(config: Config, path: Path, config_file: Path | None = None) -> list[str]:
    """Write all secrets to a new kit file, and return the names of the files it contains.

    Raises: NameTaken, and anything that `build_kit` raises.
    """
    kit = build_kit(config, config_file)
    write_new(path, build_archive(kit.files))
    record_backup(config, path, kit.fingerprints)
    return [name for name in kit.files if name != DISKS_FILE]


def build_kit(
    config: Config,
    config_file: Path | None = None,
    key: SealingKey | None = None,
    *,
    settings_folder: Path | None = None,
) -> RecoveryKit:
    """Build a recovery kit from the current secrets and settings.

    The kit includes `key`, which defaults to the confirmed recovery code's key, so that the code still works after a
    recovery. `settings_folder` defaults to the one that this process reads its settings from.

    Raises: SettingsWrong if a secret is corrupt or accessible to other users; LocalFile.
    """
    fingerprints = [fingerprint for secret in list_statuses(config) for fingerprint in secret.fingerprints]
    files = _read_secret_files(config)
    if not files:
        raise LocalFile(
            path=secrets_folder(config),
            reason="doesn't contain any secrets; the gateway creates them the first time it starts",
        )
    for name in CA_FILES:
        content = _read_ca_file(config, name)
        if content is not None:
            files[name] = content
    served_folder = deployment.get_serve_folder()
    files |= read_settings_files(settings_folder or served_folder or Path(), config_file)
    if served_folder:
        state = private_files.read(served_folder / deployment.STATE_FILE, is_secret=False)
        with suppress(ValueError):
            files[DISKS_FILE] = msgspec.json.encode(msgspec.json.decode(state or b"", type=_ServeState).disks)
    if sealing_key := key or SealingKeys(secrets_folder(config)).load_confirmed_key():
        files[SEALING_KEY_FILE] = msgspec.json.encode(sealing_key)
    return RecoveryKit(files, fingerprints)


def _read_secret_files(config: Config) -> dict[str, bytes]:
    """Return the contents of the existing secret files, keyed by their names in a backup.

    This includes a `master_key_file` or `secret_file`. Those two secrets are left out if they're set directly, because
    the admin may have chosen to keep them off the disk. So is an admin key from the settings, which is easy to replace.
    """
    files = {}
    for key, name in zip(SECRET_NAMES, SECRET_FILES, strict=True):
        content = private_files.read(secret_path(config, key) or config.data_folder / name)
        if content is not None:
            files[name] = content
    # The settings only have this key's value, even if it came from a file. No access key works without it.
    if config.gateway.digest_key:
        files["secrets/digest.key"] = f"{config.gateway.digest_key}\n".encode()
    return files


def has_settings(kit: dict[str, bytes]) -> bool:
    """Return whether a kit has a config.toml that isn't empty or full of zeros."""
    return bool(kit.get(SETTINGS_FILES[0], b"").strip(b"\0 \t\r\n"))


def read_settings_files(folder: Path, config_file: Path | None = None) -> dict[str, bytes]:
    """Return the contents of the existing, non-empty settings files, keyed by their names in a backup."""
    config_name, env_name = SETTINGS_FILES
    paths = {
        config_name: config_file or Path(os.environ.get("CLOUDGRPC_CONFIG") or folder / config_name),
        env_name: folder / env_name,
    }
    files = {}
    for name, path in paths.items():
        content = private_files.read(path, is_secret=False) if exists(path) and path.is_file() else None
        if content:
            files[name] = content
    return files


def restore(config: Config, kit: dict[str, bytes], path: Path) -> list[str]:
    """Restore the kit that was read from `path`, and return the names of the restored files.

    The target folders must not contain any other secrets.

    Raises: SecretsThere, SettingsWrong, LocalFile.
    """
    files = {name: content for name, content in kit.items() if name in {*SECRET_FILES, *CA_FILES}}
    for folder in (secrets_folder(config), config.data_folder / "certs"):
        # Accept files that are already identical: an earlier restore of this backup may have been interrupted.
        conflicts = [
            existing.name
            for existing in _list_secret_files(folder)
            if files.get(f"{folder.name}/{existing.name}") != private_files.read(existing)
        ]
        if conflicts:
            raise SecretsThere(folder=folder, names=", ".join(conflicts))
    for name, content in files.items():
        target = config.data_folder / name
        with private_files.lock_folder(target.parent):
            private_files.write(target, content)
    SealingKeys(secrets_folder(config)).restore(kit.get(SEALING_KEY_FILE, b""))
    fingerprints = [fingerprint for secret in list_statuses(config) for fingerprint in secret.fingerprints]
    record_backup(config, path, fingerprints)
    return list(files)


def unpack_settings(config: Config, kit: dict[str, bytes]) -> list[Path]:
    """Write the kit's settings files to a folder where they have no effect, and return their paths.

    They may be the only remaining copy, because the next gateway will replace the sealed kits. They aren't applied,
    because they may refer to a database that has been lost.

    Raises: SettingsWrong, LocalFile.
    """
    folder = config.data_folder / RESTORED_SETTINGS_FOLDER
    paths = [folder / name for name in SETTINGS_FILES if name in kit]
    for path in paths:
        with private_files.lock_folder(folder):
            private_files.write(path, kit[path.name])
    return paths


def read(path: Path) -> dict[str, bytes]:
    """Verify a backup's digests and return its files, keyed by name. Raises: SecretsBackupWrong, LocalFile."""
    try:
        with tarfile.open(path, "r:") as tar:
            members = {member.name: _read_member(tar, member) for member in tar.getmembers()}
        digests = msgspec.json.decode(members.pop(MANIFEST), type=dict[str, str])
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
    except (tarfile.TarError, KeyError, ValueError) as error:
        raise SecretsBackupWrong(path=path, reason="it's damaged or isn't the right type of file") from error
    files = {
        name: members[name] for name in [*SECRET_FILES, *CA_FILES, *SETTINGS_FILES, SEALING_KEY_FILE] if name in members
    }
    if {name: hashlib.sha256(content).hexdigest() for name, content in files.items()} != digests:
        raise SecretsBackupWrong(path=path, reason="its checksums don't match")
    return encodings.convert_kit(files)


def read_last_backup(config: Config) -> SecretsBackupRecord:
    """Return the record of the last backup, or `NO_BACKUP` if there wasn't one or the record is corrupt.

    Raises: SettingsWrong, LocalFile.
    """
    content = private_files.read(secrets_folder(config) / BACKUP_RECORD_FILE, is_secret=False)
    try:
        saved = msgspec.json.decode(content, type=SecretsBackupRecord) if content else NO_BACKUP
    except ValueError:
        return NO_BACKUP
    # The kit from `setup` doesn't count as a backup, because it may never have been copied anywhere.
    return NO_BACKUP if _is_setup_kit(config, Path(saved.file)) else saved


def read_delivery(config: Config) -> DeliveredRecoveryKit:
    """Return the record of the last delivered kit, which is empty if there's none. Raises: SettingsWrong, LocalFile."""
    content = private_files.read(secrets_folder(config) / DELIVERY_RECORD_FILE, is_secret=False)
    try:
        return msgspec.json.decode(content or b"", type=DeliveredRecoveryKit)
    except ValueError:
        return DeliveredRecoveryKit(code_made_at=0, fingerprints=[])


def read_sealed_fingerprints(config: Config) -> set[str]:
    """Return the fingerprints of the secrets that the confirmed code can recover from a node.

    Raises: SettingsWrong, LocalFile.
    """
    key = SealingKeys(secrets_folder(config)).load_confirmed_key()
    delivered = read_delivery(config)
    return set(delivered.fingerprints) if key and key.made_at == delivered.code_made_at else set()


def read_saved_fingerprints(config: Config) -> set[str]:
    """Return the fingerprints of the secrets that the admin can recover with their code or kit file."""
    return read_sealed_fingerprints(config) | set(read_last_backup(config).fingerprints)


def watch_saved_fingerprints(config: Config) -> WatchedFile[set[str]]:
    # Watching the folder is enough: each record is replaced with a rename, which modifies the folder.
    return WatchedFile(secrets_folder(config), lambda: read_saved_fingerprints(config))


def watch_unsaved(config: Config, ids: Callable[[], Collection[str]]) -> Callable[[], bool]:
    """Return a function that checks whether losing this machine would mean losing a master key.

    That is the case if the key was generated here and hasn't been backed up. `ids` returns the IDs of the keys in use.
    """
    saved = watch_saved_fingerprints(config)
    return lambda: is_generated(config, MASTER) and not set(ids()) <= saved.value


def record_backup(config: Config, path: Path, fingerprints: list[str]) -> None:
    """Record that the admin has saved these secrets in a kit file."""
    if not _is_setup_kit(config, path):
        _write_record(
            config, BACKUP_RECORD_FILE, SecretsBackupRecord(int(time.time()), str(path.absolute()), fingerprints)
        )


def record_delivery(config: Config, delivered: DeliveredRecoveryKit) -> None:
    _write_record(config, DELIVERY_RECORD_FILE, delivered)


def _is_setup_kit(config: Config, path: Path) -> bool:
    return path.absolute() == config.data_folder.parent / SETUP_KIT_FILE


def _list_secret_files(folder: Path) -> list[Path]:
    """Return the files in `folder` that a backup can contain."""
    return [path for path in sorted(folder.glob("*")) if f"{folder.name}/{path.name}" in {*SECRET_FILES, *CA_FILES}]


def _read_ca_file(config: Config, name: str) -> bytes | None:
    return private_files.read(config.data_folder / name, is_secret=name.endswith(".key"))


def _write_record(config: Config, name: str, record: SecretsBackupRecord | DeliveredRecoveryKit) -> None:
    with private_files.lock_folder(secrets_folder(config)):
        private_files.write(secrets_folder(config) / name, msgspec.json.encode(record))


def build_archive(files: dict[str, bytes]) -> bytes:
    """Return the contents of a kit archive that contains `files`."""
    # Only sealed kits have the list of disks.
    files = {name: content for name, content in files.items() if name != DISKS_FILE}
    digests = {name: hashlib.sha256(content).hexdigest() for name, content in files.items()}
    return _pack_tar({README: README_TEXT, MANIFEST: msgspec.json.encode(digests), **files})


def _pack_tar(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            member.mode = 0o600
            member.mtime = int(time.time())
            tar.addfile(member, io.BytesIO(content))
    return packed.getvalue()


def _read_member(tar: tarfile.TarFile, member: tarfile.TarInfo) -> bytes:
    """Read a file from the archive. Raises: ValueError if it isn't a regular file or is too large."""
    file = tar.extractfile(member) if member.isreg() and member.size <= MAX_FILE_BYTES else None
    if file is None:
        raise ValueError(member.name)
    return file.read()


def write_new(path: Path, content: bytes, owner: tuple[int, int] | None = None) -> None:
    """Write a new file. Raises: NameTaken, LocalFile. In either case, no new file is left behind."""
    try:
        private_files.write_new(path, content, owner)
    except FileExistsError as error:
        raise NameTaken.with_message(f"{path} already exists. Backups never overwrite existing files.") from error
