"""Define the tables of the backups on the nodes, and of alerts. `models` explains the conventions."""

from __future__ import annotations

from peewee import BigIntegerField, BooleanField, IntegerField, TextField

from cloudgrpc.meta.models import Table


class NodeBackup(Table):
    """A backup of the metadata on the nodes, or an attempt at one."""

    name = TextField(primary_key=True)  # as in core.database.node_backups
    began_at = BigIntegerField()
    number = IntegerField(null=True)  # counts the finished ones from 0; null for an attempt
    hold_id = TextField(default="")  # its row in Backup; only the newest one keeps that
    node_ids = TextField(default="")  # the nodes that hold all of it, with commas between
    is_elsewhere = BooleanField(default=False)  # one of them is not the gateway's machine
    failure = TextField(default="")  # why it was not finished, or why it cannot be restored

    class Meta:
        table_name = "node_backup"


class AlertLog(Table):
    """What the operator was told by one channel."""

    channel = TextField(primary_key=True)
    state = TextField()  # core.monitoring.alerts.AlertState as JSON

    class Meta:
        table_name = "alert_log"
