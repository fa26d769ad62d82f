"""Store the key that the server uses to seal its recovery kit. The recovery code itself is never stored.

<data folder>/secrets/
  recovery.json       the key for the code that the admin has confirmed
  recovery.new.json   the key for a code that the admin has been given but hasn't confirmed yet
  recovery.needed     an empty marker on a new server, which accepts no uploads until its first code is confirmed
"""

from __future__ import annotations

import os
import secrets
import time
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.recovery_kit_sealing import SealingKey, derive_sealing_key
from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import RecoveryCodeExists, RecoveryCodeWrong

if TYPE_CHECKING:
    from pathlib import Path

CONFIRMED_FILE = "recovery.json"
UNCONFIRMED_FILE = "recovery.new.json"
NEEDED_MARKER = "recovery.needed"


class SealingKeys:
    """The sealing keys in a secrets folder.

    Every method raises SettingsWrong or LocalFile if the key files can't be used.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def load_confirmed_key(self) -> SealingKey | None:
        return self._read(CONFIRMED_FILE)

    def load_current_key(self) -> SealingKey | None:
        """Return the key for sealing new kits. A confirmed code is used until its replacement is confirmed."""
        return self.load_confirmed_key() or self._read(UNCONFIRMED_FILE)

    def require_code(self) -> None:
        """Make the server wait for a confirmed code before it accepts uploads."""
        with private_files.lock_folder(self._folder):
            private_files.write(self._folder / NEEDED_MARKER, b"")

    def is_code_awaited(self) -> bool:
        return os.access(self._folder / NEEDED_MARKER, os.F_OK) and self.load_confirmed_key() is None

    def create_code(self, *, only_first: bool = False, newer_than: int = 0) -> str:
        """Create a new recovery code, replacing any unconfirmed code. `newer_than` is the date of the nodes' code.

        Raises: RecoveryCodeExists if `only_first` is set and a code has been confirmed.
        """
        code = recovery_code.generate(secrets.choice)
        with private_files.lock_folder(self._folder):
            if only_first and self.load_confirmed_key():
                raise RecoveryCodeExists
            previous = self.load_current_key()
            made_at = max(int(time.time()), newer_than + 1, previous.made_at + 1 if previous else 0)
            private_files.write(self._folder / UNCONFIRMED_FILE, msgspec.json.encode(derive_sealing_key(code, made_at)))
        return code

    def confirm(self, code: str, *, only_first: bool = False) -> None:
        """Confirm the new code, or verify the confirmed code.

        Raises: RecoveryCodeWrong for any other code; RecoveryCodeExists if `only_first` is set and a different code has
        been confirmed.
        """
        with private_files.lock_folder(self._folder):
            if only_first and self.load_confirmed_key() and not self._matches_code(CONFIRMED_FILE, code):
                raise RecoveryCodeExists
            if self._matches_code(UNCONFIRMED_FILE, code):
                private_files.rename(self._folder / UNCONFIRMED_FILE, self._folder / CONFIRMED_FILE)
            elif not self._matches_code(CONFIRMED_FILE, code):
                raise RecoveryCodeWrong
            private_files.delete(self._folder / NEEDED_MARKER)

    def is_awaiting_confirmation(self, code: str) -> bool:
        return self._matches_code(UNCONFIRMED_FILE, code)

    def restore(self, content: bytes) -> None:
        """Restore the sealing key from a kit, unless this folder already has the key for a newer code."""
        restored = _decode_key(content)
        with private_files.lock_folder(self._folder):
            current = self.load_confirmed_key()
            if restored and (current is None or current.made_at < restored.made_at):
                private_files.write(self._folder / CONFIRMED_FILE, content)

    def _matches_code(self, name: str, code: str) -> bool:
        key = self._read(name)
        return key is not None and key == derive_sealing_key(code, key.made_at)

    def _read(self, name: str) -> SealingKey | None:
        return _decode_key(private_files.read(self._folder / name) or b"")


def _decode_key(content: bytes) -> SealingKey | None:
    """Decode a sealing key, or return None if it is missing or corrupt.

    In that case, the server asks for a new recovery code.
    """
    try:
        return msgspec.json.decode(content, type=SealingKey)
    except ValueError:
        return None
