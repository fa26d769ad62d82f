"""List and create folders, move, copy and delete files and folders, and report storage usage."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.core import field_errors
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.paging import check_page_size
from cloudgrpc.errors import InvalidField, ListTooLong, OtherDrive
from cloudgrpc.gateway.actions.large_operations import LargeOperations, finish_deletions
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.accounts import synced_computers
from cloudgrpc.gateway.meta.files import (
    auto_free,
    brief_lists,
    change_tokens,
    changes,
    cross_drive_moves,
    files,
    folder_lists,
    mass_changes,
    saves,
    storage_use,
)
from cloudgrpc.gateway.meta.files.attributes import set_attributes
from cloudgrpc.gateway.meta.files.tree import DriveLimits
from cloudgrpc.gateway.meta.links.access_check import get_copy_charge
from cloudgrpc.gateway.meta.photos import companion_sidecars

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Drive
    from cloudgrpc.gateway.actions.visitors.access_check import DownloadAccessCheck
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.brief_lists import BriefPage
    from cloudgrpc.gateway.meta.files.changes import DeleteConditions, MoveTarget
    from cloudgrpc.gateway.meta.files.copying import CopyTarget, EntryCopyResult
    from cloudgrpc.gateway.meta.files.descriptions import File, Folder
    from cloudgrpc.gateway.meta.files.files import LocatedEntry
    from cloudgrpc.gateway.meta.files.folder_lists import FolderPage
    from cloudgrpc.gateway.meta.files.mass_changes import MassChangeReport
    from cloudgrpc.gateway.meta.files.storage_use import StorageBreakdown, StorageUsage
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.photos.companion_sidecars import CompanionSidecar

MAX_PAGE_SIZE = 10_000
# An entry takes at least 100 bytes on the wire, so a 4 MiB response can't fit more entries than this.
MAX_UNPAGED_ENTRIES = 40_000


class Files:
    def __init__(
        self, database: Database, settings: Drive, access_check: DownloadAccessCheck, large_operations: LargeOperations
    ) -> None:
        self._db = database
        self._access_check = access_check
        self._large_operations = large_operations
        self._limits = limits_from_settings(settings)

    async def make_folder(
        self, principal: Principal, parent_id: str, name: str, attributes: FileAttributes = NO_ATTRIBUTES
    ) -> Folder:
        paths.check_name(name, "folder_name")
        return await self._db.run(
            changes.make_folder, principal, parent_id, name, self._limits, _reject_link_target(attributes)
        )

    async def list(
        self,
        principal: Principal,
        folder_id: str,
        page_size: int,
        page_token: str,
        *,
        with_trash: bool,
        prefix: str = "",
        with_digests: bool = True,
        is_natural: bool = False,
        with_side_files: bool = True,
    ) -> tuple[FolderPage, str]:
        """Return a page of a folder's contents, and the next page token ("" at the end).

        A `page_size` of 0 returns everything in one page. `prefix` limits the results to entries whose names start with
        it. `is_natural` selects natural sort order instead of code point order.

        Raises: Missing, InvalidField, ListTooLong.
        """
        if not 0 <= page_size <= MAX_PAGE_SIZE:
            raise InvalidField(field="page_size", reason=field_errors.NotInRange(minimum=0, maximum=MAX_PAGE_SIZE))
        if prefix:
            paths.check_name(prefix, "name_prefix")
        if prefix and is_natural:
            raise InvalidField(field="natural_order", reason="can't be combined with name_prefix")
        page = await self._db.read(
            folder_lists.list_page,
            principal,
            folder_id,
            with_trash=with_trash,
            after=_parse_page_token(page_token),
            limit=page_size or MAX_UNPAGED_ENTRIES,
            prefix=prefix,
            with_digests=with_digests,
            is_natural=is_natural,
            with_side_files=with_side_files,
        )
        if page.last and not page_size:
            raise ListTooLong
        return page, write_token(*page.last) if page.last else ""

    async def list_brief(
        self, principal: Principal, folder_id: str, page_size: int, page_token: str, *, is_natural: bool
    ) -> tuple[BriefPage, str]:
        """Return a brief page of a folder's contents. Paginated like `list` with a non-zero `page_size`."""
        limit = check_page_size(page_size, MAX_PAGE_SIZE, MAX_PAGE_SIZE)
        page = await self._db.read(
            brief_lists.list_page, principal, folder_id, _parse_page_token(page_token), limit, is_natural=is_natural
        )
        return page, write_token(*page.last) if page.last else ""

    async def get_change_token(self, principal: Principal, folder_id: str) -> str:
        """Return a token that changes whenever anything in or under the folder changes. Raises: Missing."""
        return await self._db.quick_read(change_tokens.get_for_folder, principal, folder_id)

    async def resolve(self, principal: Principal, folder_id: str, path: str, *, loosely: bool = False) -> LocatedEntry:
        """Return the entry at a path.

        With `loosely`, a name that isn't found can match one that differs only in the kind of spaces or in direction
        marks.
        """
        return await self._db.read(files.resolve, principal, folder_id, paths.split_path(path or "/"), loosely=loosely)

    async def find_sidecars(self, principal: Principal, photo_ids: Sequence[str]) -> Sequence[CompanionSidecar]:
        """Return the hidden sidecar files of these photos. Raises: InvalidField."""
        if len(photo_ids) > companion_sidecars.MAX_PHOTOS:
            raise InvalidField(field="sidecars_of", reason=f"must have at most {companion_sidecars.MAX_PHOTOS} IDs")
        return await self._db.read(companion_sidecars.find, principal, photo_ids)

    async def get_data_fingerprint(self) -> str:
        """Return a string that changes when the server is restored or marked as reverted."""
        return await self._db.read(change_tokens.get_fingerprint)

    async def find(self, principal: Principal, file_id: str) -> File:
        """Return a file, even if it's in the trash."""
        return await self._db.read(files.find_including_trash, principal, file_id)

    async def move(self, principal: Principal, entry_id: str, target: MoveTarget) -> str:
        """Move or rename a file or folder, and return its new path. Raises: see `changes.move`."""
        if target.name or target.folder_id is None:
            paths.check_name(target.name, "new_name")
        return await self._db.run(saves.move, principal, entry_id, target, self._limits)

    async def move_between_drives(self, principal: Principal, entry_id: str, target: MoveTarget) -> tuple[str, str]:
        """Like `move`, but also to another drive. Return the entry's new ID ("" if it's unchanged) and its new path.

        Raises: see `changes.move` and `cross_drive_moves.move`, and LinkPaused.
        """
        with suppress(OtherDrive):
            return "", await self.move(principal, entry_id, target)
        charge = await self._db.read(get_copy_charge, principal, entry_id, target.folder_id or "")
        with self._access_check.charge_for_copy(charge):
            return await self._large_operations.run_copying(
                lambda draft: cross_drive_moves.move(principal, entry_id, target, self._limits, draft)
            )

    async def set_attributes(
        self, principal: Principal, entry_id: str, attributes: FileAttributes, expected_version: int | None
    ) -> None:
        """Set an entry's modification time or mode. Raises: InvalidField, Missing, ReadOnlyShare, VersionMoved."""
        await self._db.run(set_attributes, principal, entry_id, _reject_link_target(attributes), expected_version)

    async def copy(self, principal: Principal, entry_id: str, target: CopyTarget) -> EntryCopyResult:
        """Copy a file or folder. Raises: see `copying.copy`, and LinkPaused."""
        if target.name:
            paths.check_name(target.name, "new_name")
        charge = await self._db.read(get_copy_charge, principal, entry_id, target.folder_id)
        with self._access_check.charge_for_copy(charge):
            return await self._large_operations.run_copying(
                lambda draft: saves.copy(principal, entry_id, replace(target, draft=draft), self._limits)
            )

    async def delete(
        self, principal: Principal, entry_id: str, conditions: DeleteConditions, *, permanent: bool
    ) -> bool:
        """Delete an entry, and return whether it ended up in the trash.

        Raises: see `changes.trash` and `changes.purge`.
        """
        if not permanent:
            return await self._db.run(saves.delete, principal, entry_id, conditions, self._limits)
        await self._db.run(changes.purge, principal, entry_id, conditions)
        await finish_deletions(self._db, principal.account_id)
        return False

    async def get_storage_usage(self, principal: Principal) -> StorageUsage:
        return await self._db.read(storage_use.get_summary, principal.account_id)

    async def has_synced_computer(self, principal: Principal) -> bool:
        return principal.key is None and await self._db.read(synced_computers.has_any, principal.email)

    async def list_mass_changes(self, principal: Principal) -> Sequence[MassChangeReport]:
        return await self._db.quick_read(mass_changes.list_open_reports, principal)

    async def set_auto_free(self, principal: Principal, *, is_on: bool) -> None:
        await self._db.run(auto_free.set_enabled, principal, is_on=is_on)

    async def usage(self, principal: Principal) -> StorageBreakdown:
        return await self._db.read(storage_use.get_breakdown, principal)


def _reject_link_target(attributes: FileAttributes) -> FileAttributes:
    if attributes.link_target:
        raise InvalidField(field="link_target", reason="can only be set during an upload")
    return attributes


def _parse_page_token(page_token: str) -> tuple[str, str, str] | None:
    """Return the kind, key and ID of the previous page's last entry. Raises: InvalidField."""
    cursor: tuple[str, str, str] | None = read_token(page_token, str, str, str)
    if cursor is not None and cursor[0] not in folder_lists.KINDS:
        raise InvalidField(field="page_token", reason="must come from a previous list response")
    return cursor


def limits_from_settings(settings: Drive) -> DriveLimits:
    return DriveLimits(settings.max_depth, settings.max_path_bytes, lambda: settings.keep_versions)
