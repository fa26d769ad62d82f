"""Tests for the web app's French messages for server errors."""

from __future__ import annotations

import json
import re

import pytest

from cloudgrpc.core.accounts import operators, site
from cloudgrpc.core.event_kinds import AccountEvent
from cloudgrpc.core.files.link_terms import LinkTerms
from cloudgrpc.errors import CATALOGUE, InvalidField
from cloudgrpc.languages.placeholders import names_in
from support.program import ROOT

pytestmark = pytest.mark.quick

SOURCES = ROOT / "cloudgrpc" / "web" / "src"


def test_the_sentences_for_the_events_of_an_account_use_only_their_facts() -> None:
    source = (SOURCES / "lib" / "account_events.ts").read_text(encoding="utf-8")
    sentences = re.findall(r'"([\w./]+)": \w+\(\s*"(.*)"', source)
    events = AccountEvent.entries()
    assert len(sentences) == len(events)
    assert not [code for code, words in sentences if names_in(words) - set(events[code].fact_names)]


def test_the_page_knows_only_existing_error_codes() -> None:
    simpler = (SOURCES / "lib" / "errors.ts").read_text(encoding="utf-8").partition("SIMPLER")[2].partition("};")[0]
    codes = set(re.findall(r"^  (\w+): \(", simpler, re.MULTILINE))
    assert codes
    assert codes <= CATALOGUE.keys()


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
def test_a_refused_setting_of_the_site_has_a_french_rule(values: dict[str, object], setting: str) -> None:
    with pytest.raises(InvalidField) as refused:
        site.DEFAULTS.with_values(values).check()
    assert json.loads(refused.value.facts["reason_coded"]["facts"])["setting"] == setting
    assert f"{{setting:={setting}}}" in (SOURCES.parent / "static/messages-fr-console.js").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("enter", "code"),
    [
        (lambda: site.logo_type(b"GIF89a"), "bad_logo"),
        (lambda: operators.check_name("Two Words"), "bad_key_name"),
        (lambda: LinkTerms("read", "two\nlines", "", 0, 1, False, None).check(is_folder=True), "not_one_line"),
        (lambda: LinkTerms("read", "", "", 0, 0, False, None).check(is_folder=True), "not_positive"),
    ],
)
def test_a_refused_value_that_a_person_typed_has_a_code(enter, code: str) -> None:
    with pytest.raises(InvalidField) as refused:
        enter()
    assert refused.value.facts["reason_coded"]["code"] == code
