"""Define the tables of shares, of their names, and of the consent that people give to them."""

from __future__ import annotations

from peewee import BigIntegerField, BooleanField, Check, CompositeKey, ForeignKeyField, TextField

from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.models import Table


class Share(Table):
    """Another person's permission to use an entry and everything below it."""

    account_id: str
    entry_id: str

    # The receiver also uses this ID as a token to open the share.
    share_id = TextField(primary_key=True)
    entry = ForeignKeyField(Entry, on_delete="CASCADE")

    # The owner of the entry.
    account = ForeignKeyField(Account, on_delete="CASCADE")

    # The address of the receiver, as `core.accounts.otp` normalizes it. The receiver may have no account yet.
    email = TextField()
    permission = TextField(constraints=[Check("permission IN ('read', 'write')")])
    created_at = BigIntegerField()

    # When the share expires. It is null if the share does not expire.
    until_at = BigIntegerField(null=True)

    # The share's name in the receiver's paths. A ShareName reserves it.
    name = TextField(default="")

    # An operator has suspended the share after a restore. It gives no access until it is resumed.
    is_suspended = BooleanField(default=False)

    # The receiver's answer, which is one of the values in `core.sharing.consent`.
    consent = TextField(default=ACCEPTED)

    # The invitation link by which the receiver joined, which may have ended. It is "" if the owner named the receiver.
    link_id = TextField(default="")

    # A rewind has hidden the versions that the shared file had lost by then, see `shared_versions.hide_older`.
    versions_since_at = BigIntegerField(default=0)

    class Meta:
        indexes = (
            (("entry", "email"), True),
            (("email", "created_at", "share_id"), False),
            (("account", "created_at", "share_id"), False),
            (("email", "consent", "created_at", "share_id"), False),
        )


class Contact(Table):
    """A person's consent to the shares of another, who may not have an account yet."""

    # The person who has answered.
    email = TextField()

    # The owner whose shares the answer is about.
    other_email = TextField(index=True)

    # The answer is ACCEPTED or BLOCKED. A person who has not answered has no row.
    consent = TextField()

    class Meta:
        table_name = "contact"
        primary_key = CompositeKey("email", "other_email")


class ShareName(Table):
    """A name in the paths of a person's shares. It outlives share, entry and owner, so it has no foreign keys."""

    # The address of the receiver.
    email = TextField()

    # A share has the path FOLDER/OWNER/NAME. These three columns are OWNER, the shared entry, and NAME. One further row
    # for each receiver reserves FOLDER as its name, and has "" as owner and as entry.
    owner = TextField()
    entry_id = TextField()
    name = TextField()

    # The name as `core.files.paths.loose_key` simplifies it, because clients also find a name by that.
    loose_key = TextField()

    # When upkeep next checks whether a share still has this name.
    check_at = BigIntegerField(index=True)

    # No share had this name at the last check, and none has taken it since.
    is_unused = BooleanField(default=False)

    # With the columns below, `ended_shares` lists a share after its end.

    # The `Entry.entry_number` of the shared entry, and of its owner's root folder. Both are 0 until the share is
    # accepted.
    entry_number = BigIntegerField(default=0)
    owner_number = BigIntegerField(default=0)
    is_folder = BooleanField(default=False)

    # When upkeep first found no live share with this name. It becomes 0 when the share is no longer listed.
    ended_at = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("email", "owner", "entry_id")
        indexes = ((("email", "owner", "loose_key"), False), (("email", "entry_number"), False))
