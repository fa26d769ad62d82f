"""Define the tables of public links and albums."""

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
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.models import Table


class Album(Table):
    """Files and folders from anywhere in one drive."""

    account_id: str
    album_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    name = TextField()
    # The album was made for a link, and only its owner sees its name.
    is_selection = BooleanField()
    created_at = BigIntegerField()
    # This folder receives the files that visitors add. It is "" before the first one, and the folder may be gone.
    folder_id = TextField(default="")

    class Meta:
        indexes = ((("account", "created_at", "album_id"), False),)


class AlbumMember(Table):
    """An entry in an album of its owner."""

    entry_id: str
    member_id = TextField(primary_key=True)
    album = ForeignKeyField(Album, on_delete="CASCADE", index=False)
    entry = ForeignKeyField(Entry, on_delete="CASCADE", index=False)
    # Members are numbered from 1, with gaps. The number gives their order, and visitors name a member by it.
    number = IntegerField()
    # The album's links have shown the entry only since then, see `files.audiences`.
    added_at = BigIntegerField(default=0)

    class Meta:
        indexes = ((("album", "number"), True), (("entry", "album"), True))


class Link(Table):
    """Anybody's permission to use an entry and everything below it. An expired link stays, and can be extended.

    An invitation link opens nothing to visitors. It gives a share to signed-in people, and `visits` counts them.
    """

    account_id: str
    entry_id: str
    album_id: str | None
    # This ID identifies the link in lists and events, but gives no access.
    link_id = TextField(primary_key=True)
    entry = ForeignKeyField(Entry, on_delete="CASCADE")
    # This account owns the entry.
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # This is the digest of the token.
    digest = TextField(unique=True)
    # The encrypted token lets the owner copy the link again. Its key is not in the database.
    sealed_token = TextField()
    access = TextField(constraints=[Check("access IN ('read', 'upload', 'drop', 'join_read', 'join_write')")])
    # The label is never shown to visitors.
    label = TextField()
    # This is "" if the link has no password.
    password_hash = TextField()
    # With 0, there is no limit.
    max_downloads = IntegerField()
    max_upload_bytes = BigIntegerField()
    # The owner gets mail about the files that arrive.
    notify = BooleanField()
    created_at = BigIntegerField()
    # This is null if the link does not expire.
    until_at = BigIntegerField(null=True)
    last_used_at = BigIntegerField(null=True)
    visits = BigIntegerField(default=0)
    downloads = BigIntegerField(default=0)
    uploads = BigIntegerField(default=0)
    # Deleting the files does not lower this count.
    uploaded_bytes = BigIntegerField(default=0)
    # An operator suspends links after a restore. The link gives no access meanwhile.
    is_suspended = BooleanField(default=False)
    # If this is set, the link opens the album's members and nothing else. `entry` is then the owner's root folder.
    album = ForeignKeyField(Album, null=True, on_delete="CASCADE")
    # Visitors get pictures and videos without the place where they were taken.
    hide_position = BooleanField(default=False)
    # This access key created the link, and may have ended since. It is "" if a session created the link.
    key_id = TextField(default="")
    sent_bytes = BigIntegerField(default=0)
    # An operator has taken the link down, and only an operator can undo that.
    is_taken_down = BooleanField(default=False)
    # When it last began to show its entry again, after it had expired or was for uploads only. See `files.audiences`.
    reopened_at = BigIntegerField(default=0)

    class Meta:
        indexes = ((("account", "created_at", "link_id"), False), (("created_at", "link_id"), False))


class LinkDownload(Table):
    """A counted download, by which its visitor is recognized when they resume it."""

    link = ForeignKeyField(Link, on_delete="CASCADE")
    # This is a keyed digest of a browser's cookie, or of the content together with a cookie or an address.
    visitor = TextField()
    began_at = BigIntegerField(index=True)
    # This is the ID of the version, or of the folder of an archive. It is "" in the row of a browser.
    content = TextField(default="")
    # There can be several, because people without cookies share the row of their address.
    downloads = BigIntegerField(default=1)
    # The bytes are counted only while the link has a limit.
    sent_bytes = BigIntegerField(default=0)

    class Meta:
        primary_key = CompositeKey("link", "visitor")


class Report(Table):
    """What visitors said about a link. It outlives the link, so that its owner cannot end it."""

    account_id: str
    link_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # This is the path or the album of the link.
    name = TextField()
    # These are the latest notes, one on each line.
    notes = TextField(default="")
    # The count is 0 if only an operator has acted.
    count = BigIntegerField(default=0)
    reported_at = BigIntegerField()
    is_open = BooleanField(default=False)
    is_taken_down = BooleanField(default=False)


class ReportedFile(Table):
    """The content that a file had when a visitor reported it, or a folder with it. It outlives file and link."""

    reported_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    link_id = TextField(index=True)
    # The page from which the report was sent, as a path below the link.
    path = TextField()
    entry_id = TextField()
    # These two are as in TakenDown.
    size_bytes = BigIntegerField()
    digest = TextField()


class TakenDown(Table):
    """A content that no link of the account gives any more."""

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    size_bytes = BigIntegerField()
    # The digest is not encrypted. It is "" if it was only claimed.
    digest = TextField()
    # This is the link that was reported.
    link_id = TextField()

    class Meta:
        primary_key = CompositeKey("account", "size_bytes", "digest", "link_id")
