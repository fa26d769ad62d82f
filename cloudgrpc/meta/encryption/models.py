"""The table in which gateways report their master keys."""

from __future__ import annotations

from peewee import BooleanField, CompositeKey, TextField

from cloudgrpc.meta.models import Table


class GatewayKey(Table):
    """A master key that a gateway process accepts. The row only counts while the process is in `live_gateways`.

    Rows with the process ID `key_reports.REMOVED` list the keys that a gateway has stopped accepting.
    """

    process_id = TextField()
    # A gateway without any keys has a single row, in which this is "".
    key_id = TextField()
    is_current = BooleanField()
    gateway_name = TextField()

    class Meta:
        primary_key = CompositeKey("process_id", "key_id")
