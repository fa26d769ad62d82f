"""Show people their notices, and let them choose how they are told."""

from __future__ import annotations

import hmac
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.locales import LANGUAGES, Locale
from cloudgrpc.core.accounts.mailboxes import mailbox_digest
from cloudgrpc.core.accounts.notices import NOTICES, stored
from cloudgrpc.core.encryption.sealing import open_text
from cloudgrpc.errors import InvalidField, LinkEnded
from cloudgrpc.meta.accounts import locales, notice_lists, notices, sms
from cloudgrpc.meta.accounts.models import Account

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Config
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.db import Database

ZONE = re.compile(r"(?!/)[\w+/-]{0,64}", re.ASCII)
MAX_NUMBERS = len(NOTICES) * notice_lists.KEPT_OF_KIND


@dataclass(frozen=True)
class Listed:
    """A notice in the reader's language."""

    number: int
    kind: str
    created_at: int
    is_read: bool
    subject: str
    line: str
    advice: str
    path: str


@dataclass(frozen=True)
class Choices:
    """`sms_phone`: "" if no SMS can be sent."""

    language: str
    time_zone: str
    wants_sms: bool
    sms_phone: str
    wants_share_mails: bool


class NoticeLists:
    """`page`: the address of the drive's page, "" if there is none."""

    def __init__(self, database: Database, config: Config, digest_key: str, page: str) -> None:
        self.key = digest_key.encode()
        self.page = page
        self._db = database
        self._config = config

    async def list(self, caller: Caller, language: str = "") -> Sequence[Listed]:
        """Return the notices, the newest first. `language`: instead of the account's."""
        own = locales.of(await self._db.read(notice_lists.reader, caller.email), self._config.web.zone)
        locale = Locale(language or own.language, own.zone)
        found = [
            (row, stored(row.kind, row.facts))
            for row in await self._db.read(notice_lists.of, caller.account_id)
            if row.kind in NOTICES  # a newer gateway may know more
        ]
        return [
            Listed(
                row.number,
                row.kind,
                row.created_at,
                bool(row.is_read),
                locale.choose(*notice.subject),
                notice.line(locale),
                locale.choose(*notice.closing),
                notice.page,
            )
            for row, notice in found
        ]

    async def mark_read(self, caller: Caller, numbers: Sequence[int]) -> None:
        await self._db.run(notice_lists.mark_read, caller.account_id, numbers[:MAX_NUMBERS])

    async def choices(self, caller: Caller) -> Choices:
        def read() -> Choices:
            account = notice_lists.reader(caller.email) or Account()
            sealed = sms.paid_phone(caller.account_id) if self._config.sms.url else ""
            phone = open_text(self.key, caller.account_id, sealed)
            is_muted = notices.is_muted(digest)
            return Choices(account.language, account.time_zone, bool(account.wants_sms), phone, not is_muted)

        digest = mailbox_digest(caller.email)
        return await self._db.read(read)

    async def choose(self, caller: Caller, language: str, time_zone: str, *, wants_sms: bool | None) -> None:
        """Store the choices that are not "" or None. Raises: InvalidField."""
        if language not in {"", *LANGUAGES}:
            raise InvalidField(field="language", reason=f"must be {' or '.join(LANGUAGES)}")
        if not ZONE.fullmatch(time_zone):
            raise InvalidField(field="time_zone", reason="must be a name such as Africa/Douala")
        choices = notice_lists.Choices()
        if language:
            choices["language"] = language
        if time_zone:
            choices["time_zone"] = time_zone
        if wants_sms is not None:
            choices["wants_sms"] = wants_sms
        if choices:
            await self._db.run(notice_lists.choose, caller.account_id, choices)

    def mail_token(self, email: str) -> str:
        """Return what lets the reader of a mailbox stop its mails about shares, with or without an account."""
        return self._signed(mailbox_digest(email))

    async def set_share_mails(self, token: str, *, is_wanted: bool) -> None:
        """Raises: LinkEnded."""
        digest = token.partition(".")[0]
        if not hmac.compare_digest(token.encode(), self._signed(digest).encode()):
            raise LinkEnded
        await self._db.run(notices.set_muted, digest, is_on=not is_wanted)

    def _signed(self, digest: str) -> str:
        return f"{digest}.{hmac.digest(self.key, f'share mails:{digest}'.encode(), 'sha256')[:12].hex()}"
