"""List this machine's secrets, and rotate them while the gateway and nodes are running.

Running processes reload the files when they change.
"""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.encryption import rotation
from cloudgrpc.errors import SecretsConfigured
from cloudgrpc.text import text_files
from cloudgrpc.trust import private_files
from cloudgrpc.trust.secrets import (
    CLUSTER,
    MASTER,
    NAMES,
    file_of,
    folder_of,
    new_master_key,
    new_secret,
    secret_place,
)

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config, Key
    from cloudgrpc.core.encryption.rotation import Lines

ROTATED: dict[str, Key] = {NAMES[key]: key for key in (CLUSTER, MASTER)}

# The time it takes for every process to pick up a change, and for all requests that use the old secret to finish.
SETTLED_S = 2.0


@dataclass(frozen=True)
class SecretStatus:
    """The status of a secret on this machine. It doesn't include the secret itself.

    `fingerprints`: the fingerprint of the active secret, followed by those of the other accepted secrets. Empty if the
    secret doesn't exist yet.

    `changed_at`: the file's modification time as a Unix timestamp, or None if the secret isn't stored in a file.
    """

    name: str
    place: str
    fingerprints: list[str]
    changed_at: float | None


def kept(config: Config) -> list[SecretStatus]:
    """Return the status of every secret, without creating any.

    Raises: SettingsWrong if a secret is corrupt or accessible to other users; LocalFile.
    """
    found = []
    for key, name in NAMES.items():
        path = file_of(config, key)
        text = text_files.decode_leniently(private_files.read(path) or b"") if path else _configured(config, key)
        lines = rotation.lines_of("\n".join([text, *_old(config, key)]))
        place = path or "[{}] {}".format(*key)
        prints = [rotation.print_of(line, is_key=key == MASTER, place=place) for line in lines]
        changed_at = path.stat().st_mtime if path and lines else None
        found.append(SecretStatus(name, secret_place(config, key), prints, changed_at))
    return found


class SecretFile:
    """The file that stores a rotatable secret. `name` is a key of `ROTATED`."""

    def __init__(self, config: Config, name: str) -> None:
        """Locate the secret's file. Raises: SecretsConfigured if the secret is set directly in the settings."""
        self.name = name
        self._key = ROTATED[name]
        path = file_of(config, self._key)
        if path is None:
            section, key = self._key
            raise SecretsConfigured(name=name, section=f"[{section}]", key=key)
        # Resolve symlinks, so that a change replaces the link's target rather than the link itself.
        self.path: Path = path.resolve()
        self._folder = folder_of(config)

    def fingerprints(self) -> list[str]:
        """Return the fingerprints of all the secrets, active one first. Raises: SettingsWrong, LocalFile."""
        return [self._print(line) for line in self._lines()]

    def add(self, line: str = "") -> tuple[str, bool]:
        """Add an accepted secret, and return its fingerprint and whether it was new.

        `line` is the secret, or "" to generate one. It only becomes active immediately if it is the first secret.

        Raises: SettingsWrong, LocalFile.
        """
        line = line or self._fresh()
        added = self._print(line)
        with private_files.changing(self._folder):
            lines = self._lines()
            if line in lines:
                return added, False
            self._write((*lines, line))
        return added, True

    def use(self, fingerprint: str) -> bool:
        """Make this the active secret, and return whether anything changed.

        Raises: SecretUnknown, SettingsWrong, LocalFile.
        """
        with private_files.changing(self._folder):
            lines = self._lines()
            # The secret at index 0 is already the active one.
            place = rotation.place_of(self.fingerprints(), fingerprint)
            if place:
                self._write(rotation.made_first(lines, place))
        return bool(place)

    def remove(self, fingerprint: str) -> None:
        """Stop accepting this secret.

        Raises: SecretUnknown, SecretInUse if it is the active secret, SettingsWrong, LocalFile.
        """
        with private_files.changing(self._folder):
            prints = self.fingerprints()
            self._write(rotation.without(self._lines(), rotation.place_of(prints, fingerprint), prints))

    def unsettled_s(self) -> float:
        """Return the seconds left until every process on this machine has picked up the latest change."""
        return max(0.0, min(SETTLED_S, self.path.stat().st_mtime + SETTLED_S - time.time()))

    def _lines(self) -> Lines:
        content = private_files.read(self.path)
        if content is None:
            return ()
        return rotation.lines_of(text_files.decode_leniently(content))

    def _write(self, lines: Lines) -> None:
        private_files.write(self.path, "".join(f"{line}\n" for line in lines).encode())

    def _print(self, line: str) -> str:
        return rotation.print_of(line, is_key=self._key == MASTER, place=self.path)

    def _fresh(self) -> str:
        return new_master_key() if self._key == MASTER else new_secret()


def _configured(config: Config, key: Key) -> str:
    return str(getattr(getattr(config, key[0]), key[1]))


def _old(config: Config, key: Key) -> tuple[str, ...]:
    return {CLUSTER: config.cluster.old_secrets, MASTER: config.encryption.old_master_keys}.get(key, ())
