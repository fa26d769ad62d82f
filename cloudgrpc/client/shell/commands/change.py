"""The shell's commands that change files and folders in the user's drive: mkdir, mv, cp, rm, delete."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.shell.files.changes import ShellFileOperations
from cloudgrpc.client.shell.files.removal import EntryRemover, RemoveOptions
from cloudgrpc.client.terminal.completion_hints import REMOTE
from cloudgrpc.client.terminal.parser import Command, CommandParser, add_if_version

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session

PERMANENT_HELP = "delete permanently and free up storage now; this can't be undone"

ACCESS_CHANGE_HELP = "don't ask before changing who has access (required in scripts if someone would gain access)"


def _build_mkdir_parser() -> CommandParser:
    parser = CommandParser(
        "mkdir",
        "Create folders in your drive, or in a shared folder that you can edit.",
        """
        mkdir photos                  in the current folder
        mkdir -p /photos/2026/may     also create parent folders
        mkdir -- -odd-                anything after -- is a name, not an option
        """,
    )
    REMOTE.apply_to(parser.add_argument("paths", metavar="PATH", nargs="+", help="folders to create"))
    parser.add_argument(
        "-p",
        "--parents",
        action="store_true",
        help="create parent folders as needed; don't fail if a folder already exists",
    )
    return parser


def _build_mv_parser() -> CommandParser:
    parser = CommandParser(
        "mv",
        """
        Move files and folders into a folder, or rename one. Versions and shares are
        kept. mv never overwrites anything: it fails if the name is already in use.
        """,
        """
        mv cat.jpg tom.jpg                 rename
        mv cat.jpg dog.jpg /photos         move into a folder
        mv *.jpg /photos/2026
        mv notes.txt /papers/old.txt       move and rename
        """,
    )
    _add_sources_and_target(parser)
    add_if_version(parser, "move the file only if its latest version is N")
    parser.add_argument("--yes", action="store_true", help=ACCESS_CHANGE_HELP)
    return parser


def _build_cp_parser() -> CommandParser:
    parser = CommandParser(
        "cp",
        """
        Copy files within your drive, or copy files shared with you. Use -r for folders.
        Nothing is downloaded or uploaded, so even large copies are fast. Copies include
        only the latest version and count towards your storage.
        """,
        """
        cp plan.odt plan-old.odt
        cp -r /photos/2026 /backup
        cp --replace plan.odt /papers          add a new version of /papers/plan.odt
        cp -r shared:alice@example.org/trip /  from someone else's drive to yours
        """,
    )
    _add_sources_and_target(parser)
    parser.add_argument("-r", "--recursive", action="store_true", help="copy folders and their contents")
    parser.add_argument(
        "--replace", action="store_true", help="if a file with that name exists, save the copy as its latest version"
    )
    add_if_version(parser, "with --replace: replace the file only if its latest version is N")
    parser.add_argument("--yes", action="store_true", help=ACCESS_CHANGE_HELP)
    return parser


def _build_rm_parser() -> CommandParser:
    parser = CommandParser(
        "rm",
        """
        Move files and folders to the trash, or delete them permanently. You can restore
        items from the trash until they expire.
        """,
        """
        rm cat.jpg
        rm *.tmp notes.txt
        rm -r /photos/2019              a folder and its contents
        rm -r --permanent /old          asks for confirmation in a terminal
        """,
    )
    REMOTE.apply_to(parser.add_argument("paths", metavar="PATH", nargs="+", help="files and folders to delete"))
    parser.add_argument("-r", "--recursive", action="store_true", help="delete folders and their contents")
    parser.add_argument("-f", "--force", action="store_true", help="ignore missing items; doesn't skip confirmation")
    parser.add_argument("--permanent", action="store_true", help=PERMANENT_HELP)
    add_yes(parser)
    add_if_version(parser, "delete the file only if its latest version is N")
    return parser


def _build_delete_parser() -> CommandParser:
    parser = CommandParser(
        "delete",
        "Move a file or an entire folder to the trash, or delete it permanently.",
        """
        delete /photos/cat.jpg
        delete --permanent 8c0e5f2d4b1a49d3a1f0c2b3d4e5f607   even from the trash
        """,
    )
    REMOTE.apply_to(parser.add_argument("path", metavar="PATH_OR_ID", help="file or folder to delete"))
    parser.add_argument("--permanent", action="store_true", help=PERMANENT_HELP)
    add_yes(parser)
    return parser


def _add_sources_and_target(parser: CommandParser) -> None:
    REMOTE.apply_to(
        parser.add_argument(
            "sources", metavar="SRC", nargs="+", help="files and folders; wildcards * ? [abc] are supported"
        )
    )
    REMOTE.apply_to(parser.add_argument("target", metavar="DST", help="an existing folder, or a new name"))


def add_yes(parser: CommandParser) -> None:
    parser.add_argument(
        "--yes",
        action="store_true",
        help="skip the confirmation prompt (without a terminal, the command fails instead of asking)",
    )


class ChangeCommands:
    def __init__(self, session: Callable[[], Session], places: Callable[[], Places]) -> None:
        """`session` and `places` look up the signed-in user on each call, and raise SessionEnded if there's none."""
        self._session = session
        self._places = places

    def build_commands(self) -> list[Command]:
        return [
            Command("Create folders.", _build_mkdir_parser(), self._mkdir),
            Command("Move or rename files and folders.", _build_mv_parser(), self._mv),
            Command("Copy files and folders.", _build_cp_parser(), self._cp),
            Command("Move items to the trash, or delete them permanently.", _build_rm_parser(), self._rm),
            Command("Like rm, but for a single path or ID.", _build_delete_parser(), self._delete),
        ]

    def _mkdir(self, args: argparse.Namespace) -> None:
        self._file_operations().make_folders(args.paths, args.parents)

    def _mv(self, args: argparse.Namespace) -> None:
        self._file_operations(is_confirmed=args.yes).move(args.sources, args.target, args.if_version)

    def _cp(self, args: argparse.Namespace) -> None:
        operations = self._file_operations(is_confirmed=args.yes)
        operations.copy(args.sources, args.target, args.recursive, args.replace, args.if_version)

    def _rm(self, args: argparse.Namespace) -> None:
        removal = EntryRemover(self._session(), self._places())
        removal.remove(args.paths, RemoveOptions(args.recursive, args.permanent, args.yes, args.if_version, args.force))

    def _delete(self, args: argparse.Namespace) -> None:
        EntryRemover(self._session(), self._places()).delete(
            args.path, is_permanent=args.permanent, is_confirmed=args.yes
        )

    def _file_operations(self, *, is_confirmed: bool = False) -> ShellFileOperations:
        return ShellFileOperations(self._session(), self._places(), is_confirmed=is_confirmed)
