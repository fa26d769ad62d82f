"""Errors for files, folders, versions, previews and the trash."""

from cloudgrpc.catalogue import Shown
from cloudgrpc.errors.base import (
    BadInput,
    Cause,
    CloudError,
    Conflict,
    Exists,
    Exit,
    Limit,
    Missing,
    NotNow,
    Place,
    Status,
    Unavailable,
)


class TooDeep(BadInput):
    code = "too_deep"
    words = "{name} would be nested {depth} folders deep. The limit is {most}."
    hint = "Choose a folder closer to the top level."
    name: str
    depth: int
    most: int


class PathTooLong(BadInput):
    code = "path_too_long"
    words = "The path to {name} would be {length} bytes long. The limit is {most}."
    hint = "Use shorter names, or choose a folder closer to the top level."
    name: str
    length: int
    most: int


class NotInTrash(Missing):
    code = "not_in_trash"
    words = "{name} isn't in the trash."
    hint = "To see what's in the trash, run: cloudgrpc shell trash"
    name: str


class FolderUnknown(Missing):
    code = "folder_unknown"
    words = "{path} is {reason}."
    page_words = ("The folder {path} doesn't exist.",)
    hint = "To create the folder, run: cloudgrpc shell mkdir -p {folder}"
    path: Place
    reason: Cause
    folder: Place


class ParentMissing(Missing):
    code = "parent_missing"
    words = "The parent folder of {path} doesn't exist."
    hint = "Create the folder first."
    shown_in = Shown.IN_ENGLISH
    path: Place


class VersionUnknown(Missing):
    code = "version_unknown"
    words = "Version {version} of {name} doesn't exist."
    hint = "To list the file's versions, run: cloudgrpc shell versions PATH"
    version: int
    name: str


class NameTaken(Exists):
    code = "name_taken"
    words = "{name} already exists."
    hint = "Choose a different name."
    name: str


class CopyTooLarge(Limit):
    code = "copy_too_large"
    words = "{name} is too large to copy. You can copy up to {most} files and folders at a time."
    hint = "Copy its contents in smaller batches."
    name: str
    most: int


class CopyInterrupted(Conflict):
    code = "copy_interrupted"
    words = "{name} changed while it was being copied. Nothing was copied or moved."
    hint = "Try again."
    name: str


class FolderCycle(NotNow):
    code = "folder_cycle"
    words = "You can't move or copy {name} into itself."
    hint = "Choose a destination outside this folder."
    name: str


class FolderNotEmpty(NotNow):
    code = "folder_not_empty"
    words = "The folder {name} isn't empty."
    hint = "To delete it and everything in it, run: cloudgrpc shell rm -r PATH"
    name: str


class PlaceGone(NotNow):
    code = "place_gone"
    words = "The folder that contained {name} no longer exists."
    hint = "Use --to FOLDER to restore it somewhere else, or --anyway to restore it to the root folder."
    name: str


class PlacePublished(PlaceGone):
    code = "place_published"
    words = (
        "The folder that contained {name} is now shared, directly or by link, with people who have never seen this "
        "item."
    )
    hint = "Use --to FOLDER if you still want to restore it there, or --anyway to restore it to the root folder."


class VersionNewest(NotNow):
    code = "version_newest"
    words = "Version {version} of {name} is the current version. Only previous versions can be deleted individually."
    hint = "Delete the file, or restore another version first."
    version: int
    name: str


class VersionMoved(Conflict):
    code = "version_moved"
    words = "{name} has changed: its current version is {version}, not {expected}. Your change wasn't applied."
    hint = "Review the newer version first: cloudgrpc shell versions PATH"
    name: str
    version: int
    expected: int


class PreconditionFailed(Conflict):
    code = "precondition_failed"
    words = "Something has changed[ in {name}] since you last looked, so your request wasn't carried out."
    hint = "Check the current state, then try again."
    name: str


class LastCopy(Conflict):
    code = "last_copy"
    words = "{name} was kept because its duplicate has been deleted, has changed or can't be read."
    hint = "Refresh the list of duplicates."
    name: str


class RewindSuperseded(Conflict):
    code = "rewind_superseded"
    words = "Rewind stopped because another rewind was started or the server was restored."
    hint = "Check your files before using Rewind again."


class TooManyHiddenDays(Limit):
    code = "too_many_hidden_days"
    words = "You can hide up to {most} days from “On this day”."
    hint = "Unhide some days, or turn off “On this day”."
    most: int


class FolderBusy(Conflict):
    code = "folder_busy"
    words = "{name} kept changing while its contents were being listed."
    hint = "Try again when the other program has finished."
    name: str


class PreviewPending(Unavailable):
    code = "preview_pending"
    words = "The preview of {name} isn't ready yet."
    hint = "Try again in a moment."
    name: str


class DecoderUnavailable(Unavailable):
    code = "decoder_unavailable"
    words = "Previews can't be generated right now: {reason}."
    page_words = ("Previews can't be generated right now.",)
    hint = "Try again later. If you're an admin, run: {cloudgrpc:doctor}"
    reason: Cause


class SeveralInTrash(CloudError):
    code = "several_in_trash"
    words = "There are {count} items named {name} in the trash (newest first): {which}."
    status = Status.INVALID_ARGUMENT
    exit_code = Exit.USAGE
    hint = "Specify the item by its ID."
    shown_in = Shown.IN_ENGLISH
    count: int
    name: str
    which: str
