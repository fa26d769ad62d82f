"""List the account and drive events that the owner may see, or the events inside one folder."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.paging import check_page_size
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.meta.events import folder_history, history

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.events.history import HistoryEvent
    from cloudgrpc.gateway.meta.files.tree import Principal

MAX_PAGE_SIZE = 1000
DEFAULT_PAGE_SIZE = 100


class AccountHistory:
    def __init__(self, database: Database) -> None:
        self._db = database

    async def list_events(
        self, principal: Principal, page_size: int, page_token: str, folder_id: str = ""
    ) -> tuple[list[HistoryEvent], str]:
        """Return a page of events, newest first, and the next page's token ("" on the last page).

        Pass `folder_id` to list only the changes inside that folder, which may belong to someone else. Raises:
        InvalidField, Missing.
        """
        limit = check_page_size(page_size, MAX_PAGE_SIZE, DEFAULT_PAGE_SIZE)
        (before,) = read_token(page_token, int) or (history.MAX_EVENT_ID,)
        if folder_id:
            page, last = await self._db.read(folder_history.list_events, principal, folder_id, before, limit)
        else:
            page, last = await self._db.read(history.list_events, principal, before, limit)
        return page, write_token(last) if last else ""
