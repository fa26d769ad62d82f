"""Take the admin key, digest key and cluster secret from a recovery kit that's newer than the data folder.

A secret is usually replaced because it has leaked, so putting back an older data folder mustn't undo that.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.common.trust import private_files, secrets_backup
from cloudgrpc.common.trust.secret_files import list_statuses
from cloudgrpc.common.trust.secrets import MASTER, SECRET_NAMES, SUFFIX, secret_path, secrets_folder
from cloudgrpc.core.clock import SECOND_US

if TYPE_CHECKING:
    from collections.abc import Collection
    from pathlib import Path

    from cloudgrpc.config import Config, Key

# The time at which the newest kit that this folder has sent, or caught up with, was sealed.
DATE_FILE = "kit-date"


def read_known_date(config: Config) -> int | None:
    """Return the time up to which the nodes' kits have nothing new, if known. Raises: SettingsWrong, LocalFile."""
    try:
        return int(private_files.read(secrets_folder(config) / DATE_FILE, is_secret=False) or b"")
    except ValueError:
        return None


def advance_known_date(config: Config, sealed_at_us: int) -> None:
    """Raises: SettingsWrong, LocalFile."""
    with private_files.lock_folder(secrets_folder(config)):
        if sealed_at_us > (read_known_date(config) or 0):
            private_files.write(secrets_folder(config) / DATE_FILE, f"{sealed_at_us}\n".encode())


def list_outdated(config: Config, sealed_at_us: int, settings_path: Path | None) -> list[Key]:
    """Return the secrets that haven't changed here since a kit was sealed. Master keys are merged instead.

    Raises: SettingsWrong, LocalFile.
    """
    known_at_us = read_known_date(config)
    if known_at_us is not None and sealed_at_us <= known_at_us:
        return []
    # Copying a folder can reset its files' times, but a secret that was in an earlier kit is older than this one.
    delivered = set(secrets_backup.read_delivery(config).fingerprints) if known_at_us else set()
    settings_changed_at = settings_path.stat().st_mtime if settings_path and settings_path.exists() else 0
    outdated = []
    for key, status in zip(SECRET_NAMES, list_statuses(config), strict=True):
        changed_at_us = (status.changed_at or settings_changed_at) * SECOND_US
        if key != MASTER and (changed_at_us <= sealed_at_us or set(status.fingerprints) <= delivered):
            outdated.append(key)
    return outdated


def replace_files(config: Config, kit: dict[str, bytes], keys: Collection[Key]) -> Path | None:
    """Write the kit's version of these secrets' files. Return the folder with the old ones, or None if none differed.

    Raises: SettingsWrong, LocalFile.
    """
    copies = config.data_folder / time.strftime("replaced-secrets-%Y%m%d-%H%M%S", time.gmtime())
    has_changed = False
    for key in keys:
        name = f"{SECRET_NAMES[key]}{SUFFIX}"
        # If the secret is in the settings, this file takes over once they've been restored too.
        path = (secret_path(config, key) or secrets_folder(config) / name).resolve()
        old_content = private_files.read(path)
        content = kit.get(f"secrets/{name}")
        if content is None or content == old_content or (old_content is None and _is_set_to(config, key, content)):
            continue
        private_files.make_folder(copies)
        if old_content is not None:
            private_files.write(copies / name, old_content)
        with private_files.lock_folder(secrets_folder(config)):
            private_files.write(path, content)
        has_changed = True
    return copies if has_changed else None


def _is_set_to(config: Config, key: Key, content: bytes) -> bool:
    section, name = key
    return bool(getattr(getattr(config, section), name).encode() == content.strip())
