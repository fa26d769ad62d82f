"""Test the questions that `setup` asks about the country, currency and time zone."""

from __future__ import annotations

import pytest

from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import region
from cloudgrpc.host.setup.settings_file import SettingsFile

pytestmark = pytest.mark.quick

CUSTOM_PRICES = '[payments]\ntiers = [{ tier_id = "a", name = "A", storage_mb = 1, price = 500 }]\n'


def get_changes(text, **answers):
    settings = SettingsFile(text)
    region.ask(lambda flag, _question, default: answers.get(flag, default), settings)
    return sorted(settings.changes())


def test_new_country_suggests_its_currency_and_time_zone():
    expected = ['[site] country = "KE"', '[site] currency = "KES"', '[site] time_zone = "Africa/Nairobi"']
    assert get_changes("", country="Kenya") == expected


@pytest.mark.parametrize("text", ["", CUSTOM_PRICES, '[site]\ncountry = "KE"\ncurrency = "USD"\n'])
def test_rerun_keeps_existing_region_settings(text):
    assert get_changes(text) == []


@pytest.mark.parametrize("answers", [{"country": "Atlantis"}, {"currency": "KSH"}, {"time_zone": "Africa"}])
def test_invalid_region_answer_is_rejected(answers):
    with pytest.raises(SetupFailed, match="must be"):
        get_changes("", **answers)


def test_currency_change_requires_new_prices():
    with pytest.raises(SetupFailed, match="requires new prices"):
        get_changes(CUSTOM_PRICES, country="KE")
