"""Define the errors of files and folders, of their versions and previews, and of the trash."""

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
    words = "{name} would be {depth} folders deep; the limit is {most}."
    hint = "Choose a folder closer to the root folder."
    name: str
    depth: int
    most: int


class PathTooLong(BadInput):
    code = "path_too_long"
    words = "The path of {name} would be {length} bytes long; the limit is {most}."
    hint = "Use shorter names, or a folder closer to the root folder."
    name: str
    length: int
    most: int


class NotInTrash(Missing):
    code = "not_in_trash"
    words = "{name} is not in the trash."
    hint = "List the trash with: cloudgrpc shell trash"
    name: str


class FolderUnknown(Missing):
    code = "folder_unknown"
    words = "{path} is {reason}."
    page_words = ("The folder {path} does not exist.",)
    hint = "Create the folder with: cloudgrpc shell mkdir -p {folder}"
    path: Place
    reason: Cause
    folder: Place


class ParentMissing(Missing):
    code = "parent_missing"
    words = "The folder for {path} does not exist."
    hint = "Create the folder first."
    shown_in = Shown.IN_ENGLISH
    path: Place


class VersionUnknown(Missing):
    code = "version_unknown"
    words = "Version {version} of {name} does not exist."
    hint = "List its versions with: cloudgrpc shell versions PATH"
    version: int
    name: str


class NameTaken(Exists):
    code = "name_taken"
    words = "{name} already exists."
    hint = "Choose another name."
    name: str


class CopyTooLarge(Limit):
    code = "copy_too_large"
    words = "{name} contains more than {most} files and folders, the limit for one copy."
    hint = "Copy it in parts."
    name: str
    most: int


class CopyInterrupted(Conflict):
    code = "copy_interrupted"
    words = "{name} changed while it was being copied. Nothing was copied or moved."
    hint = "Try again."
    name: str


class FolderCycle(NotNow):
    code = "folder_cycle"
    words = "{name} cannot be moved or copied into itself."
    hint = "Choose a folder outside it."
    name: str


class FolderNotEmpty(NotNow):
    code = "folder_not_empty"
    words = "Folder {name} is not empty."
    hint = "Delete it and everything in it with: cloudgrpc shell rm -r PATH"
    name: str


class PlaceGone(NotNow):
    code = "place_gone"
    words = "The folder that {name} was in no longer exists."
    hint = "Restore it elsewhere with --to FOLDER, or to the root folder with --anyway."
    name: str


class PlacePublished(PlaceGone):
    code = "place_published"
    words = "The folder that {name} was in has got a link or share since, whose people have never seen it."
    hint = "Restore it there all the same with --to FOLDER, or to the root folder with --anyway."


class VersionNewest(NotNow):
    code = "version_newest"
    words = "Version {version} of {name} is the newest. Only older versions can be deleted separately."
    hint = "Delete the file, or restore another version first."
    version: int
    name: str


class VersionMoved(Conflict):
    code = "version_moved"
    words = "{name} is now at version {version}, not {expected}. Nothing was changed."
    hint = "Look at the newer content first: cloudgrpc shell versions PATH"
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
    words = "{name} was kept, because its other copy was deleted or changed, or cannot be read."
    hint = "List the duplicates again."
    name: str


class RewindSuperseded(Conflict):
    code = "rewind_superseded"
    words = "This rewind has stopped, because another one has begun or the server was restored."
    hint = "Look at your files before you rewind them again."


class TooManyHiddenDays(Limit):
    code = "too_many_hidden_days"
    words = "At most {most} days can be hidden."
    hint = "Show some days again, or switch On this day off."
    most: int


class FolderBusy(Conflict):
    code = "folder_busy"
    words = "{name} kept changing while it was listed."
    hint = "Try again when the other program has finished."
    name: str


class PreviewPending(Unavailable):
    code = "preview_pending"
    words = "The preview of {name} is not ready yet."
    hint = "Try again in a moment."
    name: str


class DecoderUnavailable(Unavailable):
    code = "decoder_unavailable"
    words = "Previews cannot be made now: {reason}."
    page_words = ("Previews cannot be made now.",)
    hint = "Try again later. Operators: cloudgrpc doctor"
    reason: Cause


class SeveralInTrash(CloudError):
    code = "several_in_trash"
    words = "{count} items in the trash are called {name}, the newest first: {which}."
    status = Status.INVALID_ARGUMENT
    exit_code = Exit.USAGE
    hint = "Use the ID of the one you mean."
    shown_in = Shown.IN_ENGLISH
    count: int
    name: str
    which: str
