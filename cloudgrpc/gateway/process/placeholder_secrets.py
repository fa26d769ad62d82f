"""Stop a new server from starting with a placeholder admin key, and warn about placeholder secrets otherwise.

An existing server is never blocked, because an upgrade must not take it down. The other secrets are never rejected
either: a server that's recovered into a new database needs its original secrets to reach its nodes and accept its
users' access keys.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.trust.secrets import ADMIN, DIGEST, ensure_shared_secret
from cloudgrpc.core.monitoring import placeholders
from cloudgrpc.core.monitoring.admin_warnings import PlaceholderAdminKey
from cloudgrpc.errors import SettingsWrong

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning


def check_new_server(config: Config) -> None:
    """Reject a placeholder admin key if other machines can reach the gateway.

    Raises: SettingsWrong, LocalFile.
    """
    if config.is_reachable and placeholders.is_placeholder(ensure_shared_secret(config, ADMIN)):
        raise SettingsWrong(faults=PlaceholderAdminKey().message)


class PlaceholderSecretMonitor:
    """Warns if any of the secrets that this gateway accepts are placeholders."""

    def __init__(self, config: Config, cluster_secret: AnySecret) -> None:
        self._admin_key = ensure_shared_secret(config, ADMIN)
        self._digest_key = ensure_shared_secret(config, DIGEST)
        self._cluster_secret = cluster_secret

    async def get_warnings(self) -> list[AdminWarning]:
        # The cluster secret can be rotated while the gateway is running, so read it on every check.
        return placeholders.list_warnings(
            admin_key=self._admin_key, cluster_secrets=self._cluster_secret.accepted, digest_key=self._digest_key
        )
