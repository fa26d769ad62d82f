"""Read the admin key from the settings or the data folder, or prompt for it."""

from __future__ import annotations

import getpass
import sys
from typing import TYPE_CHECKING

from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.secrets import ADMIN, decode_secret, secrets_folder
from cloudgrpc.errors import AdminKeyMissing

if TYPE_CHECKING:
    from cloudgrpc.config import Config


def load_admin_key(config: Config, *, may_ask: bool = True) -> str:
    """Return the admin key. Raises: AdminKeyMissing, LocalFile; SettingsWrong if the file is exposed or invalid."""
    path = secrets_folder(config) / "admin.key"
    # The file only exists on the gateway's machine.
    key = config.admin.key or decode_secret(private_files.read(path) or b"", ADMIN, path).strip()
    if not key and may_ask:
        key = _prompt_for_key()
    if not key:
        raise AdminKeyMissing(place=path)
    return key


def _prompt_for_key() -> str:
    """Prompt for the admin key. Return "" if there's no terminal or no input."""
    if not (sys.stdin.isatty() and sys.stderr.isatty()):
        return ""
    try:
        return getpass.getpass("Admin key (hidden): ").strip()
    except EOFError:
        return ""
