"""Command-line options and descriptions for access keys, shared by user and admin commands."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import dates, render
from cloudgrpc.client.terminal.completion_hints import REMOTE
from cloudgrpc.errors import UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Sequence
    from datetime import datetime

STATE_LABELS = {
    "expired": "expired",
    "blocked": "the account is closed or disabled",
    "creator_gone": "stopped working, because its creator no longer manages the team",
    "suspended": "suspended, because its folder was moved to Managers only; turn it back on with: keys resume",
}
BACKUP_KEY_EFFECT = "anything it deletes or replaces skips the trash, and is kept for up to 7 days"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="what the key is for")
    help_text = "limit access to this folder, which becomes the key's root; created if the key has write access"
    REMOTE.apply_to(parser.add_argument("--folder", metavar="PATH", default="/", help=help_text))
    access = parser.add_mutually_exclusive_group()
    access.add_argument("--read-only", action="store_true", help="don't allow changes")
    help_text = (
        "for tools that keep their own history, such as restic; anything the key deletes or replaces skips the "
        "trash, and is kept for up to 7 days in unused storage"
    )
    access.add_argument("--for-backups", action="store_true", help=help_text)
    help_text = "let the key create public links and file requests (expiry date required), and disable those it created"
    access.add_argument("--links", action="store_true", help=help_text)
    parser.add_argument(
        "--until", metavar="DATE", default="never", help="when the key expires: 2027-12-31, 90d or never (default)"
    )
    parser.add_argument("--json", action="store_true", help="print as JSON, including the key's S3 ID and secret")


def parse_options(args: argparse.Namespace, now: Callable[[], datetime]) -> pb.AccessKeyOptions:
    """Build the key options from the arguments defined by `add_options`. Raises: UsageWrong."""
    # Reject "", so that `--folder "$DIR"` in a script can't grant access to the whole drive if the variable is empty.
    if not args.folder.startswith("/"):
        raise UsageWrong(reason="--folder requires a path that starts with /, such as /backup")
    until = "" if args.until == "never" else dates.parse_expiry(args.until, now())
    return pb.AccessKeyOptions(
        name=args.name,
        folder=args.folder,
        read_only=args.read_only,
        until=until,
        for_backups=args.for_backups,
        can_link=args.links,
    )


def print_added(added: pb.AddAccessKeyResponse | pb.AddUserKeyResponse, *, is_json: bool) -> None:
    """Print a new key. Only the key goes to stdout, so that it can be redirected to a file."""
    if is_json:
        secrets = {
            "key": added.key,
            "s3_access_key_id": added.s3_access_key_id or None,
            "s3_secret_access_key": added.s3_secret_access_key or None,
        }
        render.print_json(_key_to_json(added.info) | secrets)
        return
    print(render.printable(added.key))
    print(f"This key won't be shown again. It can {_describe_access(added.info)}.", file=sys.stderr)
    print("To use it in the shell, set CLOUDGRPC_KEY or pass --key-file FILE.", file=sys.stderr)
    # Scripts capture one output as the key, and write the other to a log.
    if added.s3_access_key_id and sys.stdout.isatty() and sys.stderr.isatty():
        print("To connect an S3 app, use the web app's address as the endpoint and enter:", file=sys.stderr)
        print(f"  Access key ID      {render.printable(added.s3_access_key_id)}", file=sys.stderr)
        print(f"  Secret access key  {render.printable(added.s3_secret_access_key)}", file=sys.stderr)


def print_all(keys: Sequence[pb.AccessKeyInfo], empty_message: str, *, is_json: bool) -> None:
    if is_json:
        render.print_json_list(map(_key_to_json, keys))
    else:
        print("\n".join(map(_describe_key, keys)) or empty_message)


def _key_to_json(key: pb.AccessKeyInfo) -> dict[str, object]:
    backup = _message_to_dict(key.backup) | {"missing": [_message_to_dict(file) for file in key.backup.missing]}
    return _message_to_dict(key) | {"backup": backup if key.HasField("backup") else None}


def _message_to_dict(message: pb.AccessKeyInfo | pb.DeviceBackup | pb.MissingFile) -> dict[str, object]:
    fields = {name: getattr(message, name) for name in message.DESCRIPTOR.fields_by_name}
    return {name: None if value == "" else value for name, value in fields.items()}


def _describe_access(key: pb.AccessKeyInfo) -> str:
    scope = {"/": "the entire drive", "": "a deleted folder"}.get(key.folder, render.printable(key.folder))
    until = f" until {render.local_time(key.until)}" if key.until else ""
    warning = f"; {BACKUP_KEY_EFFECT}" if key.for_backups else ""
    links = " and create links" if key.can_link else ""
    return f"{'read' if key.read_only else 'read and write'} {scope}{links}{until}{warning}"


def _describe_key(key: pb.AccessKeyInfo) -> str:
    """Describe an access key in a few lines.

    If a device uses this key to back up photos, `key.backup` gives its last photo and the files that were rejected and
    are still missing from the drive.
    """
    state = f" ({STATE_LABELS[key.state]})" if key.state in STATE_LABELS else ""
    creator = "an admin" if key.by_operator else render.printable(key.creator_email)
    created = f"created {render.local_time(key.created_at)}{f' by {creator}' if creator else ''}"
    source = f" from {render.printable(key.peer)}" if key.peer else ""
    used = f"last used {render.local_time(key.last_used_at)}{source}" if key.last_used_at else "never used"
    lines = [f"{render.printable(key.name)}{state}: {_describe_access(key)}", f"{created}, {used}"]
    backup = key.backup
    if backup.last_photo_at:
        lines.append(f"last photo {render.local_time(backup.last_photo_at)}: {render.printable(backup.last_photo)}")
    if backup.missing:
        lines.append(f"rejected and still missing: {render.count(backup.missing_files, 'file')}")
    for file in backup.missing:
        reason = "not enough storage" if file.lacks_storage else "name or folder not allowed"
        lines.append(f"  {render.printable(file.name)} ({reason})")
    return "\n  ".join(lines)
