"""Create, rename and replace a team's two fixed folders. Nothing else may change the top of a team's drive."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.teams import MANAGERS_FOLDER_NAME, shorten_address
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.exposure import Consent
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account
from cloudgrpc.gateway.meta.files import actors, changes, entry_updates, tree
from cloudgrpc.gateway.meta.files.entry_updates import MoveEntry
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links import invitation_limits
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.sharing import share_tombstones
from cloudgrpc.gateway.meta.sharing.models import Share, ShareName
from cloudgrpc.gateway.meta.teams import roles
from cloudgrpc.gateway.meta.teams.models import Team

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry, Principal


def check_team_name(name: str) -> None:
    """Check that a team's name can also be its folder's. Raises: InvalidField."""
    paths.check_name(name, "name")
    if paths.make_loose_key(name) == paths.make_loose_key(MANAGERS_FOLDER_NAME):
        raise InvalidField(field="name", reason=f"can't be {MANAGERS_FOLDER_NAME}")


def ensure(team: Account) -> Team:
    """Return a team's folders, and create them if it has none yet."""
    tree.lock([team.account_id])
    if existing := roles.find_folders(team.account_id):
        return existing
    owner = actors.from_account(team)
    root = tree.resolve_folder(owner, "")
    # An account that an admin gave such an address before there were teams can already have files, and any name.
    stray_ids = [entry.entry_id for entry in Entry.select(Entry.entry_id).where(Entry.parent == team.root_id)]
    managers_folder = _add_folder(owner, root, MANAGERS_FOLDER_NAME)
    for entry_id in stray_ids:
        stray = tree.resolve_entry(owner, entry_id)
        entry_updates.apply([MoveEntry(owner, stray, managers_folder, stray.name, Consent.FULL)])
    team_folder = _add_folder(owner, root, team.full_name.replace("/", "-"))
    folders: Team = Team.create(
        account=team.account_id, folder_id=team_folder.entry_id, managers_folder_id=managers_folder.entry_id
    )
    return folders


def rename(team: Account, name: str) -> None:
    """Give the team folder the team's new name. Members' paths keep the old one. Raises: InvalidField."""
    check_team_name(name)
    owner = actors.from_account(team)
    folder = tree.resolve_folder(owner, ensure(team).folder_id)
    if folder.name != name:
        entry_updates.apply([MoveEntry(owner, folder, tree.resolve_folder(owner, ""), name, Consent.FULL)])


def is_replaceable(folder: AccessibleEntry) -> bool:
    """Return whether a folder is a new team's: it has one member, and no files, trash, links or keys yet."""
    team = roles.find_folders(folder.owner_id)
    if team is None or team.folder_id != folder.entry_id:
        return False
    if Share.select().where(Share.entry == folder.entry_id).count() > 1:
        return False
    uses = (
        Entry.select().where(Entry.parent.in_([team.folder_id, team.managers_folder_id])),
        Entry.select().where(Entry.account == folder.owner_id, Entry.trashed_at.is_null(False)),
        Link.select().where(Link.entry == folder.entry_id),
        AccessKey.select().where(AccessKey.account == folder.owner_id, AccessKey.folder_id == folder.entry_id),
    )
    return not any(query.exists() for query in uses)


def replace(old: AccessibleEntry, new_id: str) -> None:
    """Delete an unused team folder, and give its place to a folder that the caller is about to attach.

    The manager's share keeps its ID and path.
    """
    Team.update(folder_id=new_id).where(Team.account == old.owner_id).execute()
    Share.update(entry=new_id).where(Share.entry == old.entry_id).execute()
    is_old_name = (ShareName.owner == shorten_address(old.owner_email)) & (ShareName.entry_id == old.entry_id)
    ShareName.update(entry_id=new_id).where(is_old_name).execute()
    share_tombstones.watch((Share.entry == new_id) & (Share.consent == ACCEPTED))
    invitation_limits.follow_transfer(old, old.owner_id, {old.entry_id: new_id})
    changes.drop_entries(old.owner_id, [old.entry_id])


def _add_folder(owner: Principal, root: AccessibleEntry, name: str) -> AccessibleEntry:
    free_name = tree.find_free_child_name(root.entry_id, name)
    return tree.resolve_folder(owner, changes.add_folder(owner, root, free_name).folder_id)
