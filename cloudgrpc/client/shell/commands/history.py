"""The shell's commands for deleted files and previous versions: trash, restore, versions, rewind."""

from __future__ import annotations

from argparse import SUPPRESS
from typing import TYPE_CHECKING, Any

from cloudgrpc.client import history
from cloudgrpc.client.shell.commands.change import add_yes
from cloudgrpc.client.shell.files import rewinding
from cloudgrpc.client.shell.files.trash import ShellTrash
from cloudgrpc.client.shell.files.trash_restore import RestoreOptions, TrashRestorer
from cloudgrpc.client.shell.files.versions import ShellVersions
from cloudgrpc.client.terminal import dates
from cloudgrpc.client.terminal.completion_hints import REMOTE, REMOTE_FOLDER, TRASH
from cloudgrpc.client.terminal.parser import Command, CommandParser, add_if_version, parse_version_number
from cloudgrpc.client.terminal.subcommands import SubcommandSet, run_action
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session

TRASH_ITEM_HELP = "the item's name, original path, ID or ID prefix"
KEPT_HELP = "use items that backup keys deleted or replaced in the last 7 days, instead of items in the trash"


def _add_reveal(parser: CommandParser) -> None:
    help_text = "restore even if a link or share would make the item visible to new people"
    parser.add_argument("--reveal", "--yes", action="store_true", help=help_text)


def _build_restore_parser() -> CommandParser:
    parser = CommandParser(
        "restore",
        """
        Restore files and folders from the trash to their original location. If the name
        is taken or the folder no longer exists, you'll be asked what to do. Without a
        terminal, the command fails in these cases unless you add --anyway.
        """,
        """
        restore cat.jpg
        restore /photos/cat.jpg /photos/dog.jpg
        restore 3f9c2a17                   by ID, as listed by the trash command
        restore cat.jpg --to /animals --as tom.jpg
        restore cat.jpg --anyway           as "cat (2).jpg" if cat.jpg exists
        restore --since 2h                 everything deleted in the last two hours
        restore --kept --since 2h          undo what backup keys deleted or replaced
        """,
    )
    TRASH.apply_to(parser.add_argument("names", metavar="NAME", nargs="*", help=TRASH_ITEM_HELP))
    since_help = (
        "instead of NAME, restore everything deleted since DATE: 30m, yesterday, '2026-12-31 18:00'; implies --anyway"
    )
    parser.add_argument("--since", metavar="DATE", help=since_help)
    parser.add_argument("--kept", action="store_true", help=KEPT_HELP)
    REMOTE_FOLDER.apply_to(parser.add_argument("--to", metavar="FOLDER", help="restore to this existing folder"))
    parser.add_argument("--as", metavar="NAME", dest="name", default="", help="restore with this name")
    parser.add_argument(
        "--anyway",
        action="store_true",
        help="if the name is taken, add a number; if the folder no longer exists, use the root folder "
        "(or, with --team, the Managers only folder)",
    )
    _add_reveal(parser)
    return parser


def _build_rewind_parser() -> CommandParser:
    parser = CommandParser(
        "rewind",
        """
        Rewind a folder's contents, names and locations to a point in the last 30 days.
        Anything added since then is moved to the trash, except photos and videos. Nothing
        is permanently deleted. Links and shares won't show anything to new people, and what
        was moved out of them stays out. A backup key's changes are skipped, unless you rewind
        that key's own folder. If an item can't be restored, or needs --reveal, the command
        finishes the rest and then exits with an error.
        """,
        """
        rewind / --to 2h                   rewind your whole drive by two hours
        rewind /work --to '2026-12-31 18:00' --dry-run
        rewind --undo                      undo the last rewind
        """,
    )
    REMOTE_FOLDER.apply_to(parser.add_argument("path", metavar="FOLDER", nargs="?", help="a folder in your drive"))
    parser.add_argument(
        "--to",
        metavar="DATE",
        help="time to rewind to: 30m, yesterday, '2026-12-31 18:00'; a date without a time means the start of that day",
    )
    parser.add_argument("--undo", action="store_true", help="undo the last rewind (use without FOLDER and --to)")
    parser.add_argument("--dry-run", action="store_true", help="show what would change without changing anything")
    parser.add_argument(
        "--reveal",
        action="store_true",
        help="also rewind items that a link or share would then show to new people",
    )
    parser.add_argument(
        "--trash-photos",
        action="store_true",
        help="also move new photos and videos to the trash; they may be your only copies",
    )
    add_yes(parser)
    return parser


class _VersionsParser(CommandParser):
    """A parser that reads `versions PATH` as `versions list PATH`."""

    ACTIONS = ("list", "restore", "rm")

    def parse_known_args(self, args: Sequence[str] | None = None, namespace: Any = None) -> Any:  # type: ignore[override]  # argparse declares overloads
        words = list(args or ())
        if not words or words[0] not in {*self.ACTIONS, "-h", "--help"}:
            words.insert(0, "list")
        return super().parse_known_args(words, namespace)


class HistoryCommands:
    def __init__(self, session: Callable[[], Session], places: Callable[[], Places]) -> None:
        """Both callables look up the signed-in user on each call, and raise SessionEnded if no one is signed in."""
        self._session = session
        self._places = places

    def build_commands(self) -> list[Command]:
        return [
            Command("List deleted files, or empty the trash.", self._build_trash_parser(), run_action),
            Command("Restore items from the trash.", _build_restore_parser(), self._restore),
            Command("List a file's versions, or restore one.", self._build_versions_parser(), run_action),
            Command("Rewind a folder to an earlier point in time.", _build_rewind_parser(), self._rewind),
        ]

    def _build_trash_parser(self) -> CommandParser:
        parser = CommandParser(
            "trash",
            """
            List the deleted items you can restore, newest first, with their expiry dates.
            Items in the trash count towards your storage.
            """,
            """
            trash
            trash --json
            trash --kept                   what backup keys deleted or replaced
            trash rm old.iso               permanently delete one item
            trash empty                    permanently delete everything in the trash
            """,
        )
        parser.add_argument("--json", action="store_true", help="print as JSON, with full IDs")
        parser.add_argument("--kept", action="store_true", help=KEPT_HELP)
        actions = SubcommandSet(parser, self._trash)
        empty = actions.add(
            "empty",
            self._empty,
            "Permanently delete everything in the trash, and all items that backup keys deleted or replaced.",
            "trash empty\ntrash empty --yes",
        )
        add_yes(empty)
        remove = actions.add(
            "rm", self._remove, "Permanently delete items from the trash.", "trash rm old.iso\ntrash rm 3f9c2a17"
        )
        TRASH.apply_to(remove.add_argument("names", metavar="NAME", nargs="+", help=TRASH_ITEM_HELP))
        # Without a default, so that `trash --kept rm` works too.
        remove.add_argument("--kept", action="store_true", default=SUPPRESS, help=KEPT_HELP)
        add_yes(remove)
        return parser

    def _build_versions_parser(self) -> CommandParser:
        parser = _VersionsParser(
            "versions",
            """
            List a file's versions, newest first. Uploading a file with the same name adds a
            new version. Previous versions count towards your storage and are deleted
            automatically when there are too many. The last version from each recent day and
            week is kept as long as you have storage available.
            """,
            """
            versions plan.odt              same as: versions list plan.odt
            versions restore plan.odt 3    save a copy of version 3 as the latest
            versions rm plan.odt 1 2       permanently delete two versions
            versions rm / --older          delete the previous versions of all files
            versions ./rm                  list the versions of a file named rm
            """,
        )
        parser.usage = (
            "versions PATH [--json]"
            "\n       versions restore PATH N [--if-version N] [--reveal]"
            "\n       versions rm PATH N [N ...]"
            "\n       versions rm PATH --older [--yes]"
        )
        parser.add_argument("--json", action="store_true", help="print as JSON")
        actions = SubcommandSet(parser, self._versions)
        REMOTE.apply_to(actions.added)
        listing = actions.add("list", self._versions, "List a file's versions.", "versions list plan.odt")
        REMOTE.apply_to(listing.add_argument("path", metavar="PATH", help="a file"))
        listing.add_argument("--json", action="store_true", help="print as JSON")
        restore = actions.add(
            "restore",
            self._restore_version,
            "Restore a previous version by saving a copy as the latest version. No versions are lost.",
            "versions restore plan.odt 3",
        )
        REMOTE.apply_to(restore.add_argument("path", metavar="PATH", help="a file"))
        restore.add_argument("number", metavar="N", type=parse_version_number, help="version number")
        add_if_version(restore, "restore only if the file's latest version is N")
        _add_reveal(restore)
        remove = actions.add(
            "rm",
            self._remove_versions,
            "Permanently delete previous versions.",
            "versions rm plan.odt 1 2\nversions rm / --older",
        )
        REMOTE.apply_to(remove.add_argument("path", metavar="PATH", help="a file (or a folder, with --older)"))
        remove.add_argument("numbers", metavar="N", nargs="*", type=parse_version_number, help="version numbers")
        remove.add_argument(
            "--older",
            action="store_true",
            help="delete all but the latest version of each file (use without version numbers)",
        )
        add_yes(remove)
        return parser

    def _trash(self, args: argparse.Namespace) -> None:
        trash = ShellTrash(self._session(), self._places(), kept=args.kept)
        if args.json:
            trash.print_json()
        else:
            trash.print()

    def _empty(self, args: argparse.Namespace) -> None:
        if args.kept:
            raise UsageWrong(reason="trash empty doesn't accept --kept, because it always deletes those items too")
        ShellTrash(self._session(), self._places()).empty(args.yes)

    def _remove(self, args: argparse.Namespace) -> None:
        ShellTrash(self._session(), self._places(), kept=args.kept).remove(args.names, args.yes)

    def _restore(self, args: argparse.Namespace) -> None:
        if bool(args.names) == (args.since is not None):
            raise UsageWrong(reason="specify either NAME or --since DATE")
        if args.since is not None and (args.to is not None or args.name):
            raise UsageWrong(
                reason="--since restores items to their original locations, so it can't be used with --to or --as"
            )
        places = self._places()
        restorer = TrashRestorer(self._session(), places, kept=args.kept, reveal=args.reveal)
        if args.since is not None:
            restorer.restore_since(args.since)
            return
        folder = None if args.to is None else places.folder(args.to)
        options = RestoreOptions(folder, args.name, args.anyway)
        restorer.restore(args.names, options)

    def _rewind(self, args: argparse.Namespace) -> None:
        provided = (args.path is not None, args.to is not None, args.undo)
        if provided not in {(True, True, False), (False, False, True)}:
            raise UsageWrong(reason="specify either FOLDER with --to DATE, or --undo")
        session = self._session()
        folder = None if args.undo else self._places().folder(args.path)
        timestamp = "" if args.undo else dates.start(args.to, session.now())
        preview = history.preview_rewind(session, folder, timestamp, reveal=args.reveal, trash_photos=args.trash_photos)
        if args.undo:
            rewinding.print_last_folder(preview)
        rewinding.rewind(session, preview, is_dry_run=args.dry_run, is_confirmed=args.yes)

    def _versions(self, args: argparse.Namespace) -> None:
        versions = ShellVersions(self._session(), self._places())
        if args.json:
            versions.print_json(args.path)
        else:
            versions.print(args.path)

    def _restore_version(self, args: argparse.Namespace) -> None:
        ShellVersions(self._session(), self._places()).restore(
            args.path, args.number, args.if_version, reveal=args.reveal
        )

    def _remove_versions(self, args: argparse.Namespace) -> None:
        if bool(args.numbers) == args.older:
            raise UsageWrong(reason="specify either version numbers or --older")
        versions = ShellVersions(self._session(), self._places())
        if args.older:
            versions.remove_previous(args.path, args.yes)
        else:
            versions.remove(args.path, args.numbers)
