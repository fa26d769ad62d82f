"""List this machine's secrets, and rotate them while the gateway and nodes are running.

Running processes reload the files when they change.
"""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.secrets import (
    CLUSTER,
    DIGEST,
    MASTER,
    SECRET_NAMES,
    decode_secret,
    describe_secret_source,
    generate_master_key,
    generate_secret,
    secret_path,
    secrets_folder,
)
from cloudgrpc.core.encryption import rotation
from cloudgrpc.errors import SecretsConfigured

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config, Key
    from cloudgrpc.core.encryption.rotation import Lines

ROTATABLE_SECRETS: dict[str, Key] = {SECRET_NAMES[key]: key for key in (CLUSTER, MASTER)}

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


def list_statuses(config: Config) -> list[SecretStatus]:
    """Return the status of every secret, without creating any.

    Raises: SettingsWrong if a secret is corrupt or accessible to other users; LocalFile.
    """
    statuses = []
    for key, name in SECRET_NAMES.items():
        path = secret_path(config, key)
        text = _read_for_fingerprint(path, key) if path else _configured_secret(config, key)
        lines = rotation.parse_lines("\n".join([text, *_old_secrets(config, key)]))
        source = path or "[{}] {}".format(*key)
        fingerprints = [rotation.compute_line_fingerprint(line, is_key=key == MASTER, place=source) for line in lines]
        changed_at = path.stat().st_mtime if path and lines else None
        statuses.append(SecretStatus(name, describe_secret_source(config, key), fingerprints, changed_at))
    return statuses


class SecretFile:
    """The file that stores a rotatable secret. `name` is a key of `ROTATABLE_SECRETS`."""

    def __init__(self, config: Config, name: str) -> None:
        """Locate the secret's file. Raises: SecretsConfigured if the secret is set directly in the settings."""
        self.name = name
        self._key = ROTATABLE_SECRETS[name]
        path = secret_path(config, self._key)
        if path is None:
            section, key = self._key
            raise SecretsConfigured(name=name, section=f"[{section}]", key=key)
        # Resolve symlinks, so that a change replaces the link's target rather than the link itself.
        self.path: Path = path.resolve()
        self._folder = secrets_folder(config)

    def fingerprints(self) -> list[str]:
        """Return the fingerprints of all the secrets, active one first. Raises: SettingsWrong, LocalFile."""
        return [self._compute_fingerprint(line) for line in self._read_lines()]

    def add(self, line: str = "") -> tuple[str, bool]:
        """Add an accepted secret, and return its fingerprint and whether it was new.

        `line` is the secret, or "" to generate one. It only becomes active immediately if it is the first secret.

        Raises: SettingsWrong, LocalFile.
        """
        line = line or self._generate()
        fingerprint = self._compute_fingerprint(line)
        with private_files.lock_folder(self._folder):
            lines = self._read_lines()
            if line in lines:
                return fingerprint, False
            self._write((*lines, line))
        return fingerprint, True

    def use(self, fingerprint: str) -> bool:
        """Make this the active secret, and return whether anything changed.

        Raises: SecretUnknown, SettingsWrong, LocalFile.
        """
        with private_files.lock_folder(self._folder):
            lines = self._read_lines()
            # The secret at index 0 is already the active one.
            index = rotation.find_fingerprint(self.fingerprints(), fingerprint)
            if index:
                self._write(rotation.move_to_front(lines, index))
        return bool(index)

    def remove(self, fingerprint: str) -> None:
        """Stop accepting this secret.

        Raises: SecretUnknown, SecretInUse if it is the active secret, SettingsWrong, LocalFile.
        """
        with private_files.lock_folder(self._folder):
            fingerprints = self.fingerprints()
            self._write(
                rotation.remove_line(
                    self._read_lines(), rotation.find_fingerprint(fingerprints, fingerprint), fingerprints
                )
            )

    def propagation_remaining_s(self) -> float:
        """Return the seconds left until every process on this machine has picked up the latest change."""
        return max(0.0, min(SETTLED_S, self.path.stat().st_mtime + SETTLED_S - time.time()))

    def _read_lines(self) -> Lines:
        content = private_files.read(self.path)
        if content is None:
            return ()
        return rotation.parse_lines(decode_secret(content, self._key, self.path))

    def _write(self, lines: Lines) -> None:
        private_files.write(self.path, "".join(f"{line}\n" for line in lines).encode())

    def _compute_fingerprint(self, line: str) -> str:
        return rotation.compute_line_fingerprint(line, is_key=self._key == MASTER, place=self.path)

    def _generate(self) -> str:
        return generate_master_key() if self._key == MASTER else generate_secret()


def _read_for_fingerprint(path: Path, key: Key) -> str:
    content = private_files.read(path) or b""
    # The records of saved kits have the digest key's fingerprint without its byte-order mark.
    return encodings.decode_leniently(content) if key == DIGEST else decode_secret(content, key, path)


def _configured_secret(config: Config, key: Key) -> str:
    return str(getattr(getattr(config, key[0]), key[1]))


def _old_secrets(config: Config, key: Key) -> tuple[str, ...]:
    return {CLUSTER: config.cluster.old_secrets, MASTER: config.encryption.old_master_keys}.get(key, ())
