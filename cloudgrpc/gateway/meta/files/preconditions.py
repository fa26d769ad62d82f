"""Build the change tokens that guard irreversible actions, like HTTP's ETag and If-Match.

Each list or preview comes with a token, which is a digest of what the action would destroy. The client sends it back as
`if_match`, and the action is rejected if the token has changed in the meantime. Nothing is stored.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import PreconditionFailed
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import refresh_stamps
from cloudgrpc.gateway.meta.files import change_tokens, tree
from cloudgrpc.gateway.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.accounts.models import Account


def check(if_match: str, current_token: Callable[[], str], name: str) -> None:
    """Compare a client's token with the current one. An empty `if_match` always passes. Raises: PreconditionFailed."""
    if not if_match:
        return
    # This is a no-op in a read transaction, because a snapshot only contains complete commits.
    refresh_stamps()
    if if_match != current_token():
        raise PreconditionFailed(name=name)


def read_entry_token(entry_id: str) -> str:
    """Return the token for deleting a file or folder, which may be in the trash."""
    top_id, _ = tree.get_path_entries(entry_id)[0]
    top = Entry.get_by_id(top_id)
    trashed_at = top.trashed_at or top.kept_at
    return make_entry_token(entry_id, Entry.get_by_id(entry_id).stamp, trashed_at, change_tokens.get_fingerprint())


def read_listed_token(principal: tree.Principal, folder_id: str) -> str:
    """Return the token that listings give this user for a folder."""
    stamp = Entry.get_by_id(folder_id).stamp
    return change_tokens.make_listed_token(change_tokens.get_fingerprint(), folder_id, stamp, principal)


def make_entry_token(entry_id: str, stamp: int, trashed_at: int | None, fingerprint: str) -> str:
    """Return the same token as `read_entry_token`, using columns that a list has already read.

    `trashed_at` may come from an ancestor folder. Restoring that folder doesn't change the entry's own `stamp`.
    """
    return change_tokens.hash_state(entry_id, stamp, trashed_at, fingerprint)


def read_trash_token(account_id: str) -> str:
    """Return the token for emptying a drive's trash."""
    return change_tokens.hash_state(
        account_id, sorted(_list_trashed_change_tokens(account_id)), change_tokens.get_fingerprint()
    )


def make_versions_token(versions: Iterable[tuple[str, str]]) -> str:
    """Return the token for deleting previous versions.

    Each pair contains the ID of a previous version and the ID of its file's newest version. IDs are never reused, even
    after a backup is restored, so no fingerprint is needed.
    """
    return change_tokens.hash_state(sorted(versions))


def make_account_token(account: Account, root_stamp: int, purchase_count: int, fingerprint: str) -> str:
    """Return the token for deleting an account. It covers its files, its purchases and any sign of use."""
    # A quota that tracks disk capacity can change even if no one is using the account.
    quota_bytes = None if account.follows_disks else account.quota_bytes
    status = account.email, account.last_login_at, account.disabled_at, account.closes_at
    return change_tokens.hash_state(
        account.account_id, root_stamp, account.used_bytes, quota_bytes, purchase_count, status, fingerprint
    )


@prepared.rows(tuple[str, int])
def _list_trashed_change_tokens(account_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.entry_id, Entry.stamp).where(Entry.account == account_id, Entry.trashed_at.is_null(False))
