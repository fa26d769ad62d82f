"""Load the secrets that an export needs, either from this machine or from a recovery kit."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import recovery_kit
from cloudgrpc.common.trust.secrets import (
    DIGEST,
    MASTER,
    NO_KEYS,
    ensure_master_keys,
    ensure_shared_secret,
    secret_path,
)
from cloudgrpc.errors import ExportNeedsSecrets
from cloudgrpc.host.setup.recovery_kit_secrets import RecoveryKitSecrets, read_secrets

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.config import Config, Key


def from_machine(config: Config) -> RecoveryKitSecrets:
    """Read the gateway's secrets without creating any. Raises: ExportNeedsSecrets, SettingsWrong, LocalFile."""
    if not _has_secret(config, DIGEST):
        raise ExportNeedsSecrets
    return RecoveryKitSecrets(
        ensure_master_keys(config) if _has_secret(config, MASTER) else NO_KEYS, ensure_shared_secret(config, DIGEST)
    )


def from_recovery_kit(kit: Path | None, node_folders: Sequence[Path]) -> RecoveryKitSecrets:
    """Read the secrets from a recovery kit file, or from the sealed kit in the nodes' folders.

    For a sealed kit, prompt for the recovery code. Raises: the same as `open_kit`.
    """
    return read_secrets(recovery_kit.open_kit(kit) if kit else recovery_kit.open_newest(node_folders))


def _has_secret(config: Config, secret: Key) -> bool:
    path = secret_path(config, secret)
    return path is None or path.exists()
