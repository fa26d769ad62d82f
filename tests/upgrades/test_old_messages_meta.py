"""Tests that the sentences and prices of early releases get their codes and currency in an upgrade."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from cloudgrpc.base.old_formats import message_templates
from cloudgrpc.config import Config, Site
from cloudgrpc.core import event_kinds
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.payments import reasons
from cloudgrpc.gateway.api.grpc.services.payment_serializers import serialize_admin_record
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import site
from cloudgrpc.gateway.meta.events import history
from cloudgrpc.gateway.meta.payments.models import Payment
from support.metadata.meta_database import opened

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]

OLD_ROWS = [
    """INSERT INTO event (at, kind, message, account_id, actor_id, details) VALUES
        (1, 'folder.made', 'folder /Private/Team/Plans was created', 'owner', 'member',
            '{"by": "member@example.org", "seen": "folder /Team/Plans was created"}'),
        (2, 'folder.made', 'folder /Private/Team/Notes was created', 'owner', 'member',
            '{"by": "member@example.org", "seen": "an unknown sentence"}')""",
    """INSERT INTO payment (payment_id, account_id, email, tier_id, tier_name, storage_bytes, price_xaf, amount_xaf,
        mode, provider, phone, state, created_at, reason, attention) VALUES
        ('poor', '', '', 'a', '', 1, 1, 1, 'demo', '', '', 'failed', 1, 'Insufficient balance', ''),
        ('silent', '', '', 'b', '', 1, 1, 1, 'demo', '', '', 'failed', 1,
            'Campay reports that it was not confirmed', ''),
        ('odd', '', '', 'c', '', 1, 1, 1, 'demo', '', '', 'processing', 1, '',
            'Campay''s record does not match: it has another reference')""",
    """INSERT INTO site_setting
        VALUES ('tiers', '[{"tier_id": "a", "name": "A", "storage_mb": 1, "price_xaf": 500}]')""",
]


@pytest.fixture
def upgraded(settings, tmp_path):
    with opened(settings, tmp_path) as meta:
        meta.run(schema.migrate, "0017_office_and_scale")
        for statement in OLD_ROWS:
            meta.sql(statement)
        meta.run(schema.migrate)
        yield meta


def read_history(meta, account_id):
    principal = SimpleNamespace(account_id=account_id, email=f"{account_id}@example.org")
    events, _ = meta.read(history.list_events, principal, 100, 10)
    return [(event.code, event.details.get("path")) for event in events]


@pytest.mark.lengthy
def test_old_events_get_codes_without_showing_members_the_owners_folders(upgraded):
    assert read_history(upgraded, "owner") == [("", None), ("folder.made", "/Private/Team/Plans")]
    assert read_history(upgraded, "member") == [("", None), ("folder.made", "/Team/Plans")]


@pytest.mark.lengthy
def test_old_payment_reasons_get_codes(upgraded):
    records = upgraded.read(lambda: {row.payment_id: serialize_admin_record(row) for row in Payment.select()})
    assert (records["poor"].failure.code, records["silent"].failure.code) == ("no_money", "unconfirmed")
    mismatch = reasons.CampayRecordMismatch(difference=reasons.PaymentReviewReason.entries()["other_reference"]())
    coded = records["odd"].attention_coded
    assert (coded.code, json.loads(coded.facts)) == ("mismatch", json.loads(mismatch.serialize()["facts"]))


@pytest.mark.lengthy
def test_old_prices_stay_in_francs(upgraded):
    overrides = upgraded.read(site.get_overrides)
    assert [tier.price_xaf for tier in from_config(Config()).with_overrides(overrides).tiers] == [500]
    assert from_config(Config(site=Site(country="KE", currency="KES"))).with_overrides(overrides).tiers == ()


def test_every_old_template_has_a_current_code():
    assert message_templates.EVENTS.keys() <= event_kinds.ClusterEvent.entries().keys()
    failures = message_templates.FAILURES.keys() | message_templates.CAMPAY_FAILURES.keys()
    assert failures <= reasons.PaymentFailureReason.entries().keys()
    assert message_templates.REVIEW_REASONS.keys() <= reasons.PaymentReviewReason.entries().keys()
