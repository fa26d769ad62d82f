"""`secrets add`, `use` and `remove`: the three steps for rotating a secret without downtime."""

from __future__ import annotations

import getpass
import math
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.admin.client import AdminClient
from cloudgrpc.admin.commands import common
from cloudgrpc.admin.key import load_admin_key
from cloudgrpc.admin.role import connect_to_gateway
from cloudgrpc.admin.secrets.code import offer_replacement
from cloudgrpc.core.encryption import rotation
from cloudgrpc.deployment import format_command
from cloudgrpc.errors import (
    CloudError,
    LocalFile,
    NotOffered,
    NotSignedIn,
    RecoveryCodeOutdated,
    SecretInUse,
    Unavailable,
    UsageWrong,
)
from cloudgrpc.terminal import render
from cloudgrpc.text import text_files
from cloudgrpc.text.reasons import describe_os_error
from cloudgrpc.trust.newer_codes import NewerCodes
from cloudgrpc.trust.secret_files import SecretFile

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.config import Config

PROG = "cloudgrpc secrets"
MASTER = "master"
STDIN = "-"
OTHER_MACHINES = {
    "cluster": "every machine whose gateway or nodes don't share this data folder",
    MASTER: "every other gateway that uses the same database",
}


def add(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    file = SecretFile(config, args.name)
    if not args.source:
        offer_replacement(config, role_args.invocation)
    added, is_new = file.add(_read_secret(args.source) if args.source else "")
    if not is_new:
        _print_lines([f"{added} is already accepted. Nothing was changed."])
        return
    in_use = file.fingerprints()[0]
    if in_use == added:
        _print_lines([f"{added} is now in use. There was no previous secret."])
        return
    _print_lines(
        [
            f"{added} is now accepted. {in_use} is still in use.",
            "",
            f"Next, add it on {OTHER_MACHINES[args.name]}:",
            (
                f"  {format_command('secrets add', args.name, '--from', '-')}     (the secret is the last line of "
                f"{file.path})"
            ),
            f"Once they all accept it, run this on each one:   {format_command('secrets use', args.name, added)}",
        ]
    )


def use(config: Config, args: argparse.Namespace, _role_args: argparse.Namespace) -> None:
    """Switch to an accepted secret and print the next steps. The previous secret is still accepted."""
    file = SecretFile(config, args.name)
    previous = file.fingerprints()[:1]
    # Fail early with SecretUnknown if the fingerprint is wrong, rather than after making the admin wait.
    rotation.find_fingerprint(file.fingerprints(), args.fingerprint)
    if args.name == MASTER:
        _check_kits_are_delivered(config)
    _wait_until_applied(file)
    if not file.use(args.fingerprint):
        _print_lines([f"{args.fingerprint} is already in use. Nothing was changed."])
        return
    lines = [f"{args.fingerprint} is now in use. {previous[0]} is still accepted.", ""]
    if args.name == MASTER:
        lines += [
            (
                "A recovery code covers the new key, but existing recovery kit files don't. Save a new kit:   "
                f"{format_command('secrets backup FILE')}"
            ),
            "The gateway is rewrapping all account keys in the background. Files won't change. When it finishes, run:",
            f"  {format_command('secrets remove', MASTER, previous[0])}",
            (
                "After that, the recovery code won't unlock earlier backups. To keep access to them, save a recovery "
                "kit file first."
            ),
        ]
    else:
        lines += [
            (
                f"Next, run this on {OTHER_MACHINES[args.name]}:   "
                f"{format_command('secrets use', args.name, args.fingerprint)}"
            ),
            (
                "Once they've all switched, run this on each one:   "
                f"{format_command('secrets remove', args.name, previous[0])}"
            ),
        ]
    _print_lines(lines)


def remove(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    """Stop accepting an old secret, once all processes have applied the last change.

    The secret in use (the first one) can't be removed. Nor can a master key that still wraps an account key or is
    needed to recover from the nodes. Raises: SecretInUse.
    """
    file = SecretFile(config, args.name)
    fingerprints = file.fingerprints()
    if rotation.find_fingerprint(fingerprints, args.fingerprint) == 0:
        raise SecretInUse(fingerprint=args.fingerprint, reason="it's currently in use")
    if args.name == MASTER:
        _check_kits_are_delivered(config)
        # Until the change is applied, a process could still wrap a new account's key with the previous master key.
        _wait_until_applied(file)
        if not _release_master_key(config, args, role_args):
            return
    elif not common.confirm_unless_yes(
        args, [f"Machines that only have {args.fingerprint} will be rejected."], "Remove the secret?"
    ):
        return
    _wait_until_applied(file)
    file.remove(args.fingerprint)
    _print_lines([f"{args.fingerprint} is no longer accepted."])
    if args.name == MASTER:
        _print_lines(
            ["To restore earlier metadata backups, you'll now need a recovery kit file that contains this secret."]
        )


def _check_kits_are_delivered(config: Config) -> None:
    """While the gateway writes no recovery kits, no sheet would unlock a new key. Raises: RecoveryCodeOutdated."""
    for report in NewerCodes(config).find():
        if report.is_local:
            raise RecoveryCodeOutdated(node_id=report.node_id)


def _release_master_key(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> bool:
    """Make sure the server no longer needs a master key, and return whether to remove it.

    If the gateway can't be checked, ask the user instead. Raises: SecretInUse.
    """
    try:
        with connect_to_gateway(config, role_args) as gateway:
            client = AdminClient(gateway, load_admin_key(config))
            _check_unused_by_accounts(client, args.fingerprint)
            _back_up_without_key(client, args.fingerprint)
    except (Unavailable, NotSignedIn, NotOffered) as error:
        print(
            render.printable(f"Couldn't check with the gateway whether this key is still needed: {error}"),
            file=sys.stderr,
        )
        print(f"Files and backups encrypted with {args.fingerprint} can't be read without it.", file=sys.stderr)
        return common.confirm_unless_yes(args, [], "Remove the secret anyway?")
    return True


def _check_unused_by_accounts(client: AdminClient, key_id: str) -> None:
    needed = sum(key.accounts for key in client.list_master_keys() if key.key_id == key_id)
    if needed:
        reason = f"the gateway is still rewrapping the keys of {render.count(needed, 'account')} protected by it"
        raise SecretInUse(fingerprint=key_id, reason=reason)


def _back_up_without_key(client: AdminClient, key_id: str) -> None:
    """Create a full backup on the nodes, so that recovering from them doesn't need master key `key_id`.

    The key is about to be removed from the encrypted recovery kits on the nodes. The backup that the gateway makes
    after `secrets use` isn't enough, because another gateway may have used this key to append to that backup's change
    log. Raises: SecretInUse.
    """
    if not client.status().backup_made_at and not client.list_node_backups().backups:
        return
    print("Creating a backup on the nodes that doesn't need this key…", file=sys.stderr, flush=True)
    try:
        client.list_node_backups(make_first=True)
    except CloudError as error:
        reason = (
            f"the backup on the nodes may still need it, and creating a new backup failed: {str(error).rstrip('.')}"
        )
        raise SecretInUse(fingerprint=key_id, reason=reason) from error


def _read_secret(source: str) -> str:
    """Read one secret from a file, or from standard input for "-". Raises: UsageWrong, LocalFile.

    Secrets are never passed as arguments, because other users on this machine can see a process's arguments.
    """
    if source == STDIN:
        is_interactive = sys.stdin.isatty() and sys.stderr.isatty()
        text = getpass.getpass("Secret (hidden): ") if is_interactive else sys.stdin.read()
    else:
        try:
            text = text_files.decode_leniently(Path(source).read_bytes())
        except OSError as error:
            raise LocalFile(path=source, reason=describe_os_error(error)) from error
    lines = rotation.parse_lines(text)
    if len(lines) != 1:
        raise UsageWrong(
            reason=f"--from {source} must contain exactly one line with one secret (found {len(lines)} lines)"
        )
    return lines[0]


def _wait_until_applied(file: SecretFile) -> None:
    """Wait until all processes have applied the last change to the secrets.

    There must be a period when every process accepts both the old and the new secret. Two changes in quick succession
    would skip that period.
    """
    wait_s = file.propagation_remaining_s()
    if wait_s:
        message = f"Waiting {math.ceil(wait_s)} s for all processes to apply the last change…"
        print(message, file=sys.stderr, flush=True)
        time.sleep(wait_s)


def _print_lines(lines: Sequence[str]) -> None:
    for line in lines:
        common.print_status(line)
