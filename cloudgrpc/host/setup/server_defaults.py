"""The settings that `setup` and `serve` give a server, unless the admin has chosen other values."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.site import INVITATION

if TYPE_CHECKING:
    from cloudgrpc.host.setup.settings_file import SettingsFile


def open_cluster_port(settings: SettingsFile) -> None:
    settings.put_missing("cluster", listen=f"0.0.0.0:{settings.load([]).gateway.port + 1}")


def put_family(settings: SettingsFile) -> None:
    """Make a new server invitation-only, and let its accounts share all of the space."""
    # The default rule is open on loopback and on a database from an earlier release, where anyone could fill the disks.
    settings.put_missing("site", join=INVITATION)
    settings.put_missing("drive", shared_space=True)
    if settings.load([]).drive.shared_space:
        settings.put_missing("drive", new_account_mb=0)
