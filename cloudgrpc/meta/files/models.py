"""Define the tables of folders, files and their versions."""

from __future__ import annotations

from peewee import (
    AutoField,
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
from cloudgrpc.meta.replication.models import Chunk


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
    # The device that last moved it to the trash, see `tree.device_id_of`.
    trashed_by = TextField(default="")
    deleted_by = TextField(default="")  # the account that last moved it to the trash; "" for the owner
    purged_at = BigIntegerField(null=True)  # when it was permanently deleted; not set for its contents
    modified_ns = BigIntegerField(null=True)  # this and mode are as in Version, but set only for folders
    mode = IntegerField(null=True)
    is_foreign = BooleanField(default=False)  # as in Version
    entered_at = BigIntegerField(default=0)  # when it was last moved into the reach of a share, see `shared_versions`
    # Triggers keep the next four columns, see `files.stamps`.
    entry_number = BigIntegerField(null=True, unique=True)  # for apps whose IDs are numbers; above 1, and never reused
    stamp = BigIntegerField(default=0)  # rises with each change of the entry, its shares, or anything below it
    total_bytes = BigIntegerField(default=0)  # of the newest versions of all files below a folder; 0 for a file
    rename_count = BigIntegerField(default=0)  # of the entries directly in a folder, see `core.files.paged_lists`

    class Meta:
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
        indexes = ((("entry", "number"), True),)


class Extent(Table):
    """The position of a chunk in a version. A chunk is needed while it has an extent. There are no reference counts."""

    version = ForeignKeyField(Version, on_delete="CASCADE")
    position = IntegerField()  # 0, 1, 2 … without gaps; below 0 for previews, see `core.photos.media`
    chunk = ForeignKeyField(Chunk, on_delete="RESTRICT")
    length = IntegerField()  # of the content, before compression and encryption

    class Meta:
        primary_key = CompositeKey("version", "position")


IS_CONTENT = Extent.position >= 0  # an extent that cannot be made again, unlike a preview


class Favourite(Table):
    """A person's mark on a file or folder, which only they see. It rests while they cannot reach the entry."""

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)  # who marked it, not always the owner
    entry = ForeignKeyField(Entry, on_delete="CASCADE")

    class Meta:
        primary_key = CompositeKey("account", "entry")


class VacatedName(Table):
    """A name from which an access key has deleted or moved a file. The key's next such step deletes its old rows."""

    entry_id: str
    folder_id = TextField()
    name_key = TextField()
    entry = ForeignKeyField(Entry, on_delete="CASCADE")  # the file that had the name
    key_id = TextField()
    vacated_at = BigIntegerField()
    successor_id = TextField(default="")  # the file that the key put at the name while the old one lived on elsewhere
    is_retry = BooleanField(default=False)  # the key deleted the file because its upload to it had failed

    class Meta:
        primary_key = CompositeKey("folder_id", "name_key")
        indexes = ((("key_id", "vacated_at"), False),)


class ScratchFile(Table):
    """A file that an access key created under a temporary name, or as a placeholder."""

    entry = ForeignKeyField(Entry, primary_key=True, on_delete="CASCADE")
    key_id = TextField()
    placeholder_id = TextField(default="")  # of its first version, if that only holds the name and nobody wrote it


class FormerState(Table):
    """What an entry was like until a change. It outlives entry and version, so that a rewind can name what is lost."""

    entry_id = TextField()
    ended_at = BigIntegerField(index=True)
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    parent_id = TextField(null=True)  # this and the next three are as in Entry
    name = TextField()
    version_id = TextField(null=True)
    created_at = BigIntegerField()
    # The device that made the change, see `tree.device_id_of`.
    key_id = TextField(default="")
    is_loss = BooleanField(default=False)  # the change deleted or replaced content
    is_by_rewind = BooleanField(default=False)

    class Meta:
        primary_key = CompositeKey("entry_id", "ended_at")
        indexes = ((("account", "ended_at"), False), (("key_id", "account", "ended_at"), False))


class Rewind(Table):
    """The last rewind of a drive."""

    account_id: str
    account = ForeignKeyField(Account, primary_key=True, on_delete="CASCADE")
    folder_id = TextField()
    target_at = BigIntegerField()  # the changes at this moment and later are undone
    began_at = BigIntegerField()
    worked_at = BigIntegerField(null=True, index=True)  # its last step; null when it is finished
    # The next three are as in `Request` and `Options` of `core.files.rewinding`.
    is_undo = BooleanField(default=False)
    reveals = BooleanField(default=False)
    trashes_photos = BooleanField(default=False)


class RewindHold(Table):
    """A moment that a drive keeps reachable for a while after a rewind, see `files.holds`."""

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    held_at = BigIntegerField()
    until_at = BigIntegerField(index=True)

    class Meta:
        primary_key = CompositeKey("account", "held_at")


class DisplacedEntry(Table):
    """An entry that was restored to another place, because its folder was in the trash. See `files.displaced`."""

    entry_id: str
    entry = ForeignKeyField(Entry, primary_key=True, on_delete="CASCADE")
    # The account that restored it.
    actor_id = TextField(index=True)
    # The folder and the name that it had, and when it was deleted there.
    folder_id = TextField()
    name = TextField()
    trashed_at = BigIntegerField()
    restored_at = BigIntegerField()


class DriveTotal(Table):
    """A sum over a drive with its trash, for display only. `files.totals` explains who keeps it. Its kinds are:

    - entry: The files or the folders, with the root folder. The name is "file" or "folder".
    - type: The versions that count in the quota. The name is their MIME type.
    - month: The versions that are pictures or videos. The name is when they were taken, such as "2024-03".
    """

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    kind = TextField()
    name = TextField()
    item_count = BigIntegerField()
    size_bytes = BigIntegerField()  # only of a type, otherwise 0

    class Meta:
        primary_key = CompositeKey("account", "kind", "name")
