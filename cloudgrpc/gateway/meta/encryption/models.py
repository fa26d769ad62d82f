"""The tables in which gateways report their master keys."""

from __future__ import annotations

from peewee import BooleanField, CompositeKey, TextField

from cloudgrpc.gateway.meta.models import Table


class GatewayKey(Table):
    """A master key that a gateway process accepts. The row only counts while the process is in `live_gateways`."""

    process_id = TextField()
    # A gateway without any keys has a single row, in which this is "".
    key_id = TextField()
    is_current = BooleanField()
    gateway_name = TextField()
    # Whether the gateway knows that a recovery code or kit file can bring the key back.
    is_saved = BooleanField(default=False)

    class Meta:
        primary_key = CompositeKey("process_id", "key_id")


class RemovedMasterKey(Table):
    """A master key that a gateway has stopped accepting.

    Otherwise, a gateway that was stopped during a rotation could start on its own and rewrap everything with a key that
    the others no longer have.
    """

    key_id = TextField(primary_key=True)
