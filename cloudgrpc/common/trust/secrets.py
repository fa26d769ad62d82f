"""Load this machine's secrets from the settings or the data folder. Missing secrets are created in the data folder.

<data folder>/secrets/    mode 0700; each file 0600
  cluster.key             authenticates the gateway and the nodes to each other
  master.key              encrypts the account keys; without it, no stored file can be read
  digest.key              used to hash sign-in codes and session tokens
  admin.key               authenticates admins
  backed-up.json          what the last backup of these files contained (see secrets_backup.py)

The first two files may have several lines. The first line is the active secret, and the others are also accepted (see
core/encryption/rotation.py).
"""

from __future__ import annotations

import base64
import secrets
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.base.text import text_files
from cloudgrpc.base.text.reasons import format_setting_error
from cloudgrpc.common.system import files
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.watched_file import WatchedFile
from cloudgrpc.core.encryption import rotation
from cloudgrpc.core.encryption.rotation import MASTER_KEY_BYTES, Lines, MasterKeys
from cloudgrpc.errors import LocalFile, SettingsWrong

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.config import Config, Key

CLUSTER: Key = ("cluster", "secret")
MASTER: Key = ("encryption", "master_key")
DIGEST: Key = ("gateway", "digest_key")
ADMIN: Key = ("admin", "key")
SECRET_NAMES: dict[Key, str] = {CLUSTER: "cluster", MASTER: "master", DIGEST: "digest", ADMIN: "admin"}
SUFFIX = ".key"
NO_KEYS = MasterKeys({}, "")


class SharedSecret:
    """A shared secret. `current` is the value sent to the other side, and every value in `accepted` is valid.

    Both are updated when the file changes.
    """

    def __init__(self, lines: WatchedFile[Lines]) -> None:
        self._lines = lines

    @classmethod
    def from_values(cls, *accepted: str) -> SharedSecret:
        return cls(WatchedFile(None, lambda: accepted))

    @property
    def current(self) -> str:
        return self._lines.value[0]

    @property
    def accepted(self) -> Sequence[str]:
        return self._lines.value


def secrets_folder(config: Config) -> Path:
    return config.data_folder / "secrets"


def secret_path(config: Config, section_key: Key) -> Path | None:
    """Return the path of a secret's file, or None if the secret is set directly in the settings.

    The file may not exist yet.
    """
    section, key = section_key
    settings = getattr(config, section)
    if custom_path := getattr(settings, f"{key}_file", ""):
        return Path(custom_path).expanduser().absolute()
    return None if getattr(settings, key) else secrets_folder(config) / f"{SECRET_NAMES[section_key]}{SUFFIX}"


def describe_secret_source(config: Config, section_key: Key) -> str:
    """Describe where a secret is stored, for use in messages."""
    path = secret_path(config, section_key)
    return f"in {path}" if path else "as configured in [{}] {}".format(*section_key)


def ensure_shared_secret(config: Config, section_key: Key) -> str:
    """Return a secret from the settings or the data folder, creating it if necessary.

    Raises: SettingsWrong if the file is corrupt or accessible to other users; LocalFile.
    """
    return rotation.parse_secrets(
        _read_secret(config, section_key, generate_secret), describe_secret_source(config, section_key)
    )[0]


def ensure_cluster_secret(config: Config, clock: Callable[[], float] = time.monotonic) -> SharedSecret:
    """Return the cluster secret from the settings or the data folder, creating it if necessary.

    Raises: SettingsWrong, LocalFile.
    """

    def read(generate: Callable[[], str] | None = None) -> Lines:
        lines = rotation.parse_secrets(_read_secret(config, CLUSTER, generate), describe_secret_source(config, CLUSTER))
        return tuple(dict.fromkeys([*lines, *config.cluster.old_secrets]))

    read(generate_secret)
    return SharedSecret(WatchedFile(secret_path(config, CLUSTER), read, clock))


def ensure_master_keys(config: Config) -> MasterKeys:
    """Return the master keys from the settings or the data folder, creating a key if there are none.

    If encryption at rest is off, no key is created and the result may be empty.

    Raises: SettingsWrong, LocalFile.
    """
    return watch_master_keys(config).value


def load_existing_master_keys(config: Config) -> MasterKeys:
    """Load the master keys like `ensure_master_keys`, but don't create the key file if it's missing."""
    key_file = secret_path(config, MASTER)
    return NO_KEYS if key_file and not files.exists(key_file) else ensure_master_keys(config)


def watch_master_keys(config: Config, clock: Callable[[], float] = time.monotonic) -> WatchedFile[MasterKeys]:
    """Return the master keys like `ensure_master_keys` does, but reload them when the file changes."""
    path = secret_path(config, MASTER)
    source = describe_secret_source(config, MASTER)

    def read(generate: Callable[[], str] | None = None) -> MasterKeys:
        # A missing file is normally an error. In particular, a key that existed at startup must not disappear, because
        # stored data may be encrypted with it.
        if allow_missing and path and not files.exists(path):
            return NO_KEYS
        lines = rotation.parse_lines(_read_secret(config, MASTER, generate))
        return rotation.parse_master_keys("\n".join([*lines, *config.encryption.old_master_keys]), source)

    # `read` uses `allow_missing`. On the first read, the key may only be missing if encryption at rest is off. After
    # that, it may only be missing if it was missing on the first read.
    allow_missing = not config.encryption.at_rest
    allow_missing = read(generate_master_key) is NO_KEYS
    return WatchedFile(path, read, clock)


def is_generated(config: Config, section_key: Key) -> bool:
    """Return whether a secret is stored in the data folder, where admins may not be aware of it."""
    path = secret_path(config, section_key)
    return path is not None and path.parent == secrets_folder(config)


def _read_secret(config: Config, section_key: Key, generate: Callable[[], str] | None) -> str:
    """Return a secret's text from the settings or from its file.

    If the file belongs in the data folder and is missing, `generate` generates its contents.
    """
    path = secret_path(config, section_key)
    if path is None:
        section, key = section_key
        return str(getattr(getattr(config, section), key))
    if is_generated(config, section_key):
        private_files.check_folder(path.parent)
        if generate and private_files.read(path) is None:
            _create_secret_file(path, generate)
    content = private_files.read(path)
    if content is None:
        raise LocalFile(path=path, reason="no longer exists")
    return decode_secret(content, section_key, path)


def decode_secret(content: bytes, section_key: Key, path: Path) -> str:
    """Return the text of a secret's file. Raises: SettingsWrong."""
    try:
        return encodings.decode_digest_key(content) if section_key == DIGEST else text_files.decode(content)
    except text_files.NotUnicodeError as error:
        raise SettingsWrong(faults=format_setting_error(str(path), text_files.UNREADABLE_SECRET)) from error


def check_encodings(config: Config) -> None:
    """Check that every existing secret file can be decoded. Raises: SettingsWrong, LocalFile."""
    for section_key in SECRET_NAMES:
        if path := secret_path(config, section_key):
            decode_secret(private_files.read(path, is_secret=False) or b"", section_key, path)


def _create_secret_file(path: Path, generate: Callable[[], str]) -> None:
    """Create a secret's file. If two processes race, the first creates the file and both read it."""
    with private_files.lock_folder(path.parent):
        if private_files.read(path) is None:
            private_files.write(path, f"{generate()}\n".encode())


def generate_secret() -> str:
    return secrets.token_urlsafe(32)


def generate_master_key() -> str:
    return base64.b64encode(secrets.token_bytes(MASTER_KEY_BYTES)).decode()
