"""Test that every event, warning and notification can be read in both languages, in the console and by email."""

import email
import email.policy
import json
import re
import sqlite3
import subprocess
import sys
import typing
from contextlib import closing
from pathlib import Path

import pytest

from cloudgrpc.base.catalogue import Entry
from cloudgrpc.config import Mail
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.notifications import NOTIFICATION_TYPES, from_stored
from cloudgrpc.core.event_kinds import ClusterEvent
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
from cloudgrpc.core.nodes.problems import DrainInProgress
from cloudgrpc.gateway.integrations import email_sender
from support.clients.admin_cli import admin
from support.releases.earlier_releases import ARCHIVED_STEPS, unpack_database

TESTS = Path(__file__).parents[1]
GARBLED = re.compile(r"[{}]|\[object|undefined|NaN|Invalid Date|\bNone\b")

# mypy checks that the server records each fact with its declared type.
SAMPLES_BY_TYPE = {str: "text", int: 1_700_000_000, float: 1.5, bool: True, list: ["a", "b"], dict: {"XAF": 500}}
SAMPLES_BY_FORMAT = {
    "time": "2026-03-15T10:00:00Z",
    "date": "2026-03-15",
    "access": "read",
    "allowed": "read",
    "currency": "XAF",
}


def make_sample(kind):
    """Return an entry with every fact filled in."""
    formats = dict(re.findall(r"\{(\w+):(\w+)\}", "".join([kind.words, *kind.templates()])))
    facts = {}
    for name, hint in typing.get_type_hints(kind).items():
        if name in kind.fact_names:
            declared = typing.get_args(hint)[0] if type(None) in typing.get_args(hint) else hint
            by_type = SAMPLES_BY_TYPE.get(typing.get_origin(declared) or declared, DrainInProgress())
            facts[name] = SAMPLES_BY_FORMAT.get(formats.get(name, name), by_type)
    return kind(**facts)


def render_in_console(rows):
    """Return the French console's text for each (catalogue, code, facts), or "" where it would show English."""
    deno = [Path(sys.executable).with_name("deno"), "run", "--quiet", "--no-check", "--allow-read"]
    command = [*deno, "--config", TESTS.parent / "cloudgrpc/web/deno.json", TESTS / "support/page/render_facts.ts"]
    result = subprocess.run(command, input=json.dumps(rows), capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


def find_unreadable(rows):
    texts = render_in_console(rows)
    return {code: text for (_, code, _), text in zip(rows, texts, strict=True) if not text or GARBLED.search(text)}


def to_console_rows(events):
    return [("event", code, json.dumps(json.loads(details) | {"node_id": node})) for code, details, node in events]


@pytest.mark.quick
@pytest.mark.parametrize(("catalogue", "base"), [("event", ClusterEvent), ("concern", AdminWarning)])
def test_every_event_and_warning_is_readable_in_both_languages(catalogue, base):
    samples = [make_sample(kind) for kind in base.entries().values()]
    for sample in samples:
        for locale in (Locale("en"), Locale("fr")):
            assert not GARBLED.search(f"{locale.say(sample)} {locale.advice(sample)}"), sample
    assert find_unreadable([(catalogue, sample.code, sample.serialize()["facts"]) for sample in samples]) == {}


@pytest.mark.quick
def test_events_that_the_last_release_recorded_are_readable_in_french(tmp_path):
    with closing(sqlite3.connect(unpack_database(ARCHIVED_STEPS[-1], tmp_path))) as connection:
        events = connection.execute("SELECT code, details, node_id FROM event WHERE code <> ''").fetchall()
    assert len({code for code, _, _ in events}) > 20
    assert find_unreadable(to_console_rows(events)) == {}


def test_saved_setting_is_named_in_the_french_console(cluster):
    admin(cluster, "site", "set", "--name", "École", "--yes")
    events = cluster.rows("SELECT code, details, node_id FROM event WHERE code = 'site.changed'")
    assert "name" in render_in_console(to_console_rows(events))[-1]


@pytest.mark.quick
def test_invalid_fact_makes_the_console_fall_back_to_english():
    assert render_in_console([("event", "site.changed", '{"settings": null}')]) == [""]


@pytest.mark.quick
@pytest.mark.parametrize("language", ["en", "fr"])
def test_every_notification_is_readable_and_keeps_its_subject_in_a_mail_client(language):
    locale = Locale(language)
    for code, kind in NOTIFICATION_TYPES.items():
        stored = from_stored(code, json.dumps(make_sample(kind).facts, default=Entry.serialize))
        assert not GARBLED.search(f"{stored.line(locale)} {stored.format_summary(locale)}"), stored
        for name in ("CloudGrpc", "Lycée général Leclerc de Yaoundé, équipe pédagogique"):
            subject = f"{name} : {locale.tr(kind.subject)}"
            sent = email_sender._compose_plain(
                Mail(user="a@example.org", sender_name=name), "b@example.org", subject, ""
            )
            received = email.message_from_bytes(sent.as_bytes(), policy=email.policy.default)
            assert (received["Subject"], received["From"].addresses[0].display_name) == (subject, name)
