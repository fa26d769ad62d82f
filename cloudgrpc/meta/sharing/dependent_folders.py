"""List the shared folders that other people lose if an account is disabled, closed or removed."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass

from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files.ancestry import Ancestry
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.sharing import folder_offers
from cloudgrpc.meta.sharing.models import Share

MAX_LISTED = 200
MAX_EDITORS = 50


@dataclass(frozen=True)
class DependentFolder:
    folder_id: str
    path: str
    size_bytes: int
    member_count: int
    # The people that the folder can be offered to.
    editor_emails: list[str]
    # "" if the folder has no pending offer.
    offered_to_email: str


@dataclass(frozen=True)
class DependentFolderList:
    """The folders with the most members, and how many folders there are in all."""

    folders: list[DependentFolder]
    count: int


def list_for(owner_id: str) -> DependentFolderList:
    """Return an account's folders that have members whose own accounts are open and enabled.

    A folder inside another is only listed if it has an editor that the folders above it don't. Otherwise, transferring
    the outer folder takes care of it.
    """
    root_id = Account.get_by_id(owner_id).root_id
    is_open = Account.closes_at.is_null() & Account.disabled_at.is_null()
    query = Share.select(Share.entry, Entry.kind, Entry.total_bytes, Share.email, Share.permission).join(Entry)
    query = query.join_from(Share, Account, on=(Account.email == Share.email))
    shares = rows(query.where(Share.account == owner_id, folder_offers.is_member_share(now()), is_open))
    ancestry = Ancestry()
    ancestry.load(entry_id for entry_id, *_ in shares)

    sizes: dict[str, int] = {}
    members = defaultdict[str, set[str]](set)
    editors = defaultdict[str, set[str]](set)
    for entry_id, kind, size_bytes, email, permission in shares:
        ancestor_ids = ancestry.list_ids_to_root(entry_id)
        if ancestor_ids[-1] != root_id:
            continue
        if kind == "folder":
            sizes[entry_id] = size_bytes
        if permission == "write":
            editors[entry_id].add(email)
        for ancestor_id in ancestor_ids:
            members[ancestor_id].add(email)

    candidates = []
    for folder_id in sizes:
        shared_above = [above_id for above_id in ancestry.list_ids_to_root(folder_id)[1:] if above_id in sizes]
        inherited = {email for above_id in shared_above for email in editors[above_id]}
        if not shared_above or editors[folder_id] - inherited:
            path = "/" + "/".join(ancestry.get_relative_names(folder_id, root_id) or ())
            candidates.append((folder_id, path, sorted(editors[folder_id] | inherited)[:MAX_EDITORS]))
    candidates.sort(key=lambda candidate: (-len(members[candidate[0]]), candidate[1]))
    folders = [
        DependentFolder(folder_id, path, sizes[folder_id], len(members[folder_id]), emails, _find_recipient(folder_id))
        for folder_id, path, emails in candidates[:MAX_LISTED]
    ]
    return DependentFolderList(folders, len(candidates))


def _find_recipient(folder_id: str) -> str:
    pending = folder_offers.find_for_folder(folder_id)
    return pending.recipient.email if pending else ""
