"""Messages that explain what switching to another release will do, and what the admin can do afterwards."""

from __future__ import annotations

from cloudgrpc.common.language import tr
from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.host.setup.release_switch import BACKUPS, ReleaseSwitch, get_version


def describe_switch(switch: ReleaseSwitch) -> list[str]:
    """Return the lines that tell the admin what a switch will do.

    `earlier` equals `target` if the previous program no longer exists on this machine.
    """
    target = get_version(switch.target)
    earlier = get_version(switch.earlier)
    lines = [tr("restart all services, switching from {earlier} to {target}", target=target, earlier=earlier)]
    if switch.has_gateway:
        lines.append(
            tr("back up the database to {folder} and take the server offline for about a minute", folder=BACKUPS)
        )
        lines.append(tr("keep all files, accounts and keys"))

    if switch.earlier == switch.target:
        lines.append(tr("be irreversible, because the previous release was removed by pip or uninstall"))
    elif _has_migration(switch):
        lines.append(tr("migrate the database (once this succeeds, you can't go back to {earlier})", earlier=earlier))
    return lines


def build_next_steps(switch: ReleaseSwitch) -> list[str]:
    """Return the hints shown after an upgrade."""
    if switch.is_back:
        return []
    lines = []
    if not _has_migration(switch):
        lines.append(tr("To roll back:  {cloudgrpc:upgrade --back}"))
    if switch.has_gateway:
        lines.append(tr("To upgrade the nodes on other machines:  {cloudgrpc:admin node upgrade}"))
    return lines


def _has_migration(switch: ReleaseSwitch) -> bool:
    """Return whether the switch migrates the database. Unless it goes back, its target is this program."""
    return not switch.is_back and switch.schema_step in schema_steps.list_names()[:-1]
