"""Define the tables of pictures, videos and PDFs."""

from __future__ import annotations

from peewee import (
    BigIntegerField,
    BooleanField,
    ForeignKeyField,
    IntegerField,
    TextField,
)

from cloudgrpc.meta.files.models import Version
from cloudgrpc.meta.models import Table


class Media(Table):
    """A version that is a picture, video or PDF. It has this row from its commit on, in one of these states:

    - waiting: Its content has not been read yet, or is read again. It then keeps its pictures meanwhile.
    - ready: Its thumbnail and its preview are extents of the version, at `core.photos.media.POSITIONS`.
    - unsupported: It waits for a program that is not installed.
    - failed: It cannot be decoded, until a decoder changes.

    Older versions and files in the trash have rows too. A timeline joins `Version`, and `Entry` by its newest version.
    """

    version_id: str
    version = ForeignKeyField(Version, primary_key=True, on_delete="CASCADE")
    account_id = TextField()  # the owner
    kind = TextField()  # picture, video or pdf
    taken_at = BigIntegerField()  # the best date, see `core.photos.dates`
    changed_at = BigIntegerField(default=0)  # the time of change that lists show; triggers follow its changes
    is_dated = BooleanField(default=False)  # taken_at has a better source than name and time of change
    dated_by = TextField(default="")  # "owner" or "side" for a side file, if that source is not the content
    is_motion = BooleanField(default=False)  # the video of a Live Photo
    width = IntegerField(default=0)  # in pixels, as it is shown; 0 if unknown, like the next two
    height = IntegerField(default=0)
    duration_ms = BigIntegerField(default=0)
    is_transposed = BooleanField(default=False)  # EXIF's orientation is 5 or 7, which Android does not turn
    state = TextField(default="waiting")
    needs = TextField(default="")  # the format that no installed program reads; set only while it is unsupported

    class Meta:
        # The migration adds partial indexes for the waiting and the unsupported rows, and for Live Photos.
        indexes = (
            (("account_id", "taken_at", "version", "kind"), False),
            (("account_id", "changed_at", "version", "kind"), False),
        )


class SideFile(Table):
    """A version that is named like a side file of Google Takeout. The migration adds an index of the unread ones."""

    version = ForeignKeyField(Version, primary_key=True, on_delete="CASCADE")
    is_read = BooleanField(default=False)
    taken_at = BigIntegerField(null=True)  # of its photo, in UTC; null if it names none


class Thumbnail(Table):
    """A small picture of a version. A browser makes it again if it is missing."""

    version = ForeignKeyField(Version, primary_key=True, on_delete="CASCADE")
    content = TextField()  # a JPEG in Base64, encrypted with the version's data key if it has one
