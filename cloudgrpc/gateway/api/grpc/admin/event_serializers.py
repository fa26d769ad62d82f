"""Convert events to AdminService messages."""

from __future__ import annotations

import json
from datetime import timedelta
from typing import TYPE_CHECKING

from cloudgrpc.core.units import EPOCH
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.events.event_lists import EventRecord


def serialize_event(record: EventRecord) -> pb.SystemEvent:
    facts = json.dumps(json.loads(record.details) | {"node_id": record.node_id})
    return pb.SystemEvent(
        event_id=record.number,
        event_type=record.kind,
        timestamp=_format_timestamp(record.at),
        message=record.message,
        user_id=record.account_id,
        node_id=record.node_id,
        by=record.by,
        details=record.details,
        coded=pb.Coded(code=record.code, facts=facts) if record.code else None,
    )


def _format_timestamp(micros: int) -> str:
    """Format a timestamp with microseconds, because several events can happen in the same millisecond."""
    timestamp = EPOCH + timedelta(microseconds=micros)
    return timestamp.isoformat(timespec="microseconds").replace("+00:00", "Z")
