"""Resolve paths passed to the library. Unlike shell arguments, they're always exact paths, never IDs or patterns."""

from __future__ import annotations

import os
from pathlib import PurePath
from typing import TYPE_CHECKING

from cloudgrpc.client.address import Address, address_of
from cloudgrpc.client.changes import Target, make_folders
from cloudgrpc.client.places import Places, RemotePlace, WorkingFolder, check_word
from cloudgrpc.core.files.paths import check_name
from cloudgrpc.errors import InvalidField, Missing, VersionMoved

if TYPE_CHECKING:
    from cloudgrpc.client.session import Session

StrPath = str | os.PathLike[str]


def parsed(path: StrPath, name: str = "") -> Address:
    """Validate and parse a path, appending `name` if it ends with a slash. Raises: InvalidField."""
    text = path.as_posix() if isinstance(path, PurePath) else os.fspath(path)
    check_word(text)
    address = address_of(text + name if text.endswith("/") else text)
    for each in address.names:
        check_name(each, "path")
    return address


class Paths:
    """Resolves the paths for a single operation."""

    def __init__(self, session: Session) -> None:
        self.places = Places(session, WorkingFolder(), is_loose=False)

    def find(self, path: StrPath) -> RemotePlace:
        return self.places.at(parsed(path))

    def file(self, path: StrPath) -> RemotePlace:
        found = self.find(path)
        if found.is_folder:
            raise InvalidField(field="path", reason=f"{found.path} is a folder, not a file")
        return found

    def target(self, address: Address) -> Target:
        """Return the parent folder and name for a new file or folder, creating any missing parent folders."""
        if not address.names:
            raise InvalidField(field="path", reason=f"{address} doesn't include a name for the new file or folder")
        return Target(make_folders(self.places, str(address.parent)), address.name)

    def for_upload(self, address: Address, if_version: int | None) -> RemotePlace:
        """Return the file that an upload will replace or, for a new file, its parent folder.

        Raises: VersionMoved, which the gateway would only report after the whole transfer.
        """
        try:
            found = self.file(str(address))
        except Missing:
            found = None
        version = found.file.version if found and found.file else 0
        if if_version not in {None, version}:
            raise VersionMoved(name=str(address), version=version, expected=if_version)
        return found or self.target(address).folder
