"""Read and change the site settings and terms, invite people, and send announcements."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system.single_flight import SingleFlight
from cloudgrpc.config import SITE_RULES
from cloudgrpc.core import field_errors
from cloudgrpc.core.accounts import custom_texts, terms
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.core.accounts.shared_quotas import has_shared_quotas
from cloudgrpc.core.accounts.site import (
    FIELDS,
    MAX_INVITATIONS_PER_REQUEST,
    check_region,
    check_text,
    detect_logo_type,
    from_config,
    make_change_tokens,
    normalize_phone_numbers,
)
from cloudgrpc.errors import (
    CloudError,
    CurrencyChanged,
    InvalidField,
    Limit,
    Missing,
    PreconditionFailed,
    QuotasShared,
    TermsChanged,
)
from cloudgrpc.gateway.actions.page_tokens import read_token, write_token
from cloudgrpc.gateway.actions.read_cache import ReadCache
from cloudgrpc.gateway.meta.accounts import invitations, locales, notifications, overcommit, site, site_time_zone
from cloudgrpc.gateway.meta.accounts.terms import accept, is_accepted

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.core.accounts.locales import Locale
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.accounts.terms import Terms
    from cloudgrpc.gateway.meta.accounts.models import Invitation
    from cloudgrpc.gateway.meta.db import Database

# How long pages may show stale settings after a change made through another gateway.
CACHE_TTL_S = 2.0

PATIENCE_S = 1.0
MAX_ANNOUNCEMENT_LENGTH = 1000


class SiteAdmin:
    def __init__(self, database: Database, config: Config) -> None:
        self._db = database
        self._config = config
        self._configured = from_config(config)
        self._cached = ReadCache(self._load_settings, CACHE_TTL_S, initial=(self._configured, list[str]()))
        self._shared_read = SingleFlight(self.read, PATIENCE_S)

    @property
    def gives_codes(self) -> bool:
        return self._config.mail.can_send_codes

    async def read(self) -> tuple[SiteSettings, list[str]]:
        """Return the current settings, and the names of the settings that an admin has overridden."""
        return await self._cached.refresh()

    async def get_cached(self) -> SiteSettings:
        """Return cached settings, so that a page can still load and report it when the database is unavailable."""
        if not self._cached.is_fresh:
            with contextlib.suppress(CloudError, TimeoutError):
                await self._shared_read.get_result()
        settings, _ = self._cached.value
        return settings

    async def adapt_advice(self, error: CloudError) -> None:
        """Make a quota error refer users to the admin if the site doesn't sell storage. Called by every protocol."""
        if isinstance(error, Limit) and error.is_of_quota:
            settings = await self.get_cached()
            if not settings.sells:
                error.suggest_asking_admin(settings.admin_contact)

    def preview_terms(self, settings: SiteSettings, locale: Locale) -> tuple[Terms, str]:
        return terms.preview(locale, settings, self._config)

    async def terms(self) -> Terms:
        return terms.get_current(await self.get_cached(), self._config)

    async def get_localised_terms(self, locale: Locale) -> tuple[Terms, str]:
        """Return the current terms, and their text for this locale."""
        settings = await self.get_cached()
        return terms.get_current(settings, self._config), terms.render_text(locale, settings, self._config)

    async def are_terms_due(self, account_id: str) -> bool:
        versions = terms.list_equivalent_versions(await self.get_cached(), self._config)
        return bool(versions) and not await self._db.read(is_accepted, account_id, versions)

    async def accept_terms(self, account_id: str, version: str) -> None:
        """Record that the account has accepted this version of the terms. Raises: TermsChanged."""
        current = terms.get_current((await self.read())[0], self._config)
        if version != current.version:
            raise TermsChanged
        if version:
            await self._db.run(accept, account_id, current)

    async def announce(
        self, english: str, french: str, translations: dict[str, str], admin: AdminIdentity, *, is_essential: bool
    ) -> int:
        """Send an announcement to all accounts, and return the number of accounts.

        A text in one language is enough for all recipients. An essential announcement is emailed even to customers who
        have unsubscribed from announcements.

        Raises: InvalidField.
        """
        if not (english or french or translations):
            raise InvalidField(field="text", reason=field_errors.EmptyValue())
        check_text("english", english, MAX_ANNOUNCEMENT_LENGTH)
        check_text("french", french, MAX_ANNOUNCEMENT_LENGTH)
        custom_texts.check_languages("translations", translations, custom_texts.list_extra_languages())
        for text in translations.values():
            check_text("translations", text, MAX_ANNOUNCEMENT_LENGTH)
        return await self._db.run(
            notifications.announce, english, french, admin.name, translations=translations, is_essential=is_essential
        )

    async def logo(self) -> bytes:
        """Return the logo. Raises: Missing."""
        if not (picture := await self._db.read(site.get_logo)):
            raise Missing(what="The logo")
        return picture

    async def change(
        self,
        settings: Mapping[str, Any],
        change: Sequence[str],
        reset: Sequence[str],
        admin: AdminIdentity,
        if_match: Mapping[str, str] | None = None,
    ) -> None:
        """Store the `settings` named in `change`, and remove the overrides named in `reset`.

        If `settings` includes a currency, new tiers are only stored if the site still uses that currency. `if_match`
        has the change tokens of the settings that the admin saw.

        Raises: InvalidField, PreconditionFailed, CurrencyChanged, QuotasShared.
        """
        for field, names in (("change", change), ("reset", reset)):
            if not set(names) <= set(FIELDS):
                raise InvalidField(field=field, reason=f"can only include {', '.join(FIELDS)}")
        values = {name: settings[name] for name in change}
        if values.get("logo"):
            detect_logo_type(values["logo"])
        before, _ = await self.read()
        values |= normalize_phone_numbers(values, values.get("country", before.country))
        check_region(values)
        custom_texts.check_languages(
            "terms_translations", values.get("terms_translations", ()), custom_texts.list_extra_languages()
        )
        custom_texts.check_languages(
            "text_translations", values.get("text_translations", ()), custom_texts.list_non_english_languages()
        )
        if values.get("time_zone") and not locales.is_known_zone(values["time_zone"]):
            raise InvalidField(
                field="time_zone", reason=field_errors.BadSetting(setting="time_zone", rule=SITE_RULES["time_zone"])
            )
        seen_currency = settings.get("currency", "")
        await self._db.run(self._store, values, reset, admin.name, seen_currency, if_match or {})

    async def invite(self, emails: Sequence[str], admin: AdminIdentity, *, notify: bool) -> tuple[list[str], list[str]]:
        """Invite people. Return the addresses that were invited, and those that already have an account.

        Raises: InvalidField, JoiningClosed.
        """
        if not 1 <= len(emails) <= MAX_INVITATIONS_PER_REQUEST:
            raise InvalidField(field="emails", reason=field_errors.BadEmailCount(maximum=MAX_INVITATIONS_PER_REQUEST))
        addresses = sorted({check_email(email, repr(email[:80])) for email in emails})
        inviting = partial(invitations.invite, notify=notify)
        invited = await self._db.run(inviting, addresses, self._configured, admin.name)
        return invited, sorted(set(addresses) - set(invited))

    async def list_invitations(self, page_token: str) -> tuple[list[Invitation], str]:
        """Return a page of invitations, and the next page token ("" on the last page). Raises: InvalidField."""
        (after,) = read_token(page_token, str) or ("",)
        page = await self._db.read(invitations.list_page, after, MAX_INVITATIONS_PER_REQUEST)
        return page, write_token(page[-1].email) if len(page) == MAX_INVITATIONS_PER_REQUEST else ""

    async def list_waiting(self) -> list[invitations.WaitingPerson]:
        """Return the people who are waiting for an invitation, up to as many as one request can invite."""
        return await self._db.read(invitations.list_waiting, self._configured, MAX_INVITATIONS_PER_REQUEST)

    async def revoke_invitation(self, email: str, admin: AdminIdentity) -> None:
        """Revoke an invitation. Raises: InvalidField, Missing."""
        await self._db.run(invitations.revoke, check_email(email), admin.name)

    async def close(self) -> None:
        await self._shared_read.close()

    def _store(
        self,
        values: Mapping[str, Any],
        reset: Sequence[str],
        operator: str,
        seen_currency: str,
        if_match: Mapping[str, str],
    ) -> None:
        """Change the settings in one transaction. `seen_currency`, if set, is the currency of the entered prices."""
        overcommit.lock_quotas()
        before = site.get_current(self._configured)
        if not if_match.items() <= make_change_tokens(before).items():
            raise PreconditionFailed(name="")
        site.change(self._configured, values, reset, operator)
        after = site.get_current(self._configured)
        if "tiers" in values and seen_currency not in {"", after.currency}:
            raise CurrencyChanged(currency=after.currency)
        if after.sells and not before.sells and has_shared_quotas(self._config):
            raise QuotasShared
        site_time_zone.store_offset(self._config)

    async def _load_settings(self) -> tuple[SiteSettings, list[str]]:
        return await self._db.read(site.get_current_and_overridden, self._configured)
