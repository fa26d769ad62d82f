"""The event catalogue.

An event's type is the part of its code before any slash, and the type's severity (`gravity`) comes from its first
entry. An event's fields are stored as its details, so they must not contain secrets or be renamed once released.
"""

from typing import ClassVar
lazy from collections.abc import Iterable

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.config import DEFAULT_CURRENCY
from cloudgrpc.core.files.link_policy import ACCESS
from cloudgrpc.core.units import FORMATS, format_minute, parse_unix_ms
from cloudgrpc.errors import (
    CATALOGUE,
    AdminRoleTooLow,
    CloudError,
    CodeSpent,
    InvalidField,
    Limit,
    NotSignedIn,
    QuotaExceeded,
)

# The maximum number of event types in one request's filter.
MAX_TYPES = 100

# The type prefix for events about rejected requests. It's followed by the error code.
REJECTION_PREFIX = "refused."

RECORDED_ERRORS = (NotSignedIn, Limit, CodeSpent, AdminRoleTooLow)

PERMISSION_LABELS = {"read": "for viewing", "write": "for viewing and editing"}


class ClusterEvent(Entry):
    formats: ClassVar = FORMATS | {
        "time": lambda text: format_minute(parse_unix_ms(text) * 1000),
        "list": ", ".join,
        "access": ACCESS.__getitem__,
        "allowed": PERMISSION_LABELS.__getitem__,
        "link": lambda is_invitation: "an invitation link" if is_invitation else "a public link",
    }
    shown_in = Shown.CONSOLE

    @property
    def kind(self) -> str:
        return self.code.partition("/")[0]


class AccountEvent(ClusterEvent):
    """An event that customers can see in their account history."""

    # The web app has its own shorter messages for these events, which the admin console also uses.
    shown_in = Shown.IN_ENGLISH


# The catalogue is easier to scan without blank lines.
# fmt: off
class SizeEvent(ClusterEvent):
    bytes: int
class EmailAddressEvent(ClusterEvent):
    email: str
class UserEvent(EmailAddressEvent, AccountEvent): ...
class PathEvent(AccountEvent):
    path: str
class EntryEvent(PathEvent):
    entry_id: str
class VersionEvent(PathEvent):
    file_id: str
    version: int
class LinkEvent(EntryEvent):
    link_id: str
    is_invitation: bool
class PaymentEvent(UserEvent, SizeEvent):
    payment_id: str
    status: str
    amount_xaf: int
    currency: str = DEFAULT_CURRENCY
    mode: str
    tier_name: str
    reference: str
    reason: str
    # Admin-only text that the customer doesn't see.
    for_operators: str
class AccessEvent(ClusterEvent):
    accounts: int
    links: int
    shares: int
class NodeEvent(ClusterEvent):
    node_id: str
class ChunkEvent(NodeEvent):
    chunk_id: str
class InventoryEvent(NodeEvent):
    unknown: int
    files: int

# Accounts.
class AccessKeyAdded(AccountEvent):
    code = "access_key.added"
    words = (
"the access key {name} was created with read[{read_only:unless} and write] access to {folder}[ until "
    "{until:time}]"
)
    name: str
    key_id: str
    folder: str
    until: str
    read_only: bool
    for_backups: bool
class AccessKeyRevoked(AccountEvent):
    code = "access_key.ended"
    words = "the access key {name} was revoked"
    name: str
    key_id: str
class AccessKeyResumed(AccountEvent):
    code = "access_key.resumed"
    words = "the access key {name} was turned back on"
    name: str
    key_id: str
class ImportStarted(AccountEvent):
    code = "account.import_begun"
    words = "an admin accessed the account to import the folder {name}"
    name: str
class PasskeyAdded(AccountEvent):
    code = "passkey.added"
    words = "a passkey was added"
    passkey_id: str
class PasskeyRemoved(PasskeyAdded):
    code = "passkey.removed"
    words = "a passkey was removed"
class OidcLinked(AccountEvent):
    code = "oidc.linked"
    words = "an identity at {issuer} was linked for signing in"
    issuer: str
class OidcUnlinked(OidcLinked):
    code = "oidc.unlinked"
    words = "the link to an identity at {issuer} was removed"
class UserEnrolled(UserEvent):
    code = "account.enrolled"
    words = "{email} signed up"
class AccountCreated(UserEvent):
    code = "account.enrolled/by_operator"
    words = "an account was created for {email}"
class TeamCreated(AccountEvent):
    code = "team.created"
    words = "the team {name} was created"
    name: str
class AccountRenamed(UserEvent):
    code = "account.renamed"
    words = "{email} changed their account name"
class AccountRenamedByAdmin(UserEvent):
    code = "account.renamed/by_operator"
    words = "the account name for {email} was changed"
class EmailAddressChanged(UserEvent):
    code = "account.moved"
    words = "the account's email address was changed from {before} to {email}"
    before: str
class AccountClosedEvent(UserEvent):
    code = "account.closed"
    words = "{email} closed their account"
    closes_at: int
class AccountReopened(UserEvent):
    code = "account.reopened"
    words = "{email} reopened their account"
class AccountReopenedByAdmin(UserEvent):
    code = "account.reopened/by_operator"
    words = "the closed account {email} was reopened"
class AccountRemovalScheduledEvent(UserEvent):
    code = "account.closed/by_operator"
    words = "the account {email} was scheduled for deletion"
    closes_at: int
class AccountRemoved(UserEvent, SizeEvent):
    code = "account.removed"
    words = "the account {email} was removed"
class QuotaChanged(UserEvent):
    code = "quota.changed"
    words = "the storage quota for {email} was changed from {before_bytes:size} to {after_bytes:size}"
    before_bytes: int
    after_bytes: int
class AccountDisabledEvent(UserEvent):
    code = "user.disabled"
    words = "the account {email} was disabled[: {reason}]"
    reason: str
    sessions_ended: int
class AccountEnabled(UserEvent):
    code = "user.enabled"
    words = "the account {email} was re-enabled"
class FilesExported(UserEvent):
    code = "account.exported"
    words = "an admin is keeping an unencrypted copy of {email}'s files"
class UserSignedIn(UserEvent):
    code = "session.started"
    words = "{email} signed in"
class SignInLinkCreated(UserEvent):
    code = "sign_in_link.made"
    words = "a sign-in link was created for {email}"
class SignInLinkUsed(UserEvent):
    code = "sign_in_link.used"
    words = "the sign-in link for {email} was used"
class PairingCodeCreated(UserEvent):
    code = "pairing_code.made"
    words = "{email} created a pairing code to sign in on another device"
class PairingCodeUsed(UserEvent):
    code = "pairing_code.used"
    words = "the pairing code for {email} was used on another device"
class UserSignedOut(UserEvent):
    code = "session.ended"
    words = "{email} signed out"
class SessionSignedOut(UserEvent):
    code = "session.ended/one"
    words = "{email} signed out of a session"
    session_id: str
class OtherSessionsSignedOut(UserEvent):
    code = "session.ended/others"
    words = "{email} signed out of all other sessions"
    ended: int
class SessionExpired(UserEvent):
    code = "session.expired"
    words = "a session for {email} expired"

# Files.
class FileUploaded(VersionEvent, SizeEvent):
    code = "file.uploaded"
    words = "{path} was uploaded"
class UploadAborted(AccountEvent):
    code = "upload.abandoned"
    words = "an upload of {name} was aborted"
    name: str
class SidecarTooLarge(PathEvent):
    code = "sidecar.too_large"
    words = "{path} is too large for a sidecar file, so it won't date or hide its photo"
class FolderCreated(PathEvent):
    code = "folder.made"
    words = "the folder {path} was created"
    folder_id: str
class AttributesChanged(EntryEvent):
    code = "entry.changed"
    words = "the modification time or file mode of {path} was changed"
class EntryCopied(EntryEvent, SizeEvent):
    code = "entry.copied"
    words = "{source} was copied to {path}"
    source: str
    files: int
    folders: int
class EntryMoved(EntryEvent):
    code = "entry.moved"
    words = "{source} was moved to {path}"
    source: str
class EntryTrashed(EntryEvent):
    code = "entry.trashed"
    words = "{path} was moved to the trash"
class EntryRestored(EntryEvent):
    code = "entry.restored"
    words = "{path} was restored from the trash"
class FileSavedAgain(EntryEvent):
    code = "entry.restored/saved"
    words = "{path} was saved again and kept its previous versions, links and shares"
class FolderRewound(EntryEvent):
    code = "folder.rewound"
    words = "{path} was rewound to {moment:minute}"
    moment: int
class EntryPurged(EntryEvent, SizeEvent):
    code = "entry.purged"
    words = "{path} was permanently deleted"
class EntryKept(EntryPurged):
    code = "entry.purged/kept"
    words = "{path} was deleted by a backup app"
class TemporaryFilePurged(EntryEvent):
    code = "entry.purged/temporary"
    words = "the temporary file {path} was permanently deleted"
class EmptyFolderRemoved(EntryEvent):
    code = "entry.purged/empty"
    words = "the empty folder {path}, left by an S3 app, was removed"
class TrashEmptied(SizeEvent, AccountEvent):
    code = "trash.emptied"
    words = "the trash was emptied (items permanently deleted: {entries})"
    entries: int  # type: ignore[assignment]  # a released name
class TrashExpired(EntryEvent, SizeEvent):
    code = "trash.ended"
    words = "{path} expired in the trash and was permanently deleted"
class VersionCorrected(VersionEvent):
    code = "version.corrected"
    words = "version {version} of {path} was uploaded with an incorrect checksum; check its contents"
class VersionDeleted(VersionEvent, SizeEvent):
    code = "version.deleted"
    words = "version {version} of {path} was permanently deleted"
class VersionRestored(VersionEvent):
    code = "version.restored"
    words = "version {restored} of {path} was restored"
    restored: int
class VersionsDeleted(EntryEvent, SizeEvent):
    code = "versions.deleted"
    words = "previous versions in {path} were permanently deleted ({versions} in total)"
    versions: int
class VersionsPruned(PathEvent, SizeEvent):
    code = "versions.ended"
    words = "previous versions of {path} were deleted to stay within the version limit ({versions} in total)"
    file_id: str
    versions: int
class VersionsDropped(VersionsPruned):
    code = "versions.ended/full"
    words = "previous versions of {path} were deleted because storage was full ({versions} in total)"
class AutoFreeChanged(AccountEvent):
    code = "storage.auto_free"
    words = "“Free up space automatically” was turned [{enabled:if}on][{enabled:unless}off]"
    enabled: bool
class StorageFreed(PathEvent, SizeEvent):
    code = "storage.freed"
    words = (
"{bytes:size} was freed up to make room for {path} (items in the trash: {entries}, previous versions: "
    "{versions})"
)
    entries: int  # type: ignore[assignment]  # a released name
    versions: int
class ExcessDeleted(SizeEvent, AccountEvent):
    code = "storage.removed"
    words = "{bytes:size} was deleted because the account had been over its storage quota for a long time"

# Shares and links.
class EntryShared(EntryEvent, UserEvent):
    code = "share.made"
    words = "{path} was shared with {email} {permission:allowed}[ until {until:time}]"
    permission: str
    until: str
    link_id: str
class ShareChanged(EntryShared):
    code = "share.changed"
class SharingStopped(EntryEvent, UserEvent):
    code = "share.ended"
    words = "{path} is no longer shared with {email}"
class ShareExpired(SharingStopped):
    code = "share.ended/expired"
    words = "{path} is no longer shared with {email} because the share expired"
class CopyShared(EntryEvent):
    code = "share.copied"
    words = "a copy of {path} was shared"
class FolderOfferEvent(EntryEvent, UserEvent): ...
class FolderOffered(FolderOfferEvent):
    code = "folder.offered"
    words = "ownership of {path} was offered to {email}"
class FolderOfferWithdrawn(FolderOfferEvent):
    code = "folder.offer_ended"
    words = "the offer of {path} to {email} was withdrawn"
class FolderOfferDeclinedEvent(FolderOfferEvent):
    code = "folder.offer_ended/declined"
    words = "{email} declined the offer of {path}"
class FolderOfferExpired(FolderOfferEvent):
    code = "folder.offer_ended/expired"
    words = "the offer of {path} to {email} expired"
class FolderOfferLapsed(FolderOfferEvent):
    code = "folder.offer_ended/lapsed"
    words = "the offer of {path} to {email} was cancelled because access to the folder changed"
class FolderTransferred(FolderOfferEvent, SizeEvent):
    code = "folder.transferred"
    words = "ownership of {path} was transferred to {email}"
class FolderReceived(FolderOfferEvent, SizeEvent):
    code = "folder.transferred/received"
    words = "ownership of {path} was transferred from {email}"
    # The folder in the former owner's drive.
    original_id: str = ""
    original_parent_id: str = ""
    original_name: str = ""
class LinkCreated(LinkEvent):
    code = "link.made"
    words = "{is_invitation:link} to {path} was created: {access:access}[ until {until:time}]"
    access: str
    until: str
    has_password: bool
class LinkChanged(LinkCreated):
    code = "link.changed"
    words = "{is_invitation:link} to {path} was changed: {access:access}[ until {until:time}]"
class LinkDisabled(LinkEvent):
    code = "link.ended"
    words = "{is_invitation:link} to {path} was disabled"
class LinkUploadReceived(PathEvent, SizeEvent):
    code = "link.received"
    words = "{path} was uploaded through a public link"
    link_id: str
    file_id: str
class LinkModerated(EmailAddressEvent):
    code = "link.handled"
    words = "action was taken on {email}'s link[ {link_id}]: {action}[ ({reason})]"
    console_words = (
        "[{action:=review}A link shared by {email} was reviewed]",
        "[{action:=dismiss}No action was taken on a link shared by {email}]",
        "[{action:=take_down}A link shared by {email} was taken down]",
        "[{action:=restore}A link shared by {email} was restored]",
        "[{action:=suspend}Links shared by {email} were suspended]",
        "[{action:=resume}Links shared by {email} were restored]",
        "[ ({reason})]",
    )
    link_id: str
    action: str
    reason: str
class LinkDownloadLimitReached(PathEvent):
    code = "link.used_up"
    words = "a public link to {path} reached its download limit"
    link_id: str

# Payments.
class PaymentStarted(PaymentEvent):
    code = "payment.begun"
    words = "{email} started a payment for {tier_name} ({bytes:size})"
class PaymentRequested(PaymentEvent):
    code = "payment.processing"
    words = "{tier_name} ({bytes:size}): Campay was asked to collect {amount_xaf:,} {currency}"
class PaymentReferenced(PaymentEvent):
    code = "payment.referenced"
    words = "{tier_name} ({bytes:size}): the Campay reference is {reference}"
class PaymentCompleted(PaymentEvent):
    code = "payment.completed"
    gravity = "good"
    words = "{tier_name} ({bytes:size}) was purchased for {amount_xaf:,} {currency}"
class PaymentFailed(PaymentEvent):
    code = "payment.failed"
    words = "{tier_name} ({bytes:size}): {reason}"
class PaymentUnclearEvent(PaymentEvent):
    code = "payment.unclear"
    gravity = "warning"
    words = "{tier_name} ({bytes:size}): it's unclear whether the payment went through: {reason}"
class PaymentFlagged(PaymentEvent):
    code = "payment.attention"
    words = "{tier_name} ({bytes:size}): the payment is waiting for an admin"
    gravity = "warning"
class PaymentClaimed(PaymentEvent):
    code = "payment.claimed"
    words = "{tier_name} ({bytes:size}): {email} submitted transaction ID {reference}"
class PaymentConfirmed(PaymentEvent):
    code = "payment.confirmed"
    words = "{tier_name} ({bytes:size}): an admin confirmed transaction {reference}"
class PaymentAutoConfirmed(PaymentEvent):
    code = "payment.auto_confirmed"
    words = "{tier_name} ({bytes:size}): a forwarded payment SMS confirmed transaction {reference}"
class PaymentAttached(PaymentEvent):
    code = "payment.attached"
    words = "{tier_name} ({bytes:size}): an admin added another transaction ID"
class PaymentKept(PaymentEvent):
    code = "payment.kept"
    words = "{tier_name} ({bytes:size}): an admin reviewed transaction {reference} and kept the payment"
class PaymentRejected(PaymentEvent):
    code = "payment.refused"
    words = "{tier_name} ({bytes:size}): transaction {reference} was rejected: {reason}"
class PaymentCancelled(PaymentEvent):
    code = "payment.cancelled"
    words = "{tier_name} ({bytes:size}): the payment was cancelled"
class PaymentClosed(PaymentEvent):
    code = "payment.closed"
    words = "{tier_name} ({bytes:size}): the payment was closed: {reason}"
class PaymentRefunded(PaymentEvent):
    code = "payment.refunded"
    words = "{tier_name} ({bytes:size}): the payment was refunded ({reason})"
class PaymentMoneyReturned(PaymentEvent):
    code = "payment.money_returned"
    words = "{tier_name} ({bytes:size}): the money owed to the customer was marked as returned"
class PaymentReconciled(PaymentEvent):
    code = "payment.reconciled"
    words = "{tier_name} ({bytes:size}): an admin checked the payment with Campay"
class PlanExpired(SizeEvent, AccountEvent):
    code = "plan.ended"
    words = "{bytes:size} of storage expired"

# The remaining events are only visible to admins. First, sign-in and settings.
class SignInCodeCreated(EmailAddressEvent):
    code = "code.made"
    words = "a sign-in code was created for {email}"
class CodeUndelivered(EmailAddressEvent):
    code = "code.undelivered"
    words = "the sign-in code for {email} couldn't be delivered"
    gravity = "warning"
class CodeVerified(EmailAddressEvent):
    code = "code.verified"
    words = "{email} was verified"
class WrongCodeEntered(EmailAddressEvent):
    code = "code.wrong"
    words = "an incorrect sign-in code was entered for {email}"
    left: int
class EmailLimitReached(ClusterEvent):
    code = "mail.limited"
    words = "{warning} See [limits] codes_per_day."
    gravity = "warning"
    warning: Entry
    sent: int
class HostLimited(ClusterEvent):
    code = "mail.limited/host"
    words = (
"too many sign-in codes requested from {host} went unused, so it can now only request codes for existing accounts. "
"See [limits] codes_per_day."
)
    host: str
    sent: int
class UserInvited(EmailAddressEvent):
    code = "invitation.made"
    words = "{email} was invited"
class InvitationRevoked(EmailAddressEvent):
    code = "invitation.revoked"
    words = "the invitation for {email} was revoked"
class AdminKeyAdded(ClusterEvent):
    code = "admin_key.added"
    words = "the admin key {name} was created with the {role} role"
    name: str
    role: str
class AdminKeyRevoked(ClusterEvent):
    code = "admin_key.revoked"
    words = "the admin key {name} was revoked"
    name: str
class SiteChanged(ClusterEvent):
    code = "site.changed"
    words = "site settings were changed: {settings:list}"
    settings: dict[str, object]
class PaymentNumbersChanged(ClusterEvent):
    code = "places.changed"
    words = "the payment numbers were changed to: {places}"
    gravity = "warning"
    places: str
class TransactionsImported(ClusterEvent):
    code = "transactions.imported"
    words = "incoming transactions were added ({count} in total)"
    count: int
class ForwarderChanged(ClusterEvent):
    code = "forwarder.changed"
    words = (
        "the SMS forwarder was set to accept messages from {senders}[{has_new_key:if}, with a new key][{confirms:if}, "
        "and to confirm payments automatically]"
    )
    gravity = "warning"
    senders: str
    has_new_key: bool
    confirms: bool
class ForwarderDisconnected(ClusterEvent):
    code = "forwarder.disconnected"
    words = "the SMS forwarder's key was revoked"
class SmsLayoutLearned(ClusterEvent):
    code = "forwarder.layout_learned"
    words = "a new payment SMS format from {sender} was learned"
    sender: str
class SmsLayoutRemoved(ClusterEvent):
    code = "forwarder.layout_removed"
    words = "a learned payment SMS format from {sender} was removed"
    sender: str
class BalanceConfirmed(ClusterEvent):
    code = "forwarder.balance_confirmed"
    words = "the balance reported by {sender} was confirmed"
    sender: str
class TransactionExcluded(ClusterEvent):
    code = "transactions.excluded"
    words = "transaction {reference} was marked as not for storage"
    reference: str
class AnnouncementSent(ClusterEvent):
    code = "site.announced"
    words = "an announcement was sent to all {count} accounts: {text}"
    count: int
    text: str
class VouchersCreated(ClusterEvent):
    code = "voucher.made"
    words = "vouchers were created for {tier_name} ({count} in total)"
    tier_name: str
    count: int
class VoucherBatchRevoked(ClusterEvent):
    code = "voucher.batch_revoked"
    words = "a batch of vouchers for {tier_name} was revoked (unused vouchers: {count})"
    tier_name: str
    count: int
class VoucherRevoked(ClusterEvent):
    code = "voucher.revoked"
    words = "voucher {voucher_id} was revoked"
    voucher_id: str

# Backups, the clock and encryption.
class BackupCreated(SizeEvent):
    code = "backup.made"
    words = "the metadata was backed up"
    made_at: int
    rows: dict[str, int]
class BackupStored(SizeEvent):
    code = "backup.stored"
    words = "the metadata was backed up to {node_ids:list}"
    made_at: int
    node_ids: list[str]
class BackupFailed(ClusterEvent):
    code = "backup.failed"
    words = "the backup to the nodes failed: {reason}"
    reason: str
class BackupTested(ClusterEvent):
    code = "backup.tried"
    words = "a backup from the nodes was tested by restoring it to a temporary database"
class ClusterFound(ClusterEvent):
    code = "cluster.found"
    words = "the database is empty, but the nodes contain files from cluster {cluster_id}"
    cluster_id: str
class ClusterStopped(ClusterEvent):
    code = "cluster.stopped"
    words = "this server is read-only because the cluster is moving to another server"
class ClusterResumed(ClusterEvent):
    code = "cluster.resumed"
    words = "the move to another server was cancelled"
class ClusterReplaced(ClusterEvent):
    code = "cluster.replaced"
    words = "this server is read-only because another server has taken over"
class ClusterRestored(ClusterEvent):
    code = "cluster.restored"
    words = "the metadata for {cluster_id} was restored from a backup"
    cluster_id: str
    backup_made_at: int
    rows: dict[str, int]
class DatabaseRolledBack(ClusterEvent):
    code = "cluster.rolled_back"
    words = "the server is read-only because the nodes have changes that are missing from its database"
    state_at: int
    newer_at: int
class DatabaseMarkedReverted(ClusterEvent):
    code = "cluster.marked_reverted"
    words = "the database was marked as reverted to a snapshot, and everyone was signed out"
class FileRecovered(ClusterEvent):
    code = "backup.file_recovered"
    words = "a file was recovered from an abandoned timeline"
    version_id: str
class TimelineAbandoned(ClusterEvent):
    code = "backup.abandoned"
    words = "changes that are missing from the database are being kept on the nodes for now (abandoned timeline)"
    made_at: int
    expires_at: int
class TimelineGivenUp(ClusterEvent):
    code = "backup.given_up"
    words = "the remaining files on an abandoned timeline were marked for deletion"
    made_at: int
class ClusterReconciled(ClusterEvent):
    code = "cluster.reconciled"
    words = "the restored server is accepting writes again"
    not_waited_for: str
    chunks_lost: int
    files_lost: int
    files_unknown: int
class AccessCorrected(AccessEvent):
    code = "restore.corrected"
    words = (
"access that had been removed in a newer backup was revoked again (accounts: {accounts}, links: {links}, shares: "
"{shares})"
)
    backup_made_at: int
class AccessSuspended(AccessEvent):
    code = "restore.suspended"
    words = (
"access granted by the restored backup was suspended ([accounts: {accounts}, ]links: {links}, shares: {shares})"
)
    user: str
class AccessResumed(AccessSuspended):
    code = "restore.resumed"
    words = (
"access granted by the restored backup was re-enabled ([accounts: {accounts}, ]links: {links}, shares: "
    "{shares})"
)
class UnknownPaymentFound(ClusterEvent):
    code = "payment.unknown"
    words = "{transaction}"
    console_words = ("Payment {reference} is in Campay's records but is missing from the database",)
    transaction: str
    reference: str
    payment_id: str
class WebhookCalled(ClusterEvent):
    code = "webhook.called"
    words = "a webhook request for payment {payment_id} was received[{is_refused:if} and rejected]"
    payment_id: str
    is_refused: bool
    method: str
    field_names: list[str]
class PaymentsReplayed(ClusterEvent):
    code = "payments.replayed"
    words = "{payments} payments and {vouchers} vouchers were recovered from the nodes"
    payments: int
    vouchers: int
class RevocationsReplayed(ClusterEvent):
    code = "restore.revoked"
    words = "revocations made since the restored backup were recovered from the nodes ({count} in total)"
    count: int
    by_kind: dict[str, int]
class PaymentsCompared(ClusterEvent):
    code = "payments.compared"
    words = "payments made since the backup were checked against Campay: {missing} missing from this server"
    missing: int
class ClockJumped(ClusterEvent):
    code = "clock.jumped"
    words = "{finding}"
    console_words = ("The clock jumped or is out of sync[ by {seconds} s]",)
    gravity = "warning"
    finding: str
    seconds: int
class ClockConfirmed(ClusterEvent):
    code = "clock.confirmed"
    words = "the time was confirmed by {witness}"
    console_words = ("The time was confirmed",)
    gravity = "good"
    witness: str
class RetentionLowered(ClusterEvent):
    code = "retention.lowered"
    words = "{setting} was lowered from {old_value} to {new_value}"
    gravity = "warning"
    setting: str
    old_value: str
    new_value: str
class KeysRewrapped(ClusterEvent):
    code = "master_key.rewrapped"
    words = "the keys for {accounts} accounts were re-encrypted with master key {key_id}"
    singular_words = "the key for {accounts} account was re-encrypted with master key {key_id}"
    counted_by = "accounts"
    key_id: str
    accounts: int
class KeysRepaired(ClusterEvent):
    code = "keys.repaired"
    words = "{count} damaged encryption keys were replaced with good copies"
    singular_words = "{count} damaged encryption key was replaced with a good copy"
    counted_by = "count"
    gravity = "warning"
    count: int
class EncryptionStarted(ClusterEvent):
    code = "sealing.begun"
    words = "background encryption of existing data started"
class SearchDownloadsWaiting(ClusterEvent):
    code = "search.waiting"
    gravity = "warning"
    words = "content search is waiting for an admin to allow downloading up to {bytes:size} of existing files"
    bytes: int
class SearchDownloadsStarted(ClusterEvent):
    code = "search.started"
    words = "downloading existing files for content search was allowed"
class EncryptionFinished(ClusterEvent):
    code = "sealing.done"
    words = (
"all stored data is now encrypted; create a new backup, because older backups refer to chunks that will be "
    "deleted"
)

# Nodes and their certificates.
class NodeInvited(NodeEvent):
    code = "node.invited"
    words = "a join code was created for {node_id}"
class NodeJoined(NodeEvent):
    code = "node.joined"
    words = "{node_id} joined with {capacity_bytes:size} of capacity"
    gravity = "good"
    capacity_bytes: int
class NodeReturned(NodeEvent):
    code = "node.returned"
    words = "{node_id} is back online[ with {capacity_bytes:size} of capacity]"
    gravity = "good"
    capacity_bytes: int = 0
class NodeReachable(NodeEvent):
    code = "node.returned/reachable"
    words = "{node_id} is reachable again"
class NodeOffline(NodeEvent):
    code = "node.offline"
    words = "{node_id} went offline"
    gravity = "warning"
class NodeRevoked(NodeEvent):
    code = "node.offline/revoked"
    words = "{node_id} went offline because its certificates were revoked"
class NodeUnreachable(NodeEvent):
    code = "node.unreachable"
    words = "{node_id} is sending heartbeats, but no gateway can read from it"
class NodeReadOnly(NodeEvent):
    code = "node.read_only"
    words = "{node_id} isn't accepting new chunks[: {reason}]"
    gravity = "warning"
    reason: Entry | None
class NodeWritable(NodeEvent):
    code = "node.writable"
    words = "{node_id} is accepting chunks again[: {reason}]"
    gravity = "good"
    reason: Entry | None
class NodeReplaced(NodeEvent):
    code = "node.replaced"
    gravity = "warning"
    words = "{node_id} registered with a different data folder, so its copies are considered lost"
class ZoneChanged(NodeEvent):
    code = "node.zone"
    words = "{node_id} is [now in zone {zone}][{zone:unless}no longer in a zone]"
    zone: str
class NodeDistrusted(NodeEvent):
    code = "node.distrusted"
    gravity = "warning"
    words = (
"{node_id} couldn't return chunks it should have stored, so it won't receive new chunks and its copies will be "
    "recreated elsewhere"
)
class NodeTrusted(NodeEvent):
    code = "node.trusted"
    words = "{node_id} is trusted again and, like a new node, will receive more data as it proves reliable"
    gravity = "good"
class NodeLimited(NodeEvent):
    code = "node.limited"
    words = (
"the capacity of {node_id} is [now limited to {limit_bytes:size}][{limit_bytes:unless}no longer limited]"
)
    limit_bytes: int
class NodeUpgradeRequested(NodeEvent):
    code = "node.upgrade_asked"
    words = "the upgrade of {node_id} was [{is_cancelled:if}cancelled][{is_cancelled:unless}started]"
    is_cancelled: bool
class NodeUpgradeFailed(NodeEvent):
    code = "node.upgrade_failed"
    words = "the upgrade of {node_id} failed: {reason}"
    reason: str
class NodeDraining(NodeEvent):
    code = "node.draining"
    words = "{node_id} is being drained: it won't receive new chunks, and its copies will move to other nodes"
    copies_wanted: int
class NodeUndrained(NodeEvent):
    code = "node.undrained"
    words = "{node_id} is no longer being drained and will receive new chunks again"
class NodeDrained(NodeEvent):
    code = "node.drained"
    words = "{node_id} is empty and can be removed"
class NodeReadmitted(NodeEvent):
    code = "node.readmitted"
    words = "{node_id} was readmitted and can rejoin with its old data folder to be drained"
class NodeRemovedEvent(NodeEvent):
    code = "node.removed"
    words = (
"{node_id} was removed[ with {copies} copies still on it][, including the last copies of {chunks_lost} chunks]"
)
    copies: int
    chunks_lost: int
    files_lost: int
    serials: list[str]
class CertificateIssued(NodeEvent):
    code = "certificate.issued"
    words = "{node_id} joined and was issued a certificate"
    serial: str
    authority: str
class CertificateRenewed(CertificateIssued):
    code = "certificate.issued/renewed"
    words = "the certificate for {node_id} was renewed"
class CertificateFound(CertificateIssued):
    code = "certificate.found"
    words = "{node_id} presented a certificate that wasn't on record, which can happen after a restore"
class CertificatesRevoked(NodeEvent):
    code = "certificate.revoked"
    words = "the certificates for {node_id} were revoked, so it can't connect until it's invited again"
    serials: list[str]
class CertificateExpiring(NodeEvent):
    code = "certificate.unrenewed"
    words = "{warning}"
    warning: Entry
class CaExpiring(CertificateExpiring):
    code = "authority.ending"

# Maintenance.
class RepairRequested(ClusterEvent):
    code = "repair.asked"
    words = "an immediate repair was requested[{now:if}, without waiting for offline nodes]"
    now: bool
class BadCopyFound(ChunkEvent):
    code = "copy.bad"
    words = "the copy of chunk {chunk_id} on {node_id} is unusable: {reason}"
    gravity = "warning"
    reason: str
class CopyMissing(ChunkEvent):
    code = "copy.bad/missing"
    words = "chunk {chunk_id} is missing from {node_id}"
class CopiesMissing(ChunkEvent):
    code = "copy.bad/many"
    words = "{copies:,} chunks are missing from {node_id}"
    copies: int
class ChunkCopied(ChunkEvent, SizeEvent):
    code = "copy.made"
    words = "chunk {chunk_id} was copied to {node_id}"
    gravity = "good"
    copies: int
class ChunksCopied(ChunkCopied):
    code = "copy.made/many"
    words = "{copies:,} chunks were copied to {node_id}"
class CopiesMarkedForDeletion(NodeEvent):
    code = "copies.given_up"
    words = "{copies} extra copies on {node_id} will be deleted"
    copies: int
class ChunksCollected(NodeEvent):
    code = "chunks.collected"
    words = "{chunks} chunks were deleted from {node_id}"
    chunks: int
class SpaceReclaimed(SizeEvent):
    code = "chunks.reclaimed"
    words = "{bytes:size} of unused chunks will be deleted early"
class NodeSpaceReclaimed(NodeEvent, SizeEvent):
    code = "chunks.reclaimed/node"
    words = "{node_id} is almost full, so {bytes:size} of unused chunks will be deleted early"
class AccountSpaceReclaimed(SizeEvent):
    code = "chunks.reclaimed/account"
    words = "an account has too many unused chunks, so {bytes:size} of its unused data will be deleted early"
    owner_id: str
class GarbageCollectionStopped(InventoryEvent):
    code = "collecting.stopped"
    gravity = "warning"
    words = (
"cleanup was paused on {node_id} because {unknown} of its {files} files aren't in the database; check that the "
"gateway is using the right database"
)
class GarbageCollectionResumed(InventoryEvent):
    code = "collecting.resumed"
    gravity = "good"
    words = "cleanup of unused chunks resumed on {node_id} ({unknown} of its {files} files aren't in the database)"
class ScrubRequested(NodeEvent):
    code = "scrub.asked"
    words = "a scrub of {node_id} was requested"
class ScrubFinished(NodeEvent):
    code = "scrub.done"
    words = "every chunk on {node_id} was checked: [{bad}][{bad:unless}no] damaged copies found"
    bad: int
    chunks: int
    seconds: int
# fmt: on


class RequestRejected(NodeEvent):
    code = "refused"
    gravity = "warning"
    words = "[{node_id} rejected ]{method}[{node_id:unless} was rejected]: {reason}"
    console_words = ("The {method} request was rejected[ by {node_id}] ({error})",)
    method: str
    error: str
    reason: str
    repeated: int = 0

    @property
    def kind(self) -> str:
        return f"{REJECTION_PREFIX}{self.error}"


def is_recorded(error: CloudError | type[CloudError]) -> bool:
    """Return whether an event is recorded when a request fails with this error.

    Failed sign-ins, missing permissions and exceeded limits are recorded, but an exceeded storage quota isn't.
    """
    kind = error if isinstance(error, type) else type(error)
    return issubclass(kind, RECORDED_ERRORS) and not issubclass(kind, QuotaExceeded)


KINDS = {code: entry for code, entry in ClusterEvent.entries().items() if "." in code and "/" not in code}
KINDS |= {f"{REJECTION_PREFIX}{code}": RequestRejected for code, kind in CATALOGUE.items() if is_recorded(kind)}


def expand_type_filter(types: Iterable[str]) -> frozenset[str]:
    """Expand an event type filter, such as ["link.", "node.offline"], into the set of matching types.

    An item that ends with a dot matches every type with that prefix. An item that matches nothing is rejected.

    Raises: InvalidField.
    """
    selected = set[str]()
    for count, pattern in enumerate(types, 1):
        matches = {kind for kind in KINDS if kind == pattern or (pattern.endswith(".") and kind.startswith(pattern))}
        if count > MAX_TYPES:
            raise InvalidField(field="types", reason=f"must not contain more than {MAX_TYPES} event types")
        if not matches:
            raise InvalidField(field="types", reason=f"unknown event type {pattern[:100]!r}")
        selected |= matches
    return frozenset(selected)
