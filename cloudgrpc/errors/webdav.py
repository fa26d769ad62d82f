"""WebDAV-specific errors: locks, properties and preconditions."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import Cause, Conflict, Limit, Missing, NotAllowed, Place


class LockUnknown(Missing):
    code = "lock_unknown"
    words = "{path} doesn't have a lock with this token."
    hint = "The lock has probably expired. Lock the file again if you still need it."
    shown_in = Shown.IN_ENGLISH
    path: Place


class PropertiesTooLarge(Limit):
    code = "properties_too_large"
    words = "WebDAV properties are limited to {most} per file or folder."
    hint = "Remove some properties."
    shown_in = Shown.IN_ENGLISH
    most: str


class TooManyLocks(Limit):
    code = "too_many_locks"
    words = "The limit of {most} WebDAV locks has been reached."
    hint = "Close some files, or wait for their locks to expire."
    shown_in = Shown.IN_ENGLISH
    most: int


class DavRefused(NotAllowed):
    code = "dav_refused"
    words = "Can't change {path}: {reason}."
    hint = "Choose a different path."
    shown_in = Shown.IN_ENGLISH
    path: Place
    reason: Cause


class DepthInfinite(NotAllowed):
    code = "depth_infinite"
    words = "Folders can't be listed recursively."
    hint = "Send PROPFIND with Depth: 1 for each folder."
    shown_in = Shown.IN_ENGLISH


class PathLocked(Conflict):
    code = "path_locked"
    words = "{path} is locked by another WebDAV client."
    hint = "Close the file in that client, or wait. Abandoned locks expire within an hour."
    shown_in = Shown.IN_ENGLISH
    path: Place


class DeleteAfterFailedUpload(Conflict):
    code = "delete_after_failed_upload"
    words = "{path} wasn't deleted, because an upload to it has just failed."
    hint = "If you really want to delete it, try again in a minute."
    shown_in = Shown.IN_ENGLISH
    path: Place


class ConditionFailed(Conflict):
    code = "condition_failed"
    words = "{path} doesn't meet the request's preconditions. Nothing was changed."
    hint = "Check its current state and try again."
    shown_in = Shown.IN_ENGLISH
    path: Place
