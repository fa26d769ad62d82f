"""Messages that explain what switching to another release will do, and what the admin can do afterwards."""

from __future__ import annotations

import math
from datetime import datetime
from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import backup_file
from cloudgrpc.core.backups.node_backups import retention_s
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.meta.backups import snapshots
from cloudgrpc.setup import nightly_export, settings_file
from cloudgrpc.setup.release_switch import BACKUPS, ReleaseSwitch, get_version, has_rollback_command, open_database
from cloudgrpc.setup.releases import NAME
from cloudgrpc.terminal import render
from cloudgrpc.terminal.language import current_locale, tr, trn

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

DAY_S = 86_400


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
        if switch.backup_to_restore:
            lines += _describe_restore_losses(switch.backup_to_restore)
        else:
            lines.append(tr("keep all files, accounts and keys"))
        lines += nightly_export.switch_warnings(switch.target / NAME, nightly_export.read_installed())

    if switch.earlier == switch.target:
        lines.append(tr("be irreversible, because the previous release was removed by pip or uninstall"))
    return lines


def _describe_restore_losses(backup: Path) -> list[str]:
    """Return the lines that warn the admin about what will be lost if `--back` restores this backup.

    The files, accounts and payments created since the backup are counted in the current database.
    """
    with open_database() as config:
        made_at = backup_file.read(backup).made_at
        made_at_us = int(datetime.fromisoformat(made_at).timestamp() * SECOND_US)
        files, accounts, payments = snapshots.count_created_since(made_at_us)
    number = current_locale().number
    if has_rollback_command(backup):
        payments_and_revocations = [tr("keep all payments, and leave disabled links and removed shares as they are")]
    else:
        payments_and_revocations = [
            tr("  completed payments: {payments}", payments=number(payments)),
            tr("  disabled links, removed shares and closed accounts will work again"),
        ]
    return [
        tr("roll the server back to {time} and LOSE all changes made since then:", time=render.local_time(made_at)),
        tr("  uploaded files: {files}; new accounts: {accounts}", files=number(files), accounts=number(accounts)),
        trn(
            "  deleted files will reappear, but any deleted more than {n} day ago will be missing their contents",
            "  deleted files will reappear, but any deleted more than {n} days ago will be missing their contents",
            _grace_days(config),
        ),
        tr("  transferred folders will return to their former owners"),
        tr("  anything that has left a shared folder will be visible to its members again"),
        *payments_and_revocations,
        tr("keep device keys, but sign out all sessions and revoke all named admin keys"),
    ]


def build_next_steps(switch: ReleaseSwitch) -> list[str]:
    """Return the hints shown after a switch: how to roll back, or recover changes discarded by a restore."""
    if not switch.has_gateway:
        return [] if switch.is_back else [tr("To roll back:  {cloudgrpc:upgrade --back}")]
    config = settings_file.load_installed()
    if switch.backup_to_restore:
        return [
            trn(
                "You have {n} day to recover the discarded changes from {new_backup}.",
                "You have {n} days to recover the discarded changes from {new_backup}.",
                _grace_days(config),
                new_backup=switch.new_backup,
            ),
            tr(
                'For instructions, see "Installing and upgrading" in the manual. After the recovery period ends, '
                "delete the backups in {folder}.",
                folder=BACKUPS,
            ),
        ]
    if switch.is_back:
        return []
    return [
        trn(
            "To roll back within {n} day:  {cloudgrpc:upgrade --back}",
            "To roll back within {n} days:  {cloudgrpc:upgrade --back}",
            retention_days(config),
        ),
        tr("To upgrade the nodes on other machines:  {cloudgrpc:admin node upgrade}"),
    ]


def _grace_days(config: Config) -> int:
    """Return the number of whole days that the nodes keep deleted chunks."""
    return math.floor(config.upkeep.grace_s / DAY_S)


def retention_days(config: Config) -> int:
    """Return the number of days that the pre-upgrade backup is kept."""
    return math.floor(retention_s(config.upkeep.backup_s, config.upkeep.grace_s) / DAY_S)
