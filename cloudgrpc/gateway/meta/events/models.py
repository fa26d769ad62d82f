"""Define the event table, which is the cluster's audit log.

An event is written in the same transaction as its change, so neither can exist without the other. Clients that follow
events then read the table in order (a transactional outbox).
"""

from __future__ import annotations

from peewee import (
    SQL,
    AutoField,
    BigIntegerField,
    TextField,
)

from cloudgrpc.gateway.meta.models import Table


class Event(Table):
    """An event in the cluster's history, recorded by the transaction that made the change. Contains no secrets."""

    event_id = AutoField()
    # The order in which clients follow events. Null until it's assigned, which happens after the commit. event_id
    # wouldn't work for this: a transaction with a lower event_id may commit later, and clients would miss its event.
    number = BigIntegerField(null=True, unique=True)
    at = BigIntegerField(index=True)
    # `kind` is one of KINDS in `core.event_kinds`, and `code` identifies the event's entry in that catalogue. The code
    # is "" if the event only has its English message.
    kind = TextField()
    code = TextField(default="")
    # The account that changed, or whose drive changed.
    account_id = TextField(default="")
    # The account that made the change, or "" if it was the owner.
    actor_id = TextField(default="")
    # The address that the actor, or else the owner, had at the time. It outlives their account, and is only for admins.
    actor_email = TextField(default="")
    node_id = TextField(default="")
    message = TextField()
    # A JSON object containing the facts for the catalogue entry.
    details = TextField(constraints=[SQL("DEFAULT '{}'")], default="{}")
    # Read by `core.files.folder_history`. "" if the event doesn't appear in any folder's history.
    change = TextField(default="")
