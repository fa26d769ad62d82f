"""Read the keys that decrypt an installation's backups and files from its recovery kit."""

from __future__ import annotations

from dataclasses import dataclass, field

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.common.trust import kit_master_keys
from cloudgrpc.common.trust.secrets import NO_KEYS
from cloudgrpc.core.encryption import rotation
from cloudgrpc.host.setup.settings_file import SettingsFile


@dataclass(frozen=True)
class RecoveryKitSecrets:
    """An installation's keys.

    Without encryption at rest there may be no master key, in which case backups are sealed with the digest key.
    """

    master_keys: rotation.MasterKeys = field(repr=False)
    digest_key: str = field(repr=False)

    @property
    def backup_keys(self) -> list[bytes]:
        return [*self.master_keys.keys.values(), self.digest_key.encode()]


def read_secrets(kit: dict[str, bytes]) -> RecoveryKitSecrets:
    """Read the keys from `kit`, which maps the recovery kit's file names to their contents."""

    def read_text(name: str) -> str:
        return encodings.decode_leniently(kit.get(name, b""))

    # The admin may have put the secrets in the settings. Tolerate errors, since other settings may refer to missing
    # files.
    config = SettingsFile(read_text("config.toml"), read_text(".env")).load(tolerated=[])
    lines = "\n".join(kit_master_keys.list_lines(kit, config))
    digest_key = config.gateway.digest_key or encodings.decode_digest_key(kit.get("secrets/digest.key", b""))
    return RecoveryKitSecrets(
        rotation.parse_master_keys(lines, "master.key") if lines.strip() else NO_KEYS, digest_key.strip()
    )
