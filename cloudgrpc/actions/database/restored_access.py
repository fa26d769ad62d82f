"""Let an admin list, suspend and resume the links, shares and accounts that a restore brought back."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.actions.page_tokens import read_token, write_token
from cloudgrpc.core.paging import check_page_size, how_many_fit
from cloudgrpc.errors import InvalidField
from cloudgrpc.meta.database import restored_access, revocation_replay
from cloudgrpc.meta.database.restored_access import Counts

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.meta.database.restored_access import Access, Selection
    from cloudgrpc.meta.db import Database

MAX_PAGE = 500


@dataclass(frozen=True)
class Review:
    backup_made_at: int
    changed: Counts
    working: Counts
    suspended: Counts
    page: list[Access]
    next_page_token: str
    revocations: dict[str, int]


async def review(
    database: Database, operator: Operator, selection: Selection, action: str, *, size: int, token: str
) -> Review:
    """Run `action` ("suspend", "resume", or "" for none), and return the resulting state.

    Raises: NotRestored, UserUnknown, InvalidField.
    """
    if action not in {"", "suspend", "resume"}:
        raise InvalidField(field="action", reason="must be suspend, resume or empty")
    limit = check_page_size(size, MAX_PAGE, MAX_PAGE)
    after = read_token(token, str, str)
    changed = Counts()
    if action:
        is_suspended = action == "suspend"
        changed = await database.run(restored_access.set_suspended, selection, operator.name, is_suspended=is_suspended)

    def read() -> Review:
        found = restored_access.page(selection, after, limit + 1)
        page = found[: how_many_fit(len(one.path.encode()) for one in found[:limit])]
        backup_made_at = restored_access.backup_made_at()
        return Review(
            backup_made_at=backup_made_at,
            revocations=revocation_replay.count_replayed(backup_made_at),
            changed=changed,
            working=restored_access.count(selection, is_suspended=False),
            suspended=restored_access.count(selection, is_suspended=True),
            page=page,
            next_page_token=write_token(page[-1].kind, page[-1].id) if len(page) < len(found) else "",
        )

    return await database.read(read)
