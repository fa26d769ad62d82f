"""Give codes and facts to the sentences stored before 0.4.0, and a currency to the prices stored before 0.5.0."""

import json
from typing import Any

from peewee import Database
from playhouse.migrate import SchemaMigrator

from cloudgrpc.base.old_formats import messages

PRICE_CURRENCY = """INSERT INTO site_setting (name, value)
    SELECT 'tiers_currency', '"XAF"' FROM site_setting WHERE name = 'tiers' ON CONFLICT DO NOTHING"""
UNCODED_EVENTS = """SELECT event_id, kind, message, details FROM event
    WHERE code = '' AND event_id > ? ORDER BY event_id LIMIT 2000"""
UNCODED_FAILURES = "SELECT payment_id, reason FROM payment WHERE state = 'failed' AND reason_coded = ''"
UNCODED_REVIEWS = "SELECT payment_id, attention FROM payment WHERE attention <> '' AND attention_coded = ''"


def up(_migrator: SchemaMigrator, db: Database) -> None:
    execute(db, PRICE_CURRENCY)
    last_id = -1
    while events := execute(db, UNCODED_EVENTS, last_id).fetchall():
        for event_id, kind, message, details in events:
            convert_event(db, event_id, kind, message, json.loads(details))
        last_id = events[-1][0]
    for query, parse, statement in (
        (UNCODED_FAILURES, messages.parse_failure_reason, "UPDATE payment SET reason_coded = ? WHERE payment_id = ?"),
        (UNCODED_REVIEWS, messages.parse_review_reason, "UPDATE payment SET attention_coded = ? WHERE payment_id = ?"),
    ):
        for payment_id, text in execute(db, query).fetchall():
            if coded := parse(text):
                execute(db, statement, json.dumps(messages.serialize(coded)), payment_id)


def convert_event(db: Database, event_id: int, kind: str, message: str, details: dict[str, Any]) -> None:
    """Store an event's code and facts. An event that can't be parsed keeps only its English sentence."""
    coded = messages.parse_event(kind, message)
    # "seen" is the sentence for a member who made the change, which leaves out the owner's folders.
    seen = messages.parse_event(kind, details.get("seen", message))
    if coded is None or seen is None or (seen.code, seen.facts.keys()) != (coded.code, coded.facts.keys()):
        return
    if seen_facts := {name: value for name, value in seen.facts.items() if value != coded.facts[name]}:
        details = {"seen_facts": seen_facts} | details
    statement = "UPDATE event SET code = ?, details = ? WHERE event_id = ?"
    execute(db, statement, coded.code, json.dumps(coded.facts | details), event_id)


def execute(db: Database, statement: str, *values: object) -> Any:
    return db.execute_sql(statement.replace("?", db.param), values)  # type: ignore[no-untyped-call]
