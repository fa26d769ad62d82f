"""Define the tables of alerts, and of the warning that a gateway is overloaded."""

from __future__ import annotations

from peewee import BigIntegerField, IntegerField, TextField

from cloudgrpc.meta.models import Table


class AlertLog(Table):
    """What the operator was told by one channel."""

    channel = TextField(primary_key=True)
    state = TextField()  # core.monitoring.alerts.AlertState as JSON


class OverloadWarning(Table):
    """The time until which the operator is warned that a gateway refuses calls. There is at most one row."""

    warning_id = IntegerField(primary_key=True)
    until_at = BigIntegerField()
