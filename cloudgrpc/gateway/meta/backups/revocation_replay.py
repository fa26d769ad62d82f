"""After a restore, reapply the revocations recorded in a journal or a later backup.

The last writer wins for each subject: a revocation is only applied if it's newer than the one in the database. This
makes replays idempotent and independent of file order, and preserves an admin's decisions made after the restore. Links
and shares can only become stricter (see `core.backups.revocations`). Decisions about accounts and takedowns that were
later reversed are reversed here too.

Each kind of revocation has a handler, which returns whether it changed anything.
"""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.notifications import FilesSharedAgain, LinkNeedsCheck
from cloudgrpc.core.backups.revocations import (
    COUNTED_AS,
    MANAGERS_ONLY,
    SIGN_UP_RULE,
    RevocationKind,
    earlier_expiry,
    intersect_link_options,
    stricter_permission,
)
from cloudgrpc.core.files.link_policy import LinkOptions
from cloudgrpc.core.sharing.consent import BLOCKED, WAITING
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.gateway.meta.accounts import (
    closed_accounts,
    email_change,
    invitations,
    notifications,
    overcommit,
    users,
    waiting_time,
)
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account, AdminKey, OidcLink, Passkey, Session, SiteSetting
from cloudgrpc.gateway.meta.backups import (
    address_replay,
    journal,
    placement_replay,
    restored_access,
    restoring,
    revocations,
    sign_up_replay,
)
from cloudgrpc.gateway.meta.backups.models import InvitationLimit, ReplayCount, RetiredShare, Revocation
from cloudgrpc.gateway.meta.db import disable_timeouts, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.links import albums, invitation_limits, links, takedowns, withdrawals
from cloudgrpc.gateway.meta.links.models import AlbumMember, Link, Report, TakenDown
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.nodes.models import Certificate
from cloudgrpc.gateway.meta.payments.incoming import forwarder
from cloudgrpc.gateway.meta.sharing import contacts
from cloudgrpc.gateway.meta.sharing.models import Contact, FolderOffer, Share

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.gateway.meta.backups.journal import JournalRecords, Row

REMOVED_REASON = "it was removed after the restored backup was created"
EMAIL_CHANGED_REASON = "its email address was changed after the restored backup was created"


def replay(records: JournalRecords, *, unseen_after_at: int = 0) -> None:
    """Apply the revocations that are newer than those in this database.

    `unseen_after_at` is when the history in `records` diverged from this database, or 0. Revocations recorded there
    after that time were unknown here. So even if this database has a later change to the same subject, their
    restrictions still apply (see `RESTRICT_HANDLERS`).

    Raises: BackupUnreadable.
    """
    disable_timeouts()
    overcommit.lock_quotas()
    if not journal.is_same_cluster(records):
        return

    # Older revocations have been purged from the database, so we can't tell whether they were superseded.
    oldest_at = revocations.get_retention_cutoff()
    changed = Counter[str]()
    replayed_account_ids = []
    try:
        # This comes first, so that managers aren't warned about files that leave the team folder again anyway.
        changed += Counter({MANAGERS_ONLY: placement_replay.replay(records, unseen_after_at=unseen_after_at)})
        for row in sorted(records.rows[Revocation].values(), key=_sort_key):
            kind = _read_kind(row)
            subject = row["subject"]
            local_at = revocations.get_recorded_at(kind, subject, row["entry_id"])
            if row["recorded_at"] > max(oldest_at, local_at):
                has_changed = _apply(kind, row, records)
                revocations.store(Revocation, **row)
                if kind is RevocationKind.ACCOUNT:
                    replayed_account_ids.append(subject)
            else:
                is_unseen = 0 < unseen_after_at < row["recorded_at"] < local_at
                has_changed = is_unseen and kind in RESTRICT_HANDLERS and RESTRICT_HANDLERS[kind](subject, records)
            if has_changed:
                changed[COUNTED_AS.get(kind, kind).value] += 1
        for row in records.rows[InvitationLimit].values():
            invitation_limits.replay(row)
        for row in records.rows[RetiredShare].values():
            revocations.store(RetiredShare, **row)
        changed += _restrict_sign_up(replayed_account_ids, records, unseen_after_at)
        _revoke_admin_keys(records)
    except restoring.BAD_DATA_ERRORS as error:
        raise BackupUnreadable(reason="its revocations conflict with the restored backup") from error
    if changed:
        _record_changes(changed)


def replay_within_restore(files: Sequence[JournalRecords]) -> None:
    """Apply revocations inside the restore transaction, so that revoked access never works, even briefly.

    A conflicting file mustn't block the restore. The next replay reports it and keeps the server read-only.
    """
    for records in files:
        with suppress(BackupUnreadable), DATABASE.atomic():
            replay(records)


def count_replayed() -> dict[str, int]:
    """Count the changes made by replays since the last restore, by kind."""
    return dict(rows(ReplayCount.select(ReplayCount.kind, ReplayCount.count)))


def _record_changes(changed: Counter[str]) -> None:
    for kind, count in changed.items():
        insertion = ReplayCount.insert(kind=kind, count=count)
        insertion.on_conflict(conflict_target=[ReplayCount.kind], update={"count": ReplayCount.count + count}).execute()
    events.record(kinds.RevocationsReplayed(count=changed.total(), by_kind=dict(changed)))


def _restrict_sign_up(account_ids: Sequence[str], records: JournalRecords, unseen_after_at: int) -> Counter[str]:
    """Keep the sign-up rule and the suspensions of newer accounts, and count what that changed."""
    changed = Counter[str]()
    for account_id in account_ids:
        if sign_up_replay.keep_suspension(account_id, records):
            changed[RevocationKind.ACCOUNT.value] += 1
    if sign_up_replay.tighten_rule(records, unseen_after_at=unseen_after_at):
        changed[SIGN_UP_RULE] += 1
    return changed


def _read_kind(revocation: Row) -> RevocationKind:
    """Return a revocation's kind. Raises: BackupUnreadable, because skipping an unknown one would restore access."""
    try:
        return RevocationKind(revocation["kind"])
    except ValueError as error:
        raise BackupUnreadable(reason="it contains a revocation that this version doesn't recognise") from error


def _sort_key(revocation: Row) -> tuple[bool, bool, int]:
    """Sort withdrawn files last, so that owners aren't asked to check links or shares that get revoked anyway.

    Addresses come just before them, once every account has moved to its later address and taken its shares along.
    """
    kind = revocation["kind"]
    return kind in WITHDRAWAL_HANDLERS, kind == RevocationKind.ADDRESS, revocation["recorded_at"]


def _apply(kind: RevocationKind, revocation: Row, records: JournalRecords) -> bool:
    if kind is RevocationKind.ADDRESS:
        return address_replay.withdraw(revocation["subject"], revocation["recorded_at"], records)
    if kind in WITHDRAWAL_HANDLERS:
        return WITHDRAWAL_HANDLERS[kind](revocation["subject"], revocation["entry_id"])
    return HANDLERS[kind](revocation["subject"], records)


def _apply_to_takedown(link_id: str, records: JournalRecords) -> bool:
    """Set a link's abuse report, takedown and blocked contents to their state in the file.

    An admin takes down a link after an abuse report. If the takedown was later lifted, this lifts it too.
    """
    later = records.rows[Report].get(link_id)
    if later is None:
        return False
    # After a restore to before a folder transfer, the link belongs to its former owner again.
    link = Link.get_or_none(Link.link_id == link_id)
    owner_id = link.account_id if link else later["account_id"]
    if not Account.get_or_none(Account.account_id == owner_id):
        return False
    restored = Report.get_or_none(Report.link_id == link_id)
    was_taken_down = restored is not None and restored.is_taken_down

    Report.delete().where(Report.link_id == link_id).execute()
    Report.insert({**later, "account_id": owner_id}).execute()
    Link.update(is_taken_down=later["is_taken_down"]).where(Link.link_id == link_id).execute()
    blocked = [row for row in records.rows[TakenDown].values() if row["link_id"] == link_id]
    contents = [takedowns.TakedownContent(row["size_bytes"], row["digest"]) for row in blocked]
    takedowns.set_blocked(owner_id, link_id, contents)
    return bool(was_taken_down or later["is_taken_down"])


def _restrict_by_takedown(link_id: str, records: JournalRecords) -> bool:
    later = records.rows[Report].get(link_id)
    return bool(later and later["is_taken_down"]) and _apply_to_takedown(link_id, records)


def _apply_to_account(account_id: str, records: JournalRecords) -> bool:
    """Close, disable or change the email address of an account to match the file, or reverse those changes.

    `later` is the account's row in the file. An account that an admin suspended after the restore isn't re-enabled.
    """
    account = Account.get_or_none(Account.account_id == account_id, users.IS_NOT_REMOVED)
    if account is None:
        return False
    later = records.rows[Account].get(account_id)
    if later is None or not later["root_id"]:
        # The restore may be meant to bring this account back, so the admin gets the waiting time to enable it.
        _disable(account, REMOVED_REASON)
        closed_accounts.schedule_removal(account)
        return True

    before = _read_access_columns(account_id)
    change = Account.update(
        closes_at=waiting_time.compute_end() if later["is_removal_pending"] else later["closes_at"],
        is_removal_pending=later["is_removal_pending"],
        was_closed_by_owner=later["was_closed_by_owner"],
        are_links_suspended=later["are_links_suspended"],
    )
    change.where(Account.account_id == account_id).execute()
    if later["disabled_at"] is not None:
        _disable(account, later["disabled_reason"])
    elif account.disabled_reason != restored_access.SUSPENDED_REASON:
        Account.update(disabled_at=None, disabled_reason="").where(Account.account_id == account_id).execute()
    if later["email"] != account.email:
        _change_email(account, later["email"])
    return _read_access_columns(account_id) != before


def _restrict_account(account_id: str, records: JournalRecords) -> bool:
    """Disable, close or suspend an account to match the file. Never lift a restriction or change its email."""
    account = Account.get_or_none(Account.account_id == account_id, users.IS_NOT_REMOVED)
    if account is None:
        return False
    before = _read_access_columns(account_id)
    later = records.rows[Account].get(account_id)
    if later is None or not later["root_id"]:
        _disable(account, REMOVED_REASON)
        return True
    # This database may have undone a removal since, so a removed account is only disabled.
    later_closes_at = None if later["is_removal_pending"] else later["closes_at"]
    Account.update(
        closes_at=account.closes_at or later_closes_at,
        are_links_suspended=account.are_links_suspended or later["are_links_suspended"],
    ).where(Account.account_id == account_id).execute()
    if later["disabled_at"] is not None:
        _disable(account, later["disabled_reason"])
    return _read_access_columns(account_id) != before


def _read_access_columns(account_id: str) -> list[tuple[object, ...]]:
    """Return the account columns that control access to it."""
    query = Account.select(Account.email, Account.closes_at, Account.disabled_at, Account.are_links_suspended)
    return rows(query.where(Account.account_id == account_id))


def _disable(account: Account, reason: str) -> None:
    change = Account.update(disabled_at=account.disabled_at or now(), disabled_reason=reason)
    change.where(Account.account_id == account.account_id).execute()
    _sign_out_sessions(account)


def _change_email(account: Account, email: str) -> None:
    """Switch an account to its newer email address, because someone else may have access to the old one."""
    if Account.get_or_none(Account.email == email):
        _disable(account, EMAIL_CHANGED_REASON)
    else:
        _sign_out_sessions(account)
        email_change.move(account, email, by="")


def _sign_out_sessions(account: Account) -> None:
    """Sign out any sessions that started between the restore and a delayed replay."""
    Session.delete().where(Session.account == account.account_id).execute()


def _apply_to_link(link_id: str, records: JournalRecords) -> bool:
    """Apply the stricter of a link's restored and later terms.

    Delete the link if it's missing from the file, or if the two sets of terms have no permission in common. Any
    selection left without a link is deleted too.
    """
    link = Link.get_or_none(Link.link_id == link_id)
    if link is None:
        return False
    later = records.rows[Link].get(link_id)
    options = intersect_link_options(links.get_terms(link), LinkOptions.from_row(later)) if later else None
    if later is None or options is None:
        link.delete_instance()
        albums.delete_unlinked_selections(link.account_id)
        return True

    # Without the later download count, a link that had reached its limit would allow downloads again.
    downloads = max(link.downloads, later["downloads"]) if options.max_downloads else link.downloads
    Link.update(**asdict(options), downloads=downloads).where(Link.link_id == link_id).execute()
    has_lost_key = later["is_key_revoked"] and not link.is_key_revoked
    if has_lost_key:
        Link.update(is_suspended=True, is_key_revoked=True).where(Link.link_id == link_id).execute()
    return bool(options != links.get_terms(link) or downloads != link.downloads or has_lost_key)


def _suspend_link(link_id: str, entry_id: str) -> bool:
    link = withdrawals.find_link_to_suspend(link_id, entry_id)
    if link is None:
        return False
    Link.update(is_suspended=True).where(Link.link_id == link.link_id).execute()
    notifications.add(link.account.email, LinkNeedsCheck(name=links.describe_target(link)))
    return True


def _apply_to_share(share_id: str, records: JournalRecords) -> bool:
    """Delete a share that's missing from the file, or else apply the stricter permission and earlier expiry."""
    share = Share.get_or_none(Share.share_id == share_id)
    if share is None:
        return False
    later = records.rows[Share].get(share_id)
    if later is None:
        share.delete_instance()
        return True
    permission = stricter_permission(share.permission, later["permission"])
    until_at = earlier_expiry(share.until_at, later["until_at"])
    Share.update(permission=permission, until_at=until_at).where(Share.share_id == share_id).execute()
    return bool(permission != share.permission or until_at != share.until_at)


def _end_folder_offer(offer_id: str, _records: JournalRecords) -> bool:
    return bool(FolderOffer.delete().where(FolderOffer.offer_id == offer_id).execute())


def _report_shared_file(shared_id: str, entry_id: str) -> bool:
    """Notify the owner that a file is back in a share. See `withdrawals` for why the share stays active."""
    entry = withdrawals.find_reshared_entry(shared_id, entry_id)
    if entry is None:
        return False
    notifications.add(entry.account.email, FilesSharedAgain(path=tree.get_owner_path(entry.entry_id)))
    return True


def _apply_to_block_list(account_id: str, records: JournalRecords, *, may_unblock: bool = True) -> bool:
    """Make the account's block list match the file. Anyone who is unblocked has to be accepted again."""
    account = Account.get_or_none(Account.account_id == account_id, users.IS_NOT_REMOVED)
    later = records.rows[Account].get(account_id)
    if account is None or later is None or not later["root_id"]:
        return False
    contact_rows = [row for row in records.rows[Contact].values() if row["email"] == later["email"]]
    typed_emails = {row["other_email"]: row["typed_email"] for row in contact_rows if row["consent"] == BLOCKED}
    later_emails = set(typed_emails)
    restored_emails = set(contacts.map_blocked(account.email))
    if not may_unblock:
        later_emails |= restored_emails
    for email in later_emails - restored_emails:
        contacts.set_consent(account.email, email, BLOCKED, typed_email=typed_emails[email])
    for email in restored_emails - later_emails:
        contacts.set_consent(account.email, email, WAITING)
    return later_emails != restored_emails


def _remove_album_member(member_id: str, _records: JournalRecords) -> bool:
    return bool(AlbumMember.delete().where(AlbumMember.member_id == member_id).execute())


def _revoke_access_key(key_id: str, _records: JournalRecords) -> bool:
    return bool(AccessKey.delete().where(AccessKey.key_id == key_id).execute())


def _apply_to_forwarder(setting_name: str, records: JournalRecords) -> bool:
    later = records.rows[SiteSetting].get(setting_name)
    return forwarder.replay(later["value"] if later else "{}")


def _remove_passkey(passkey_id: str, _records: JournalRecords) -> bool:
    Session.delete().where(Session.passkey_id == passkey_id).execute()
    return bool(Passkey.delete().where(Passkey.passkey_id == passkey_id).execute())


def _remove_oidc_link(link_id: str, _records: JournalRecords) -> bool:
    Session.delete().where(Session.oidc_link_id == link_id).execute()
    return bool(OidcLink.delete().where(OidcLink.link_id == link_id).execute())


def _sign_out_session(session_id: str, _records: JournalRecords) -> bool:
    """Delete a session. Return False, because summaries don't count sessions."""
    Session.delete().where(Session.session_id == session_id).execute()
    return False


def _revoke_certificate(serial: str, records: JournalRecords) -> bool:
    """Revoke a node's certificate by copying its whole row from `records`.

    A certificate issued after the backup has no row here to update, and is accepted unless it's listed as revoked.
    """
    later = records.rows[Certificate].get(serial)
    if later is None:
        return False
    Certificate.delete().where(Certificate.serial == serial).execute()
    Certificate.insert(**later).execute()
    return True


def _revoke_admin_keys(records: JournalRecords) -> None:
    digests = [row["digest"] for row in records.rows[AdminKey].values() if row["revoked_at"] is not None]
    AdminKey.update(revoked_at=now()).where(AdminKey.digest.in_(digests), AdminKey.revoked_at.is_null()).execute()


def _withdraw_invitation(email: str, _records: JournalRecords) -> bool:
    return invitations.withdraw(email)


HANDLERS: dict[RevocationKind, Callable[[str, JournalRecords], bool]] = {
    RevocationKind.TAKEDOWN: _apply_to_takedown,
    RevocationKind.ACCOUNT: _apply_to_account,
    RevocationKind.LINK: _apply_to_link,
    RevocationKind.SHARE: _apply_to_share,
    RevocationKind.FOLDER_OFFER: _end_folder_offer,
    RevocationKind.BLOCK_LIST: _apply_to_block_list,
    RevocationKind.ALBUM_MEMBER: _remove_album_member,
    RevocationKind.ACCESS_KEY: _revoke_access_key,
    RevocationKind.FORWARDER: _apply_to_forwarder,
    RevocationKind.PASSKEY: _remove_passkey,
    RevocationKind.OIDC_LINK: _remove_oidc_link,
    RevocationKind.SESSION: _sign_out_session,
    RevocationKind.CERTIFICATE: _revoke_certificate,
    RevocationKind.INVITATION: _withdraw_invitation,
}

# Handlers for an entry that was withdrawn from a link or share. They take the subject and the entry's ID.
WITHDRAWAL_HANDLERS: dict[RevocationKind, Callable[[str, str], bool]] = {
    RevocationKind.LINKED_FILE: _suspend_link,
    RevocationKind.SHARED_FILE: _report_shared_file,
}

# Handlers for the part of a revocation that still applies when this database has a later change to the same subject.
# For the other kinds, that later change has already revoked the same thing.
RESTRICT_HANDLERS: dict[RevocationKind, Callable[[str, JournalRecords], bool]] = {
    RevocationKind.TAKEDOWN: _restrict_by_takedown,
    RevocationKind.ACCOUNT: _restrict_account,
    RevocationKind.LINK: _apply_to_link,
    RevocationKind.SHARE: _apply_to_share,
    RevocationKind.BLOCK_LIST: partial(_apply_to_block_list, may_unblock=False),
}
