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
    is_selection = BooleanField()  # it was made for a link, and only its owner sees its name
    created_at = BigIntegerField()
    folder_id = TextField(default="")  # takes the files that visitors add; "" before the first, and it may be gone

    class Meta:
        indexes = ((("account", "created_at", "album_id"), False),)


class AlbumMember(Table):
    """An entry in an album of its owner."""

    entry_id: str
    member_id = TextField(primary_key=True)
    album = ForeignKeyField(Album, on_delete="CASCADE", index=False)
    entry = ForeignKeyField(Entry, on_delete="CASCADE", index=False)
    number = IntegerField()  # 1, 2, 3 … with gaps; the order, and what visitors call it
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
    link_id = TextField(primary_key=True)  # identifies the link in lists and events, but gives no access
    entry = ForeignKeyField(Entry, on_delete="CASCADE")
    account = ForeignKeyField(Account, on_delete="CASCADE")  # owner of the entry
    digest = TextField(unique=True)  # of the token
    sealed_token = TextField()  # lets the owner copy the link again; its key is not in the database
    access = TextField(constraints=[Check("access IN ('read', 'upload', 'drop', 'join_read', 'join_write')")])
    label = TextField()  # never shown to visitors
    password_hash = TextField()  # "" without a password
    max_downloads = IntegerField()  # 0 for no limit
    max_upload_bytes = BigIntegerField()
    notify = BooleanField()  # whether the owner gets mail about files that arrive
    created_at = BigIntegerField()
    until_at = BigIntegerField(null=True)  # null if the link does not expire
    last_used_at = BigIntegerField(null=True)
    visits = BigIntegerField(default=0)
    downloads = BigIntegerField(default=0)
    uploads = BigIntegerField(default=0)
    uploaded_bytes = BigIntegerField(default=0)  # deleting the files does not lower it
    is_suspended = BooleanField(default=False)  # by an operator, after a restore; it gives no access meanwhile
    # If this is set, the link opens the album's members and nothing else. `entry` is then the owner's root folder.
    album = ForeignKeyField(Album, null=True, on_delete="CASCADE")
    hide_position = BooleanField(default=False)  # visitors get pictures and videos without where they were taken
    key_id = TextField(default="")  # the access key that created it, which may have ended; "" for a session
    sent_bytes = BigIntegerField(default=0)
    is_taken_down = BooleanField(default=False)  # by an operator; only an operator undoes it
    # When it last began to show its entry again, after it had expired or was for uploads only. See `files.audiences`.
    reopened_at = BigIntegerField(default=0)

    class Meta:
        indexes = ((("account", "created_at", "link_id"), False), (("created_at", "link_id"), False))


class LinkDownload(Table):
    """A counted download, by which its visitor is recognized when they resume it."""

    link = ForeignKeyField(Link, on_delete="CASCADE")
    visitor = TextField()  # keyed digest of a browser's cookie, or of the content with a cookie or an address
    began_at = BigIntegerField(index=True)
    content = TextField(default="")  # ID of the version, or of the folder of an archive; "" in the row of a browser
    downloads = BigIntegerField(default=1)  # people without cookies share the row of their address
    sent_bytes = BigIntegerField(default=0)  # counted only while the link has a limit

    class Meta:
        primary_key = CompositeKey("link", "visitor")


class Report(Table):
    """What visitors said about a link. It outlives the link, so that its owner cannot end it."""

    account_id: str
    link_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    name = TextField()  # the path or album of the link
    notes = TextField(default="")  # the latest ones, a line each
    count = BigIntegerField(default=0)  # 0 if only an operator has acted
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
    digest = TextField()  # not encrypted; "" if it was only claimed
    link_id = TextField()  # of the report

    class Meta:
        primary_key = CompositeKey("account", "size_bytes", "digest", "link_id")
