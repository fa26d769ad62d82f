"""The catalogue of events.

An event's type is its code up to a slash, and has the gravity of its first entry. Its facts are stored as its details,
so they hold no secret, and a released fact keeps its name.
"""

from collections.abc import Iterable
from typing import ClassVar

from cloudgrpc.catalogue import Entry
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

MAX_TYPES = 100  # how many types one request may select
REFUSAL = "refused."  # begins the type of each event about a refused call, followed by the error's code
REFUSALS = (NotSignedIn, Limit, CodeSpent, AdminRoleTooLow)

ALLOWED = {"read": "to read", "write": "to read and write"}


class Event(Entry):
    formats: ClassVar = FORMATS | {
        "time": lambda text: minute(unix_ms(text) * 1000),
        "list": ", ".join,
        "access": ACCESS.__getitem__,
        "allowed": ALLOWED.__getitem__,
        "link": lambda is_invitation: "an invitation link" if is_invitation else "a public link",
        "keys": lambda count: "the key of 1 account was" if count == 1 else f"the keys of {count} accounts were",
    }

    @property
    def kind(self) -> str:
        return self.code.partition("/")[0]


class AccountEvent(Event):
    """An event in the history that a customer sees."""


# A table reads better without blank lines.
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
    mode: str
    tier_name: str
    reference: str
    reason: str
    for_operators: str  # the buyer does not see it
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
    words = "the access key {name} was created to read[{read_only:unless} and write] {folder}[ until {until:time}]"
    name: str
    key_id: str
    folder: str
    until: str
    read_only: bool
    for_backups: bool
class KeyEnded(AccountEvent):
    code, words = "access_key.ended", "the access key {name} was ended"
    name: str
    key_id: str
class PasskeyAdded(AccountEvent):
    code, words = "passkey.added", "a passkey was added"
    passkey_id: str
class PasskeyRemoved(PasskeyAdded):
    code, words = "passkey.removed", "a passkey was removed"
class Enrolled(OfPerson):
    code, words = "account.enrolled", "{email} enrolled"
class AccountCreated(OfPerson):
    code, words = "account.enrolled/by_operator", "the account of {email} was created"
class Renamed(OfPerson):
    code, words = "account.renamed", "{email} changed the account's name"
class RenamedByOperator(OfPerson):
    code, words = "account.renamed/by_operator", "the name of {email} was changed"
class AddressChanged(OfPerson):
    code, words = "account.moved", "the address of {before} was changed to {email}"
    before: str
class AccountClosed(OfPerson):
    code, words = "account.closed", "{email} closed the account"
    closes_at: int
class AccountReopened(OfPerson):
    code, words = "account.reopened", "{email} reopened the account"
class AccountRemoved(OfPerson, OfBytes):
    code, words = "account.removed", "the account of {email} was removed"
class QuotaChanged(OfPerson):
    code, words = "quota.changed", "the quota of {email} was changed from {before_bytes:size} to {after_bytes:size}"
    before_bytes: int
    after_bytes: int
class Disabled(OfPerson):
    code, words = "user.disabled", "the account of {email} was disabled[: {reason}]"
    reason: str
    sessions_ended: int
class Enabled(OfPerson):
    code, words = "user.enabled", "the account of {email} was enabled again"
class SignedIn(OfPerson):
    code, words = "session.started", "{email} signed in"
class SignedOut(OfPerson):
    code, words = "session.ended", "{email} signed out"
class SessionEnded(OfPerson):
    code, words = "session.ended/one", "{email} ended a session"
    session_id: str
class OtherSessionsEnded(OfPerson):
    code, words = "session.ended/others", "{email} ended all other sessions"
    ended: int
class SessionExpired(OfPerson):
    code, words = "session.expired", "a session of {email} expired"

# Files.
class Uploaded(OfVersion, OfBytes):
    code, words = "file.uploaded", "{path} was uploaded"
class UploadAbandoned(AccountEvent):
    code, words = "upload.abandoned", "an upload of {name} was abandoned"
    name: str
class FolderMade(OfPath):
    code, words = "folder.made", "folder {path} was created"
    folder_id: str
class AttributesChanged(OfEntry):
    code, words = "entry.changed", "the time or mode of {path} was changed"
class Copied(OfEntry, OfBytes):
    code, words = "entry.copied", "{source} was copied to {path}"
    source: str
    files: int
    folders: int
class Moved(OfEntry):
    code, words = "entry.moved", "{source} was moved to {path}"
    source: str
class Trashed(OfEntry):
    code, words = "entry.trashed", "{path} was moved to the trash"
class Restored(OfEntry):
    code, words = "entry.restored", "{path} was restored from the trash"
class SavedAgain(OfEntry):
    code, words = "entry.restored/saved", "{path} was saved again, and stays the same file"
class Rewound(OfEntry):
    code, words = "folder.rewound", "{path} was rewound to {moment:minute}"
    moment: int
class Purged(OfEntry, OfBytes):
    code, words = "entry.purged", "{path} was permanently deleted"
class TemporaryFilePurged(OfEntry):
    code, words = "entry.purged/temporary", "the temporary file {path} was permanently deleted"
class TrashEmptied(OfBytes, AccountEvent):
    code, words = "trash.emptied", "the trash was emptied; permanently deleted items: {entries}"
    entries: int  # type: ignore[assignment]  # a released name
class TrashExpired(OfEntry, OfBytes):
    code, words = "trash.ended", "{path} expired in the trash and was permanently deleted"
class VersionCorrected(OfVersion):
    code, words = "version.corrected", "version {version} of {path} was sent with a wrong checksum; check its content"
class VersionDeleted(OfVersion, OfBytes):
    code, words = "version.deleted", "version {version} of {path} was permanently deleted"
class VersionRestored(OfVersion):
    code, words = "version.restored", "version {restored} of {path} was restored"
    restored: int
class VersionsDeleted(OfEntry, OfBytes):
    code, words = "versions.deleted", "older versions in {path} were permanently deleted: {versions}"
    versions: int
class VersionsPruned(OfPath, OfBytes):
    code, words = "versions.ended", "older versions of {path} were deleted because of the version limit: {versions}"
    file_id: str
    versions: int
class VersionsDropped(VersionsPruned):
    code, words = "versions.ended/full", "older versions of {path} were deleted because the storage is full: {versions}"
class AutoFreeChosen(AccountEvent):
    code, words = "storage.auto_free", "freeing storage automatically was turned [{enabled:if}on][{enabled:unless}off]"
    enabled: bool
class StorageFreed(OfPath, OfBytes):
    code = "storage.freed"
    words = "{bytes:size} were freed for {path}; items of the trash: {entries}, older versions: {versions}"
    entries: int  # type: ignore[assignment]  # a released name
    versions: int
class ExcessDeleted(OfBytes, AccountEvent):
    code, words = "storage.removed", "{bytes:size} were deleted, because the account was long over its quota"

# Shares and links.
class Shared(OfEntry, OfPerson):
    code, words = "share.made", "{path} is shared with {email} {permission:allowed}[ until {until:time}]"
    permission: str
    until: str
    link_id: str
class ShareChanged(Shared):
    code = "share.changed"
class ShareEnded(OfEntry, OfPerson):
    code, words = "share.ended", "{path} is no longer shared with {email}"
class ShareExpired(ShareEnded):
    code, words = "share.ended/expired", "{path} is no longer shared with {email}: the share expired"
class LinkMade(OfLink):
    code, words = "link.made", "{is_invitation:link} to {path} was created: {access:access}[ until {until:time}]"
    access: str
    until: str
    has_password: bool
class LinkChanged(LinkMade):
    code, words = "link.changed", "{is_invitation:link} to {path} was changed: {access:access}[ until {until:time}]"
class LinkEnded(OfLink):
    code, words = "link.ended", "{is_invitation:link} to {path} was ended"
class LinkReceived(OfPath, OfBytes):
    code, words = "link.received", "{path} arrived through a public link"
    link_id: str
    file_id: str
class LinkHandled(OfAddress):
    code, words = "link.handled", "the link {link_id} of {email} was handled: {action}[ ({reason})]"
    link_id: str
    action: str
    reason: str
class LinkUsedUp(OfPath):
    code, words = "link.used_up", "the downloads of a public link to {path} are used up"
    link_id: str

# Payments.
class PaymentBegun(OfPayment):
    code, words = "payment.begun", "{email} buys {tier_name} ({bytes:size})"
class PaymentRequested(OfPayment):
    code, words = "payment.processing", "{tier_name} ({bytes:size}): Campay is asked to collect {amount_xaf:,} XAF"
class PaymentReferenced(OfPayment):
    code, words = "payment.referenced", "{tier_name} ({bytes:size}): Campay's reference is {reference}"
class PaymentCompleted(OfPayment):
    code, gravity = "payment.completed", "good"
    words = "{tier_name} ({bytes:size}) was paid for with {amount_xaf:,} XAF"
class PaymentFailed(OfPayment):
    code, words = "payment.failed", "{tier_name} ({bytes:size}): {reason}"
class PaymentUnclear(OfPayment):
    code, gravity = "payment.unclear", "warning"
    words = "{tier_name} ({bytes:size}): it is not clear whether money moved: {reason}"
class PaymentFlagged(OfPayment):
    code, words, gravity = "payment.attention", "{tier_name} ({bytes:size}) waits for an operator", "warning"
class PaymentCancelled(OfPayment):
    code, words = "payment.cancelled", "{tier_name} ({bytes:size}) was cancelled"
class PaymentClosed(OfPayment):
    code, words = "payment.closed", "{tier_name} ({bytes:size}) was closed: {reason}"
class PaymentRefunded(OfPayment):
    code, words = "payment.refunded", "{tier_name} ({bytes:size}) was refunded ({reason})"
class PaymentReconciled(OfPayment):
    code, words = "payment.reconciled", "{tier_name} ({bytes:size}): an operator asked Campay"
class PlanEnded(OfBytes, AccountEvent):
    code, words = "plan.ended", "{bytes:size} of storage ran out"

# The rest is only for operators. Signing in, and settings.
class CodeMade(OfAddress):
    code, words = "code.made", "a sign-in code for {email} was created"
class CodeUndelivered(OfAddress):
    code, words, gravity = "code.undelivered", "the sign-in code for {email} could not be delivered", "warning"
class CodeVerified(OfAddress):
    code, words = "code.verified", "{email} was verified"
class CodeWrong(OfAddress):
    code, words = "code.wrong", "a wrong sign-in code was entered for {email}"
    left: int
class MailLimited(Event):
    code, words, gravity = "mail.limited", "{warning} See [limits] codes_per_day.", "warning"
    warning: Entry
    sent: int
class HostLimited(Event):
    code = "mail.limited/host"
    words = ("callers at {host} left too many codes unused, so only existing accounts get more there. "
             "See [limits] codes_per_day.")
    host: str
    sent: int
class Invited(OfAddress):
    code, words = "invitation.made", "{email} was invited"
class InvitationRevoked(OfAddress):
    code, words = "invitation.revoked", "the invitation of {email} was withdrawn"
class AdminKeyAdded(Event):
    code, words = "admin_key.added", "the admin key {name} was created with the role {role}"
    name: str
    role: str
class AdminKeyRevoked(Event):
    code, words = "admin_key.revoked", "the admin key {name} was revoked"
    name: str
class SiteChanged(Event):
    code, words = "site.changed", "settings of the site were changed: {settings:list}"
    settings: dict[str, object]
class Announced(Event):
    code, words = "site.announced", "an announcement went to all {count} accounts: {text}"
    count: int
    text: str
class VouchersMade(Event):
    code, words = "voucher.made", "vouchers for {tier_name} were created: {count}"
    tier_name: str
    count: int
class VoucherRevoked(Event):
    code, words = "voucher.revoked", "the voucher {voucher_id} was revoked"
    voucher_id: str

# Backups, the clock and encryption.
class BackupMade(OfBytes):
    code, words = "backup.made", "the metadata was backed up"
    made_at: int
    rows: dict[str, int]
class BackupStored(OfBytes):
    code, words = "backup.stored", "the metadata was backed up onto {node_ids:list}"
    made_at: int
    node_ids: list[str]
class BackupFailed(Event):
    code, words = "backup.failed", "the backup onto the nodes failed: {reason}"
    reason: str
class BackupTried(Event):
    code, words = "backup.tried", "a backup was read from the nodes, and restored into a temporary database"
class ClusterFound(Event):
    code, words = "cluster.found", "the database is empty, but nodes hold the files of cluster {cluster_id}"
    cluster_id: str
class ClusterStopped(Event):
    code, words = "cluster.stopped", "the drive refuses changes, because it moves to another server"
class ClusterResumed(Event):
    code, words = "cluster.resumed", "the move was called off"
class ClusterReplaced(Event):
    code, words = "cluster.replaced", "the drive refuses changes, because another server has taken it over"
class ClusterRestored(Event):
    code, words = "cluster.restored", "the metadata of {cluster_id} was restored from a backup"
    cluster_id: str
    backup_made_at: int
    rows: dict[str, int]
class ClusterReconciled(Event):
    code, words = "cluster.reconciled", "the restored drive accepts writes again"
    not_waited_for: str
    chunks_lost: int
    files_lost: int
    files_unknown: int
class AccessCorrected(OfAccess):
    code = "restore.corrected"
    words = "a later backup ended what was restored (accounts: {accounts}, links: {links}, shares: {shares})"
    backup_made_at: int
class AccessSuspended(OfAccess):
    code = "restore.suspended"
    words = "access from the restored backup was suspended ([accounts: {accounts}, ]links: {links}, shares: {shares})"
    user: str
class AccessResumed(AccessSuspended):
    code = "restore.resumed"
    words = "access from the restored backup was resumed ([accounts: {accounts}, ]links: {links}, shares: {shares})"
class PaymentUnknown(Event):
    code, words = "payment.unknown", "{transaction}"
    transaction: str
    reference: str
    payment_id: str
class MoneyReplayed(Event):
    code, words = "payments.replayed", "taken over from the nodes: {payments} payments and {vouchers} vouchers"
    payments: int
    vouchers: int
class PaymentsCompared(Event):
    code, words = "payments.compared", "payments since the backup were compared with Campay: {missing} are missing here"
    missing: int
class ClockJumped(Event):
    code, words, gravity = "clock.jumped", "{finding}", "warning"
    finding: str
    seconds: int
class ClockConfirmed(Event):
    code, words, gravity = "clock.confirmed", "the time was confirmed by {witness}", "good"
    witness: str
class KeysRewrapped(Event):
    code, words = "master_key.rewrapped", "{accounts:keys} wrapped again with master key {key_id}"
    key_id: str
    accounts: int
class SealingBegun(Event):
    code, words = "sealing.begun", "the background encryption of previously stored data started"
class SealingDone(Event):
    code = "sealing.done"
    words = "all stored data is encrypted; make a new backup, because older ones refer to chunks that will be deleted"

# Nodes and their certificates.
class NodeInvited(OfNode):
    code, words = "node.invited", "a join code for {node_id} was created"
class NodeJoined(OfNode):
    code, words, gravity = "node.joined", "{node_id} joined with {capacity_bytes:size}", "good"
    capacity_bytes: int
class NodeReturned(OfNode):
    code, words, gravity = "node.returned", "{node_id} is back[ with {capacity_bytes:size}]", "good"
    capacity_bytes: int = 0
class NodeReachable(OfNode):
    code, words = "node.returned/reachable", "{node_id} can be reached again"
class NodeOffline(OfNode):
    code, words, gravity = "node.offline", "{node_id} went offline", "warning"
class NodeShutOut(OfNode):
    code, words = "node.offline/revoked", "{node_id} went offline: its certificates were revoked"
class NodeUnreachable(OfNode):
    code, words = "node.unreachable", "{node_id} sends heartbeats, but no gateway can read from it"
class NodeReadOnly(OfNode):
    code, words, gravity = "node.read_only", "{node_id} takes no new chunks[: {reason}]", "warning"
    reason: Entry | None
class NodeWritable(OfNode):
    code, words, gravity = "node.writable", "{node_id} takes chunks again[: {reason}]", "good"
    reason: Entry | None
class NodeReplaced(OfNode):
    code, gravity = "node.replaced", "warning"
    words = "{node_id} registered with another data folder: its copies count as lost"
class ZoneChanged(OfNode):
    code, words = "node.zone", "{node_id} is [now in zone {zone}][{zone:unless}no longer in a zone]"
    zone: str
class NodeDistrusted(OfNode):
    code, gravity = "node.distrusted", "warning"
    words = "{node_id} could not return chunks that it should have: it gets no new ones, and its copies are made again"
class NodeTrusted(OfNode):
    code, words, gravity = "node.trusted", "{node_id} is trusted again, and earns its share like a new node", "good"
class NodeLimited(OfNode):
    code = "node.limited"
    words = "the capacity of {node_id} is [at most {limit_bytes:size}][{limit_bytes:unless}what it offers]"
    limit_bytes: int
class NodeUpgradeAsked(OfNode):
    code = "node.upgrade_asked"
    words = "the upgrade of {node_id} was [{is_cancelled:if}cancelled][{is_cancelled:unless}started]"
    is_cancelled: bool
class NodeUpgradeFailed(OfNode):
    code, words = "node.upgrade_failed", "the upgrade of {node_id} failed: {reason}"
    reason: str
class NodeDraining(OfNode):
    code = "node.draining"
    words = "{node_id} is being drained: it gets no new chunks, and its copies move to other nodes"
    copies_wanted: int
class NodeUndrained(OfNode):
    code, words = "node.undrained", "{node_id} is no longer being drained and gets new chunks again"
class NodeDrained(OfNode):
    code, words = "node.drained", "{node_id} is empty and can be removed"
class NodeRemoved(OfNode):
    code, words = "node.removed", "{node_id} was removed[ with {copies} copies][, the last of {chunks_lost} chunks]"
    copies: int
    chunks_lost: int
    files_lost: int
    serials: list[str]
class CertificateIssued(OfNode):
    code, words = "certificate.issued", "{node_id} joined and got a certificate"
    serial: str
    authority: str
class CertificateRenewed(CertificateIssued):
    code, words = "certificate.issued/renewed", "the certificate of {node_id} was renewed"
class CertificateFound(CertificateIssued):
    code, words = "certificate.found", "{node_id} presented a certificate that was not recorded, as after a restore"
class CertificatesRevoked(OfNode):
    code = "certificate.revoked"
    words = "the certificates of {node_id} were revoked: it is refused until it is invited again"
    serials: list[str]
class CertificateEnding(OfNode):
    code, words = "certificate.unrenewed", "{warning}"
    warning: Entry
class AuthorityEnding(CertificateEnding):
    code = "authority.ending"

# Upkeep.
class RepairAsked(Event):
    code, words = "repair.asked", "an immediate repair was requested[{now:if}, without waiting for offline nodes]"
    now: bool
class CopyBad(OfChunk):
    code, words, gravity = "copy.bad", "the copy of chunk {chunk_id} on {node_id} is bad: {reason}", "warning"
    reason: str
class CopyMissing(OfChunk):
    code, words = "copy.bad/missing", "chunk {chunk_id} is missing on {node_id}"
class CopiesMissing(OfChunk):
    code, words = "copy.bad/many", "{copies:,} chunks are missing on {node_id}"
    copies: int
class CopyMade(OfChunk, OfBytes):
    code, words, gravity = "copy.made", "chunk {chunk_id} was copied to {node_id}", "good"
    copies: int
class CopiesMade(CopyMade):
    code, words = "copy.made/many", "{copies:,} chunks were copied to {node_id}"
class CopiesGivenUp(OfNode):
    code, words = "copies.given_up", "{copies} surplus copies on {node_id} will be deleted"
    copies: int
class ChunksCollected(OfNode):
    code, words = "chunks.collected", "{chunks} chunks were deleted from {node_id}"
    chunks: int
class Reclaimed(OfBytes):
    code, words = "chunks.reclaimed", "{bytes:size} of unused chunks are deleted early"
class ReclaimedOnNode(OfNode, OfBytes):
    code = "chunks.reclaimed/node"
    words = "{node_id} is nearly full, so {bytes:size} of unused chunks are deleted early"
class ReclaimedOfAccount(OfBytes):
    code = "chunks.reclaimed/account"
    words = "an account has too many unused chunks, so {bytes:size} of them are deleted early"
    owner_id: str
class CollectingStopped(OfInventory):
    code, gravity = "collecting.stopped", "warning"
    words = ("{unknown} of {files} files on {node_id} are not in the database: nothing is deleted there;"
             " check that this is the right database")
class CollectingResumed(OfInventory):
    code, gravity = "collecting.resumed", "good"
    words = "{unknown} of {files} files on {node_id} are not in the database: unused chunks are deleted there again"
class ScrubAsked(OfNode):
    code, words = "scrub.asked", "a scrub of {node_id} was requested"
class ScrubDone(OfNode):
    code, words = "scrub.done", "every chunk on {node_id} was read: [{bad}][{bad:unless}no] bad copies"
    bad: int
    chunks: int
    seconds: int
# fmt: on


class Refused(OfNode):
    code, gravity = "refused", "warning"
    words = "[{node_id} refused ]{method}[{node_id:unless} was refused]: {reason}"
    method: str
    error: str
    reason: str
    repeated: int = 0

    @property
    def kind(self) -> str:
        return f"{REFUSAL}{self.error}"


def is_recorded(error: CloudError | type[CloudError]) -> bool:
    """Return whether an event is recorded when a call fails with this error.

    That is so for failed sign-ins, missing permissions and exceeded limits, but not for an account's full quota.
    """
    kind = error if isinstance(error, type) else type(error)
    return issubclass(kind, REFUSALS) and not issubclass(kind, QuotaExceeded)


KINDS = {code: entry for code, entry in Event.entries().items() if "." in code and "/" not in code}
KINDS |= {f"{REFUSAL}{code}": Refused for code, kind in CATALOGUE.items() if is_recorded(kind)}


def kinds_of(types: Iterable[str]) -> frozenset[str]:
    """Return all selected event types. A type that ends with a dot selects every type that begins with it.

    Raises: InvalidField.
    """
    selected = set[str]()
    for count, wanted in enumerate(types, 1):
        found = {kind for kind in KINDS if kind == wanted or (wanted.endswith(".") and kind.startswith(wanted))}
        if count > MAX_TYPES:
            raise InvalidField(field="types", reason=f"must not be more than {MAX_TYPES}")
        if not found:
            raise InvalidField(field="types", reason=f"unknown event type {wanted[:100]!r}")
        selected |= found
    return frozenset(selected)
