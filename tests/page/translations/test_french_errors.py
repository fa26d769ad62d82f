"""Tests for the web app's French messages for server errors."""

from __future__ import annotations

import json
import re

import pytest

from cloudgrpc.base.languages.placeholders import find_names
from cloudgrpc.core.accounts import admin_roles, site
from cloudgrpc.core.event_kinds import AccountEvent
from cloudgrpc.core.field_errors import FieldError
from cloudgrpc.core.files.link_policy import LinkOptions
from cloudgrpc.errors import CATALOGUE, InvalidField
from support.processes.program import ROOT

pytestmark = pytest.mark.quick

SOURCES = ROOT / "cloudgrpc" / "web" / "src"


def test_account_event_messages_use_only_their_events_placeholders() -> None:
    source = (SOURCES / "lib" / "account_events.ts").read_text(encoding="utf-8")
    sentences = re.findall(r'"([\w./]+)": \w+\(\s*"(.*)"', source)
    events = AccountEvent.entries()
    assert len(sentences) == len(events)
    assert not [code for code, message in sentences if find_names(message) - set(events[code].fact_names)]


def test_error_wordings_use_only_their_errors_facts() -> None:
    for error in [*CATALOGUE.values(), *FieldError.entries().values()]:
        assert find_names(error.customer_words + "".join(error.console_words)) <= set(error.fact_names), error


@pytest.mark.parametrize(
    ("values", "setting"),
    [
        ({"domains": ["no dots"]}, "domains"),
        ({"join": "domain"}, "domains"),
        ({"name": "x" * 41}, "name"),
        ({"text": "x" * 1001}, "text"),
        ({"seller_tax_id": "x" * 201}, "seller_tax_id"),
        ({"terms_url": "x"}, "terms_url"),
        ({"contact_email": "x"}, "contact_email"),
        ({"contact_phone": "x"}, "contact_phone"),
        ({"contact_whatsapp": "670"}, "contact_whatsapp"),
        ({"tiers": [{"tier_id": "a", "name": "A", "storage_mb": 1, "price_xaf": 1}] * 2}, "tiers"),
        ({"tiers": [{"tier_id": "a", "name": "A", "storage_mb": 1, "price_xaf": 0}]}, "price_xaf"),
    ],
)
def test_rejected_site_setting_has_french_message(values: dict[str, object], setting: str) -> None:
    with pytest.raises(InvalidField) as refused:
        site.DEFAULTS.with_values(values).check()
    assert json.loads(refused.value.facts["reason_coded"]["facts"])["setting"] == setting
    assert f"{{setting:={setting}}}" in (SOURCES.parent / "static/messages-fr-console.js").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("enter", "code"),
    [
        (lambda: site.detect_logo_type(b"GIF89a"), "bad_logo"),
        (lambda: admin_roles.check_name("Two Words"), "bad_key_name"),
        (lambda: LinkOptions("read", "two\nlines", "", 0, 1, False, None).check(is_folder=True), "not_one_line"),
        (lambda: LinkOptions("read", "", "", 0, 0, False, None).check(is_folder=True), "not_positive"),
    ],
)
def test_rejected_user_input_has_error_code(enter, code: str) -> None:
    with pytest.raises(InvalidField) as refused:
        enter()
    assert refused.value.facts["reason_coded"]["code"] == code
