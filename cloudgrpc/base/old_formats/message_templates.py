"""Templates for the English sentences stored by releases before 0.4.0, keyed by code.

They describe rows in existing databases, so never reword them.
"""

# Stored as the reason for a failed payment when Campay gave none.
UNCONFIRMED = "Campay reports that it was not confirmed"

# Patterns for the reasons that Campay gave.
CAMPAY_FAILURES = {
    "no_money": r"insufficient (balance|funds)|not.enough.funds|low.balance",
    "declined": r"payer declined|approval.rejected",
    "unconfirmed": r"^(expired)?$",
}

FAILURES = {
    "never_sent": "it was never sent to Campay",
    "refused": "The payment was refused: {reason}",
    "unreached": "The request to Campay failed: {reason}",
    "throttled": "Campay accepts no further payment request right now: {reason}",
    "bad_phone": "phone_number: {reason}",
    "bad_amount": "Campay rejected the amount: {reason}",
}

REVIEW_REASONS = {
    "account_gone": "the money arrived, but the account no longer exists: refund it",
    "buyer_unknown": (
        "it is newer than the restored backup, and its account or tier is unknown: ask Campay again, or refund it"
    ),
    "overdue": "Campay has reported no result for 72 hours",
    "unknown": "Campay does not know this transaction",
    "other_mode": "it was started in {mode} mode, which this gateway no longer checks",
    "reference_in_use": "Campay answered with {reference}, another payment's",
    "mismatch": "Campay's record does not match: {difference}",
    "other_reference": "it has another reference",
    "other_payment": "it is about another payment",
    "other_currency": "it is in '{currency}', not in XAF",
    "other_status": "its status is '{status}'",
    "broken_amount": "it is about no whole amount, not about {expected_xaf} XAF",
    "other_amount": "it is about {found_xaf} XAF, not about {expected_xaf} XAF",
}

EVENTS = {
    "payment.begun": "{email} buys {tier_name} ({bytes:size})",
    "payment.processing": "{tier_name} ({bytes:size}): Campay is asked to collect {amount_xaf:,} {currency}",
    "payment.referenced": "{tier_name} ({bytes:size}): Campay's reference is {reference}",
    "payment.completed": "{tier_name} ({bytes:size}) was paid for with {amount_xaf:,} {currency}",
    "payment.failed": "{tier_name} ({bytes:size}): {reason}",
    "payment.unclear": "{tier_name} ({bytes:size}): it is not clear whether money moved: {reason}",
    "payment.attention": "{tier_name} ({bytes:size}) waits for an operator",
    "payment.cancelled": "{tier_name} ({bytes:size}) was cancelled",
    "payment.closed": "{tier_name} ({bytes:size}) was closed: {reason}",
    "payment.refunded": "{tier_name} ({bytes:size}) was refunded ({reason})",
    "payment.reconciled": "{tier_name} ({bytes:size}): an operator asked Campay",
    "account.enrolled": "{email} enrolled",
    "account.enrolled/by_operator": "the account of {email} was created",
    "account.renamed": "{email} changed the account's name",
    "account.renamed/by_operator": "the name of {email} was changed",
    "account.moved": "the address of {before} was changed to {email}",
    "account.closed": "{email} closed the account",
    "account.reopened": "{email} reopened the account",
    "account.removed": "the account of {email} was removed",
    "quota.changed": "the quota of {email} was changed from {before_bytes:size} to {after_bytes:size}",
    "user.disabled": "the account of {email} was disabled[: {reason}]",
    "user.enabled": "the account of {email} was enabled again",
    "session.started": "{email} signed in",
    "session.ended": "{email} signed out",
    "session.ended/one": "{email} ended a session",
    "session.ended/others": "{email} ended all other sessions",
    "session.expired": "a session of {email} expired",
    "share.made": "{path} is shared with {email} {permission:allowed}[ until {until:time}]",
    "share.changed": "{path} is shared with {email} {permission:allowed}[ until {until:time}]",
    "share.ended": "{path} is no longer shared with {email}",
    "share.ended/expired": "{path} is no longer shared with {email}: the share expired",
    "link.made": "{is_invitation:link} to {path} was created: {access:access}[ until {until:time}]",
    "link.changed": "{is_invitation:link} to {path} was changed: {access:access}[ until {until:time}]",
    "link.ended": "{is_invitation:link} to {path} was ended",
    "entry.changed": "the time or mode of {path} was changed",
    "entry.copied": "{source} was copied to {path}",
    "entry.moved": "{source} was moved to {path}",
    "entry.trashed": "{path} was moved to the trash",
    "entry.restored": "{path} was restored from the trash",
    "entry.restored/saved": "{path} was saved again, and stays the same file",
    "folder.rewound": "{path} was rewound to {moment:minute}",
    "entry.purged": "{path} was permanently deleted",
    "entry.purged/temporary": "the temporary file {path} was permanently deleted",
    "trash.ended": "{path} expired in the trash and was permanently deleted",
    "versions.deleted": "older versions in {path} were permanently deleted: {versions}",
    "file.uploaded": "{path} was uploaded",
    "version.corrected": "version {version} of {path} was sent with a wrong checksum; check its content",
    "version.deleted": "version {version} of {path} was permanently deleted",
    "version.restored": "version {restored} of {path} was restored",
    "folder.made": "folder {path} was created",
    "versions.ended": "older versions of {path} were deleted because of the version limit: {versions}",
    "versions.ended/full": "older versions of {path} were deleted because the storage is full: {versions}",
    "storage.freed": "{bytes:size} were freed for {path}; items of the trash: {entries}, older versions: {versions}",
    "link.received": "{path} arrived through a public link",
    "link.used_up": "the downloads of a public link to {path} are used up",
    "access_key.added": (
        "the access key {name} was created to read[{read_only:unless} and write] {folder}[ until {until:time}]"
    ),
    "access_key.ended": "the access key {name} was ended",
    "passkey.added": "a passkey was added",
    "passkey.removed": "a passkey was removed",
    "upload.abandoned": "an upload of {name} was abandoned",
    "trash.emptied": "the trash was emptied; permanently deleted items: {entries}",
    "storage.auto_free": "freeing storage automatically was turned [{enabled:if}on][{enabled:unless}off]",
    "storage.removed": "{bytes:size} were deleted, because the account was long over its quota",
    "plan.ended": "{bytes:size} of storage ran out",
    "backup.made": "the metadata was backed up",
    "backup.stored": "the metadata was backed up onto {node_ids:list}",
    "copy.made": "chunk {chunk_id} was copied to {node_id}",
    "copy.made/many": "{copies:,} chunks were copied to {node_id}",
    "chunks.reclaimed": "{bytes:size} of unused chunks are deleted early",
    "chunks.reclaimed/node": "{node_id} is nearly full, so {bytes:size} of unused chunks are deleted early",
    "chunks.reclaimed/account": "an account has too many unused chunks, so {bytes:size} of them are deleted early",
    "link.handled": "the link {link_id} of {email} was handled: {action}[ ({reason})]",
    "code.made": "a sign-in code for {email} was created",
    "code.undelivered": "the sign-in code for {email} could not be delivered",
    "code.verified": "{email} was verified",
    "code.wrong": "a wrong sign-in code was entered for {email}",
    "invitation.made": "{email} was invited",
    "invitation.revoked": "the invitation of {email} was withdrawn",
    "restore.corrected": (
        "a later backup ended what was restored (accounts: {accounts}, links: {links}, shares: {shares})"
    ),
    "restore.suspended": (
        "access from the restored backup was suspended ([accounts: {accounts}, ]links: {links}, shares: {shares})"
    ),
    "restore.resumed": (
        "access from the restored backup was resumed ([accounts: {accounts}, ]links: {links}, shares: {shares})"
    ),
    "copy.bad": "the copy of chunk {chunk_id} on {node_id} is bad: {reason}",
    "copy.bad/missing": "chunk {chunk_id} is missing on {node_id}",
    "copy.bad/many": "{copies:,} chunks are missing on {node_id}",
    "collecting.stopped": (
        "{unknown} of {files} files on {node_id} are not in the database: nothing is deleted there; check that this is "
        "the right database"
    ),
    "collecting.resumed": (
        "{unknown} of {files} files on {node_id} are not in the database: unused chunks are deleted there again"
    ),
    "node.invited": "a join code for {node_id} was created",
    "node.joined": "{node_id} joined with {capacity_bytes:size}",
    "node.returned": "{node_id} is back[ with {capacity_bytes:size}]",
    "node.returned/reachable": "{node_id} can be reached again",
    "node.offline": "{node_id} went offline",
    "node.offline/revoked": "{node_id} went offline: its certificates were revoked",
    "node.unreachable": "{node_id} sends heartbeats, but no gateway can read from it",
    "node.read_only": "{node_id} takes no new chunks[: {reason}]",
    "node.writable": "{node_id} takes chunks again[: {reason}]",
    "node.replaced": "{node_id} registered with another data folder: its copies count as lost",
    "node.zone": "{node_id} is [now in zone {zone}][{zone:unless}no longer in a zone]",
    "node.distrusted": (
        "{node_id} could not return chunks that it should have: it gets no new ones, and its copies are made again"
    ),
    "node.trusted": "{node_id} is trusted again, and earns its share like a new node",
    "node.limited": "the capacity of {node_id} is [at most {limit_bytes:size}][{limit_bytes:unless}what it offers]",
    "node.upgrade_asked": "the upgrade of {node_id} was [{is_cancelled:if}cancelled][{is_cancelled:unless}started]",
    "node.upgrade_failed": "the upgrade of {node_id} failed: {reason}",
    "node.draining": "{node_id} is being drained: it gets no new chunks, and its copies move to other nodes",
    "node.undrained": "{node_id} is no longer being drained and gets new chunks again",
    "node.drained": "{node_id} is empty and can be removed",
    "node.removed": "{node_id} was removed[ with {copies} copies][, the last of {chunks_lost} chunks]",
    "certificate.issued": "{node_id} joined and got a certificate",
    "certificate.issued/renewed": "the certificate of {node_id} was renewed",
    "certificate.found": "{node_id} presented a certificate that was not recorded, as after a restore",
    "certificate.revoked": "the certificates of {node_id} were revoked: it is refused until it is invited again",
    "certificate.unrenewed": "{warning}",
    "authority.ending": "{warning}",
    "copies.given_up": "{copies} surplus copies on {node_id} will be deleted",
    "chunks.collected": "{chunks} chunks were deleted from {node_id}",
    "scrub.asked": "a scrub of {node_id} was requested",
    "scrub.done": "every chunk on {node_id} was read: [{bad}][{bad:unless}no] bad copies",
    "mail.limited": "{warning} See [limits] codes_per_day.",
    "mail.limited/host": (
        "callers at {host} left too many codes unused, so only existing accounts get more there. See [limits] "
        "codes_per_day."
    ),
    "admin_key.added": "the admin key {name} was created with the role {role}",
    "admin_key.revoked": "the admin key {name} was revoked",
    "site.changed": "settings of the site were changed: {settings:list}",
    "site.announced": "an announcement went to all {count} accounts: {text}",
    "voucher.made": "vouchers for {tier_name} were created: {count}",
    "voucher.revoked": "the voucher {voucher_id} was revoked",
    "backup.failed": "the backup onto the nodes failed: {reason}",
    "backup.tried": "a backup was read from the nodes, and restored into a temporary database",
    "cluster.found": "the database is empty, but nodes hold the files of cluster {cluster_id}",
    "cluster.stopped": "the drive refuses changes, because it moves to another server",
    "cluster.resumed": "the move was called off",
    "cluster.replaced": "the drive refuses changes, because another server has taken it over",
    "cluster.restored": "the metadata of {cluster_id} was restored from a backup",
    "cluster.reconciled": "the restored drive accepts writes again",
    "payment.unknown": "{transaction}",
    "payments.replayed": "taken over from the nodes: {payments} payments and {vouchers} vouchers",
    "payments.compared": "payments since the backup were compared with Campay: {missing} are missing here",
    "clock.jumped": "{finding}",
    "clock.confirmed": "the time was confirmed by {witness}",
    "master_key.rewrapped": "the keys of {accounts} accounts were wrapped again with master key {key_id}",
    "sealing.begun": "the background encryption of previously stored data started",
    "sealing.done": (
        "all stored data is encrypted; make a new backup, because older ones refer to chunks that will be deleted"
    ),
    "repair.asked": "an immediate repair was requested[{now:if}, without waiting for offline nodes]",
}
