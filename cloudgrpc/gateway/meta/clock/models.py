"""Database tables in which gateways record jumps in the database's clock, and their own downtime."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    TextField,
)

from cloudgrpc.gateway.meta.models import Table


class Clock(Table):
    """A single row with the known state of the database's clock. See `core.clock.ClockState` for the columns."""

    name = TextField(primary_key=True)
    seen_at = BigIntegerField()
    ahead_us = BigIntegerField()
    lowest_at = BigIntegerField()
    highest_at = BigIntegerField()
    is_confirmed = BooleanField()
    finding = TextField()


class Downtime(Table):
    """A period when no gateway was running, or that the clock skipped."""

    ended_at = BigIntegerField(primary_key=True)
    began_at = BigIntegerField()
