"""List folders for `ls`, as tables or JSON. Each page is printed as soon as it arrives."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, TypeAlias

from msgspec import Struct

from cloudgrpc.errors import Missing
from cloudgrpc.shell.files.attempts import Attempts
from cloudgrpc.shell.files.entries import (
    facts,
    id_cell,
    mode_cell,
    modified_cell,
    name_cell,
    name_style,
    shared_cell,
    size_cell,
    version_cell,
)
from cloudgrpc.terminal import render
from cloudgrpc.terminal.stream_table import GAP, StreamTable, cells, terminal_width

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from cloudgrpc.client.places import Places, RemotePlace

    Columns: TypeAlias = "dict[str, Callable[[RemotePlace], str]]"

SHORT: Columns = {"Size": size_cell, "Modified": modified_cell}
LONG: Columns = {**SHORT, "Version": version_cell, "Shared": shared_cell}


class ListOptions(Struct, frozen=True):
    is_long: bool = False
    is_recursive: bool = False
    with_trash: bool = False


class Listing:
    def __init__(self, places: Places, options: ListOptions) -> None:
        self._places = places
        self._options = options

    def show(self, words: Sequence[str]) -> None:
        """Print the given files, followed by the contents of each given folder.

        Raises: a single error covering all failures.
        """
        attempts = Attempts()
        self._places.expect_listing(**self._details(with_checksums=False))
        found = attempts.named(self._places, words)
        files = [place for place in found if not place.is_folder]
        folders = [place for place in found if place.is_folder]
        if files:
            self._print([files], self._places.near)
        is_headed = len(found) > 1 or self._options.is_recursive
        for number, top in enumerate(folders):
            with attempts.one():
                self._show_folder(top, is_headed, is_first=not files and not number)
        attempts.finish("listed")

    def facts(self, words: Sequence[str]) -> Iterator[dict[str, object]]:
        """Yield the given files and the contents of the given folders as JSON data. Raises: Missing."""
        self._places.expect_listing(**self._details(with_checksums=True))
        for found in self._places.expand(words):
            if not found.is_folder:
                yield facts(found)
                continue
            for _, pages in self._levels(found, with_checksums=True):
                yield from (facts(place) for page in pages for place in page)

    def _show_folder(self, top: RemotePlace, is_headed: bool, is_first: bool) -> None:
        for folder, pages in self._levels(top, with_checksums=False):
            if is_headed:
                print(("" if is_first else "\n") + f"{render.printable(folder.path)}:")
            is_first = False
            self._print(pages, lambda place: place.name)

    def _levels(
        self, top: RemotePlace, with_checksums: bool
    ) -> Iterator[tuple[RemotePlace, Iterator[list[RemotePlace]]]]:
        """Yield `(folder, pages)` for `top` and, in a recursive listing, for every folder below it."""
        waiting = [top]
        while waiting:
            folder = waiting.pop()
            inner: list[RemotePlace] = []
            yield folder, self._read_pages(inner, folder, folder is top, with_checksums)
            waiting += reversed(inner)

    def _read_pages(
        self, inner: list[RemotePlace], folder: RemotePlace, is_top: bool, with_checksums: bool
    ) -> Iterator[list[RemotePlace]]:
        """Yield a folder's pages. In a recursive listing, also append its subfolders to `inner`."""
        try:
            for page in self._places.pages(folder, ahead=True, **self._details(with_checksums)):
                if self._options.is_recursive:
                    inner += [place for place in page if place.is_folder and not place.is_deleted]
                yield page
        except Missing:
            # Another client may delete a subfolder during the listing. Only the folder that the user asked for has to
            # exist.
            if is_top:
                raise

    def _details(self, with_checksums: bool) -> dict[str, Any]:
        briefly = not (with_checksums or self._options.is_long)
        return {"with_trash": self._options.with_trash, "with_checksums": with_checksums, "briefly": briefly}

    def _print(self, pages: Iterable[list[RemotePlace]], name: Callable[[RemotePlace], str]) -> None:
        """Print the pages as a single table as they arrive. The first page determines which columns fit.

        `name` returns the text to display for an entry.
        """
        table = None
        columns = LONG
        for page in filter(None, pages):
            names = [name_cell(place, name(place)) for place in page]
            if table is None:
                columns = self._columns(page, names)
                table = StreamTable([*columns, "Name"], right=["Size", "Version"])
            rows = list(zip(*(map(cell, page) for cell in columns.values()), names, strict=True))
            table.add(rows, [name_style(place) for place in page])
        if table is None:
            print("This folder is empty.")

    def _columns(self, page: Sequence[RemotePlace], names: Sequence[str]) -> Columns:
        """Return the table's columns.

        The ID column is omitted if it wouldn't leave enough space for the names. It's always shown if deleted files are
        listed or the output isn't a terminal.
        """
        if page[0].is_shared_list:
            return {}
        without = LONG if self._options.is_long else SHORT
        # Only add this column at a terminal, because scripts rely on the column positions.
        if self._options.is_long and sys.stdout.isatty():
            without = {"Mode": mode_cell, **without}
        columns = {**without, "ID": id_cell}
        if not sys.stdout.isatty() or self._options.with_trash:
            return columns
        widths = [max(cells(title), *(cells(cell(place)) for place in page)) for title, cell in columns.items()]
        name_width = terminal_width() - sum(widths) - len(GAP) * len(widths)
        return columns if max(map(cells, names)) <= name_width else without
