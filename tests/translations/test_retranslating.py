"""Test what a new translation must preserve: the folders that we've created, and the length of SMS messages."""

from __future__ import annotations

import json
import re
from zoneinfo import ZoneInfo

import pytest

from cloudgrpc.base import languages
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.notification_texts import build_sms
from cloudgrpc.core.accounts.notifications import NOTIFICATION_TYPES
from cloudgrpc.core.accounts.site import SiteSettings
from support.processes.program import ROOT

pytestmark = pytest.mark.quick

SIZE_BYTES = int(10.5 * 2**30)
LONGEST_DATE_US = 1_790_500_000_000_000  # 27 September 2026
FACTS = dict.fromkeys(("bytes", "used_bytes", "quota_bytes", "needed_bytes"), SIZE_BYTES)
FACTS |= dict.fromkeys(("until_at", "due_at"), LONGEST_DATE_US)


@pytest.mark.parametrize(
    ("kind", "english", "french"),
    [("PHOTO", "Saved from others", "Photos reçues"), ("DOCUMENT", "Shared copies", "Copies partagées")],
)
def test_folder_for_saved_copies_is_recognised_by_its_released_and_current_names(kind, english, french):
    source = (ROOT / "cloudgrpc/web/src/features/links/albums/copies.ts").read_text(encoding="utf-8")
    known = json.loads(re.search(rf"{kind}_FOLDER_NAMES = (.*);", source)[1])
    current = [Locale(code).tr(english) for code in languages.list_available()]
    assert {english, french, *current} <= set(known)


@pytest.mark.parametrize("language", languages.list_available())
@pytest.mark.parametrize("english", ["Saved from others", "{folder} - received files", "Scanned document"])
def test_translated_file_name_is_valid_on_every_system(language, english):
    assert not re.search(r'[/\\:*?"<>|]', Locale(language).tr(english))


@pytest.mark.parametrize("language", ["en", "fr"])
@pytest.mark.parametrize("kind", [kind for kind in NOTIFICATION_TYPES.values() if kind.is_costly])
def test_sms_takes_one_segment_without_losing_a_letter(language, kind):
    locale = Locale(language, ZoneInfo("Africa/Douala"))
    notification = kind(**FACTS)
    sms = build_sms(notification, locale, "https://drive.example.org", SiteSettings())
    # Each of these characters takes one of a segment's 160 septets.
    assert re.fullmatch(r"[ -Z_a-zàéèù]{1,160}", sms)
    whole = locale.tr(kind.subject) + notification.line(locale)
    assert sum(map(str.isalnum, sms.rpartition(" ")[0])) == sum(map(str.isalnum, whole))
