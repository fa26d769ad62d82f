"""Errors for when a drive or the storage pool (all nodes together) reaches a limit."""

from typing import ClassVar

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.errors.base import Conflict, Limit, TooManyItems

# Suffix for the hints of limits that a larger quota would raise.
_OR_BUY = "[{has_no_shop:unless}, or buy more storage with: cloudgrpc pay buy][{has_no_shop:if}.]"


class QuotaExceeded(Limit):
    code = "quota_exceeded"
    words = "{name} needs {needed}, but only {left} of {quota} is available."
    hint = (
        "Free up space with trash empty, versions rm / --older, uploads drop or rm --permanent (run cloudgrpc shell "
        "storage to see what's using it)" + _OR_BUY
    )
    customer_words = (
        "{name} needs {needed}, but only {left} of {quota} is available.[{owner:unless} Free up space or get more "
        "storage.]"
    )
    is_of_quota = True
    name: str
    needed: Entry | str
    left: Entry
    quota: Entry
    formats: ClassVar = {"date": str}
    more = (
        *Limit.more,
        "[ Your paid storage expired on {ended:date}.][{ended:if}{has_no_shop:unless} Renew it to add files again.]",
        (
            "[{is_held:if} Replacing or deleting files won't free up space right now. The trash and previous versions "
            "are temporarily protected because a device changed many files or your drive was rewound.]"
        ),
        "[{is_protected:if} The current version is kept when you replace a file, so you need room for both.]",
        (
            "[ The trash is using {trash} and previous versions are using {versions}.][ Unfinished uploads are using "
            "{uploads}.]"
        ),
        (
            "[{suggests_backup_key:if} Files that this access key deletes or replaces still use storage. To free up "
            "space, empty the trash or delete previous versions. For backup apps, use a backup key, which doesn't move "
            "files to the trash or keep previous versions.]"
        ),
        "[ Another {enough} of storage would be enough for all your files, including upcoming photo uploads.]",
    )
    # These facts are only sent to the drive's owner.
    ended: str | None = None
    is_held: bool | None = None
    is_protected: bool | None = None
    trash: Entry | None = None
    versions: Entry | None = None
    uploads: Entry | None = None
    enough: Entry | None = None
    # Set for a regular access key if the file would fit without the trash and previous versions.
    suggests_backup_key: bool | None = None
    # Set if the storage is needed to restore what a backup key deleted or replaced.
    is_for_kept_item: bool | None = None

    @property
    def fitting_hint(self) -> str:
        if self.is_for_kept_item:
            return "Don't empty the trash to make room, because that also erases all kept items."
        return super().fitting_hint


class TooManyEntries(TooManyItems):
    code = "too_many_entries"
    words = "This drive is limited to {most} files and folders, including those in the trash."
    hint = "Empty the trash or combine small files into an archive" + _OR_BUY
    customer_words = (
        "This drive is limited to {most} files and folders, including those in the trash.[{owner:unless} Empty the "
        "trash, or delete files that you no longer need.]"
    )


class TooManyVersions(TooManyItems):
    code = "too_many_versions"
    words = "This drive is limited to {most} previous versions."
    hint = "Delete previous versions with versions rm / --older" + _OR_BUY
    customer_words = "This drive is limited to {most} previous versions.[{owner:unless} Delete some to make room.]"


class TooManyUploads(TooManyItems):
    code = "too_many_uploads"
    words = "This drive is limited to {most} unfinished uploads."
    hint = "Finish or discard some uploads. List them with: cloudgrpc shell uploads"
    customer_words = "There are too many unfinished uploads. Finish or discard some, then try again."


class TooManyParts(TooManyItems):
    code = "too_many_parts"
    words = "This drive is limited to {most} parts across all unfinished uploads."
    hint = "Use larger parts, or discard unfinished uploads. List them with: cloudgrpc shell uploads"
    customer_words = "There are too many unfinished uploads. Finish or discard some, then try again."


class TooManyShares(TooManyItems):
    code = "too_many_shares"
    words = "This drive is limited to {most} shares at a time, and to twice that number per year."
    hint = "Share a folder instead of individual files" + _OR_BUY
    customer_words = (
        "This drive is limited to {most} shares at a time, and to twice that number per year. Share folders instead"
        " of individual files."
    )


class PropertiesFull(TooManyItems):
    code = "properties_full"
    words = "This drive is limited to {most} of WebDAV properties, including those in the trash."
    hint = "Empty the trash" + _OR_BUY


class PoolPromised(Limit):
    code = "pool_promised"
    words = "The server can't allocate another {needed}: {promised} of {limit} is already allocated."
    hint = "An admin can make room by adding a storage node or lowering some quotas."
    customer_words = "The server doesn't have enough storage for a new account. Contact the admin."
    needed: Entry
    promised: Entry
    limit: Entry


class PoolFull(Limit):
    code = "pool_full"
    words = (
        "There isn't enough space on the storage nodes. Only {candidates} of the {quorum} required nodes can store "
        "more data."
    )
    hint = (
        "Ask the admin to free up space or add a storage node. Permanently deleted files can take up space for days if "
        "they're in a recent backup."
    )
    customer_words = (
        "The server's disks are full, so nothing new can be saved. Your existing files aren't affected. Ask the "
        "admin to free up space."
    )
    candidates: int
    quorum: int


class TooMuchDeleted(Limit):
    code = "too_much_deleted"
    words = "The storage nodes are still freeing up space from data that was deleted or discarded from this drive."
    hint = "Try again in a few minutes."
    customer_words = "The server is still freeing up space from deleted files. Try again in a few minutes."


class QuotaMoved(Conflict):
    code = "quota_moved"
    words = "The quota for {user} has changed from {expected} to {now} in the meantime. Your change wasn't applied."
    hint = "Check the new quota, then run the command again."
    shown_in = Shown.CONSOLE
    user: str
    now: str
    expected: str
