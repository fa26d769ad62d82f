"""Read the master keys in a recovery kit, which may be in its key file or in its settings."""

from __future__ import annotations

import tempfile
from pathlib import Path

from cloudgrpc import config
from cloudgrpc.base.old_formats import encodings
from cloudgrpc.common.trust.secrets_backup import SETTINGS_FILES
from cloudgrpc.core.encryption import rotation


def list_lines(kit: dict[str, bytes], settings: config.Config) -> rotation.Lines:
    """Return the keys as lines of a key file, current key first. `settings` are the kit's own."""
    in_file = encodings.decode_leniently(kit.get("secrets/master.key", b""))
    encryption = settings.encryption
    return rotation.parse_lines("\n".join([encryption.master_key, in_file, *encryption.old_master_keys]))


def load_settings(kit: dict[str, bytes]) -> config.Config:
    """Load the kit's settings, tolerating errors because they may refer to missing files."""
    with tempfile.TemporaryDirectory() as name:
        for file_name in SETTINGS_FILES:
            Path(name, file_name).write_bytes(kit.get(file_name, b""))
        return config.load(None, {}, None, Path(name), [])
