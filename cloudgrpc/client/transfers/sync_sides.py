"""Define what the two sides of a sync have in common. Each lists a folder, and changes it if it's the target."""

from __future__ import annotations

import os
from abc import ABC, abstractmethod
from bisect import bisect_left
from dataclasses import replace
from functools import cached_property
from itertools import takewhile
from typing import TYPE_CHECKING

from cloudgrpc.core.files.sync import SyncItemKind, path_key
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from cloudgrpc.core.files.sync import Key, Names, SyncItem


# How many characters of its name an item keeps when it's moved aside. Each takes up to 4 of the 255 bytes allowed.
ASIDE_NAME_LENGTH = 50


def raise_error(error: CloudError) -> None:
    raise error


class SyncSide(ABC):
    """A listed folder. An item is only changed while it's still where, and as, it was listed."""

    def __init__(self) -> None:
        # Each folder comes before its contents. Empty if the folder doesn't exist.
        self.items: list[SyncItem] = []
        self.deleted_files = 0
        self.deleted_folders = 0
        self.warnings: list[str] = []
        # The names that this sync has given to listed items.
        self._new_names: dict[Key, str] = {}
        # The items that are out of the way of their replacements, with their former names.
        self._set_aside: dict[Key, tuple[SyncItem, str]] = {}

    @abstractmethod
    def display_path(self, item: SyncItem) -> str: ...

    @abstractmethod
    def delete(self, item: SyncItem, on_error: Callable[[CloudError], None] = raise_error) -> bool:
        """Delete an item and everything in it, and return whether this call did."""

    def respell(self, names: Mapping[Key, Names]) -> None:
        """List each item under the path in `names` from now on, and forget those that have none."""
        items = [replace(item, names=names[item.key]) for item in self.items if item.key in names]
        self.items = sorted(items, key=lambda item: (item.kind is not SyncItemKind.FOLDER, len(item.names)))

    def rename(self, item: SyncItem) -> None:
        """Give a listed item the spelling in `item`. Raises: CloudError."""
        self._rename(item.key, item.names[-1])

    def set_aside(self, item: SyncItem) -> None:
        """Free an item's name without deleting the item. Raises: CloudError."""
        name = self._get_current_name(item.key)
        self._rename(item.key, make_aside_name(name))
        self._set_aside[item.key] = item, name

    def put_back(self) -> None:
        """Give the items that are still set aside their names back, or say where they are if that isn't possible."""
        for key, (item, name) in list(self._set_aside.items()):
            try:
                self._rename(key, name)
            except CloudError:
                aside = replace(item, names=(*item.names[:-1], self._get_current_name(key)))
                self.warnings.append(f"The old {self.display_path(item)} was moved to {self.display_path(aside)}.")
        self._set_aside.clear()

    @abstractmethod
    def _rename(self, key: Key, name: str) -> None:
        """Rename a listed item within its folder, and record that in `_new_names`. Never replaces anything."""

    @abstractmethod
    def _get_current_name(self, key: Key) -> str: ...

    def _list_subtree(self, item: SyncItem) -> list[SyncItem]:
        """Return an item and everything that was listed in it, each folder before its contents."""
        if item.kind is not SyncItemKind.FOLDER:
            return [item]
        # In key order, a folder is directly followed by its contents.
        first = bisect_left(self._items_by_key, item.key, key=lambda other: other.key)
        following = (self._items_by_key[index] for index in range(first, len(self._items_by_key)))
        return list(takewhile(lambda other: other.key[: len(item.key)] == item.key, following))

    @cached_property
    def _items_by_key(self) -> list[SyncItem]:
        return sorted(self.items, key=lambda item: item.key)


def make_aside_name(name: str) -> str:
    """Return an unused name that a user will still recognise if the sync is killed."""
    return f"{name[:ASIDE_NAME_LENGTH]} (replaced {os.urandom(3).hex()})"


def rekey[Value](by_key: Mapping[Key, Value], names: Mapping[Key, Names]) -> dict[Key, Value]:
    """Return a side's records under the keys that its items have after `SyncSide.respell`."""
    return {path_key(names[key]): value for key, value in by_key.items() if key in names}
