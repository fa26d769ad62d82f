"""Recognise Nextcloud's mobile apps by their User-Agent, and work around how they handle failures.

The Android app's auto upload retries after a 503, 404, 401 or dropped connection. After any other failure, it marks the
photo as done without having uploaded it. The gateway therefore replaces those statuses with one that makes the app
retry.
"""

from __future__ import annotations

import re
from http import HTTPStatus as Status

ANDROID = "Android"

# Phone names, keyed by a substring of the User-Agent.
PHONE_NAMES = {"Nextcloud-android": ANDROID, "Nextcloud-iOS": "iPhone"}

# How many times longer than other clients a phone may stay idle. Mobile connections stall for minutes, and the apps
# can't resume a photo upload.
IDLE_TIMEOUT_FACTOR = 10

# The app's WebDAV paths. The `parts` group marks a multipart upload, and `below` is the rest of the path.
_DAV_PATH = re.compile(r"/+remote\.php/+(?:dav/+(?P<parts>uploads)|webdav|dav/+files/[^/]*)(?P<below>/.*|)", re.DOTALL)

_TRANSIENT_FAILURES = {Status.REQUEST_TIMEOUT, Status.LOCKED, Status.TOO_MANY_REQUESTS, *range(500, 600)}


def detect_phone(agent: str) -> str:
    """Return the phone name for this User-Agent, or "" for any other client."""
    for marker, name in PHONE_NAMES.items():
        if marker in agent:
            return name
    return ""


def get_idle_timeout_s(agent: str, default_s: float) -> float:
    """Return how long a client with this User-Agent may stay idle during an upload."""
    return default_s * IDLE_TIMEOUT_FACTOR if detect_phone(agent) else default_s


def adjust_status(agent: str, method: str, path: str, status: int, *, has_condition: bool) -> int:
    """Return the status to send for a request that failed with `status`.

    The status is only changed for the Android app. `has_condition` says whether the request has an If-Match header.
    """
    target = _DAV_PATH.fullmatch(path) if detect_phone(agent) == ANDROID else None
    if target is None or status == Status.NOT_FOUND:
        return status

    # The app checks the folder before an upload, and gives up on the photo if that check fails for any reason. So let
    # the check succeed, and reject the next request instead. The exception is the root folder, which the app also
    # checks to test its access key.
    is_folder_check = method == "HEAD" and path.endswith("/")
    is_root = not target["below"].strip("/")
    is_key_rejected = is_root and status in {Status.UNAUTHORIZED, Status.FORBIDDEN}
    if is_folder_check and not is_key_rejected:
        return Status.OK

    # The app would interpret a 403 response to HEAD as meaning that the file already exists.
    if status == Status.UNAUTHORIZED or (method == "HEAD" and status == Status.FORBIDDEN):
        return Status.UNAUTHORIZED

    # This status makes the app ask the user which of two conflicting edits to keep.
    if status == Status.PRECONDITION_FAILED and has_condition:
        return status

    is_upload = method == "PUT" or target["parts"] is not None
    if is_upload or status in _TRANSIENT_FAILURES:
        return Status.SERVICE_UNAVAILABLE
    return status
