"""Correct stored timestamps that were written by an incorrect clock.

Each timestamp column has a limit on how far in the future it can be. The comment on each limit describes what an
incorrect timestamp would cause. A test checks that this file mentions every timestamp column. These columns don't need
a limit, because a future value has only the following effect:

    Pace.due_at                 is ignored if it is more than one burst ahead
    Account.exported_at         is replaced by the next export
    Notice.created_at           delays giving up on an email that can't be sent
    Copy.created_at             counts as old, so it can't hide a missing copy
    Chunk.released_at           starts the chunk's grace period when its last file is erased
    Chunk.created_at            counts as older than all backups if it is after the chunk's last use
    Event.at, TeamDownload.at   are shown as written, and the row is kept for `event_days` from then
    Version.created_at          takes up one hourly, daily or weekly slot among the extra versions
    FreedName.vacated_at        makes a save create a new file, or continue the old one once the clock reaches it
    FormerState.ended_at, FormerState.created_at, Rewind.target_at make a rewind undo more, as its preview shows
    Link.reopened_at, AlbumMember.added_at make a rewind withhold more, as its preview also shows
    Share.reopened_at, AccessKey.reopened_at hide more previous versions, and the first makes a rewind withhold more
    RewindHold.held_at          protects nothing until its hold ends
    DisplacedEntry.trashed_at, DisplacedEntry.restored_at let a restored entry follow its folder for longer
    Cluster.backup_made_at      changes which days are reconciled with Campay after a restore
    Payment.completed_at        attributes the revenue to a different day
    Payment.claimed_at          makes a renewal that was claimed in time look late
    StorageGrant.converts_before lets an upgrade convert a plan that was credited after its order
    IncomingTransaction.created_at, IncomingReversal.created_at keep their rows for longer
    IncomingTransaction.occurred_at, IncomingReversal.latest_at come from the mobile network
    IncomingTransaction.changed_at causes the row's next change to be dated after it
    RejectedSale.rejected_at    keeps its warning until the customer buys or the capacity grows
    LastDelivery.delivered_at   is replaced by the next delivery
    Payment.from_at, Payment.until_at record what the receipt said
    Plan.until_at, Plan.ended_at, Plan.settled_at are recalculated at Plan.check_at
    ChangeLog.tried_at          makes the next restore test due
    ChangeLog.passed_at         delays repeating an interrupted restore test
    ChangeLog.position_at, ChangeLog.behind_since_at are replaced by the next segment
    AbandonedTimeline.made_at, AbandonedTimeline.replayed_until_at mirror the times in the log on the nodes
    Original.created_at         keeps its row for longer if the account has too many
    AccessKey.reminded_at       makes the next reminder due
    ConsoleSignOut.ended_at     keeps its row for longer
    Revocation.recorded_at      keeps its row for longer, and its subject's next change is dated after it
    InvitationLimit.recorded_at, RetiredShare.recorded_at keep their rows for longer
    TeamPlacement.recorded_at   keeps its row for longer, and its entry's next move is dated after it
    ErasedAccount.erased_at     keeps the hash of its address for as long as its event
    LastRestore.restored_at     makes the comparisons with Campay continue for longer
    SignUpChange.changed_at     causes the sign-up rule's next change to be dated after it
    SearchIndex.created_at      makes new files wait for the admin, like existing ones
    Certificate.issued_at, Certificate.expires_at mirror the dates in the certificate
    Clock.seen_at, Clock.lowest_at, Clock.highest_at are how gateways detect a jump
    Downtime.began_at, Downtime.ended_at are deleted when the clock goes back
    Link.last_used_at, AccessKey.last_used_at, MissingFile.refused_at are replaced on the next use

For these columns, all that matters is whether they are set:

    Account.disabled_at, AdminKey.revoked_at, Certificate.revoked_at, Cluster.sealing_since_at, Entry.purged_at,
    Node.draining_at, Node.scrub_asked_at, Stray.doomed_at, AccessKey.deletion_emailed_at

These columns are only used for display, sorting and searching:

    Acceptance.accepted_at,
    Account.created_at, Account.last_login_at, AdminKey.created_at, Album.created_at, Cluster.created_at,
    Entry.created_at, Entry.modified_at, Invitation.created_at, Invite.created_at, Media.taken_at, Payment.refunded_at,
    RemovedNode.removed_at, Session.created_at, Session.last_used_at, Voucher.created_at, Upload.created_at,
    Report.reported_at, FolderOffer.created_at, FolderTransfer.transferred_at,
    ListedNotice.created_at, Media.changed_at, Passkey.created_at, Passkey.last_used_at, SideFile.taken_at,
    OidcLink.created_at, OidcLink.last_used_at
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from peewee import SQL, Case, Cast, Field, Select, fn

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts import otp, sessions, sign_in_links
from cloudgrpc.core.accounts.device_links import USED_NONCE_RETENTION_US
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.webdav.locks import MAX_TIMEOUT_S
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import (
    AccessKey,
    Account,
    AdminKey,
    DeletingKey,
    MailedCode,
    OperatorLink,
    OtpChallenge,
    Proof,
    SentSms,
    Session,
    UsedChallenge,
)
from cloudgrpc.gateway.meta.backups.models import AbandonedTimeline, Backup, ChangeLog, NodeBackup
from cloudgrpc.gateway.meta.files import folder_copies
from cloudgrpc.gateway.meta.files.models import Arrival, Entry, FormerState, Rewind, RewindHold, Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.links.models import Link, LinkDownload
from cloudgrpc.gateway.meta.models import DATABASE, Cluster, Lease
from cloudgrpc.gateway.meta.monitoring.models import OverloadWarning
from cloudgrpc.gateway.meta.nodes.models import Invite, Node
from cloudgrpc.gateway.meta.payments.models import (
    Countdown,
    IncomingTransaction,
    LastClaim,
    Payment,
    Plan,
    StorageGrant,
)
from cloudgrpc.gateway.meta.replication.models import AuditRange, Chunk, Stray
from cloudgrpc.gateway.meta.retention.models import RetentionReduction
from cloudgrpc.gateway.meta.sharing import folder_offers
from cloudgrpc.gateway.meta.sharing.models import FolderOffer, Share, ShareName
from cloudgrpc.gateway.meta.sharing.share_names import RESERVED_US
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.gateway.meta.webdav import failed_uploads
from cloudgrpc.gateway.meta.webdav.models import DavLock, FailedUpload

# Tolerance for timestamps that other transactions store while this one is running.
SLACK_US = 5_000_000


@dataclass(frozen=True)
class MaxDurations:
    """The maximum duration of each lifetime or delay that the gateway sets."""

    lease_us: int
    # Maximum interval between Campay status checks for a payment.
    poll_us: int
    invite_us: int
    session_us: int
    lasting_session_us: int
    upload_us: int
    resumable_upload_us: int
    closed_account_us: int
    grace_us: int


@dataclass(frozen=True, eq=False)
class TimestampLimit:
    """How far in the future a column can be, for the rows that match `rows`.

    A later timestamp is clamped to this limit, or set to the current time if `ends` is true.
    """

    column: Field[Any]
    span_us: int = 0
    rows: Any = True
    ends: bool = False

    def is_exceeded(self, latest: Any) -> Any:
        return (self.column > latest + self.span_us) & self.rows

    def enforce(self, now: int) -> None:
        value = now if self.ends else now + self.span_us
        self.column.model.update({self.column: value}).where(self.is_exceeded(now + SLACK_US)).execute()


@dataclass(frozen=True, eq=False)
class FutureJobLimit(TimestampLimit):
    """A limit that makes jobs due immediately if their creation time is in the future.

    Such jobs can't have been delayed for a real reason.
    """

    def is_exceeded(self, latest: Any) -> Any:
        # The condition on `due_at` lets the database use its index.
        return (Job.due_at > latest) & (Job.created_at > latest) & self.rows

    def enforce(self, now: int) -> None:
        Job.update(created_at=now, due_at=now).where(self.is_exceeded(now + SLACK_US)).execute()


class TimestampRepair:
    """Corrects stored timestamps. Call its methods inside a transaction."""

    def __init__(self, max_durations: MaxDurations) -> None:
        self._waits = _build_wait_limits(max_durations)
        self._lifetimes = _build_lifetime_limits(max_durations)
        self._closing = TimestampLimit(Account.closes_at, max_durations.closed_account_us)
        # Use a single query, because this check is part of every run and rarely finds anything.
        self._exceeded = _prepare_exceeded_query([*self._waits, *self._lifetimes])

    def limit(self, now: int, *, is_confirmed: bool) -> None:
        """Clamp the timestamps that are too far in the future.

        Lifetimes are only clamped if the time is confirmed, because a clock that is behind would shorten them all.
        """
        limits = [*self._waits, *(self._lifetimes if is_confirmed else [])]
        for limit, is_exceeded in zip(limits, self._exceeded(now + SLACK_US)[0], strict=False):
            if is_exceeded:
                limit.enforce(now)

    def clamp_promised(self, now: int) -> None:
        """Clamp the dates that users have already been given.

        This is only justified if the clock was ahead, not if a setting has changed.

        A share, link or key with a creation time in the future is moved to start now and keeps its duration:
        Share.created_at, Share.until_at, Link.created_at, Link.until_at, AccessKey.created_at, AccessKey.until_at.

        A future Arrival.arrived_at would hide versions that members have seen. A future Version.replaced_at would show
        a version to people who get access later, so it goes back to the last time that's known to be safe. A name
        must end before the shares, links and arrivals that now start here, so FormerState.deleted_at says that it did.
        """
        shown_until = fn.COALESCE(FormerState.deleted_at, FormerState.ended_at)
        FormerState.update(deleted_at=now - 1).where(shown_until > now + SLACK_US).execute()
        Arrival.update(arrived_at=now).where(Arrival.arrived_at > now + SLACK_US).execute()
        last_safe_at = Case(None, [(Version.created_at < now, Version.created_at)], 0)
        Version.update(replaced_at=last_safe_at).where(Version.replaced_at > now + SLACK_US).execute()
        self._closing.enforce(now)
        for table in (Share, Link, AccessKey):
            is_in_future = table.created_at > now + SLACK_US
            table.update(until_at=table.until_at - table.created_at + now, created_at=now).where(is_in_future).execute()

    def postpone(self, first_at: int, last_at: int, by_us: int) -> None:
        """Extend lifetimes that started while the clock was behind, so they don't expire when it is corrected."""
        for limit in (*self._lifetimes, self._closing):
            column = limit.column
            began_while_behind = column.between(first_at + limit.span_us, last_at + limit.span_us) & limit.rows
            column.model.update({column: column + by_us}).where(began_while_behind).execute()


def _build_wait_limits(max_durations: MaxDurations) -> list[TimestampLimit]:
    """Return the limits for timestamps that can be brought forward without losing anything."""
    return [
        # All maintenance would stop.
        TimestampLimit(Lease.until_at, max_durations.lease_us, ends=True),
        # The admin would be warned about an overload that ended long ago.
        TimestampLimit(OverloadWarning.until_at, max_durations.lease_us, ends=True),
        # rclone couldn't delete the file.
        TimestampLimit(FailedUpload.until_at, failed_uploads.RECORD_US),
        # The row would never be deleted.
        TimestampLimit(UsedChallenge.expires_at, USED_NONCE_RETENTION_US),
        # A payment would stay open.
        TimestampLimit(Payment.look_at, max_durations.poll_us, ends=True),
        # An account would keep storage that has expired.
        TimestampLimit(Plan.check_at, DAY_US, ends=True),
        # A dead node would stay online.
        TimestampLimit(Node.last_heartbeat_at),
        # An unreachable node would stay online.
        TimestampLimit(Node.answered_at),
        # Repair would be delayed.
        TimestampLimit(Node.offline_since_at),
        # Extra copies would be kept for too long.
        TimestampLimit(Node.absence_ended_at),
        # Probation would be delayed for a node that has no chunks.
        TimestampLimit(Node.distrusted_at),
        # Inventories would stop.
        TimestampLimit(Node.inventory_at),
        # Inventories would repeat continuously.
        TimestampLimit(Node.inventory_asked_at),
        # The warning about a duplicate node would stay.
        TimestampLimit(Node.duplicate_seen_at),
        # A range wouldn't be recounted.
        TimestampLimit(AuditRange.counted_at),
        # Proofs would stop.
        TimestampLimit(Node.proved_at),
        # Scrubs would stop.
        TimestampLimit(Node.scrub_began_at),
        # The `repair_delay_s` setting would have no effect.
        TimestampLimit(Cluster.repair_asked_at),
        # The email budget would stay exhausted.
        TimestampLimit(MailedCode.sent_at),
        # The SMS budget would stay exhausted.
        TimestampLimit(SentSms.sent_at),
        # A receipt, a preview or an abandoned rewind would wait until the clock reached the incorrect time.
        FutureJobLimit(Job.created_at, rows=Job.kind.in_(list(jobs.KINDS)) & Job.lease_id.is_null()),
        # An older job would be delayed.
        TimestampLimit(Job.due_at, jobs.MAX_DELAY_US, Job.kind.in_(list(jobs.KINDS)), ends=True),
        # A dead gateway would keep its lease.
        TimestampLimit(Job.due_at, jobs.MAX_LEASE_US, Job.lease_id.is_null(False)),
        # A warning would be shown for too long.
        TimestampLimit(Job.given_up_at, rows=queue.is_given_up()),
        # These two would delay the email about a mass change.
        TimestampLimit(DeletingKey.began_at),
        TimestampLimit(DeletingKey.since_at),
        # Versions would be kept for too long.
        TimestampLimit(DeletingKey.held_at),
        # The rewind could not be undone.
        TimestampLimit(Rewind.began_at),
        # A mass change would go unnoticed.
        TimestampLimit(DeletingKey.counts_from_at, DAY_US, ends=True),
        # A hold would keep versions for too long.
        TimestampLimit(RewindHold.until_at, 7 * DAY_US),
        # A visitor could keep downloading for too long.
        TimestampLimit(LinkDownload.began_at),
        # A file would stay locked.
        TimestampLimit(DavLock.until_at, MAX_TIMEOUT_S * 1_000_000),
        # A folder would stay read-only after its transfer had crashed.
        TimestampLimit(FolderOffer.running_until_at, folder_copies.ABANDONED_US, ends=True),
        # These would keep a code or token valid for too long.
        TimestampLimit(OtpChallenge.expires_at, otp.VALID_US),
        TimestampLimit(OperatorLink.expires_at, sign_in_links.VALID_US),
        TimestampLimit(Session.pairing_expires_at, sessions.PAIRING_VALID_US),
        TimestampLimit(Proof.expires_at, otp.PROOF_VALID_US),
        TimestampLimit(Proof.peer_expires_at, otp.PEER_PROOF_VALID_US),
        TimestampLimit(Invite.expires_at, max_durations.invite_us),
    ]


def _build_lifetime_limits(max_durations: MaxDurations) -> list[TimestampLimit]:
    """Return the limits for timestamps that could cause data loss if brought forward, or are also records."""
    # This matches all uploads, but lets the database use the index.
    uploads = Upload.state.in_(("open", "committed", "abandoned"))
    return [
        # A purchase would last longer.
        TimestampLimit(StorageGrant.granted_at, rows=StorageGrant.is_timed),
        # Later purchases would be dated after the refund.
        TimestampLimit(StorageGrant.taken_back_at, rows=StorageGrant.is_timed),
        # The email about a phone that has stopped backing up would be delayed.
        TimestampLimit(AccessKey.last_photo_at),
        # A lower retention setting would wait for longer.
        TimestampLimit(RetentionReduction.noticed_at),
        # The next warning would be delayed.
        TimestampLimit(Countdown.stepped_at),
        # The deletion would be delayed.
        TimestampLimit(Countdown.seen_at),
        # The payment would count against the daily cap until then.
        TimestampLimit(IncomingTransaction.auto_confirmed_at),
        # Later claims wouldn't raise an alert.
        TimestampLimit(LastClaim.claimed_at),
        # The trash would be emptied late. A deletion must also precede the shares, links and arrivals that
        # `clamp_promised` moves to the current time, or it would count as shown to them.
        TimestampLimit(Entry.trashed_at, -1),
        # What a backup key deleted would be kept for too long.
        TimestampLimit(Entry.kept_at, -1, rows=Entry.kept_bytes.is_null(False)),
        # A share that has ended would be listed for too long.
        TimestampLimit(ShareName.ended_at),
        # An offer would stay open for too long.
        TimestampLimit(FolderOffer.until_at, folder_offers.LIFETIME_US),
        # The name of a share that has ended would be released late.
        TimestampLimit(ShareName.check_at, RESERVED_US),
        # These two would delay the deletion of unused chunks.
        TimestampLimit(Chunk.unreferenced_at),
        TimestampLimit(Stray.first_seen_at),
        # These two would keep a backup's chunks for too long.
        TimestampLimit(Backup.began_at),
        TimestampLimit(Backup.made_at),
        # No new restore points would be kept from the change log.
        TimestampLimit(NodeBackup.began_at),
        # These two would keep erased data in the backups on the nodes for too long.
        TimestampLimit(NodeBackup.erased_at),
        TimestampLimit(ChangeLog.created_at),
        # An abandoned timeline would keep erased data on the nodes for too long.
        TimestampLimit(AbandonedTimeline.expires_at, max_durations.grace_us),
        # A restored cluster would keep waiting for its nodes.
        TimestampLimit(Cluster.restored_at),
        # These two would delay a scrub.
        TimestampLimit(Node.registered_at),
        TimestampLimit(Node.scrubbed_at),
        # Later uses of the key would be hidden.
        TimestampLimit(AdminKey.last_used_at),
        # The Campay search would cover the wrong days.
        TimestampLimit(Payment.created_at, rows=Payment.look_at.is_null(False)),
        # A session would expire late.
        TimestampLimit(Session.expires_at, max_durations.session_us, Session.renewal_us == 0),
        TimestampLimit(
            Session.expires_at,
            max_durations.lasting_session_us,
            Session.renewal_us.between(1, max_durations.lasting_session_us),
        ),
        TimestampLimit(
            Session.expires_at, sessions.NO_EMAIL_SESSION_US, Session.renewal_us > max_durations.lasting_session_us
        ),
        # Quota would stay reserved.
        TimestampLimit(Upload.lease_until_at, max_durations.upload_us, uploads & ~Upload.is_resumable),
        TimestampLimit(Upload.lease_until_at, max_durations.resumable_upload_us, uploads & Upload.is_resumable),
    ]


def _prepare_exceeded_query(limits: list[TimestampLimit]) -> prepared.PreparedQuery[[int], list[tuple[int, ...]]]:
    @prepared.rows(tuple[int, ...])
    def query(latest: int) -> Select:
        beyond = [
            limit.column.model.select(SQL("1")).where(limit.is_exceeded(Cast(latest, "BIGINT"))) for limit in limits
        ]
        return Select(columns=[fn.EXISTS(one) for one in beyond]).bind(DATABASE)

    return query
