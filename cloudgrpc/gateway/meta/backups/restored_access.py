"""Revoke or suspend the links, shares and accounts that a restore brought back.

A backup doesn't include revocations made after it. Usually `revocation_replay` reads those from the nodes. If the nodes
have no journal, a later backup file can be used instead. Failing that, an admin can suspend everything in the backup,
and owners can then resume what they still want.
"""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any

from peewee import Select, Value

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.backup_format import BackupHeader
from cloudgrpc.core.backups.revocations import earlier_expiry, intersect_link_options, stricter_permission
from cloudgrpc.core.files.link_policy import LinkOptions
from cloudgrpc.errors import BackupAwaited, BackupUnreadable, NotRestored
from cloudgrpc.gateway.meta.accounts import overcommit, users, waiting_time
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.backups import backup, journal, placement_replay, restoring, sign_up_replay
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.links import reports
from cloudgrpc.gateway.meta.links.links import describe_target
from cloudgrpc.gateway.meta.links.models import AlbumMember, Link
from cloudgrpc.gateway.meta.migrations import old_backups
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.sharing.models import Share

if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import BinaryIO

    Row = Mapping[str, Any]

# The reason that identifies accounts disabled by `set_suspended`.
SUSPENDED_REASON = "it is being checked after a restore from a backup"

TOO_LATE_MESSAGE = "You can only apply a newer backup after a restore, while the server is still read-only."
# Each table's key column, followed by the columns that are read from a later backup.
TERMS = {
    "share": ("share_id", "permission", "until_at", "is_suspended"),
    "link": (
        *("link_id", "access", "password_hash", "max_downloads", "max_upload_bytes", "until_at", "is_suspended"),
        *("downloads", "uploads", "uploaded_bytes", "hide_position", "is_taken_down", "account_id", "label", "notify"),
        "is_key_revoked",
    ),
    "album_member": ("member_id",),
    "account": (
        "account_id",
        "email",
        "closes_at",
        "disabled_at",
        "disabled_reason",
        "are_links_suspended",
        "is_removal_pending",
    ),
}


@dataclass(frozen=True)
class AccessSelection:
    """Selects which restored links, shares and accounts to include.

    `user`: an account ID or email address, to select only what that account owns. `with_accounts`: whether to include
    the accounts themselves.
    """

    user: str = ""
    with_accounts: bool = False


@dataclass(frozen=True)
class AccessCounts:
    accounts: int = 0
    links: int = 0
    shares: int = 0


@dataclass(frozen=True)
class RestoredAccessItem:
    """An account, link or share from the backup. `path` and `permission` are "" for an account."""

    kind: str
    id: str
    owner_email: str
    is_suspended: bool
    path: str
    permission: str
    shared_with_email: str


@dataclass(frozen=True)
class LaterBackup:
    """The data read from a later backup. `rows` contains the `TERMS` columns, by table and key."""

    header: BackupHeader
    rows: dict[str, dict[str, Row]]
    # Only the tables in `sign_up_replay.TABLES` and `placement_replay.TABLES`.
    records: journal.JournalRecords


def get_backup_time() -> int:
    """Return when the restored backup was made. Raises: NotRestored."""
    made_at: int | None = Cluster.get().backup_made_at
    if made_at is None:
        raise NotRestored
    return made_at


def count(selection: AccessSelection, *, is_suspended: bool) -> AccessCounts:
    """Count the restored items that match `is_suspended`. Raises: NotRestored, UserUnknown."""
    filters = _build_filters(selection, is_suspended=is_suspended)
    return AccessCounts(
        **{f"{kind}s": table.select().where(condition).count() for kind, (table, condition) in filters.items()}
    )


def list_page(selection: AccessSelection, after: tuple[str, str] | None, limit: int) -> list[RestoredAccessItem]:
    """Return a page of restored items, ordered by kind and ID. Raises: NotRestored, UserUnknown."""
    last_kind, last_id = after or ("", "")
    items: list[RestoredAccessItem] = []
    for kind, (table, condition) in _build_filters(selection).items():
        if kind >= last_kind and len(items) < limit:
            key = getattr(table, TERMS[kind][0])
            query = _build_list_query(kind).where(
                condition, *([key > tree.replace_nul(last_id)] if kind == last_kind else [])
            )
            items += [
                RestoredAccessItem(
                    kind, row_id, owner, bool(is_suspended), _describe_path(kind, row_id, entry_id), *rest
                )
                for row_id, owner, is_suspended, entry_id, *rest in rows(query.order_by(key).limit(limit - len(items)))
            ]
    return items


def set_suspended(selection: AccessSelection, operator: str, *, is_suspended: bool) -> AccessCounts:
    """Suspend or resume the restored items, and return how many changed.

    Accounts are suspended by disabling them with the reason `SUSPENDED_REASON`. Only accounts with that reason are
    re-enabled.

    Raises: NotRestored, UserUnknown.
    """
    changed = {}
    for kind, (table, condition) in _build_filters(selection, is_suspended=not is_suspended).items():
        if table is not Account:
            change = table.update(is_suspended=is_suspended)
        elif is_suspended:
            change = Account.update(disabled_at=now(), disabled_reason=SUSPENDED_REASON)
        else:
            waiting_time.restart(condition)
            change = Account.update(disabled_at=None, disabled_reason="")
        changed[f"{kind}s"] = change.where(condition).execute()
    if any(changed.values()):
        event = kinds.AccessSuspended if is_suspended else kinds.AccessResumed
        events.record(event(user=selection.user, **{"accounts": 0, **changed}), operator=operator)
    return AccessCounts(**changed)


def read_later_backup(file: BinaryIO) -> LaterBackup:
    """Read a later backup, without accessing the database.

    The caller must already have verified the file's digest.

    Raises: BackupUnreadable.
    """
    header = None
    by_table: dict[str, dict[str, Row]] = {table: {} for table in TERMS}
    records = journal.JournalRecords()
    replayed_tables = {
        backup.get_table_name(table): table for table in (*sign_up_replay.TABLES, *placement_replay.TABLES)
    }
    for part in old_backups.convert(restoring.read_parts(file), [*journal.KEY_COLUMNS, AlbumMember]):
        if isinstance(part, BackupHeader):
            header = part
            continue
        if wanted := TERMS.get(part.heading.table):
            if not set(wanted) <= set(part.heading.columns):
                raise BackupUnreadable(reason=f"its {part.heading.table} table is missing columns")
            for values in part.rows:
                row = {name: value for name, value in zip(part.heading.columns, values, strict=True) if name in wanted}
                by_table[part.heading.table][str(row.pop(wanted[0]))] = row
        if replayed_table := replayed_tables.get(part.heading.table):
            records.add_rows(replayed_table, part)
    if header is None:
        raise BackupUnreadable(reason="it doesn't specify which cluster it belongs to")
    return LaterBackup(header, by_table, records)


def apply_later_backup(later: LaterBackup, operator: str) -> AccessCounts:
    """Apply a later backup's restrictions to links, shares and accounts, and count those revoked or disabled.

    Raises: NotRestored once the server accepts writes, BackupAwaited, BackupUnreadable.
    """
    overcommit.lock_quotas()
    cluster = locked(Cluster.select()).get()
    if cluster.restored_at is None:
        raise NotRestored.with_message(TOO_LATE_MESSAGE)
    if cluster.backup_made_at is None:
        raise BackupAwaited
    if later.header.cluster_id != cluster.cluster_id:
        raise BackupUnreadable(reason="it belongs to a different cluster")
    if later.header.made_at <= cluster.backup_made_at:
        raise BackupUnreadable(reason="it isn't newer than the restored backup")
    try:
        placement_replay.replay(later.records)
        sign_up_replay.tighten_rule(later.records)
        _cancel_undone_removals(later)
        account_count = _disable_changed_accounts(later)
        account_count += sum(sign_up_replay.keep_suspension(key, later.records) for key in later.rows["account"])
        revoked = AccessCounts(
            account_count,
            _apply_later_terms(Link, "link", later),
            _apply_later_terms(Share, "share", later),
        )
    except (*restoring.BAD_DATA_ERRORS, KeyError, TypeError) as error:
        raise BackupUnreadable(reason="its rows are inconsistent") from error
    _remove_members(later)
    # Links may have been taken down or reinstated in the later backup, so update their reports to match.
    reports.sync_with_links()
    for batch in tree.split_batches(
        [key for key, row in later.rows["account"].items() if row.get("are_links_suspended")]
    ):
        Account.update(are_links_suspended=True).where(Account.account_id.in_(batch)).execute()
    events.record(kinds.AccessCorrected(backup_made_at=later.header.made_at, **vars(revoked)), operator=operator)
    return revoked


def _describe_path(kind: str, row_id: str, entry_id: str) -> str:
    return describe_target(Link.get_by_id(row_id)) if kind == "link" else entry_id and tree.get_owner_path(entry_id)


def _apply_later_terms(table: Any, name: str, later: LaterBackup) -> int:
    """Give each link or share the stricter of its restored and later terms (see `core.backups.revocations`).

    Delete it if it's missing from the later backup, or if the two sets of terms have no permissions in common. Return
    the number deleted. `name` is the table's key in TERMS. Anything that's already suspended stays suspended.
    """
    key = getattr(table, TERMS[name][0])
    tighten = _tighten_link if table is Link else _tighten_share
    deleted = 0
    for row in list(table.select().dicts()):
        is_same_row = key == row[key.name]
        later_row = later.rows[name].get(row[key.name])
        terms = None if later_row is None else tighten(row, later_row)
        if terms is None:
            deleted += table.delete().where(is_same_row).execute()
            continue
        terms = {**terms, "is_suspended": row["is_suspended"] or bool(terms.get("is_suspended"))}
        if any(row[column] != value for column, value in terms.items()):
            table.update(**terms).where(is_same_row).execute()
    return deleted


def _tighten_link(restored: Row, later: Row) -> Row | None:
    """Return the link's new column values, or None if it no longer allows anything."""
    options = intersect_link_options(LinkOptions.from_row(restored), LinkOptions.from_row(later))
    if options is None:
        return None
    state_columns = ("downloads", "uploads", "uploaded_bytes", "is_suspended", "is_taken_down")
    state = {column: later[column] for column in state_columns}
    state["is_key_revoked"] = restored["is_key_revoked"] or later["is_key_revoked"]
    # The link's folder was transferred, and its new owner may have deleted files that are now back.
    if later["account_id"] != restored["account"]:
        state["is_suspended"] = True
    return asdict(options) | state


def _tighten_share(restored: Row, later: Row) -> Row:
    return {
        "permission": stricter_permission(restored["permission"], later["permission"]),
        "until_at": earlier_expiry(restored["until_at"], later["until_at"]),
        "is_suspended": later["is_suspended"],
    }


def _remove_members(later: LaterBackup) -> None:
    """Remove the members that were later removed from albums that have links.

    Other albums are left alone, because the restore may have been meant to bring their members back.
    """
    linked = AlbumMember.select(AlbumMember.member_id).where(AlbumMember.album.in_(Link.select(Link.album)))
    for batch in tree.split_batches(
        [member_id for (member_id,) in rows(linked) if member_id not in later.rows["album_member"]]
    ):
        AlbumMember.delete().where(AlbumMember.member_id.in_(batch)).execute()


def _cancel_undone_removals(later: LaterBackup) -> None:
    """Keep the files of accounts whose removal was undone in the later backup. The accounts stay disabled."""
    for (account_id,) in rows(
        Account.select(Account.account_id).where(Account.is_removal_pending, users.IS_NOT_REMOVED)
    ):
        later_row = later.rows["account"].get(account_id)
        if later_row and not later_row["is_removal_pending"]:
            change = Account.update(
                closes_at=later_row["closes_at"], is_removal_pending=False, was_closed_by_owner=False
            )
            change.where(Account.account_id == account_id).execute()


def _disable_changed_accounts(later: LaterBackup) -> int:
    """Disable accounts that are missing, closed or disabled in the later backup, or have a different email.

    The accounts are only disabled, not closed or given the new email address, because the restore may have been meant
    to undo those changes. Return the number disabled.
    """
    is_enabled = Account.disabled_at.is_null() | (Account.disabled_reason == SUSPENDED_REASON)
    query = Account.select(Account.account_id, Account.email, Account.closes_at).where(is_enabled, users.IS_NOT_REMOVED)
    disabled = 0
    for account_id, email, closes_at in rows(query):
        later_row = later.rows["account"].get(account_id)
        if later_row is None or (later_row["closes_at"] and not closes_at):
            reason = "it was closed or removed after the restored backup was created"
        elif later_row["disabled_at"]:
            reason = later_row["disabled_reason"]
        elif later_row["email"] != email:
            reason = "its email address was changed after the restored backup was created"
        else:
            continue
        change = Account.update(disabled_at=now(), disabled_reason=reason)
        disabled += change.where(Account.account_id == account_id).execute()
    return disabled


def _build_filters(selection: AccessSelection, *, is_suspended: bool | None = None) -> dict[str, tuple[Any, Any]]:
    """Return the table and condition for each kind, in alphabetical order.

    If `is_suspended` is None, match both suspended and active items.
    """
    made_at = get_backup_time()
    owner_id = selection.user and users.find(selection.user).account_id
    filters: dict[str, tuple[Any, Any]] = {}
    if selection.with_accounts:
        active = Account.disabled_at.is_null()
        suspended = (Account.disabled_reason == SUSPENDED_REASON) & ~Account.is_removal_pending
        state = {False: active, True: suspended, None: active | suspended}[is_suspended]
        condition = (Account.created_at <= made_at) & users.IS_NOT_REMOVED & state
        filters["account"] = Account, condition & (Account.account_id == owner_id) if owner_id else condition
    for kind, table in (("link", Link), ("share", Share)):
        condition = (table.created_at <= made_at) & ~table.is_suspended_by_move
        if table is Link:
            condition &= ~Link.is_key_revoked
        if is_suspended is not None:
            condition &= table.is_suspended == is_suspended
        filters[kind] = table, condition & (table.account == owner_id) if owner_id else condition
    return filters


def _build_list_query(kind: str) -> Select:
    """Return a query for the `RestoredAccessItem` fields after `kind`, with the entry ID in place of the path."""
    if kind == "account":
        return Account.select(Account.account_id, Account.email, Account.disabled_at, *[Value("")] * 3)
    query: Select
    if kind == "link":
        query = Link.select(Link.link_id, Account.email, Link.is_suspended, Link.entry, Link.access, Value(""))
    else:
        query = Share.select(
            Share.share_id, Account.email, Share.is_suspended, Share.entry, Share.permission, Share.email
        )
    return query.join(Account)
