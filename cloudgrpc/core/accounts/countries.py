"""Look up a country's currency and time zone in the Unicode CLDR data bundled with Babel.

Babel is slow to import and to load its tables, so each function imports it lazily.
"""

from __future__ import annotations

import functools
import unicodedata
from dataclasses import dataclass

from cloudgrpc.base.languages.folders import get_babel_locale, list_available

# CLDR lists a country's zones alphabetically. In these countries, the first zone isn't where most people live.
MAIN_ZONES = {
    "AR": "America/Argentina/Buenos_Aires",
    "AU": "Australia/Sydney",
    "BR": "America/Sao_Paulo",
    "CA": "America/Toronto",
    "CL": "America/Santiago",
    "EC": "America/Guayaquil",
    "ES": "Europe/Madrid",
    "ID": "Asia/Jakarta",
    "MX": "America/Mexico_City",
    "PT": "Europe/Lisbon",
    "RU": "Europe/Moscow",
    "US": "America/New_York",
}


@dataclass(frozen=True)
class Country:
    """A country's ISO 3166 code, and the currency and time zone suggested for a server located there."""

    code: str
    currency: str
    time_zone: str


@functools.cache
def load_by_code() -> dict[str, Country]:
    """Return the countries that have telephone numbers and a currency."""
    from babel.core import get_global
    from phonenumbers import SUPPORTED_REGIONS

    countries = {}
    for code in sorted(SUPPORTED_REGIONS):
        currencies = _list_current_currencies(code)
        zones = get_global("territory_zones").get(code, ())
        if currencies:
            countries[code] = Country(code, currencies[0], MAIN_ZONES.get(code) or min(zones, default=""))
    return countries


def find(query: str) -> Country | None:
    """Find a country by its code or its name in any supported language, such as "ke" or "Senegal"."""
    if country := load_by_code().get(query.upper()):
        return country
    for language in list_available():
        for code, name in get_babel_locale(language).territories.items():
            if code in load_by_code() and _normalise_name(name) == _normalise_name(query):
                return load_by_code()[code]
    return None


def is_currency(code: str) -> bool:
    """Return whether this ISO 4217 code is a currency that some country currently uses."""
    return any(code in _list_current_currencies(country) for country in load_by_code())


def _list_current_currencies(country: str) -> list[str]:
    """Return a country's legal tender, the preferred currency first. CLDR gives former currencies an end date."""
    from babel.core import get_global

    history = get_global("territory_currencies").get(country, ())
    return [code for code, _start, end, is_tender in history if is_tender and end is None]


def _normalise_name(name: str) -> str:
    """Reduce a name to unaccented lowercase letters, so that "Côte d'Ivoire" matches "cote divoire"."""
    return "".join(filter(str.isalpha, unicodedata.normalize("NFD", name.lower())))
