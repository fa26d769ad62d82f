"""Validate the site settings that admins choose, and decide who can create an account."""

from __future__ import annotations

import hashlib
import re
from typing import TYPE_CHECKING, Any

import msgspec
from msgspec.structs import replace

from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.config import (
    DEFAULT_COUNTRY,
    DEFAULT_CURRENCY,
    SITE_RULES,
    Payments,
    Site,
    Tier,
    validate_site,
    validate_tiers,
)
from cloudgrpc.config.rules import MAX_SIGN_IN_TEXT_LENGTH
from cloudgrpc.core.accounts import countries, custom_texts
from cloudgrpc.core.field_errors import BadCharacter, BadLogo, BadOptionalText, BadSetting, NotOneOf
from cloudgrpc.core.payments import phone
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.config import Config

OPEN = "open"
INVITATION = "invitation"
DOMAIN = "domain"
CLOSED = "closed"
JOIN_RULES = (OPEN, INVITATION, DOMAIN, CLOSED)
SELLER_FIELDS = ("seller_name", "seller_address", "seller_tax_id")
CONTACT_FIELDS = ("contact_email", "contact_phone", "contact_whatsapp")
REGION_FIELDS = ("country", "currency", "time_zone")
CUSTOM_TERMS_FIELDS = ("terms_en", "terms_fr")
MAX_TERMS_CHARS = 20_000
MAX_INVITATIONS_PER_REQUEST = 1000
LOGO_PATH = "/logo"
MAX_LOGO_BYTES = 128 << 10
MAX_TIERS = 50
TIER_RULES = {
    "tier_id": "must be 1 to 32 lowercase letters, digits, hyphens or underscores",
    "name": "must be 1 to 40 characters",
    "storage_mb": "must be between 1 and 1,000,000,000",
    "price_xaf": "must be between 1 and 100,000,000",
    "days": "must be between 0 and 3,660",
    "description": "must be at most 200 characters",
}
# An example price list for photo storage, in XAF. An admin's real prices depend on what their disks and internet
# connections cost.
EXAMPLE_TIERS = tuple(
    Tier(f"photos{size_gb}{ending}", f"Photos {size_gb}", size_gb << 10, month_xaf * months, days=days)
    for size_gb, month_xaf in ((10, 500), (50, 1200), (200, 3000))
    for ending, days, months in (("", 30, 1), ("-year", 365, 10))
)
LOGO_SIGNATURES = {
    "image/png": rb"\x89PNG\r\n\x1a\n",
    "image/jpeg": rb"\xff\xd8\xff",
    "image/webp": rb"RIFF.{4}WEBP",
    "image/svg+xml": rb"(\xef\xbb\xbf)?\s*(<[?!].{0,4000}?)?<svg\s",
}


class SiteSettings(Site, frozen=True):
    """All the settings that admins can change while the cluster is running."""

    join: str = OPEN
    tiers: tuple[Tier, ...] = ()
    # The currency that the prices in `tiers` were set in. It's stored along with them, and admins can't set it
    # directly.
    tiers_currency: str = DEFAULT_CURRENCY
    # The digest of the logo image.
    logo: str = ""
    # Custom terms in English and French, which replace the terms template.
    terms_en: str = ""
    terms_fr: str = ""
    # Custom terms in other languages, keyed by language code.
    terms_translations: dict[str, str] = msgspec.field(default_factory=dict)
    # Translations of `text`, shown instead of it to users of those languages.
    text_translations: dict[str, str] = msgspec.field(default_factory=dict)

    @property
    def custom_terms(self) -> dict[str, str]:
        return custom_texts.index_by_language(self.terms_en, self.terms_fr, self.terms_translations)

    @property
    def is_campay_country(self) -> bool:
        """Whether Campay can collect payments for this site. It only charges Cameroonian phones, in XAF."""
        return self.country == DEFAULT_COUNTRY and self.currency == DEFAULT_CURRENCY

    @property
    def has_terms(self) -> bool:
        return bool(self.server_countries or self.custom_terms)

    @property
    def terms_link(self) -> str:
        return "/terms" if self.has_terms else self.terms_url

    @property
    def title(self) -> str:
        return self.name or "CloudGrpc"

    @property
    def seller(self) -> str:
        """The seller's name, address and tax number, one per line."""
        return "\n".join([self.seller_name or self.title, self.seller_address, self.seller_tax_id])

    @property
    def admin_contact(self) -> str:
        """The admin's name and whichever contact details are set. The text is language-neutral."""
        whatsapp = f"WhatsApp {self.contact_whatsapp}" if self.contact_whatsapp else ""
        return ", ".join(filter(None, [self.seller_name, self.contact_email, self.contact_phone, whatsapp]))

    @property
    def logo_path(self) -> str:
        return f"{LOGO_PATH}?v={self.logo}" if self.logo else ""

    def is_blocked(self, email: str) -> bool:
        return any(email.endswith((f"@{domain.lower()}", f".{domain.lower()}")) for domain in self.blocked_domains)

    def can_sign_up(self, email: str, *, is_invited: bool) -> bool:
        """Return whether the owner of this email address can create an account.

        `self.join` is the admin's sign-up policy: open to all, by invitation, for addresses in `self.domains`, or
        closed. An invitation overrides both the allowed and blocked domains, but has no effect when sign-ups are
        closed.
        """
        if not is_invited and self.is_blocked(email):
            return False
        if self.join == DOMAIN:
            mailbox, _, domain = email.rpartition("@")
            # Mail servers may forward a%b@domain and b!a@domain to a@b, which is outside the domain.
            is_routed = "%" in mailbox or "!" in mailbox
            return is_invited or (not is_routed and domain in map(str.lower, self.domains))
        return self.join == OPEN or (self.join == INVITATION and is_invited)

    def with_values(self, values: Mapping[str, object]) -> SiteSettings:
        """Return a copy of these settings with some fields replaced. Raises: InvalidField.

        msgspec checks types and ranges. Its error message ends with the path of the invalid field, such as
        `$.tiers[0].days`, which is where our error gets the field name from. Rules that involve several fields are left
        to `check`.
        """
        if values.get("join", OPEN) not in JOIN_RULES:
            raise InvalidField(field="join", reason=NotOneOf(values=", ".join(JOIN_RULES)))
        try:
            return msgspec.convert({**msgspec.to_builtins(self), **values}, SiteSettings)
        except msgspec.ValidationError as error:
            reason, _, error_path = str(error).rpartition(" - at `$.")
            field = error_path.rstrip("`")
            key = field.rpartition(".")[2]
            raise InvalidField(field=field, reason=BadSetting(setting=key, rule=TIER_RULES.get(key, reason))) from error

    def with_overrides(self, overrides: Mapping[str, object]) -> SiteSettings:
        """Return the effective settings: these configured ones with the admins' stored overrides applied.

        Prices that were set in another currency are dropped, so that 500 XAF never becomes 500 KES.
        """
        settings = self.with_values(overrides)
        if settings.tiers_currency != settings.currency:
            return replace(settings, tiers=())
        return settings

    def check(self) -> None:
        """Validate these settings with the same rules as the configuration. Raises: InvalidField."""
        if len(self.tiers) > MAX_TIERS:
            raise InvalidField(field="tiers", reason=f"must have at most {MAX_TIERS} entries")
        for code, text in self.custom_terms.items():
            check_text(f"terms_{code}", text, MAX_TERMS_CHARS)
        for code, text in self.text_translations.items():
            check_text(f"text_{code}", text, MAX_SIGN_IN_TEXT_LENGTH)
        for key, rule in validate_site(self) + validate_tiers(self.tiers):
            raise InvalidField(field=key, reason=BadSetting(setting=key, rule=rule))


STORED_FIELDS = SiteSettings.__struct_fields__
# The fields that admins can set and reset.
FIELDS = tuple(name for name in STORED_FIELDS if name != "tiers_currency")
# Run the first conversion to this type at import time. msgspec can crash if two threads do the first conversion
# concurrently.
DEFAULTS = msgspec.convert({}, SiteSettings)


def from_config(config: Config) -> SiteSettings:
    """Return the settings that apply until an admin changes them.

    Configured prices are in the configured currency, unless any of them is a default or example price, which are in
    XAF. On a reachable gateway, the default sign-up rule depends on the database, so `join` stays "" until
    `meta.accounts.site.get_current` fills it in.
    """
    tiers = config.payments.tiers
    tiers_in_xaf = {*Payments().tiers, *EXAMPLE_TIERS}
    tiers_currency = config.site.currency if tiers_in_xaf.isdisjoint(tiers) else DEFAULT_CURRENCY
    site = config.site if config.site.join or config.is_reachable else replace(config.site, join=OPEN)
    return SiteSettings(**msgspec.structs.asdict(site), tiers=tiers, tiers_currency=tiers_currency)


def check_region(values: Mapping[str, Any]) -> None:
    """Check that the country and currency in `values`, if given, exist. Raises: InvalidField.

    The configuration rules only check the format of these codes, because they run at the start of every command.
    """
    if "country" in values and values["country"] not in countries.load_by_code():
        raise InvalidField(field="country", reason=BadSetting(setting="country", rule=SITE_RULES["country"]))
    if "currency" in values and not countries.is_currency(values["currency"]):
        raise InvalidField(field="currency", reason=BadSetting(setting="currency", rule=SITE_RULES["currency"]))


def normalize_phone_numbers(values: Mapping[str, Any], country: str) -> dict[str, str]:
    """Return the contact numbers in `values` that need converting, in international format.

    Admins enter numbers in their country's local format, such as "0712 345678" or "(020) 222 2222". But WhatsApp needs
    the country code, and the web app's links can't contain brackets. A number that `validate_site` accepts is left as
    it is.
    """
    numbers = {name: values[name] for name in ("contact_phone", "contact_whatsapp") if name in values}
    rejected = [name for name, _rule in validate_site(Site(**numbers))]
    return {name: phone.format_international(numbers[name], country) or numbers[name] for name in rejected}


def check_text(field: str, text: str, maximum: int) -> None:
    """Validate a text that may be empty or span several lines. Raises: InvalidField."""
    if len(text) > maximum:
        raise InvalidField(field=field, reason=BadOptionalText(maximum=maximum))
    for number, line in enumerate(text.replace("\t", " ").split("\n"), 1):
        if not is_one_line(line):
            char = next(char for char in line if not is_one_line(char))
            raise InvalidField(field=field, reason=BadCharacter(character=f"U+{ord(char):04X}", line=number))


def detect_logo_type(image: bytes) -> str:
    """Return the MIME type of a logo. Raises: InvalidField."""
    if len(image) <= MAX_LOGO_BYTES:
        for mime_type, signature in LOGO_SIGNATURES.items():
            if re.match(signature, image, re.DOTALL):
                return mime_type
    raise InvalidField(field="logo", reason=BadLogo(maximum_kb=MAX_LOGO_BYTES >> 10))


def hash_logo(image: bytes) -> str:
    return hashlib.sha256(image).hexdigest()[:16] if image else ""


def make_change_tokens(settings: SiteSettings) -> dict[str, str]:
    """Return a digest of each setting, which lets an admin's save be rejected if someone else has changed it."""
    values = msgspec.to_builtins(settings)
    encoded = {name: msgspec.json.encode(values[name], order="sorted") for name in FIELDS}
    return {name: hashlib.blake2s(value, digest_size=8).hexdigest() for name, value in encoded.items()}
