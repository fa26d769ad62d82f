"""Let an admin list, suspend and resume the links, shares and accounts that a restore brought back."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.paging import check_page_size, count_fitting
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.backups import restored_access, revocation_replay
from cloudgrpc.gateway.meta.backups.restored_access import AccessCounts

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.meta.backups.restored_access import AccessSelection, RestoredAccessItem
    from cloudgrpc.gateway.meta.db import Database

MAX_PAGE = 500


@dataclass(frozen=True)
class RestoredAccessReview:
    backup_made_at: int
    changed: AccessCounts
    working: AccessCounts
    suspended: AccessCounts
    page: list[RestoredAccessItem]
    next_page_token: str
    revocations: dict[str, int]


async def review(
    database: Database, admin: AdminIdentity, selection: AccessSelection, action: str, *, size: int, token: str
) -> RestoredAccessReview:
    """Run `action` ("suspend", "resume", or "" for none), and return the resulting state.

    Raises: NotRestored, UserUnknown, InvalidField.
    """
    if action not in {"", "suspend", "resume"}:
        raise InvalidField(field="action", reason="must be suspend, resume or empty")
    limit = check_page_size(size, MAX_PAGE, MAX_PAGE)
    after = read_token(token, str, str)
    changed = AccessCounts()
    if action:
        is_suspended = action == "suspend"
        changed = await database.run(restored_access.set_suspended, selection, admin.name, is_suspended=is_suspended)

    def read() -> RestoredAccessReview:
        items = restored_access.list_page(selection, after, limit + 1)
        page = items[: count_fitting(len(item.path.encode()) for item in items[:limit])]
        return RestoredAccessReview(
            backup_made_at=restored_access.get_backup_time(),
            revocations=revocation_replay.count_replayed(),
            changed=changed,
            working=restored_access.count(selection, is_suspended=False),
            suspended=restored_access.count(selection, is_suspended=True),
            page=page,
            next_page_token=write_token(page[-1].kind, page[-1].id) if len(page) < len(items) else "",
        )

    return await database.read(read)
