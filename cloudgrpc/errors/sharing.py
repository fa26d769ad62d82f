"""Errors for files and folders that are shared with other people."""

from cloudgrpc.errors.base import Missing, NotAllowed


class ShareUnknown(Missing):
    code = "share_unknown"
    words = "{what} doesn't exist."
    hint = "List shares with: cloudgrpc shell shares (shared by you) or cloudgrpc shell shared (shared with you)"
    page_words = ("This share no longer exists.",)
    what: str


class ReadOnlyShare(NotAllowed):
    code = "read_only_share"
    words = "You can view {name}, but you can't edit it."
    hint = "Ask the owner to share it with --write, or make a copy to edit: cloudgrpc shell cp PATH /"
    name: str


class OwnerOnly(NotAllowed):
    code = "owner_only"
    words = "Only the owner of {name} can do this."
    hint = "Ask the owner to do it for you."
    name: str


class ShareEnded(NotAllowed):
    code = "share_ended"
    words = (
        "{name} is no longer shared with you. Copy any files you want to keep from your device's synced copy to "
        "another folder."
    )
    hint = "Then remove it from Shared in the web app."
    name: str


class OtherDrive(NotAllowed):
    code = "other_drive"
    words = "{name} can't be moved from one person's drive to another. Copy it instead."
    hint = "Copy it with: cloudgrpc shell cp"
    name: str
