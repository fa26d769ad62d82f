"""Make the change tokens that guard irreversible actions, like HTTP's ETag and If-Match.

A list or preview comes with a token, which is a digest of what the action would destroy. The client sends it back as
`if_match`, and the action is rejected if the token is different by then. Nothing is stored.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import PreconditionFailed
from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import refresh_stamps
from cloudgrpc.meta.files import change_tokens, tree
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cloudgrpc.meta.accounts.models import Account


def check(if_match: str, current_token: Callable[[], str], name: str) -> None:
    """Compare a client's token with the current one. An empty `if_match` always passes. Raises: PreconditionFailed."""
    if not if_match:
        return
    # In a read this finds nothing to do, because a snapshot has only whole commits.
    refresh_stamps()
    if if_match != current_token():
        raise PreconditionFailed(name=name)


def entry_token(entry_id: str) -> str:
    """Return the token for deleting a file or folder, which may be in the trash."""
    top_id, _ = tree.get_path_entries(entry_id)[0]
    trashed_at = Entry.get_by_id(top_id).trashed_at
    return listed_entry_token(entry_id, Entry.get_by_id(entry_id).stamp, trashed_at, change_tokens.get_fingerprint())


def listed_entry_token(entry_id: str, stamp: int, trashed_at: int | None, fingerprint: str) -> str:
    """Return the same token as `entry_token`, from columns that a list has already read.

    `trashed_at` may be that of a folder above the entry. Restoring that folder doesn't change the entry's own stamp.
    """
    return change_tokens.hash_state(entry_id, stamp, trashed_at, fingerprint)


def trash_token(account_id: str) -> str:
    """Return the token for emptying a drive's trash."""
    return change_tokens.hash_state(account_id, sorted(_trashed_stamps(account_id)), change_tokens.get_fingerprint())


def versions_token(versions: Iterable[tuple[str, str]]) -> str:
    """Return the token for deleting previous versions. Each pair has the IDs of one and of its file's newest version.

    IDs are never reused, not even after a backup is restored, so this needs no fingerprint.
    """
    return change_tokens.hash_state(sorted(versions))


def account_token(account: Account, root_stamp: int, fingerprint: str) -> str:
    """Return the token for deleting an account. It covers the files, and whatever shows that the account is in use."""
    # A quota that follows the disks changes without anyone using the account.
    quota_bytes = None if account.follows_disks else account.quota_bytes
    status = account.email, account.last_login_at, account.disabled_at, account.closes_at
    return change_tokens.hash_state(
        account.account_id, root_stamp, account.used_bytes, quota_bytes, status, fingerprint
    )


@prepared.rows(tuple[str, int])
def _trashed_stamps(account_id: str) -> Any:
    return Entry.select(Entry.entry_id, Entry.stamp).where(Entry.account == account_id, Entry.trashed_at.is_null(False))
