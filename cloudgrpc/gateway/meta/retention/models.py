"""Database tables for changes to the retention settings. The values in effect are columns of `Cluster`."""

from __future__ import annotations

from peewee import BigIntegerField, CompositeKey, TextField

from cloudgrpc.gateway.meta.models import Table


class RetentionReduction(Table):
    """A lower value that is waiting to apply."""

    setting = TextField(primary_key=True)
    value = BigIntegerField()
    noticed_at = BigIntegerField()


class GatewayRetention(Table):
    """The value that a gateway process is configured with. It only counts while the process is serving."""

    process_id = TextField()
    setting = TextField()
    value = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("process_id", "setting")
