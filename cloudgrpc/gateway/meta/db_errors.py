"""Convert the database drivers' errors to our own, and recognise the ones that report corruption or a denial."""

from __future__ import annotations

import logging
import sqlite3

import peewee
import psycopg2
from psycopg2 import errorcodes

from cloudgrpc.errors import CloudError, DatabaseDamaged, DatabaseUnavailable
from cloudgrpc.gateway.meta.postgres_session import STANDBY_MESSAGE
from cloudgrpc.gateway.meta.postgres_slots import FULL_MESSAGE

log = logging.getLogger(__name__)

# An error that Python's sqlite3 module can raise after a bit flip in a text value. It has no error code.
_NOT_UTF_8 = "Could not decode to UTF-8"

# The classes of SQLSTATE codes for a failed connection, a rejected login and an unknown database.
_CONNECTION_CLASSES = ("08", "28", "3D")


def translate_error(error: Exception) -> Exception:
    """Convert an error that means the database isn't working to DatabaseUnavailable. Return others as is."""
    is_operational = isinstance(
        error, peewee.OperationalError | peewee.InterfaceError | sqlite3.OperationalError | psycopg2.OperationalError
    )
    is_damage = reports_damage(error)
    # The other DatabaseError subclasses indicate bugs in our own code.
    if is_operational or is_damage or type(error) is peewee.DatabaseError:
        reason = _find_root_cause_message(error)
        log.warning("database: %s", reason)
        unavailable = (DatabaseDamaged if is_damage else DatabaseUnavailable)(reason=reason)
        unavailable.__cause__ = error
        return unavailable
    return error


def hide_connection_details(error: CloudError) -> CloudError:
    """Return an error that's safe to send to any client.

    PostgreSQL's connection errors name its address, the user and the database. `translate_error` has logged them.
    """
    cause = _find_root_cause(error.__cause__) if type(error) is DatabaseUnavailable and error.__cause__ else None
    if not isinstance(cause, psycopg2.Error) or str(cause) in {FULL_MESSAGE, STANDBY_MESSAGE}:
        return error
    if cause.pgcode and not cause.pgcode.startswith(_CONNECTION_CLASSES):
        return error
    return DatabaseUnavailable(reason="the gateway can't connect to it")


def reports_damage(error: BaseException) -> bool:
    """Return whether this driver or peewee error, or any error that led to it, reports data corruption."""
    if not isinstance(error, peewee.PeeweeException | sqlite3.Error | psycopg2.Error):
        return False
    if getattr(error, "pgcode", None) in {errorcodes.DATA_CORRUPTED, errorcodes.INDEX_CORRUPTED}:
        return True
    # Python raises this exact class, rather than a subclass, for SQLITE_CORRUPT and SQLITE_NOTADB.
    if type(error) is sqlite3.DatabaseError or str(error).startswith(_NOT_UTF_8):
        return True
    return error.__context__ is not None and reports_damage(error.__context__)


def is_disk_failure(error: DatabaseUnavailable) -> bool:
    """Return whether PostgreSQL rejected a statement because its disk is full or failing."""
    cause = error.__cause__ and _find_root_cause(error.__cause__)
    return getattr(cause, "pgcode", None) in {errorcodes.DISK_FULL, errorcodes.IO_ERROR}


def is_from_sqlite(error: DatabaseUnavailable) -> bool:
    """Return whether it was SQLite that failed during a copy to PostgreSQL."""
    return isinstance(error.__cause__, sqlite3.Error)


def describe_denied_permission(error: BaseException) -> str:
    """Return PostgreSQL's message if a missing permission led to this error, or "" otherwise."""
    # A user who isn't allowed to use any schema is told that none has been selected.
    if getattr(error, "pgcode", None) in {errorcodes.INSUFFICIENT_PRIVILEGE, errorcodes.INVALID_SCHEMA_NAME}:
        return _find_root_cause_message(error)
    cause = error.__cause__ or error.__context__
    return describe_denied_permission(cause) if cause else ""


def _find_root_cause(error: BaseException) -> BaseException:
    """Return the first database error in a chain. Later errors, such as a failed rollback, hide the cause."""
    while isinstance(error.__context__, peewee.PeeweeException | sqlite3.Error | psycopg2.Error):
        error = error.__context__
    return error


def _find_root_cause_message(error: BaseException) -> str:
    error = _find_root_cause(error)
    if str(error).startswith(_NOT_UTF_8):
        # The rest of the message quotes the value, which could be a file name or a key.
        return str(error).partition(" with text ")[0]
    return next(iter(str(error).strip().splitlines()), "no reason given")
