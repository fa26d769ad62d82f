"""`secrets add`, `use` and `remove`: the three steps for rotating a secret without downtime."""

from __future__ import annotations

import getpass
import math
import sys
import time
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.text import text_files
from cloudgrpc.base.text.reasons import describe_os_error, format_setting_error
from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.admin.role import connect_to_gateway
from cloudgrpc.client.admin.secrets.code import offer_replacement
from cloudgrpc.client.terminal import recovery_kit, render
from cloudgrpc.common.trust import held_kits, kit_master_keys
from cloudgrpc.common.trust.newer_codes import NewerCodes
from cloudgrpc.common.trust.secret_files import SecretFile
from cloudgrpc.core.encryption import rotation
from cloudgrpc.errors import (
    CloudError,
    FilesNotRecovered,
    LocalFile,
    RecoveryCodeOutdated,
    RemovalUnchecked,
    SecretInUse,
    UsageWrong,
)

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.common.system.invocation import Invocation
    from cloudgrpc.config import Config

PROG = "cloudgrpc secrets"
MASTER = "master"
STDIN = "-"
OTHER_MACHINES = {
    "cluster": "every machine whose gateway or nodes don't share this data folder",
    MASTER: "every other gateway that uses the same database",
}


def add(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    invocation: Invocation = role_args.invocation
    with invocation.as_service():
        file = SecretFile(config, args.name)
    if not args.source:
        offer_replacement(config, invocation)
    lines = [""]
    if args.source:
        # A kit or a node's disk may only be readable by root.
        path = invocation.folder / args.source
        with invocation.permissions_for(path):
            lines = list(_read_secrets(args, path))
    with invocation.as_service():
        if args.name == MASTER and args.source:
            _add_master_keys(file, lines)
        else:
            _add_secret(file, args, lines[0])


def _add_secret(file: SecretFile, args: argparse.Namespace, line: str) -> None:
    added, is_new = file.add(line)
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


def _add_master_keys(file: SecretFile, lines: Sequence[str]) -> None:
    """Add existing keys, without suggesting a switch to one: it may be an old key that a backup needs."""
    had_keys = bool(file.fingerprints())
    results = [file.add(line) for line in dict.fromkeys(lines)]
    in_use = file.fingerprints()[0]
    if not any(is_new for _, is_new in results):
        _print_lines([f"{key_id} is already accepted. Nothing was changed." for key_id, _ in results])
        return
    _print_lines([f"{key_id} is now accepted." for key_id, is_new in results if is_new])
    _print_lines([f"{in_use} is still in use." if had_keys else f"{in_use} is now in use."])
    # The admin's next command may be a restore that needs these keys.
    _wait_until_applied(file)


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
            (
                "Once every gateway uses the new key, all account keys will be rewrapped in the background. Files "
                "won't change. When that finishes, run:"
            ),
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
    needed by a gateway or to recover from the nodes. Raises: SecretInUse, RemovalUnchecked.
    """
    file = SecretFile(config, args.name)
    fingerprints = file.fingerprints()
    if rotation.find_fingerprint(fingerprints, args.fingerprint) == 0:
        raise SecretInUse(fingerprint=args.fingerprint, reason="it's currently in use")
    if args.name == MASTER:
        _check_kits_are_delivered(config)
        # Until the change is applied, a process could still wrap a new account's key with the previous master key.
        _wait_until_applied(file)
        _release_master_key(config, args.fingerprint, role_args)
    else:
        warning = (
            f"This command can't check other machines. Any that still use {args.fingerprint} will be rejected until "
            "you switch them to the current secret."
        )
        if not common.confirm_unless_yes(args, [], "Remove the secret?", warnings=[warning]):
            return
    _wait_until_applied(file)
    file.remove(args.fingerprint)
    _print_lines([f"{args.fingerprint} is no longer accepted."])
    if args.name == MASTER:
        _print_lines(
            ["To restore earlier metadata backups, you'll now need a recovery kit file that contains this secret."]
        )


def _check_kits_are_delivered(config: Config) -> None:
    """While the gateway writes no recovery kits, no sheet would unlock a new key.

    Raises: RecoveryCodeOutdated, RecoveryKitHeldBack.
    """
    for report in NewerCodes(config).find():
        if report.is_local:
            raise RecoveryCodeOutdated(node_id=report.node_id)
    held_kits.check_none_missing(config)


def _release_master_key(config: Config, key_id: str, role_args: argparse.Namespace) -> None:
    """Make sure the server no longer needs a master key. Raises: SecretInUse, RemovalUnchecked, FilesNotRecovered."""
    try:
        with connect_to_gateway(config, role_args) as gateway:
            client = AdminClient(gateway, load_admin_key(config))
            _check_unused(client, key_id)
            _check_accepts_writes(client, key_id)
            if client.list_master_keys().has_unrecovered_files:
                raise FilesNotRecovered
            _back_up_without_key(client, key_id)
            # The backup may have taken a long time.
            _check_unused(client, key_id)
    except SecretInUse, RemovalUnchecked, FilesNotRecovered:
        raise
    except CloudError as error:
        raise RemovalUnchecked(key_id=key_id, reason=str(error).rstrip(".")) from error


def _check_unused(client: AdminClient, key_id: str) -> None:
    listing = client.list_master_keys()
    if listing.is_incomplete:
        raise RemovalUnchecked(key_id=key_id, reason="a gateway has just started and hasn't reported its keys yet")
    for key in listing.keys:
        if key.key_id != key_id:
            continue
        if key.used_by or key.is_current:
            names = ", ".join(key.used_by) or client.address
            raise SecretInUse(fingerprint=key_id, reason=f"it's still in use on {names}; switch to the new key there")
        if key.accounts:
            accounts = render.count(key.accounts, "account")
            reason = f"the gateway is still rewrapping the keys of {accounts} protected by it"
            raise SecretInUse(fingerprint=key_id, reason=reason)


def _check_accepts_writes(client: AdminClient, key_id: str) -> None:
    """The database of a gateway that isn't accepting writes may be empty or outdated, so its answer proves nothing."""
    status = client.status()
    if status.mode != "open" or not status.can_write:
        raise RemovalUnchecked(key_id=key_id, reason="the server is read-only or has too few nodes online")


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


def _read_secrets(args: argparse.Namespace, path: Path) -> Sequence[str]:
    """Return the secrets to add from --from. Only master keys can be added several at a time."""
    if args.name == MASTER and args.source != STDIN and recovery_kit.is_kit(path):
        lines: Sequence[str] = [
            line
            for kit in recovery_kit.open_all(path)
            for line in kit_master_keys.list_lines(kit, kit_master_keys.load_settings(kit))
        ]
        if not lines:
            raise UsageWrong(reason=f"the recovery kit in {path} doesn't contain a master key")
    else:
        lines = _read_lines(args.source, path)
    if args.name == MASTER and lines:
        # Check every line before adding any.
        rotation.parse_master_keys("\n".join(lines), args.source)
    elif len(lines) != 1:
        raise UsageWrong(
            reason=f"--from {args.source} must contain exactly one line with one secret (found {len(lines)} lines)"
        )
    return lines


def _read_lines(source: str, path: Path) -> Sequence[str]:
    """Read the lines of a file, or of standard input for "-". Raises: LocalFile, UsageWrong.

    Secrets are never passed as arguments, because other users on this machine can see a process's arguments.
    """
    if source == STDIN and sys.stdin.isatty() and sys.stderr.isatty():
        return rotation.parse_lines(getpass.getpass("Secret (hidden): "))
    try:
        text = text_files.decode(sys.stdin.buffer.read() if source == STDIN else path.read_bytes())
    except OSError as error:
        raise LocalFile(path=source, reason=describe_os_error(error)) from error
    except text_files.NotUnicodeError as error:
        raise UsageWrong(reason=format_setting_error(f"--from {source}", error.reason)) from error
    return rotation.parse_lines(text)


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
