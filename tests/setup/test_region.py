"""Test the questions that `setup` asks about the country, currency and time zone."""

from __future__ import annotations

import pytest

from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import region
from cloudgrpc.setup.settings_file import SettingsFile

pytestmark = pytest.mark.quick

OWN_PRICES = '[payments]\ntiers = [{ tier_id = "a", name = "A", storage_mb = 1, price = 500 }]\n'


def changes(text, **answers):
    settings = SettingsFile(text)
    region.ask(lambda flag, _question, default: answers.get(flag, default), settings)
    return sorted(settings.changes())


def test_a_new_country_proposes_its_currency_and_time_zone():
    expected = ['[site] country = "KE"', '[site] currency = "KES"', '[site] time_zone = "Africa/Nairobi"']
    assert changes("", country="Kenya") == expected


@pytest.mark.parametrize("text", ["", OWN_PRICES, '[site]\ncountry = "KE"\ncurrency = "USD"\n'])
def test_a_later_run_keeps_what_was_chosen(text):
    assert changes(text) == []


@pytest.mark.parametrize("answers", [{"country": "Atlantis"}, {"currency": "KSH"}, {"time_zone": "Africa"}])
def test_a_wrong_answer_is_refused(answers):
    with pytest.raises(SetupFailed, match="must be"):
        changes("", **answers)


def test_earlier_prices_are_not_carried_into_another_currency():
    with pytest.raises(SetupFailed, match="requires new prices"):
        changes(OWN_PRICES, country="KE")
