"""The database tables for public links and albums."""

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
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import Table


class Album(Table):
    """A collection of files and folders from anywhere in one drive."""

    account_id: str
    album_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    name = TextField()
    # Whether the album was created just for a link, in which case only its owner sees its name.
    is_selection = BooleanField()
    created_at = BigIntegerField()
    # The folder that receives visitors' uploads, or "" before the first upload. The folder may have been deleted.
    folder_id = TextField(default="")

    class Meta:
        indexes = ((("account", "created_at", "album_id"), False),)


class AlbumMember(Table):
    """An entry in one of its owner's albums."""

    entry_id: str
    member_id = TextField(primary_key=True)
    album = ForeignKeyField(Album, on_delete="CASCADE", index=False)
    entry = ForeignKeyField(Entry, on_delete="CASCADE", index=False)
    # Members are numbered from 1, possibly with gaps. The number sets their order and identifies them to visitors.
    number = IntegerField()
    # When the album's links started showing the entry. See `files.audiences`.
    added_at = BigIntegerField(default=0)

    class Meta:
        indexes = ((("album", "number"), True), (("entry", "album"), True))


class Link(Table):
    """Public access to an entry and everything under it. An expired link is kept, and can be extended.

    An invitation link shows nothing to visitors. Instead it grants a share to signed-in users, who are counted in
    `visits`.
    """

    account_id: str
    entry_id: str
    album_id: str | None
    # The ID used in lists and events. It doesn't grant access.
    link_id = TextField(primary_key=True)
    entry = ForeignKeyField(Entry, on_delete="CASCADE")
    # The entry's owner.
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # The digest of the token.
    digest = TextField(unique=True)
    # The encrypted token, so that the owner can copy the link again. The encryption key isn't in the database.
    sealed_token = TextField()
    access = TextField(constraints=[Check("access IN ('read', 'upload', 'drop', 'join_read', 'join_write')")])
    # The label is never shown to visitors.
    label = TextField()
    # Empty if the link has no password.
    password_hash = TextField()
    # 0 means unlimited.
    max_downloads = IntegerField()
    max_upload_bytes = BigIntegerField()
    # Whether to email the owner about uploaded files.
    notify = BooleanField()
    created_at = BigIntegerField()
    # Null if the link never expires.
    until_at = BigIntegerField(null=True)
    last_used_at = BigIntegerField(null=True)
    visits = BigIntegerField(default=0)
    downloads = BigIntegerField(default=0)
    uploads = BigIntegerField(default=0)
    # Deleting the uploaded files doesn't reduce this total.
    uploaded_bytes = BigIntegerField(default=0)
    # A suspended link grants no access until it's resumed.
    is_suspended = BooleanField(default=False)
    # Whether it's suspended because its key or all the account's credentials were revoked, and not because of a
    # restore. Only the owner can resume it.
    is_key_revoked = BooleanField(default=False)
    # Whether it's suspended because its entry moved to Managers only. An admin can't resume it either.
    is_suspended_by_move = BooleanField(default=False)
    # If set, the link shows only the album's members, and `entry` is the owner's root folder.
    album = ForeignKeyField(Album, null=True, on_delete="CASCADE")
    # Whether to strip the location from pictures and videos that visitors download.
    hide_position = BooleanField(default=False)
    # The access key that created the link, or "" if a session did. The key may no longer be valid.
    key_id = TextField(default="")
    sent_bytes = BigIntegerField(default=0)
    # Whether an admin has taken the link down. Only an admin can undo this.
    is_taken_down = BooleanField(default=False)
    # When the link last started showing its entry again after being suspended, expired or upload-only. See
    # `files.audiences`.
    reopened_at = BigIntegerField(default=0)
    # For a file request in a private folder: the shared folder that it collects files for, which may no longer exist.
    for_folder_id = TextField(default="")
    # For a team's link: the share that let its creator make it, and their address at the time. See `link_creators`.
    creator_share_id = TextField(default="")
    creator_email = TextField(default="")
    # The manager who resumed it after its creator had lost access, or "". `creator_share_id` is then that manager's.
    resumed_by_email = TextField(default="")

    class Meta:
        indexes = ((("account", "created_at", "link_id"), False), (("created_at", "link_id"), False))


class LinkDownload(Table):
    """A counted download, used to recognise the visitor when they resume it."""

    link = ForeignKeyField(Link, on_delete="CASCADE")
    # A keyed digest of the browser's cookie, or of the content ID combined with a cookie or IP address.
    visitor = TextField()
    began_at = BigIntegerField(index=True)
    # The version ID, or the folder ID for an archive. Empty in a row that identifies a browser.
    content = TextField(default="")
    # Can be more than 1, because people without cookies share the row for their IP address.
    downloads = BigIntegerField(default=1)
    # Only counted while the link has a download limit.
    sent_bytes = BigIntegerField(default=0)

    class Meta:
        primary_key = CompositeKey("link", "visitor")


class Report(Table):
    """Visitors' reports about a link. The row outlives the link, so that the owner can't get rid of it."""

    account_id: str
    link_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # The link's path or album name.
    name = TextField()
    # The latest notes, one per line.
    notes = TextField(default="")
    # 0 if an admin has acted without any report from a visitor.
    count = BigIntegerField(default=0)
    reported_at = BigIntegerField()
    is_open = BooleanField(default=False)
    is_taken_down = BooleanField(default=False)


class ReportedFile(Table):
    """A file's content when a visitor reported it or a folder containing it. The row outlives the file and the link."""

    reported_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    link_id = TextField(index=True)
    # The page that the report was sent from, as a path within the link.
    path = TextField()
    entry_id = TextField()
    # `size_bytes` and `digest` have the same meaning as in `TakenDown`.
    size_bytes = BigIntegerField()
    digest = TextField()


class TakenDown(Table):
    """Content that none of the account's links may serve any more."""

    account_id: str
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    size_bytes = BigIntegerField()
    # The unencrypted digest, or "" if it was only claimed by the uploader.
    digest = TextField()
    # The link that was reported.
    link_id = TextField()

    class Meta:
        primary_key = CompositeKey("account", "size_bytes", "digest", "link_id")
