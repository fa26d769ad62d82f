"""Send the queued mails and SMS. After a crash one may be sent twice, but none is lost."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts import notices as words
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.encryption.sealing import open_text
from cloudgrpc.core.monitoring.concerns import Concern, MailWaiting, SmsWaiting
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.accounts import mail_budget, notice_lists, notices

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.actions.accounts.notice_lists import NoticeLists
    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.mail_order import MailBudget
    from cloudgrpc.meta.db import Database

    Notify = Callable[[str, str, str], Awaitable[None]]  # takes address, subject and text

HOUR_US = DAY_US // 24


class Notices:
    """`text(phone, words)` sends an SMS."""

    def __init__(
        self,
        database: Database,
        config: Config,
        lists: NoticeLists,
        *,
        notify: Notify,
        text: Callable[[str, str], Awaitable[None]],
        budget: MailBudget | None,
    ) -> None:
        self._db = database
        self._config = config
        self._lists = lists
        self._notify = notify
        self._text = text
        self._budget = budget
        self._every_us = int(config.links.digest_s * 1_000_000)

    async def round(self) -> None:
        """Send the mails that are due. Raises: MailBusy, MailFailed."""
        while await self._db.read(notices.is_any_due):
            digest = await self._db.run(notices.take, self._every_us, self._budget, self._config.web.zone)
            if digest is None:
                continue
            page = self._lists.page
            token = self._lists.mail_token(digest.email)
            mail = words.write_mail(digest.kind, list(digest.notices.values()), digest.locale, page, token)
            try:
                await self._notify(digest.email, *mail)
            except CloudError:
                await self._db.run(notices.failed, digest)
                raise
            await self._db.run(notices.done, digest)

    async def send_sms(self) -> None:
        """Send the SMS that are due. Raises: AlertNotSent."""
        while await self._db.read(notice_lists.is_sms_due):
            if sms := await self._db.run(notice_lists.take_sms, self._config.sms.per_day, self._config.web.zone):
                if phone := open_text(self._lists.key, sms.account_id, sms.sealed_phone):
                    await self._text(phone, words.write_sms(sms.notice, sms.locale, self._lists.page))
                await self._db.run(notice_lists.set_sms_due, sms.account_id, sms.number, None)

    async def concerns(self) -> list[Concern]:
        count, waited_us = await self._db.read(notices.waiting)
        is_late = waited_us >= HOUR_US + self._every_us
        found: list[Concern] = [MailWaiting(count=count, hours=waited_us // HOUR_US)] if is_late else []
        if self._config.sms.url:
            hours = await self._db.read(notice_lists.sms_wait_us) // HOUR_US
            if hours:
                found.append(SmsWaiting(hours=hours))
        return found

    async def figures(self) -> list[str]:
        """Return the lines of the weekly report."""
        lines = []
        (count, _) = await self._db.read(notices.waiting)
        if self._budget:
            sent = sum((await self._db.read(mail_budget.sent_by_rank)).values())
            lines.append(f"Mails in the last 24 hours: {sent:,} of {self._budget.per_day:,}, and {count:,} wait")
        if excess := await self._db.read(notice_lists.unwarned):
            size = format_size(sum(excess))
            lines.append(f"Accounts over their quota that have read no warning: {len(excess):,}, with {size} too much")
        return lines
