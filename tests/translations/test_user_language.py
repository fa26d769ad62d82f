"""Test that users get errors, alerts, emails and terms in their own language."""

from __future__ import annotations

import pytest

from cloudgrpc.config import Config, Mail
from cloudgrpc.core.accounts import sms_text, terms
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.monitoring import admin_warnings, alerts
from cloudgrpc.core.nodes import problems
from cloudgrpc.core.units import SizeFact
from cloudgrpc.errors import QuotaExceeded
from cloudgrpc.gateway.integrations import email_sender

pytestmark = pytest.mark.quick

FRENCH = Locale("fr")


def test_error_localises_sizes_and_leaves_file_name_unchanged():
    size = SizeFact(size_bytes=3 << 19)
    message = FRENCH.say(QuotaExceeded(name="[{left}]", needed=size, left=size, quota=size, contact="Ndi"))
    assert message.startswith("Espace insuffisant pour « [{left}] » : il faut 1,5\u00a0Mo")
    assert message.endswith("Contact\u00a0: Ndi.")


def test_stored_alert_is_translated_with_its_nested_problem():
    warning = admin_warnings.NodeUnhealthy(node_id="box", problem=problems.OfflineProblem(age_s=3 * 86_400))
    message, _ = alerts.get_due_message(alerts.observe(alerts.AlertState(), [warning], now=1), now=10, delay_us=1)
    french = alerts.AlertChanges.from_json(message.content.to_json()).message(FRENCH)
    assert french.subject.startswith("Le nœud box fonctionne mal")
    assert french.subject.split()[-2:] == ["3", "jours)"]


@pytest.mark.parametrize(("country", "has_french"), [("CM", True), ("SN", True), ("GB", False)])
def test_email_uses_english_and_country_language_if_user_language_is_unknown(country, has_french):
    composed = email_sender.compose(Mail(user="drive@example.org"), "her@example.org", "123456", country=country)
    text = composed.get_body(["plain"]).get_content()
    assert "Your sign-in code" in text
    assert ("Votre code" in text) == has_french


def test_sms_rejects_characters_outside_its_alphabet():
    assert sms_text.can_encode("Votre espace expire bientôt")
    assert not sms_text.can_encode("Сховище майже повне")


def test_terms_template_is_not_changed_by_accident():
    """Follow the instructions in `old_formats.terms` before you update this digest."""
    site = SiteSettings(contact_email="a@b.cm", server_countries="X")
    assert terms.get_current(site, Config()).version == "32fb153afbea"
