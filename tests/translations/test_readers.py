"""Test that users get errors, alerts, emails and terms in their own language."""

from __future__ import annotations

import pytest

from cloudgrpc.config import Config, Mail
from cloudgrpc.core.accounts import sms_text, terms
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.monitoring import alerts, concerns
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.units import Size
from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.integrations import mail

pytestmark = pytest.mark.quick

FRENCH = Locale("fr")


def test_the_sizes_in_an_error_are_translated_and_a_name_stays_text():
    size = Size(size_bytes=3 << 19)
    said = FRENCH.say(QuotaExceeded(name="[{left}]", needed=size, left=size, quota=size, contact="Ndi"))
    assert said.startswith("[{left}] demande 1,5\u00a0Mo")
    assert said.endswith("Contact\u00a0: Ndi.")


def test_a_stored_alert_is_translated_with_its_nested_problem():
    unwell = concerns.NodeUnwell(node_id="box", problem=problems.Offline(age_s=3 * 86_400))
    message, _ = alerts.due(alerts.observe(alerts.AlertState(), [unwell], now=1), now=10, delay_us=1)
    french = alerts.Changes.from_json(message.content.to_json()).message(FRENCH)
    assert french.subject.startswith("box fonctionne mal")
    assert french.subject.split()[-2:] == ["3", "jours"]


@pytest.mark.parametrize(("country", "has_french"), [("CM", True), ("SN", True), ("GB", False)])
def test_a_reader_of_unknown_language_gets_english_and_the_countrys_language(country, has_french):
    composed = mail.compose(Mail(user="drive@example.org"), "her@example.org", "123456", country=country)
    text = composed.get_body(["plain"]).get_content()
    assert "Your sign-in code" in text
    assert ("Votre code" in text) == has_french


def test_an_sms_cannot_be_written_in_a_script_that_its_alphabet_lacks():
    assert sms_text.is_writable("Votre espace expire bientôt")
    assert not sms_text.is_writable("Сховище майже повне")


def test_terms_template_is_not_changed_by_accident():
    """Follow the instructions in `earlier_terms` before you update this digest."""
    site = SiteSettings(contact_email="a@b.cm", server_countries="X")
    assert terms.of(site, Config()).version == "b07676d89727"
