"""`secrets list`: print each secret's location, fingerprints and age, but never its value."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.views import charts
from cloudgrpc.client.terminal import render
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secret_files import list_statuses
from cloudgrpc.common.trust.secrets import secrets_folder
from cloudgrpc.common.trust.secrets_backup import read_last_backup, read_saved_fingerprints, read_sealed_fingerprints
from cloudgrpc.core.units import format_rfc3339

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.common.trust.secret_files import SecretStatus
    from cloudgrpc.config import Config

TITLES = ["Name", "In use", "Also accepted", "Changed", "Saved", "Where"]
MICROS_PER_SECOND = 1_000_000


def show(config: Config, args: argparse.Namespace, _role_args: argparse.Namespace) -> None:
    statuses = list_statuses(config)
    saved = read_saved_fingerprints(config)
    if args.json:
        render.print_json([_to_json(secret, saved) for secret in statuses])
        return
    now = datetime.now(UTC)
    render.print_table(TITLES, [_format_row(secret, saved, now) for secret in statuses])
    print()
    backup = read_last_backup(config)
    if read_sealed_fingerprints(config):
        print("The recovery code is confirmed, and its encrypted recovery kit is stored on a node.")
    elif SealingKeys(secrets_folder(config)).load_confirmed_key():
        print(
            "The recovery code is confirmed, but its encrypted recovery kit isn't stored on any node yet. Start or "
            "upgrade a node."
        )
    else:
        common.print_status(f"You don't have a confirmed recovery code. Get one with: {format_command('secrets code')}")
    if backup.made_at:
        age = charts.format_time_ago(_format_utc_time(backup.made_at), now)
        print(f"The last backup was created {age}: {render.printable(backup.file)}")


def _format_row(secret: SecretStatus, saved: set[str], now: datetime) -> list[str]:
    """Return the table row for a secret.

    The first fingerprint is the one in use; the others are only accepted. "Saved" shows whether the recovery code or
    the last backup covers all of them.
    """
    first = secret.fingerprints[:1]
    others = secret.fingerprints[1:]
    backed_up = ""
    if first:
        backed_up = "yes" if _is_saved(secret, saved) else "no"
    return [
        secret.name,
        *(first or ["not created yet"]),
        ", ".join(others),
        charts.format_time_ago(_format_utc_time(secret.changed_at), now) if secret.changed_at else "",
        backed_up,
        render.printable(secret.place),
    ]


def _to_json(secret: SecretStatus, saved: set[str]) -> dict[str, object]:
    """Return a secret's metadata as JSON data. changed_at is in UTC, or null if the secret isn't in a file."""
    return {
        "name": secret.name,
        "place": secret.place,
        "fingerprints": secret.fingerprints,
        "changed_at": _format_utc_time(secret.changed_at) if secret.changed_at else None,
        "is_saved": _is_saved(secret, saved),
    }


def _is_saved(secret: SecretStatus, saved: set[str]) -> bool:
    return set(secret.fingerprints) <= saved


def _format_utc_time(seconds: float) -> str:
    return format_rfc3339(int(seconds * MICROS_PER_SECOND))
