"""`secrets backup` and `restore`: save all secrets to one file, and restore them from it."""

from __future__ import annotations

import shlex
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.terminal import recovery_kit, render
from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.common.trust.secrets import MASTER, describe_secret_source, secret_path

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    from cloudgrpc.common.system.invocation import Invocation
    from cloudgrpc.config import Config

# Permission bits for everyone except the owner.
NON_OWNER_PERMISSIONS = 0o077

STORAGE_ADVICE = "Move the file off this machine and keep it somewhere private. Anyone with this file has full access."


def back_up(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    """Save this data folder's secrets to a single file, and list any keys that aren't included.

    The master key is left out if it's set directly in the settings instead of in a file.
    """
    file = args.file
    invocation: Invocation = role_args.invocation
    with invocation.as_service():
        kit = secrets_backup.build_kit(config, role_args.config)
    write_for_admin(file, secrets_backup.build_archive(kit.files), invocation)
    _print_line(f"Saved to {file}: {', '.join(kit.files)}.")
    if invocation.service_home and file.stat().st_dev == config.data_folder.stat().st_dev:
        _print_line(
            "This file is on the server's own disk, so it won't clear the backup warning. To clear it, get a "
            f"recovery code: {format_command('secrets code')}"
        )
    else:
        with invocation.as_service():
            secrets_backup.record_backup(config, file, kit.fingerprints)
    if secret_path(config, MASTER) is None:
        _print_line(f"The master key ({describe_secret_source(config, MASTER)}) isn't included. Back it up separately.")
    for line in [
        STORAGE_ADVICE,
        "Stored files can't be read without the master key, even if you have a metadata backup.",
        f"To restore to a data folder that has no secrets, run:   {format_command('secrets restore', file.name)}",
    ]:
        _print_line(line)


def restore(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    invocation: Invocation = role_args.invocation
    with invocation.permissions_for(args.file):
        kit = recovery_kit.open_kit(args.file)
    with invocation.as_service():
        names = secrets_backup.restore(config, kit, args.file)
        settings_paths = secrets_backup.unpack_settings(config, kit)
    _print_line(f"Restored to {config.data_folder}: {', '.join(names)}.")
    for path in settings_paths:
        _print_line(
            f"Your previous settings are in {path}. To use them, move that file to the folder you start the gateway "
            "from."
        )
    if args.file.is_file() and args.file.stat().st_mode & NON_OWNER_PERMISSIONS:
        _print_line(f"Other users can read {args.file}. Restrict access with: chmod 600 {shlex.quote(str(args.file))}")
    _print_line(
        f"If you also lost the database, start the gateway and nodes, then run: {format_command('admin backups')}"
    )


def write_for_admin(path: Path, content: bytes, invocation: Invocation) -> None:
    """Create a file that only the admin can read, even on a root-owned disk. Raises: NameTaken, LocalFile."""
    with invocation.permissions_for(path):
        secrets_backup.write_new(path, content, invocation.owner)


def _print_line(line: str) -> None:
    print(render.printable(line))
