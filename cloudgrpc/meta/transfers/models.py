"""Define the tables of uploads, and of what devices have backed up."""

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

from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.models import Table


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
    # The session with which it was begun, if the shell or the library has opened that.
    shell_id = TextField(default="")
    modified_ns = BigIntegerField(null=True)  # the commit copies this column and the next three to Version
    creation_s = BigIntegerField(null=True)
    mode = IntegerField(null=True)
    link_target = TextField(default="")
    only_if_changed = BooleanField(default=False)  # content that the file has already makes no version
    next_slot = IntegerField(null=True)  # set only for an upload in parts, see UploadPart
    announced_bytes = BigIntegerField(default=0)  # the least that an upload in parts reserves
    refused_bytes = BigIntegerField(default=0)  # at this size its parts did not fit, so it reserves as much or nothing

    class Meta:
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
        primary_key = CompositeKey("upload", "first_slot")


class UploadTail(Table):
    """A page of the bytes that follow the last whole chunk of an open upload. An upload's pages have no gaps."""

    upload = ForeignKeyField(Upload, on_delete="CASCADE", index=False)
    start_bytes = BigIntegerField()  # in the file
    length = IntegerField()
    content = TextField()  # in Base64, encrypted with the upload's data key if it has one

    class Meta:
        primary_key = CompositeKey("upload", "start_bytes")


class Receipt(Table):
    """A node's confirmation that a chunk of an open upload is safely on its disk."""

    chunk = ForeignKeyField(UploadChunk, on_delete="CASCADE")
    node_id = TextField()

    class Meta:
        primary_key = CompositeKey("chunk", "node_id")


class Original(Table):
    """A file of a device that was backed up. The row outlives the version, so that a deleted photo does not return."""

    account = ForeignKeyField(Account, on_delete="CASCADE")
    mark = TextField()  # keyed digest of what the device recognizes the file by
    size_bytes = BigIntegerField()
    digest = TextField()  # keyed digest of the digest of its content
    version_id = TextField()  # holds the file or a smaller copy of it; may no longer exist
    created_at = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("account", "mark")
        indexes = ((("account", "size_bytes"), False),)
