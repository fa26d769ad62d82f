"""Resolve the paths that programs give. Unlike typed words they are exact, and never an ID or a pattern."""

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
    """Check and parse a path. `name` is added if the path ends with a slash. Raises: InvalidField."""
    text = path.as_posix() if isinstance(path, PurePath) else os.fspath(path)
    check_word(text)
    address = address_of(text + name if text.endswith("/") else text)
    for each in address.names:
        check_name(each, "path")
    return address


class Paths:
    """The look-ups of one operation."""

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
        """Return the folder and the name for something new, after creating the folders that are missing."""
        if not address.names:
            raise InvalidField(field="path", reason=f"{address} doesn't include a name for the new file or folder")
        return Target(make_folders(self.places, str(address.parent)), address.name)

    def for_upload(self, address: Address, if_version: int | None) -> RemotePlace:
        """Return the file that an upload replaces, or else its folder.

        Raises: VersionMoved, which the gateway would report only after the whole transfer.
        """
        try:
            found = self.file(str(address))
        except Missing:
            found = None
        version = found.file.version if found and found.file else 0
        if if_version not in {None, version}:
            raise VersionMoved(name=str(address), version=version, expected=if_version)
        return found or self.target(address).folder
