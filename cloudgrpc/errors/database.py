"""Define the errors of the database: its schema, its backups, restores, and moves to another server."""

from cloudgrpc.catalogue import Shown
from cloudgrpc.errors.base import Cause, CloudError, Exit, Missing, NotNow, Status, Unavailable


class NoBackupFound(Missing):
    code = "no_backup_found"
    words = "The nodes that are online have no such backup."
    hint = "Start the nodes, then list their backups with: cloudgrpc admin backups"
    shown_in = Shown.IN_ENGLISH


class GatewayNotEmpty(NotNow):
    code = "gateway_not_empty"
    words = "This gateway already has {what}. A backup can be restored only on an empty gateway."
    page_words = ("A backup can be restored only on an empty gateway.",)
    hint = (
        "Use a gateway with an empty folder or database. If this one was just restored, continue with: cloudgrpc admin"
        " reconcile"
    )
    shown_in = Shown.CONSOLE
    what: str


class BackupUnreadable(NotNow):
    code = "backup_unreadable"
    words = "The backup cannot be used: {reason}. Nothing was changed."
    hint = "Copy the file again, or use another backup."
    shown_in = Shown.CONSOLE
    reason: Cause


class BackupAwaited(NotNow):
    code = "backup_awaited"
    words = "The database is empty, but the nodes hold the files of a drive."
    hint = (
        "Check [database] and the data folder. If the database is lost, run: cloudgrpc admin backups --restore newest."
        " Keep the nodes' folders. A new drive needs another database and other folders."
    )
    shown_in = Shown.CONSOLE


class DriveReplaced(NotNow):
    code = "drive_replaced"
    words = "Another server has taken this drive over, so this one stays read-only."
    hint = "Shut this one down. Only if the other is given up, with all its changes: cloudgrpc move --cancel --force"
    shown_in = Shown.CONSOLE


class MoveOutdated(NotNow):
    code = "move_outdated"
    words = "{name} is not the last backup of a move that is under way."
    hint = "Get its name on the old server with: cloudgrpc move"
    shown_in = Shown.IN_ENGLISH
    name: str


class NotRestored(NotNow):
    code = "not_restored"
    words = "This gateway was not restored from a backup, so there is nothing to reconcile."
    hint = "Compare the metadata with the nodes with: cloudgrpc admin check"
    shown_in = Shown.CONSOLE


class NoNewerState(NotNow):
    code = "no_newer_state"
    words = "The nodes that are online have no newer state that this server is waiting to restore."
    hint = "List the restore points with: cloudgrpc admin backups"
    shown_in = Shown.CONSOLE


class NotReconciled(NotNow):
    code = "not_reconciled"
    words = "The gateway stays read-only: {waiting}."
    hint = "Wait until this is done, or open the gateway anyway with: cloudgrpc admin reconcile --open --force"
    shown_in = Shown.CONSOLE
    waiting: str


class DatabaseInUse(NotNow):
    code = "database_in_use"
    words = "{database} is in use by {user}. Nothing was changed."
    hint = "Stop every gateway that uses it, then try again."
    shown_in = Shown.TERMINAL
    database: str
    user: str


class DatabaseNotEmpty(NotNow):
    code = "database_not_empty"
    words = "{database} is not empty: it contains {what}. Nothing was changed."
    hint = "Create an empty database, and name that one."
    shown_in = Shown.IN_ENGLISH
    database: str
    what: str


class DatabaseUnfit(NotNow):
    code = "database_unfit"
    words = "{database} cannot be used: {reason}. Nothing was changed."
    hint = "Fix this, or use another database."
    shown_in = Shown.IN_ENGLISH
    database: str
    reason: Cause


class DatabasePrecious(NotNow):
    code = "database_precious"
    words = "{database} seems to be in production use: {reason}. Nothing was changed."
    hint = "To delete all of its data anyway, add --force. To undo an upgrade, use: cloudgrpc upgrade --back"
    shown_in = Shown.IN_ENGLISH
    database: str
    reason: Cause


class CopyUnfinished(NotNow):
    code = "copy_unfinished"
    words = "This database is an unfinished copy: cloudgrpc admin migrate-database is still running or was interrupted."
    hint = "Wait for it, or run the same command again to resume it."
    shown_in = Shown.IN_ENGLISH


class RowNotCopied(NotNow):
    code = "row_not_copied"
    words = "Row {key} of table {table} cannot be copied: {reason}."
    hint = "Correct the row in SQLite, then run the same command again. The gateway can keep using SQLite until then."
    shown_in = Shown.IN_ENGLISH
    key: str
    table: str
    reason: Cause


class SchemaNewer(NotNow):
    code = "schema_newer"
    words = "The database belongs to a newer version of CloudGrpc (unknown schema steps: {steps})."
    hint = "Start the newer version of CloudGrpc."
    shown_in = Shown.TERMINAL
    steps: str


class SqliteTooOld(NotNow):
    code = "sqlite_too_old"
    words = "This Python comes with SQLite {version}; CloudGrpc needs {oldest} or newer."
    hint = "Use a Python with a newer SQLite, or PostgreSQL ([database] host)."
    shown_in = Shown.TERMINAL
    version: str
    oldest: str


class DriveRestored(Unavailable):
    code = "drive_restored"
    words = "The drive was restored from a backup and is read-only until an operator has checked it."
    hint = "You can read files now; try again later to change them. Operators: cloudgrpc admin reconcile"


class DriveMoving(Unavailable):
    code = "drive_moving"
    words = "The drive is moving to another server, and is read-only here."
    hint = "You can read files now; try again later to change them."


class DatabaseUnavailable(Unavailable):
    code = "database_unavailable"
    words = "The database is unavailable: {reason}."
    hint = "Try again in a moment. The gateway's log has the details."
    page_words = ("The server's database does not answer.",)
    shown_in = Shown.PAGE | Shown.TERMINAL
    reason: Cause


class DatabaseDamaged(DatabaseUnavailable):
    code = "database_damaged"
    words = "The database is damaged: {reason}."
    hint = (
        "Admins: stop the gateway, move the database aside, start the gateway again, and restore the backup from the"
        " nodes with: cloudgrpc admin backups --restore newest"
    )
    page_words = ("The server's database is damaged. The admin needs to restore it.",)


class RowDiffers(CloudError):
    code = "row_differs"
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    words = "Row {key} of table {table} {reason}. The copy is incomplete, and no gateway starts on it."
    hint = "SQLite is unchanged. Copy again with: cloudgrpc admin migrate-database --restart --to URL"
    shown_in = Shown.IN_ENGLISH
    key: str
    table: str
    reason: Cause


class CopyLeft(CloudError):
    code = "copy_left"
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    words = "Interrupted. SQLite is unchanged, and no gateway starts on the copy until it is complete."
    hint = "Run the same command again to resume it."
    shown_in = Shown.IN_ENGLISH
