"""What the server promises about an offer of a folder and about its transfer, as changes to the model."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from drive_model.model import TOP_FOLDER, Entry, GrantKind, Version

if TYPE_CHECKING:
    from drive_model.model import ClusterModel, ModelGrant, ModelOffer


def list_editors(model: ClusterModel, folder: Entry) -> list[str]:
    """Return the users who can edit a folder, or could if its owner's account weren't closed or disabled."""

    def lets_edit(share: ModelGrant) -> bool:
        return share.may_write and _is_current(model, share)

    return [name for name in model.active_users() if any(map(lets_edit, model.shares_covering(folder, name)))]


def list_recipients(model: ClusterModel, folder: Entry) -> list[str]:
    """Return who can be offered a folder: its editors, or any member if the admin offers it for a disabled owner."""
    if not model.accounts[folder.owner].is_disabled:
        return list_editors(model, folder)
    return [
        name
        for name in model.active_users()
        if any(_is_current(model, share) for share in model.shares_covering(folder, name))
    ]


def _is_current(model: ClusterModel, share: ModelGrant) -> bool:
    return not share.is_ended and not share.is_lost and share.ends_at_s > model.now_s


def is_valid(model: ClusterModel, offer: ModelOffer) -> bool:
    """Return whether an offer may be accepted. Only an admin's offer is valid while its owner is disabled."""
    folder = model.entries.get(offer.folder_id)
    if folder is None or offer.is_ended or offer.ends_at_s <= model.now_s:
        return False
    is_owner_disabled = model.accounts[offer.owner].is_disabled
    return is_owner_disabled == offer.is_by_admin and offer.recipient in list_recipients(model, folder)


def update_offers(model: ClusterModel) -> None:
    """Record which offers aren't valid now. Once its recipient has been removed, an offer never becomes valid again."""
    members = {(grant.owner, grant.reader) for grant in model.grants if not grant.is_ended}
    for offer in model.offers:
        offer.may_be_ended |= not is_valid(model, offer)
        offer.is_ended |= (offer.owner, offer.recipient) not in members


def measure_bytes(model: ClusterModel, folder: Entry) -> int:
    """Return the size of the newest versions in a folder."""
    return sum(len(entry.content) for entry in model.subtree(folder))


def list_inner_grants(model: ClusterModel, folder: Entry) -> list[ModelGrant]:
    """Return the shares and links of a folder and of its contents. An expired link counts, as it can be extended."""
    entry_ids = {entry.entry_id for entry in model.subtree(folder)}
    grants = [grant for grant in model.grants if grant.entry_id in entry_ids and not grant.is_ended]
    return [
        grant
        for grant in grants
        if grant.way is GrantKind.LINK or (grant.is_for_member and grant.ends_at_s > model.now_s)
    ]


def transfer(model: ClusterModel, original: Entry, recipient: str, name: str, new_ids: dict[str, str]) -> Entry:
    """Give a folder's newest versions, shares and links to the recipient, and return the new folder.

    `new_ids` maps the ID of each entry in the folder to its new ID. The original goes to the trash.
    """
    former_owner = model.accounts[original.owner]
    related_ids = {entry.entry_id for entry in [*model.ancestry(original), *model.subtree(original)]}
    for grant in model.grants:
        # Someone who passes a folder on doesn't get their old share of it back in a restore.
        if grant.received_folder_id in related_ids:
            grant.is_ended_by_transfer = False
    for grant in list_inner_grants(model, original):
        if grant.reader == recipient:
            grant.is_ended = grant.is_ended_by_transfer = True
            grant.received_folder_id = new_ids[original.entry_id]
            continue
        grant.owner = recipient
        grant.entry_id = new_ids[grant.entry_id]
        grant.transfer_count += 1
        if former_owner.are_links_suspended and grant.way is not GrantKind.SHARE and not grant.is_taken_down:
            grant.is_taken_down = grant.is_taken_down_by_transfer = True

    for entry in model.subtree(original):
        model.entries[new_ids[entry.entry_id]] = replace(
            entry,
            entry_id=new_ids[entry.entry_id],
            owner=recipient,
            parent_id=new_ids.get(entry.parent_id, TOP_FOLDER),
            backup_parent_id=new_ids[entry.parent_id] if entry.is_backup_file else None,
            versions=[] if entry.is_folder else [Version(1, entry.content)],
        )
        if (original.owner, entry.content) in model.blocked:
            model.blocked.add((recipient, entry.content))
    folder = model.entries[new_ids[original.entry_id]]
    folder.name = name
    folder.is_hidden = any(ancestor.is_hidden for ancestor in model.ancestry(original))
    original.trashed_at_s = model.now_s
    return folder


def roll_back(model: ClusterModel, past: ClusterModel) -> None:
    """Record that a restore returns the folders transferred since `past` to their former owners.

    Their links are suspended. Whatever a new owner has revoked, or an admin has taken down, stays that way.
    """
    for grant, earlier in zip(model.grants, past.grants, strict=False):
        if grant.is_ended_by_transfer and not earlier.is_ended:
            grant.is_ended = grant.is_ended_by_transfer = False
        if grant.is_taken_down_by_transfer and not earlier.is_taken_down:
            grant.is_taken_down = grant.is_taken_down_by_transfer = False
        if grant.transfer_count > earlier.transfer_count and grant.way is GrantKind.LINK:
            grant.is_suspended = True
        if grant.is_taken_down and grant.reported and (grant.owner, grant.reported.content) in model.blocked:
            model.blocked.add((earlier.owner, grant.reported.content))
        grant.owner = earlier.owner
        grant.entry_id = earlier.entry_id
        grant.transfer_count = earlier.transfer_count
    model.transfers = past.transfers
