"""Send the queued mails. After a crash a mail may be sent twice, but none is lost."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.notices import write
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.accounts import mail_budget, notices

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.meta.accounts.mail_budget import MailBudget
    from cloudgrpc.meta.db import Database

    Notify = Callable[[str, str, str], Awaitable[None]]  # takes address, subject and text


class Notices:
    """`page`: the address of the drive's page. `every_s`: the shortest time between two mails to one address."""

    def __init__(
        self, database: Database, notify: Notify, budget: MailBudget | None, page: str, every_s: float
    ) -> None:
        self._db = database
        self._notify = notify
        self._budget = budget
        self._page = page
        self._every_us = int(every_s * 1_000_000)

    async def round(self) -> None:
        """Send what is due. Raises: MailBusy, MailFailed."""
        while await self._db.read(notices.is_any_due):
            digest = await self._db.run(notices.take, self._every_us, self._budget)
            if digest is None:
                continue
            try:
                await self._notify(digest.email, *write(digest.kind, list(digest.lines.values()), self._page))
            except CloudError:
                await self._db.run(mail_budget.give_back, digest.mail_id)
                raise
            await self._db.run(notices.done, digest)
