"""Generate the terms and privacy notice that customers accept.

An admin can supply their own text. Otherwise a template is filled in from the settings, so that it states the server's
actual retention periods and third-party services. The version of the terms is a digest of their text (content
addressing), so any change asks customers to accept them again, unless we only reworded the template (see
`old_formats.terms`).
"""

import hashlib
import math
from typing import NamedTuple
from urllib.parse import urlsplit

from cloudgrpc.base.catalogue import Entry
from cloudgrpc.base.languages import ENGLISH, TranslatableText
from cloudgrpc.base.old_formats.terms import EARLIER_WORDINGS
from cloudgrpc.core.accounts.custom_texts import FRENCH
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.backups.node_backups import retention_s
lazy from cloudgrpc.config import Config
lazy from cloudgrpc.core.accounts.site import SiteSettings

DAY_S = 86_400
VERSION_DIGITS = 12

# These templates use the `catalogue.Entry` syntax. Read `old_formats.terms` before changing the English or French.
PARAGRAPHS = (
    TranslatableText("This text is a template. It must be reviewed by a lawyer before anyone relies on it."),
    TranslatableText(
        "Terms\n"
        "{title} is a file storage service run by {seller}.[ You can contact us at {contact}.][ See also {url}.] Your "
        "files remain yours. Don't store or share anything illegal or deceptive. If you do, we may disable your links "
        "or your account.[{sells:if} Prices and durations are shown before you pay.] The service can fail, so keep "
        "your own copy of anything you can't afford to lose."
    ),
    TranslatableText(
        "Your data\n"
        "We store your name, email address, files[{sells:if}, shares and payments][{sells:unless} and shares], as "
        "well as the IP addresses and devices that access your account. We use this data to provide[{sells:if}, bill "
        "for] and protect the service.[{is_encrypted:if} Files are encrypted on our disks.] We are technically able "
        "to read your files."
    ),
    TranslatableText(
        "Where we store your data\n"
        "Our servers are located in: {countries}.[ These third-party services receive the data they need and may be "
        "in other countries: {services}.]"
    ),
    TranslatableText(
        "How long we keep your data\n"
        "We delete items in the trash after {trash_days} days, closed or removed accounts after {closed_days} days, "
        "and activity history after {event_days} days. While we keep that history, our admins can see your email "
        "address in it, even if your account has been deleted. If we disable an account that you closed, we'll pause "
        "its deletion and let you know. Deleted data remains on our disks and in automatic backups for about "
        "{backup_days} more days.[{sells:if} We keep payment records.][ If you're over your storage limit for "
        "{excess_days} days, we'll warn you and then delete the excess.][{sells:if} If an empty free account isn't "
        "used for {idle_days} days, we'll warn its owner and then delete it.][{sells:unless} If an empty account "
        "isn't used for {idle_days} days, we'll warn its owner and then delete it.]"
    ),
    TranslatableText(
        "Your rights\n"
        'In "Account", you can download and correct your data, or withdraw your consent by closing your account. '
        "You have the right to complain to the data protection authority. We'll notify you of any data breach, and "
        "we'll ask for your consent again if this text changes."
    ),
)


class Terms(NamedTuple):
    """The terms that customers accept. `version` is a digest of the texts, or "" if the site has no terms."""

    version: str = ""
    english: str = ""
    french: str = ""
    # The admin's custom terms in other languages. Other translations of the template are left out, so that a release
    # that adds a language doesn't ask everyone to accept again.
    translations: dict[str, str] | None = None


def get_current(site: SiteSettings, config: Config) -> Terms:
    """Return the current terms."""
    if not site.has_terms:
        return Terms()
    english = render_text(Locale(ENGLISH), site, config)
    french = render_text(Locale(FRENCH), site, config)
    return Terms(_hash_texts(english, french, site), english, french, site.terms_translations)


def list_equivalent_versions(site: SiteSettings, config: Config) -> set[str]:
    """Return the current version, plus the versions of earlier template wordings with the same settings."""
    if not site.has_terms:
        return set()
    versions = {get_current(site, config).version}
    if not site.custom_terms:
        values = _build_template_values(site, config)
        versions |= {
            _hash_texts(values.fill(english), values.fill(french), site) for english, french in EARLIER_WORDINGS
        }
    return versions


def render_text(locale: Locale, site: SiteSettings, config: Config) -> str:
    """Return the terms to show a user, or "".

    Once the admin has written custom terms in any language, no one sees the template.
    """
    if not site.has_terms:
        return ""
    if site.custom_terms:
        return locale.pick_custom_text(site.custom_terms)
    values = _build_template_values(site, config)
    return "\n\n".join(locale.fill(values, paragraph) for paragraph in PARAGRAPHS)


def preview(locale: Locale, site: SiteSettings, config: Config) -> tuple[Terms, str]:
    """Return the current terms and the text to show the admin, or the unversioned template if there are none."""
    if site.has_terms:
        return get_current(site, config), render_text(locale, site, config)
    # The template only takes effect once the server countries are set, so the preview uses a placeholder for them.
    with_countries = site.with_values({"server_countries": "…"})
    return get_current(with_countries, config)._replace(version=""), render_text(locale, with_countries, config)


def _hash_texts(english: str, french: str, site: SiteSettings) -> str:
    translations = [f"{code}:{text}" for code, text in sorted(site.terms_translations.items())]
    return hashlib.sha256("\0".join([english, french, *translations]).encode()).hexdigest()[:VERSION_DIGITS]


def _build_template_values(site: SiteSettings, config: Config) -> Entry:
    """Return the values for the template's placeholders, taken from the settings. Days are rounded up."""
    seller_lines = [line for line in site.seller.split("\n") if line]
    return Entry(
        title=site.title,
        sells=site.sells,
        seller=", ".join(seller_lines),
        contact=site.contact_email,
        url=site.terms_url,
        is_encrypted=config.encryption.at_rest,
        countries=site.server_countries,
        services=_format_third_party_services(site, config),
        trash_days=math.ceil(config.drive.trash_days),
        closed_days=math.ceil(config.upkeep.closed_account_s / DAY_S),
        event_days=math.ceil(config.upkeep.event_days),
        backup_days=_count_days_until_erased(config),
        excess_days=math.ceil(config.payments.remove_excess_days) if site.sells else 0,
        idle_days=math.ceil(config.payments.expire_idle_days),
    )


def _format_third_party_services(site: SiteSettings, config: Config) -> str:
    """List the configured third-party services that receive data, such as "Campay (Mobile Money)"."""
    # The purposes are part of the text that customers accepted, so rewording one makes them accept the terms again.
    names_by_purpose = {
        "e-mail": config.mail.host if config.mail.is_enabled else None,
        "Mobile Money": "Campay" if site.sells and config.campay.mode and site.is_campay_country else None,
        "SMS": urlsplit(config.sms.url).hostname,
        "supervision": urlsplit(config.alerts.webhook_url).hostname,
        "OpenID Connect": config.oidc.host,
    }
    return ", ".join(f"{name} ({purpose})" for purpose, name in names_by_purpose.items() if name)


def _count_days_until_erased(config: Config) -> int:
    """Return how many days deleted data remains after deletion.

    It remains as chunks during their grace period, or as metadata in the oldest backup.
    """
    return math.ceil(retention_s(config.upkeep.backup_s, config.upkeep.grace_s) / DAY_S)
