"""The shell's transfer commands: upload, download, uploads, sync."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.completion_hints import LOCAL, LOCAL_TO_REMOTE, REMOTE, REMOTE_TO_LOCAL, SIDE
from cloudgrpc.client.terminal.parser import (
    Command,
    CommandParser,
    add_if_version,
    parse_version_number,
    parse_version_or_none,
)
from cloudgrpc.client.terminal.sizes import parse_size
from cloudgrpc.client.terminal.subcommands import SubcommandSet, run_action
from cloudgrpc.client.transfers.ranges import read_range
from cloudgrpc.client.transfers.rate_limit import MIN_BYTES_S

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.shell.transfers.options import TransferOptions
    from cloudgrpc.client.shell.transfers.unfinished_uploads import UnfinishedUploads


def _parse_rate(text: str) -> int:
    bytes_s = parse_size(text.removesuffix("/s"))
    if 0 < bytes_s < MIN_BYTES_S:
        raise argparse.ArgumentTypeError(f"{text} is below the minimum of 1k per second; use a rate such as 500k or 2M")
    return bytes_s


def _add_common_options(parser: CommandParser) -> CommandParser:
    exclude_help = "skip a local path, or files that match a .gitignore-style pattern such as '*.tmp'; can be repeated"
    LOCAL.apply_to(parser.add_argument("--exclude", metavar="PATTERN", action="append", help=exclude_help))
    LOCAL.apply_to(
        parser.add_argument(
            "--exclude-from", metavar="FILE", action="append", help="read exclude patterns from FILE, one per line"
        )
    )
    parser.add_argument(
        "--limit-rate", metavar="SIZE", type=_parse_rate, help="maximum transfer rate per second, such as 500k"
    )
    return parser


def _build_common_options(args: argparse.Namespace) -> TransferOptions:
    from cloudgrpc.client.shell.transfers.options import TransferOptions

    return TransferOptions(args.limit_rate, args.exclude or (), args.exclude_from or ())


def _build_upload_parser() -> CommandParser:
    parser = CommandParser(
        "upload",
        """
        Upload files and folders to your drive, preserving timestamps and permissions. If a
        file with the same name has different content, the upload becomes its latest version.
        Only so many versions are kept, so use --keep-both for unrelated files.
        When you upload a folder, relative symlinks that point inside it are preserved, and
        anything listed in its .cloudgrpcignore file is skipped.

        If you give several arguments without --to, the last one is the destination FOLDER in
        your drive, unless it's something that can be uploaded. If it could be either, you'll
        be asked to choose; in scripts, use --to. FOLDER can also be a file, in which case
        PATH becomes its latest version.

        Interrupted uploads are kept for a few days. Use --resume to continue them.
        """,
        """
        upload cat.jpg                     uploads to the current folder in your drive
        upload cat.jpg /photos
        upload a.pdf b.pdf c.pdf --to /papers
        upload *.pdf /papers
        upload -r ~/photos /backup         creates /backup/photos with its contents
        upload -r --keep-both DCIM /cards  never replaces another card's photos
        upload --resume film.mkv           uploads only the missing parts
        upload -r --resume ~/photos /backup
        """,
    )
    LOCAL_TO_REMOTE.apply_to(
        parser.add_argument("paths", metavar="PATH", nargs="+", help="local file or folder, or - for standard input")
    )
    REMOTE.apply_to(parser.add_argument("--to", metavar="FOLDER", help="existing folder in your drive"))
    parser.add_argument("-r", "--recursive", action="store_true", help="upload folders and their contents")
    parser.add_argument("--resume", action="store_true", help="resume interrupted uploads")
    parser.add_argument(
        "--force", action="store_true", help="upload files even if your drive already has the same content"
    )
    parser.add_argument(
        "--keep-both",
        action="store_true",
        help="keep existing files and upload different ones under a new name, such as 'a (2).jpg'",
    )
    parser.add_argument("--name", metavar="NAME", help="file name to use in your drive when PATH is - (default: stdin)")
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    add_if_version(
        parser,
        "upload a single file only if its latest version is N; use 0 to upload only if it doesn't exist",
        parse_version_or_none,
    )
    return _add_common_options(parser)


def _build_download_parser() -> CommandParser:
    parser = CommandParser(
        "download",
        """
        Download files, or folders with -r. If you give several arguments without -o, the last
        one is the OUTPUT. If that name also exists in your drive, you'll be asked which you
        mean, so use -o in scripts. A file is only saved, or an existing one replaced, after
        its checksum has been verified. To resume an interrupted download, run the same command
        again.

        If a local file with the same name has different content, you'll be asked what to do.
        In a script, the file is replaced. A replaced file is kept for 30 days, unless it
        matches one of the versions in your drive.
        """,
        """
        download /photos/cat.jpg
        download /photos/cat.jpg tom.jpg
        download *.jpg ~/Pictures/
        download -r /photos ~/Pictures     creates ~/Pictures/photos
        download film.mkv --range 0-1023   creates film.mkv.0-1023
        download notes.txt --version 2 -   writes to standard output
        """,
    )
    REMOTE_TO_LOCAL.apply_to(
        parser.add_argument(
            "words", metavar="PATH", nargs="+", help="path in your drive; supports the wildcards * ? [abc]"
        )
    )
    LOCAL.apply_to(
        parser.add_argument(
            "-o", "--output", metavar="OUTPUT", help="file, folder, or - for standard output (default: current folder)"
        )
    )
    parser.add_argument("-r", "--recursive", action="store_true", help="download folders and their contents")
    parser.add_argument(
        "--version", metavar="N", type=parse_version_number, default=0, help="download a previous version"
    )
    parser.add_argument(
        "--range",
        metavar="A-B",
        type=read_range,
        help=(
            "download only bytes A to B (inclusive, starting at 0); use A- for byte A onwards, or -N for the last N "
            "bytes"
        ),
    )
    existing = parser.add_mutually_exclusive_group()
    for flag, help_text in (
        ("--replace", "replace existing files without asking"),
        ("--skip-existing", "skip files that already exist"),
        ("--keep-both", "keep existing files and save downloads under a new name, such as 'a (2).txt'"),
    ):
        existing.add_argument(flag, dest="existing", action="store_const", const=flag, help=help_text)
    parser.add_argument("--no-backup", action="store_true", help="replace local files without keeping a backup")
    return _add_common_options(parser)


def _build_sync_parser() -> CommandParser:
    parser = CommandParser(
        "sync",
        """
        Copy the contents of the SOURCE folder to the TARGET folder. One must be on this
        computer and the other in your drive, prefixed with drive: (shared:OWNER/NAME needs
        no prefix). Only files whose content differs are transferred. Timestamps, permissions
        and relative symlinks within the folder are preserved. Files that exist only in
        TARGET are kept unless you add --delete, which also moves renamed files instead of
        transferring them again. Anything listed in the local folder's .cloudgrpcignore file
        is never transferred or deleted.

        In your drive, changed files get a new version and deleted files go to the trash. On
        this computer, replaced and deleted files are kept for 30 days, and the summary says
        where. If a local file can't be backed up, it isn't replaced or deleted. If there's a
        conflict, such as a file where a folder is needed, the item is left unchanged and the
        sync fails. With --delete, the conflicting item is replaced, unless it's a special file
        or a symlink that points outside the folder.
        """,
        """
        sync ~/photos drive:/photos
        sync drive:/photos ~/photos
        sync --dry-run --delete ~/photos drive:/photos     shows what would happen
        sync shared:alice@example.org/trip trip
        sync ./drive:odd drive:/odd       syncs a local folder named drive:odd
        """,
    )
    SIDE.apply_to(
        parser.add_argument(
            "source", metavar="SOURCE", help="folder to copy from, such as drive:/photos for a folder in your drive"
        )
    )
    SIDE.apply_to(
        parser.add_argument("target", metavar="TARGET", help="folder to copy to; created if it doesn't exist")
    )
    parser.add_argument("--delete", action="store_true", help="delete items that exist only in TARGET")
    parser.add_argument("-n", "--dry-run", action="store_true", help="show what would happen without making changes")
    parser.add_argument(
        "--checksum",
        action="store_true",
        help="read local files even if they haven't changed since the last sync, and upload any that the server "
        "can't read",
    )
    backups = parser.add_mutually_exclusive_group()
    LOCAL.apply_to(
        backups.add_argument(
            "--backup-dir", metavar="FOLDER", help="keep replaced and deleted local files in FOLDER, with no time limit"
        )
    )
    backups.add_argument("--no-backup", action="store_true", help="replace and delete local files permanently")
    parser.add_argument("--yes", action="store_true", help="allow --delete even if SOURCE is empty")
    parser.add_argument("--json", action="store_true", help="print the differences and the result as JSON")
    return _add_common_options(parser)


class TransferCommands:
    def __init__(
        self, session: Callable[[], Session], places: Callable[[], Places], is_typed: Callable[[], bool]
    ) -> None:
        """`session` and `places` look up the signed-in user on every call, and raise SessionEnded if there isn't one.

        `is_typed` returns whether the command came from the prompt or a script, rather than from the program's
        arguments.
        """
        self._is_typed = is_typed
        self._session = session
        self._places = places

    def build_commands(self) -> list[Command]:
        return [
            Command("Upload files and folders.", _build_upload_parser(), self._upload),
            Command("Download files and folders.", _build_download_parser(), self._download),
            Command("List or discard unfinished uploads.", self._build_uploads_parser(), run_action),
            Command("Sync a folder with your drive.", _build_sync_parser(), self._sync),
        ]

    def _build_uploads_parser(self) -> CommandParser:
        parser = CommandParser(
            "uploads",
            """
            List unfinished uploads, including other people's uploads to your drive. Each one is
            kept for a few days, and its full size counts towards your storage. To continue one
            of your own, use upload --resume.
            """,
            """
            uploads
            uploads --json
            uploads drop 8c0e5f2d4b1a49d3a1f0c2b3d4e5f607
            uploads drop --all
            """,
        )
        parser.add_argument("--json", action="store_true", help="print as JSON")
        actions = SubcommandSet(parser, self._show_uploads)
        drop = actions.add("drop", self._drop_uploads, "Discard unfinished uploads.", "uploads drop --all")
        drop.add_argument("ids", metavar="ID", nargs="*", help="upload ID, as shown by the uploads command")
        drop.add_argument("--all", action="store_true", help="discard all of your own resumable uploads")
        return parser

    # The methods below import the transfer modules lazily so that other commands start faster.

    def _upload(self, args: argparse.Namespace) -> None:
        from cloudgrpc.client.shell.transfers.uploading import UploadCommand, UploadOptions

        options = UploadOptions(
            args.recursive,
            args.resume,
            args.if_version,
            args.force,
            args.keep_both,
            args.name,
            self._is_typed(),
            args.json,
        )
        UploadCommand(self._session(), self._places(), options, _build_common_options(args)).upload(args.paths, args.to)

    def _download(self, args: argparse.Namespace) -> None:
        from cloudgrpc.client.shell.transfers.download_conflicts import ExistingFilePolicy
        from cloudgrpc.client.shell.transfers.downloading import DownloadCommand, DownloadOptions

        options = DownloadOptions(
            args.recursive,
            args.version,
            args.range,
            args.existing and ExistingFilePolicy(args.existing),
            keeps_backups=not args.no_backup,
        )
        DownloadCommand(self._session(), self._places(), options, _build_common_options(args)).download(
            args.words, args.output
        )

    def _sync(self, args: argparse.Namespace) -> None:
        from cloudgrpc.client.shell.transfers.syncing import SyncCommand, SyncOptions

        options = SyncOptions(
            args.delete, args.dry_run, args.checksum, args.yes, args.json, args.backup_dir, not args.no_backup
        )
        SyncCommand(self._session(), self._places().without_drive_prefix(), options, _build_common_options(args)).sync(
            args.source, args.target
        )

    def _show_uploads(self, args: argparse.Namespace) -> None:
        self._unfinished_uploads().show(args.json)

    def _drop_uploads(self, args: argparse.Namespace) -> None:
        self._unfinished_uploads().drop(args.ids, args.all)

    def _unfinished_uploads(self) -> UnfinishedUploads:
        from cloudgrpc.client.shell.transfers.unfinished_uploads import UnfinishedUploads

        return UnfinishedUploads(self._session())
