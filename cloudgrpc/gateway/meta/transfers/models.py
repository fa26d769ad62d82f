"""Database tables for uploads, and for the files that devices have backed up."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    Check,
    CompositeKey,
    ForeignKeyField,
    IntegerField,
    TextField,
)

from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.models import Table


class Upload(Table):
    """An upload. After it ends, the row and its response are kept for a while in case the client retries.

    An upload can only receive chunks or be committed while it's open and its lease hasn't expired.
    """

    account_id: str
    upload_id = TextField(primary_key=True)
    # The drive's owner, whose quota is charged.
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # The account that's uploading the file.
    actor_id = TextField(default="")
    # The target folder, or the file that gets a new version. It is not a foreign key, because the target may be deleted
    # during the upload. The commit then fails.
    parent_id = TextField()
    name = TextField()
    mime_type = TextField()
    # The size that the client declared. It's reserved in the quota while the upload is open.
    size_bytes = BigIntegerField()
    # An ID chosen by the client to make retries safe. Unique per `actor_id`.
    request_id = TextField(null=True)
    state = TextField(constraints=[Check("state IN ('open', 'committed', 'abandoned')")])
    lease_until_at = BigIntegerField()
    created_at = BigIntegerField()
    # Whether the client can disconnect and resume later.
    is_resumable = BooleanField(default=False)
    # A value that lets the client recognise the local file it was uploading.
    fingerprint = TextField(default="")
    # The tus Upload-Metadata header, which is returned to the client.
    metadata = TextField(default="")
    # The version that must be the file's newest at commit time. 0 means that the file must not exist, and null accepts
    # any version.
    expected_version = IntegerField(null=True)
    # This column and the next three store the response, and are set on commit.
    entry_id = TextField(null=True)
    chunks_stored = IntegerField(default=0)
    # Encrypted in the same way as `Version.digest`.
    digest = TextField(default="")
    version = IntegerField(default=0)
    # The wrapped data key, copied to `Version.wrapped_key` on commit.
    wrapped_key = TextField(default="")
    # The size of the previous versions that the commit is expected to delete. While this credit applies, `entry_id` is
    # the file they belong to.
    credit_bytes = BigIntegerField(default=0)
    # Set if a visitor is uploading through a public link. The actor is then the link's owner.
    link_id = TextField(default="")
    # Set if the upload was started with an access key.
    key_id = TextField(default="")
    # The session that started the upload, if that session was opened by the shell or the library.
    shell_id = TextField(default="")
    # This column and the next three are copied to `Version` on commit.
    modified_ns = BigIntegerField(null=True)
    creation_s = BigIntegerField(null=True)
    mode = IntegerField(null=True)
    link_target = TextField(default="")
    # If true, no new version is created when the content is unchanged.
    only_if_changed = BooleanField(default=False)
    # Only set for multipart uploads, whose parts are stored in `UploadPart`.
    next_slot = IntegerField(null=True)
    # The minimum quota that a multipart upload reserves.
    announced_bytes = BigIntegerField(default=0)
    # The size at which the upload's parts exceeded the quota and were dropped. Any later part must reserve at least
    # this much, so the client can't resend everything until there's enough space.
    refused_bytes = BigIntegerField(default=0)

    class Meta:
        indexes = ((("actor_id", "request_id"), True), (("state", "lease_until_at"), False))


class UploadChunk(Table):
    """A chunk of an open upload, stored or only planned.

    The row is written before the chunk is sent, so that after a crash every chunk on a node still has a row.
    """

    chunk_id = TextField(primary_key=True)
    upload = ForeignKeyField(Upload, on_delete="CASCADE")
    position = IntegerField()
    # The content length before encryption. Null until nodes have acknowledged the chunk.
    length = IntegerField(null=True)
    # The XXH3-128 hash of the stored bytes, in hexadecimal.
    checksum = TextField(default="")
    # The number of bytes saved by compression.
    saved_bytes = IntegerField(default=0)

    class Meta:
        indexes = ((("upload", "position"), True),)


class UploadPart(Table):
    """A part of an open multipart upload. See `core.transfers.multipart.PartAttempt` for the columns."""

    upload = ForeignKeyField(Upload, on_delete="CASCADE", index=False)
    first_slot = IntegerField()
    number = BigIntegerField()
    name = TextField()
    size_bytes = BigIntegerField()
    start_bytes = BigIntegerField()
    lead_id = TextField()
    is_whole = BooleanField()
    s3_metadata = TextField(default="")

    class Meta:
        primary_key = CompositeKey("upload", "first_slot")


class UploadTail(Table):
    """A page of the data after an open upload's last full chunk. An upload's pages are contiguous."""

    upload = ForeignKeyField(Upload, on_delete="CASCADE", index=False)
    # The page's offset in the file.
    start_bytes = BigIntegerField()
    length = IntegerField()
    # The Base64-encoded content, encrypted with the upload's data key if it has one.
    content = TextField()

    class Meta:
        primary_key = CompositeKey("upload", "start_bytes")


class Receipt(Table):
    """A node's acknowledgement that a chunk of an open upload is safely on its disk."""

    chunk = ForeignKeyField(UploadChunk, on_delete="CASCADE")
    node_id = TextField()

    class Meta:
        primary_key = CompositeKey("chunk", "node_id")


class Original(Table):
    """A file backed up from a device. The row outlives the version, so that a deleted photo doesn't come back."""

    account = ForeignKeyField(Account, on_delete="CASCADE")
    # A keyed digest of the properties that the device uses to recognise the file.
    mark = TextField()
    size_bytes = BigIntegerField()
    # A keyed digest of the file's content digest.
    digest = TextField()
    # The version that stores the file, or a smaller copy of it. It may no longer exist.
    version_id = TextField()
    created_at = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("account", "mark")
        indexes = ((("account", "size_bytes"), False),)
