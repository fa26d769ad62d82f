"""List and create folders, move, copy and delete files and folders, and report storage usage."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.actions.large_operations import LargeOperations, finish_deletions
from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.core import faults
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.errors import InvalidField, ListTooLong
from cloudgrpc.meta.files import (
    auto_free,
    brief_lists,
    changes,
    files,
    folder_lists,
    mass_changes,
    saves,
    stamps,
    storage_use,
)
from cloudgrpc.meta.files.attributes import set_attributes
from cloudgrpc.meta.files.tree import Limits
from cloudgrpc.meta.links.gate import charge_for_copy

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.actions.strangers.gate import Gate
    from cloudgrpc.config import Drive
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.brief_lists import BriefPage
    from cloudgrpc.meta.files.changes import Move, Removal
    from cloudgrpc.meta.files.copying import Copied, CopyTo
    from cloudgrpc.meta.files.descriptions import File, Folder
    from cloudgrpc.meta.files.files import LocatedEntry
    from cloudgrpc.meta.files.folder_lists import Page
    from cloudgrpc.meta.files.mass_changes import MassChange
    from cloudgrpc.meta.files.storage_use import StorageUsage, Usage
    from cloudgrpc.meta.files.tree import Person

MAX_PAGE_SIZE = 10_000
# An entry takes at least 100 bytes on the wire, so a 4 MiB response can't fit more entries than this.
MAX_WHOLE_LIST = 40_000


class Files:
    def __init__(self, database: Database, settings: Drive, gate: Gate, large_operations: LargeOperations) -> None:
        self._db = database
        self._gate = gate
        self._large_operations = large_operations
        self._limits = limits_of(settings)

    async def make_folder(
        self, person: Person, parent_id: str, name: str, attributes: Attributes = NO_ATTRIBUTES
    ) -> Folder:
        paths.check_name(name, "folder_name")
        return await self._db.run(changes.make_folder, person, parent_id, name, self._limits, _without_link(attributes))

    async def list(
        self,
        person: Person,
        folder_id: str,
        page_size: int,
        page_token: str,
        *,
        with_trash: bool,
        prefix: str = "",
        with_digests: bool = True,
        is_natural: bool = False,
        with_side_files: bool = True,
    ) -> tuple[Page, str]:
        """Return a page of a folder's contents, and the next page token ("" at the end).

        A `page_size` of 0 returns everything in one page. `prefix` limits the results to entries whose names start with
        it. `is_natural` selects natural sort order instead of code point order.

        Raises: Missing, InvalidField, ListTooLong.
        """
        if not 0 <= page_size <= MAX_PAGE_SIZE:
            raise InvalidField(field="page_size", reason=faults.NotInRange(minimum=0, maximum=MAX_PAGE_SIZE))
        if prefix:
            paths.check_name(prefix, "name_prefix")
        if prefix and is_natural:
            raise InvalidField(field="natural_order", reason="can't be combined with name_prefix")
        page = await self._db.read(
            folder_lists.page,
            person,
            folder_id,
            with_trash=with_trash,
            after=_read_place(page_token),
            limit=page_size or MAX_WHOLE_LIST,
            prefix=prefix,
            with_digests=with_digests,
            is_natural=is_natural,
            with_side_files=with_side_files,
        )
        if page.last and not page_size:
            raise ListTooLong
        return page, write_token(*page.last) if page.last else ""

    async def list_briefly(
        self, person: Person, folder_id: str, page_size: int, page_token: str, *, is_natural: bool
    ) -> tuple[BriefPage, str]:
        """Return a brief page of a folder's contents. Paginated like `list` with a non-zero `page_size`."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        page = await self._db.read(
            brief_lists.page, person, folder_id, _read_place(page_token), limit, is_natural=is_natural
        )
        return page, write_token(*page.last) if page.last else ""

    async def stamp(self, person: Person, folder_id: str) -> str:
        """Return a token that changes whenever anything in or under the folder changes. Raises: Missing."""
        return await self._db.look(stamps.of_folder, person, folder_id)

    async def resolve(self, person: Person, folder_id: str, path: str, *, loosely: bool = False) -> LocatedEntry:
        """Return the entry at a path.

        With `loosely`, a name that isn't found can match one that differs only in the kind of spaces or in direction
        marks.
        """
        return await self._db.read(files.resolve, person, folder_id, paths.split_path(path or "/"), loosely=loosely)

    async def find(self, person: Person, file_id: str) -> File:
        """Return a file, even if it's in the trash."""
        return await self._db.read(files.find_with_trash, person, file_id)

    async def move(self, person: Person, entry_id: str, to: Move) -> str:
        """Move or rename a file or folder, and return its new path. Raises: see `changes.move`."""
        if to.name or to.folder_id is None:
            paths.check_name(to.name, "new_name")
        return await self._db.run(saves.move, person, entry_id, to, self._limits)

    async def set_attributes(
        self, person: Person, entry_id: str, attributes: Attributes, expected_version: int | None
    ) -> None:
        """Set an entry's modification time or mode. Raises: InvalidField, Missing, ReadOnlyShare, VersionMoved."""
        await self._db.run(set_attributes, person, entry_id, _without_link(attributes), expected_version)

    async def copy(self, person: Person, entry_id: str, to: CopyTo) -> Copied:
        """Copy a file or folder. Raises: see `copying.copy`, and LinkPaused."""
        if to.name:
            paths.check_name(to.name, "new_name")
        charge = await self._db.read(charge_for_copy, person, entry_id, to.folder_id)
        with self._gate.charging(charge):
            return await self._large_operations.run_copying(
                lambda draft: saves.copy(person, entry_id, replace(to, draft=draft), self._limits)
            )

    async def delete(self, person: Person, entry_id: str, how: Removal, *, permanent: bool) -> bool:
        """Delete an entry, and return whether it ended up in the trash.

        Raises: see `changes.trash` and `changes.purge`.
        """
        if not permanent:
            return await self._db.run(saves.delete, person, entry_id, how, self._limits)
        await self._db.run(changes.purge, person, entry_id, how)
        await finish_deletions(self._db, person.account_id)
        return False

    async def storage_usage(self, person: Person) -> StorageUsage:
        return await self._db.read(storage_use.storage_usage, person.account_id)

    async def mass_changes(self, person: Person) -> Sequence[MassChange]:
        return await self._db.look(mass_changes.reported, person)

    async def set_auto_free(self, person: Person, *, is_on: bool) -> None:
        await self._db.run(auto_free.choose, person, is_on=is_on)

    async def usage(self, person: Person) -> Usage:
        return await self._db.read(storage_use.usage, person)


def _without_link(attributes: Attributes) -> Attributes:
    if attributes.link_target:
        raise InvalidField(field="link_target", reason="can only be set during an upload")
    return attributes


def _read_place(page_token: str) -> tuple[str, str, str] | None:
    """Return the kind, key and ID of the previous page's last entry. Raises: InvalidField."""
    place: tuple[str, str, str] | None = read_token(page_token, str, str, str)
    if place is not None and place[0] not in folder_lists.KINDS:
        raise InvalidField(field="page_token", reason="must come from a previous list response")
    return place


def limits_of(settings: Drive) -> Limits:
    return Limits(settings.max_depth, settings.max_path_bytes, settings.keep_versions)
