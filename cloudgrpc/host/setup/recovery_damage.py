"""Find the damaged files that keep a server from starting, and replace only those.

A power cut or a file system repair can leave a file empty or full of zeros. A typo in the settings or a permission
error isn't damage: the admin can fix those, and the recovery kit would undo their latest edits.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc import config
from cloudgrpc.base.old_formats import encodings
from cloudgrpc.common.language import tr
from cloudgrpc.common.system import files
from cloudgrpc.common.trust import join_record, private_files
from cloudgrpc.common.trust.credentials import CERTS_FOLDER
from cloudgrpc.common.trust.identity import RESERVED_NODE_IDS
from cloudgrpc.common.trust.secrets import MASTER, SECRET_NAMES, is_generated, secrets_folder
from cloudgrpc.common.trust.secrets_backup import CA_FILES, SECRET_FILES
from cloudgrpc.core.encryption import rotation
from cloudgrpc.errors import SettingsWrong, SetupFailed
from cloudgrpc.gateway.actions.backups.corruption_monitor import DAMAGE_FILE
from cloudgrpc.gateway.meta.backups import inspection
from cloudgrpc.gateway.meta.db import SQLITE_FILE

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from pathlib import Path

SETTINGS_FILE = "config.toml"


def has_keys(settings: config.Config) -> bool:
    folder = secrets_folder(settings)
    has_master_key = files.exists(folder / "master.key") or not is_generated(settings, MASTER)
    return has_master_key or (not settings.encryption.at_rest and files.exists(folder / "digest.key"))


def is_blank(path: Path) -> bool:
    """Return whether a file exists but has lost its contents. Raises: LocalFile."""
    content = private_files.read(path, is_secret=False)
    return content is not None and not content.strip(b"\0 \t\r\n")


def find_files(settings_folder: Path, data_folder: Path, *, had_settings: bool = False) -> dict[str, Path]:
    """Return the damaged keys and settings, by their names in a recovery kit.

    With `had_settings`, a missing settings file counts too. A missing key doesn't, because deleting it is how an admin
    gets a new one.

    Raises: SettingsWrong, LocalFile.
    """
    damaged = {name: data_folder / name for name in CA_FILES if is_blank(data_folder / name)}
    if is_blank(settings_folder / SETTINGS_FILE) or (had_settings and not (settings_folder / SETTINGS_FILE).exists()):
        damaged[SETTINGS_FILE] = settings_folder / SETTINGS_FILE
        settings = config.Config()
    else:
        settings = config.load(None, None, None, settings_folder, [])
    for key, name in zip(SECRET_NAMES, SECRET_FILES, strict=True):
        if is_generated(settings, key) and _is_key_damaged(data_folder / name, key):
            damaged[name] = data_folder / name
    return damaged


def _is_key_damaged(path: Path, key: config.Key) -> bool:
    content = private_files.read(path, is_secret=False)
    if content is None:
        return False
    parse = rotation.parse_master_keys if key == MASTER else rotation.parse_secrets
    try:
        # A key that only needs to be saved as UTF-8 mustn't be replaced: it may be newer than the kit's.
        parse(encodings.decode_leniently(content), path)
    except SettingsWrong:
        return True
    return is_blank(path)


def find_unusable_credentials(data_folder: Path) -> list[Path]:
    """Return the gateway's and nodes' blank credentials, after the certificates that need them. Raises: LocalFile."""
    folder = data_folder / CERTS_FOLDER
    record = folder / join_record.FILE
    certificates = [path for path in sorted(folder.glob("*.crt")) if path.stem != "ca"]
    keys = [path for path in sorted(folder.glob("*.key")) if path.stem != "ca"]

    def is_unusable(certificate: Path) -> bool:
        needs_record = certificate.stem not in RESERVED_NODE_IDS
        return is_blank(certificate) or is_blank(certificate.with_suffix(".key")) or (needs_record and is_blank(record))

    return [*filter(is_unusable, certificates), *filter(is_blank, [*keys, record])]


def discard_unusable_credentials(data_folder: Path) -> None:
    """Make the server issue these certificates again, as it does for missing ones. Raises: LocalFile, OSError."""
    for path in find_unusable_credentials(data_folder):
        path.unlink()


def describe_file_repair(paths: Iterable[Path]) -> str:
    return "\n".join(
        tr("{path} is damaged, and will be restored from the disks.", path=path)
        if path.exists()
        else tr("{path} is missing, and will be restored from the disks.", path=path)
        for path in paths
    )


def check_kit(damaged: Mapping[str, Path], kit: Mapping[str, bytes], data_folder: Path) -> None:
    """Check that a kit is this server's, and has each damaged file. Raises: SetupFailed, LocalFile."""
    intact = [name for name in (*SECRET_FILES, *CA_FILES) if name not in damaged and (data_folder / name).exists()]
    if intact and not any(kit.get(name) == private_files.read(data_folder / name, is_secret=False) for name in intact):
        raise SetupFailed(reason=tr("this recovery code or kit belongs to another server"))
    for name, path in damaged.items():
        if name not in kit:
            raise SetupFailed(reason=tr("the recovery kit has no copy of {path}", path=path))


def replace_files(damaged: Mapping[str, Path], kit: Mapping[str, bytes], data_folder: Path) -> None:
    """Replace the files that `find_files` returned with those in the kit. Raises: LocalFile."""
    for name, path in damaged.items():
        keep_copy(path, data_folder)
        private_files.write(path, kit[name])


def keep_copy(path: Path, data_folder: Path) -> None:
    """Save what's left of a damaged file. It isn't moved, because a server would generate a key that's missing."""
    if path.exists() and not is_blank(path):
        folder = data_folder / choose_folder_name("files")
        private_files.make_folder(folder)
        private_files.write(folder / path.name, path.read_bytes())


def choose_folder_name(contents: str) -> str:
    return add_timestamp(f"damaged-{contents}")


def add_timestamp(name: str) -> str:
    return time.strftime(f"{name}-%Y%m%d-%H%M%S", time.gmtime())


def is_database_damaged(settings: config.Config) -> bool:
    """Check the whole SQLite database, which can take minutes. Raises: DatabaseUnavailable."""
    path = settings.data_folder / SQLITE_FILE
    return not settings.database.host and path.exists() and inspection.is_sqlite_damaged(path)


def describe_database_repair(target: Path) -> str:
    return tr(
        "The database is damaged, and will be restored from the disks. The damaged one will be kept in {folder}.",
        folder=target,
    )


def move_database(data_folder: Path, target: Path) -> None:
    """Move the SQLite database into `target`. The caller must have locked the data folder. Raises: LocalFile."""
    private_files.make_folder(target)
    for name in (SQLITE_FILE, f"{SQLITE_FILE}-wal", f"{SQLITE_FILE}-shm", DAMAGE_FILE):
        if (data_folder / name).exists():
            private_files.rename(data_folder / name, target / name)
