"""The database table for the job queue."""

from __future__ import annotations

from peewee import BigIntegerField, CompositeKey, ForeignKeyField, IntegerField, TextField

from cloudgrpc.gateway.meta.files.models import Version
from cloudgrpc.gateway.meta.models import Table


class Job(Table):
    """Background work that hasn't been done yet. Finished jobs are deleted. A job is in one of three states:

    - waiting: It has no lease, and its next attempt may start at `due_at`.
    - running: It has a lease, which expires at `due_at` unless it is renewed.
    - given up: It has `given_up_at` instead of `due_at`.
    """

    # One of `core.jobs.KINDS`.
    kind = TextField()
    # What the job works on, such as the ID of a version or a notification.
    subject = TextField()
    # The account used for round-robin scheduling, or "" for jobs that aren't scheduled by account.
    account_id = TextField(default="")
    # The version that the job works on, if any. Deleting the version also deletes the job.
    version = ForeignKeyField(Version, null=True, on_delete="CASCADE")
    # Among due jobs of the same kind and account, the lowest number runs first. Ties go to the oldest job.
    priority = BigIntegerField(default=0)
    # When the job was added or last restarted by `schedule`.
    created_at = BigIntegerField()
    due_at = BigIntegerField(null=True)
    lease_id = TextField(null=True)
    failed_attempts = IntegerField(default=0)
    # The number of failed attempts that the job itself may have caused.
    faults = IntegerField(default=0)
    # The error code of the last failed attempt. A job that was given up without a reason raises no warning.
    reason = TextField(default="")
    given_up_at = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("kind", "subject")
        # The migrations add partial indexes for running jobs and for jobs that have failed many times.
        indexes = (
            (("kind", "due_at"), False),
            (("kind", "account_id", "priority", "created_at"), False),
        )
