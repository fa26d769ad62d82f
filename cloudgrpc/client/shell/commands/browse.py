"""The shell's commands for browsing the drive: cd, pwd, ls, list, tree, stat, cat."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.address import address_of
from cloudgrpc.client.shell.files.bulk_operations import BulkOperation
from cloudgrpc.client.terminal import render, streams
from cloudgrpc.client.terminal.completion_hints import REMOTE, REMOTE_FOLDER
from cloudgrpc.client.terminal.parser import Command, CommandParser, SizeListingParser, parse_whole_number
from cloudgrpc.errors import Missing, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.shell.files.folder_tree import FolderTreePrinter, TreeBranch

PREVIOUS_FOLDER = "-"
ASCII_LINES = str.maketrans("├└│─", "|`|-")
JSON_HELP = "print as JSON"


def _build_cd_parser() -> CommandParser:
    parser = CommandParser(
        "cd",
        """
        Change the current folder. Paths that don't start with / are relative to it.
        Items shared with you are under shared:
        """,
        """
        cd /photos/2026
        cd ..                            to the parent folder
        cd -                             back to the previous folder
        cd                               to your root folder
        cd shared:alice@example.org      to the items Alice has shared with you
        """,
    )
    REMOTE_FOLDER.apply_to(parser.add_argument("path", metavar="FOLDER", nargs="?", default="/", help="default: /"))
    return parser


def _build_pwd_parser() -> CommandParser:
    return CommandParser("pwd", "Show the current folder.", "pwd")


def _build_list_parser(name: str) -> CommandParser:
    parser = SizeListingParser(
        name,
        """
        List the contents of folders in your drive or shared with you. IDs are hidden if
        the terminal is too narrow; use stat to see them.
        """,
        f"""
        {name}
        {name} /photos
        {name} *.jpg /photos/2026
        {name} -R /photos           include all subfolders
        {name} --deleted            include items deleted from this folder
        {name} shared:              people who have shared something with you
        """,
    )
    paths = parser.add_argument("paths", metavar="PATH", nargs="*", help="files and folders (default: current folder)")
    REMOTE.apply_to(paths)
    parser.add_argument(
        "-l",
        "--long",
        action="store_true",
        help="also show versions and direct shares; use stat to see shares inherited from parent folders too",
    )
    parser.add_argument(
        "-a", "-A", "--all", action="store_true", help="has no effect; names starting with a dot are always shown"
    )
    parser.add_argument("-R", "--recursive", action="store_true", help="also list all subfolders")
    parser.add_argument("--deleted", action="store_true", help="also show items in the trash")
    parser.add_argument("--json", action="store_true", help=JSON_HELP)
    return parser


def _build_tree_parser() -> CommandParser:
    parser = CommandParser(
        "tree",
        "Show a folder and its contents as a tree.",
        """
        tree
        tree -L 2 /photos     two levels
        tree -d               folders only
        """,
    )
    REMOTE_FOLDER.apply_to(
        parser.add_argument(
            "path", metavar="FOLDER", nargs="?", default=".", help="folder to show (default: current folder)"
        )
    )
    parser.add_argument("-d", "--folders", action="store_true", help="show only folders")
    parser.add_argument(
        "-L", "--depth", metavar="DEPTH", type=parse_whole_number, default=0, help="number of levels to show"
    )
    parser.add_argument("--json", action="store_true", help=JSON_HELP)
    return parser


def _build_stat_parser() -> CommandParser:
    parser = CommandParser(
        "stat",
        "Show file and folder details: size, type, version, checksum, dates, owner and shares.",
        "stat cat.jpg\nstat /photos *.pdf\nstat 8c0e5f2d4b1a49d3a1f0c2b3d4e5f607     find a file or folder by its ID",
    )
    REMOTE.apply_to(parser.add_argument("paths", metavar="PATH", nargs="+", help="files, folders or IDs"))
    parser.add_argument("--json", action="store_true", help=JSON_HELP)
    return parser


def _build_cat_parser() -> CommandParser:
    parser = CommandParser(
        "cat",
        """
        Print the contents of one or more files. In a terminal, files that aren't plain
        text are only printed if you add --force.
        """,
        "cat notes.txt\ncat part1.txt part2.txt\ncat --force log-with-colours.txt",
    )
    REMOTE.apply_to(parser.add_argument("paths", metavar="PATH", nargs="+", help="files"))
    parser.add_argument("--force", action="store_true", help="print to the terminal even if the file isn't plain text")
    return parser


class BrowseCommands:
    def __init__(self, session: Callable[[], Session], places: Callable[[], Places]) -> None:
        """Both callables look up the signed-in user on each call, and raise SessionEnded if no one is signed in."""
        self._session = session
        self._places = places

    def build_commands(self) -> list[Command]:
        return [
            Command("Change the current folder.", _build_cd_parser(), self._cd),
            Command("Show the current folder.", _build_pwd_parser(), self._pwd),
            Command("List folder contents.", _build_list_parser("ls"), self._ls),
            Command("Same as ls.", _build_list_parser("list"), self._ls),
            Command("Show a folder as a tree.", _build_tree_parser(), self._tree),
            Command("Show file and folder details.", _build_stat_parser(), self._stat),
            Command("Print file contents.", _build_cat_parser(), self._cat),
        ]

    def _cd(self, args: argparse.Namespace) -> None:
        """Change the current folder in the drive. "-" returns to the previous folder and prints its path."""
        places = self._places()
        is_back = args.path == PREVIOUS_FOLDER
        place = places.at(places.working.previous) if is_back else _resolve_cd_target(places, args.path)
        if not place.is_folder:
            raise UsageWrong(reason=f"{place.path} is a file, not a folder")
        places.working.go(address_of(place.path))
        if is_back:
            print(render.printable(place.path))

    def _pwd(self, _: argparse.Namespace) -> None:
        print(render.printable(self._places().working.path))

    def _ls(self, args: argparse.Namespace) -> None:
        from cloudgrpc.client.shell.files.listing import FolderLister, ListOptions

        listing = FolderLister(self._places(), ListOptions(args.long, args.recursive, args.deleted))
        paths = args.paths or ["."]
        if args.json:
            render.print_json_list(listing.facts(paths))
        else:
            listing.show(paths)

    def _tree(self, args: argparse.Namespace) -> None:
        from cloudgrpc.client.shell.files.folder_tree import FolderTreePrinter

        places = self._places()
        top = places.find(args.path)
        if not top.is_folder:
            raise UsageWrong(reason=f"{top.path} is a file, not a folder")
        tree = FolderTreePrinter(places, args.depth, args.folders)
        if args.json:
            render.print_json_list(_tree_to_json(tree.iter_branches(top)))
        else:
            _print_tree(tree, top)

    def _stat(self, args: argparse.Namespace) -> None:
        from cloudgrpc.client.shell.files.details import EntryDetailsPrinter

        places = self._places()
        details = EntryDetailsPrinter(self._session(), places)
        if args.json:
            render.print_json([details.to_json(place) for place in places.expand(args.paths)])
            return
        operation = BulkOperation()
        for number, place in enumerate(operation.resolve(places, args.paths)):
            with operation.attempt():
                if number > 0:
                    print()
                details.show(place)
        operation.finish("found")

    def _cat(self, args: argparse.Namespace) -> None:
        from cloudgrpc.client.shell.files.printing import print_file

        operation = BulkOperation()
        for place in operation.resolve(self._places(), args.paths):
            with operation.attempt():
                print_file(self._session(), place, is_checked=sys.stdout.isatty() and not args.force)
        operation.finish("printed")


def _resolve_cd_target(places: Places, path: str) -> RemotePlace:
    """Return the item that `path` refers to. `~` means the root folder, unless an item has that name."""
    path = places.strip_drive_prefix(path)
    try:
        return places.find(path)
    except Missing:
        if path.partition("/")[0] != "~":
            raise
        return places.find(f"/{path[1:]}")


def _print_tree(tree: FolderTreePrinter, top: RemotePlace) -> None:
    """Print a folder as a tree, followed by the counts. Use ASCII if box-drawing characters can't be shown."""
    print(render.styled(render.printable(top.path), render.FOLDER))
    for branch in tree.iter_branches(top):
        place = branch.place
        name = render.path_words(place.name, place.is_folder)
        lines = branch.lines if streams.can_show(branch.lines) else branch.lines.translate(ASCII_LINES)
        print(lines + render.styled(name, render.FOLDER if place.is_folder else ""))
    counts = [render.count(tree.folders, "folder")]
    if not tree.are_files_left_out:
        counts.append(render.count(tree.files, "file"))
    print(f"\n{', '.join(counts)}")


def _tree_to_json(branches: Iterator[TreeBranch]) -> Iterator[dict[str, object]]:
    """Yield each file and folder in a tree as JSON data.

    Each item has the fields of `entries.to_json` plus "depth", which is 1 for direct children of the listed folder.
    """
    from cloudgrpc.client.shell.files.entries import to_json

    return ({**to_json(branch.place), "depth": branch.depth} for branch in branches)
