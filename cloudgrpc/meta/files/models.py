"""Define the tables of folders, files and their versions.

A drive is a tree of entries, in which each entry names its parent (an adjacency list). A file has immutable versions.
A version is a list of extents, each of which refers to one chunk. Copies of a file refer to the same chunks.

    Entry ─< Version ─< Extent >─ Chunk

These are the first tables to read. The others record favourites, the steps of a save, and what a rewind needs.
"""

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

    # The folder that holds the entry. It is null for a root folder, and for an entry that was itself moved to the trash
    # or permanently deleted.
    parent = ForeignKeyField("self", null=True, on_delete="RESTRICT")
    kind = TextField(constraints=[Check("kind IN ('folder', 'file')")])

    # The name as the client sent it.
    name = TextField()

    # The name as `core.files.paths.name_key` normalizes it. It is unique among the live entries of a folder.
    name_key = TextField()

    # The name as `text.collation.sort_key` prepares it for sorting and searching. It is "" only for an empty name.
    sort_key = TextField(default="")

    # The newest version of a file. It is null for a folder.
    version_id = TextField(null=True)
    created_at = BigIntegerField()
    modified_at = BigIntegerField()

    # When the entry was moved to the trash. Only the deleted entry itself has this set, not its contents.
    trashed_at = BigIntegerField(null=True)

    # The folder from which the entry was deleted, which may no longer exist, and that folder's path at the time.
    trashed_from_id = TextField(null=True)
    trashed_path = TextField(default="")

    # The device that last moved it to the trash, see `tree.device_id_of`.
    trashed_by = TextField(default="")

    # The account that last moved it to the trash. It is "" if that was the owner.
    deleted_by = TextField(default="")

    # When the entry was permanently deleted. Its contents do not have this set.
    purged_at = BigIntegerField(null=True)

    # These two mean the same as in Version. Only folders use them, because a file has them in each version.
    modified_ns = BigIntegerField(null=True)
    mode = IntegerField(null=True)

    # For a folder, this means the same as in Version, or that a member gave it the name of a thumbnail folder. For a
    # file, it means that someone other than the owner last renamed or moved it, or that it's a copy of someone else's
    # file. See `files.provenance`.
    is_foreign = BooleanField(default=False)

    # When the entry was last moved into a shared folder. `sharing.shared_versions` hides older versions by this.
    entered_at = BigIntegerField(default=0)

    # Whether the owner has hidden the entry from the timeline. Null leaves it to the defaults of `photos.hidden`.
    is_hidden = BooleanField(null=True)

    # Triggers write the four columns below, see `files.stamps`.

    # A number for the apps that cannot use text as an ID. It is above 1, and is never reused.
    entry_number = BigIntegerField(null=True, unique=True)

    # This rises with each change of the entry, of its shares, or of anything below it.
    stamp = BigIntegerField(default=0)

    # The size of the newest versions of all files below a folder. It is 0 for a file.
    total_bytes = BigIntegerField(default=0)

    # How often the entries directly in a folder were renamed. `core.files.paged_lists` explains why that matters.
    rename_count = BigIntegerField(default=0)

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

    # The account of the entry, which never changes. It is repeated here so that an index has each drive's versions by
    # size, see `files.by_size`.
    owner_id = TextField(default="")

    # The versions of a file are numbered 1, 2, 3 and so on.
    number = IntegerField()
    size_bytes = BigIntegerField()

    # The digest of the content, as "blake3:<hex>". It is encrypted if `wrapped_key` is set.
    digest = TextField()
    mime_type = TextField()
    created_at = BigIntegerField()

    # The author, see `files.authors`. It is "" for a visitor of a link, and in versions of earlier releases.
    made_by = TextField(default="")

    # The data key that encrypts the chunks and the digest, wrapped with the owner's account key. It is "" if the
    # version is not encrypted.
    wrapped_key = TextField(default="")

    # When the file was last changed, by the client's clock. It is null if the client sent no time.
    modified_ns = BigIntegerField(null=True)

    # When the file was created on the device of a sync app.
    creation_s = BigIntegerField(null=True)

    # The permission bits, at most 0o777. They are null if the client sent none.
    mode = IntegerField(null=True)

    # The target of a symbolic link, which is also its content. It is "" for other files.
    link_target = TextField(default="")

    # Somebody other than the owner chose `mode` or `link_target`, so clients must not trust them.
    is_foreign = BooleanField(default=False)

    # The account or access key that reported the digest of a direct upload. It is "" once the gateway has computed the
    # digest itself.
    claimed_by = TextField(default="")

    # The checksums for WebDAV, as "SHA1:<hex> MD5:<hex>", encrypted as the digest is. They are "" until computed.
    checksums = TextField(default="")

    # The version is kept beyond the limit on versions, see `core.files.retention`. Such a version does not count in the
    # account's `used_bytes`, and is never the newest.
    is_extra = BooleanField(default=False)

    class Meta:
        # The migration adds a partial index of the videos by size.
        indexes = ((("entry", "number"), True), (("owner_id", "size_bytes", "modified_ns"), False))


class Extent(Table):
    """The position of a chunk in a version. A chunk is needed while it has an extent. There are no reference counts."""

    version = ForeignKeyField(Version, on_delete="CASCADE")

    # The content has the positions 0, 1, 2 and so on, without gaps. Previews have negative positions, see
    # `core.photos.media`.
    position = IntegerField()
    chunk = ForeignKeyField(Chunk, on_delete="RESTRICT")

    # The number of bytes in the chunk, before compression and encryption.
    length = IntegerField()

    class Meta:
        primary_key = CompositeKey("version", "position")


# This selects the extents of the file's own bytes. Unlike a preview, they cannot be made again.
IS_CONTENT = Extent.position >= 0


class Favourite(Table):
    """A person's mark on a file or folder, which only they see.

    The row stays while the person cannot reach the entry, but is not listed then.
    """

    # The account that set the mark. It need not own the entry.
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    entry = ForeignKeyField(Entry, on_delete="CASCADE")

    class Meta:
        primary_key = CompositeKey("account", "entry")


class VacatedName(Table):
    """A name from which an access key has deleted or moved a file, perhaps as one step of an editor's save.

    `files.saves` reads these rows. A key's expired rows are deleted when it next deletes or moves a file.
    """

    entry_id: str
    folder_id = TextField()
    name_key = TextField()

    # The file that had the name.
    entry = ForeignKeyField(Entry, on_delete="CASCADE")
    key_id = TextField()
    vacated_at = BigIntegerField()

    # The file that the access key put at this name while the old file still existed under another name.
    successor_id = TextField(default="")

    # The access key deleted the file because its upload to that file had failed.
    is_retry = BooleanField(default=False)

    class Meta:
        primary_key = CompositeKey("folder_id", "name_key")
        indexes = ((("key_id", "vacated_at"), False),)


class ScratchFile(Table):
    """A file that an access key created under a temporary name, or as a placeholder."""

    entry = ForeignKeyField(Entry, primary_key=True, on_delete="CASCADE")
    key_id = TextField()

    # The file's first version, if nobody wrote that version and it only reserves the name.
    placeholder_id = TextField(default="")


class FormerState(Table):
    """What an entry was like until a change. These rows are the undo log from which a folder is rewound.

    A row outlives its entry and its version, so that a rewind can name the files that it cannot bring back.
    """

    entry_id = TextField()
    ended_at = BigIntegerField(index=True)
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)

    # These four are the entry's columns as they were until `ended_at`.
    parent_id = TextField(null=True)
    name = TextField()
    version_id = TextField(null=True)
    created_at = BigIntegerField()

    # The device that made the change, see `tree.device_id_of`.
    key_id = TextField(default="")

    # The change deleted or replaced content.
    is_loss = BooleanField(default=False)
    is_by_rewind = BooleanField(default=False)

    class Meta:
        primary_key = CompositeKey("entry_id", "ended_at")
        indexes = ((("account", "ended_at"), False), (("key_id", "account", "ended_at"), False))


class Rewind(Table):
    """The last rewind of a drive. It is unfinished while it has a job in the queue."""

    account_id: str
    account = ForeignKeyField(Account, primary_key=True, on_delete="CASCADE")
    folder_id = TextField()

    # The rewind undoes the changes of this moment and later.
    target_at = BigIntegerField()
    began_at = BigIntegerField()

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

    # Only the kind "type" has a size. It is 0 for the other kinds.
    size_bytes = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("account", "kind", "name")
