"""List the notices to customers. Each goes by mail, into the page, to the sync apps, and perhaps by SMS."""

import json
from typing import ClassVar

from cloudgrpc.catalogue import Entry, Shown
from cloudgrpc.core import units
from cloudgrpc.core.accounts import mail_topics, own_texts
from cloudgrpc.core.accounts.locales import NO_BREAK_SPACE, Locale
from cloudgrpc.core.accounts.mail_order import Rank
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY


class Notice(Entry):
    """`words` is its line. A mail lists the lines of all waiting notices with one code."""

    formats: ClassVar = units.FORMATS | {"number": Locale().number, "currency": Locale().currency}
    shown_in = Shown.PAGE
    may_omit_facts = False
    # A shorter line for the list under the bell. Without it, the list shows the mail's line.
    summary: ClassVar[str] = ""
    # These two have no facts, so nothing that people typed goes into a header.
    subject: ClassVar[str]
    closing: ClassVar[str]
    page: ClassVar[str] = "/"
    # These replace `closing` and `page` on a drive that sells nothing. The operator's contact follows the closing.
    closing_without_shop: ClassVar[str] = ""
    page_without_shop: ClassVar[str] = ""
    # With None, the notice has the rank of its reader's warnings.
    rank: ClassVar[Rank | None] = None
    # Such a notice also goes by SMS.
    is_costly: ClassVar[bool] = False
    # If the account gets a new address while the notice waits, the notice goes there.
    follows_account: ClassVar[bool] = True
    give_up_days: ClassVar[int] = 3
    # The reader can stop the mails of a notice that has a topic. The notice is still listed under the bell.
    topic: ClassVar[mail_topics.MailTopic | None] = None

    @classmethod
    def closing_for(cls, site: SiteSettings, locale: Locale) -> str:
        """Return what the reader can do on this drive."""
        if site.sells or not cls.closing_without_shop:
            return locale.tr(cls.closing)
        closing = locale.tr(cls.closing_without_shop)
        if not site.operator_contact:
            return closing
        contact = locale.tr("Contact: {contact}", contact=site.operator_contact)
        return f"{closing} {contact}"

    @classmethod
    def templates(cls) -> list[str]:
        return [cls.subject, *super().templates(), cls.summary, cls.closing, cls.closing_without_shop]

    @classmethod
    def note_for_translators(cls) -> str:
        return f"In the mail “{cls.subject}”."

    @classmethod
    def page_for(cls, site: SiteSettings) -> str:
        return cls.page if site.sells else cls.page_without_shop or cls.page

    def line(self, locale: Locale) -> str:
        return _one_line(locale.words(self))

    def listed_line(self, locale: Locale) -> str:
        """Return the line for the list under the bell, in the page and in the apps."""
        return _one_line(locale.fill(self, self.summary)) if self.summary else self.line(locale)


def _one_line(text: str) -> str:
    """Turn the line breaks and invisible characters that facts may contain into spaces."""
    return "".join(letter if letter.isprintable() or letter == NO_BREAK_SPACE else " " for letter in text)


class Worded(Notice):
    """The line of a notice that an earlier release has queued without its facts."""

    words = "{text}"
    text: str


class Shared(Notice):
    """`name`: "" if the owner may not put words into a mail."""

    code = "shared"
    topic = mail_topics.SHARES
    words = "{owner}[: {name}]"
    page = "/shared"
    rank = Rank.NEWS
    subject = "Shared with you"
    closing = "This comes from another user, not from the operator. It opens with your e-mail address."
    owner: str
    name: str


class ShareEnded(Notice):
    code = "share_ended"
    topic = mail_topics.SHARES
    words = "{owner}: {name}, until {until_at:day}"
    page = "/shared"
    rank = Rank.NEWS
    subject = "A share has ended"
    closing = "Your computers keep their copy until that day, and no longer sync it. Copy out what you want to keep."
    owner: str
    name: str
    until_at: int


class Received(Notice):
    code = "received"
    words = "{path} ({bytes:size})"
    page = "/shared?by=me"
    rank = Rank.NEWS
    subject = "Files have arrived"
    closing = "They came through your public links. You can turn these mails off for each link."
    path: str
    bytes: int


class LinksPaused(Notice):
    code = "links_paused"
    words = "{bytes:size} sent today; paused until {until_at:minute}"
    page = "/shared?by=me"
    subject = "Your links have used their daily allowance"
    closing = "Visitors are asked to come back. More storage raises the allowance at once."
    bytes: int
    until_at: int


class TakenDown(Notice):
    code = "taken_down"
    words = "{name}: {reason}"
    page = "/shared?by=me"
    subject = "An operator has taken down one of your links"
    closing = "You keep all files, but no link can give the blocked ones. If this is a mistake, contact the operator."
    name: str
    reason: str


class LinksSuspended(Notice):
    code = "links_suspended"
    words = "{reason}"
    page = "/shared?by=me"
    closing = TakenDown.closing
    subject = "An operator has suspended your links"
    reason: str


class LinksBack(Notice):
    code = "links_back"
    words = "{name}[{name:unless}All links]"
    page = "/shared?by=me"
    subject = "An operator has lifted a block on your links"
    closing = "The addresses stay the same."
    name: str


class LinkNeedsCheck(Notice):
    code = "link_needs_check"
    words = "{name}"
    page = "/shared?by=me"
    subject = "One of your links was suspended after a restore"
    closing = (
        "The drive was restored from a backup, so files that were deleted or moved may be in this link again."
        " Check its files, and then turn it on again."
    )
    name: str


class SharedAgain(Notice):
    """`path` is a file that is back in a share, or a shared folder to which a whole subfolder has returned."""

    code = "shared_again"
    words = "{path}"
    page = "/shared?by=me"
    subject = "Removed files are back in your shares"
    closing = (
        "The drive was restored from a backup, so files that were deleted or moved since are back here. The people"
        " with whom you share can see them. Remove again what they should not have."
    )
    path: str


class ManyDeleted(Notice):
    code = "mass_deletion"
    words = "{device}: {count} files and folders ({bytes:size})"
    words_for_one = "{device}: {count} file or folder ({bytes:size})"
    counted_by = "count"
    follows_account = False
    subject = "A device deleted many files"
    closing = "They are in your trash. If you did not want this, open the page and press “Bring them back”."
    device: str
    count: int
    bytes: int


class NearlyFull(Notice):
    code = "nearly_full"
    page = "/storage"
    is_costly = True
    words = (
        "{used_bytes:size} of {quota_bytes:size} used.[ To add: {needed_bytes:size}.]"
        "[ Trash and older versions: {past_bytes:size}.][ {device} could not save {name}]"
    )
    subject = "Your storage is nearly full"
    closing = "Add storage, so that your files and your next photos are saved."
    closing_without_shop = (
        "Delete files that you no longer need and empty the trash, or ask the operator for more storage."
    )
    used_bytes: int
    quota_bytes: int
    needed_bytes: int = 0
    past_bytes: int = 0
    device: str = ""
    name: str = ""


class NearlyFullOfPast(NearlyFull):
    code = "nearly_full_of_past"
    closing = "You need not buy anything: open the page and press “Make room automatically”."
    closing_without_shop = "Open the page and press “Make room automatically”, or ask the operator for more storage."


class DeviceRefused(NearlyFull):
    code = "device_refused"
    subject = "Storage full: a device cannot save"


class DeviceRefusedForPast(NearlyFullOfPast):
    code = "device_refused_for_past"
    subject = DeviceRefused.subject


class FileRefused(Notice):
    code = "file_refused"
    words = "{device}: {name}"
    page = "/account"
    subject = "A file was not saved"
    closing = "Its name or its folder was not accepted. Rename or move it on the device."
    device: str
    name: str


class DeviceAdded(Notice):
    code = "device_added"
    words = "{device}, {added_at:minute}"
    page = "/account"
    follows_account = False
    subject = "A new device can use your files"
    closing = "If it is not yours, sign it out under Account, and end its links with it. Then check your other links."
    device: str
    added_at: int


class SignInLinkMade(Notice):
    code = "sign_in_link_made"
    words = "{at:minute}"
    page = "/account"
    follows_account = False
    subject = "An operator has made a sign-in link for your account"
    closing = "If you did not ask for it, sign out all other devices under Account. That also ends the link."
    at: int


class SignInLinkUsed(Notice):
    code = "sign_in_link_used"
    words = "{at:minute}"
    page = "/account"
    follows_account = False
    subject = "An operator's sign-in link for your account was used"
    closing = "If that was not you, sign out all other devices under Account, and ask the operator."
    at: int


class DevicePaired(Notice):
    code = "device_paired"
    words = "{at:minute}"
    page = "/account"
    follows_account = False
    subject = "A new device signed in with a pairing code"
    closing = "If this wasn't you, go to Account and sign out all other devices."
    at: int


class FilesExported(Notice):
    code = "files_exported"
    words = "Since {at:day}"
    subject = "The operator keeps a copy of your files"
    closing = (
        "The copy is outside the drive and is not encrypted. It may be updated regularly, and files that you "
        "delete can remain in it. Ask the operator how it is kept."
    )
    at: int


class PasskeyAdded(Notice):
    code = "passkey_added"
    words = "{added_at:minute}"
    page = "/account"
    follows_account = False
    subject = "A fingerprint or screen lock can now open your account"
    closing = "If you did not add it, remove it under Account, and sign out the devices that you do not know."
    added_at: int


class PhoneSilent(Notice):
    code = "phone_silent"
    words = "{device}: last photo on {last_at:day}"
    page = "/account"
    subject = "Your phone has stopped backing up"
    closing = "If you have taken photos since, open the Nextcloud app on the phone and check that Auto upload is on."
    device: str
    last_at: int


class BackupCheckDue(Notice):
    code = "backup_check_due"
    words = "{device}"
    page = "/backup"
    rank = Rank.NEWS
    subject = "Check that all your photos are backed up"
    closing = (
        "The Nextcloud app can skip photos that you take away from home. On that phone, open the page and choose "
        "“Back up this phone”. It sends only the missing photos."
    )
    device: str


class ManyOverwritten(Notice):
    code = "mass_overwriting"
    words = "{device}: {count} files"
    words_for_one = "{device}: {count} file"
    counted_by = "count"
    follows_account = False
    subject = "A device overwrote many files"
    closing = (
        "If you did not want this, disconnect the device, open the page and press “Rewind”. "
        "The earlier versions are protected for 7 days."
    )
    device: str
    count: int


class RewoundByDevice(Notice):
    code = "rewound_by_device"
    words = "{device}: {path} was rewound to {moment:minute}"
    follows_account = False
    subject = "A device rewound your files"
    closing = (
        "If you did not want this, disconnect the device, open the trash in the page, press “Rewind” and then "
        "“Undo the last rewind”. What it replaced is protected for 7 days."
    )
    device: str
    path: str
    moment: int


class Receipt(Notice):
    code = "receipt"
    page = "/storage"
    give_up_days = 30
    words = (
        "[No. {number}][{number:unless}Test] · {paid_at:minute} · {tier_name}, {bytes:size}"
        " · [from {from_at:minute} to {until_at:minute}][{until_at:unless}for ever]"
        " · {amount_xaf:number}\u00a0{currency:currency}[ · {seller}]"
    )
    # The whole receipt is one tap further, on the page of the storage.
    summary = (
        "[{number:unless}Test: ]{amount_xaf:number}\u00a0{currency:currency} for {bytes:size},"
        " [until {until_at:day}][{until_at:unless}for ever]"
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


class GiftReceipt(Notice):
    """The receipt of a gift. It lacks the code, because a waiting mail is stored in the database."""

    code = "gift_receipt"
    page = "/storage"
    give_up_days = 30
    words = (
        "[No. {number}][{number:unless}Test] · {paid_at:minute} · gift voucher: {tier_name}, {bytes:size}"
        " · [{days} days][{days:unless}for ever] · {amount:number}\u00a0{currency:currency}[ · {seller}]"
    )
    subject = "Your receipt: the gift is ready to send"
    closing = "Thank you. To send the gift, open it under Storage."
    number: int
    paid_at: int
    tier_name: str
    bytes: int
    days: int
    amount: int
    currency: str
    seller: str


class GiftRefunded(Notice):
    code = "gift_refunded"
    words = "{tier_name}, {bytes:size}"
    page = "/storage"
    subject = "A gift of storage was taken back"
    closing = "Its buyer got the money back. None of your files was deleted."
    tier_name: str
    bytes: int


class Ordered(Notice):
    """An order that its buyer pays by a transfer. She may read this long after she has paid."""

    code = "ordered"
    page = "/storage"
    give_up_days = 1
    words = (
        "{bytes:size}: {amount:number}\u00a0{currency:currency} to {place_name} {place_number} ({holder})."
        "[ {instruction}]"
    )
    subject = "Your order"
    closing = (
        "If you have not paid yet, open your order, check the number, and send exactly this amount. "
        "Then enter the transaction ID there. Do not pay twice."
    )
    bytes: int
    amount: int
    currency: str
    place_name: str
    place_number: str
    holder: str
    instruction: str


class ClaimRefused(Notice):
    """At most one of `is_missing`, `is_used` and `returned_amount` is set. `reason` is in the operator's words."""

    code = "claim_refused"
    page = "/storage"
    give_up_days = 30
    words = (
        "Transaction[ {transaction_id}][{is_missing:if}: not in the operator's statement]"
        "[{is_used:if}: counted for another purchase]"
        "[: {returned_amount:number}\u00a0{currency:currency} arrived, and will be sent back][ ({reason})]"
    )
    subject = "Your payment was not confirmed"
    closing = (
        "No storage was added. If you mistyped the ID, open the payment and correct it. If not, contact the operator."
    )
    transaction_id: str
    is_missing: bool
    is_used: bool
    returned_amount: int
    currency: str
    reason: str


class PlanEnding(Notice):
    code = "plan_ending"
    words = "{bytes:size} until {until_at:minute}"
    page = "/buy?renew=1"
    is_costly = True
    give_up_days = 7
    subject = "Your storage ends soon"
    closing = "Renew it now, and the time is added to the end."
    closing_without_shop = (
        "Your files stay. If they no longer fit, you cannot add any until the operator gives you more storage."
    )
    page_without_shop = "/storage"
    bytes: int
    until_at: int


class PlanEnded(PlanEnding):
    code = "plan_ended"
    words = "{bytes:size} ended on {until_at:minute}"
    subject = "Your storage has run out"
    closing = "Your files are still there. If they no longer fit, you can read and delete them, but not add any."


class OverQuota(Notice):
    code = "over_quota"
    page = "/storage"
    is_costly = True
    words = "{bytes:size} will be deleted from {due_at:day}.[ To add: {needed_bytes:size}.]"
    subject = "Files will be deleted"
    closing = (
        "You keep this much more than your storage holds. From that day, the excess is deleted for good: the "
        "trash first, then your newest files. Buy storage, or download and delete files."
    )
    # Such a drive deletes nothing, so this warning dates from the time when it sold.
    closing_without_shop = "This warning no longer applies, and your files stay. Ask the operator for more storage."
    bytes: int
    due_at: int
    needed_bytes: int = 0


class Idle(Notice):
    code = "idle"
    words = "On {due_at:day}"
    subject = "Your empty account will be closed"
    closing = "Sign in before that day to keep it."
    due_at: int


class Invited(Notice):
    code = "invited"
    words = "{title}"
    follows_account = False
    subject = "Your invitation"
    closing = "You are invited to keep your files on this drive. Create your account with this e-mail address."
    title: str


class Created(Notice):
    code = "created"
    words = "{email}"
    follows_account = False
    rank = Rank.NEWS
    subject = "Your account is ready"
    closing = "Sign in with this e-mail address."
    email: str


class Moved(Notice):
    code = "moved"
    words = "{before} -> {email}"
    follows_account = False
    subject = "Your account has a new address"
    closing = "Sign in with the new address. If you did not ask for this, tell the operator at once."
    before: str
    email: str


class Removed(Notice):
    code = "removed"
    words = "{email}"
    follows_account = False
    subject = "Your account was removed"
    closing = "An operator deleted the account and its files."
    email: str


class Alerted(Notice):
    """The summary of an alert, for the operator of a drive without mail. `text` is its English."""

    code = "alerted"
    words = "{text}"
    page = "/notices"
    subject = "An alert about the drive that you run"
    closing = "Your console, at /admin, shows the present state and what to do."
    text: str
    # This is `alerts.Changes` as JSON, from which the list words the summary. Releases up to 0.5.0 stored none.
    changes: str = ""


class Announced(Notice):
    code = "announced"
    topic: ClassVar[mail_topics.MailTopic | None] = mail_topics.ANNOUNCEMENTS
    words = "{text_en}"
    page = "/notices"
    # This notice waits long, because the mail budget may need weeks to reach all customers.
    rank = Rank.NEWS
    give_up_days = 60
    subject = "A message from the operator"
    closing = "This comes from the operator of your drive."
    text_en: str
    text_fr: str
    # These are the texts in further languages, by their codes.
    translations: dict[str, str] | None = None

    def line(self, locale: Locale) -> str:
        texts = own_texts.by_language(self.text_en, self.text_fr, self.translations or {})
        return _one_line(locale.own_text(texts))


class AnnouncedEssential(Announced):
    """An announcement that nobody may miss, such as new terms or a closure. Without a topic, it cannot be stopped."""

    code = "announced_essential"
    topic = None
    subject = "An important message about your account"


NOTICES = Notice.entries()

# These are the codes of both kinds of announcement.
ANNOUNCEMENT_CODES = tuple(Announced.entries())

# These codes also name the kinds of countdowns.
OVER_QUOTA = OverQuota.code
IDLE = Idle.code


def stored(kind: str, facts: str, line: str = "") -> Notice:
    return NOTICES[kind](**json.loads(facts)) if facts else Worded(text=line)
