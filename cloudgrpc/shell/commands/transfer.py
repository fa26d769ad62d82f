"""The shell's commands for transfers: upload, download, uploads, sync."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.ranges import read_range
from cloudgrpc.client.transfers.rate_limit import MIN_BYTES_S
from cloudgrpc.terminal.completion_hints import LOCAL, LOCAL_TO_REMOTE, REMOTE, REMOTE_TO_LOCAL, SIDE
from cloudgrpc.terminal.parser import Command, Parser, add_if_version, version_number, version_or_none
from cloudgrpc.terminal.sizes import size
from cloudgrpc.terminal.subcommands import Actions, run_action

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session
    from cloudgrpc.shell.transfers.options import CommonOptions
    from cloudgrpc.shell.transfers.unfinished import Unfinished


def _rate(word: str) -> int:
    bytes_s = size(word.removesuffix("/s"))
    if 0 < bytes_s < MIN_BYTES_S:
        raise argparse.ArgumentTypeError(f"{word} is less than 1k a second; write it as 500k or 2M")
    return bytes_s


def _with_common_options(parser: Parser) -> Parser:
    parser.add_argument(
        "--exclude",
        metavar="PATTERN",
        action="append",
        help="leave out what matches, as in .gitignore: '*.tmp', build/; may be repeated",
    )
    LOCAL.on(
        parser.add_argument("--exclude-from", metavar="FILE", action="append", help="read such patterns, one a line")
    )
    parser.add_argument("--limit-rate", metavar="SIZE", type=_rate, help="at most this much a second, such as 500k")
    return parser


def _add_flush(parser: Parser) -> None:
    parser.add_argument("--flush", action="store_true", help="wait until large downloads are on the disk, too")


def _common_options(args: argparse.Namespace) -> CommonOptions:
    from cloudgrpc.shell.transfers.options import CommonOptions

    return CommonOptions(args.limit_rate, args.exclude or (), args.exclude_from or (), getattr(args, "flush", False))


def _upload_parser() -> Parser:
    parser = Parser(
        "upload",
        """
        Upload files and folders to your drive, with their times and modes. If a file of that
        name has another content, the upload becomes its newest version. In a folder,
        relative links that stay within it are kept, and what its file .cloudgrpcignore names
        is left out.

        Without --to, the last of several arguments is the FOLDER in the drive, unless it
        can be uploaded itself. If it could be either, a terminal asks, and a script should
        use --to. FOLDER may also be a file, which then gets PATH as its newest version.

        An interrupted upload is kept for some days. Use --resume to continue it.
        """,
        """
        upload cat.jpg                     to the current folder of your drive
        upload cat.jpg /photos
        upload a.pdf b.pdf c.pdf --to /papers
        upload *.pdf /papers
        upload -r ~/photos /backup         creates /backup/photos with its contents
        upload --resume film.mkv           sends only what is missing
        upload -r --resume ~/photos /backup
        """,
    )
    LOCAL_TO_REMOTE.on(
        parser.add_argument("paths", metavar="PATH", nargs="+", help="on this computer; - for standard input")
    )
    REMOTE.on(parser.add_argument("--to", metavar="FOLDER", help="existing folder in your drive"))
    parser.add_argument("-r", "--recursive", action="store_true", help="upload folders with their contents")
    parser.add_argument("--resume", action="store_true", help="resume interrupted uploads")
    parser.add_argument("--force", action="store_true", help="send files even if the drive has the same content")
    parser.add_argument("--name", metavar="NAME", help="with -: the name of the file in the drive (default: stdin)")
    add_if_version(
        parser, "upload one file only if N is its newest version; 0: only if it does not exist", version_or_none
    )
    return _with_common_options(parser)


def _download_parser() -> Parser:
    parser = Parser(
        "download",
        """
        Download files, and folders with -r. The last of several arguments is the OUTPUT,
        unless -o is given. A file appears, or replaces an existing one, only after its
        checksum was verified. To resume an interrupted download, run the same command
        again.

        If a file with another content exists here, a terminal asks. A script replaces it and
        says so.
        """,
        """
        download /photos/cat.jpg
        download /photos/cat.jpg tom.jpg
        download *.jpg ~/Pictures/
        download -r /photos ~/Pictures     creates ~/Pictures/photos
        download film.mkv --range 0-1023   creates film.mkv.0-1023
        download notes.txt --version 2 -   to standard output
        """,
    )
    REMOTE_TO_LOCAL.on(
        parser.add_argument("words", metavar="PATH", nargs="+", help="in your drive; wildcards * ? [abc] are supported")
    )
    LOCAL.on(
        parser.add_argument(
            "-o", "--output", metavar="OUTPUT", help="file, folder, or - for standard output (default: this folder)"
        )
    )
    parser.add_argument("-r", "--recursive", action="store_true", help="download folders with their contents")
    parser.add_argument("--version", metavar="N", type=version_number, default=0, help="an older version")
    parser.add_argument(
        "--range",
        metavar="A-B",
        type=read_range,
        help="only the bytes from A to B, counted from 0 and including B; A- for all from A, -N for the last N",
    )
    existing = parser.add_mutually_exclusive_group()
    for flag, effect in (
        ("--replace", "replace existing files without a question"),
        ("--skip-existing", "leave existing files as they are"),
        ("--keep-both", "leave existing files, and download under a name such as 'a (2).txt'"),
    ):
        existing.add_argument(flag, dest="existing", action="store_const", const=flag, help=effect)
    _add_flush(parser)
    return _with_common_options(parser)


def _sync_parser() -> Parser:
    parser = Parser(
        "sync",
        """
        Copy the contents of the folder SOURCE to the folder TARGET. One of them is in
        your drive: put drive: before it (shared:OWNER/NAME needs no prefix). The other is
        on this computer. Only files with a different content are transferred. Times, modes
        and relative links within the folder are kept. Files that exist only in TARGET stay,
        unless you add --delete, which also moves renamed files in the drive. What the local
        folder's file .cloudgrpcignore names is neither transferred nor deleted.

        In the drive, changed files get a new version and deleted ones go to the trash. On
        this computer, files are replaced and deleted permanently. If something else is in
        the way, such as a file where a folder is needed, it is left alone and sync fails.
        --delete replaces it, unless it is a special file or a link that leads out.
        """,
        """
        sync ~/photos drive:/photos
        sync drive:/photos ~/photos
        sync --dry-run --delete ~/photos drive:/photos     show what would happen
        sync shared:alice@example.org/trip trip
        sync ./drive:odd drive:/odd       a local folder with the name drive:odd
        """,
    )
    SIDE.on(
        parser.add_argument("source", metavar="SOURCE", help="a folder, such as drive:/photos if it is in your drive")
    )
    SIDE.on(parser.add_argument("target", metavar="TARGET", help="a folder, which is created if it does not exist"))
    parser.add_argument("--delete", action="store_true", help="delete what exists only in TARGET")
    parser.add_argument("--dry-run", action="store_true", help="show what would be done, but change nothing")
    parser.add_argument(
        "--checksum", action="store_true", help="read local files even if they have not changed since the last sync"
    )
    parser.add_argument("--yes", action="store_true", help="with --delete: continue even if SOURCE is empty")
    parser.add_argument("--json", action="store_true", help="print the differences and the result as JSON")
    _add_flush(parser)
    return _with_common_options(parser)


class TransferCommands:
    def __init__(
        self, session: Callable[[], Session], places: Callable[[], Places], is_typed: Callable[[], bool]
    ) -> None:
        """`session` and `places` look up the signed-in user at each call, and raise SessionEnded if there is none.

        `is_typed` returns whether the command is a line of the prompt or of a script, not the program's arguments.
        """
        self._is_typed = is_typed
        self._session = session
        self._places = places

    def commands(self) -> list[Command]:
        return [
            Command("Upload files and folders.", _upload_parser(), self._upload),
            Command("Download files and folders.", _download_parser(), self._download),
            Command("List or discard unfinished uploads.", self._uploads_parser(), run_action),
            Command("Synchronize a folder with your drive.", _sync_parser(), self._sync),
        ]

    def _uploads_parser(self) -> Parser:
        parser = Parser(
            "uploads",
            """
            List your unfinished uploads, and those that others send to your drive. Each is kept
            for some days and holds quota for its whole size. Continue yours with upload --resume.
            """,
            """
            uploads
            uploads --json
            uploads drop 8c0e5f2d4b1a49d3a1f0c2b3d4e5f607
            uploads drop --all
            """,
        )
        parser.add_argument("--json", action="store_true", help="print as JSON")
        actions = Actions(parser, self._show_uploads)
        drop = actions.add("drop", self._drop_uploads, "Discard unfinished uploads.", "uploads drop --all")
        drop.add_argument("ids", metavar="ID", nargs="*", help="ID from the list of uploads")
        drop.add_argument("--all", action="store_true", help="all of your own that can be resumed")
        return parser

    # The following methods import the modules for transfers only when needed, so that other commands start faster.

    def _upload(self, args: argparse.Namespace) -> None:
        from cloudgrpc.shell.transfers.uploading import Uploading, UploadOptions

        options = UploadOptions(args.recursive, args.resume, args.if_version, args.force, args.name, self._is_typed())
        Uploading(self._session(), self._places(), options, _common_options(args)).upload(args.paths, args.to)

    def _download(self, args: argparse.Namespace) -> None:
        from cloudgrpc.shell.transfers.downloading import Downloading, DownloadOptions
        from cloudgrpc.shell.transfers.overwriting import Existing

        options = DownloadOptions(args.recursive, args.version, args.range, args.existing and Existing(args.existing))
        Downloading(self._session(), self._places(), options, _common_options(args)).download(args.words, args.output)

    def _sync(self, args: argparse.Namespace) -> None:
        from cloudgrpc.shell.transfers.syncing import Syncing, SyncOptions

        options = SyncOptions(args.delete, args.dry_run, args.checksum, args.yes, args.json)
        Syncing(self._session(), self._places(), options, _common_options(args)).sync(args.source, args.target)

    def _show_uploads(self, args: argparse.Namespace) -> None:
        self._unfinished().show(args.json)

    def _drop_uploads(self, args: argparse.Namespace) -> None:
        self._unfinished().drop(args.ids, args.all)

    def _unfinished(self) -> Unfinished:
        from cloudgrpc.shell.transfers.unfinished import Unfinished

        return Unfinished(self._session())
