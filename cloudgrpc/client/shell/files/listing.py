"""List folders for `ls`, as tables or JSON. Each page is printed as soon as it arrives."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from cloudgrpc.client.shell.files.bulk_operations import BulkOperation
from cloudgrpc.client.shell.files.entries import (
    format_id_cell,
    format_mode_cell,
    format_modified_cell,
    format_name_cell,
    format_shared_cell,
    format_size_cell,
    format_version_cell,
    name_style,
    to_json,
)
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.stream_table import GAP, StreamTable, display_width, terminal_width
from cloudgrpc.errors import Missing

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from cloudgrpc.client.places import Places, RemotePlace

    type Columns = dict[str, Callable[[RemotePlace], str]]

SHORT_COLUMNS: Columns = {"Size": format_size_cell, "Modified": format_modified_cell}
LONG_COLUMNS: Columns = {**SHORT_COLUMNS, "Version": format_version_cell, "Shared": format_shared_cell}


class ListOptions(Struct, frozen=True):
    is_long: bool = False
    is_recursive: bool = False
    with_trash: bool = False


class FolderLister:
    def __init__(self, places: Places, options: ListOptions) -> None:
        self._places = places
        self._options = options

    def show(self, words: Sequence[str]) -> None:
        """Print the given files, followed by the contents of each given folder.

        Raises: a single error covering all failures.
        """
        operation = BulkOperation()
        self._places.expect_listing(**self._request_options(with_checksums=False))
        matches = operation.resolve(self._places, words)
        files = [place for place in matches if not place.is_folder]
        folders = [place for place in matches if place.is_folder]
        if files:
            self._print_table([files], self._places.near)
        with_heading = len(matches) > 1 or self._options.is_recursive
        for number, top in enumerate(folders):
            with operation.attempt():
                self._show_folder(top, with_heading, is_first=not files and not number)
        operation.finish("listed")

    def facts(self, words: Sequence[str]) -> Iterator[dict[str, object]]:
        """Yield the given files and the contents of the given folders as JSON data. Raises: Missing."""
        self._places.expect_listing(**self._request_options(with_checksums=True))
        for item in self._places.expand(words):
            if not item.is_folder:
                yield to_json(item)
                continue
            for _, pages in self._walk(item, with_checksums=True):
                yield from (to_json(place) for page in pages for place in page)

    def _show_folder(self, top: RemotePlace, with_heading: bool, is_first: bool) -> None:
        for folder, pages in self._walk(top, with_checksums=False):
            if with_heading:
                print(("" if is_first else "\n") + f"{render.printable(folder.path)}:")
            is_first = False
            self._print_table(pages, lambda place: place.name)

    def _walk(
        self, top: RemotePlace, with_checksums: bool
    ) -> Iterator[tuple[RemotePlace, Iterator[list[RemotePlace]]]]:
        """Yield `(folder, pages)` for `top` and, in a recursive listing, for every folder below it."""
        stack = [top]
        while stack:
            folder = stack.pop()
            subfolders: list[RemotePlace] = []
            yield folder, self._read_pages(subfolders, folder, folder is top, with_checksums)
            stack += reversed(subfolders)

    def _read_pages(
        self, inner: list[RemotePlace], folder: RemotePlace, is_top: bool, with_checksums: bool
    ) -> Iterator[list[RemotePlace]]:
        """Yield a folder's pages. In a recursive listing, also append its subfolders to `inner`."""
        try:
            for page in self._places.pages(folder, ahead=True, **self._request_options(with_checksums)):
                if self._options.is_recursive:
                    inner += [place for place in page if place.is_folder and not place.is_deleted]
                yield page
        except Missing:
            # Another client may delete a subfolder during the listing. Only the folder that the user asked for has to
            # exist.
            if is_top:
                raise

    def _request_options(self, with_checksums: bool) -> dict[str, Any]:
        briefly = not (with_checksums or self._options.is_long)
        return {"with_trash": self._options.with_trash, "with_checksums": with_checksums, "briefly": briefly}

    def _print_table(self, pages: Iterable[list[RemotePlace]], name: Callable[[RemotePlace], str]) -> None:
        """Print the pages as a single table as they arrive. The first page determines which columns fit.

        `name` returns the text to display for an entry.
        """
        table = None
        columns = LONG_COLUMNS
        for page in filter(None, pages):
            names = [format_name_cell(place, name(place)) for place in page]
            if table is None:
                columns = self._choose_columns(page, names)
                table = StreamTable([*columns, "Name"], right=["Size", "Version"])
            rows = list(zip(*(map(cell, page) for cell in columns.values()), names, strict=True))
            table.add(rows, [name_style(place) for place in page])
        if table is None:
            print("This folder is empty.")

    def _choose_columns(self, page: Sequence[RemotePlace], names: Sequence[str]) -> Columns:
        """Return the table's columns.

        The ID column is omitted if it wouldn't leave enough space for the names. It's always shown if deleted files are
        listed or the output isn't a terminal.
        """
        if page[0].is_shared_list:
            return {}
        without_id = LONG_COLUMNS if self._options.is_long else SHORT_COLUMNS
        # Only add this column at a terminal, because scripts rely on the column positions.
        if self._options.is_long and sys.stdout.isatty():
            without_id = {"Mode": format_mode_cell, **without_id}
        columns = {**without_id, "ID": format_id_cell}
        if not sys.stdout.isatty() or self._options.with_trash:
            return columns
        widths = [
            max(display_width(title), *(display_width(cell(place)) for place in page))
            for title, cell in columns.items()
        ]
        name_width = terminal_width() - sum(widths) - len(GAP) * len(widths)
        return columns if max(map(display_width, names)) <= name_width else without_id
