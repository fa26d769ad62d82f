"""Pair a remote file or folder with the local path that it will be downloaded to."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import localise_attributes
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.core.files.attributes import FileAttributes


@dataclass(frozen=True)
class RemoteEntry:
    """A remote file or folder and its local destination path."""

    place: RemotePlace
    path: Path
    # The number of folders between this entry and the folder that the user named.
    depth: int = 0
    # Whether `path` is already known not to have this content.
    is_different: bool = False

    @property
    def attributes(self) -> FileAttributes:
        return localise_attributes(self.place.file or self.place.folder)

    @property
    def file(self) -> pb.FileEntry:
        return self.place.file or pb.FileEntry()

    @property
    def link_target(self) -> str:
        return self.file.attributes.link_target

    @property
    def is_foreign(self) -> bool:
        return self.file.attributes.is_foreign or self.place.permission != "own"

    @property
    def size(self) -> int:
        """The file's size in bytes, or 0 for a folder."""
        return self.place.file.file_size if self.place.file else 0
