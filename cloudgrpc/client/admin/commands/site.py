"""`admin site ...`: set the site's country, sign-up rules and branding."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.languages import placeholders
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render, typed_text
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.accounts import custom_texts
from cloudgrpc.core.accounts.site import (
    CONTACT_FIELDS,
    CUSTOM_TERMS_FIELDS,
    JOIN_RULES,
    MAX_LOGO_BYTES,
    REGION_FIELDS,
    SELLER_FIELDS,
    detect_logo_type,
)
from cloudgrpc.errors import LocalFile, UsageWrong

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin site"
LIST_SETTINGS = ("domains", "blocked_domains")
SETTINGS = (
    *("join", *LIST_SETTINGS, "name", "text", "terms_url", "logo"),
    *(*SELLER_FIELDS, *CONTACT_FIELDS, "server_countries", *CUSTOM_TERMS_FIELDS, *REGION_FIELDS, "sells"),
)
# Each language has its own options, such as --text-sw and --terms-sw. The protocol sends these texts in map fields, so
# each option is listed here with its field and key.
TRANSLATIONS = {
    **{f"text_{code}": ("text_translations", code) for code in custom_texts.list_non_english_languages()},
    **{f"terms_{code}": ("terms_translations", code) for code in custom_texts.list_extra_languages()},
}
RESETTABLE = (*SETTINGS, "text_translations", "terms_translations")
LONG_TEXTS = ("text", *CUSTOM_TERMS_FIELDS, *TRANSLATIONS)
CURRENCY_WARNING = (
    "Prices aren't converted to the new currency. Set new prices with: {cloudgrpc:admin price set TIER --price N}"
)


def build_parser(_subcommand: str) -> CommandParser:
    examples = f"""
        {PROG} set --country KE --currency KES
        {PROG} set --sells no --join invitation
        {PROG} set --join domain --domains example.org,example.cm
        {PROG} set --name "Ndi Drive" --logo logo.png
        """
    parser = CommandParser(PROG, "Show or change the site's country, who can sign up, and its branding.", examples)
    parser.set_defaults(handler=_show)
    common.add_json(parser)
    actions = SubcommandSet(parser, lambda _: None)
    change = actions.add(
        "set", lambda _: None, 'Override [site] settings on all gateways. Use "" to clear a value.', examples
    )
    change.set_defaults(handler=_set)
    change.add_argument("--sells", choices=("yes", "no"), help="whether the site sells storage")
    change.add_argument(
        "--country", metavar="CODE", help="country you sell in, such as KE; also suggests a currency and time zone"
    )
    change.add_argument(
        "--currency", metavar="CODE", help="currency, such as KES; if you change it, you'll need to set new prices"
    )
    change.add_argument("--time-zone", metavar="ZONE", help="time zone, such as Africa/Nairobi")
    change.add_argument(
        "--join", choices=JOIN_RULES, help="who can create an account; doesn't affect existing accounts"
    )
    change.add_argument("--domains", metavar="LIST", help="comma-separated email domains for --join domain")
    change.add_argument("--blocked-domains", metavar="LIST", help="email domains that need an invitation to sign up")
    change.add_argument("--name", metavar="NAME", help="site name shown in the web app")
    change.add_argument("--text", metavar="TEXT", help="plain text shown on the sign-in page")
    for code in custom_texts.list_non_english_languages():
        change.add_argument(_flag(f"text_{code}"), metavar="TEXT", help=f"translation of --text ({code})")
    change.add_argument("--terms-url", metavar="URL", help="URL of your terms")
    change.add_argument("--logo", metavar="FILE", help=f"PNG, JPEG, WebP or SVG file, up to {MAX_LOGO_BYTES >> 10} KB")
    change.add_argument(
        "--seller-name", metavar="NAME", help="your name, shown on receipts and to users who need more storage"
    )
    change.add_argument("--seller-address", metavar="TEXT", help="your postal address on one line, shown on receipts")
    change.add_argument("--seller-tax-id", metavar="ID", help="your tax ID, shown on receipts")
    change.add_argument("--contact-email", metavar="EMAIL", help="support email address")
    change.add_argument("--contact-phone", metavar="NUMBER", help="support phone number")
    change.add_argument("--contact-whatsapp", metavar="NUMBER", help="support WhatsApp number")
    change.add_argument(
        "--server-countries",
        metavar="TEXT",
        help="countries your servers are in; publishes the terms template, which a lawyer must review",
    )
    change.add_argument("--terms-en", metavar="TEXT", help="your own terms in English, instead of the template")
    for code in custom_texts.list_non_english_languages():
        change.add_argument(_flag(f"terms_{code}"), metavar="TEXT", help=f"translation of your own terms ({code})")
    for flag in map(_flag, LONG_TEXTS):
        change.add_argument(f"{flag}-file", metavar="FILE", help=f"read {flag} from a text file, or - for stdin")
    add_yes(change)
    reset = actions.add("reset", lambda _: None, "Reset settings to their values in [site].", f"{PROG} reset name logo")
    reset.set_defaults(handler=_reset)
    reset.add_argument("names", metavar="SETTING", nargs="+", choices=RESETTABLE, help=", ".join(RESETTABLE))
    add_yes(reset)
    actions.add("terms", lambda _: None, "Print your terms or the terms template.", f"{PROG} terms").set_defaults(
        handler=_print_terms
    )
    example = f'{PROG} announce --en "Offline on Sunday at 8." --fr "Arrêt dimanche à 8 h."'
    announce = actions.add(
        "announce", lambda _: None, "Send an announcement to all users, in the web app and by email.", example
    )
    announce.set_defaults(handler=_announce)
    announce.add_argument(
        "--en",
        metavar="TEXT",
        default="",
        help="message in English; if you give only one language, everyone gets that version",
    )
    for code in custom_texts.list_non_english_languages():
        announce.add_argument(_flag(code), metavar="TEXT", default="", help=f"translation of the message ({code})")
    announce.add_argument(
        "--essential",
        action="store_true",
        help="also email users who unsubscribed from announcements (use this for new terms or a closure)",
    )
    add_yes(announce)
    return parser


def _flag(name: str) -> str:
    return "--" + name.replace("_", "-")


def _show(client: AdminClient, args: argparse.Namespace) -> None:
    site = client.site()
    if args.json:
        render.print_json({**_to_dict(site), "overridden": list(site.overridden)})
    else:
        _print_settings(site)


def _print_terms(client: AdminClient, _args: argparse.Namespace) -> None:
    terms = client.site().terms
    texts = custom_texts.index_by_language(terms.english, terms.french, terms.translations)
    for line in "\n\n".join([f"Version: {terms.version or 'none'}", *texts.values()]).splitlines():
        print(render.printable(line))


def _announce(client: AdminClient, args: argparse.Namespace) -> None:
    english = typed_text.from_argument(args.en, "--en")
    french = typed_text.from_argument(args.fr, "--fr")
    translations = {
        code: typed_text.from_argument(getattr(args, code), _flag(code)) for code in custom_texts.list_extra_languages()
    }
    if common.confirm_unless_yes(
        args, [english, french, *filter(None, translations.values())], "Send this announcement to all users?"
    ):
        count = client.announce(english, french, translations=translations, is_essential=args.essential)
        common.print_status(f"Accounts notified: {count}. Emails will follow.")


def _set(client: AdminClient, args: argparse.Namespace) -> None:
    values = {name: getattr(args, name) for name in (*SETTINGS, *TRANSLATIONS) if getattr(args, name) is not None}
    values |= _read_texts(args, values)
    if not values:
        raise UsageWrong(reason="specify at least one option, such as --join invitation")
    site = client.site(with_countries="country" in values)
    values = values | _get_country_defaults(site, values)
    before = _to_dict(site)
    lines = [f"{name}: {_format_value(before[name])} -> {_format_value(value)}" for name, value in values.items()]
    warnings = []
    if values.get("currency", site.settings.currency).upper() != site.settings.currency:
        warnings.append(placeholders.fill(CURRENCY_WARNING, {}))
    for name in values.keys() & LIST_SETTINGS:
        values[name] = values[name].replace(",", " ").split()
    for name in values.keys() & TRANSLATIONS:
        field, code = TRANSLATIONS[name]
        texts = values.setdefault(field, dict(getattr(site.settings, field)))
        texts[code] = values.pop(name)
    if "sells" in values:
        values["sells"] = args.sells == "yes"
    if "logo" in values:
        values["logo"] = _read_logo(Path(args.logo)) if args.logo else b""
    if common.confirm_unless_yes(args, lines, "Change these site settings?", warnings=warnings):
        _print_settings(client.set_site(**values))


def _read_texts(args: argparse.Namespace, values: dict[str, Any]) -> dict[str, str]:
    """Return the decoded text settings, from both `values` and the files named by the -file options."""
    texts = {
        name: typed_text.from_argument(value, name)
        for name, value in values.items()
        if isinstance(value, str) and name != "logo"
    }
    for name in LONG_TEXTS:
        path = getattr(args, f"{name}_file")
        if path is None:
            continue
        if name in values:
            raise UsageWrong(reason=f"specify {name} as text or as a file, not both")
        texts[name] = typed_text.from_file(path, name)
        if not texts[name].strip():
            raise LocalFile(path=path, reason="it's empty")
    return texts


def _get_country_defaults(site: pb.SiteResponse, values: dict[str, Any]) -> dict[str, str]:
    """Return the currency and time zone for a newly chosen country, except those set by an option."""
    code = values.get("country", "").upper()
    country = next((entry for entry in site.countries if entry.country == code), None)
    if country is None or code == site.settings.country:
        return {}
    return {name: getattr(country, name) for name in ("currency", "time_zone") if name not in values}


def _reset(client: AdminClient, args: argparse.Namespace) -> None:
    if common.confirm_unless_yes(args, [], f"Reset {', '.join(args.names)} to match the configuration?"):
        _print_settings(client.set_site(args.names))


def _read_logo(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            image = file.read(MAX_LOGO_BYTES + 1)
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
    # Validate the image here, because an empty file would otherwise remove the logo.
    detect_logo_type(image)
    return image


def _to_dict(site: pb.SiteResponse) -> dict[str, str | bool | list[str]]:
    values = {name: getattr(site.settings, name) for name in SETTINGS}
    values |= {name: getattr(site.settings, field).get(code, "") for name, (field, code) in TRANSLATIONS.items()}
    values["sells"] = site.settings.sells
    return values | {name: list(values[name]) for name in LIST_SETTINGS} | {"logo": site.logo_path}


def _format_value(value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, list):
        return ", ".join(value) or "none"
    return str(value).replace("\n", " ")[:1000] or "none"


def _print_settings(site: pb.SiteResponse) -> None:
    for name, value in _to_dict(site).items():
        common.print_status(
            f"{name:<16} {_format_value(value)}{'  (set by an admin)' if name in site.overridden else ''}"
        )
    if site.settings.sells and site.settings.currency and not site.settings.tiers:
        common.print_status(
            f"No plans are for sale. Set prices in {site.settings.currency} with: "
            f"{format_command('admin price set TIER --price N')}"
        )
