"""Database errors: schema, backups, restores and moves to another server."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import Cause, CloudError, Exit, Missing, NotNow, Place, Status, Unavailable


class NoBackupFound(Missing):
    code = "no_backup_found"
    words = "That backup wasn't found on any online node."
    hint = "Start the nodes, then list their backups: {cloudgrpc:admin backups}"
    shown_in = Shown.IN_ENGLISH


class GatewayNotEmpty(NotNow):
    code = "gateway_not_empty"
    words = "This gateway already has {what}. You can only restore a backup to an empty gateway."
    console_words = ("You can only restore a backup to an empty gateway.",)
    hint = (
        "Use a gateway with an empty folder or database. If you've just restored this one, continue by running: "
        "{cloudgrpc:admin reconcile}"
    )
    shown_in = Shown.CONSOLE
    what: str


class BackupUnreadable(NotNow):
    code = "backup_unreadable"
    words = "This backup can't be used: {reason}. Nothing was changed."
    hint = "Copy the file again, or use a different backup."
    shown_in = Shown.CONSOLE
    reason: Cause


class BackupAwaited(NotNow):
    code = "backup_awaited"
    words = "The database is empty, but the nodes contain files from an existing cluster."
    hint = (
        "Don't delete the nodes' folders. Check the [database] settings and the data folder. To set up a new "
        "cluster, use a different database and different folders. {remedy:restore_lost_database}"
    )
    shown_in = Shown.CONSOLE


class DriveReplaced(NotNow):
    code = "drive_replaced"
    words = "Another server has taken over from this one, so this server will stay read-only."
    hint = "If the other server is in use, shut this one down. {remedy:take_disks_back}"
    shown_in = Shown.CONSOLE


class MoveOutdated(NotNow):
    code = "move_outdated"
    words = "{name} isn't the final backup of a move in progress."
    hint = "To get the name of the final backup, run this on the old server: {cloudgrpc:move}"
    shown_in = Shown.IN_ENGLISH
    name: str


class NotRestored(NotNow):
    code = "not_restored"
    words = "This gateway wasn't restored from a backup, so there's nothing to reconcile."
    hint = "To check the metadata against the nodes, run: {cloudgrpc:admin check}"
    shown_in = Shown.CONSOLE


class FilesNotRecovered(NotNow):
    code = "files_not_recovered"
    words = "Some files haven't been copied back since the last restore, and may need this node or master key."
    hint = (
        "To copy them, run `{cloudgrpc:admin recover-files}`. If they can't be copied, permanently delete them: "
        "{cloudgrpc:admin recover-files --give-up}"
    )
    shown_in = Shown.CONSOLE


class NoNewerState(NotNow):
    code = "no_newer_state"
    words = "There's no newer data waiting to be restored from any online node."
    hint = "To list restore points, run: {cloudgrpc:admin backups}"
    shown_in = Shown.CONSOLE


class NodesAwaited(NotNow):
    code = "nodes_awaited"
    words = "These nodes aren't responding and may have later changes: {nodes}. Nothing was changed."
    hint = "Bring them online. If a node is permanently lost, run: {cloudgrpc:admin reconcile --use-nodes --lost NODE}"
    shown_in = Shown.CONSOLE
    nodes: str


class NotReconciled(NotNow):
    code = "not_reconciled"
    words = "The gateway is still read-only: {waiting}."
    hint = "Wait for this to finish, or allow changes anyway by running: {cloudgrpc:admin reconcile --open --force}"
    shown_in = Shown.CONSOLE
    waiting: str


class DatabaseInUse(NotNow):
    code = "database_in_use"
    words = "{database} is in use by {user}. Nothing was changed."
    hint = "Stop all gateways that use this database, then try again."
    shown_in = Shown.TERMINAL
    database: str
    user: str


class DatabaseNotEmpty(NotNow):
    code = "database_not_empty"
    words = "{database} isn't empty: it contains {what}. Nothing was changed."
    hint = "Create an empty database and specify it instead."
    shown_in = Shown.IN_ENGLISH
    database: str
    what: str
    is_own_copy: bool = False

    @property
    def fitting_hint(self) -> str:
        if self.is_own_copy:
            return (
                "Start the gateway on PostgreSQL. If you've kept using SQLite since that copy, copy to an empty "
                "database instead."
            )
        return self.hint


class DatabaseUnfit(NotNow):
    code = "database_unfit"
    words = "{database} can't be used: {reason}. Nothing was changed."
    hint = "Fix the problem, or use a different database."
    shown_in = Shown.IN_ENGLISH
    database: str
    reason: Cause
    fix: str | None = None

    @property
    def fitting_hint(self) -> str:
        return "{fix}" if self.fix else self.hint


class SqliteNotMoved(NotNow):
    code = "sqlite_not_moved"
    words = "The PostgreSQL database is empty, but there's data in {path}, last changed on {date}."
    hint = (
        "To move that data to PostgreSQL, run `{cloudgrpc:admin migrate-database}`. To restore a newer backup instead, "
        "or to start again with new nodes, rename that file and any -wal file next to it."
    )
    shown_in = Shown.TERMINAL
    path: Place
    date: str


class SqliteReplaced(NotNow):
    code = "sqlite_replaced"
    words = "This server has moved to PostgreSQL, but no database host is set."
    hint = (
        "Set DB_HOST or `host` in the database settings again. To go back to SQLite instead, delete {marker}. You'll "
        "lose any changes made since the move."
    )
    shown_in = Shown.TERMINAL
    marker: Place


class DatabasePrecious(NotNow):
    code = "database_precious"
    words = "{database} appears to be a production database: {reason}. Nothing was changed."
    hint = "To delete all of its data anyway, add --force."
    shown_in = Shown.IN_ENGLISH
    database: str
    reason: Cause


class CopyUnfinished(NotNow):
    code = "copy_unfinished"
    words = "This database is an incomplete copy: `admin migrate-database` is still running or was interrupted."
    hint = "Wait for the migration to finish, or run the same command again to resume it."
    shown_in = Shown.IN_ENGLISH


class RowNotCopied(NotNow):
    code = "row_not_copied"
    words = "Can't copy row {key} in table {table}: {reason}."
    hint = "Fix the row in SQLite, then run the same command again. The gateway can keep using SQLite in the meantime."
    shown_in = Shown.IN_ENGLISH
    key: str
    table: str
    reason: Cause


class SchemaNewer(NotNow):
    code = "schema_newer"
    words = "This database is from a newer version of CloudGrpc (unknown schema migrations: {steps})."
    hint = (
        "Nothing was changed. Use the newer version. If it has a bug, wait for a fix, or restore the pre-upgrade "
        'backup and suspend links and shares before you allow changes. See "Installing and upgrading" in the manual.'
    )
    shown_in = Shown.TERMINAL
    steps: str


class SqliteUnsupported(NotNow):
    code = "sqlite_unsupported"
    words = (
        "The file system at {folder} can't store the database because it doesn't support the memory-mapped files that "
        "SQLite needs."
    )
    hint = (
        "Put the data folder directly on a local disk, not on a pooled or network file system. With mergerfs, you can "
        "also set cache.files=auto-full."
    )
    shown_in = Shown.TERMINAL
    folder: Place


class UpgradeBackupFailed(NotNow):
    code = "upgrade_backup_failed"
    words = "Can't back up the database to {path} before migrating it: {reason}."
    hint = "The database wasn't changed. Fix the problem and try again, or start the previous version."
    shown_in = Shown.TERMINAL
    path: Place
    reason: Cause


class SqliteTooOld(NotNow):
    code = "sqlite_too_old"
    words = "This Python installation includes SQLite {version}, but CloudGrpc requires {oldest} or later."
    hint = "Use a Python installation with a newer version of SQLite, or switch to PostgreSQL ([database] host)."
    shown_in = Shown.TERMINAL
    version: str
    oldest: str


class DriveRestored(Unavailable):
    code = "drive_restored"
    words = "The server was restored from a backup and will be read-only until an admin has checked it."
    hint = (
        "You can still view files. Try again later to make changes. If you're an admin, run: {cloudgrpc:admin --status}"
    )
    customer_words = (
        "You can't make changes right now because the server is read-only. You can still view and download files. Try "
        "again later."
    )


class DriveMoving(Unavailable):
    code = "drive_moving"
    words = (
        "This server is read-only because [{is_replaced:unless}it's being moved to another machine]"
        "[{is_replaced:if}another server has taken over from it]."
    )
    hint = (
        "You can still view files. Try again later to make changes.[{is_replaced:if} If this continues, ask the admin.]"
    )
    customer_words = (
        "You can't make changes right now because the server is read-only. You can still view and download files. Try "
        "again later."
    )
    # A replaced server uses this code too, so that clients keep their changes for later.
    is_replaced: bool | None = None


class DatabaseUnchecked(Unavailable):
    code = "database_unchecked"
    words = "The server has just started and is checking that its data is up to date."
    hint = "Syncing will continue in a few minutes."
    customer_words = (
        "The server has just started and is checking that its data is up to date. Try again in a few minutes."
    )


class DatabaseUnavailable(Unavailable):
    code = "database_unavailable"
    words = "The database is unavailable: {reason}."
    hint = "Try again in a moment. See the gateway log for details."
    customer_words = (
        "The server is temporarily unavailable. Try again in a moment. If this keeps happening, contact the admin."
    )
    shown_in = Shown.PAGE | Shown.TERMINAL
    reason: Cause


class PostgresUnreachable(Unavailable):
    code = "postgres_unreachable"
    words = "The database is unavailable: {reason}."
    hint = (
        "Start the database server, or check [database] host, port, name, user and password (DB_HOST, …). If its "
        "certificate can't be verified, set ca_file or sslmode."
    )
    shown_in = Shown.TERMINAL
    reason: Cause


class DatabaseDamaged(DatabaseUnavailable):
    code = "database_damaged"
    words = "The database is damaged: {reason}."
    hint = "Only the admin can fix this. {remedy:restore_database}"
    customer_words = (
        "The server's database is damaged and needs to be restored. Keep any copies you have of your files, and "
        "contact the admin."
    )


class RowDiffers(CloudError):
    code = "row_differs"
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    words = "Row {key} in table {table} {reason}. The copy is incomplete, so gateways won't start with it."
    hint = (
        "The SQLite database wasn't changed. To start the copy again, run: "
        "{cloudgrpc:admin migrate-database --restart --to URL}"
    )
    shown_in = Shown.IN_ENGLISH
    key: str
    table: str
    reason: Cause


class CopyLeft(CloudError):
    code = "copy_left"
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    words = (
        "Migration interrupted. The SQLite database wasn't changed, and gateways won't start with the copy until it's "
        "complete."
    )
    hint = "Run the same command again to resume."
    shown_in = Shown.IN_ENGLISH
