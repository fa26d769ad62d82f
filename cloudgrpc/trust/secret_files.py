"""List the secrets of this machine, and rotate them while gateway and nodes run. These read changed files again."""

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

# This long after a change, every process has read it, and all calls with the old secret are over.
SETTLED_S = 2.0


@dataclass(frozen=True)
class SecretStatus:
    """The state of one secret on this machine, without the secret itself.

    `fingerprints`: first that of the secret in use, then those of the others that are accepted; empty if none exists
    yet.
    `changed_at`: when its file changed, in seconds since 1970; None if it is in no file.
    """

    name: str
    place: str
    fingerprints: list[str]
    changed_at: float | None


def kept(config: Config) -> list[SecretStatus]:
    """Return the state of all secrets, without creating any.

    Raises: SettingsWrong if one is damaged or accessible to other users; LocalFile.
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
    """The file of a secret that can be rotated. `name`: one of ROTATED."""

    def __init__(self, config: Config, name: str) -> None:
        """Find the secret's file. Raises: SecretsConfigured if the settings contain the secret itself."""
        self.name = name
        self._key = ROTATED[name]
        path = file_of(config, self._key)
        if path is None:
            section, key = self._key
            raise SecretsConfigured(name=name, section=f"[{section}]", key=key)
        # The path is resolved, so that a change replaces the file that a link points to, and not the link.
        self.path: Path = path.resolve()
        self._folder = folder_of(config)

    def fingerprints(self) -> list[str]:
        """Return the fingerprint of the secret in use, then those of the others. Raises: SettingsWrong, LocalFile."""
        return [self._print(line) for line in self._lines()]

    def add(self, line: str = "") -> tuple[str, bool]:
        """Accept a further secret. It is in use immediately only if it is the first one.

        `line`: the secret; "" creates one. Return its fingerprint and whether it was new. Raises: SettingsWrong,
        LocalFile.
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
        """Use this secret from now on, and return whether that changed anything.

        Raises: SecretUnknown, SettingsWrong, LocalFile.
        """
        with private_files.changing(self._folder):
            lines = self._lines()
            # This is the index of the secret's line. The line at index 0 is in use already.
            place = rotation.place_of(self.fingerprints(), fingerprint)
            if place:
                self._write(rotation.made_first(lines, place))
        return bool(place)

    def remove(self, fingerprint: str) -> None:
        """Stop accepting this secret.

        Raises: SecretUnknown, SecretInUse for the one in use, SettingsWrong, LocalFile.
        """
        with private_files.changing(self._folder):
            prints = self.fingerprints()
            self._write(rotation.without(self._lines(), rotation.place_of(prints, fingerprint), prints))

    def unsettled_s(self) -> float:
        """Return how many seconds it takes until all processes on this machine use the last change."""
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
