"""Errors from setting up, starting and monitoring a server."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import Cause, CloudError, Exit, NotNow, Place, Status, Unavailable


class SetupFailed(NotNow):
    code = "setup_failed"
    words = "Setup can't continue: {reason}."
    hint = "Fix the problem, then run the command again. Your progress so far has been saved."
    shown_in = Shown.TERMINAL
    reason: Cause


class ServeFailed(NotNow):
    code = "serve_failed"
    words = "Can't continue: {reason}."
    hint = "Fix the problem, then run the command again."
    shown_in = Shown.TERMINAL
    reason: Cause


class UpgradeUndone(NotNow):
    code = "upgrade_undone"
    words = "The upgrade failed, so this machine was rolled back to {release}. No data was lost."
    hint = "See the output above for details."
    shown_in = Shown.TERMINAL
    release: str


class ClockDiffers(NotNow):
    code = "clock_differs"
    words = "Couldn't confirm the time as {other} because the cluster's clock shows {cluster}."
    hint = (
        "Fix whichever clock is wrong. If the cluster's clock is correct, run: "
        "{cloudgrpc:admin clock --confirm --force}"
    )
    shown_in = Shown.CONSOLE
    cluster: str
    other: str


class FolderForeign(NotNow):
    code = "folder_foreign"
    words = "{folder} belongs to {owner}."
    hint = "Use a different --data-dir, or use the ID of the node that owns this folder."
    shown_in = Shown.IN_ENGLISH
    folder: Place
    owner: str


class FolderInUse(NotNow):
    code = "folder_in_use"
    words = "{folder} is in use by another process."
    hint = "Stop that process first, or use a different folder."
    shown_in = Shown.TERMINAL
    folder: Place


class AlertNotSent(Unavailable):
    code = "alert_not_sent"
    words = "The request to {setting} failed: {reason}."
    hint = "Check the URL in that setting."
    shown_in = Shown.TERMINAL
    setting: str
    reason: Cause


class SettingsWrong(CloudError):
    code = "settings_wrong"
    words = "{faults}"
    status = Status.FAILED_PRECONDITION
    exit_code = Exit.USAGE
    hint = "For a description of each setting, run: {cloudgrpc:config}"
    shown_in = Shown.TERMINAL
    # One error per line.
    faults: str


class ChildFailed(CloudError):
    code = "child_failed"
    words = "{obituary}"
    status = Status.UNAVAILABLE
    exit_code = Exit.FAILED
    hint = "The cluster didn't start. Fix the problem reported in the log."
    shown_in = Shown.IN_ENGLISH
    obituary: str


class SelfTestFailed(CloudError):
    code = "self_test_failed"
    words = "The self-test failed: {reason}."
    status = Status.INTERNAL
    exit_code = Exit.FAILED
    hint = "Check the logs in the data folder shown above."
    shown_in = Shown.IN_ENGLISH
    reason: Cause
