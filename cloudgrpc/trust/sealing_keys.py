"""Store the key that the server uses to seal its recovery kit. The recovery code itself is never stored.

<data folder>/secrets/
  recovery.json       the key for the code that the admin has confirmed
  recovery.new.json   the key for a code that the admin has been given but hasn't confirmed yet
"""

from __future__ import annotations

import secrets
import time
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import RecoveryCodeWrong
from cloudgrpc.trust import private_files
from cloudgrpc.trust.kit_sealing import SealingKey, sealing_key

if TYPE_CHECKING:
    from pathlib import Path

CONFIRMED = "recovery.json"
UNCONFIRMED = "recovery.new.json"


class SealingKeys:
    """The sealing keys in a secrets folder.

    Every method raises SettingsWrong or LocalFile if the key files can't be used.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def confirmed(self) -> SealingKey | None:
        return self._read(CONFIRMED)

    def in_use(self) -> SealingKey | None:
        """Return the key for sealing new kits. A confirmed code is used until its replacement is confirmed."""
        return self.confirmed() or self._read(UNCONFIRMED)

    def new_code(self) -> str:
        """Create a new recovery code, replacing any unconfirmed code."""
        code = recovery_code.new(secrets.choice)
        with private_files.changing(self._folder):
            earlier = self.in_use()
            made_at = max(int(time.time()), earlier.made_at + 1 if earlier else 0)
            private_files.write(self._folder / UNCONFIRMED, msgspec.json.encode(sealing_key(code, made_at)))
        return code

    def confirm(self, code: str) -> None:
        """Confirm the new code, or verify the confirmed code. Raises: RecoveryCodeWrong for any other code."""
        with private_files.changing(self._folder):
            if self._is_key_of(UNCONFIRMED, code):
                private_files.rename(self._folder / UNCONFIRMED, self._folder / CONFIRMED)
            elif not self._is_key_of(CONFIRMED, code):
                raise RecoveryCodeWrong

    def restore(self, content: bytes) -> None:
        """Restore the sealing key from a kit, unless this folder already has the key for a newer code."""
        restored = _decoded(content)
        with private_files.changing(self._folder):
            present = self.confirmed()
            if restored and (present is None or present.made_at < restored.made_at):
                private_files.write(self._folder / CONFIRMED, content)

    def _is_key_of(self, name: str, code: str) -> bool:
        key = self._read(name)
        return key is not None and key == sealing_key(code, key.made_at)

    def _read(self, name: str) -> SealingKey | None:
        return _decoded(private_files.read(self._folder / name) or b"")


def _decoded(content: bytes) -> SealingKey | None:
    """Decode a sealing key, or return None if it is missing or corrupt.

    In that case, the server asks for a new recovery code.
    """
    try:
        return msgspec.json.decode(content, type=SealingKey)
    except ValueError:
        return None
