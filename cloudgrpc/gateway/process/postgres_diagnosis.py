"""Explain why PostgreSQL can't be used, with the same advice in `doctor`, the gateway and `migrate-database`."""

from __future__ import annotations

from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.errors import DatabaseUnavailable, DatabaseUnfit, PostgresUnreachable
from cloudgrpc.gateway.meta.backups import inspection
from cloudgrpc.gateway.meta.db_errors import describe_denied_permission, is_from_sqlite

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc import config
    from cloudgrpc.gateway.meta.backups.inspection import PostgresInspection


@contextmanager
def explain_failures(settings: config.Database) -> Iterator[None]:
    """Replace PostgreSQL's connection and permission errors with ones that say how to fix them.

    Raises: PostgresUnreachable, DatabaseUnfit.
    """
    try:
        yield
    except Exception as error:
        if denial := describe_denied_permission(error):
            reason, fix = _diagnose_denial(settings) or (denial, None)
            raise DatabaseUnfit(database=f"PostgreSQL {settings.name}", reason=reason, fix=fix) from error
        if settings.host and type(error) is DatabaseUnavailable and not is_from_sqlite(error):
            raise PostgresUnreachable(reason=error.reason) from error
        raise


def _diagnose_denial(settings: config.Database) -> tuple[str, str] | None:
    with suppress(DatabaseUnavailable):
        return next(find_missing_permissions(settings, inspection.inspect_postgres(settings)), None)
    return None


def find_missing_permissions(settings: config.Database, info: PostgresInspection) -> Iterator[tuple[str, str]]:
    """Yield a problem and its fix if the database user can't create tables, or can't read and write some of them."""
    user = settings.user
    if not info.may_create:
        yield (
            tr("the user {user} doesn't have permission to create tables", user=user),
            tr(
                'Run this as the database owner: ALTER DATABASE "{database}" OWNER TO "{user}"; GRANT CREATE ON '
                'SCHEMA public TO "{user}"',
                database=settings.name,
                user=user,
            ),
        )
    if info.unusable:
        tables = ", ".join(info.unusable[:3]) + (", …" if len(info.unusable) > 3 else "")
        yield (
            tr("the user {user} doesn't have read and write access to {tables}", user=user, tables=tables),
            # GRANT isn't enough, because only a table's owner can change its indexes and columns.
            tr("Make {user} the owner of these tables, or set [database] user to their owner.", user=user),
        )
