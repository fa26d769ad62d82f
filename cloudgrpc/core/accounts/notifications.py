"""Define the notifications for customers. Each goes out by email, to the web app and sync apps, and sometimes
by SMS.
"""

import json
from typing import ClassVar

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.core import units
from cloudgrpc.core.accounts import custom_texts, email_topics
from cloudgrpc.core.accounts.email_priority import EmailPriority
from cloudgrpc.core.accounts.locales import NO_BREAK_SPACE, Locale
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY
lazy from cloudgrpc.core.accounts.site import SiteSettings


class Notification(Entry):
    """The base class for notifications.

    `words` is the template for the notification's line. An email lists the lines of all queued notifications with the
    same code.
    """

    formats: ClassVar = units.FORMATS | {"number": Locale().number, "currency": Locale().currency}
    shown_in = Shown.PAGE
    # A shorter line for the in-app notification list. If empty, the list shows the email's line.
    summary: ClassVar[str] = ""
    # The subject and closing have no placeholders, so user input never ends up in a header.
    subject: ClassVar[str]
    closing: ClassVar[str]
    page: ClassVar[str] = "/"
    # Used instead of `closing` and `page` on a server that doesn't sell storage. The admin's contact details are
    # appended to the closing.
    closing_without_shop: ClassVar[str] = ""
    page_without_shop: ClassVar[str] = ""
    # If None, the notification has the same rank as the recipient's warnings.
    rank: ClassVar[EmailPriority | None] = None
    # Whether a burst of these notifications becomes one entry in the list. See `combine`.
    comes_in_bursts: ClassVar[bool] = False
    # Whether the notification is also sent by SMS.
    is_costly: ClassVar[bool] = False
    # Whether a queued notification goes to the new address if the account's email address changes.
    follows_account: ClassVar[bool] = True
    give_up_days: ClassVar[int] = 3
    # Users can unsubscribe from the emails for a notification that has a topic. It still appears in the in-app list.
    topic: ClassVar[email_topics.EmailTopic | None] = None

    @classmethod
    def choose_closing(cls, site: SiteSettings, locale: Locale) -> str:
        """Return the closing paragraph, which says what the recipient can do on this server."""
        if site.sells or not cls.closing_without_shop:
            return locale.tr(cls.closing)
        closing = locale.tr(cls.closing_without_shop)
        if not site.admin_contact:
            return closing
        contact = locale.tr("Contact: {contact}", contact=site.admin_contact)
        return f"{closing} {contact}"

    @classmethod
    def templates(cls) -> list[str]:
        return [cls.subject, *super().templates(), cls.summary, cls.closing, cls.closing_without_shop]

    @classmethod
    def note_for_translators(cls) -> str:
        return f"In the email “{cls.subject}”."

    @classmethod
    def page_for(cls, site: SiteSettings) -> str:
        return cls.page if site.sells else cls.page_without_shop or cls.page

    def combine(self, earlier: Notification) -> Notification | None:  # noqa: ARG002 - for subclasses
        """Return one list entry that covers this notification and an earlier one of its kind, or None."""
        return None

    def for_team(self) -> Notification | None:
        """Return what a team's managers get instead of this notification to the team, or None for nothing."""
        return self

    def line(self, locale: Locale) -> str:
        return _flatten_text(locale.words(self))

    def without_names(self) -> Notification:
        """Return this notification without file or device names, for an SMS, which may reach someone else's phone."""
        return self

    def format_summary(self, locale: Locale) -> str:
        """Return the line for the notification list in the web app and the sync apps."""
        return _flatten_text(locale.fill(self, self.summary)) if self.summary else self.line(locale)


def _flatten_text(text: str) -> str:
    """Replace line breaks and invisible characters, which placeholder values may contain, with spaces."""
    return "".join(char if char.isprintable() or char == NO_BREAK_SPACE else " " for char in text)


class TextNotification(Notification):
    """A notification that was queued as ready-made text, without its placeholder values."""

    words = "{text}"
    text: str


class ShareReceived(Notification):
    """An item was shared with the recipient. `name` is "" if the owner isn't allowed to put their own text in
    an email.
    """

    code = "shared"
    topic = email_topics.SHARES
    words = "{owner}[: {name}]"
    page = "/shared"
    rank = EmailPriority.NEWS
    subject = "Shared with you"
    closing = "This item was shared by another user, not by the admin. To open it, sign in with your email address."
    owner: str
    name: str


class SharingStoppedNotification(Notification):
    code = "share_ended"
    topic = email_topics.SHARES
    words = "{owner}: {name}, until {until_at:day}"
    page = "/shared"
    rank = EmailPriority.NEWS
    subject = "An item is no longer shared with you"
    closing = (
        "The copy on your computers will be kept until the date shown, but will no longer sync. Copy anything you want "
        "to keep to another folder."
    )
    owner: str
    name: str
    until_at: int


class AddedToTeam(Notification):
    code = "added_to_team"
    topic = email_topics.SHARES
    words = "{name}"
    page = "/shared"
    rank = EmailPriority.NEWS
    subject = "An admin added you to a team"
    closing = "You'll find the team's files under Shared. Managers can see who opens them."
    name: str


class TeamManagerAppointed(Notification):
    code = "team_manager_appointed"
    words = "{name}: {email}"
    page = "/shared"
    subject = "An admin appointed a manager for your team"
    closing = "Managers can open all of the team's files, and add or remove members."
    name: str
    email: str


class TeamClosedNotification(Notification):
    code = "team_closed"
    words = "Unless the team is reopened, its files will be permanently deleted on {closes_at:day}."
    subject = "Your team was closed"
    closing = "To keep its files, find the team under Shared and reopen it before then."
    closes_at: int


class TeamRemovalScheduled(Notification):
    code = "team_removal_scheduled"
    words = "The team and its files will be permanently deleted on {closes_at:day}."
    subject = "An admin removed your team"
    closing = "If this is a mistake, or you need the files, contact the admin before then."
    closes_at: int


class TeamRestored(Notification):
    code = "team_restored"
    words = "Members can open the team's files again."
    subject = "An admin restored your team"
    closing = "Check its links and access keys, because they may have been suspended or revoked."


class FolderOfferReceived(Notification):
    code = "folder_offered"
    topic = email_topics.SHARES
    words = "{owner}: {name} ({bytes:size}), until {until_at:day}"
    page = "/shared"
    rank = EmailPriority.NEWS
    subject = "You've been offered ownership of a folder"
    closing = "Open Shared to accept or decline. If you accept, the folder will count towards your storage."
    owner: str
    name: str
    bytes: int
    until_at: int


class FolderOfferDeclined(Notification):
    code = "folder_offer_declined"
    words = "{email}: {name}"
    page = "/shared?by=me"
    rank = EmailPriority.NEWS
    subject = "Your offer of a folder was declined"
    closing = "You still own the folder. You can offer it to another editor."
    email: str
    name: str


class FolderTransferNotification(Notification):
    """The base class for telling someone that the item `name` now belongs to `owner`, which is "" after a block."""

    words = "{name} has a new owner[ ({owner})]"
    page = "/shared"
    rank = EmailPriority.NEWS
    name: str
    owner: str


class OwnFolderTransferred(FolderTransferNotification):
    """Sent after the transfer, and again with `unsynced_path` if a computer then uploads changes to the old location.

    Both cases were released under one code.
    """

    code = "own_folder_transferred"
    words = (
        "{name} has a new owner[ ({owner})]"
        "[, but unsynced changes were saved in your own folder {unsynced_path}, so move them across]"
    )
    subject = "Your folder has a new owner"
    closing = (
        "You can still edit it under Shared. The original is in your trash with its previous versions, and uses your "
        "storage until it's deleted."
    )
    unsynced_path: str = ""


class SharedFolderTransferred(FolderTransferNotification):
    code = "shared_folder_transferred"
    topic = email_topics.SHARES
    words = (
        "{name} now belongs to {owner}"
        "[, so move any unsynced changes out of the old copy on your computer by {until_at:day}]"
    )
    subject = "A shared item has a new owner"
    closing = "You still have access."
    # When the old copy will be removed, or 0 if the member doesn't sync a computer.
    until_at: int = 0


class FolderLeftShare(FolderTransferNotification):
    """A folder that the member reached through a share of a folder above it was transferred."""

    code = "folder_left_share"
    topic = email_topics.SHARES
    subject = "A folder has moved out of a folder shared with you"
    closing = "If you still need it, ask the new owner to share it with you."


class FilesReceived(Notification):
    """A link visitor uploaded the file at `path`. A combined notification covers `count` files in the folder `path`."""

    code = "received"
    words = "[{count} files in ]{path} ({bytes:size})"
    page = "/shared?by=me"
    rank = EmailPriority.NEWS
    comes_in_bursts = True
    subject = "You've received files"
    closing = "These files were uploaded through your public links. You can turn off these emails for each link."
    path: str
    bytes: int
    # 0 for a single file.
    count: int = 0

    @property
    def folder(self) -> str:
        return self.path if self.count else self.path.rpartition("/")[0]

    def combine(self, earlier: Notification) -> Notification | None:
        if not isinstance(earlier, FilesReceived) or earlier.folder != self.folder:
            return None
        return FilesReceived(path=self.folder, bytes=earlier.bytes + self.bytes, count=(earlier.count or 1) + 1)


class MemberChangeNotification(Notification):
    """A member's change to the item at `path`. If combined, `path` is the folder of `count` items."""

    comes_in_bursts = True
    member: str
    path: str
    # 0 for a single item.
    count: int = 0

    @property
    def folder(self) -> str:
        return self.path if self.count else self.path.rpartition("/")[0]

    def combine(self, earlier: Notification) -> Notification | None:
        if not isinstance(earlier, type(self)) or (earlier.member, earlier.folder) != (self.member, self.folder):
            return None
        return type(self)(member=self.member, path=self.folder, count=(earlier.count or 1) + 1)


class MovedOutOfShare(MemberChangeNotification):
    code = "moved_out"
    words = "{member}: [{count} items from ]{path}"
    page = "/trash"
    rank = EmailPriority.NEWS
    subject = "Someone moved items out of your shared folder"
    closing = (
        "Other people can no longer open them there. If the items left your drive, you can restore them from your "
        "trash. Otherwise, the folder's history shows where they went."
    )


class MovedToManagersOnly(MemberChangeNotification):
    code = "moved_to_managers"
    words = "{member}: [{count} items in ]{path}"
    page = "/history"
    rank = EmailPriority.NEWS
    subject = "A sync app moved items to Managers only"
    closing = "The team's viewers and editors can no longer open them. If this was a mistake, move them back."


class MovedOutOfManagersOnly(MemberChangeNotification):
    code = "moved_from_managers"
    words = "{member}: [{count} items in ]{path}"
    page = "/history"
    subject = "A sync app moved items out of Managers only"
    closing = "Everyone in the team can now open them. If this was a mistake, move them back."


class AccessSuspendedByMove(Notification):
    """An item arrived in Managers only. The other facts are lists of names, and at least one isn't empty."""

    code = "suspended_by_move"
    words = "“{name}” is now in Managers only."
    more = (
        "[ Suspended links to: {links}.]",
        "[ People whose access was suspended: {people}.]",
        "[ Suspended access keys: {keys}.]",
        "[ Removed from links to several items: {selected}.]",
    )
    page = "/shared?by=me"
    subject = "Access was suspended after a move to Managers only"
    closing = (
        "This keeps confidential files private. You can turn each link or share back on under Manage team, then "
        "Links, and each key under Access keys."
    )
    name: str
    links: str
    people: str
    keys: str
    selected: str


class ReturnedToManagersOnly(Notification):
    code = "returned_to_managers"
    words = "{count} items were moved back to Managers only"
    singular_words = "{count} item was moved back to Managers only"
    counted_by = "count"
    page = "/history"
    subject = "Items were moved back to Managers only after a restore"
    closing = (
        "The server was restored from a backup that had these items in the team folder. Some may now be in a different "
        "subfolder, or have a number after their name."
    )
    count: int


class RestoredByEditor(MemberChangeNotification):
    code = "restored_by_editor"
    words = "{member}: [{count} items in ]{path}"
    page = "/shared?by=me"
    subject = "An editor restored an item, and more people can now open it"
    closing = (
        "A deleted item or previous version was restored. Either a link to it works again, or it can now be "
        "opened by people or through links added since it was removed. To keep it private from those "
        "people, move it out of the shared folder and check its links."
    )


class LinksPaused(Notification):
    code = "links_paused"
    words = "{bytes:size} downloaded today. Paused until {until_at:minute}"
    page = "/shared?by=me"
    subject = "Your links have reached their daily limit"
    closing = "Visitors will be asked to come back later. To raise the limit immediately, add more storage."
    bytes: int
    until_at: int


class LinkTakenDown(Notification):
    code = "taken_down"
    words = "{name}: {reason}"
    page = "/shared?by=me"
    subject = "An admin took down one of your links"
    closing = (
        "You still have all your files, but you can't share blocked files by link. If you think this is a mistake, "
        "contact the admin."
    )
    name: str
    reason: str


class LinksSuspendedNotification(Notification):
    code = "links_suspended"
    words = "{reason}"
    page = "/shared?by=me"
    closing = LinkTakenDown.closing
    subject = "An admin suspended your links"
    reason: str


class LinksUnblocked(Notification):
    code = "links_back"
    words = "{name}[{name:unless}All links]"
    page = "/shared?by=me"
    subject = "An admin removed a block on your links"
    closing = "The link URLs haven't changed."
    name: str


class LinkNeedsCheck(Notification):
    code = "link_needs_check"
    words = "{name}"
    page = "/shared?by=me"
    subject = "One of your links was suspended after a restore"
    closing = (
        "The server was restored from a backup, so this link may include files that had been deleted or moved. Check "
        "the files, then enable the link again."
    )
    name: str


class KeyLinksSuspended(Notification):
    code = "key_links_suspended"
    words = "{device}"
    page = "/shared?by=me"
    subject = "Links from a disconnected app were suspended"
    closing = "The public links that this app created have stopped working. You can turn them back on if you need them."
    device: str


class FilesSharedAgain(Notification):
    """Tells an owner that restoring the server from a backup put removed files back in their shares.

    `path` is either a file that has reappeared in a share, or a shared folder in which a whole subfolder has
    reappeared.
    """

    code = "shared_again"
    words = "{path}"
    page = "/shared?by=me"
    subject = "Removed files have reappeared in your shares"
    closing = (
        "The server was restored from a backup, so files that were deleted or moved after that backup are back in your "
        "shares. The people you share with can see these files. Remove anything they shouldn't have access to."
    )
    path: str


class ManyFilesDeleted(Notification):
    code = "mass_deletion"
    words = "{device}: {count} files and folders ({bytes:size})"
    singular_words = "{device}: {count} file or folder ({bytes:size})"
    more = (
        "[ from {shared_folders}]",
        "[, moved to a folder that {all_moved_to} shares with you]",
        "[, some of them moved to a folder that {some_moved_to} shares with you]",
    )
    counted_by = "count"
    follows_account = False
    subject = "A device deleted or moved a large number of files"
    closing = (
        "Deleted files are in your trash. If you didn't mean to delete them, open the web app and select “Restore "
        "them”. You don't need to restore files that were moved: you'll find them under “Shared”."
    )
    device: str
    count: int
    bytes: int
    # The owners of the shares that the files were moved to. At most one of these is set.
    all_moved_to: str = ""
    some_moved_to: str = ""
    # For a member's device, the paths of the shared folders that it deleted from.
    shared_folders: str = ""


class StorageNearlyFull(Notification):
    code = "nearly_full"
    page = "/storage"
    is_costly = True
    words = (
        "{used_bytes:size} of {quota_bytes:size} used.[ You need {needed_bytes:size} more.][ Trash and previous "
        "versions: {past_bytes:size}.][ {device} couldn't save {name}]"
    )
    subject = "Your storage is nearly full"
    closing = "Add storage to keep saving your files and new photos."
    closing_without_shop = "Delete files you no longer need and empty the trash, or ask the admin for more storage."
    used_bytes: int
    quota_bytes: int
    needed_bytes: int = 0
    past_bytes: int = 0
    device: str = ""
    name: str = ""

    def without_names(self) -> Notification:
        return type(self)(
            used_bytes=self.used_bytes,
            quota_bytes=self.quota_bytes,
            needed_bytes=self.needed_bytes,
            past_bytes=self.past_bytes,
        )


class StorageNearlyFullFreeable(StorageNearlyFull):
    code = "nearly_full_of_past"
    closing = "You don't need to buy more storage. Open the web app and select “Free up space automatically”."
    closing_without_shop = (
        "Open the web app and select “Free up space automatically”, or ask the admin for more storage."
    )


class StorageFull(StorageNearlyFull):
    code = "full"
    subject = "Your storage is full"


class StorageFullFreeable(StorageNearlyFullFreeable):
    code = "full_of_past"
    subject = StorageFull.subject


class DeviceUploadRejected(StorageNearlyFull):
    code = "device_refused"
    subject = "Storage full: a device can't save files"


class DeviceUploadRejectedFreeable(StorageNearlyFullFreeable):
    code = "device_refused_for_past"
    subject = DeviceUploadRejected.subject


class FileRejected(Notification):
    code = "file_refused"
    words = "{device}: {name}"
    page = "/account"
    subject = "A file couldn't be saved"
    closing = "The file's name or folder isn't allowed. Rename or move the file on your device."
    device: str
    name: str


class DeviceAdded(Notification):
    code = "device_added"
    words = "{device}, {added_at:minute}"
    page = "/account"
    follows_account = False
    subject = "A new device has access to your files"
    closing = (
        "If this isn't your device, go to Account, sign the device out and disable any links it created. Then check "
        "your other links."
    )
    device: str
    added_at: int


class NewSignInLinkNotification(Notification):
    code = "sign_in_link_made"
    words = "{at:minute}"
    page = "/account"
    follows_account = False
    subject = "An admin created a sign-in link for your account"
    closing = (
        "If you didn't request this link, go to Account and sign out all other devices. This will also disable the "
        "link."
    )
    at: int


class SignInLinkUsedNotification(Notification):
    code = "sign_in_link_used"
    words = "{at:minute}"
    page = "/account"
    follows_account = False
    subject = "A sign-in link created by an admin was used to access your account"
    closing = "If this wasn't you, go to Account and sign out all other devices, then contact the admin."
    at: int


class DevicePaired(Notification):
    code = "device_paired"
    words = "{at:minute}"
    page = "/account"
    follows_account = False
    subject = "A new device signed in with a pairing code"
    closing = "If this wasn't you, go to Account and sign out all other devices."
    at: int


class FilesExportedNotification(Notification):
    code = "files_exported"
    words = "Since {at:day}"
    subject = "The admin is keeping a copy of your files"
    closing = (
        "This copy is stored outside the service and isn't encrypted. It may be updated regularly, and files you "
        "delete may remain in it. Ask the admin how it's stored."
    )
    at: int


class PasskeyAddedNotification(Notification):
    code = "passkey_added"
    words = "{added_at:minute}"
    page = "/account"
    follows_account = False
    subject = "A passkey (fingerprint or screen lock) was added to your account"
    closing = (
        "If you didn't add this passkey, go to Account and remove it. Then sign out any devices you don't recognise."
    )
    added_at: int


class OidcLinkedNotification(Notification):
    """An identity was linked, or it created an account whose owner has now signed in with a code.

    Both cases were released under one code.
    """

    code = "oidc_linked"
    words = "{provider}[: {identity}], {added_at:minute}[{created_account:if} (created this account)]"
    page = "/account"
    follows_account = False
    subject = "A sign-in provider can open your account"
    closing = (
        "If this wasn't you, someone else can open your files. Sign in to the web app with an emailed code, and remove "
        "that sign-in method in Account. Then check your devices, keys, shares and links."
    )
    provider: str
    added_at: int
    identity: str = ""
    created_account: bool = False


class PhoneBackupStopped(Notification):
    code = "phone_silent"
    words = "{device}: last photo on {last_at:day}"
    page = "/account"
    subject = "Your phone has stopped backing up"
    closing = (
        "If you've taken photos since then, open the Nextcloud app on your phone and check that Auto upload is on."
    )
    device: str
    last_at: int


class BackupCheckDue(Notification):
    code = "backup_check_due"
    words = "{device}"
    page = "/backup"
    rank = EmailPriority.NEWS
    subject = "Check that all your photos are backed up"
    closing = (
        "The Nextcloud app can miss photos taken while you're away from home. Open the web app on that phone and "
        "select “Back up this phone”. Only the missing photos will be uploaded."
    )
    device: str


class ManyFilesOverwritten(Notification):
    code = "mass_overwriting"
    words = "{device}: {count} files"
    singular_words = "{device}: {count} file"
    counted_by = "count"
    follows_account = False
    subject = "A device overwrote a large number of files"
    closing = (
        "If you didn't expect this, disconnect the device, then open the web app and select “Rewind”. The previous "
        "versions are protected for 7 days."
    )
    device: str
    count: int


class OlderFilesDeletedByBackupKey(Notification):
    code = "backup_key_deleted_older_files"
    words = "{device}: deleted or replaced {path}, and possibly other files"
    page = "/trash"
    follows_account = False
    subject = "A backup app deleted or replaced some of your older files"
    closing = (
        "These files were in your drive before you created the app's access key. If you didn't expect this, revoke "
        "the key. Then open the trash in the web app and select “Deleted by backup apps”. Do this soon, because these "
        "files are only kept for a few days, and only while you have unused storage."
    )
    device: str
    path: str


class FilesRewoundByDevice(Notification):
    code = "rewound_by_device"
    words = "{device}: {path} was rewound to {moment:minute}"
    follows_account = False
    subject = "A device used Rewind on your files"
    closing = (
        "If you didn't expect this, disconnect the device. Then open the trash in the web app and select “Rewind”, "
        "followed by “Undo last rewind”. Anything the rewind replaced is protected for 7 days."
    )
    device: str
    path: str
    moment: int


class PaymentReceipt(Notification):
    code = "receipt"
    page = "/storage"
    give_up_days = 30
    words = (
        "[No. {number}][{number:unless}Test] · {paid_at:minute} · {tier_name}, {bytes:size} · [from {from_at:minute} "
        "to {until_at:minute}][{until_at:unless}forever] · {amount_xaf:number}\xa0{currency:currency}[ · {seller}]"
    )
    # The full receipt is one tap away, on the Storage page.
    summary = (
        "[{number:unless}Test: ]{amount_xaf:number}\xa0{currency:currency} for {bytes:size}, [until "
        "{until_at:day}][{until_at:unless}forever]"
    )
    subject = "Your receipt"
    closing = "Thank you."
    number: int
    paid_at: int
    tier_name: str
    bytes: int
    from_at: int
    until_at: int
    amount_xaf: int
    currency: str = DEFAULT_CURRENCY
    seller: str


class GiftReceipt(Notification):
    """The receipt for a gift. It leaves out the voucher code, because queued emails are stored in the database."""

    code = "gift_receipt"
    page = "/storage"
    give_up_days = 30
    words = (
        "[No. {number}][{number:unless}Test] · {paid_at:minute} · gift voucher: {tier_name}, {bytes:size} · [{days} "
        "days][{days:unless}forever] · {amount:number}\xa0{currency:currency}[ · {seller}]"
    )
    subject = "Your receipt: your gift is ready to send"
    closing = "Thank you. To send your gift, go to Storage and open the gift."
    number: int
    paid_at: int
    tier_name: str
    bytes: int
    days: int
    amount: int
    currency: str
    seller: str


class GiftRefunded(Notification):
    code = "gift_refunded"
    words = "{tier_name}, {bytes:size}[. Your plan is now valid until {until_at:minute}.]"
    page = "/storage"
    subject = "Your gifted storage was removed"
    closing = "The person who bought the gift received a refund. None of your files were deleted."
    tier_name: str
    bytes: int
    until_at: int = 0


class PurchaseRefunded(Notification):
    code = "refunded"
    words = (
        "{tier_name}, {bytes:size}. You now have {quota_bytes:size} of storage.[ Your plan is valid until "
        "{until_at:minute}.]"
    )
    page = "/storage"
    subject = "Your purchase was refunded"
    closing = "The purchase has been cancelled. None of your files were deleted."
    tier_name: str
    bytes: int
    quota_bytes: int
    until_at: int = 0


class PaidStorageReduced(Notification):
    code = "paid_storage_reduced"
    words = "You now have {quota_bytes:size} of storage, although you paid for {paid_bytes:size}."
    page = "/storage"
    subject = "The admin reduced your storage"
    closing = "None of your files were deleted. If you think this is a mistake, contact the admin."
    quota_bytes: int
    paid_bytes: int


class SmsTurnedOff(Notification):
    code = "sms_turned_off"
    words = "Your latest payment came from a different phone number."
    page = "/notices"
    subject = "SMS warnings were turned off"
    closing = "If that number is yours, open your notifications in the web app and turn SMS back on."


class OrderPlaced(Notification):
    """An order to be paid by transfer. The customer may read this long after they've paid."""

    code = "ordered"
    page = "/storage"
    give_up_days = 1
    words = (
        "{bytes:size}: {amount:number}\u00a0{currency:currency} to {place_name} {place_number} ({holder})."
        "[ {instruction}]"
    )
    subject = "Your order"
    closing = (
        "If you haven't paid yet, open your order, check the payment number and send the exact amount shown. Then "
        "enter the transaction ID in your order. If you've already paid, don't pay again."
    )
    bytes: int
    amount: int
    currency: str
    place_name: str
    place_number: str
    holder: str
    instruction: str


class ClaimRejected(Notification):
    """The admin didn't confirm a payment that the customer reported.

    At most one of `is_missing`, `is_used` and `returned_amount` is set. `reason` is written by the admin.
    """

    code = "claim_refused"
    page = "/storage"
    give_up_days = 30
    words = (
        "Transaction[ {transaction_id}][{is_missing:if}: not found on the admin's statement][{is_used:if}: already "
        "used for another purchase][: {returned_amount:number}\xa0{currency:currency} was received and will be "
        "refunded][ ({reason})]"
    )
    subject = "Your payment wasn't confirmed"
    closing = (
        "No storage was added. If you mistyped the transaction ID, open the payment and correct it. Otherwise, contact "
        "the admin."
    )
    transaction_id: str
    is_missing: bool
    is_used: bool
    returned_amount: int
    currency: str
    reason: str


class PlanExpiring(Notification):
    code = "plan_ending"
    words = "{bytes:size} until {until_at:minute}[. Your usual plan: {renewal_name}]"
    page = "/buy?renew=1"
    is_costly = True
    give_up_days = 7
    subject = "Your storage plan expires soon"
    closing = "Renew now to avoid a gap between plans."
    closing_without_shop = (
        "You'll keep your files. If they exceed your storage limit, you won't be able to add more until the admin "
        "increases it."
    )
    page_without_shop = "/storage"
    bytes: int
    until_at: int
    # The tier that the link renews. It can differ from the expiring one, which may have been a gift.
    renewal_name: str = ""


class PlanExpiredNotification(PlanExpiring):
    code = "plan_ended"
    words = "Your {bytes:size} plan expired on {until_at:minute}[. Your usual plan: {renewal_name}]"
    subject = "Your storage plan has expired"
    closing = (
        "You still have all your files. If they exceed your storage limit, you can view and delete them, but you can't "
        "add new ones."
    )


class PlanShrinking(Notification):
    """Storage expires soon, and a smaller plan follows. A renewal wouldn't keep the storage, so none is offered."""

    code = "plan_shrinking"
    words = "Your {bytes:size} plan expires on {until_at:minute}. Your storage will then drop to {quota_bytes:size}."
    page = "/storage"
    is_costly = True
    give_up_days = 7
    subject = "Your storage will decrease soon"
    closing = (
        "You don't need to renew, because you already have a smaller plan that will start when this one expires. If "
        "your files exceed your new storage limit, you won't be able to add new ones."
    )
    closing_without_shop = PlanExpiring.closing_without_shop
    bytes: int
    until_at: int
    quota_bytes: int


class PlanShrunk(PlanShrinking):
    code = "plan_shrunk"
    words = "Your {bytes:size} plan expired on {until_at:minute}. You now have {quota_bytes:size} of storage."
    subject = "Your storage has decreased"
    closing = PlanExpiredNotification.closing


class FreeStorageAdded(Notification):
    code = "free_storage_added"
    words = "{bytes:size} of free storage has been added to your account."
    page = "/storage"
    subject = "Your free storage is ready"
    closing = "The server was full when you signed up, but there's room now."
    bytes: int


class OverQuota(Notification):
    code = "over_quota"
    page = "/storage"
    is_costly = True
    words = "{bytes:size} will be deleted on or after {due_at:day}.[ You need {needed_bytes:size} more storage.]"
    subject = "Some of your files will be deleted"
    closing = (
        "You're over your storage limit. Starting on the date shown, files will be permanently deleted until you're "
        "within the limit: first the trash, then your newest files. To avoid this, buy more storage, or download some "
        "files and then delete them from your drive."
    )
    # A server that doesn't sell storage never deletes files over the quota, so this warning must date from when it did
    # sell.
    closing_without_shop = (
        "This warning no longer applies, and your files won't be deleted. Ask the admin for more storage."
    )
    bytes: int
    due_at: int
    needed_bytes: int = 0


class IdleAccountClosing(Notification):
    code = "idle"
    words = "On {due_at:day}"
    subject = "Your empty account will be closed"
    closing = "To keep your account, sign in before that date."
    due_at: int


class InvitationNotification(Notification):
    code = "invited"
    words = "{title}"
    follows_account = False
    subject = "Your invitation"
    closing = "You've been invited to store your files with us. Use this email address to create your account."
    title: str


class AccountCreatedNotification(Notification):
    code = "created"
    words = "{email}"
    follows_account = False
    rank = EmailPriority.NEWS
    subject = "Your account is ready"
    closing = "Sign in with this email address."
    email: str


class EmailChangedNotification(Notification):
    code = "moved"
    words = "{before} -> {email}"
    follows_account = False
    subject = "Your account's email address was changed"
    closing = "Use the new email address to sign in. If you didn't request this change, contact the admin immediately."
    before: str
    email: str


class AccountClosedNotification(Notification):
    code = "account_closed"
    words = "Unless the account is reopened, its files will be permanently deleted on {closes_at:day}."
    subject = "Your account was closed"
    closing = (
        "To keep your files, sign in and reopen your account before then. If you can't sign in, or you didn't close "
        "the account, contact the admin immediately."
    )
    closes_at: int

    def for_team(self) -> Notification:
        return TeamClosedNotification(closes_at=self.closes_at)


class AccountReopenedNotification(Notification):
    code = "account_reopened"
    words = "{email}"
    page = "/account"
    subject = "An admin cancelled the deletion of your account"
    closing = "Your files won't be deleted. If you want them deleted, close your account or contact the admin."
    email: str

    def for_team(self) -> Notification:
        return TeamRestored()


class AccountDeletionPaused(Notification):
    code = "deletion_paused"
    words = "{email}"
    subject = "The deletion of your account is paused"
    closing = (
        "An admin disabled the account that you closed. Its files won't be deleted while it's disabled. If you still "
        "want them deleted, contact the admin."
    )
    email: str

    def for_team(self) -> None:
        return None


class AccountRemovalScheduled(Notification):
    code = "removal_scheduled"
    words = "Your account and its files will be permanently deleted on {closes_at:day}."
    subject = "An admin removed your account"
    closing = "You can't sign in any more. If this is a mistake, or you need your files, contact the admin before then."
    closes_at: int

    def for_team(self) -> Notification:
        return TeamRemovalScheduled(closes_at=self.closes_at)


class AccountEnabledNotification(Notification):
    code = "account_enabled"
    words = "{email}"
    page = "/shared?by=me"
    subject = "An admin enabled your account"
    closing = (
        "To protect your account, your apps, access keys, passkeys and single sign-on were revoked, and your links "
        "were suspended. Check what you're sharing, and turn any links you still need back on."
    )
    email: str

    def for_team(self) -> Notification:
        return TeamRestored()


class AccountRemovedNotification(Notification):
    code = "removed"
    words = "{email}"
    follows_account = False
    subject = "Your account was deleted"
    closing = "An admin deleted your account and its files."
    email: str


class AlertNotification(Notification):
    """An alert summary for the admin of a server that doesn't send email. `text` is the English version."""

    code = "alerted"
    words = "{text}"
    page = "/notices"
    subject = "An alert about your server"
    closing = "Open the admin console at /admin to see the current status and what to do next."
    text: str
    # `alerts.AlertChanges` as JSON, which the notification list uses to build the summary. May be empty.
    changes: str = ""


class Announcement(Notification):
    code = "announced"
    topic: ClassVar[email_topics.EmailTopic | None] = email_topics.ANNOUNCEMENTS
    words = "{text_en}"
    page = "/notices"
    # Announcements stay queued for a long time, because the email budget may take weeks to reach all customers.
    rank = EmailPriority.NEWS
    give_up_days = 60
    subject = "A message from the admin"
    closing = "This message is from the admin of your storage service."
    text_en: str
    text_fr: str
    # The text in other languages, keyed by language code.
    translations: dict[str, str] | None = None

    def line(self, locale: Locale) -> str:
        texts = custom_texts.index_by_language(self.text_en, self.text_fr, self.translations or {})
        return _flatten_text(locale.pick_custom_text(texts))


class EssentialAnnouncement(Announcement):
    """An announcement that everyone must see, such as new terms or a closure.

    It has no topic, so users can't unsubscribe from it.
    """

    code = "announced_essential"
    topic = None
    subject = "An important message about your account"


NOTIFICATION_TYPES = Notification.entries()

ANNOUNCEMENT_CODES = tuple(Announcement.entries())

# These codes are also used as countdown kinds.
OVER_QUOTA = OverQuota.code
IDLE = IdleAccountClosing.code


def from_stored(kind: str, facts: str, line: str = "") -> Notification:
    return NOTIFICATION_TYPES[kind](**json.loads(facts)) if facts else TextNotification(text=line)
