"""Read and edit secret files, so that secrets can be rotated without downtime.

A secret file has one value per line. Processes use the first value, but accept any of them. To rotate a secret, append
a new value to the file, then move it to the top. Remove the old value once every process is using the new one.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.errors import SecretInUse, SecretUnknown, SettingsWrong

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

# The minimum length of a secret, the same as in the settings.
MIN_SECRET_LENGTH = 16

MASTER_KEY_BYTES = 32
FINGERPRINT_DIGITS = 8

Lines = tuple[str, ...]


class AnySecret(Protocol):
    """A secret that the gateway and nodes use to authenticate each other. It can be rotated, so read it on each use."""

    @property
    def current(self) -> str: ...

    @property
    def accepted(self) -> Sequence[str]: ...


@dataclass(frozen=True)
class MasterKeys:
    """All master keys by ID. `current` is the ID of the key that wraps new account keys, or "" if there is none."""

    keys: Mapping[str, bytes]
    current: str


def parse_lines(text: str) -> Lines:
    """Return the non-empty lines, in order and without duplicates."""
    return tuple(dict.fromkeys(line for line in map(str.strip, text.splitlines()) if line))


def parse_secrets(text: str, source: object) -> Lines:
    """Return the values in a secret file. `source` identifies the file in error messages.

    Raises: SettingsWrong, whose message never contains a secret.
    """
    lines = parse_lines(text)
    if not lines or min(map(len, lines)) < MIN_SECRET_LENGTH:
        raise SettingsWrong(
            faults=f"{source}: the contents are damaged; each line must be at least {MIN_SECRET_LENGTH} characters"
        )
    return lines


def parse_master_keys(text: str, source: object) -> MasterKeys:
    """Parse the contents of a master key file. Raises: SettingsWrong, whose message never contains a key."""
    lines = parse_lines(text)
    if not lines:
        raise SettingsWrong(faults=f"{source}: the contents are damaged; no master key was found")
    keys = [decode_master_key(line, source) for line in lines]
    return MasterKeys({compute_fingerprint(key): key for key in keys}, compute_fingerprint(keys[0]))


def decode_master_key(line: str, source: object) -> bytes:
    """Decode one line of a master key file. `source` identifies the file in errors. Raises: SettingsWrong."""
    try:
        key = base64.b64decode(line, validate=True)
    except binascii.Error, ValueError:
        key = b""
    if len(key) != MASTER_KEY_BYTES:
        raise SettingsWrong(
            faults=(
                f"{source}: the contents are damaged; a master key must be {MASTER_KEY_BYTES} bytes, encoded in base64"
            )
        )
    return key


def compute_fingerprint(secret: bytes) -> str:
    """Return a prefix of a secret's digest that is safe to display and log. For a master key, this is its ID."""
    return hashlib.sha256(secret).hexdigest()[:FINGERPRINT_DIGITS]


def compute_line_fingerprint(line: str, place: object, *, is_key: bool) -> str:
    """Return the fingerprint of the secret on a line. Set `is_key` for a master key. Raises: SettingsWrong."""
    if is_key:
        return compute_fingerprint(decode_master_key(line, place))
    return compute_fingerprint(parse_secrets(line, place)[0].encode())


def find_fingerprint(fingerprints: Sequence[str], wanted: str) -> int:
    """Return the index of the line with the given fingerprint. Raises: SecretUnknown."""
    if wanted not in fingerprints:
        raise SecretUnknown(fingerprint=wanted, known=", ".join(fingerprints) or "none")
    return fingerprints.index(wanted)


def move_to_front(lines: Lines, index: int) -> Lines:
    return (lines[index], *lines[:index], *lines[index + 1 :])


def remove_line(lines: Lines, index: int, fingerprints: Sequence[str]) -> Lines:
    """Return the lines without the one at `index`. Raises: SecretInUse for the first line, which is in use."""
    if index == 0:
        raise SecretInUse(fingerprint=fingerprints[index], reason="it's currently in use")
    return (*lines[:index], *lines[index + 1 :])
