"""Define the table of events, which is the cluster's audit log.

An event is written in the same transaction as its change, so that neither exists without the other. Followers then read
the table in order (a transactional outbox).
"""

from __future__ import annotations

from peewee import (
    SQL,
    AutoField,
    BigIntegerField,
    TextField,
)

from cloudgrpc.meta.models import Table


class Event(Table):
    """An event in the history of the cluster, recorded by the transaction that made the change. It has no secrets."""

    event_id = AutoField()
    # Clients that follow events read them in the order of this number, which each event gets after its commit. event_id
    # is not suitable: a transaction with a smaller event_id may commit later, and clients would miss its event. The
    # number is null until it is assigned.
    number = BigIntegerField(null=True, unique=True)
    at = BigIntegerField(index=True)
    # The kind is one of KINDS in `core.event_kinds`, and the code names the event's entry in that catalogue. Events
    # from before 0.4.0 have the code "".
    kind = TextField()
    code = TextField(default="")
    # This is the account that changed, or whose drive changed.
    account_id = TextField(default="")
    # This is the account that made the change, or "" if the owner made it.
    actor_id = TextField(default="")
    node_id = TextField(default="")
    message = TextField()
    # The details are a JSON object with the entry's facts.
    details = TextField(constraints=[SQL("DEFAULT '{}'")], default="{}")
    # `core.files.folder_history` reads this column. It is "" for an event that appears in no folder's history.
    change = TextField(default="")
