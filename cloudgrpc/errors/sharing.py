"""Errors for files and folders that are shared with other people."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import Limit, Missing, NotAllowed, NotNow
from cloudgrpc.errors.calls import Overloaded


class ShareUnknown(Missing):
    code = "share_unknown"
    words = "{what} doesn't exist."
    hint = "List shares with: cloudgrpc shell shares (shared by you) or cloudgrpc shell shared (shared with you)"
    customer_words = "This share no longer exists."
    console_words = ("This share no longer exists.",)
    what: str


class ReadOnlyShare(NotAllowed):
    code = "read_only_share"
    words = "You can view {name}, but you can't edit it."
    hint = "Ask the owner to share it with --write, or make a copy to edit: cloudgrpc shell cp PATH /"
    customer_words = "You can view {name}, but you can't edit it. Ask the owner for permission to edit."
    name: str


class OwnerOnly(NotAllowed):
    code = "owner_only"
    words = "Only the owner of {name} can do this."
    hint = "Ask the owner to do it for you."
    name: str


class OwnerBlocked(NotAllowed):
    code = "owner_blocked"
    words = "You've blocked {email}, who owns this folder."
    hint = "To join it, first run: cloudgrpc shell shared unblock EMAIL"
    customer_words = "You've blocked {email}, who owns this folder. Unblock them if you want to join."
    email: str


class ShareEnded(NotAllowed):
    code = "share_ended"
    words = (
        "{name} is no longer shared with you. Copy any files you want to keep from your device's synced copy to "
        "another folder."
    )
    hint = "Then remove it from Shared in the web app."
    customer_words = (
        "“{name}” is no longer shared with you. If it was synced to your device, copy any files you want to keep to "
        "another folder."
    )
    name: str


class OtherDrive(NotAllowed):
    code = "other_drive"
    words = "{name} can't be moved from one person's drive to another. Copy it instead."
    hint = "Copy it with: cloudgrpc shell cp"
    name: str


class NotAnEditor(NotNow):
    code = "not_an_editor"
    words = (
        "{email} isn't [{is_by_admin:unless}an editor][{is_by_admin:if}a member] of {name}. You can only offer a "
        "folder to someone who has accepted it[{is_by_admin:unless} and can edit it]."
    )
    hint = "Choose one of the folder's [{is_by_admin:unless}editors][{is_by_admin:if}members]."
    customer_words = (
        "{email} isn't an editor of “{name}”. You can only offer ownership to someone who has accepted the shared "
        "folder and can edit it."
    )
    is_by_admin: bool | None = None
    email: str
    name: str


class AccountNotDisabled(NotNow):
    code = "account_not_disabled"
    words = "The account {email} isn't disabled, so only its owner can offer its folders."
    hint = "If they have left, disable it first: {cloudgrpc:admin user disable $email}"
    shown_in = Shown.CONSOLE
    email: str


class FolderOfferUnknown(Missing):
    code = "folder_offer_unknown"
    words = "This offer is no longer available. It may have expired or been withdrawn."
    hint = "The folder's owner can offer it again."
    customer_words = (
        "This offer is no longer available. It may have expired or been withdrawn. The folder's owner can offer it "
        "again."
    )


class FolderTransferRunning(Overloaded):
    """A change to a folder whose ownership is being transferred. Clients retry it, as they do on a busy server."""

    code = "folder_transfer_running"
    words = "This folder is being transferred to a new owner. Try again in {seconds} s."
    hint = "If it has moved, look for it under the new owner's name in your shares."
    customer_words = "This folder is being transferred to a new owner. Try again in {seconds:duration}."


class FolderTooLargeToTransfer(Limit):
    code = "folder_too_large_to_transfer"
    words = "{name} is too large to transfer. You can transfer up to {most} files and folders at a time."
    hint = "Transfer its subfolders separately."
    customer_words = (
        "{name} is too large to transfer. You can transfer up to {most} files and folders at a time. Transfer its "
        "subfolders separately."
    )
    name: str
    most: int


class TooManyGrantsToTransfer(Limit):
    code = "too_many_grants_to_transfer"
    words = "{name} has too many shares and links to transfer. The limit is {most}."
    hint = "Remove those that are no longer needed, or transfer its subfolders separately."
    customer_words = (
        "{name} has too many shares and links to transfer. The limit is {most}. Remove some, or transfer its "
        "subfolders separately."
    )
    name: str
    most: int
