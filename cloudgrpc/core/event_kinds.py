"""All event types that operators can filter by, with their descriptions."""

from __future__ import annotations

from typing import TYPE_CHECKING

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

if TYPE_CHECKING:
    from collections.abc import Iterable

MAX_TYPES = 100  # how many types one request may select
REFUSAL = "refused."  # begins the type of each event about a refused call, followed by the error's code
REFUSALS = (NotSignedIn, Limit, CodeSpent, AdminRoleTooLow)

KINDS = {
    "access_key.added": "an access key was created",
    "access_key.ended": "an access key was ended by its owner or an operator",
    "account.enrolled": "a person or an operator created an account",
    "account.renamed": "the name of an account was changed",
    "account.moved": "an account got another e-mail address",
    "account.closed": "a person closed their account; its files are deleted after a grace period",
    "account.reopened": "a person reopened their closed account",
    "account.removed": "an account was deleted, after its grace period or by an operator",
    "admin_key.added": "an admin key was created",
    "admin_key.revoked": "an admin key was revoked",
    "backup.failed": "a backup onto the nodes failed, or could not be restored in a trial",
    "backup.stored": "the gateway backed up the metadata onto the nodes",
    "backup.tried": "a backup from the nodes was restored in a trial",
    "backup.made": "an operator backed up the metadata",
    "authority.ending": "the cluster's certificate authority expires soon and must be replaced",
    "certificate.found": "a node presented a certificate that was not recorded, as after a restore; it is recorded now",
    "certificate.issued": "the cluster's authority signed a certificate for a node",
    "certificate.revoked": "an operator revoked a node's certificates",
    "certificate.unrenewed": "a certificate expires soon and was not renewed",
    "chunks.collected": "unused chunks were deleted from a node",
    "chunks.reclaimed": "unused chunks are deleted early, for a full node, an account or an operator",
    "clock.confirmed": "the time was confirmed, so expired data is deleted again",
    "clock.jumped": "the clock jumped or differs from a gateway's; nothing expired is deleted until it is confirmed",
    "cluster.found": "nodes of a drive came to an empty gateway, which waits for a restore",
    "cluster.reconciled": "the gateway accepts writes again after a restore",
    "cluster.restored": "an operator restored the metadata from a backup",
    "code.made": "a sign-in code was created",
    "code.undelivered": "a sign-in code could not be delivered",
    "code.verified": "an e-mail address was verified with a code",
    "code.wrong": "a wrong sign-in code was entered",
    "collecting.resumed": "unused chunks are deleted from a node again",
    "collecting.stopped": "too many files on a node are unknown, so nothing is deleted there",
    "copies.given_up": "surplus copies are deleted from a node",
    "copy.bad": "a copy of a chunk is missing or damaged and will be restored",
    "copy.made": "a batch of copies was created on a node",
    "entry.changed": "the time or mode of a file or folder was changed",
    "entry.copied": "a file or folder was copied",
    "entry.moved": "a file or folder was moved or renamed",
    "entry.purged": "a file or folder was permanently deleted",
    "entry.restored": "a file or folder was restored from the trash",
    "entry.trashed": "a file or folder was moved to the trash",
    "file.uploaded": "a file or a new version of it was uploaded",
    "folder.made": "a folder was created",
    "invitation.made": "an operator invited a person",
    "invitation.revoked": "an operator withdrew an invitation",
    "link.changed": "a public link was changed",
    "link.ended": "a public link was ended by its owner or an operator",
    "link.made": "a public link was created",
    "link.received": "a visitor sent a file through a public link",
    "link.used_up": "the last download that a public link allows began",
    "mail.limited": "the daily budget of mailed codes is used up, or only its reserve is left for some or all",
    "master_key.rewrapped": "the keys of accounts were wrapped again with the current master key",
    "node.drained": "a node that is being drained is empty",
    "node.draining": "an operator started to drain a node",
    "node.invited": "an operator created a join code for a node",
    "node.joined": "a new node registered",
    "node.offline": "a node stopped sending heartbeats",
    "node.read_only": "a node accepts no new chunks because its disk is full or failing",
    "node.removed": "an operator removed a node",
    "node.replaced": "a node registered with a different data folder; its copies count as lost",
    "node.returned": "a node is online again",
    "node.undrained": "an operator cancelled the drain of a node",
    "node.unreachable": "a node sends heartbeats, but no gateway can read from it",
    "node.writable": "a node accepts chunks again",
    "node.zone": "a node changed its zone",
    "payment.attention": "a payment needs an operator",
    "payment.begun": "a person started a purchase",
    "payment.cancelled": "the buyer cancelled a payment",
    "payment.closed": "an operator closed a payment",
    "payment.completed": "a payment was completed and its storage was added",
    "payment.failed": "a payment failed",
    "payment.processing": "a payment is waiting for the buyer's confirmation",
    "payment.reconciled": "an operator checked a payment with Campay",
    "payment.referenced": "Campay's reference for a payment was recorded",
    "payment.refunded": "an operator marked a payment as refunded",
    "payment.unclear": "it is not clear whether Campay started to collect a payment",
    "payment.unknown": "after a restore, Campay listed a payment that is not in the database",
    "payments.compared": "after a restore, all payments since the backup were compared with Campay",
    "plan.ended": "storage with a duration ran out",
    "quota.changed": "an operator changed the quota of an account",
    "repair.asked": "an operator requested an immediate repair",
    "scrub.asked": "an operator requested a scrub of a node",
    "scrub.done": "a scrub read all chunks of a node",
    "sealing.begun": "encryption of previously stored data started in the background",
    "sealing.done": "all stored data is encrypted",
    "restore.corrected": "an operator ended restored links, shares and accounts by a later backup",
    "restore.resumed": "an operator resumed suspended links, shares or accounts",
    "restore.suspended": "an operator suspended the links, shares or accounts of a restored backup",
    "session.ended": "a person signed out or ended a session",
    "session.expired": "a session expired",
    "session.started": "a person signed in",
    "share.changed": "a share was changed",
    "share.ended": "a share ended",
    "share.made": "a file or folder was shared",
    "site.changed": "an operator changed who may join, how the drive presents itself, or the prices",
    "storage.auto_free": "a person chose whether storage is freed automatically",
    "storage.freed": "the oldest trash and versions were deleted automatically, because new data needed their storage",
    "storage.removed": "files were deleted after warnings, because their account was long over its quota",
    "trash.emptied": "a person emptied the trash",
    "trash.ended": "expired items in the trash were permanently deleted",
    "upload.abandoned": "an upload was abandoned before it was complete",
    "user.disabled": "an operator disabled an account",
    "user.enabled": "an operator enabled an account again",
    "version.corrected": "the gateway found that a version was sent with a wrong checksum, and corrected that",
    "version.deleted": "a person deleted an older version of a file",
    "version.restored": "an older version of a file was restored as its newest",
    "voucher.made": "an operator created vouchers",
    "voucher.revoked": "an operator revoked a voucher",
    "versions.deleted": "a person deleted all older versions of a file, or in a folder",
    "versions.ended": "old versions of a file were deleted because of the version limit, or of a full quota",
}


def is_recorded(error: CloudError | type[CloudError]) -> bool:
    """Return whether an event is recorded when a call fails with this error.

    That is so for failed sign-ins, missing permissions and exceeded limits, but not for an account's full quota.
    """
    kind = error if isinstance(error, type) else type(error)
    return issubclass(kind, REFUSALS) and not issubclass(kind, QuotaExceeded)


KINDS |= {f"{REFUSAL}{code}": f"a call was refused: {code}" for code, kind in CATALOGUE.items() if is_recorded(kind)}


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
