"""Database tables for shares, share names, recipient consent, and folder offers and transfers."""

from __future__ import annotations

from typing import Any

from peewee import BigIntegerField, BooleanField, Check, CompositeKey, Expression, Field, ForeignKeyField, TextField

from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import Table


class Share(Table):
    """Another person's permission to use an entry and everything below it."""

    account_id: str
    entry_id: str

    # Also the token that the recipient uses to open the share.
    share_id = TextField(primary_key=True)
    entry = ForeignKeyField(Entry, on_delete="CASCADE")

    # The owner of the entry.
    account = ForeignKeyField(Account, on_delete="CASCADE")

    # The recipient's email address, normalised by `core.accounts.otp`. The recipient may not have an account yet.
    email = TextField()
    permission = TextField(constraints=[Check("permission IN ('read', 'write')")])
    created_at = BigIntegerField()

    # When the share expires, or null if it never does.
    until_at = BigIntegerField(null=True)

    # The share's name in the recipient's paths, reserved by a `ShareName` row.
    name = TextField(default="")

    # A suspended share grants no access until it's resumed.
    is_suspended = BooleanField(default=False)

    # Whether it's suspended because its entry moved to Managers only, and not by an admin after a restore. Only a
    # manager can resume it.
    is_suspended_by_move = BooleanField(default=False)

    # When the share was last resumed. It showed nothing while it was suspended. See `files.audiences`.
    reopened_at = BigIntegerField(default=0)

    # The recipient's response: one of the values in `core.sharing.consent`.
    consent = TextField(default=ACCEPTED)

    # The invitation link that the recipient joined through, which may no longer be active. "" if the owner added the
    # recipient directly.
    link_id = TextField(default="")

    # The address that the owner typed, if the recipient changed theirs before accepting. See `typed_addresses`.
    typed_email = TextField(null=True)

    class Meta:
        indexes = (
            (("entry", "email"), True),
            (("email", "created_at", "share_id"), False),
            (("account", "created_at", "share_id"), False),
            (("email", "consent", "created_at", "share_id"), False),
        )


class Contact(Table):
    """A user's response to the shares of another person, who may not have an account yet."""

    # The recipient who responded.
    email = TextField()

    # The owner whose shares the response applies to.
    other_email = TextField(index=True)

    # ACCEPTED or BLOCKED. There's no row if the recipient hasn't responded.
    consent = TextField()

    # The address that was blocked, if its account has since moved to `other_email`. See `typed_addresses`.
    typed_email = TextField(null=True)

    class Meta:
        table_name = "contact"
        primary_key = CompositeKey("email", "other_email")


class ShareName(Table):
    """A name in a recipient's share paths. It outlives the share, entry and owner, so it has no foreign keys."""

    # The recipient's email address.
    email = TextField()

    # A share's path is FOLDER/OWNER/NAME. These three columns store OWNER, the shared entry's ID and NAME. Each
    # recipient has one extra row that reserves FOLDER as its name, with "" as the owner and entry.
    owner = TextField()
    entry_id = TextField()
    name = TextField()

    # The name normalised by `core.files.paths.make_loose_key`, because clients can also look up a name in that form.
    loose_key = TextField()

    # When maintenance will next check whether a share still uses this name.
    check_at = BigIntegerField(index=True)

    # True if no share used this name at the last check, and none has taken it since.
    is_unused = BooleanField(default=False)

    # `ended_shares` uses the columns below to list a share after it has ended.

    # The `Entry.entry_number` of the shared entry, and of its owner's root folder. Both are 0 until the share is
    # accepted.
    entry_number = BigIntegerField(default=0)
    owner_number = BigIntegerField(default=0)
    is_folder = BooleanField(default=False)

    # When maintenance first found no live share with this name. Set to 0 once the share is no longer listed.
    ended_at = BigIntegerField(null=True)

    class Meta:
        primary_key = CompositeKey("email", "owner", "entry_id")
        indexes = ((("email", "owner", "loose_key"), False), (("email", "entry_number"), False))


class FolderOffer(Table):
    """An offer to make one of a folder's editors its owner. See `folder_offers` and `folder_transfers`."""

    account_id: str
    entry_id: str
    recipient_id: str

    offer_id = TextField(primary_key=True)
    entry = ForeignKeyField(Entry, unique=True, on_delete="CASCADE")
    # The folder's owner.
    account = ForeignKeyField(Account, on_delete="CASCADE")
    recipient = ForeignKeyField(Account, on_delete="CASCADE", backref="+")

    # Whether an admin made the offer for a disabled account.
    is_by_operator = BooleanField()
    created_at = BigIntegerField()
    until_at = BigIntegerField()

    # The lease of a running transfer. The folder can't be changed until it ends.
    run_id = TextField(default="")
    running_until_at = BigIntegerField(default=0)

    # The folder in the recipient's drive, or "" until the transfer has finished.
    new_entry_id = TextField(default="")

    class Meta:
        table_name = "folder_offer"


class FolderTransfer(Table):
    """A completed transfer of a folder's ownership. See `past_transfers`.

    It has no foreign keys, because a bookmark may lead through folders and accounts that no longer exist.
    """

    # The folder in the new owner's drive.
    folder_id = TextField(primary_key=True)
    new_owner_id = TextField()
    former_owner_id = TextField(index=True)

    # The folder in the former owner's drive. It can be restored from the trash and transferred again.
    original_id = TextField(index=True)

    # Where the original was. Both are "" once the former owner's account has been erased.
    original_parent_id = TextField(index=True)
    original_name = TextField()

    transferred_at = BigIntegerField()

    class Meta:
        table_name = "folder_transfer"


def is_unexpired(until_at: Field[Any], moment: int) -> Expression:
    """Match the shares or links that haven't expired at `moment`. `until_at` is their table's expiry column."""
    return until_at.is_null() | (until_at > moment)
