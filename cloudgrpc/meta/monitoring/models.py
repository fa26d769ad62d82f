"""Define the tables of alerts, and of the warning that a gateway is overloaded."""

from __future__ import annotations

from peewee import BigIntegerField, IntegerField, TextField

from cloudgrpc.meta.models import Table


class AlertLog(Table):
    """The alerts that one channel has sent to the operator, so that a restarted gateway does not repeat them."""

    channel = TextField(primary_key=True)
    # The state is a `core.monitoring.alerts.AlertState`, as JSON.
    state = TextField()


class OverloadWarning(Table):
    """The time until which the operator is warned that a gateway refuses calls. There is at most one row."""

    warning_id = IntegerField(primary_key=True)
    until_at = BigIntegerField()
