"""Store the SMS forwarder's settings (a single row in the site settings) and its latest deliveries.

Every change is recorded as a revocation, so that a restore can't bring back a revoked key, a removed sender or a higher
cap. The revocation uses the access key kind, because release 0.5.0 rejects a journal that contains an unknown kind.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.database.revocations import Kind
from cloudgrpc.core.payments.incoming.forwarder import Forwarder, Outcome, Rules
from cloudgrpc.core.payments.incoming.transactions import Hold, Source
from cloudgrpc.meta.accounts import overcommit
from cloudgrpc.meta.accounts.models import SiteSetting
from cloudgrpc.meta.database import revocations
from cloudgrpc.meta.db import now
from cloudgrpc.meta.events import events
from cloudgrpc.meta.payments.models import IncomingTransaction, LastDelivery, Wallet

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import Visitor

# The row's name, also used as the subject of its revocations.
SETTING = "forwarder"

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(Forwarder)


def stored() -> Forwarder:
    row = SiteSetting.get_or_none(SiteSetting.name == SETTING)
    return _DECODER.decode(row.value) if row else Forwarder()


def configure(rules: Rules, new_key_digest: str, visitor: Visitor, operator: str) -> None:
    """Replace the rules, and also the key if `new_key_digest` isn't empty."""
    overcommit.lock_quotas()
    _store(Forwarder(rules, new_key_digest or stored().key_digest))
    revocations.note(Kind.ACCESS_KEY, SETTING)
    event = kinds.ForwarderChanged(
        senders=", ".join(rules.senders), has_new_key=bool(new_key_digest), confirms=rules.confirms
    )
    events.record(event, visitor=visitor, operator=operator)


def disconnect(visitor: Visitor, operator: str) -> None:
    """Revoke the key and turn off automatic confirmation."""
    overcommit.lock_quotas()
    _store(Forwarder(msgspec.structs.replace(stored().rules, confirms=False)))
    revocations.note(Kind.ACCESS_KEY, SETTING)
    events.record(kinds.ForwarderDisconnected(), visitor=visitor, operator=operator)


def replay(value: str) -> bool:
    """Apply a value written after the restored backup was made, and return whether that revoked a key."""
    restored_digest = stored().key_digest
    later = _DECODER.decode(value)
    _store(later)
    return restored_digest not in {"", later.key_digest}


def _store(forwarder: Forwarder) -> None:
    if forwarder.key_digest != stored().key_digest:
        _distrust_deliveries()
    SiteSetting.delete().where(SiteSetting.name == SETTING).execute()
    SiteSetting.create(name=SETTING, value=msgspec.json.encode(forwarder).decode())


def _distrust_deliveries() -> None:
    """Hold a revoked key's deliveries for admin review, because the phone may have been stolen."""
    Wallet.delete().execute()
    LastDelivery.delete().execute()
    IncomingTransaction.update(hold=Hold.BALANCE, changed_at=IncomingTransaction.changed_at + 1).where(
        IncomingTransaction.payment_id == "", IncomingTransaction.sender != "", IncomingTransaction.source == Source.SMS
    ).execute()


def note_delivery(outcome: Outcome, sender: str) -> None:
    LastDelivery.delete().where(LastDelivery.outcome == outcome).execute()
    LastDelivery.create(outcome=outcome, delivered_at=now(), sender="" if outcome == Outcome.OTHER else sender)


def last_deliveries() -> list[LastDelivery]:
    return list(LastDelivery.select().order_by(LastDelivery.delivered_at.desc()))
