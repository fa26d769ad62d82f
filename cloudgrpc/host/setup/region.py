"""Ask the admin for the server's country, suggest its currency and time zone, and save them in `[site]`."""

import os
lazy from collections.abc import Callable

from cloudgrpc.common.language import tr
from cloudgrpc.core.accounts import countries
from cloudgrpc.errors import SetupFailed
from cloudgrpc.gateway.meta.accounts import locales
lazy from cloudgrpc.host.setup.settings_file import SettingsFile


def ask(answer: Callable[[str, str, str], str], settings: SettingsFile) -> None:
    """Ask for the country, currency and time zone. `answer(flag, question, default)` supplies each value.

    The country's currency and time zone are only suggested when the country changes, so that a rerun keeps the admin's
    choices. Raises: SetupFailed.
    """
    site = settings.load([]).site
    country = countries.find(answer("country", tr("Country you sell in (name or code)"), site.country))
    if country is None:
        raise SetupFailed(reason=tr("--country must be a country name or code, such as Kenya or KE"))
    defaults = site if country.code == site.country else country

    currency = answer("currency", tr("Currency for your prices"), defaults.currency).upper()
    if not countries.is_currency(currency):
        raise SetupFailed(reason=tr("--currency must be a currency code, such as KES"))
    time_zone = answer("time_zone", tr("Time zone, such as Africa/Douala"), defaults.time_zone)
    if time_zone and not locales.is_known_zone(time_zone):
        raise SetupFailed(reason=tr("--time-zone must be a time zone name, such as Africa/Nairobi"))

    if currency != site.currency:
        _check_prices_are_new(settings)
        print(
            tr(
                "Set your prices in {currency} later, in the admin console or by running: "
                "{cloudgrpc:admin price set TIER --price N}",
                currency=currency,
            )
        )
    chosen = {"country": country.code, "currency": currency, "time_zone": time_zone}
    settings.put("site", **{key: value for key, value in chosen.items() if value != getattr(site, key)})


def use_system_time_zone(settings: SettingsFile) -> None:
    """Default to this machine's time zone when `setup` doesn't ask for a country."""
    time_zone = os.path.realpath("/etc/localtime").partition("/zoneinfo/")[2]
    if time_zone and locales.is_known_zone(time_zone):
        settings.put_missing("site", time_zone=time_zone)


def _check_prices_are_new(settings: SettingsFile) -> None:
    """Reject a currency change if prices from an earlier run would be read in the new currency.

    Raises: SetupFailed.
    """
    is_set_in_this_run = any(line.startswith("[payments] tiers") for line in settings.changes())
    if settings.has("payments", "tiers") and not is_set_in_this_run:
        raise SetupFailed(
            reason=tr("changing the currency requires new prices; first remove [payments] tiers from the settings")
        )
