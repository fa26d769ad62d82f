"""Decide which failing maintenance tasks the admin is warned about, and what they may be told about the errors."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec import Struct

from cloudgrpc import errors
from cloudgrpc.core.clock import DAY_US, MINUTE_US
from cloudgrpc.core.monitoring import admin_warnings as warnings

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning

    Causes = tuple[type[AdminWarning], ...]

# A task gets a warning once it has failed this many times in a row, over at least this long.
WARNING_FAILURES = 3
WARNING_DURATION_US = 2 * MINUTE_US

# A gateway confirms each of its failing tasks every minute or two. After this long, it's assumed to have been removed.
UNCONFIRMED_US = 30 * MINUTE_US

# How long a task's errors stay in the status after it has recovered.
RETENTION_US = DAY_US

MAX_MESSAGE_CHARS = 200

_NODE_CAUSES: Causes = (
    warnings.NodeOfflineWarning,
    warnings.NodeUnreachableWarning,
    warnings.NodeCutOff,
    warnings.NodeDiskFailed,
    warnings.NodeStopped,
    warnings.NodeRejectingChunks,
    warnings.NodeDistrustedWarning,
    warnings.NodeUnhealthy,
    warnings.WriteQuorumLost,
)

# Errors, and the warnings that explain them. Both include their subclasses.
_CAUSES: dict[tuple[type[errors.CloudError], ...], Causes] = {
    (errors.NodeUnavailable, errors.DiskFailed, errors.NodesTooFew, errors.QuorumMissed): _NODE_CAUSES,
    (errors.CopiesUnreachable,): (*_NODE_CAUSES, warnings.FilesUnreadable),
    (errors.DataLost, errors.ChunkMissing, errors.ChunkCorrupt): (warnings.DataLostWarning,),
    (errors.PoolFull,): (warnings.PoolFullWarning, warnings.WriteQuorumLost),
    (errors.DatabaseUnavailable,): (warnings.ServerDiskFull, warnings.DatabaseCorrupt, warnings.DatabaseRejectsWrites),
    (errors.DriveRestored,): (warnings.ReadOnlyAfterRestore, warnings.DatabaseBehind, warnings.DatabaseEmpty),
    (errors.KeyDamaged,): (warnings.KeysDamaged,),
    (errors.MailFailed, errors.MailBusy): (warnings.EmailFailing, warnings.EmailDelayed),
    (errors.CampayDown,): (warnings.CampayFailing,),
}

# Tasks that report their own failures, whatever the error.
_OWN_WARNINGS: dict[str, Causes] = {"backups": (warnings.BackupFailedWarning,), "sms": (warnings.SmsDelayed,)}


class TaskError(Struct, frozen=True):
    """Why a run failed. `message` is safe to send in an alert."""

    code: str
    message: str

    @classmethod
    def from_exception(cls, error: Exception) -> TaskError:
        """Describe an error without the parts that could contain a secret, a filename or an email address.

        Alerts pass through other people's servers, so those details are only in the gateway's log.
        """
        if not isinstance(error, errors.CloudError):
            name = type(error).__name__
            return cls(name, name)
        if isinstance(error, errors.DatabaseUnavailable):
            # PostgreSQL quotes the statement and its rows after the first line.
            return cls(error.code, str(error).partition("\n")[0][:MAX_MESSAGE_CHARS])
        is_fixed_text = not (error.fact_names or error.is_told)
        return cls(error.code, str(error) if is_fixed_text else error.code)


class TaskErrors(Struct, frozen=True):
    """A task's recent errors. `gateway` is where the last one happened."""

    task: str
    gateway: str
    last_error: TaskError
    error_count: int
    # The failures since the last successful run, so 0 once the task has recovered.
    consecutive_errors: int
    # The time of the first of the latest consecutive failures.
    failing_since: int
    last_error_at: int
    # When a gateway last confirmed this record.
    confirmed_at: int

    @property
    def keeps_failing(self) -> bool:
        duration_us = self.last_error_at - self.failing_since
        return self.consecutive_errors >= WARNING_FAILURES and duration_us >= WARNING_DURATION_US

    def is_outdated(self, now: int) -> bool:
        # A record from the future was written while the clock was wrong.
        return abs(now - self.confirmed_at) > RETENTION_US

    def is_abandoned(self, now: int) -> bool:
        """Return whether the task was failing on a gateway that has since stopped, or no longer runs it."""
        return self.consecutive_errors > 0 and abs(now - self.confirmed_at) > UNCONFIRMED_US


def list_warnings(records: Iterable[TaskErrors], others: Sequence[AdminWarning]) -> list[AdminWarning]:
    """Return one warning for each task that keeps failing, unless one of the `others` already explains why."""
    unexplained = {
        record.task: record for record in records if record.keeps_failing and not _is_explained(record, others)
    }
    return [
        warnings.TaskFailing(task=record.task, gateway=record.gateway, error=record.last_error.message.rstrip("."))
        for record in unexplained.values()
    ]


def _is_explained(record: TaskErrors, others: Sequence[AdminWarning]) -> bool:
    causes = _OWN_WARNINGS.get(record.task, ())
    error_class = errors.CATALOGUE.get(record.last_error.code, errors.CloudError)
    for error_classes, warning_classes in _CAUSES.items():
        if issubclass(error_class, error_classes):
            causes += warning_classes
    return any(isinstance(warning, causes) for warning in others)
