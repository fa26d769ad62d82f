"""After a restore, move whatever was last in a team's Managers only folder back there.

Nothing is ever moved out, because the restored files may be older than the ones that a manager published. For the same
reason, nothing is moved into a folder that has a link, share or key. Whatever a move suspended is suspended again.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import ReturnedToManagersOnly
from cloudgrpc.core.backups.placements import Placement, find_last_paths
from cloudgrpc.core.files.exposure import Consent
from cloudgrpc.core.files.folder_history import FolderHistoryChange
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import AccessKey
from cloudgrpc.gateway.meta.backups import revocations, team_placements
from cloudgrpc.gateway.meta.backups.models import TeamPlacement
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import actors, changes, entry_updates, tree
from cloudgrpc.gateway.meta.files.entry_updates import MoveEntry, RestoreEntry
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.teams import managers_only, roles

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.gateway.meta.backups.journal import JournalRecords, Row
    from cloudgrpc.gateway.meta.files.actors import Actor
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry
    from cloudgrpc.gateway.meta.models import Table

TABLES = (TeamPlacement, Link, Share, AccessKey)


def replay(records: JournalRecords, *, unseen_after_at: int = 0) -> int:
    """Apply the placements that this database hasn't seen, and return how many entries were moved.

    For `unseen_after_at`, see `revocation_replay.replay`.
    """
    oldest_at = revocations.get_retention_cutoff()
    rows_by_team: defaultdict[str, list[Row]] = defaultdict(list)
    for row in records.rows[TeamPlacement].values():
        if row["recorded_at"] > oldest_at:
            rows_by_team[row["account_id"]].append(row)
    return sum(
        _replay_team(team_id, rows_by_team[team_id], records, unseen_after_at) for team_id in sorted(rows_by_team)
    )


def _replay_team(team_id: str, later_rows: Sequence[Row], records: JournalRecords, unseen_after_at: int) -> int:
    team = actors.find(team_id)
    folders = roles.find_folders(team_id)
    if team is None or folders is None:
        return 0
    tree.lock([team_id])
    placements = _load_placements(team_id)
    has_news = False
    for row in later_rows:
        local = placements.get(row["entry_id"])
        is_newer = local is None or row["recorded_at"] > local.recorded_at
        is_unseen = local is not None and 0 < unseen_after_at < row["recorded_at"] < local.recorded_at
        if is_newer:
            team_placements.store(**row)
        if is_newer or is_unseen:
            placements[row["entry_id"]] = Placement(tuple(row["folder_ids"].split()), row["recorded_at"])
            has_news = True
    if not has_news:
        return 0
    count = _return_all(team, folders.managers_folder_id, placements)
    _suspend_again(team_id, records)
    return count


def _suspend_again(team_id: str, records: JournalRecords) -> None:
    """Suspend what the team's later moves had suspended.

    Repeating the moves isn't enough: an entry may have been in Managers only already, or have left it again, and
    someone who is a manager in the backup may have been demoted before the move.
    """

    def list_ids(table: type[Table], column: str) -> list[str]:
        return [key for key, row in records.rows[table].items() if row["account_id"] == team_id and row[column]]

    managers_only.suspend(
        link_ids=list_ids(Link, "is_suspended_by_move"),
        share_ids=list_ids(Share, "is_suspended_by_move"),
        key_ids=list_ids(AccessKey, "is_suspended"),
    )


def _load_placements(team_id: str) -> dict[str, Placement]:
    query = TeamPlacement.select(TeamPlacement.entry_id, TeamPlacement.folder_ids, TeamPlacement.recorded_at)
    return {
        entry_id: Placement(tuple(folder_ids.split()), recorded_at)
        for entry_id, folder_ids, recorded_at in rows(query.where(TeamPlacement.account_id == team_id))
    }


def _return_all(team: Actor, managers_folder_id: str, placements: Mapping[str, Placement]) -> int:
    paths = {
        entry_id: path for entry_id, path in find_last_paths(placements).items() if path[:1] == [managers_folder_id]
    }
    # Folders return before the entries that were moved into them.
    entry_ids = sorted(paths, key=lambda entry_id: (len(paths[entry_id]), entry_id))
    count = sum(_return_entry(team, entry_id, paths[entry_id]) for entry_id in entry_ids)
    if count:
        notifications.add(team.email, ReturnedToManagersOnly(count=count))
    return count


def _return_entry(team: Actor, entry_id: str, last_path: Sequence[str]) -> bool:
    """Move an entry from the team folder or the trash to Managers only. Return False if there's no need."""
    live = actors.find_entry(team.account_id, entry_id)
    trashed_id = None if live else tree.find_trashed_root(team, entry_id)
    if live is None and trashed_id is None:
        return False
    if managers_only.contains(last_path[0], entry_id):
        return False
    folder = _choose_folder(team, last_path)
    (entry,) = tree.list_stored([entry_id])
    name = tree.find_free_child_name(folder.entry_id, entry.name)
    path, path_entries = changes.join_path(folder.owner_path, name), folder.path_entries_to(entry_id, name)
    if live:
        entry_updates.apply([MoveEntry(team, live, folder, name, Consent.FULL)])
        moved = kinds.EntryMoved(source=live.owner_path, path=path, entry_id=entry_id)
        changes.record(
            moved, team, team.account_id, change=FolderHistoryChange("moved", path_entries, live.path_entries)
        )
    else:
        # Left in the trash, it could be restored to the team folder by the editor who deleted it.
        (trashed,) = tree.list_stored([trashed_id or ""])
        entry_updates.apply([RestoreEntry(team, entry, folder, name, trashed.trashed_at or 0, Consent.FULL)])
        restored = kinds.EntryRestored(path=path, entry_id=entry_id)
        changes.record(restored, team, team.account_id, change=FolderHistoryChange("restored", path_entries))
    return True


def _choose_folder(team: Actor, last_path: Sequence[str]) -> AccessibleEntry:
    """Return the deepest folder of a path that exists in Managers only, and that no one but the managers can open."""
    managers_folder_id, *inner_ids = last_path
    for folder_id in reversed(inner_ids):
        folder = actors.find_entry(team.account_id, folder_id)
        if folder and folder.path_ids[0] == managers_folder_id and not managers_only.is_opened(folder.path_ids[1:]):
            return folder
    return tree.resolve_folder(team, managers_folder_id)
