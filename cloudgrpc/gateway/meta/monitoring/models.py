"""Database tables for alerts, task errors and the gateway overload warning."""

from __future__ import annotations

from peewee import BigIntegerField, IntegerField, TextField

from cloudgrpc.gateway.meta.models import Table


class AlertLog(Table):
    """The alerts sent to the admin on one channel, stored so that a restarted gateway doesn't repeat them."""

    channel = TextField(primary_key=True)
    # A `core.monitoring.alerts.AlertState`, encoded as JSON.
    state = TextField()


class TaskErrorLog(Table):
    """The recent errors of one maintenance task."""

    # Identifies the task, and also its gateway if each gateway runs its own.
    name = TextField(primary_key=True)
    # A `core.monitoring.task_errors.TaskErrors`, encoded as JSON.
    errors = TextField()


class OverloadWarning(Table):
    """The expiry time of the warning that a gateway is rejecting requests. The table has at most one row."""

    warning_id = IntegerField(primary_key=True)
    until_at = BigIntegerField()
