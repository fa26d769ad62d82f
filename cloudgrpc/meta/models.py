"""Define the database tables of accounts, files, nodes and uploads.

A column `…_at` is a UTC time in microseconds since 1970, taken from the database's clock (db.now). A column `…_bytes`
is a number of bytes. An ID is 32 random hexadecimal digits and is never reused. In the diagram, one row on the left of
`─<` has many rows on the right.

    account ─< session                (an entry is a folder or a file; each account has one tree of them)
    account ─< entry ─< version ─< extent >─ chunk ─< copy >─ node
    account ─< upload ─< upload_chunk ─< receipt >─ node            (an upload before its commit)
    entry ─< share                                  (another person's permission for the entry and its contents)
    node ─< stray                                   (a file on the node that is not recorded as a copy)
"""

from __future__ import annotations

import secrets

from peewee import (
    SQL,
    AutoField,
    BigIntegerField,
    BooleanField,
    Check,
    CompositeKey,
    DatabaseProxy,
    ForeignKeyField,
    IntegerField,
    Model,
    TextField,
)

# The metadata database of this process. `db.open_database` connects it.
DATABASE = DatabaseProxy()


def new_id() -> str:
    return secrets.token_hex(16)


class Table(Model):
    class Meta:
        database = DATABASE
        legacy_table_names = False


class Cluster(Table):
    """The cluster to which this database belongs. There is one row. Nodes of other clusters are refused."""

    cluster_id = TextField(primary_key=True)
    created_at = BigIntegerField()
    last_event_number = BigIntegerField(default=0)  # the highest Event.number given so far
    repair_asked_at = BigIntegerField(default=0)  # repair does not wait for nodes that went offline before this
    # An upload with fewer copies leaves an AuditNote. The audit sets this; it is 0 in a small drive, which needs none.
    copies_expected = IntegerField(default=0)
    restored_at = BigIntegerField(null=True)  # when it was restored, or found lost; set while it is read-only
    backup_made_at = BigIntegerField(null=True)  # when the restored backup was made; null if there was no restore
    fingerprint = TextField(default=new_id)  # each restore changes it, so that sync apps keep their newer files
    last_entry_number = BigIntegerField(default=1)  # on PostgreSQL only a lower bound, because a sequence counts there
    skipped_receipt_number = BigIntegerField(default=0)  # new receipts count on from here after a restore
    sealing_since_at = BigIntegerField(null=True)  # set while old unencrypted data is being encrypted
    master_key_id = TextField(default="")  # every gateway must have this master key; "" before the first use of one
    digest_key_id = TextField(default="")  # the key with which the last started gateway digests codes and tokens

    class Meta:
        table_name = "cluster"


class Lease(Table):
    """The permission of a gateway to run a background job that only one gateway at a time should run.

    A lease is a hint, not a lock. The jobs must do no harm if two gateways run them at once.
    """

    name = TextField(primary_key=True)  # name of the job
    holder = TextField()
    until_at = BigIntegerField()  # afterwards any gateway may take the lease

    class Meta:
        table_name = "lease"


class Clock(Table):
    """What the gateways know about the database's clock. There is one row. `core.clock.ClockState` explains it."""

    name = TextField(primary_key=True)
    seen_at = BigIntegerField()
    ahead_us = BigIntegerField()
    lowest_at = BigIntegerField()
    highest_at = BigIntegerField()
    is_confirmed = BooleanField()
    finding = TextField()

    class Meta:
        table_name = "clock"


class Backup(Table):
    """A backup of the metadata. For the grace period, even full nodes keep the chunks that it refers to."""

    backup_id = TextField(primary_key=True)
    began_at = BigIntegerField()  # before its snapshot was taken
    made_at = BigIntegerField(null=True)  # after its snapshot was taken; null until the backup is written

    class Meta:
        table_name = "backup"


class Account(Table):
    """A person's account.

    No upload can raise used_bytes + reserved_bytes above the quota by more than the open uploads will free.
    """

    account_id = TextField(primary_key=True)
    email = TextField(unique=True)  # normalized by core.accounts.otp.check_email
    full_name = TextField()
    quota_bytes = BigIntegerField(constraints=[Check("quota_bytes >= 0")])
    # The total size of all file versions but the extra ones, including the trash. Copies on several nodes count once.
    used_bytes = BigIntegerField(default=0, constraints=[Check("used_bytes >= 0")])
    reserved_bytes = BigIntegerField(default=0, constraints=[Check("reserved_bytes >= 0")])  # for open uploads
    # What `core.accounts.items` limits. The trash counts, and the root folder does not.
    entry_count = BigIntegerField(default=0)
    version_count = BigIntegerField(default=0)
    property_bytes = BigIntegerField(default=0)
    auto_free = BooleanField(default=False)  # the owner's changes may delete trash and older versions to fit
    root_id = TextField()  # entry_id of the root folder; "" if the account was removed and its rows are being deleted
    created_at = BigIntegerField()
    last_login_at = BigIntegerField(null=True)
    closes_at = BigIntegerField(null=True)  # when the files of a closed account are deleted; null if it is open
    disabled_at = BigIntegerField(null=True)  # set by an operator; while it is set, nobody can sign in
    disabled_reason = TextField(default="")  # shown to the account's owner
    # The account key, wrapped with a master key: "<master key ID>:<base64>". It wraps the data keys of all files of the
    # account. "" if there is none yet.
    wrapped_key = TextField(default="")

    class Meta:
        table_name = "account"


class OtpChallenge(Table):
    """The sign-in code that was sent to an e-mail address. While it is valid, every further mail repeats it."""

    email = TextField(primary_key=True)  # or the name of its known devices: see core.accounts.parties.subject
    digest = TextField()  # keyed digest of the code, which itself is not stored
    expires_at = BigIntegerField()
    attempts = IntegerField(default=0)  # wrong entries so far; after otp.MAX_ATTEMPTS the code is invalid
    seed = TextField(default="")  # gives the code and the link again, but only with the digest key; "" if not mailed
    link_digest = TextField(default="")  # keyed digest of the token in the mail's link

    class Meta:
        table_name = "otp_challenge"


class MailedCode(Table):
    """A mail with a sign-in code. It counts against the daily budget for 24 hours."""

    mail_id = TextField(primary_key=True)
    sent_at = BigIntegerField(index=True)

    class Meta:
        table_name = "mailed_code"


class Proof(Table):
    """The proof that a client verified an e-mail address. It is valid for one call of Enroll or Login.

    The client sends the verification token, or uses the same connection on which it verified the address.
    """

    digest = TextField(primary_key=True)  # keyed digest of the verification token
    email = TextField(index=True)
    expires_at = BigIntegerField()  # when the token expires
    peer = TextField()  # address and port of the connection; "" behind a proxy, where only the token counts
    peer_expires_at = BigIntegerField()  # until when the connection is accepted instead of the token

    class Meta:
        table_name = "proof"


class Session(Table):
    """A client that is signed in to an account."""

    digest = TextField(primary_key=True)  # keyed digest of the session token, which itself is not stored
    session_id = TextField(unique=True)  # identifies the session in lists, but gives no access
    account = ForeignKeyField(Account, on_delete="CASCADE")
    created_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)
    peer = TextField()  # the client's IPv4 address or IPv6 network at sign-in; "" when unknown
    last_used_at = BigIntegerField(default=0)  # may be a minute too old, which saves a write per call
    client = TextField(default="")  # the program's name, as the client reported it
    renewal_us = BigIntegerField(default=0)  # each use lets the session last this long from then on; 0: it does not

    class Meta:
        table_name = "session"


class Pace(Table):
    """The state of one rate limit. `core.accounts.rate_limit` explains the algorithm."""

    name = TextField(primary_key=True)  # what is counted, and for whom
    due_at = BigIntegerField(index=True)  # a time in the past means that nothing is limited

    class Meta:
        table_name = "pace"


class Entry(Table):
    """A folder or a file. An entry is live if its chain of parents ends at its account's root folder.

    Moving an entry to the trash clears its parent and sets trashed_at. Its contents stay below it, unchanged. Permanent
    deletion clears the parent and sets purged_at. The storage can then be used again at once, and the rows are deleted
    later in small steps.
    """

    parent_id: str | None
    account_id: str
    entry_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # null for a root folder, and for an entry that was itself moved to the trash or permanently deleted
    parent = ForeignKeyField("self", null=True, on_delete="RESTRICT")
    kind = TextField(constraints=[Check("kind IN ('folder', 'file')")])
    name = TextField()  # as the client sent it
    name_key = TextField()  # core.files.paths.name_key(name); unique among the live entries of a folder
    sort_key = TextField(default="")  # text.collation.sort_key(name), for lists and searches; "" if the name is
    version_id = TextField(null=True)  # the newest version of a file; null for a folder
    created_at = BigIntegerField()
    modified_at = BigIntegerField()
    trashed_at = BigIntegerField(null=True)  # set only for the deleted entry itself, not for its contents
    trashed_from_id = TextField(null=True)  # the folder that it was deleted from, which may no longer exist
    trashed_path = TextField(default="")  # path of that folder at the time of deletion
    trashed_by = TextField(default="")  # the access key that last moved it to the trash; "" for a session
    deleted_by = TextField(default="")  # the account that last moved it to the trash; "" for the owner
    purged_at = BigIntegerField(null=True)  # when it was permanently deleted; not set for its contents
    modified_ns = BigIntegerField(null=True)  # this and mode are as in Version, but set only for folders
    mode = IntegerField(null=True)
    is_foreign = BooleanField(default=False)  # as in Version
    # Triggers keep the next four columns, see `files.stamps`.
    entry_number = BigIntegerField(null=True, unique=True)  # for apps whose IDs are numbers; above 1, and never reused
    stamp = BigIntegerField(default=0)  # rises with each change of the entry, its shares, or anything below it
    total_bytes = BigIntegerField(default=0)  # of the newest versions of all files below a folder; 0 for a file
    rename_count = BigIntegerField(default=0)  # of the entries directly in a folder, see `core.files.paged_lists`

    class Meta:
        table_name = "entry"
        # These are for listing folders. The unique index of live names is in the migration, because it is a partial
        # index, which peewee cannot define here.
        indexes = (
            (("parent", "kind", "name_key", "entry_id"), False),
            (("parent", "kind", "sort_key", "entry_id"), False),
        )


class EntryChange(Table):
    """A trigger's note that an entry has changed. The commit applies it to the folders above, and deletes it."""

    change_id = AutoField()
    entry_id = TextField(null=True)
    added_bytes = BigIntegerField()

    class Meta:
        table_name = "entry_change"


class Version(Table):
    """A version of a file. Its content never changes. `Entry.version_id` is the newest version of each file."""

    entry_id: str
    version_id = TextField(primary_key=True)
    entry = ForeignKeyField(Entry, on_delete="CASCADE")
    number = IntegerField()  # 1, 2, 3 … within the file
    size_bytes = BigIntegerField()
    digest = TextField()  # "blake3:<hex>" of the content, encrypted if wrapped_key is set
    mime_type = TextField()
    created_at = BigIntegerField()
    made_by = TextField(default="")  # the author, see `files.authors`; "" in old versions and for visitors of links
    # The data key that encrypts the chunks and the digest, wrapped with the owner's account key. "" if not encrypted.
    wrapped_key = TextField(default="")
    modified_ns = BigIntegerField(null=True)  # the time of change by the client's clock; null if it sent none
    creation_s = BigIntegerField(null=True)  # when the file was created on the device of a sync app
    mode = IntegerField(null=True)  # permission bits, at most 0o777; null if unknown
    link_target = TextField(default="")  # equals the content of a symbolic link; "" for other files
    is_foreign = BooleanField(default=False)  # somebody else than the owner chose `mode` or `link_target`
    # The account or access key that reported the digest of a direct upload. "" if the gateway has computed the digest.
    claimed_by = TextField(default="")
    checksums = TextField(default="")  # "SHA1:<hex> MD5:<hex>", encrypted as the digest is; "" until they are computed
    # Kept beyond the version limit, see `core.files.retention`. It is not in used_bytes, and never the newest.
    is_extra = BooleanField(default=False)

    class Meta:
        table_name = "version"
        indexes = ((("entry", "number"), True),)


class Thumbnail(Table):
    """A small picture of a version. A browser makes it again if it is missing."""

    version = ForeignKeyField(Version, primary_key=True, on_delete="CASCADE")
    content = TextField()  # a JPEG in Base64, encrypted with the version's data key if it has one

    class Meta:
        table_name = "thumbnail"


class Share(Table):
    """Another person's permission to use an entry and everything below it."""

    account_id: str
    entry_id: str
    share_id = TextField(primary_key=True)  # the receiver of the share also uses it as a token to open the share
    entry = ForeignKeyField(Entry, on_delete="CASCADE")
    account = ForeignKeyField(Account, on_delete="CASCADE")  # owner of the entry
    email = TextField()  # of the receiver, who may not have an account yet; normalized by core.accounts.otp
    permission = TextField(constraints=[Check("permission IN ('read', 'write')")])
    created_at = BigIntegerField()
    until_at = BigIntegerField(null=True)  # null if the share does not expire
    name = TextField(default="")  # in the receiver's paths; ShareName reserves it
    is_suspended = BooleanField(default=False)  # by an operator, after a restore; it gives no access meanwhile

    class Meta:
        table_name = "share"
        indexes = (
            (("entry", "email"), True),
            (("email", "created_at", "share_id"), False),
            (("account", "created_at", "share_id"), False),
        )


class ShareName(Table):
    """A name in the paths of a person's shares. It outlives share, entry and owner, so it has no foreign keys."""

    email = TextField()  # of the receiver
    owner = TextField()  # the owner's folder in paths; "" for the name of the folder that holds those folders
    entry_id = TextField()  # "" if owner is ""
    name = TextField()
    loose_key = TextField()  # core.files.paths.loose_key(name), because clients also find names by that
    check_at = BigIntegerField(index=True)  # when upkeep next checks whether a share has the name
    is_unused = BooleanField(default=False)  # no share had it at the last check, or since

    class Meta:
        table_name = "share_name"
        primary_key = CompositeKey("email", "owner", "entry_id")
        indexes = ((("email", "owner", "loose_key"), False),)


class Chunk(Table):
    """A stored piece of a file. It is kept while an extent refers to it, and for the grace period afterwards."""

    chunk_id = TextField(primary_key=True)
    length = IntegerField()  # of the stored bytes, including the tag of an encrypted chunk
    # XXH3-128 of the stored bytes, in hex. "" for a chunk of an abandoned upload, which may never have sent it.
    checksum = TextField()
    created_at = BigIntegerField()
    unreferenced_at = BigIntegerField(null=True, index=True)  # since when no extent refers to it; null if one does
    is_sealed = BooleanField(default=False)  # whether it is encrypted, with the data key of its versions
    saved_bytes = IntegerField(default=0)  # by compression; only an encrypted chunk of a file up to 8 MiB has any
    account_id = TextField(null=True)  # the drive that used it last; set only for an unreferenced chunk

    class Meta:
        table_name = "chunk"


class Extent(Table):
    """The position of a chunk in a version. A chunk is needed while it has an extent. There are no reference counts."""

    version = ForeignKeyField(Version, on_delete="CASCADE")
    position = IntegerField()  # 0, 1, 2 … without gaps; below 0 for previews, see `core.photos.media`
    chunk = ForeignKeyField(Chunk, on_delete="RESTRICT")
    length = IntegerField()  # of the content, before compression and encryption

    class Meta:
        table_name = "extent"
        primary_key = CompositeKey("version", "position")


IS_CONTENT = Extent.position >= 0  # an extent that cannot be made again, unlike a preview


class AdminKey(Table):
    """The admin key of one operator. The gateway's own admin key is not in this table."""

    name = TextField(primary_key=True)  # never reused, even after revocation, because events refer to it
    role = TextField(constraints=[Check("role IN ('view', 'operate')")])
    digest = TextField(unique=True)  # digest of the key, without a salt, because the key is long and random
    created_at = BigIntegerField()
    created_by = TextField()  # name of the operator's key
    last_used_at = BigIntegerField(null=True)  # rounded down to the minute
    revoked_at = BigIntegerField(null=True)

    class Meta:
        table_name = "admin_key"


class ConsoleSignOut(Table):
    """A session of the console that has ended. A sign-in writes nothing, so that operators get in with a full disk."""

    session_id = TextField(primary_key=True)
    ended_at = BigIntegerField(index=True)

    class Meta:
        table_name = "console_sign_out"


class Invite(Table):
    """A join code, with which one machine can join the cluster once, as the node `node_id`."""

    digest = TextField(primary_key=True)  # digest of the code's secret
    node_id = TextField(index=True)
    created_by = TextField()
    created_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)
    used_by = TextField(default="")  # digest of the joined machine's public key; only that machine may retry

    class Meta:
        table_name = "invite"


class Certificate(Table):
    """A certificate that the cluster's authority signed for a node."""

    serial = TextField(primary_key=True)  # hexadecimal
    node_id = TextField()
    authority = TextField()  # ID of the authority that signed it
    issued_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)  # the migration adds a partial index for revoked certificates
    revoked_at = BigIntegerField(null=True)

    class Meta:
        table_name = "certificate"
        indexes = ((("node_id", "issued_at"), False),)


class RemovedNode(Table):
    """The data folder of a node that an operator removed. A node with this folder can never join again."""

    instance_id = TextField(primary_key=True)
    node_id = TextField()
    removed_at = BigIntegerField()

    class Meta:
        table_name = "removed_node"


class Node(Table):
    """A storage node, with the values that it reported last, and the state of its maintenance."""

    node_id = TextField(primary_key=True)
    instance_id = TextField()  # ID of its data folder; it can change only while the node is offline
    host = TextField()
    port = IntegerField()
    capacity_bytes = BigIntegerField()
    used_bytes = BigIntegerField()
    chunk_count = IntegerField()
    cpu_cores = IntegerField()
    is_online = BooleanField()  # it sends heartbeats and is not unreachable, so its copies count
    is_read_only = BooleanField(default=False)
    registered_at = BigIntegerField()
    last_heartbeat_at = BigIntegerField()
    offline_since_at = BigIntegerField(null=True)  # null if online
    inventory_at = BigIntegerField(null=True)  # when the last complete comparison with its copies began
    is_collecting = BooleanField(default=True)  # false if too many of its files are unknown; then none is deleted
    zone = TextField(default="")  # "" if the node counts as its own zone
    read_only_reason = TextField(default="")  # for operators
    metrics_address = TextField(default="")  # "" if the node serves no metrics
    way = TextField(default="inbound")  # or "tunnel"; found when it registered, and each gateway may change its own
    draining_at = BigIntegerField(null=True)  # when its drain began; null if it is not being drained
    scrub_after = TextField(default="")  # the last chunk ID that the running scrub has read
    scrub_began_at = BigIntegerField(null=True)  # null if no scrub is running
    scrubbed_at = BigIntegerField(null=True)  # when the last complete scrub ended
    scrub_asked_at = BigIntegerField(null=True)  # set if an operator requested a scrub, which then runs at full speed
    scrub_bad = BigIntegerField(default=0)  # number of bad copies that the running or the last scrub found
    answered_at = BigIntegerField(default=0)  # when it last answered a probe of any gateway
    is_unreachable = BooleanField(default=False)  # no gateway could read it; only an answer ends that, no heartbeat

    class Meta:
        table_name = "node"


class Copy(Table):
    """A copy of one chunk on one node. It has one of three states:

    - good: It counts as a copy and can be read.
    - bad: It is missing or damaged. Repair replaces it.
    - doomed: The node must delete it, so it no longer counts and is not read.
    """

    chunk = ForeignKeyField(Chunk, on_delete="RESTRICT")
    node = ForeignKeyField(Node, on_delete="RESTRICT")
    state = TextField(constraints=[Check("state IN ('good', 'bad', 'doomed')")])
    created_at = BigIntegerField()

    class Meta:
        table_name = "copy"
        primary_key = CompositeKey("chunk", "node")
        indexes = (
            (("node", "chunk"), False),
            (("state", "node"), False),  # the migration makes this a partial index without good copies
        )


class Stray(Table):
    """A file on a node that is not recorded as a copy. Its grace period before deletion starts at first_seen_at.

    An inventory found it, or an upload may have left it.
    """

    node = ForeignKeyField(Node, on_delete="CASCADE")
    chunk_id = TextField(index=True)  # not a foreign key, because usually no such chunk exists
    first_seen_at = BigIntegerField()
    doomed_at = BigIntegerField(null=True)  # since when the node must delete it; set after a second check

    class Meta:
        table_name = "stray"
        primary_key = CompositeKey("node", "chunk_id")


class Upload(Table):
    """An upload. After its end, the row is kept for some time with the reply, in case the client repeats the request.

    Only an open upload whose lease has not expired can receive chunks and be committed.
    """

    account_id: str
    upload_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")  # the owner of the drive, whose quota is charged
    actor_id = TextField(default="")  # the account that uploads
    # The target folder, or the file that gets a new version. It is not a foreign key, because the target may be deleted
    # during the upload. The commit then fails.
    parent_id = TextField()
    name = TextField()
    mime_type = TextField()
    size_bytes = BigIntegerField()  # as the client announced it; reserved in the quota while the upload is open
    request_id = TextField(null=True)  # chosen by the client to make retries safe; unique for each actor_id
    state = TextField(constraints=[Check("state IN ('open', 'committed', 'abandoned')")])
    lease_until_at = BigIntegerField()
    created_at = BigIntegerField()
    is_resumable = BooleanField(default=False)  # the client may disconnect and continue later
    fingerprint = TextField(default="")  # lets the client recognize the local file that it was uploading
    metadata = TextField(default="")  # Upload-Metadata of tus, which the client gets back
    expected_version = IntegerField(null=True)  # required newest version at the commit; 0: no file; null: any
    entry_id = TextField(null=True)  # the commit sets this column and the next three, which are the reply
    chunks_stored = IntegerField(default=0)
    digest = TextField(default="")  # encrypted in the same way as Version.digest
    version = IntegerField(default=0)
    wrapped_key = TextField(default="")  # the wrapped data key; the commit copies it to Version.wrapped_key
    # The size of the old versions that its commit is expected to delete. While it counts, entry_id is their file.
    credit_bytes = BigIntegerField(default=0)
    link_id = TextField(default="")  # of the public link through which a visitor sends it; the actor is then the owner
    key_id = TextField(default="")  # of the access key with which it was begun
    modified_ns = BigIntegerField(null=True)  # the commit copies this column and the next three to Version
    creation_s = BigIntegerField(null=True)
    mode = IntegerField(null=True)
    link_target = TextField(default="")
    only_if_changed = BooleanField(default=False)  # content that the file has already makes no version
    next_slot = IntegerField(null=True)  # set only for an upload in parts, see UploadPart
    announced_bytes = BigIntegerField(default=0)  # the least that an upload in parts reserves

    class Meta:
        table_name = "upload"
        indexes = ((("actor_id", "request_id"), True), (("state", "lease_until_at"), False))


class UploadChunk(Table):
    """A chunk of an open upload, stored or only planned.

    The row is written before the chunk is sent, so that after a crash every chunk on a node still has a row.
    """

    chunk_id = TextField(primary_key=True)
    upload = ForeignKeyField(Upload, on_delete="CASCADE")
    position = IntegerField()
    length = IntegerField(null=True)  # of the content, before encryption; null until nodes have confirmed the chunk
    checksum = TextField(default="")  # XXH3-128 of the stored bytes, in hex
    saved_bytes = IntegerField(default=0)  # by compression

    class Meta:
        table_name = "upload_chunk"
        indexes = ((("upload", "position"), True),)


class UploadPart(Table):
    """A part of an open upload in parts. `core.transfers.multipart.Part` explains the columns."""

    upload = ForeignKeyField(Upload, on_delete="CASCADE", index=False)
    first_slot = IntegerField()
    number = BigIntegerField()
    name = TextField()
    size_bytes = BigIntegerField()
    start_bytes = BigIntegerField()
    lead_id = TextField()
    is_whole = BooleanField()

    class Meta:
        table_name = "upload_part"
        primary_key = CompositeKey("upload", "first_slot")


class UploadTail(Table):
    """A page of the bytes that follow the last whole chunk of an open upload. An upload's pages have no gaps."""

    upload = ForeignKeyField(Upload, on_delete="CASCADE", index=False)
    start_bytes = BigIntegerField()  # in the file
    length = IntegerField()
    content = TextField()  # in Base64, encrypted with the upload's data key if it has one

    class Meta:
        table_name = "upload_tail"
        primary_key = CompositeKey("upload", "start_bytes")


class Receipt(Table):
    """A node's confirmation that a chunk of an open upload is safely on its disk."""

    chunk = ForeignKeyField(UploadChunk, on_delete="CASCADE")
    node_id = TextField()

    class Meta:
        table_name = "receipt"
        primary_key = CompositeKey("chunk", "node_id")


class Event(Table):
    """An event in the history of the cluster, recorded by the transaction that made the change. It has no secrets."""

    event_id = AutoField()
    # Clients that follow events read them in the order of this number, which each event gets after its commit. event_id
    # is not suitable: a transaction with a smaller event_id may commit later, and clients would miss its event. null if
    # the event has no number yet.
    number = BigIntegerField(null=True, unique=True)
    at = BigIntegerField(index=True)
    kind = TextField()  # one of core.event_kinds
    account_id = TextField(default="")  # the account that changed, or whose drive changed
    actor_id = TextField(default="")  # the account that made the change, if it was not the owner
    node_id = TextField(default="")
    message = TextField()
    details = TextField(constraints=[SQL("DEFAULT '{}'")], default="{}")  # JSON
    change = TextField(default="")  # for the history of folders, see `core.files.folder_history`; "" if it is in none

    class Meta:
        table_name = "event"
