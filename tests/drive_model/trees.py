"""A common representation of a drive's live files and folders, built from either the model or the gateway.

Every content in a history has a unique size, so a listing is enough to tell which content a file has.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from drive_model.model import TOP_FOLDER

if TYPE_CHECKING:
    from drive_model.drive import Drive
    from drive_model.model import ClusterModel, Entry
    from support.clients.grpc_user import GrpcUser


@dataclass(frozen=True)
class TreeItem:
    path: str
    parent_id: str
    size_bytes: int | None  # None for a folder
    version_number: int = field(default=0, compare=False)

    @property
    def name(self) -> str:
        return self.path.rpartition("/")[2]

    def __str__(self) -> str:
        return f"{self.path}/" if self.size_bytes is None else f"{self.path} ({self.size_bytes} bytes)"


Tree = dict[str, TreeItem]  # by entry ID

ACTIONS = ("restored", "trashed", "moved", "reverted")


@dataclass(frozen=True)
class TreeChange:
    """A change to an entry, where `action` is one of `ACTIONS`.

    `paths` are the paths a user would recognise the entry by. `is_implied` means a preview doesn't have to list the
    change, because the entry only followed its folder or its content stayed the same.
    """

    action: str
    paths: list[str]
    is_implied: bool = False


def from_model(model: ClusterModel, owner: str) -> Tree:
    return {entry.entry_id: _make_item(model, entry) for entry in model.live_entries(owner)}


def trash_from_model(model: ClusterModel, owner: str) -> Tree:
    return {
        entry.entry_id: _make_item(model, entry) for entry in model.owned_entries(owner) if not model.is_live(entry)
    }


def _make_item(model: ClusterModel, entry: Entry) -> TreeItem:
    if entry.is_folder:
        return TreeItem(model.path(entry), entry.parent_id, None)
    return TreeItem(model.path(entry), entry.parent_id, len(entry.content), entry.versions[-1].number)


def from_gateway(drive: Drive, user: GrpcUser) -> Tree:
    results = []
    page_token = ""
    while True:
        page = drive.call(user, "SearchFiles", page_size=1000, page_token=page_token)
        results += [result for result in page.found if result.path.startswith("/")]
        page_token = page.next_page_token
        if not page_token:
            break
    folder_ids = {result.path: result.folder.folder_id for result in results if result.HasField("folder")}
    tree = {}
    for result in results:
        parent_id = folder_ids.get(result.path.rpartition("/")[0], TOP_FOLDER)
        if result.HasField("folder"):
            tree[result.folder.folder_id] = TreeItem(result.path, parent_id, None)
        else:
            tree[result.file.file_id] = TreeItem(result.path, parent_id, result.file.file_size, result.file.version)
    return tree


def describe_difference(wanted: Tree, actual: Tree) -> str:
    """Describe the differences between two trees, or return "" if there are none."""
    missing = [f"lacks {item}" for key, item in wanted.items() if actual.get(key) != item]
    surplus = [f"has {item}" for key, item in actual.items() if wanted.get(key) != item]
    return ", ".join([*missing, *surplus])


def find_changes(before: Tree, after: Tree, in_trash: Tree) -> list[TreeChange]:
    """Return the changes that turn `before` into `after`. `in_trash` is what was in the trash beforehand."""
    result = []
    for entry_id, old in before.items():
        if entry_id not in after:
            folder = after.get(old.parent_id)
            paths = [old.path, f"{folder.path}/{old.name}"] if folder else [old.path]
            result.append(TreeChange("trashed", paths, is_implied=old.parent_id not in {TOP_FOLDER, *after}))
    for entry_id, new in after.items():
        old = before.get(entry_id) or in_trash[entry_id]
        is_same_location = (old.parent_id, old.name) == (new.parent_id, new.name)
        if entry_id not in before:
            is_implied = is_same_location and new.parent_id not in {TOP_FOLDER, *before}
            result.append(TreeChange("restored", [new.path], is_implied))
        elif not is_same_location:
            result.append(TreeChange("moved", [new.path]))
        if old.version_number != new.version_number:
            result.append(TreeChange("reverted", [new.path], is_implied=old.size_bytes == new.size_bytes))
    return result
