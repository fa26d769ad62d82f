"""Save the secrets and keys of this data folder in one file, the recovery kit, and restore them from it.

A tar of
    README                        an explanation for whoever finds the file
    manifest.json                 the digests of the other files, which show that the backup is complete
    secrets/*.key                 as in the data folder
    certs/ca.crt, certs/ca.key    if there is an authority
    config.toml, .env             the settings, if there are such files; only `setup --recover` uses them

<data folder>/secrets/backed-up.json     when the last backup was made, where, and of which secrets
"""

from __future__ import annotations

import hashlib
import io
import os
import time
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.errors import LocalFile, NameTaken, SecretsBackupWrong, SecretsThere
from cloudgrpc.trust import private_files
from cloudgrpc.trust.secret_files import kept
from cloudgrpc.trust.secrets import MASTER, NAMES, folder_of, is_generated
from cloudgrpc.trust.watched_file import WatchedFile

if TYPE_CHECKING:
    import tarfile
    from collections.abc import Callable, Collection

    from cloudgrpc.config import Config

MARKER = "backed-up.json"
MANIFEST = "manifest.json"
README = "README"
SECRETS = [f"secrets/{name}.key" for name in NAMES.values()]
AUTHORITY = ["certs/ca.crt", "certs/ca.key"]
SETTINGS = ["config.toml", ".env"]

# `setup` leaves this file beside the data folder, for the operator to take away.
KIT = "recovery.kit"

# Each file in a backup may have at most this size.
MAX_BYTES = 1 << 20

ABOUT = b"""The secrets of a CloudGrpc gateway. Whoever has them can act as its operator and its nodes, and
read what its database and its nodes' disks hold; without secrets/master.key nobody can read that.

Bring the whole drive back on a new server:              cloudgrpc setup --recover FILE
Bring them back, into a data folder that has none yet:   cloudgrpc secrets restore FILE
"""


class Saved(msgspec.Struct, frozen=True):
    """The last backup. `made_at`: in seconds since 1970. `fingerprints`: of all secrets in it."""

    made_at: int
    file: str
    fingerprints: list[str]


NEVER = Saved(0, "", [])


def back_up(config: Config, path: Path, config_file: Path | None = None) -> list[str]:
    """Write all secrets to a new file, and return the names of the files in it.

    Raises: NameTaken; SettingsWrong if a secret is damaged or accessible to other users; LocalFile.
    """
    fingerprints = [fingerprint for secret in kept(config) for fingerprint in secret.fingerprints]
    files = _secret_files(config)
    if not files:
        raise LocalFile(path=folder_of(config), reason="contains no secrets; a gateway creates them at its first start")
    for name in AUTHORITY:
        content = _of_authority(config, name)
        if content is not None:
            files[name] = content
    files |= _settings_files(config_file)

    digests = {name: hashlib.sha256(content).hexdigest() for name, content in files.items()}
    archive = _packed({README: ABOUT, MANIFEST: msgspec.json.encode(digests), **files})
    _write_new(path, archive)

    # From this record the gateway learns whether it has a secret that no backup contains.
    _record(config, Saved(int(time.time()), str(path.absolute()), fingerprints))
    return list(files)


def _secret_files(config: Config) -> dict[str, bytes]:
    """Return the contents of the secrets that exist, by their names in a backup."""
    files = {}
    for name in SECRETS:
        content = private_files.read(config.data_folder / name)
        if content is not None:
            files[name] = content
    return files


def _settings_files(config_file: Path | None) -> dict[str, bytes]:
    """Return the contents of the settings files that exist and are not empty, by their names in a backup."""
    config_name, env_name = SETTINGS
    paths = {
        config_name: config_file or Path(os.environ.get("CLOUDGRPC_CONFIG") or config_name),
        env_name: Path(env_name),
    }
    files = {}
    for name, path in paths.items():
        content = private_files.read(path, is_secret=False) if path.is_file() else None
        if content:
            files[name] = content
    return files


def restore(config: Config, path: Path) -> list[str]:
    """Restore a backup into folders that contain no other secrets, and return the names of its files.

    Raises: SecretsBackupWrong, SecretsThere, SettingsWrong, LocalFile.
    """
    files = {name: content for name, content in read(path).items() if name not in SETTINGS}
    for folder in (folder_of(config), config.data_folder / "certs"):
        # Accept files that are already identical: an earlier restore of this backup may have been interrupted.
        other = [
            existing.name
            for existing in _files_in(folder)
            if files.get(f"{folder.name}/{existing.name}") != private_files.read(existing)
        ]
        if other:
            raise SecretsThere(folder=folder, names=", ".join(other))
    for name, content in files.items():
        target = config.data_folder / name
        with private_files.changing(target.parent):
            private_files.write(target, content)
    prints = [fingerprint for one in kept(config) for fingerprint in one.fingerprints]
    _record(config, Saved(int(path.stat().st_mtime), str(path.absolute()), prints))
    return list(files)


def read(path: Path) -> dict[str, bytes]:
    """Return the files in a backup by name, after checking their digests. Raises: SecretsBackupWrong, LocalFile."""
    import tarfile

    try:
        with tarfile.open(path, "r:") as tar:
            found = {member.name: _content(tar, member) for member in tar.getmembers()}
        digests = msgspec.json.decode(found.pop(MANIFEST), type=dict[str, str])
    except OSError as error:
        raise LocalFile(path=path, reason=error.strerror or error) from error
    except (tarfile.TarError, KeyError, ValueError) as error:
        raise SecretsBackupWrong(path=path, reason="it is damaged, or is another kind of file") from error
    files = {name: found[name] for name in [*SECRETS, *AUTHORITY, *SETTINGS] if name in found}
    if {name: hashlib.sha256(content).hexdigest() for name, content in files.items()} != digests:
        raise SecretsBackupWrong(path=path, reason="its checksums do not match")
    return files


def last(config: Config) -> Saved:
    """Return the last backup; NEVER if there was none or its record is damaged. Raises: SettingsWrong, LocalFile."""
    content = private_files.read(folder_of(config) / MARKER, is_secret=False)
    try:
        return msgspec.json.decode(content, type=Saved) if content else NEVER
    except ValueError:
        return NEVER


def watch_unsaved(config: Config, ids: Callable[[], Collection[str]]) -> Callable[[], bool]:
    """Return a function that tells whether the loss of this machine would lose a master key.

    That is so if the key was created here and the last backup does not contain it. `ids`: returns the keys in use.
    """
    marker: WatchedFile[Saved] = WatchedFile(folder_of(config) / MARKER, lambda: last(config))

    def is_unsaved() -> bool:
        if not is_generated(config, MASTER):
            return False
        return not set(ids()) <= set(marker.value.fingerprints) or is_kit_here(config)

    return is_unsaved


def is_kit_here(config: Config) -> bool:
    """Return whether the kit still lies where `setup` left it, and so may be the only copy."""
    return (config.data_folder.parent / KIT).exists()


def _files_in(folder: Path) -> list[Path]:
    """Return the files in a folder that a backup may contain."""
    return [path for path in sorted(folder.glob("*")) if f"{folder.name}/{path.name}" in {*SECRETS, *AUTHORITY}]


def _of_authority(config: Config, name: str) -> bytes | None:
    return private_files.read(config.data_folder / name, is_secret=name.endswith(".key"))


def _record(config: Config, saved: Saved) -> None:
    with private_files.changing(folder_of(config)):
        private_files.write(folder_of(config) / MARKER, msgspec.json.encode(saved))


def _packed(files: dict[str, bytes]) -> bytes:
    import tarfile

    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            member.mode = 0o600
            member.mtime = int(time.time())
            tar.addfile(member, io.BytesIO(content))
    return packed.getvalue()


def _content(tar: tarfile.TarFile, member: tarfile.TarInfo) -> bytes:
    """Return the content of a file in the tar. Raises: ValueError for a file that no backup contains."""
    file = tar.extractfile(member) if member.isreg() and member.size <= MAX_BYTES else None
    if file is None:
        raise ValueError(member.name)
    return file.read()


def _write_new(path: Path, content: bytes) -> None:
    """Write a new file. Raises: NameTaken, LocalFile; then no new file is left."""
    try:
        private_files.write_new(path, content)
    except FileExistsError as error:
        raise NameTaken.told(f"{path} already exists; a backup never replaces a file.") from error
