"""Count what a permanent deletion would destroy, so that a client can show it before asking for confirmation."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.errors import Missing, OwnerOnly
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.files import kept_items, preconditions, totals, trash, tree, versions

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.gateway.meta.files.tree import Principal


@dataclass(frozen=True)
class Loss:
    """What a deletion would destroy, with a change token that stops it from destroying anything else."""

    entry_id: str
    change_token: str
    # The storage that the deletion frees, including previous versions.
    size_bytes: int
    file_count: int = 0
    folder_count: int = 0
    # Set only if previous versions are deleted without their files.
    version_count: int = 0
    # Set only for the whole trash. The change token doesn't cover kept items.
    kept_count: int = 0


def preview_entries(principal: Principal, entry_ids: Sequence[str]) -> list[Loss]:
    """Count each entry with its contents. Entries that are gone or belong to someone else are left out."""
    prefer_indexes()
    losses = []
    for entry_id in dict.fromkeys(entry_ids):
        with suppress(Missing, OwnerOnly):
            if tree.find_trashed_root(principal, entry_id) is None and not kept_items.find(principal, entry_id):
                tree.resolve_entry(principal, entry_id).check_own()
            token = preconditions.read_entry_token(entry_id)
            losses.append(_from_totals(entry_id, token, totals.count_subtrees([entry_id])))
    return losses


def preview_trash(principal: Principal) -> Loss:
    """Count the person's own trash. Raises: AccessKeyConfined."""
    trash.check_unconfined(principal)
    prefer_indexes()
    token = preconditions.read_trash_token(principal.account_id)
    kept = kept_items.get_usage(principal.account_id)
    loss = _from_totals("", token, totals.count_trash(principal.account_id))
    return replace(loss, kept_count=kept.item_count if kept else 0)


def preview_previous_versions(principal: Principal, entry_id: str) -> Loss:
    """Count the previous versions of a file, or of all files below a folder. Raises: Missing, OwnerOnly."""
    previous = versions.list_previous(principal, entry_id)
    size_bytes = sum(version.size_bytes for version in previous if not version.is_extra)
    return Loss(entry_id, versions.make_previous_versions_token(previous), size_bytes, version_count=len(previous))


def _from_totals(entry_id: str, change_token: str, sums: totals.DriveSums) -> Loss:
    file_count = sums.counts[totals.ENTRY, "file"]
    folder_count = sums.counts[totals.ENTRY, "folder"]
    return Loss(entry_id, change_token, sums.size_bytes, file_count, folder_count)
