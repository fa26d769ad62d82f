"""Store the SMS forwarder's settings (a single row in the site settings) and its latest deliveries.

An admin's change is recorded as a revocation, so that a restore can't bring back a revoked key, a removed sender or
layout, or a higher cap.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.payments.incoming.forwarder import ForwardedSmsOutcome, ForwarderRules, ForwarderSettings
from cloudgrpc.core.payments.incoming.transactions import TransactionHoldReason, TransactionSource
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.accounts.models import SiteSetting
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.payments.incoming import transactions
from cloudgrpc.gateway.meta.payments.models import IncomingTransaction, LastDelivery, Wallet

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo
    from cloudgrpc.core.payments.incoming.forwarder import LearnedLayout

# The row's name, also used as the subject of its revocations.
SETTING = "forwarder"

# Built at import time, because msgspec can crash if two threads first use a type concurrently.
_DECODER = msgspec.json.Decoder(ForwarderSettings)


def load() -> ForwarderSettings:
    row = SiteSetting.get_or_none(SiteSetting.name == SETTING)
    return _DECODER.decode(row.value) if row else ForwarderSettings()


def configure(rules: ForwarderRules, new_key_digest: str, peer: PeerInfo, operator: str) -> None:
    """Replace the rules, and also the key if `new_key_digest` isn't empty. A new key clears the learned layouts."""
    overcommit.lock_quotas()
    _store(ForwarderSettings(rules, new_key_digest) if new_key_digest else msgspec.structs.replace(load(), rules=rules))
    revocations.record(RevocationKind.FORWARDER, SETTING)
    event = kinds.ForwarderChanged(
        senders=", ".join(rules.senders), has_new_key=bool(new_key_digest), confirms=rules.confirms
    )
    events.record(event, peer=peer, operator=operator)


def set_layouts(layouts: tuple[LearnedLayout, ...]) -> None:
    """Replace the learned layouts. The caller must hold the quota lock."""
    _store(msgspec.structs.replace(load(), layouts=layouts))


def revoke_layout(layout_id: str) -> None:
    set_layouts(tuple(layout for layout in load().layouts if layout.layout_id != layout_id))
    revocations.record(RevocationKind.FORWARDER, SETTING)


def disconnect(peer: PeerInfo, operator: str) -> None:
    """Revoke the key and turn off automatic confirmation."""
    overcommit.lock_quotas()
    _store(ForwarderSettings(msgspec.structs.replace(load().rules, confirms=False)))
    revocations.record(RevocationKind.FORWARDER, SETTING)
    events.record(kinds.ForwarderDisconnected(), peer=peer, operator=operator)


def replay(value: str) -> bool:
    """Apply a value written after the restored backup was made, and return whether that revoked a key."""
    restored_digest = load().key_digest
    replayed = _DECODER.decode(value)
    _store(replayed)
    return restored_digest not in {"", replayed.key_digest}


def _store(forwarder: ForwarderSettings) -> None:
    if forwarder.key_digest != load().key_digest:
        _distrust_deliveries()
    SiteSetting.delete().where(SiteSetting.name == SETTING).execute()
    SiteSetting.create(name=SETTING, value=msgspec.json.encode(forwarder).decode())


def _distrust_deliveries() -> None:
    """Hold a revoked key's deliveries for admin review, because the phone may have been stolen."""
    Wallet.delete().execute()
    LastDelivery.delete().execute()
    is_forwarded = (IncomingTransaction.sender != "") & (IncomingTransaction.source == TransactionSource.SMS)
    for transaction in transactions.select(is_forwarded & (IncomingTransaction.payment_id == "")):
        held = transaction.with_holds(TransactionHoldReason.BALANCE)
        # During a replay, the current time would make this row win over the newer one that is about to be merged.
        change = IncomingTransaction.update(
            hold=held.hold, other_holds=held.other_holds, changed_at=held.changed_at + 1
        )
        change.where(IncomingTransaction.transaction_key == held.transaction_key).execute()


def record_delivery(outcome: ForwardedSmsOutcome, sender: str) -> None:
    LastDelivery.delete().where(LastDelivery.outcome == outcome).execute()
    LastDelivery.create(
        outcome=outcome, delivered_at=now(), sender="" if outcome == ForwardedSmsOutcome.OTHER else sender
    )


def get_last_deliveries() -> list[LastDelivery]:
    return list(LastDelivery.select().order_by(LastDelivery.delivered_at.desc()))
