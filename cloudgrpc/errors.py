"""Define every error that users can see, with its code, gRPC status, exit code, message and hint.

A server sends an error as a gRPC status and a message. The trailing metadata holds its code and facts, from which the
client builds it again. This module does not import gRPC, so that the command line starts without it.
"""

from __future__ import annotations

from enum import StrEnum
from os import PathLike, environ
from typing import Any, ClassVar, Self

from cloudgrpc.catalogue import Entry

Place = str | PathLike[str]
Cause = str | Exception


class Status(StrEnum):
    """The gRPC statuses that errors use. The names are gRPC's own."""

    INVALID_ARGUMENT = "INVALID_ARGUMENT"
    DEADLINE_EXCEEDED = "DEADLINE_EXCEEDED"
    NOT_FOUND = "NOT_FOUND"
    ALREADY_EXISTS = "ALREADY_EXISTS"
    RESOURCE_EXHAUSTED = "RESOURCE_EXHAUSTED"
    FAILED_PRECONDITION = "FAILED_PRECONDITION"
    ABORTED = "ABORTED"
    UNIMPLEMENTED = "UNIMPLEMENTED"
    INTERNAL = "INTERNAL"
    UNAVAILABLE = "UNAVAILABLE"
    DATA_LOSS = "DATA_LOSS"
    UNAUTHENTICATED = "UNAUTHENTICATED"
    PERMISSION_DENIED = "PERMISSION_DENIED"


class Exit:
    """The exit codes of the program."""

    OK = 0
    FAILED = 1
    USAGE = 2
    MISSING = 3  # MISSING and LOST are results of a health report, not errors
    LOST = 4
    UNAVAILABLE = 10
    NOT_SIGNED_IN = 11
    NOT_FOUND = 12
    EXISTS = 13
    BAD_INPUT = 14
    NOT_NOW = 15
    CONFLICT = 16
    TOO_SLOW = 17
    DATA_LOSS = 18
    NOT_ALLOWED = 19
    LIMIT = 20
    INTERRUPTED = 130


class CloudError(Entry, Exception):
    """Base class of all errors that users can see. `more` follows `words` in the message."""

    status: ClassVar[Status]
    exit_code: ClassVar[int]
    more: ClassVar[str] = ""
    is_told = False  # made by `told`
    __str__ = Exception.__str__
    __repr__ = Exception.__repr__

    def __init__(self, **facts: object) -> None:
        super().__init__(**facts)
        self.args = (self.fill(self.words + self.more),)

    def __reduce__(self) -> tuple[object, ...]:
        """Let pickle carry the error out of a worker process. By default it would call the constructor wrongly."""
        return type(self).told, (str(self),), vars(self) | {"is_told": self.is_told}

    @property
    def facts(self) -> dict[str, Any]:
        """The facts that were given, as JSON. An entry comes as its words, and as `NAME_coded` for translation."""
        given = {name.rstrip("_"): fact for name in self.fact_names if (fact := vars(self).get(name)) is not None}
        coded = {f"{name}_coded": fact.coded() for name, fact in given.items() if isinstance(fact, Entry)}
        return {name: fact if isinstance(fact, int | float) else str(fact) for name, fact in given.items()} | coded

    @classmethod
    def told(cls, message: str, facts: dict[str, object] | None = None) -> Self:
        """Create this error with another message than its own, such as one that another process reported."""
        error = cls.__new__(cls, message)
        vars(error).update({name: fact for name, fact in (facts or {}).items() if name in cls.fact_names}, is_told=True)
        return error


class BadInput(CloudError):
    status = Status.INVALID_ARGUMENT
    exit_code = Exit.BAD_INPUT


class InvalidField(BadInput):
    code = "invalid_field"
    words = "{field}: {reason}."
    hint = "Correct it and try again."
    field: str
    reason: Entry | str  # an entry of `core.faults`, or words for a mistake that only programs make


class UploadSizeWrong(BadInput):
    code = "upload_size_wrong"
    words = "file_size is {announced} bytes, but {received} bytes arrived. Nothing was stored."
    hint = "Upload the file again, and do not change it during the upload."
    announced: int
    received: int


class ChecksumWrong(BadInput):
    code = "checksum_wrong"
    words = "{name} does not match its {algorithm} checksum. Nothing was stored."
    hint = "Upload the file again, and do not change it during the upload."
    name: str
    algorithm: str


class PartSizeWrong(BadInput):
    code = "part_size_wrong"
    words = "The announced chunks have {announced} bytes, but {received} bytes arrived."
    hint = "Resume the upload; complete chunks were kept."
    announced: int
    received: int


class PartsMissing(BadInput):
    code = "parts_missing"
    words = "The parts that arrived do not add up to {name}."
    hint = "Send the missing parts, then finish the upload."
    name: str


class RequestIdReused(BadInput):
    code = "request_id_reused"
    words = "request_id was already used for a different request."
    hint = "Use a new request_id for every upload or payment."


class ChunkRefused(BadInput):
    code = "chunk_refused"
    words = "Chunk {chunk_id} does not match its checksum and was not stored."
    hint = "Send the chunk again."
    chunk_id: str


class TooDeep(BadInput):
    code = "too_deep"
    words = "{name} would be {depth} folders deep; the limit is {most}."
    hint = "Choose a folder closer to the root folder."
    name: str
    depth: int
    most: int


class PathTooLong(BadInput):
    code = "path_too_long"
    words = "The path of {name} would be {length} bytes long; the limit is {most}."
    hint = "Use shorter names, or a folder closer to the root folder."
    name: str
    length: int
    most: int


class PhoneWrong(BadInput):
    code = "phone_wrong"
    words = "phone_number: {reason}."
    hint = "Write it as 237 followed by nine digits, such as 237670000001."
    reason: Cause


class OperatorWrong(BadInput):
    code = "operator_wrong"
    words = "{phone} belongs to {right}, not to {wrong}. Nothing was charged."
    hint = "Choose the operator that the number belongs to, or use another number."
    phone: str
    right: str
    wrong: str


class AmountRefused(BadInput):
    code = "amount_refused"
    words = "Campay rejected the amount: {reason}. Nothing was charged."
    hint = "Choose another tier, or contact the operator of this gateway."
    reason: Cause


class CodeWrong(BadInput):
    code = "code_wrong"
    words = "The code is wrong. Attempts left: {left}."
    hint = "Enter the code from the newest mail."
    left: int


class LinkTooLong(BadInput):
    code = "link_too_long"
    words = "A link must end within {days} days here."
    hint = "Choose an earlier end."
    days: int


class BodyTooLarge(BadInput):
    code = "body_too_large"
    words = "The request has more than the {most} that are allowed here."
    hint = "Send less at once."
    most: Entry | str


class JoinCodeUnreadable(BadInput):
    code = "join_code_unreadable"
    words = "The join code cannot be read: {reason}."
    hint = "Copy the whole line printed by: cloudgrpc certs invite NODE_ID"
    reason: Cause


class Missing(CloudError):
    code = "not_found"
    words = "{what} does not exist."
    status = Status.NOT_FOUND
    exit_code = Exit.NOT_FOUND
    hint = "List your files with: cloudgrpc shell ls"
    what: str = ""  # most subclasses have other facts


class NoBackupFound(Missing):
    code = "no_backup_found"
    words = "The nodes that are online have no such backup."
    hint = "Start the nodes, then list their backups with: cloudgrpc admin backups"


class AccountUnknown(Missing):
    code = "account_unknown"
    words = "{email} is not enrolled."
    hint = 'Enroll first with: cloudgrpc shell enroll {email} "YOUR NAME"'
    email: str


class UserUnknown(Missing):
    code = "user_unknown"
    words = "Account {user} does not exist."
    hint = "Search for a part of the address or name with: cloudgrpc admin --users --search TEXT"
    user: str


class NotInTrash(Missing):
    code = "not_in_trash"
    words = "{name} is not in the trash."
    hint = "List the trash with: cloudgrpc shell trash"
    name: str


class FolderUnknown(Missing):
    code = "folder_unknown"
    words = "{path} is {reason}."
    hint = "Create the folder with: cloudgrpc shell mkdir -p {folder}"
    path: Place
    reason: Cause
    folder: Place


class ParentMissing(Missing):
    code = "parent_missing"
    words = "The folder for {path} does not exist."
    hint = "Create the folder first."
    path: Place


class LockUnknown(Missing):
    code = "lock_unknown"
    words = "{path} has no lock with this token."
    hint = "The lock has probably expired. Lock the file again if you still need it."
    path: Place


class VersionUnknown(Missing):
    code = "version_unknown"
    words = "Version {version} of {name} does not exist."
    hint = "List its versions with: cloudgrpc shell versions PATH"
    version: int
    name: str


class UploadUnknown(Missing):
    code = "upload_unknown"
    words = "Upload {upload_id} does not exist."
    hint = "List your unfinished uploads with: cloudgrpc shell uploads"
    upload_id: str


class ShareUnknown(Missing):
    code = "share_unknown"
    words = "{what} does not exist."
    hint = "List shares with: cloudgrpc shell shares (yours) or cloudgrpc shell shared (from others)"
    what: str


class AlbumUnknown(Missing):
    code = "album_unknown"
    words = "There is no such album."
    hint = "List albums in the page, or with ListAlbums."


class LinkUnknown(Missing):
    code = "link_unknown"
    words = "There is no such link."
    hint = "List links with: cloudgrpc shell links"


class LinkEnded(Missing):
    code = "link_ended"
    words = "This link no longer works."
    hint = "Ask the person who sent it for a new one."


class LinkUsedUp(Missing):
    code = "link_used_up"
    words = "The downloads of this link are used up; it allowed {most}."
    hint = "Ask the person who sent it to allow more."
    most: int


class SessionUnknown(Missing):
    code = "session_unknown"
    words = "You have no session {session_id}."
    hint = "List your sessions with: cloudgrpc shell sessions"
    session_id: str


class GatewayUnknown(Missing):
    code = "gateway_unknown"
    words = "This computer remembers no gateway {address}."
    hint = "List the gateways with: cloudgrpc shell gateways"
    address: str


class TierUnknown(Missing):
    code = "tier_unknown"
    words = "Tier {tier_id} does not exist. Available tiers: {tiers}."
    hint = "See the tiers and their prices with: cloudgrpc pay tiers"
    tier_id: str
    tiers: str


class PaymentUnknown(Missing):
    code = "payment_unknown"
    words = "The payment does not exist."
    hint = "List payments with: cloudgrpc pay history (yours) or cloudgrpc admin --payments (all)"


class VoucherUnknown(Missing):
    code = "voucher_unknown"
    words = "There is no such voucher."
    hint = "Check the code: it has 16 letters and digits."


class ChunkMissing(Missing):
    code = "chunk_missing"
    words = "Chunk {chunk_id} is not stored here."
    hint = "The gateway restores missing copies automatically."
    chunk_id: str


class NodeUnknown(Missing):
    code = "node_unknown"
    words = "Node {node_id} is not registered."
    hint = "List the registered nodes with: cloudgrpc admin --nodes"
    node_id: str


class SecretUnknown(Missing):
    code = "secret_unknown"
    words = "Secret {fingerprint} does not exist. Existing secrets: {known}."
    hint = "List all secrets with: cloudgrpc secrets list"
    fingerprint: str
    known: str


class AuthorityUnknown(Missing):
    code = "authority_unknown"
    words = "Certificate authority {authority_id} does not exist here."
    hint = "List the authorities with: cloudgrpc certs ca list"
    authority_id: str


class CertificateUnknown(Missing):
    code = "certificate_unknown"
    words = "Node {node_id} has no valid certificate and no pending join code."
    hint = "List the certificates with: cloudgrpc certs list"
    node_id: str


class AccessKeyUnknown(Missing):
    code = "access_key_unknown"
    words = "There is no access key named {name}."
    hint = "List the keys with: cloudgrpc shell keys"
    name: str


class DeviceLinkEnded(Missing):
    code = "device_link_ended"
    words = "This sign-in link no longer works."
    hint = "Start signing in again in the app."


class AdminKeyUnknown(Missing):
    code = "admin_key_unknown"
    words = "There is no admin key named {name}."
    hint = "List the admin keys with: cloudgrpc admin key list"
    name: str


class Exists(CloudError):
    status = Status.ALREADY_EXISTS
    exit_code = Exit.EXISTS


class NameTaken(Exists):
    code = "name_taken"
    words = "{name} already exists."
    hint = "Choose another name."
    name: str


class AlreadyEnrolled(Exists):
    code = "already_enrolled"
    words = "{email} is already enrolled."
    hint = "Sign in with: cloudgrpc shell login {email}"
    email: str


class EmailTaken(Exists):
    code = "email_taken"
    words = "An account with the address {email} exists already."
    hint = "Use another address."
    email: str


class ReferenceTaken(Exists):
    code = "reference_taken"
    words = "Campay reference {reference} belongs to another payment."
    hint = "Look up the correct reference in Campay's list of transactions."
    reference: str


class AccessKeyTaken(Exists):
    code = "access_key_taken"
    words = "An access key named {name} already exists."
    hint = "Choose another name, or end that key first."
    name: str


class AdminKeyTaken(Exists):
    code = "admin_key_taken"
    words = "The admin key name {name} was used before. Names cannot be reused, because events refer to them."
    hint = "Choose another name."
    name: str


class NodeIdTaken(Exists):
    code = "node_id_taken"
    words = "Node ID {node_id} is already in use by an online node with a different data folder."
    hint = "Choose another ID, or stop the other node first."
    node_id: str


class Limit(CloudError):
    status = Status.RESOURCE_EXHAUSTED
    exit_code = Exit.LIMIT
    more = "[ What is shared with you uses the storage of its owner, {owner}, not yours.]"
    owner: str | None = None  # of the drive, if that is somebody else

    @property
    def advice(self) -> str:
        return "Ask the owner to free or buy storage." if self.owner else super().advice


class QuotaExceeded(Limit):
    code = "quota_exceeded"
    words = "{name} needs {needed}, but only {left} of the {quota} quota is left."
    hint = (
        "Free some with trash empty, versions rm / --older, uploads drop or rm --permanent (cloudgrpc shell storage"
        " shows what uses it), or buy more with: cloudgrpc pay buy"
    )
    name: str
    needed: Entry | str
    left: Entry
    quota: Entry
    more = Limit.more + (
        "[ Your paid storage ran out on {ended}. Renew it to add files again.]"
        "[ The trash holds {trash}, and older versions hold {versions}.][ Unfinished uploads hold {uploads}.]"
        "[ With {enough} more, everything fits, and so do the next photos.]"
    )
    ended: str | None = None  # only the drive's owner gets this and the next four
    trash: Entry | None = None
    versions: Entry | None = None
    uploads: Entry | None = None
    enough: Entry | None = None


class TooManyItems(Limit):
    """The drive holds as many things of one kind as its quota allows."""

    most: int | Entry


class TooManyEntries(TooManyItems):
    code = "too_many_entries"
    words = "The drive's quota allows {most} files and folders, including the trash."
    hint = "Empty the trash, pack small files into an archive, or buy more storage with: cloudgrpc pay buy"


class TooManyVersions(TooManyItems):
    code = "too_many_versions"
    words = "The drive's quota allows {most} older versions."
    hint = "Delete them with versions rm / --older, or buy more storage with: cloudgrpc pay buy"


class TooManyUploads(TooManyItems):
    code = "too_many_uploads"
    words = "The drive's quota allows {most} unfinished uploads."
    hint = "Finish or drop some. They are listed by: cloudgrpc shell uploads"


class TooManyParts(TooManyItems):
    code = "too_many_parts"
    words = "The drive's quota allows {most} parts of unfinished uploads."
    hint = "Send larger parts, or drop unfinished uploads. They are listed by: cloudgrpc shell uploads"


class TooManyShares(TooManyItems):
    code = "too_many_shares"
    words = "The drive's quota allows {most} shares, and twice as many within a year."
    hint = "Share a folder instead of its files, or buy more storage with: cloudgrpc pay buy"


class PropertiesFull(TooManyItems):
    code = "properties_full"
    words = "The drive's quota allows {most} of WebDAV properties, including the trash."
    hint = "Empty the trash, or buy more storage with: cloudgrpc pay buy"


class CopyTooLarge(Limit):
    code = "copy_too_large"
    words = "{name} contains more than {most} files and folders, the limit for one copy."
    hint = "Copy it in parts."
    name: str
    most: int


class ArchiveTooLarge(Limit):
    code = "archive_too_large"
    words = "The selection contains more than {most} files and folders, the limit for one archive."
    hint = "Download it in parts."
    most: int


class PoolPromised(Limit):
    code = "pool_promised"
    words = "The storage pool cannot allocate another {needed}: {promised} of {limit} are already allocated."
    hint = "Ask the operator to add a storage node."
    needed: Entry
    promised: Entry
    limit: Entry


class SoldOut(Limit):
    code = "sold_out"
    words = "Another {needed} cannot be sold now: {promised} of {limit} are already allocated. Nothing was charged."
    hint = "Choose a smaller tier, or try again later. The operators have been notified."
    needed: Entry
    promised: Entry
    limit: Entry


class PoolFull(Limit):
    code = "pool_full"
    words = "The storage nodes are full: only {candidates} of the {quorum} required nodes can take another chunk."
    hint = (
        "Ask the operator to free space or add a storage node. Permanently deleted files keep their space for days if"
        " a recent backup contains them."
    )
    candidates: int
    quorum: int


class TooMuchDeleted(Limit):
    code = "too_much_deleted"
    words = "This drive has deleted or discarded more data than the storage nodes could free so far."
    hint = "Try again in a few minutes."


class DiskFull(Limit):
    code = "disk_full"
    words = "Node {node_id} is full or read-only."
    hint = "Add a storage node, or give this one more disk space."
    node_id: str


class ListTooLong(Limit):
    code = "list_too_long"
    words = "The list does not fit in one reply of 4 MiB."
    hint = "Request it in pages with page_size."


class PropertiesTooLarge(Limit):
    code = "properties_too_large"
    words = "The WebDAV properties of one file or folder may have {most} at most."
    hint = "Remove some of them."
    most: str


class TooManyLocks(Limit):
    code = "too_many_locks"
    words = "There are {most} WebDAV locks here, which is the limit."
    hint = "Close some files, or wait until their locks expire."
    most: int


class LinkFull(Limit):
    code = "link_full"
    words = "There is not enough storage left for this file."
    hint = "Ask the link's owner to raise its limit or to free some storage."


class TooManyAccessKeys(Limit):
    code = "too_many_access_keys"
    words = "The account has {most} access keys, which is the limit."
    hint = "End some with: cloudgrpc shell keys end NAME"
    most: int


class TooManyPasskeys(Limit):
    code = "too_many_passkeys"
    words = "The account has {most} passkeys, which is the limit."
    hint = "Remove one under Account."
    most: int


class TooManyAlbums(Limit):
    code = "too_many_albums"
    words = "You have {most} albums and links to several files, which is the limit."
    hint = "Delete some albums, or end some links."
    most: int


class AlbumFull(Limit):
    code = "album_full"
    words = "An album can hold {most} files and folders, and all your albums together {in_all}."
    hint = "Choose folders instead of the files in them, or delete an album."
    most: int
    in_all: int


class TooManyLinks(Limit):
    code = "too_many_links"
    words = "You have {most} public links, which is the limit."
    hint = "End some with: cloudgrpc shell links end LINK"
    most: int


class TooMany(Limit):
    """A rate limit was exceeded. `seconds`: when to retry, which is also sent in the trailing metadata."""

    hint = "Wait, then try again."
    seconds: float


class LinkPaused(TooMany):
    code = "link_paused"
    words = "The links of this account have used their daily allowance. Come back in {seconds} s."


class TooManyCodes(TooMany):
    code = "too_many_codes"
    words = "Too many codes were requested. The next one can be sent in {seconds} s."
    hint = "Enter the newest code that you received, or wait."


class MailBudgetSpent(TooMany):
    code = "mail_budget_spent"
    words = "This server has mailed too many codes today. It can send you one within {hours} h ({seconds} s)."
    hint = "Try again later, or tell the operator. Devices that are signed in keep working."
    hours: int


class MailBusy(TooMany):
    code = "mail_busy"
    words = "The mail server asks for a pause, so no code was sent. Try again in {seconds} s."


class TooManyTries(TooMany):
    code = "too_many_tries"
    words = "Too many failed attempts. Try again in {seconds} s."


class TooManyCertificates(TooMany):
    code = "too_many_certificates"
    words = "{node_id} requested too many certificates. It can get the next one in {seconds} s."
    hint = "If the requests do not come from your machine: cloudgrpc certs revoke NODE_ID"
    node_id: str


class TooManyPayments(TooMany):
    code = "too_many_payments"
    words = "Too many payments were started. The next one can be started in {seconds} s."
    hint = "Wait; payments that were already started continue."


class TooManyCalls(TooMany):
    code = "too_many_calls"
    words = "Too many requests. Try again in {seconds} s."


class TooManySlow(Limit):
    code = "too_many_slow"
    words = "Too many slow uploads are running."
    hint = "Upload fewer files at once, or try again later."


class TooManyFollowers(Limit):
    code = "too_many_followers"
    words = "{most} clients already follow the events of this gateway, which is the limit."
    hint = "Stop one of them, or list the events once with: cloudgrpc admin --events"
    most: int


class NotNow(CloudError):
    status = Status.FAILED_PRECONDITION
    exit_code = Exit.NOT_NOW


class CodeSpent(NotNow):
    code = "code_spent"
    words = "There is no valid code for {email}: it was used, has expired, was tried too often or was never sent."
    hint = "Request a new code."
    email: str


class SignInLinkWrong(NotNow):
    code = "sign_in_link_wrong"
    words = "This link was not sent to {email}, or it was used or has expired."
    hint = "Check the address, or request a new code."
    email: str


class PasskeyRefused(NotNow):
    code = "passkey_refused"
    words = "This passkey was not accepted. It may have been removed."
    hint = "Try again, or sign in with a mailed code."


class PaymentEnded(NotNow):
    code = "payment_ended"
    words = "The payment is {status_} and cannot be cancelled."
    hint = "See its status with: cloudgrpc pay status --payment-id ID"
    status_: str


class PaymentRefused(NotNow):
    code = "payment_refused"
    words = "The payment was refused: {reason}. Nothing was charged."
    hint = "Check the balance on your phone, or pay from another number."
    reason: Cause


class NotRefundable(NotNow):
    code = "not_refundable"
    words = "The payment is {status_}. Only a completed payment can be marked as refunded."
    hint = "Close a payment that never completed with: cloudgrpc admin payment close ID --reason TEXT"
    status_: str


class NotClosable(NotNow):
    code = "not_closable"
    words = "The payment is {status_} and cannot be closed."
    hint = "See its status with: cloudgrpc admin --payments"
    status_: str


class ReferenceWrong(NotNow):
    code = "reference_wrong"
    words = "Campay transaction {reference} does not belong to this payment: {reason}."
    hint = "Look up the correct reference in Campay's list of transactions."
    reference: str
    reason: Cause


class ReferenceKnown(NotNow):
    code = "reference_known"
    words = "The payment already has the reference {reference}."
    hint = "Get its status from Campay with: cloudgrpc admin payment reconcile ID"
    reference: str


class AccountClosed(NotNow):
    code = "account_closed"
    words = "This account is closed. Its files will be deleted on {closes_at}."
    hint = "Reopen it with: cloudgrpc shell account reopen"
    closes_at: str


class AccessKeyFolderGone(NotNow):
    code = "access_key_folder_gone"
    words = "The folder of the access key {name} was deleted."
    hint = "Its owner can restore the folder from the trash, or create another key."
    name: str


class JoiningClosed(NotNow):
    code = "joining_closed"
    words = "This drive is closed to new people, so an invitation would not work."
    hint = "Allow invitations with: cloudgrpc admin site set --join invitation"


class TermsChanged(NotNow):
    code = "terms_changed"
    words = "The terms have changed meanwhile."
    hint = "Read them again."


class TermsDeclined(NotNow):
    code = "terms_declined"
    words = "No account was created, because the terms were not accepted."
    hint = "Run the command again, and answer yes."


class PaymentOpen(NotNow):
    code = "payment_open"
    words = "{user} has an open payment, so money may still arrive."
    hint = "Wait for its end, or close it with: cloudgrpc admin payment close ID --reason TEXT"
    user: str


class SecretInUse(NotNow):
    code = "secret_in_use"
    words = "Secret {fingerprint} cannot be removed: {reason}."
    hint = "List all secrets with: cloudgrpc secrets list"
    fingerprint: str
    reason: Cause


class SecretsConfigured(NotNow):
    code = "secrets_configured"
    words = "The {name} secret is set in {section} {key}, so there is no file to change."
    hint = "Change {section} {key}, list the secrets that are still accepted in old_{key}s, and restart."
    name: str
    section: str
    key: str


class SecretsThere(NotNow):
    code = "secrets_there"
    words = "{folder} already contains secrets: {names}. Nothing was restored."
    hint = "If they are no longer needed, move the folder away first."
    folder: Place
    names: str


class SecretsBackupWrong(NotNow):
    code = "secrets_backup_wrong"
    words = "{path} is not a complete backup of secrets: {reason}."
    hint = "Use a file that was written by: cloudgrpc secrets backup FILE"
    path: Place
    reason: Cause


class AuthorityInUse(NotNow):
    code = "authority_in_use"
    words = "Authority {authority_id} signs the certificates, so it must stay trusted."
    hint = "Let another authority sign first: cloudgrpc certs ca add, then: cloudgrpc certs ca use ID"
    authority_id: str


class AuthorityMissing(NotNow):
    code = "authority_missing"
    words = "This gateway has no certificate authority that could sign certificates."
    hint = "Run cloudgrpc certs init on the gateway's machine, then restart the gateway."


class PapersRefused(NotNow):
    code = "papers_refused"
    words = "The certificate received for {name} cannot be used: {reason}."
    hint = "Try again. If it fails again, see the gateway's log."
    name: str
    reason: Cause


class JoinCodeElsewhere(NotNow):
    code = "join_code_elsewhere"
    words = "{address} is not the gateway that issued the join code: {reason}. The code was not sent."
    hint = "Ask its operator for a new code: cloudgrpc certs invite NODE_ID --address HOST:PORT"
    address: str
    reason: Cause


class PapersExpired(NotNow):
    code = "papers_expired"
    words = "The certificate of {node_id} expired on {when}, so the gateway would refuse it."
    hint = "Ask an operator for a join code (cloudgrpc certs invite NODE_ID), then start the node with --join -"
    node_id: str
    when: str


class NodeForeign(NotNow):
    code = "node_foreign"
    words = "Node {node_id} belongs to cluster {theirs}, but this is cluster {ours}."
    hint = "Keep its folder. Point the node at its own gateway, or restore that cluster on an empty gateway."
    node_id: str
    theirs: str
    ours: str


class NodeRemoved(NotNow):
    code = "node_removed"
    words = "An operator removed node {node_id} and this data folder from the cluster."
    hint = (
        "To add it as a new, empty node, move its folder away and start it again. With certificates, it also needs a"
        " new join code: cloudgrpc certs invite ID"
    )
    node_id: str


class NodeNotEmpty(NotNow):
    code = "node_not_empty"
    words = "Node {node_id} still holds {copies} copies of chunks."
    hint = (
        "Drain it first with: cloudgrpc admin node drain {node_id}   or, if it is lost: cloudgrpc admin node remove"
        " --lost {node_id}"
    )
    node_id: str
    copies: str


class LastNode(NotNow):
    code = "last_node"
    words = "Node {node_id} cannot be drained: no other node can take its chunks."
    hint = "Start another node first: cloudgrpc node ID PORT CAPACITY_GB"
    node_id: str


class NodeNotOffline(NotNow):
    code = "node_not_offline"
    words = "Node {node_id} is online, so it cannot be removed as lost."
    hint = "Drain it with: cloudgrpc admin node drain {node_id}   or stop it first."
    node_id: str


class GatewayNotEmpty(NotNow):
    code = "gateway_not_empty"
    words = "This gateway already has {what}. A backup can be restored only on an empty gateway."
    hint = (
        "Use a gateway with an empty folder or database. If this one was just restored, continue with: cloudgrpc admin"
        " reconcile"
    )
    what: str


class BackupUnreadable(NotNow):
    code = "backup_unreadable"
    words = "The backup cannot be used: {reason}. Nothing was changed."
    hint = "Copy the file again, or use another backup."
    reason: Cause


class VoucherUsed(NotNow):
    code = "voucher_used"
    words = "This voucher was already redeemed."
    hint = "Ask the person from whom you got it."


class SetupFailed(NotNow):
    code = "setup_failed"
    words = "The set-up cannot go on: {reason}."
    hint = "Run it again afterwards. It keeps what is done."
    reason: Cause


class UpgradeUndone(NotNow):
    code = "upgrade_undone"
    words = "The upgrade failed, so this machine runs {release} again. No data was lost."
    hint = "The lines above say why."
    release: str


class BackupAwaited(NotNow):
    code = "backup_awaited"
    words = "The database is empty, but the nodes hold the files of a drive."
    hint = (
        "Check [database] and the data folder. If the database is lost, run: cloudgrpc admin backups --restore newest."
        " Keep the nodes' folders. A new drive needs another database and other folders."
    )


class DriveReplaced(NotNow):
    code = "drive_replaced"
    words = "Another server has taken this drive over, so this one stays read-only."
    hint = "Shut this one down. Only if the other is given up, with all its changes: cloudgrpc move --cancel --force"


class MoveOutdated(NotNow):
    code = "move_outdated"
    words = "{name} is not the last backup of a move that is under way."
    hint = "Get its name on the old server with: cloudgrpc move"
    name: str


class NotRestored(NotNow):
    code = "not_restored"
    words = "This gateway was not restored from a backup, so there is nothing to reconcile."
    hint = "Compare the metadata with the nodes with: cloudgrpc admin check"


class ClockDiffers(NotNow):
    code = "clock_differs"
    words = "The time was not confirmed: the cluster's clock shows {cluster}, not {other}."
    hint = "Correct the clock that is wrong. If the cluster's is right: cloudgrpc admin clock --confirm --force"
    cluster: str
    other: str


class NotReconciled(NotNow):
    code = "not_reconciled"
    words = "The gateway stays read-only: {waiting}."
    hint = "Wait until this is done, or open the gateway anyway with: cloudgrpc admin reconcile --open --force"
    waiting: str


class FolderForeign(NotNow):
    code = "folder_foreign"
    words = "{folder} belongs to {owner}."
    hint = "Use another --data-dir, or the node ID that the folder belongs to."
    folder: Place
    owner: str


class FolderInUse(NotNow):
    code = "folder_in_use"
    words = "{folder} is in use by another process."
    hint = "Stop that process first, or use another folder."
    folder: Place


class StoreForeign(NotNow):
    code = "store_foreign"
    words = "{url} belongs to {owner}."
    hint = "Give each node a prefix of its own, and run each node only once."
    url: str
    owner: str


class StoreMismatch(NotNow):
    code = "store_mismatch"
    words = "Node {node_id} would start without its chunks: {reason}."
    hint = "Start it as before. For another store, use a new node ID."
    node_id: str
    reason: Cause


class StoreUnusable(NotNow):
    code = "store_unusable"
    words = "The object store {url} cannot be used: {reason}."
    hint = "Check the bucket, and the settings in [store]."
    url: str
    reason: Cause


class DatabaseInUse(NotNow):
    code = "database_in_use"
    words = "{database} is in use by {user}. Nothing was changed."
    hint = "Stop every gateway that uses it, then try again."
    database: str
    user: str


class DatabaseNotEmpty(NotNow):
    code = "database_not_empty"
    words = "{database} is not empty: it contains {what}. Nothing was changed."
    hint = "Create an empty database, and name that one."
    database: str
    what: str


class DatabaseUnfit(NotNow):
    code = "database_unfit"
    words = "{database} cannot be used: {reason}. Nothing was changed."
    hint = "Fix this, or use another database."
    database: str
    reason: Cause


class DatabasePrecious(NotNow):
    code = "database_precious"
    words = "{database} seems to be in production use: {reason}. Nothing was changed."
    hint = "To undo an upgrade, use: cloudgrpc upgrade --back   To delete all of its data anyway, add --force."
    database: str
    reason: Cause


class CopyUnfinished(NotNow):
    code = "copy_unfinished"
    words = "This database is an unfinished copy: cloudgrpc admin migrate-database is still running or was interrupted."
    hint = "Wait for it, or run the same command again to resume it."


class RowNotCopied(NotNow):
    code = "row_not_copied"
    words = "Row {key} of table {table} cannot be copied: {reason}."
    hint = "Correct the row in SQLite, then run the same command again. The gateway can keep using SQLite until then."
    key: str
    table: str
    reason: Cause


class MasterKeyMissing(NotNow):
    code = "master_key_missing"
    words = "Master key {key_id} is missing. Without it, stored files cannot be read."
    hint = (
        "Add it with cloudgrpc secrets add master --from FILE, or restore a backup of the secrets with: cloudgrpc"
        " secrets restore FILE"
    )
    key_id: str


class MasterKeyElsewhere(NotNow):
    code = "master_key_elsewhere"
    words = "The gateways of this database encrypt files with master key {key_id}, which is missing here."
    hint = (
        "Copy the secrets from a running gateway: run cloudgrpc secrets backup FILE there, and cloudgrpc secrets"
        " restore FILE here."
    )
    key_id: str


class SchemaNewer(NotNow):
    code = "schema_newer"
    words = "The database belongs to a newer version of CloudGrpc (unknown schema steps: {steps})."
    hint = "Start the newer version of CloudGrpc."
    steps: str


class SqliteTooOld(NotNow):
    code = "sqlite_too_old"
    words = "This Python comes with SQLite {version}; CloudGrpc needs {oldest} or newer."
    hint = "Use a Python with a newer SQLite, or PostgreSQL ([database] host)."
    version: str
    oldest: str


class PlaintextRefused(NotNow):
    code = "plaintext_refused"
    words = "Listening on {host} without TLS would expose files and codes to the network."
    hint = (
        "Create certificates with cloudgrpc certs init, or, on a network that you trust, set allow_plaintext = true"
        " under [cluster]."
    )
    host: str


class PlaintextCall(NotNow):
    code = "plaintext_call"
    words = "{address} is another machine. Without TLS, codes, files and keys would cross the network in plaintext."
    hint = (
        "Name the authority's certificate with --ca FILE (from the operator: cloudgrpc certs ca show), or use --tls for"
        " a public one. On a network that you trust, set allow_plaintext = true under [cluster]."
    )
    address: str


class HttpInPlaintext(NotNow):
    code = "http_in_plaintext"
    words = "HTTP on {host} would cross the network in plaintext; TLS covers only gRPC."
    hint = (
        "Listen on 127.0.0.1 behind a proxy that speaks TLS, or, on a network that you trust, set allow_plaintext ="
        " true under [cluster]."
    )
    host: str


class Disagreed(NotNow):
    """The client and the server could not establish a connection, because their TLS settings do not match."""

    address: str


class TlsExpected(Disagreed):
    code = "tls_expected"
    words = "{address} accepts only TLS, but was called in plaintext."
    hint = (
        "Name the authority's certificate with --ca FILE (from the operator: cloudgrpc certs ca show), or use --tls for"
        " a public one. A node must join first: cloudgrpc node ID PORT CAPACITY_GB --join -"
    )


class PlaintextExpected(Disagreed):
    code = "plaintext_expected"
    words = "{address} does not speak TLS. Nothing was sent to it."
    hint = "Turn on TLS there (cloudgrpc certs init), or, if plaintext is intended, {way_out}"
    way_out: str


class CertificateUntrusted(Disagreed):
    code = "certificate_untrusted"
    words = "The certificate of {address} is not signed by a trusted authority ({reason}). Nothing was sent to it."
    hint = (
        "Check that it is the right machine, then name its authority's certificate with --ca FILE (from the operator:"
        " cloudgrpc certs ca show). A node joins again with --join."
    )
    reason: Cause


class CertificateExpired(Disagreed):
    code = "certificate_expired"
    words = "The certificate of {address} is not valid at this time ({reason}). Nothing was sent to it."
    hint = "Check the clocks of both machines, then restart that process; it renews its certificate."
    reason: Cause


class CertificateElsewhere(Disagreed):
    code = "certificate_elsewhere"
    words = "{address} presented a certificate for {names}, not for {wanted}. Nothing was sent to it."
    hint = "Use a name from the certificate, or have the operator add yours: cloudgrpc certs init --name HOST"
    names: str
    wanted: str


class CertificateRefused(Disagreed):
    code = "certificate_refused"
    words = "{address} did not accept this machine's certificate: {reason}."
    hint = "See the log of that machine. A node gets a new certificate with cloudgrpc certs invite ID, then --join."
    reason: Cause


class AddressUnusable(NotNow):
    code = "address_unusable"
    words = "Cannot listen on {host} port {port}: {reason}."
    hint = "Choose an address of this machine and a port above 1023."
    host: str
    port: int
    reason: Cause


class PortInUse(NotNow):
    code = "port_in_use"
    words = "Port {port} on {host} is in use by another program."
    hint = "Choose another port with {flag}."
    port: int
    host: str
    flag: str


class FolderCycle(NotNow):
    code = "folder_cycle"
    words = "{name} cannot be moved or copied into itself."
    hint = "Choose a folder outside it."
    name: str


class FolderNotEmpty(NotNow):
    code = "folder_not_empty"
    words = "Folder {name} is not empty."
    hint = "Delete it and everything in it with: cloudgrpc shell rm -r PATH"
    name: str


class PlaceGone(NotNow):
    code = "place_gone"
    words = "The folder that {name} was in no longer exists."
    hint = "Restore it elsewhere with --to FOLDER, or to the root folder with --anyway."
    name: str


class VersionNewest(NotNow):
    code = "version_newest"
    words = "Version {version} of {name} is the newest. Only older versions can be deleted separately."
    hint = "Delete the file, or restore another version first."
    version: int
    name: str


class SyncClash(NotNow):
    code = "sync_clash"
    words = "The sync is incomplete: {count} skipped, because something else is in the same place."
    hint = "Move that away and sync again. --delete replaces files and folders, but no link that leads out."
    count: str


class UploadUnfinished(NotNow):
    code = "upload_unfinished"
    words = "{name} is incomplete: {missing} of its {total} chunks are missing."
    hint = "Send the missing chunks, then finish the upload."
    name: str
    missing: int
    total: int


class NotAllowed(CloudError):
    status = Status.PERMISSION_DENIED
    exit_code = Exit.NOT_ALLOWED


class AccountDisabled(NotAllowed):
    code = "account_disabled"
    words = "An operator disabled this account{why}."
    hint = "Contact the operator of this drive."
    why: str


class NotInvited(NotAllowed):
    """Only the proven owner of the address gets this error, because it shows that the address has no account."""

    code = "not_invited"
    words = "{email} has no account here, and is not allowed to get one."
    hint = "Check the address, or ask the operator of this drive for an invitation."
    email: str


class AdminRoleTooLow(NotAllowed):
    code = "admin_role_too_low"
    words = "The admin key {name} has the role {role}, but this needs {needs}."
    hint = "Use a key that has it, or ask the owner of the gateway's own key."
    name: str
    role: str
    needs: str


class ReadOnlyShare(NotAllowed):
    code = "read_only_share"
    words = "{name} is shared with you read-only."
    hint = "Ask the owner to share it with --write, or change a copy: cloudgrpc shell cp PATH /"
    name: str


class AccessKeyReadOnly(NotAllowed):
    code = "access_key_read_only"
    words = "This access key can only read."
    hint = "Use a key that can write."


class AccessKeyConfined(NotAllowed):
    code = "access_key_confined"
    words = "This access key opens only its folder, not the trash."
    hint = "Sign in, or use a key for the whole drive."


class SessionNeeded(NotAllowed):
    code = "session_needed"
    words = "An access key opens only files, not the account, its history, keys, shares or payments."
    hint = "Leave the key out, and sign in with: cloudgrpc shell login"


class NoServiceAccount(NotAllowed):
    code = "no_service_account"
    words = "A person has signed in as {email}, so only they can create its access keys."
    hint = "Create a separate account for the program."
    email: str


class LinksOff(NotAllowed):
    code = "links_off"
    words = "Public links are turned off on this server."
    hint = "Share with a person instead: cloudgrpc shell share WHO PATH"


class LinksSuspended(NotAllowed):
    code = "links_suspended"
    words = "An operator has suspended the links of this account."
    hint = "Contact the operator of this drive."


class ContentTakenDown(NotAllowed):
    code = "content_taken_down"
    words = "An operator has taken down the content of {name}, so no link can give it."
    hint = "Leave that file out, or contact the operator of this drive."
    name: str


class LinkLocked(NotAllowed):
    code = "link_locked"
    words = "This link has a password."
    hint = "Ask the person who sent you the link."


class LinkPasswordWrong(NotAllowed):
    code = "link_password_wrong"
    words = "The password of the link is wrong."
    hint = "Ask the person who sent you the link."


class PositionStays(NotAllowed):
    code = "position_stays"
    words = "This link gives pictures and videos without their position, which cannot be removed from {name}."
    hint = "Ask the person who sent the link for this file."
    name: str


class OwnerOnly(NotAllowed):
    code = "owner_only"
    words = "Only the owner of {name} can do this."
    hint = "Ask the owner."
    name: str


class ShareEnded(NotAllowed):
    code = "share_ended"
    words = "{name} is no longer shared with you. Copy out what you want to keep."
    hint = "Then remove it in the page, under Shared."
    name: str


class DavRefused(NotAllowed):
    code = "dav_refused"
    words = "{path} cannot be changed: {reason}."
    hint = "Choose another path."
    path: Place
    reason: Cause


class DepthInfinite(NotAllowed):
    code = "depth_infinite"
    words = "A folder cannot be listed together with all folders below it."
    hint = "Send PROPFIND with Depth: 1 for each folder."


class OtherDrive(NotAllowed):
    code = "other_drive"
    words = "{name} cannot be moved from one person's drive to another; it can only be copied."
    hint = "Copy it with: cloudgrpc shell cp"
    name: str


class CrossSite(NotAllowed):
    """Another site may have made a browser send the request, with the cookie of the person who uses it."""

    code = "cross_site"
    words = "The request did not come from a page of this drive."
    hint = "Open the drive's own address. Behind a proxy, set [web] public_url to that address."


class Conflict(CloudError):
    status = Status.ABORTED
    exit_code = Exit.CONFLICT


class VersionMoved(Conflict):
    code = "version_moved"
    words = "{name} is now at version {version}, not {expected}. Nothing was changed."
    hint = "Look at the newer content first: cloudgrpc shell versions PATH"
    name: str
    version: int
    expected: int


class FolderBusy(Conflict):
    code = "folder_busy"
    words = "{name} kept changing while it was listed."
    hint = "Try again when the other program has finished."
    name: str


class PathLocked(Conflict):
    code = "path_locked"
    words = "{path} is locked by another WebDAV client."
    hint = "Close the file there, or wait: a forgotten lock expires within an hour."
    path: Place


class ConditionFailed(Conflict):
    code = "condition_failed"
    words = "{path} is not as the request expects it. Nothing was changed."
    hint = "Look at its present state, and try again."
    path: Place


class PriceChanged(Conflict):
    code = "price_changed"
    words = "The price is now {now} XAF, not {expected} XAF. Nothing was charged."
    hint = "See the new prices with: cloudgrpc pay tiers"
    now: str
    expected: str


class QuotaMoved(Conflict):
    code = "quota_moved"
    words = "The quota of {user} is now {now}, not {expected}. Nothing was changed."
    hint = "Check the new quota, then run the command again."
    user: str
    now: str
    expected: str


class UploadEnded(Conflict):
    code = "upload_ended"
    words = "This upload has ended: it expired, was discarded, or a newer attempt replaced it."
    hint = "Upload the file again."


class UploadBusy(Conflict):
    code = "upload_busy"
    words = "This upload was finished while it was still being sent."
    hint = "Finish it again when everything has been sent."


class UploadMoved(Conflict):
    code = "upload_moved"
    words = "This upload continues at byte {offset}, not at {sent}."
    hint = "Continue there."
    offset: int
    sent: int


class UploadInUse(Conflict):
    code = "upload_in_use"
    words = "Another connection is sending this file at the moment."
    hint = "Wait until it has finished, or stop it."


class TooSlow(CloudError):
    status = Status.DEADLINE_EXCEEDED
    exit_code = Exit.TOO_SLOW


class PeerSilent(TooSlow):
    code = "peer_silent"
    words = "The transfer was ended because no data moved for {seconds:g} seconds."
    hint = "Check the connection and start the transfer again."
    seconds: float


class CallTooSlow(TooSlow):
    code = "call_too_slow"
    words = "{peer} did not answer in time."
    hint = "Try again in a moment."
    peer: str


class PaymentPending(TooSlow):
    code = "payment_pending"
    words = "Payment {short} is not confirmed yet. Once it is, the storage is added automatically."
    hint = "Check it later with: cloudgrpc pay status --payment-id {short}   or cancel it with: cloudgrpc pay cancel"
    short: str


class PaymentUnclear(TooSlow):
    code = "payment_unclear"
    words = "It is not yet clear whether payment {short} was charged. Do not pay again."
    hint = "Check it later with: cloudgrpc pay status --payment-id {short}"
    short: str


class NotSignedIn(CloudError):
    status = Status.UNAUTHENTICATED
    exit_code = Exit.NOT_SIGNED_IN


class SessionEnded(NotSignedIn):
    code = "session_ended"
    words = "You are not signed in, or your session has ended."
    hint = "Sign in with: cloudgrpc shell login"
    # Only the message differs, because clients rely on this code for every session that has ended.
    DISABLED = "An operator disabled this account, so your session has ended."
    is_disabled: bool = False  # a new sign-in would not help

    @property
    def advice(self) -> str:
        return AccountDisabled.hint if self.is_disabled else super().advice


class ProofMissing(NotSignedIn):
    code = "proof_missing"
    words = "{email} has not been verified."
    hint = "Request a code, verify it, and send the verification_token."
    email: str


class AccessKeyWrong(NotSignedIn):
    code = "access_key_wrong"
    words = "The access key is wrong, or it was ended."
    hint = "Its owner can create another with: cloudgrpc shell keys add NAME"


class AccessKeyExpired(NotSignedIn):
    code = "access_key_expired"
    words = "The access key {name} expired on {until}."
    hint = "Its owner can create another with: cloudgrpc shell keys add NAME"
    name: str
    until: str


class AdminKeyWrong(NotSignedIn):
    code = "admin_key_wrong"
    words = "The admin key is wrong."
    hint = "Set ADMIN_KEY or [admin] key_file. The gateway prints the location of its key when it starts."


class AdminKeyMissing(NotSignedIn):
    code = "admin_key_missing"
    words = "No admin key was found: {place} does not exist."
    hint = "Set ADMIN_KEY or [admin] key_file. The gateway prints the location of its key when it starts."
    place: Place


class ClusterSecretWrong(NotSignedIn):
    code = "cluster_secret_wrong"
    words = "The caller does not have this cluster's secret."
    hint = "Give the gateway and all nodes the same secret, with [cluster] secret_file or one data folder."


class IdentityWrong(NotSignedIn):
    code = "identity_wrong"
    words = "{method} needs the certificate of {needed}, but {shown} was presented."
    hint = "Start each node with its own ID and its own data folder."
    method: str
    needed: str
    shown: str


class CertificateRevoked(NotSignedIn):
    code = "certificate_revoked"
    words = "The certificate of {name} (serial {serial}) was revoked."
    hint = "To let it in again, run cloudgrpc certs invite ID at the gateway, then start it with --join."
    name: str
    serial: str


class CertificateOver(NotSignedIn):
    code = "certificate_over"
    words = "The certificate of {name} (serial {serial}) has expired."
    hint = "Check the clocks of both machines, then restart that process; it renews its certificate."
    name: str
    serial: str


class HandshakeRefused(NotSignedIn):
    code = "handshake_refused"
    words = "TLS handshake from {peer} to {place} failed: {reason}."
    hint = "If it was one of your machines, see the error message there."
    peer: str
    place: Place
    reason: Cause


class JoinCodeUnknown(NotSignedIn):
    code = "join_code_unknown"
    words = "This cluster does not know the join code: it was revoked, or belongs to another cluster."
    hint = "Ask an operator for a new code: cloudgrpc certs invite NODE_ID"


class JoinCodeExpired(NotSignedIn):
    code = "join_code_expired"
    words = "The join code for {node_id} has expired. A code is valid for 15 minutes."
    hint = "Ask an operator for a new code: cloudgrpc certs invite NODE_ID"
    node_id: str


class JoinCodeUsed(NotSignedIn):
    code = "join_code_used"
    words = "The join code for {node_id} was already used, by another machine or with another key."
    hint = (
        "If that was not you, shut that machine out with cloudgrpc certs revoke NODE_ID, then get a new code: cloudgrpc"
        " certs invite NODE_ID"
    )
    node_id: str


class JoinCodeForOther(NotSignedIn):
    code = "join_code_for_other"
    words = "The join code is for a different node, not for {node_id}."
    hint = "Start the node with the ID that it was invited as, or ask for a new code: cloudgrpc certs invite NODE_ID"
    node_id: str


class SignInLeft(NotSignedIn):
    code = "sign_in_left"
    words = "The sign-in was cancelled before a code was accepted."
    hint = "Run the command again when you have the code."


class Unavailable(CloudError):
    status = Status.UNAVAILABLE
    exit_code = Exit.UNAVAILABLE


class DriveRestored(Unavailable):
    code = "drive_restored"
    words = "The drive was restored from a backup and is read-only until an operator has checked it."
    hint = "You can read files now; try again later to change them. Operators: cloudgrpc admin reconcile"


class DriveMoving(Unavailable):
    code = "drive_moving"
    words = "The drive is moving to another server, and is read-only here."
    hint = "You can read files now; try again later to change them."


class Overloaded(Unavailable):
    """The call was not begun, so it may be repeated. `seconds`: as for TooMany."""

    code = "overloaded"
    words = "The server is too busy. Try again in {seconds} s."
    hint = "If this happens often, tell the operator."
    seconds: float


class AlertNotSent(Unavailable):
    code = "alert_not_sent"
    words = "The call to {setting} failed: {reason}."
    hint = "Check that address."
    setting: str
    reason: Cause


class NodesTooFew(Unavailable):
    code = "nodes_too_few"
    words = "Only {online} of the {quorum} required storage nodes are online. Nothing was stored."
    hint = "Try again when the nodes are back, or ask the operator."
    online: int
    quorum: int


class QuorumMissed(Unavailable):
    code = "quorum_missed"
    words = "Only {stored} of the {quorum} required copies could be written, so nothing was stored."
    hint = "Try again in a moment."
    stored: int
    quorum: int


class NodeUnavailable(Unavailable):
    code = "node_unavailable"
    words = "Node {node_id} cannot be reached: {reason}."
    hint = "The gateway tries it again automatically."
    node_id: str
    reason: Cause


class CopiesUnreachable(Unavailable):
    code = "copies_unreachable"
    words = "{name} cannot be read now: the nodes that store it are offline."
    hint = "Try again when the nodes are back. No data is lost."
    name: str


class PreviewPending(Unavailable):
    code = "preview_pending"
    words = "The preview of {name} is not ready yet."
    hint = "Try again in a moment."
    name: str


class DecoderUnavailable(Unavailable):
    code = "decoder_unavailable"
    words = "Previews cannot be made now: {reason}."
    hint = "Try again later. Operators: cloudgrpc doctor"
    reason: Cause


class MailFailed(Unavailable):
    code = "mail_failed"
    words = "The code could not be mailed to {email}."
    hint = "Check the address and try again. If it fails again, tell the operator; the gateway's log gives the reason."
    email: str


class PaymentsOff(Unavailable):
    code = "payments_off"
    words = "Storage cannot be bought here now: the gateway has no Campay account."
    hint = "Ask the operator of this gateway to set up [campay]."


class MobileMoneyDown(Unavailable):
    code = "mobile_money_down"
    words = "The request to Campay failed: {reason}. Nothing was charged."
    hint = "Try again in a few minutes."
    reason: Cause


class PaymentThrottled(Unavailable):
    code = "payment_throttled"
    words = "Campay accepts no further payment request right now: {reason}. Nothing was charged."
    hint = "Wait a few minutes, then try again."
    reason: Cause


class CampayDown(Unavailable):
    code = "campay_down"
    words = "Campay did not report the status of the payment: {reason}."
    hint = "Try again later. The gateway keeps asking automatically."
    reason: Cause


class PaymentLost(Unavailable):
    code = "payment_lost"
    words = "The gateway did not answer. The payment may have started anyway."
    hint = "Before you pay again, check: cloudgrpc pay history"


class DiskFailed(Unavailable):
    code = "disk_failed"
    words = "The disk of node {node_id} failed: {reason}."
    hint = "See the node's log, and replace the disk if it fails again."
    node_id: str
    reason: Cause


class GatewayStopping(Unavailable):
    code = "gateway_stopping"
    words = "This gateway is shutting down."
    hint = "Use another gateway, or this one when it is back."


class DatabaseUnavailable(Unavailable):
    code = "database_unavailable"
    words = "The database is unavailable: {reason}."
    hint = "Try again in a moment. The gateway's log has the details."
    reason: Cause


class GatewayUnreachable(Unavailable):
    code = "gateway_unreachable"
    words = "No gateway answers at {address}."
    hint = "Start one with: cloudgrpc demo-cluster   or name yours with --gateway HOST:PORT"
    address: str


class DataLost(CloudError):
    code = "data_lost"
    words = "{name} cannot be read: one of its chunks has no intact copy."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "Ask the operator; a copy in a node's quarantine folder may be recoverable."
    name: str


class ChunkCorrupt(CloudError):
    code = "chunk_corrupt"
    words = "The copy of chunk {chunk_id} here is damaged."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "The gateway replaces it from another copy automatically."
    chunk_id: str


class KeyDamaged(CloudError):
    code = "key_damaged"
    words = "The key of {what} cannot be decrypted: the metadata is damaged or was changed."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "Ask the operator: cloudgrpc admin check lists what is damaged, and a backup has the keys."
    what: str


class ContentDiffers(CloudError):
    code = "content_differs"
    words = "The checksum of {name} does not match. The downloaded data was discarded."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "Download it again."
    name: str


class RowDiffers(CloudError):
    code = "row_differs"
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    words = "Row {key} of table {table} {reason}. The copy is incomplete, and no gateway starts on it."
    hint = "SQLite is unchanged. Copy again with: cloudgrpc admin migrate-database --restart --to URL"
    key: str
    table: str
    reason: Cause


class UploadDiffers(CloudError):
    code = "upload_differs"
    words = "The checksum of {name} changed on its way to the gateway."
    status = Status.DATA_LOSS
    exit_code = Exit.DATA_LOSS
    hint = "Upload it again; this replaces the damaged content."
    name: str


class NotOffered(CloudError):
    code = "not_offered"
    words = "This gateway does not support {method}."
    status = Status.UNIMPLEMENTED
    exit_code = Exit.FAILED
    hint = "Ask the operator to upgrade the gateway."
    method: str


class Internal(CloudError):
    code = "internal"
    words = "An internal error occurred on the server (reference {reference})."
    status = Status.INTERNAL
    exit_code = Exit.FAILED
    hint = "Send the operator the reference; the log has the details."
    reference: str


class SettingsWrong(CloudError):
    code = "settings_wrong"
    words = "{faults}"
    status = Status.FAILED_PRECONDITION
    exit_code = Exit.USAGE
    hint = "See what every setting means with: cloudgrpc config"
    faults: str  # one per line


class UsageWrong(CloudError):
    code = "usage_wrong"
    words = "{reason}."
    status = Status.INVALID_ARGUMENT
    exit_code = Exit.USAGE
    hint = "See the usage with --help."
    reason: Cause


class SeveralInTrash(CloudError):
    code = "several_in_trash"
    words = "{count} items in the trash are called {name}, the newest first: {which}."
    status = Status.INVALID_ARGUMENT
    exit_code = Exit.USAGE
    hint = "Use the ID of the one you mean."
    count: int
    name: str
    which: str


class SystemUnsupported(UsageWrong):
    code = "system_unsupported"
    words = "cloudgrpc {role} needs Linux, macOS or WSL."
    hint = "On Windows, use shell, pay and admin with a gateway that runs there."
    reason: Cause = ""
    role: str


class OperatorUnsupported(UsageWrong):
    code = "operator_unsupported"
    words = "This shell does not support {operator}, so the line was not run."
    hint = "Type one command per line, and use your system's shell for pipes. If it is part of a name, add quotes."
    reason: Cause = ""
    operator: str


class LocalCommandFailed(CloudError):
    code = "local_command_failed"
    words = "The local command ended with exit code {returncode}."
    status = Status.ABORTED
    exit_code = Exit.FAILED
    hint = "Correct the command after the ! and try again."
    returncode: int


class OutputFailed(CloudError):
    code = "output_failed"
    words = "The output could not be written: {reason}."
    status = Status.FAILED_PRECONDITION
    exit_code = Exit.FAILED
    hint = "Send the output somewhere else. Changes that the command has made remain."
    reason: Cause


class CommandUnknown(CloudError):
    code = "command_unknown"
    words = "There is no command {command}{guess}"
    status = Status.INVALID_ARGUMENT
    exit_code = Exit.USAGE
    hint = "See all commands with: cloudgrpc shell help"
    command: str
    guess: str


class Unexpected(CloudError):
    """A bug in a client occurred. For bugs in a server, see `Internal`."""

    code = "unexpected"
    words = "An unexpected error occurred: {fault}."
    status = Status.INTERNAL
    exit_code = Exit.FAILED
    hint = "Run it again with --log-level debug, and report the output."
    fault: str


class LocalFile(CloudError):
    code = "local_file"
    words = "{path}: {reason}."
    status = Status.FAILED_PRECONDITION
    exit_code = Exit.NOT_NOW
    hint = "Check the path and its permissions."
    path: Place
    reason: Cause

    @property
    def advice(self) -> str:
        if isinstance(self.__cause__, PermissionError) and (user := environ.get("SWITCHED_TO")):  # see service_user.py
            return f"This command runs as the user {user}, also when root starts it. Use its own file in ~{user}."
        return super().advice


class NameUnfit(LocalFile):
    code = "name_unfit"
    words = "{path} was skipped, because {reason}."
    hint = "Rename it in the drive, or download it to another path."


class FileInUse(LocalFile):
    code = "file_in_use"
    words = "{path} is open in another program and was skipped."
    hint = "Close the file in that program, and try again."
    reason: Cause = ""


class FileChanged(CloudError):
    code = "file_changed"
    words = "{path} changed while it was being read. Nothing was uploaded."
    status = Status.FAILED_PRECONDITION
    exit_code = Exit.NOT_NOW
    hint = "Upload it again when no program writes to it."
    path: Place


class TransferStopped(CloudError):
    code = "transfer_stopped"
    words = "Interrupted; {kept}."
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    hint = "Resume with: cloudgrpc shell {command}"
    kept: str
    command: str


class PaymentLeft(CloudError):
    code = "payment_left"
    words = "Interrupted; {how}."
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    hint = "Check it later with: cloudgrpc pay status{which}   or cancel it with: cloudgrpc pay cancel"
    how: str
    which: str  # " --payment-id ID" or ""


class CareLeft(CloudError):
    code = "care_left"
    words = "Interrupted; {what} continues."
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    hint = "See its progress with: cloudgrpc admin --nodes"
    what: str


class CopyLeft(CloudError):
    code = "copy_left"
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    words = "Interrupted. SQLite is unchanged, and no gateway starts on the copy until it is complete."
    hint = "Run the same command again to resume it."


class ChildFailed(CloudError):
    code = "child_failed"
    words = "{obituary}"
    status = Status.UNAVAILABLE
    exit_code = Exit.FAILED
    hint = "The cluster did not start; fix what the log reports."
    obituary: str


class SelfTestFailed(CloudError):
    code = "self_test_failed"
    words = "The self-test failed: {reason}."
    status = Status.INTERNAL
    exit_code = Exit.FAILED
    hint = "The logs are in the data folder printed above."
    reason: Cause


# Every error class by its code. Base classes such as `NotNow` have no code.
CATALOGUE = CloudError.entries()
