"""Show users their notifications, and let them choose the language and delivery methods.

Announcement and share emails include an unsubscribe link for their topic. The link's token is signed (HMAC), so it
works without an account.
"""

from __future__ import annotations

import hmac
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc import languages
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.mail_topics import ANNOUNCEMENTS, SHARES, MailTopic
from cloudgrpc.core.accounts.notices import NOTICES, Alerted, stored
from cloudgrpc.core.accounts.site import SiteSettings, configured
from cloudgrpc.core.encryption.sealing import open_text
from cloudgrpc.core.monitoring import alerts
from cloudgrpc.errors import InvalidField, LinkEnded
from cloudgrpc.meta.accounts import drive_zone, locales, notice_lists, notices, site, sms
from cloudgrpc.meta.accounts.models import Account, ListedNotice

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Config
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.db import Database

# Matches the format of IANA time zone names, and prevents path traversal out of the time zone database's folder.
ZONE_NAME = re.compile(r"(?!/)[\w+/-]{0,64}", re.ASCII)

# The maximum length of a notification list.
MAX_NUMBERS = len(NOTICES) * notice_lists.KEPT_OF_KIND

SIGNATURE_BYTES = 12


@dataclass(frozen=True)
class Listed:
    """A notification in the recipient's language."""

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
    """An account's notification preferences. `sms_phone` is "" if the account can't receive SMS."""

    language: str
    time_zone: str
    wants_sms: bool
    sms_phone: str
    wants_share_mails: bool
    wants_announcement_mails: bool


class NoticeLists:
    """Manages notification lists and preferences. `page` is the web app's URL, or "" if there is none."""

    def __init__(self, database: Database, config: Config, digest_key: str, page: str) -> None:
        self.key = digest_key.encode()
        self.page = page
        self._db = database
        self._config = config

    async def site(self) -> SiteSettings:
        """Return the current site settings, which determine the advice in a notification."""
        return await self._db.read(site.current, configured(self._config))

    async def list(self, caller: Caller, language: str = "", *, with_read: bool = True) -> Sequence[Listed]:
        """Return the caller's notifications, newest first, in `language` or else the account's language."""
        rows = await self._db.look(notice_lists.of if with_read else notice_lists.unread_of, caller.account_id)
        if not rows:
            return []
        own_locale, settings = await self._db.look(self._read_wording, caller)
        locale = Locale(languages.best([language]) or own_locale.language, own_locale.zone)
        # A newer gateway sharing the database may have stored kinds that this one doesn't recognise.
        return [_worded(row, locale, settings) for row in rows if row.kind in NOTICES]

    async def mark_read(self, caller: Caller, numbers: Sequence[int]) -> None:
        await self._db.run(notice_lists.mark_read, caller.account_id, numbers[:MAX_NUMBERS])

    async def choices(self, caller: Caller) -> Choices:
        return await self._db.read(self._read_choices, caller)

    async def choose(self, caller: Caller, language: str, time_zone: str, *, wants_sms: bool | None) -> None:
        """Save the preferences, skipping any that are "" or None. Raises: InvalidField."""
        code = language.replace("-", "_")
        if code not in {"", *languages.available()}:
            raise InvalidField(field="language", reason=f"must be {' or '.join(languages.available())}")
        if not ZONE_NAME.fullmatch(time_zone):
            raise InvalidField(field="time_zone", reason="must be a time zone name, such as Africa/Douala")
        choices = notice_lists.Choices()
        if code:
            choices["language"] = code
        if time_zone:
            choices["time_zone"] = time_zone
        if wants_sms is not None:
            choices["wants_sms"] = wants_sms
        if choices:
            await self._db.run(notice_lists.choose, caller.account_id, choices)

    def mail_token(self, email: str, topic: MailTopic) -> str:
        """Return the token that lets a recipient unsubscribe from emails on a topic."""
        return self._token_for(topic.subscription_key(email))

    async def set_mails(self, token: str, *, is_wanted: bool) -> None:
        """Unsubscribe or resubscribe the token's mailbox for the token's topic.

        Raises: LinkEnded if the token isn't authentic.
        """
        subscription_key, _, _ = token.partition(".")
        if not hmac.compare_digest(token.encode(), self._token_for(subscription_key).encode()):
            raise LinkEnded
        await self._db.run(notices.set_muted, subscription_key, is_on=not is_wanted)

    def _token_for(self, subscription_key: str) -> str:
        """Return the subscription key, followed by a dot and its signature."""
        # The prefix separates these signatures from others made with the same key. Changing it would break every link
        # already emailed.
        signature = hmac.digest(self.key, f"share mails:{subscription_key}".encode(), "sha256")
        return f"{subscription_key}.{signature[:SIGNATURE_BYTES].hex()}"

    def _read_wording(self, caller: Caller) -> tuple[Locale, SiteSettings]:
        """Return the caller's locale and the site settings, which determine a notification's wording."""
        locale = locales.of(notice_lists.reader(caller.email), drive_zone.current(self._config))
        return locale, site.current(configured(self._config))

    def _read_choices(self, caller: Caller) -> Choices:
        # If the account's email address has just changed, fall back to a blank account with the defaults.
        account = notice_lists.reader(caller.email) or Account()
        sealed_phone = sms.paid_phone(caller.account_id) if self._config.sms.url else ""
        return Choices(
            language=account.language,
            time_zone=account.time_zone,
            wants_sms=bool(account.wants_sms),
            sms_phone=open_text(self.key, caller.account_id, sealed_phone),
            wants_share_mails=not notices.is_muted(SHARES.subscription_key(caller.email)),
            wants_announcement_mails=not notices.is_muted(ANNOUNCEMENTS.subscription_key(caller.email)),
        )


def _worded(row: ListedNotice, locale: Locale, settings: SiteSettings) -> Listed:
    notice = stored(row.kind, row.facts)
    if isinstance(notice, Alerted) and notice.changes:
        notice = Alerted(text=alerts.Changes.from_json(notice.changes).message(locale).summary)
    return Listed(
        number=row.number,
        kind=row.kind,
        created_at=row.created_at,
        is_read=bool(row.is_read),
        subject=locale.tr(notice.subject),
        line=notice.listed_line(locale),
        advice=notice.closing_for(settings, locale),
        path=notice.page_for(settings),
    )
