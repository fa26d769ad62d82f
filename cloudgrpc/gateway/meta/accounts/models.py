"""Database tables for accounts, sign-in, keys, email and site settings."""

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

from cloudgrpc.gateway.meta.models import Table


class Account(Table):
    """A user's account.

    An upload can never push used_bytes + reserved_bytes over the quota by more than the open uploads will free.
    """

    account_id = TextField(primary_key=True)
    # Normalised by `core.accounts.otp.check_email`.
    email = TextField(unique=True)
    full_name = TextField()
    quota_bytes = BigIntegerField(constraints=[Check("quota_bytes >= 0")])
    # Total size of all file versions, including the trash but not the extra versions kept outside the quota. Replicas
    # count only once.
    used_bytes = BigIntegerField(default=0, constraints=[Check("used_bytes >= 0")])
    # Bytes reserved by open uploads.
    reserved_bytes = BigIntegerField(default=0, constraints=[Check("reserved_bytes >= 0")])
    # Counters for the limits in `core.accounts.item_limits`. They include the trash but not the root folder.
    entry_count = BigIntegerField(default=0)
    version_count = BigIntegerField(default=0)
    property_bytes = BigIntegerField(default=0)
    # Whether trash and previous versions may be deleted automatically to make space for the owner's changes.
    auto_free = BooleanField(default=False)
    # The quota that `auto_free` has let a change exceed, until the excess has been freed. See `QuotaBalance`.
    overdrawn_quota_bytes = BigIntegerField(null=True)
    # The quota at the time the owner was warned that their drive is nearly full.
    warned_quota_bytes = BigIntegerField(null=True)
    # The root folder's ID, or "" if the account has been removed and its rows are being deleted.
    root_id = TextField()
    created_at = BigIntegerField()
    last_login_at = BigIntegerField(null=True)
    # When the files of an account that its owner closed, or an admin removed, will be deleted. Null if it's open.
    closes_at = BigIntegerField(null=True)
    # Whether `closes_at` was set by an admin's removal. Such an account is always disabled.
    is_removal_pending = BooleanField(default=False)
    # Whether the owner had closed the account before that removal, so that undoing it leaves the account closed.
    was_closed_by_owner = BooleanField(default=False)
    # Set by an admin. No one can sign in to the account while it is set.
    disabled_at = BigIntegerField(null=True)
    # Shown to the account's owner.
    disabled_reason = TextField(default="")
    # The account key, wrapped with a master key: "<master key ID>:<base64>", or "" if there is none yet. It wraps the
    # data keys of all the account's files.
    wrapped_key = TextField(default="")
    # The language and time zone (such as Africa/Douala) last reported by the web app, or "" if never reported.
    language = TextField(default="")
    time_zone = TextField(default="")
    wants_sms = BooleanField(default=False)
    # Whether the web app shows photos from this day in previous years above the timeline.
    shows_on_this_day = BooleanField(default=True)
    # Whether screenshots are hidden from the timeline. See `photos.hidden_filter`.
    hides_screenshots = BooleanField(default=False)
    # When an admin's export of the files was last recorded in the history. Null before the first export.
    exported_at = BigIntegerField(null=True)
    # Total bytes served by the account's links, including links that are no longer active.
    link_bytes = BigIntegerField(default=0)
    # The day (in days since 1970) that `link_day_bytes` applies to.
    link_day = BigIntegerField(default=0)
    link_day_bytes = BigIntegerField(default=0)
    # Set by an admin after a link has been reported.
    are_links_suspended = BooleanField(default=False)
    # Whether the quota tracks the cluster's capacity. Null if undecided (see `old_formats.shared_space`).
    follows_disks = BooleanField(null=True)
    # Whether an admin chose the quota. Null if that isn't known.
    is_quota_set_by_admin = BooleanField(null=True)
    # The free part of a quota that an admin has set below the paid part. See `core.payments.paid_storage`.
    cut_free_bytes = BigIntegerField(null=True)
    # Whether the server was too full to give the account its free storage. See `payments.free_storage`.
    awaits_free_storage = BooleanField(default=False)


class OtpChallenge(Table):
    """The sign-in code sent to an email address. Further emails resend the same code for as long as it is valid."""

    # The email address or, for known devices, the name returned by `core.accounts.anonymous_limits.make_subject_key`.
    email = TextField(primary_key=True)
    # Keyed digest of the code. The code itself isn't stored.
    digest = TextField()
    expires_at = BigIntegerField()
    # Number of incorrect attempts. The code becomes invalid after `otp.MAX_ATTEMPTS`.
    attempts = IntegerField(default=0)
    # Used with the digest key to regenerate the code and the link. "" if the code wasn't emailed.
    seed = TextField(default="")
    # Keyed digest of the token in the emailed link.
    link_digest = TextField(default="")


class MailedCode(Table):
    """A sent email. It counts against the email budget for 24 hours."""

    mail_id = TextField(primary_key=True)
    sent_at = BigIntegerField(index=True)
    # See `core.accounts.email_priority` for the ranks.
    rank = IntegerField(default=9)


class SentSms(Table):
    """An attempt to send an SMS. It counts against the SMS budget for 24 hours."""

    sms_id = TextField(primary_key=True)
    sent_at = BigIntegerField(index=True)


class Proof(Table):
    """Proof that a client has verified an email address, valid for a single Enroll or Login request.

    The client either sends the verification token or reuses the connection on which it verified the address.
    """

    # Keyed digest of the verification token.
    digest = TextField(primary_key=True)
    email = TextField(index=True)
    # When the token expires.
    expires_at = BigIntegerField()
    # The connection's IP address and port. Behind a proxy it is "", and only the token is accepted.
    peer = TextField()
    # The time until which the connection is accepted in place of the token.
    peer_expires_at = BigIntegerField()


class OperatorLink(Table):
    """An unused sign-in link created by an admin. Each account has at most one."""

    account = ForeignKeyField(Account, on_delete="CASCADE", primary_key=True)
    # Keyed digest of the link's code. The code itself isn't stored.
    digest = TextField()
    expires_at = BigIntegerField()

    class Meta:
        table_name = "operator_link"


class Session(Table):
    """A client that is signed in to an account."""

    # Keyed digest of the session token. The token itself isn't stored.
    digest = TextField(primary_key=True)
    # Identifies the session in lists. It doesn't grant access.
    session_id = TextField(unique=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    created_at = BigIntegerField()
    expires_at = BigIntegerField(index=True)
    # The client's IPv4 address or IPv6 network at sign-in, or "" if unknown.
    peer = TextField()
    # May be up to a minute out of date, to avoid a write on every request.
    last_used_at = BigIntegerField(default=0)
    # The program name reported by the client.
    client = TextField(default="")
    # How long the session stays valid after each use. 0 means that using it doesn't extend it.
    renewal_us = BigIntegerField(default=0)
    # The passkey used to sign in, or "" if a code was used.
    passkey_id = TextField(default="")
    # The link to an identity provider that was used to sign in, or "". See also `oidc_reviews.record_sign_in`.
    oidc_link_id = TextField(default="")
    # Keyed digest of the unused pairing code for signing in another device, or null. See `accounts.pairing`.
    pairing_digest = TextField(null=True)
    pairing_expires_at = BigIntegerField(null=True, index=True)


class Passkey(Table):
    """The public key of a passkey used to sign in to an account."""

    account_id: str
    passkey_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # The ID that the browser uses for the passkey, in hexadecimal.
    credential_id = TextField(unique=True)
    # See `integrations.webauthn` for the format.
    credential = TextField()
    # The server's hostname when the passkey was added. Browsers only offer the passkey on that hostname.
    host = TextField()
    # The browser that added the passkey.
    client = TextField()
    # The session that added the passkey.
    made_in = TextField()
    created_at = BigIntegerField()
    last_used_at = BigIntegerField(null=True)


class OidcLink(Table):
    """The identity at an OpenID Connect provider that can sign in to an account."""

    account_id: str
    link_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE", unique=True)
    issuer = TextField()
    subject = TextField()
    # The address that the provider last reported, or "". It's only used for display.
    email = TextField()
    # The session that added the link, or "" if the account was created with it.
    made_in = TextField()
    created_at = BigIntegerField()
    last_used_at = BigIntegerField(null=True)
    # One of `oidc_reviews.ReviewState`.
    review_state = TextField(default="unconfirmed")

    class Meta:
        table_name = "oidc_link"
        indexes = ((("issuer", "subject"), True),)


class UsedChallenge(Table):
    """A passkey challenge or OpenID Connect ticket that has been used, stored so that it can't be replayed."""

    nonce = TextField(primary_key=True)

    # When the row can be deleted, because the challenge itself will have expired.
    expires_at = BigIntegerField(index=True)


class Pace(Table):
    """The state of a rate limit. See `core.accounts.rate_limit` for the algorithm."""

    # Identifies what is being counted, and for whom.
    name = TextField(primary_key=True)
    # A time in the past means that no requests are being throttled.
    due_at = BigIntegerField(index=True)


class AccessKey(Table):
    """A key that gives a program access to a user's drive.

    Expired keys are kept so that the owner can see why the program stopped working.
    """

    account_id: str
    # Identifies the key in lists and events. It doesn't grant access.
    key_id = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")
    # Keyed digest of the key.
    digest = TextField(unique=True)
    name = TextField()
    # The folder that the key is restricted to, or "" for the whole drive. The folder may have been deleted since.
    folder_id = TextField()
    is_read_only = BooleanField()
    # If set, anything that the key deletes or replaces is deleted permanently.
    is_for_backups = BooleanField(default=False)
    # Whether the key belongs to a sync app. If so, its first use clears `until_at`.
    is_for_device = BooleanField(default=False)
    # Whether the key's owner was given an S3 secret for it. Keys for sync apps have none.
    has_s3_access = BooleanField(default=False)
    # Whether the key can create links. A sync app's key always can.
    can_link = BooleanField(default=False)
    # For a team's key: the share that made its creator a manager, and their address at the time. See `teams.roles`.
    creator_share_id = TextField(default="")
    creator_email = TextField(default="")
    # Whether a team's key has stopped working because its folder moved to Managers only. A manager can resume it.
    is_suspended = BooleanField(default=False)
    # When the key was last resumed. It can't open the versions that were replaced earlier.
    reopened_at = BigIntegerField(default=0)
    is_by_operator = BooleanField()
    created_at = BigIntegerField()
    # Null if the key never expires.
    until_at = BigIntegerField(null=True)
    last_used_at = BigIntegerField(null=True)
    # The peer and client that last used the key.
    peer = TextField(default="")
    client = TextField(default="")
    # Name of the last photo or video that the device uploaded.
    last_photo = TextField(default="")
    last_photo_at = BigIntegerField(null=True)
    # Number of photos uploaded since the owner was last told that the device had stopped backing up.
    photo_count = BigIntegerField(default=0)
    # When the owner was last reminded to check for photos that the device skipped.
    reminded_at = BigIntegerField(null=True)
    # When the owner was emailed that this backup key had deleted files older than the key.
    deletion_emailed_at = BigIntegerField(null=True)

    class Meta:
        indexes = ((("account", "name"), True),)


class MissingFile(Table):
    """A file whose upload from a device was rejected, and that hasn't been uploaded since."""

    # The account that owns the key.
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    key = ForeignKeyField(AccessKey, on_delete="CASCADE", column_name="key_id", index=False)
    name = TextField()
    # A lower bound on the file's size. 0 unless the file was rejected for lack of storage.
    size_bytes = BigIntegerField()
    # When the file was last rejected.
    refused_at = BigIntegerField()
    # The kind of notification that reports the file.
    kind = TextField()
    # The quota that the file didn't fit in, or null if it was rejected for another reason.
    quota_bytes = BigIntegerField(null=True)

    class Meta:
        table_name = "missing_file"
        primary_key = CompositeKey("key", "name")
        indexes = ((("account", "name"), False),)


class DeletingKey(Table):
    """An access key or shell session that recently deleted or overwrote entries.

    The row outlives the key or session.
    """

    account_id: str
    # The account that owns the drive.
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    key_id = TextField()
    # The key's name, or the key holder's email address if they don't own the drive.
    device = TextField()
    # Time of the first change that hasn't been counted yet.
    began_at = BigIntegerField(null=True)
    # Time of the first change that the owner was notified about, or null if there is none.
    since_at = BigIntegerField(null=True)
    # Number and total size of the entries from those changes that were in the trash at the last count.
    entry_count = BigIntegerField(default=0)
    size_bytes = BigIntegerField(default=0)
    # Number of files whose content was still overwritten at the last count.
    overwritten_count = BigIntegerField(default=0)
    # See `files.holds`.
    held_at = BigIntegerField(null=True)
    # Changes before this time don't count, because the owner has already responded to them.
    counts_from_at = BigIntegerField(default=0)
    # Number of this key's uploads to existing files that were rejected for lack of storage during the hold (see
    # `held_at`).
    refused_count = BigIntegerField(default=0)

    class Meta:
        primary_key = CompositeKey("account", "key_id")


class AdminKey(Table):
    """An individual admin's key. The gateway's own admin key isn't stored in this table."""

    # Names are never reused, even after revocation, because events refer to them.
    name = TextField(primary_key=True)
    role = TextField(constraints=[Check("role IN ('view', 'operate')")])
    # Unsalted, because the key is long and random.
    digest = TextField(unique=True)
    created_at = BigIntegerField()
    # Name of the admin key that created this one.
    created_by = TextField()
    # Rounded down to the minute.
    last_used_at = BigIntegerField(null=True)
    revoked_at = BigIntegerField(null=True)


class ConsoleSignOut(Table):
    """An admin console session that has been signed out.

    Signing in writes nothing, so that admins can still sign in when the disk is full.
    """

    session_id = TextField(primary_key=True)
    ended_at = BigIntegerField(index=True)


class Mailbox(Table):
    """A mailbox whose free storage has been given to an account."""

    # Computed by `core.accounts.mailboxes`.
    digest = TextField(primary_key=True)
    account = ForeignKeyField(Account, on_delete="CASCADE")


class Notice(Table):
    """A notification that is waiting to be emailed, with a matching job in the queue.

    All notifications of the same kind for the same address are combined into one email, a line each.
    """

    notice_id = TextField(primary_key=True)
    email = TextField(index=True)
    # See `core.accounts.notifications` for the kinds.
    kind = TextField()
    line = TextField()
    # JSON, or "" if the notification only has its `line`.
    facts = TextField(default="")
    created_at = BigIntegerField()
    # See `core.accounts.email_priority` for the ranks.
    rank = IntegerField(default=4)
    # The team that the notification is about, if it was forwarded to a manager.
    team_email = TextField(default="")


class ListedNotice(Table):
    """An entry in an account's notification list."""

    account_id: str
    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    # A random number, limited to the 31 bits that the sync apps accept.
    number = BigIntegerField()
    kind = TextField()
    # JSON.
    facts = TextField()
    created_at = BigIntegerField()
    is_read = BooleanField(default=False)
    # See `Notice`.
    team_email = TextField(default="")

    class Meta:
        table_name = "listed_notice"
        primary_key = CompositeKey("account", "number")


class MutedMailbox(Table):
    """A mailbox that has unsubscribed from emails on a topic, such as shares."""

    # Identifies both the mailbox and the topic. Computed by `EmailTopic.subscription_key`.
    digest = TextField(primary_key=True)

    class Meta:
        table_name = "muted_mailbox"


class SiteSetting(Table):
    """A setting changed by an admin. It overrides the configuration of every gateway."""

    # A field of `core.accounts.site.SiteSettings`, or "picture", "places" or "forwarder".
    name = TextField(primary_key=True)
    # JSON.
    value = TextField()


class SignUpChange(Table):
    """The admins' last change to who can sign up. This table has at most one row. See `backups.sign_up_replay`."""

    change_id = IntegerField(primary_key=True, default=1)
    changed_at = BigIntegerField()
    # The configuration's `SignUpRule` as JSON, which applies unless `SiteSetting` overrides it.
    configured_rule = TextField()

    class Meta:
        table_name = "sign_up_change"


class TermsVersion(Table):
    """The wording of a version of the terms that someone has accepted."""

    version = TextField(primary_key=True)
    # A `core.accounts.terms.Terms`, encoded as JSON.
    texts = TextField()


class Acceptance(Table):
    """A record of when an account first accepted a version of the terms."""

    account = ForeignKeyField(Account, on_delete="CASCADE", index=False)
    version = TextField()
    accepted_at = BigIntegerField()

    class Meta:
        primary_key = CompositeKey("account", "version")


class Invitation(Table):
    """Permission to create an account with a given email address.

    It doesn't need a secret, because the sign-in code verifies the address.
    """

    # An email address that doesn't have an account.
    email = TextField(primary_key=True)
    created_at = BigIntegerField()
    # Name of the admin key that created the invitation.
    created_by = TextField()


class RevokedInvitation(Table):
    """An address whose invitation an admin revoked. It's kept until the address is invited again or has an account."""

    email = TextField(primary_key=True)
