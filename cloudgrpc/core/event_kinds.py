"""The event catalogue.

An event's type is the part of its code before any slash, and the type's severity (`gravity`) comes from its first
entry. An event's fields are stored as its details, so they must not contain secrets or be renamed once released.
"""

from collections.abc import Iterable
from typing import ClassVar

from cloudgrpc.catalogue import Entry, Shown
from cloudgrpc.config import DEFAULT_CURRENCY
from cloudgrpc.core.files.link_terms import ACCESS
from cloudgrpc.core.units import FORMATS, minute, unix_ms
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
REFUSAL = "refused."

REFUSALS = (NotSignedIn, Limit, CodeSpent, AdminRoleTooLow)

ALLOWED = {"read": "for viewing", "write": "for viewing and editing"}


class Event(Entry):
    formats: ClassVar = FORMATS | {
        "time": lambda text: minute(unix_ms(text) * 1000),
        "list": ", ".join,
        "access": ACCESS.__getitem__,
        "allowed": ALLOWED.__getitem__,
        "link": lambda is_invitation: "an invitation link" if is_invitation else "a public link",
    }
    shown_in = Shown.CONSOLE

    @property
    def kind(self) -> str:
        return self.code.partition("/")[0]


class AccountEvent(Event):
    """An event that customers can see in their account history."""

    # The web app has its own shorter messages for these events, which the admin console also uses.
    shown_in = Shown.IN_ENGLISH


# The catalogue is easier to scan without blank lines.
# fmt: off
class OfBytes(Event):
    bytes: int
class OfAddress(Event):
    email: str
class OfPerson(OfAddress, AccountEvent): ...
class OfPath(AccountEvent):
    path: str
class OfEntry(OfPath):
    entry_id: str
class OfVersion(OfPath):
    file_id: str
    version: int
class OfLink(OfEntry):
    link_id: str
    is_invitation: bool
class OfPayment(OfPerson, OfBytes):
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
class OfAccess(Event):
    accounts: int
    links: int
    shares: int
class OfNode(Event):
    node_id: str
class OfChunk(OfNode):
    chunk_id: str
class OfInventory(OfNode):
    unknown: int
    files: int

# Accounts.
class KeyAdded(AccountEvent):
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
class KeyEnded(AccountEvent):
    code = "access_key.ended"
    words = "the access key {name} was revoked"
    name: str
    key_id: str
class ImportBegun(AccountEvent):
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
class Enrolled(OfPerson):
    code = "account.enrolled"
    words = "{email} signed up"
class AccountCreated(OfPerson):
    code = "account.enrolled/by_operator"
    words = "an account was created for {email}"
class Renamed(OfPerson):
    code = "account.renamed"
    words = "{email} changed their account name"
class RenamedByOperator(OfPerson):
    code = "account.renamed/by_operator"
    words = "the account name for {email} was changed"
class AddressChanged(OfPerson):
    code = "account.moved"
    words = "the account's email address was changed from {before} to {email}"
    before: str
class AccountClosed(OfPerson):
    code = "account.closed"
    words = "{email} closed their account"
    closes_at: int
class AccountReopened(OfPerson):
    code = "account.reopened"
    words = "{email} reopened their account"
class AccountRemoved(OfPerson, OfBytes):
    code = "account.removed"
    words = "the account {email} was removed"
class QuotaChanged(OfPerson):
    code = "quota.changed"
    words = "the storage quota for {email} was changed from {before_bytes:size} to {after_bytes:size}"
    before_bytes: int
    after_bytes: int
class Disabled(OfPerson):
    code = "user.disabled"
    words = "the account {email} was disabled[: {reason}]"
    reason: str
    sessions_ended: int
class Enabled(OfPerson):
    code = "user.enabled"
    words = "the account {email} was re-enabled"
class FilesExported(OfPerson):
    code = "account.exported"
    words = "an admin is keeping an unencrypted copy of {email}'s files"
class SignedIn(OfPerson):
    code = "session.started"
    words = "{email} signed in"
class SignInLinkMade(OfPerson):
    code = "sign_in_link.made"
    words = "a sign-in link was created for {email}"
class SignInLinkUsed(OfPerson):
    code = "sign_in_link.used"
    words = "the sign-in link for {email} was used"
class PairingCodeMade(OfPerson):
    code = "pairing_code.made"
    words = "{email} created a pairing code to sign in on another device"
class PairingCodeUsed(OfPerson):
    code = "pairing_code.used"
    words = "the pairing code for {email} was used on another device"
class SignedOut(OfPerson):
    code = "session.ended"
    words = "{email} signed out"
class SessionEnded(OfPerson):
    code = "session.ended/one"
    words = "{email} signed out of a session"
    session_id: str
class OtherSessionsEnded(OfPerson):
    code = "session.ended/others"
    words = "{email} signed out of all other sessions"
    ended: int
class SessionExpired(OfPerson):
    code = "session.expired"
    words = "a session for {email} expired"

# Files.
class Uploaded(OfVersion, OfBytes):
    code = "file.uploaded"
    words = "{path} was uploaded"
class UploadAbandoned(AccountEvent):
    code = "upload.abandoned"
    words = "an upload of {name} was aborted"
    name: str
class SidecarTooLarge(OfPath):
    code = "sidecar.too_large"
    words = "{path} is too large for a sidecar file, so it won't date or hide its photo"
class FolderMade(OfPath):
    code = "folder.made"
    words = "the folder {path} was created"
    folder_id: str
class AttributesChanged(OfEntry):
    code = "entry.changed"
    words = "the modification time or file mode of {path} was changed"
class Copied(OfEntry, OfBytes):
    code = "entry.copied"
    words = "{source} was copied to {path}"
    source: str
    files: int
    folders: int
class Moved(OfEntry):
    code = "entry.moved"
    words = "{source} was moved to {path}"
    source: str
class Trashed(OfEntry):
    code = "entry.trashed"
    words = "{path} was moved to the trash"
class Restored(OfEntry):
    code = "entry.restored"
    words = "{path} was restored from the trash"
class SavedAgain(OfEntry):
    code = "entry.restored/saved"
    words = "{path} was saved again and kept its previous versions, links and shares"
class Rewound(OfEntry):
    code = "folder.rewound"
    words = "{path} was rewound to {moment:minute}"
    moment: int
class Purged(OfEntry, OfBytes):
    code = "entry.purged"
    words = "{path} was permanently deleted"
class TemporaryFilePurged(OfEntry):
    code = "entry.purged/temporary"
    words = "the temporary file {path} was permanently deleted"
class TrashEmptied(OfBytes, AccountEvent):
    code = "trash.emptied"
    words = "the trash was emptied (items permanently deleted: {entries})"
    entries: int  # type: ignore[assignment]  # a released name
class TrashExpired(OfEntry, OfBytes):
    code = "trash.ended"
    words = "{path} expired in the trash and was permanently deleted"
class VersionCorrected(OfVersion):
    code = "version.corrected"
    words = "version {version} of {path} was uploaded with an incorrect checksum; check its contents"
class VersionDeleted(OfVersion, OfBytes):
    code = "version.deleted"
    words = "version {version} of {path} was permanently deleted"
class VersionRestored(OfVersion):
    code = "version.restored"
    words = "version {restored} of {path} was restored"
    restored: int
class VersionsDeleted(OfEntry, OfBytes):
    code = "versions.deleted"
    words = "previous versions in {path} were permanently deleted ({versions} in total)"
    versions: int
class VersionsPruned(OfPath, OfBytes):
    code = "versions.ended"
    words = "previous versions of {path} were deleted to stay within the version limit ({versions} in total)"
    file_id: str
    versions: int
class VersionsDropped(VersionsPruned):
    code = "versions.ended/full"
    words = "previous versions of {path} were deleted because storage was full ({versions} in total)"
class AutoFreeChosen(AccountEvent):
    code = "storage.auto_free"
    words = "“Free up space automatically” was turned [{enabled:if}on][{enabled:unless}off]"
    enabled: bool
class StorageFreed(OfPath, OfBytes):
    code = "storage.freed"
    words = (
"{bytes:size} was freed up to make room for {path} (items in the trash: {entries}, previous versions: "
    "{versions})"
)
    entries: int  # type: ignore[assignment]  # a released name
    versions: int
class ExcessDeleted(OfBytes, AccountEvent):
    code = "storage.removed"
    words = "{bytes:size} was deleted because the account had been over its storage quota for a long time"

# Shares and links.
class Shared(OfEntry, OfPerson):
    code = "share.made"
    words = "{path} was shared with {email} {permission:allowed}[ until {until:time}]"
    permission: str
    until: str
    link_id: str
class ShareChanged(Shared):
    code = "share.changed"
class ShareEnded(OfEntry, OfPerson):
    code = "share.ended"
    words = "{path} is no longer shared with {email}"
class ShareExpired(ShareEnded):
    code = "share.ended/expired"
    words = "{path} is no longer shared with {email} because the share expired"
class LinkMade(OfLink):
    code = "link.made"
    words = "{is_invitation:link} to {path} was created: {access:access}[ until {until:time}]"
    access: str
    until: str
    has_password: bool
class LinkChanged(LinkMade):
    code = "link.changed"
    words = "{is_invitation:link} to {path} was changed: {access:access}[ until {until:time}]"
class LinkEnded(OfLink):
    code = "link.ended"
    words = "{is_invitation:link} to {path} was disabled"
class LinkReceived(OfPath, OfBytes):
    code = "link.received"
    words = "{path} was uploaded through a public link"
    link_id: str
    file_id: str
class LinkHandled(OfAddress):
    code = "link.handled"
    words = "action was taken on {email}'s link {link_id}: {action}[ ({reason})]"
    page_words = (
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
class LinkUsedUp(OfPath):
    code = "link.used_up"
    words = "a public link to {path} reached its download limit"
    link_id: str

# Payments.
class PaymentBegun(OfPayment):
    code = "payment.begun"
    words = "{email} started a payment for {tier_name} ({bytes:size})"
class PaymentRequested(OfPayment):
    code = "payment.processing"
    words = "{tier_name} ({bytes:size}): Campay was asked to collect {amount_xaf:,} {currency}"
class PaymentReferenced(OfPayment):
    code = "payment.referenced"
    words = "{tier_name} ({bytes:size}): the Campay reference is {reference}"
class PaymentCompleted(OfPayment):
    code = "payment.completed"
    gravity = "good"
    words = "{tier_name} ({bytes:size}) was purchased for {amount_xaf:,} {currency}"
class PaymentFailed(OfPayment):
    code = "payment.failed"
    words = "{tier_name} ({bytes:size}): {reason}"
class PaymentUnclear(OfPayment):
    code = "payment.unclear"
    gravity = "warning"
    words = "{tier_name} ({bytes:size}): it's unclear whether the payment went through: {reason}"
class PaymentFlagged(OfPayment):
    code = "payment.attention"
    words = "{tier_name} ({bytes:size}): the payment is waiting for an admin"
    gravity = "warning"
class PaymentClaimed(OfPayment):
    code = "payment.claimed"
    words = "{tier_name} ({bytes:size}): {email} submitted transaction ID {reference}"
class PaymentConfirmed(OfPayment):
    code = "payment.confirmed"
    words = "{tier_name} ({bytes:size}): an admin confirmed transaction {reference}"
class PaymentAutoConfirmed(OfPayment):
    code = "payment.auto_confirmed"
    words = "{tier_name} ({bytes:size}): a forwarded payment SMS confirmed transaction {reference}"
class PaymentAttached(OfPayment):
    code = "payment.attached"
    words = "{tier_name} ({bytes:size}): an admin added another transaction ID"
class PaymentKept(OfPayment):
    code = "payment.kept"
    words = "{tier_name} ({bytes:size}): an admin reviewed transaction {reference} and kept the payment"
class PaymentRefused(OfPayment):
    code = "payment.refused"
    words = "{tier_name} ({bytes:size}): transaction {reference} was rejected: {reason}"
class PaymentCancelled(OfPayment):
    code = "payment.cancelled"
    words = "{tier_name} ({bytes:size}): the payment was cancelled"
class PaymentClosed(OfPayment):
    code = "payment.closed"
    words = "{tier_name} ({bytes:size}): the payment was closed: {reason}"
class PaymentRefunded(OfPayment):
    code = "payment.refunded"
    words = "{tier_name} ({bytes:size}): the payment was refunded ({reason})"
class PaymentReconciled(OfPayment):
    code = "payment.reconciled"
    words = "{tier_name} ({bytes:size}): an admin checked the payment with Campay"
class PlanEnded(OfBytes, AccountEvent):
    code = "plan.ended"
    words = "{bytes:size} of storage expired"

# The remaining events are only visible to admins. First, sign-in and settings.
class CodeMade(OfAddress):
    code = "code.made"
    words = "a sign-in code was created for {email}"
class CodeUndelivered(OfAddress):
    code = "code.undelivered"
    words = "the sign-in code for {email} couldn't be delivered"
    gravity = "warning"
class CodeVerified(OfAddress):
    code = "code.verified"
    words = "{email} was verified"
class CodeWrong(OfAddress):
    code = "code.wrong"
    words = "an incorrect sign-in code was entered for {email}"
    left: int
class MailLimited(Event):
    code = "mail.limited"
    words = "{warning} See [limits] codes_per_day."
    gravity = "warning"
    warning: Entry
    sent: int
class HostLimited(Event):
    code = "mail.limited/host"
    words = (
"too many sign-in codes requested from {host} went unused, so it can now only request codes for existing accounts. "
"See [limits] codes_per_day."
)
    host: str
    sent: int
class Invited(OfAddress):
    code = "invitation.made"
    words = "{email} was invited"
class InvitationRevoked(OfAddress):
    code = "invitation.revoked"
    words = "the invitation for {email} was revoked"
class AdminKeyAdded(Event):
    code = "admin_key.added"
    words = "the admin key {name} was created with the {role} role"
    name: str
    role: str
class AdminKeyRevoked(Event):
    code = "admin_key.revoked"
    words = "the admin key {name} was revoked"
    name: str
class SiteChanged(Event):
    code = "site.changed"
    words = "site settings were changed: {settings:list}"
    settings: dict[str, object]
class PlacesChanged(Event):
    code = "places.changed"
    words = "the payment numbers were changed to: {places}"
    gravity = "warning"
    places: str
class TransactionsImported(Event):
    code = "transactions.imported"
    words = "incoming transactions were added ({count} in total)"
    count: int
class ForwarderChanged(Event):
    code = "forwarder.changed"
    words = (
        "the SMS forwarder was set to accept messages from {senders}[{has_new_key:if}, with a new key][{confirms:if}, "
        "and to confirm payments automatically]"
    )
    gravity = "warning"
    senders: str
    has_new_key: bool
    confirms: bool
class ForwarderDisconnected(Event):
    code = "forwarder.disconnected"
    words = "the SMS forwarder's key was revoked"
class Announced(Event):
    code = "site.announced"
    words = "an announcement was sent to all {count} accounts: {text}"
    count: int
    text: str
class VouchersMade(Event):
    code = "voucher.made"
    words = "vouchers were created for {tier_name} ({count} in total)"
    tier_name: str
    count: int
class VoucherRevoked(Event):
    code = "voucher.revoked"
    words = "voucher {voucher_id} was revoked"
    voucher_id: str

# Backups, the clock and encryption.
class BackupMade(OfBytes):
    code = "backup.made"
    words = "the metadata was backed up"
    made_at: int
    rows: dict[str, int]
class BackupStored(OfBytes):
    code = "backup.stored"
    words = "the metadata was backed up to {node_ids:list}"
    made_at: int
    node_ids: list[str]
class BackupFailed(Event):
    code = "backup.failed"
    words = "the backup to the nodes failed: {reason}"
    reason: str
class BackupTried(Event):
    code = "backup.tried"
    words = "a backup from the nodes was tested by restoring it to a temporary database"
class ClusterFound(Event):
    code = "cluster.found"
    words = "the database is empty, but the nodes contain files from cluster {cluster_id}"
    cluster_id: str
class ClusterStopped(Event):
    code = "cluster.stopped"
    words = "this server is read-only because the cluster is moving to another server"
class ClusterResumed(Event):
    code = "cluster.resumed"
    words = "the move to another server was cancelled"
class ClusterReplaced(Event):
    code = "cluster.replaced"
    words = "this server is read-only because another server has taken over"
class ClusterRestored(Event):
    code = "cluster.restored"
    words = "the metadata for {cluster_id} was restored from a backup"
    cluster_id: str
    backup_made_at: int
    rows: dict[str, int]
class DatabaseRolledBack(Event):
    code = "cluster.rolled_back"
    words = "the server is read-only because the nodes have newer changes than its database"
    state_at: int
    newer_at: int
class TimelineAbandoned(Event):
    code = "backup.abandoned"
    words = "changes that are missing from the database are being kept on the nodes for now (abandoned timeline)"
    made_at: int
    expires_at: int
class ClusterReconciled(Event):
    code = "cluster.reconciled"
    words = "the restored server is accepting writes again"
    not_waited_for: str
    chunks_lost: int
    files_lost: int
    files_unknown: int
class AccessCorrected(OfAccess):
    code = "restore.corrected"
    words = (
"access that had been removed in a newer backup was revoked again (accounts: {accounts}, links: {links}, shares: "
"{shares})"
)
    backup_made_at: int
class AccessSuspended(OfAccess):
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
class PaymentUnknown(Event):
    code = "payment.unknown"
    words = "{transaction}"
    page_words = ("Payment {reference} is in Campay's records but is missing from the database",)
    transaction: str
    reference: str
    payment_id: str
class WebhookCalled(Event):
    code = "webhook.called"
    words = "a webhook request for payment {payment_id} was received[{is_refused:if} and rejected]"
    payment_id: str
    is_refused: bool
    method: str
    field_names: list[str]
class MoneyReplayed(Event):
    code = "payments.replayed"
    words = "{payments} payments and {vouchers} vouchers were recovered from the nodes"
    payments: int
    vouchers: int
class RevocationsReplayed(Event):
    code = "restore.revoked"
    words = "revocations made since the restored backup were recovered from the nodes ({count} in total)"
    count: int
    by_kind: dict[str, int]
class PaymentsCompared(Event):
    code = "payments.compared"
    words = "payments made since the backup were checked against Campay: {missing} missing from this server"
    missing: int
class ClockJumped(Event):
    code = "clock.jumped"
    words = "{finding}"
    page_words = ("The clock jumped or is out of sync[ by {seconds} s]",)
    gravity = "warning"
    finding: str
    seconds: int
class ClockConfirmed(Event):
    code = "clock.confirmed"
    words = "the time was confirmed by {witness}"
    gravity = "good"
    witness: str
class KeysRewrapped(Event):
    code = "master_key.rewrapped"
    words = "the keys for {accounts} accounts were re-encrypted with master key {key_id}"
    words_for_one = "the key for {accounts} account was re-encrypted with master key {key_id}"
    counted_by = "accounts"
    key_id: str
    accounts: int
class KeysRepaired(Event):
    code = "keys.repaired"
    words = "{count} damaged encryption keys were replaced with good copies"
    words_for_one = "{count} damaged encryption key was replaced with a good copy"
    counted_by = "count"
    gravity = "warning"
    count: int
class SealingBegun(Event):
    code = "sealing.begun"
    words = "background encryption of existing data started"
class SealingDone(Event):
    code = "sealing.done"
    words = (
"all stored data is now encrypted; create a new backup, because older backups refer to chunks that will be "
    "deleted"
)

# Nodes and their certificates.
class NodeInvited(OfNode):
    code = "node.invited"
    words = "a join code was created for {node_id}"
class NodeJoined(OfNode):
    code = "node.joined"
    words = "{node_id} joined with {capacity_bytes:size} of capacity"
    gravity = "good"
    capacity_bytes: int
class NodeReturned(OfNode):
    code = "node.returned"
    words = "{node_id} is back online[ with {capacity_bytes:size} of capacity]"
    gravity = "good"
    capacity_bytes: int = 0
class NodeReachable(OfNode):
    code = "node.returned/reachable"
    words = "{node_id} is reachable again"
class NodeOffline(OfNode):
    code = "node.offline"
    words = "{node_id} went offline"
    gravity = "warning"
class NodeShutOut(OfNode):
    code = "node.offline/revoked"
    words = "{node_id} went offline because its certificates were revoked"
class NodeUnreachable(OfNode):
    code = "node.unreachable"
    words = "{node_id} is sending heartbeats, but no gateway can read from it"
class NodeReadOnly(OfNode):
    code = "node.read_only"
    words = "{node_id} isn't accepting new chunks[: {reason}]"
    gravity = "warning"
    reason: Entry | None
class NodeWritable(OfNode):
    code = "node.writable"
    words = "{node_id} is accepting chunks again[: {reason}]"
    gravity = "good"
    reason: Entry | None
class NodeReplaced(OfNode):
    code = "node.replaced"
    gravity = "warning"
    words = "{node_id} registered with a different data folder, so its copies are considered lost"
class ZoneChanged(OfNode):
    code = "node.zone"
    words = "{node_id} is [now in zone {zone}][{zone:unless}no longer in a zone]"
    zone: str
class NodeDistrusted(OfNode):
    code = "node.distrusted"
    gravity = "warning"
    words = (
"{node_id} couldn't return chunks it should have stored, so it won't receive new chunks and its copies will be "
    "recreated elsewhere"
)
class NodeTrusted(OfNode):
    code = "node.trusted"
    words = "{node_id} is trusted again and, like a new node, will receive more data as it proves reliable"
    gravity = "good"
class NodeLimited(OfNode):
    code = "node.limited"
    words = (
"the capacity of {node_id} is [now limited to {limit_bytes:size}][{limit_bytes:unless}no longer limited]"
)
    limit_bytes: int
class NodeUpgradeAsked(OfNode):
    code = "node.upgrade_asked"
    words = "the upgrade of {node_id} was [{is_cancelled:if}cancelled][{is_cancelled:unless}started]"
    is_cancelled: bool
class NodeUpgradeFailed(OfNode):
    code = "node.upgrade_failed"
    words = "the upgrade of {node_id} failed: {reason}"
    reason: str
class NodeDraining(OfNode):
    code = "node.draining"
    words = "{node_id} is being drained: it won't receive new chunks, and its copies will move to other nodes"
    copies_wanted: int
class NodeUndrained(OfNode):
    code = "node.undrained"
    words = "{node_id} is no longer being drained and will receive new chunks again"
class NodeDrained(OfNode):
    code = "node.drained"
    words = "{node_id} is empty and can be removed"
class NodeRemoved(OfNode):
    code = "node.removed"
    words = (
"{node_id} was removed[ with {copies} copies still on it][, including the last copies of {chunks_lost} chunks]"
)
    copies: int
    chunks_lost: int
    files_lost: int
    serials: list[str]
class CertificateIssued(OfNode):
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
class CertificatesRevoked(OfNode):
    code = "certificate.revoked"
    words = "the certificates for {node_id} were revoked, so it can't connect until it's invited again"
    serials: list[str]
class CertificateEnding(OfNode):
    code = "certificate.unrenewed"
    words = "{warning}"
    warning: Entry
class AuthorityEnding(CertificateEnding):
    code = "authority.ending"

# Maintenance.
class RepairAsked(Event):
    code = "repair.asked"
    words = "an immediate repair was requested[{now:if}, without waiting for offline nodes]"
    now: bool
class CopyBad(OfChunk):
    code = "copy.bad"
    words = "the copy of chunk {chunk_id} on {node_id} is unusable: {reason}"
    gravity = "warning"
    reason: str
class CopyMissing(OfChunk):
    code = "copy.bad/missing"
    words = "chunk {chunk_id} is missing from {node_id}"
class CopiesMissing(OfChunk):
    code = "copy.bad/many"
    words = "{copies:,} chunks are missing from {node_id}"
    copies: int
class CopyMade(OfChunk, OfBytes):
    code = "copy.made"
    words = "chunk {chunk_id} was copied to {node_id}"
    gravity = "good"
    copies: int
class CopiesMade(CopyMade):
    code = "copy.made/many"
    words = "{copies:,} chunks were copied to {node_id}"
class CopiesGivenUp(OfNode):
    code = "copies.given_up"
    words = "{copies} extra copies on {node_id} will be deleted"
    copies: int
class ChunksCollected(OfNode):
    code = "chunks.collected"
    words = "{chunks} chunks were deleted from {node_id}"
    chunks: int
class Reclaimed(OfBytes):
    code = "chunks.reclaimed"
    words = "{bytes:size} of unused chunks will be deleted early"
class ReclaimedOnNode(OfNode, OfBytes):
    code = "chunks.reclaimed/node"
    words = "{node_id} is almost full, so {bytes:size} of unused chunks will be deleted early"
class ReclaimedOfAccount(OfBytes):
    code = "chunks.reclaimed/account"
    words = "an account has too many unused chunks, so {bytes:size} of its unused data will be deleted early"
    owner_id: str
class CollectingStopped(OfInventory):
    code = "collecting.stopped"
    gravity = "warning"
    words = (
"cleanup was paused on {node_id} because {unknown} of its {files} files aren't in the database; check that the "
"gateway is using the right database"
)
class CollectingResumed(OfInventory):
    code = "collecting.resumed"
    gravity = "good"
    words = "cleanup of unused chunks resumed on {node_id} ({unknown} of its {files} files aren't in the database)"
class ScrubAsked(OfNode):
    code = "scrub.asked"
    words = "a scrub of {node_id} was requested"
class ScrubDone(OfNode):
    code = "scrub.done"
    words = "every chunk on {node_id} was checked: [{bad}][{bad:unless}no] damaged copies found"
    bad: int
    chunks: int
    seconds: int
# fmt: on


class Refused(OfNode):
    code = "refused"
    gravity = "warning"
    words = "[{node_id} rejected ]{method}[{node_id:unless} was rejected]: {reason}"
    page_words = ("The {method} request was rejected[ by {node_id}] ({error})",)
    method: str
    error: str
    reason: str
    repeated: int = 0

    @property
    def kind(self) -> str:
        return f"{REFUSAL}{self.error}"


def is_recorded(error: CloudError | type[CloudError]) -> bool:
    """Return whether an event is recorded when a request fails with this error.

    Failed sign-ins, missing permissions and exceeded limits are recorded, but an exceeded storage quota isn't.
    """
    kind = error if isinstance(error, type) else type(error)
    return issubclass(kind, REFUSALS) and not issubclass(kind, QuotaExceeded)


KINDS = {code: entry for code, entry in Event.entries().items() if "." in code and "/" not in code}
KINDS |= {f"{REFUSAL}{code}": Refused for code, kind in CATALOGUE.items() if is_recorded(kind)}


def kinds_of(types: Iterable[str]) -> frozenset[str]:
    """Expand an event type filter, such as ["link.", "node.offline"], into the set of matching types.

    An item that ends with a dot matches every type with that prefix. An item that matches nothing is rejected.

    Raises: InvalidField.
    """
    selected = set[str]()
    for count, wanted in enumerate(types, 1):
        found = {kind for kind in KINDS if kind == wanted or (wanted.endswith(".") and kind.startswith(wanted))}
        if count > MAX_TYPES:
            raise InvalidField(field="types", reason=f"must not contain more than {MAX_TYPES} event types")
        if not found:
            raise InvalidField(field="types", reason=f"unknown event type {wanted[:100]!r}")
        selected |= found
    return frozenset(selected)
