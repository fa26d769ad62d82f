"""Send queued emails and SMS. After a crash a message may be sent twice, but none are lost."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts import notice_texts
from cloudgrpc.core.accounts import notices as words
from cloudgrpc.core.accounts.mail_topics import UNSUBSCRIBE_PATH
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.encryption.sealing import open_text
from cloudgrpc.core.monitoring.concerns import Concern, MailWaiting, SmsWaiting
from cloudgrpc.core.units import Count, Size
from cloudgrpc.errors import CloudError
from cloudgrpc.languages import Phrase
from cloudgrpc.meta.accounts import drive_zone, mail_budget, notice_lists, notices, sms

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.actions.accounts.notice_lists import NoticeLists
    from cloudgrpc.actions.jobs import Jobs
    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.mail_order import MailBudget
    from cloudgrpc.meta.db import Database

    # Arguments: email address, subject, body, and unsubscribe URL (or "").
    Notify = Callable[[str, str, str, str], Awaitable[None]]

HOUR_US = DAY_US // 24


class Notices:
    """Sends queued notifications. The `text` callback takes a phone number and a message, and sends an SMS."""

    def __init__(
        self,
        database: Database,
        config: Config,
        lists: NoticeLists,
        jobs: Jobs,
        *,
        notify: Notify,
        text: Callable[[str, str], Awaitable[None]],
        budget: MailBudget | None,
    ) -> None:
        self._db = database
        self._jobs = jobs
        self._config = config
        self._lists = lists
        self._notify = notify
        self._text = text
        self._budget = budget
        self._last_texted_id = ""
        self._every_us = int(config.links.digest_s * 1_000_000)

    async def round(self) -> None:
        """Send the emails that are due. Raises: MailBusy, MailFailed."""
        while await self._db.read(notices.is_any_due):
            zone = await self._db.read(drive_zone.current, self._config)
            digest = await self._db.run(notices.take, self._every_us, self._budget, zone)
            if digest is None:
                continue
            try:
                await self._send_mail(digest)
            except CloudError:
                await self._db.run(notices.failed, digest)
                raise

    async def send_sms(self) -> None:
        """Send the SMS that are due, taking accounts in turn. Raises: AlertNotSent."""
        config = self._config
        while await self._db.read(sms.is_any_due):
            zone = await self._db.read(drive_zone.current, config)
            message = await self._db.run(sms.take, config.sms.per_day, zone, self._last_texted_id)
            if message is None:
                continue
            self._last_texted_id = message.account_id
            async with self._jobs.running(message.attempt):
                if phone := open_text(self._lists.key, message.account_id, message.sealed_phone):
                    site = await self._lists.site()
                    text = notice_texts.write_sms(message.notice, message.locale, self._lists.page, site)
                    await self._text(phone, text)
                await self._db.run(sms.done, message)

    async def _send_mail(self, digest: notices.Digest) -> None:
        async with self._jobs.running(digest.attempt):
            page = self._lists.page
            topic = words.NOTICES[digest.kind].topic
            token = self._lists.mail_token(digest.email, topic) if topic else ""
            lines = list(digest.notices.values())
            site = await self._lists.site()
            subject, text = notice_texts.write_mail(digest.kind, lines, digest.locale, page, token, site=site)
            # The email provider requests this URL directly, so the token can't go in the fragment as it does in the
            # email body.
            unsubscribe_url = f"{page}{UNSUBSCRIBE_PATH}?token={token}" if page and token else ""
            await self._notify(digest.email, subject, text, unsubscribe_url)
            await self._db.run(notices.done, digest)

    async def concerns(self) -> list[Concern]:
        """Return warnings about emails and SMS that have been queued for more than an hour."""
        warnings: list[Concern] = []
        count, waited_us = await self._db.read(notices.waiting)
        if waited_us >= HOUR_US + self._every_us:
            warnings.append(MailWaiting(count=count, hours=waited_us // HOUR_US))
        if self._config.sms.url:
            waited_us = await self._db.read(sms.longest_wait_us)
            if waited_us >= HOUR_US:
                warnings.append(SmsWaiting(hours=waited_us // HOUR_US))
        return warnings

    async def figures(self) -> list[str]:
        """Return lines for the weekly report."""
        lines: list[str] = []
        (count, _) = await self._db.read(notices.waiting)
        if self._budget:
            sent = sum((await self._db.read(mail_budget.sent_by_rank)).values())
            lines.append(
                Phrase(
                    "Emails sent in the last 24 hours: {sent} of {budget} ({waiting} queued)",
                    sent=Count(value=sent),
                    budget=Count(value=self._budget.per_day),
                    waiting=Count(value=count),
                )
            )
        if excess := await self._db.read(notice_lists.unwarned):
            lines.append(
                Phrase(
                    "Over-quota accounts that haven't read any warnings: {count} (total excess: {size})",
                    count=Count(value=len(excess)),
                    size=Size(size_bytes=sum(excess)),
                )
            )
        return lines
