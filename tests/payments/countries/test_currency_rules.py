"""Test the suggested defaults, prices on offer and formatting for countries, currencies and phone numbers."""

from __future__ import annotations

import subprocess
import sys

import pytest

from cloudgrpc import config
from cloudgrpc.core.accounts import countries, notifications, terms
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.site import check_region, from_config, normalize_phone_numbers
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import phone
from cloudgrpc.core.payments.money import check_client_currency
from cloudgrpc.core.payments.plans import PlanPurchase, build_timeline
from cloudgrpc.errors import CurrencyChanged, CurrencyUnsupported, InvalidField, PhoneWrong, SettingsWrong
from cloudgrpc.gateway.meta.accounts.locales import is_known_zone
from support.processes.program import ROOT

pytestmark = pytest.mark.quick

KENYA = {"CLOUDGRPC_SITE_COUNTRY": "KE", "CLOUDGRPC_SITE_CURRENCY": "KES"}
MONTH = {"tier_id": "month", "name": "Month", "storage_mb": 10, "price_xaf": 500}


@pytest.fixture
def load(tmp_path):
    return lambda **variables: config.load(None, variables, None, tmp_path)


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("ke", ("KE", "KES", "Africa/Nairobi")),
        ("senegal", ("SN", "XOF", "Africa/Dakar")),
        ("Cameroun", ("CM", "XAF", "Africa/Douala")),
        ("Cote d'Ivoire", ("CI", "XOF", "Africa/Abidjan")),
        ("Ghana", ("GH", "GHS", "Africa/Accra")),
        ("US", ("US", "USD", "America/New_York")),
    ],
)
def test_country_name_or_code_suggests_currency_and_time_zone(typed, expected):
    assert countries.find(typed) == countries.Country(*expected)


def test_all_suggested_currencies_and_time_zones_are_valid():
    for country in countries.load_by_code().values():
        check_region({"country": country.code, "currency": country.currency})
        assert not country.time_zone or is_known_zone(country.time_zone)


@pytest.mark.parametrize("values", [{"country": "ZZ"}, {"country": ""}, {"currency": "KSH"}, {"currency": "FRF"}])
def test_unknown_country_or_currency_is_rejected(values):
    with pytest.raises(InvalidField, match=r"must be a (country|currency) code"):
        check_region(values)


@pytest.mark.parametrize(
    ("country", "typed", "expected"),
    [
        ("KE", "0712 345 678", "254712345678"),
        ("KE", "0110-345678", "254110345678"),
        ("KE", "254712345678", "254712345678"),
        ("KE", "00254712345678", "254712345678"),
        ("KE", "\u202a+254 (0)712\u00a0345678\u202c", "254712345678"),
        ("SN", "77 123 45 67", "221771234567"),
        ("GH", "024.123.4567", "233241234567"),
        ("CI", "07 07 12 34 56", "2250707123456"),
    ],
)
def test_mobile_number_is_parsed_in_local_format(country, typed, expected):
    assert phone.normalise(typed, country) == expected


@pytest.mark.parametrize("typed", ["", "0712 345", "020 2012345", "+237670000001", "0712 345 67x", "7" * 5000])
def test_invalid_kenyan_number_is_rejected_with_kenyan_example(typed):
    with pytest.raises(PhoneWrong) as caught:
        phone.normalise(typed, "KE")
    assert caught.value.advice == "Use a format like 0712 123456."
    assert "237" not in str(caught.value)


def test_contact_numbers_are_rewritten_only_if_unusable_in_links():
    typed = {"contact_phone": "0712 345678", "contact_whatsapp": "0712 345678"}
    assert normalize_phone_numbers(typed, "KE") == {"contact_whatsapp": "+254 712 345678"}
    assert normalize_phone_numbers({"contact_phone": "(020) 2012345"}, "KE") == {"contact_phone": "+254 20 2012345"}


def test_default_prices_are_not_offered_in_other_currencies(load):
    assert len(from_config(load()).with_overrides({}).tiers) == 4
    assert not from_config(load(**KENYA)).with_overrides({}).tiers
    assert not from_config(load()).with_overrides({"currency": "KES"}).tiers


def test_prices_stored_by_earlier_release_are_offered_only_in_xaf(load):
    own_prices = '[{"tier_id": "a", "name": "A", "storage_mb": 1, "price": 100}]'
    in_kenya = from_config(load(**KENYA, CLOUDGRPC_PAYMENTS_TIERS=own_prices))
    assert [tier.price_xaf for tier in in_kenya.with_overrides({}).tiers] == [100]
    in_francs = {"tiers": [MONTH], "tiers_currency": "XAF"}
    assert not in_kenya.with_overrides(in_francs).tiers
    assert from_config(load()).with_overrides(in_francs).tiers


def test_tier_with_both_price_and_price_xaf_is_rejected(load):
    with pytest.raises(SettingsWrong, match="price"):
        load(CLOUDGRPC_PAYMENTS_TIERS='[{"tier_id": "a", "name": "A", "storage_mb": 1, "price": 1, "price_xaf": 2}]')


def test_terms_mention_campay_only_where_it_collects_payments(load):
    campay = {"CAMPAY_APP_USERNAME": "a", "CAMPAY_APP_PASSWORD": "b", "CLOUDGRPC_SITE_SERVER_COUNTRIES": "Kenya"}
    in_cameroon = load(**campay)
    in_kenya = load(**campay, **KENYA)
    assert "Campay" in terms.get_current(from_config(in_cameroon), in_cameroon).english
    assert "Campay" not in str(terms.get_current(from_config(in_kenya), in_kenya))


@pytest.mark.parametrize(
    ("language", "currency", "expected"),
    [("en", "KES", "2,500 KES"), ("fr", "XOF", "2 500 F CFA"), ("fr", "XAF", "2 500 FCFA"), ("en", None, "2,500 FCFA")],
)
def test_receipt_formats_currency_in_readers_language(language, currency, expected):
    facts = {"number": 1, "paid_at": 0, "tier_name": "A", "bytes": 1, "from_at": 0, "until_at": 0, "seller": ""}
    # Earlier releases stored receipts without a currency.
    facts |= {"currency": currency} if currency else {}
    line = notifications.PaymentReceipt(amount_xaf=2500, **facts).line(Locale(language))
    assert line.replace("\u00a0", " ").endswith(f" · {expected}")


def test_client_can_buy_only_in_currency_it_displayed():
    check_client_currency("", "XAF")
    check_client_currency("KES", "KES")
    with pytest.raises(CurrencyUnsupported, match="KES, which your app doesn't support"):
        check_client_currency("", "KES")
    with pytest.raises(CurrencyChanged):
        check_client_currency("KES", "XAF")


def test_remaining_days_in_other_currency_are_converted_by_size_not_price():
    small = PlanPurchase("a", 1000, 30, 5000, 0, currency="XAF")
    large = PlanPurchase("b", 4000, 30, 10, 10 * DAY_US, currency="USD", converts_before=10 * DAY_US)
    assert build_timeline([small, large])[-1].until_at == (10 + 30 + 20 // 4) * DAY_US


@pytest.mark.lengthy
def test_babel_and_phonenumbers_are_not_imported_for_cameroon():
    code = (
        "import sys, cloudgrpc.gateway.process.components, cloudgrpc.client.shell.payments.checkout as checkout;"
        "checkout.normalise('670000001'); print({'babel', 'phonenumbers'} & set(sys.modules))"
    )
    result = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "set()"
