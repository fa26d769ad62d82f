"""Define the tables of accounts, sign-in, keys, mail and the site."""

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

from cloudgrpc.meta.models import Table


class Account(Table):
    """A person's account.

    No upload can raise used_bytes + reserved_bytes above the quota by more than the open uploads will free.
    """

    account_id = TextField(primary_key=True)
    email = TextField(unique=True)  # normalized by core.accounts.otp.check_email
    full_name = TextField()
    quota_bytes = BigIntegerField(constraints=[Check("quota_bytes >= 0")])
    # The total size of all file versions but the extra ones, including the trash. Copies on several nodes count once.
    used_bytes = BigIntegerField(default=0, constraints=[Check("used_bytes >= 0")])
    reserved_bytes = BigIntegerField(default=0, constraints=[Check("reserved_bytes >= 0")])  # for open uploads
    # What `core.accounts.items` limits. The trash counts, and the root folder does not.
    entry_count = BigIntegerField(default=0)
    version_count = BigIntegerField(default=0)
    property_bytes = BigIntegerField(default=0)
    auto_free = BooleanField(default=False)  # the owner's changes may delete trash and older versions to fit
    warned_quota_bytes = BigIntegerField(null=True)  # the quota of which the owner was told that it is nearly full
    root_id = TextField()  # entry_id of the root folder; "" if the account was removed and its rows are being deleted
    created_at = BigIntegerField()
    last_login_at = BigIntegerField(null=True)
    closes_at = BigIntegerField(null=True)  # when the files of a closed account are deleted; null if it is open
    disabled_at = BigIntegerField(null=True)  # set by an operator; while it is set, nobody can sign in
    disabled_reason = TextField(default="")  # shown to the account's owner
    # The account key, wrapped with a master key: "<master key ID>:<base64>". It wraps the data keys of all files of the
    # account. "" if there is none yet.
    wrapped_key = TextField(default="")
    language = TextField(default="")  # this and the next: as the page last reported them; "" if it never has
    time_zone = TextField(default="")  # such as Africa/Douala
    wants_sms = BooleanField(default=False)
    link_bytes = BigIntegerField(default=0)  # sent by all its links, also those that have ended
    link_day = BigIntegerField(default=0)  # days since 1970, on which they sent link_day_bytes
    link_day_bytes = BigIntegerField(default=0)
    are_links_suspended = BooleanField(default=False)  # by an operator, after a report


class OtpChallenge(Table):
    """The sign-in code that was sent to an e-mail address. While it is valid, every further mail repeats it."""

    email = TextField(primary_key=True)  # or the name of its known devices: see core.accounts.parties.subject
    digest = TextField()  # keyed digest of the code, which itself is not stored
    expires_at = BigIntegerField()
    attempts = IntegerField(default=0)  # wrong entries so far; after otp.MAX_ATTEMPTS the code is invalid
    seed = TextField(default="")  # gives the code and the link again, but only with the digest key; "" if not mailed
    link_digest = TextField(default="")  # keyed digest of the token in the mail's link


class MailedCode(Table):
    """A mail that has left. It counts against the budget of mails for 24 hours."""

    mail_id = TextField(primary_key=True)
    sent_at = BigIntegerField(index=True)
    rank = IntegerField(default=9)  # of core.accounts.mail_order


class SentSms(Table):
    """An attempt to send an SMS. It counts against the budget of SMS for 24 hours."""

    sms_id = TextField(primary_key=True)
    sent_at = BigIntegerField(index=True)


class Proof(Table):
    """The proof that a client verified an e-mail address. It is valid for one call of Enroll or Login.

    The client sends the verification token, or uses the same connection on which it verified the address.
    """

    digest = TextField(primary_key=True)  # keyed digest of the verification token
    email = TextField(index=True)
    expires_at = BigIntegerField()  # when the token expires
    peer = TextField()  # address and port of the connection; "" behind a proxy, where only the token counts
    peer_expires_at = BigIntegerField()  # until when the connection is accepted instead of the token


class Session(Table):
    """A client that is signed in to an account."""

    digest = TextField(primary_key=True)  # keyed digest of the session token, which itself is not stored
    session_id = TextField(unique=True)  # identifies the session in lists, but gives no access
    account = ForeignKeyField(Account, on_delete="CASCADE")
    created_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)
    peer = TextField()  # the client's IPv4 address or IPv6 network at sign-in; "" when unknown
    last_used_at = BigIntegerField(default=0)  # may be a minute too old, which saves a write per call
    client = TextField(default="")  # the program's name, as the client reported it
    renewal_us = BigIntegerField(default=0)  # each use lets the session last this long from then on; 0: it does not
    passkey_id = TextField(default="")  # that opened it; "" after a code


class Passkey(Table):
    """The public key of a passkey that signs in to an account."""

    account_id: str
    passkey_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    credential_id = TextField(unique=True)  # as the browser names it, in hexadecimal
    credential = TextField()  # see integrations.webauthn
    host = TextField()  # the drive's name at that time; browsers offer the passkey nowhere else
    client = TextField()  # the browser that added it
    made_in = TextField()  # and its session
    created_at = BigIntegerField()
    last_used_at = BigIntegerField(null=True)


class UsedChallenge(Table):
    """A challenge with which a passkey has signed in. The row keeps the same response from being replayed."""

    nonce = TextField(primary_key=True)

    # By this time the challenge itself has expired, so the row can be deleted.
    expires_at = BigIntegerField(index=True)


class Pace(Table):
    """The state of one rate limit. `core.accounts.rate_limit` explains the algorithm."""

    name = TextField(primary_key=True)  # what is counted, and for whom
    due_at = BigIntegerField(index=True)  # a time in the past means that nothing is limited


class AccessKey(Table):
    """A program's permission to use a drive. An expired key stays, so that its owner sees why the program fails."""

    account_id: str
    key_id = TextField(primary_key=True)  # identifies the key in lists and events, but gives no access
    account = ForeignKeyField(Account, on_delete="CASCADE")
    digest = TextField(unique=True)  # keyed digest of the key
    name = TextField()
    folder_id = TextField()  # "" for the whole drive; the folder may have been deleted since
    is_read_only = BooleanField()
    is_for_backups = BooleanField(default=False)  # what it deletes or replaces is deleted permanently
    is_for_device = BooleanField(default=False)  # of a sync app; its first use clears `until_at`
    is_by_operator = BooleanField()
    created_at = BigIntegerField()
    until_at = BigIntegerField(null=True)  # null if the key does not expire
    last_used_at = BigIntegerField(null=True)
    peer = TextField(default="")  # of the last use, like `client`
    client = TextField(default="")
    last_photo = TextField(default="")  # the name of the last photo or video that a device has stored
    last_photo_at = BigIntegerField(null=True)
    photo_count = BigIntegerField(default=0)  # since the owner was last told that the device is silent

    class Meta:
        indexes = ((("account", "name"), True),)


class MissingFile(Table):
    """A file that a device was refused, and that has not arrived since."""

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)  # the holder of the key
    key = ForeignKeyField(AccessKey, on_delete="CASCADE", column_name="key_id", index=False)
    name = TextField()
    size_bytes = BigIntegerField()  # at least; 0 unless it lacks storage
    refused_at = BigIntegerField()  # the last time
    kind = TextField()  # of the notice that tells of it
    quota_bytes = BigIntegerField(null=True)  # the quota that it did not fit; null if there was another reason

    class Meta:
        table_name = "missing_file"
        primary_key = CompositeKey("key", "name")
        indexes = ((("account", "name"), False),)


class DeletingKey(Table):
    """An access key or a shell's session that has lately deleted or overwritten entries. The row outlives it."""

    account_id: str
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)  # the owner of the drive
    key_id = TextField()
    device = TextField()  # the key's name, or the address of its holder if that is somebody else
    began_at = BigIntegerField(null=True)  # the first change that is not counted yet
    since_at = BigIntegerField(null=True)  # the first change of which the owner was told; null if of none
    entry_count = BigIntegerField(default=0)  # this and the next: what was in the trash of those at the last count
    size_bytes = BigIntegerField(default=0)
    overwritten_count = BigIntegerField(default=0)  # the files that still had other content then
    held_at = BigIntegerField(null=True)  # see `files.holds`
    counts_from_at = BigIntegerField(default=0)  # the owner has answered for the changes before
    # How many of its uploads to existing files lacked storage during the hold.
    refused_count = BigIntegerField(default=0)

    class Meta:
        primary_key = CompositeKey("account", "key_id")


class AdminKey(Table):
    """The admin key of one operator. The gateway's own admin key is not in this table."""

    name = TextField(primary_key=True)  # never reused, even after revocation, because events refer to it
    role = TextField(constraints=[Check("role IN ('view', 'operate')")])
    digest = TextField(unique=True)  # digest of the key, without a salt, because the key is long and random
    created_at = BigIntegerField()
    created_by = TextField()  # name of the operator's key
    last_used_at = BigIntegerField(null=True)  # rounded down to the minute
    revoked_at = BigIntegerField(null=True)


class ConsoleSignOut(Table):
    """A session of the console that has ended. A sign-in writes nothing, so that operators get in with a full disk."""

    session_id = TextField(primary_key=True)
    ended_at = BigIntegerField(index=True)


class Mailbox(Table):
    """A mailbox whose free storage an account has."""

    digest = TextField(primary_key=True)  # by core.accounts.mailboxes
    account = ForeignKeyField(Account, on_delete="CASCADE")


class Notice(Table):
    """A line that waits to be mailed, and has a job. All lines of one kind for one address go into one mail."""

    notice_id = TextField(primary_key=True)
    email = TextField(index=True)
    kind = TextField()  # one of core.accounts.notices
    line = TextField()
    facts = TextField(default="")  # JSON; "" before 0.4.0
    created_at = BigIntegerField()
    rank = IntegerField(default=4)  # of core.accounts.mail_order


class ListedNotice(Table):
    """A notice in the list of an account."""

    account_id: str
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    number = BigIntegerField()  # random; the sync apps take 31 bits
    kind = TextField()
    facts = TextField()  # JSON
    created_at = BigIntegerField()
    is_read = BooleanField(default=False)

    class Meta:
        table_name = "listed_notice"
        primary_key = CompositeKey("account", "number")


class MutedMailbox(Table):
    """A mailbox whose reader wants no mails about shares."""

    digest = TextField(primary_key=True)  # by core.accounts.mailboxes

    class Meta:
        table_name = "muted_mailbox"


class SiteSetting(Table):
    """A value that an operator has set. It overrides the configuration of every gateway."""

    name = TextField(primary_key=True)  # a field of core.accounts.site.SiteSettings, "picture" or "terms <version>"
    value = TextField()  # JSON


class Acceptance(Table):
    """The first time that an account accepted a version of the terms."""

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    version = TextField()
    accepted_at = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("account", "version")


class Invitation(Table):
    """The permission to create an account with one address. It needs no secret, because a code proves the address."""

    email = TextField(primary_key=True)  # no account has it
    created_at = BigIntegerField()
    created_by = TextField()  # name of the operator's key
