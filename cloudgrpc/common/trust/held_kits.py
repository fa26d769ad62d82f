"""Remember which missing master keys are stopping the gateway from updating the nodes' recovery kits.

The gateway writes their IDs to `secrets/missing-keys.json`, so that commands can check without an admin key. An ID
stops counting once its key has been added.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.secrets import load_existing_master_keys, secrets_folder
from cloudgrpc.errors import RecoveryKitHeldBack

if TYPE_CHECKING:
    from cloudgrpc.config import Config

RECORD_FILE = "missing-keys.json"


def record_missing_keys(config: Config, key_ids: list[str]) -> None:
    """Raises: SettingsWrong, LocalFile."""
    if key_ids != _read_record(config):
        with private_files.lock_folder(secrets_folder(config)):
            private_files.write(secrets_folder(config) / RECORD_FILE, msgspec.json.encode(key_ids))


def list_missing_keys(config: Config) -> list[str]:
    """Raises: SettingsWrong, LocalFile."""
    return [key_id for key_id in _read_record(config) if key_id not in load_existing_master_keys(config).keys]


def check_none_missing(config: Config) -> None:
    """Raises: RecoveryKitHeldBack, SettingsWrong, LocalFile."""
    for key_id in list_missing_keys(config):
        raise RecoveryKitHeldBack(key_id=key_id)


def _read_record(config: Config) -> list[str]:
    content = private_files.read(secrets_folder(config) / RECORD_FILE, is_secret=False)
    try:
        return msgspec.json.decode(content or b"[]", type=list[str])
    except ValueError:
        return []
