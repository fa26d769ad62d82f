"""Keep an import's captions off copies that were already in the drive, if more people can open those."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.core.sharing.audience import reveals_captions
from cloudgrpc.errors import Missing
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.photos import captions
from cloudgrpc.gateway.meta.sharing import readers

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.core.photos.captions import Caption
    from cloudgrpc.core.sharing.audience import Grant
    from cloudgrpc.gateway.meta.files.tree import Principal


def list_folder_grants(principal: Principal, folder_name: str) -> Sequence[Grant]:
    """Return who can open the top-level folder that an import fills."""
    root = tree.resolve_folder(principal, "")
    return readers.list_grants(tree.resolve_own_child(root, tree.replace_nul(folder_name)) or root)


def store(
    principal: Principal, by_file_id: Mapping[str, Caption], folder_name: str, *, keeps_existing: bool
) -> tuple[list[str], list[str]]:
    """Store captions like `captions.store`, for an import that fills the top-level folder `folder_name`.

    Return the IDs of the files that were skipped, and of those whose caption was withheld.
    """
    tree.lock([principal.account_id])
    expected = list_folder_grants(principal, folder_name)
    withheld_ids = []
    for file_id in by_file_id:
        with suppress(Missing):
            file = tree.resolve_entry(principal, file_id)
            is_unchanged = keeps_existing and captions.filter_captioned([file.entry_id])
            if file.is_own and not is_unchanged and reveals_captions(readers.list_grants(file), expected):
                withheld_ids.append(file_id)
    allowed = {file_id: caption for file_id, caption in by_file_id.items() if file_id not in withheld_ids}
    return captions.store(principal, allowed, keeps_existing=keeps_existing), withheld_ids
