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
    share_id = TextField(primary_key=True)  # the receiver of the share also uses it as a token to open the share
    entry = ForeignKeyField(Entry, on_delete="CASCADE")
    account = ForeignKeyField(Account, on_delete="CASCADE")  # owner of the entry
    email = TextField()  # of the receiver, who may not have an account yet; normalized by core.accounts.otp
    permission = TextField(constraints=[Check("permission IN ('read', 'write')")])
    created_at = BigIntegerField()
    until_at = BigIntegerField(null=True)  # null if the share does not expire
    name = TextField(default="")  # in the receiver's paths; ShareName reserves it
    is_suspended = BooleanField(default=False)  # by an operator, after a restore; it gives no access meanwhile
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

    email = TextField()
    other_email = TextField(index=True)
    consent = TextField()  # ACCEPTED or BLOCKED

    class Meta:
        table_name = "contact"
        primary_key = CompositeKey("email", "other_email")


class ShareName(Table):
    """A name in the paths of a person's shares. It outlives share, entry and owner, so it has no foreign keys."""

    email = TextField()  # of the receiver
    owner = TextField()  # the owner's folder in paths; "" for the name of the folder that holds those folders
    entry_id = TextField()  # "" if owner is ""
    name = TextField()
    loose_key = TextField()  # core.files.paths.loose_key(name), because clients also find names by that
    check_at = BigIntegerField(index=True)  # when upkeep next checks whether a share has the name
    is_unused = BooleanField(default=False)  # no share had it at the last check, or since
    # The next four list a share after its end, see `ended_shares`. The numbers are 0 until it is accepted.
    entry_number = BigIntegerField(default=0)
    owner_number = BigIntegerField(default=0)  # of the owner's root folder
    is_folder = BooleanField(default=False)
    ended_at = BigIntegerField(null=True)  # when upkeep first found no live share; 0 once it is no longer listed

    class Meta:
        primary_key = CompositeKey("email", "owner", "entry_id")
        indexes = ((("email", "owner", "loose_key"), False), (("email", "entry_number"), False))
