"""Have the admin upload a photo from their phone, using the web app and the Nextcloud app, and check what arrives."""

from __future__ import annotations

import json
import re
import sys
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.client.admin.client import EventSelection, EventStreamStart
from cloudgrpc.client.terminal import qr_code
from cloudgrpc.common.language import size_words, tr
from cloudgrpc.core.event_kinds import FileUploaded
from cloudgrpc.core.webdav import phones
from cloudgrpc.host.doctor.live_test.dialogue import StepSkipped

if TYPE_CHECKING:
    from cloudgrpc.host.doctor.live_test.dialogue import LiveTestDialogue

# Extracts the version from a User-Agent such as "Mozilla/5.0 (Android) Nextcloud-android/34.1.0".
APP_VERSION = re.compile(r"Nextcloud-\w+/([0-9.]+)")


def try_web_app(dialogue: LiveTestDialogue) -> None:
    _require_web_app(dialogue)
    dialogue.ask_consent(
        tr("Upload a photo from your phone using the web app? This will use mobile data if you aren't on Wi-Fi.")
    )
    start = EventStreamStart(dialogue.admin.status().last_event_id)
    _show_sign_in_link(dialogue)
    dialogue.show_message(tr("Take a new photo and upload it in the web app."))
    upload = _wait_for_photo(dialogue, start, is_from_app=False)
    if upload is None:
        return
    _ask_if_shown(dialogue, tr("Does the web app show the photo the right way up?"))
    _check_photo(dialogue, upload["file_id"])


def try_app(dialogue: LiveTestDialogue) -> None:
    _require_web_app(dialogue)
    if not dialogue.config.apps.enabled:
        raise StepSkipped("no_apps", tr("app access is turned off on this server"))
    dialogue.ask_consent(
        tr(
            "Upload a photo using the Nextcloud app? Installing it will use a lot of mobile data if you aren't on "
            "Wi-Fi."
        )
    )
    start = EventStreamStart(dialogue.admin.status().last_event_id)
    _show_sign_in_link(dialogue)
    url = dialogue.config.web.public_url
    dialogue.show_message(
        tr(
            "Install the Nextcloud app, tap “Log in”, enter {url} and approve the device. Turn on automatic upload "
            "for the camera, then take a new photo.",
            url=url,
        )
    )
    upload = _wait_for_photo(dialogue, start, is_from_app=True)
    devices = [key for key in dialogue.admin.list_user_keys(dialogue.account()) if key.for_device and key.last_used_at]
    dialogue.record(has_signed_in_device=bool(devices))
    if upload is None:
        return
    client = next((key.client for key in devices if key.name == upload["access_key"]), "")
    system = phones.detect_phone(client)
    version = APP_VERSION.search(client)
    dialogue.record(app_system=system.lower(), app_version=version[1] if version else None)
    if not system:
        message = tr("the app doesn't identify itself as a mobile app")
        dialogue.report_difference("app_not_recognised", message)
    _ask_if_shown(dialogue, tr("Does the photo appear in the app's Media tab?"))
    _check_photo(dialogue, upload["file_id"])
    _try_without_wifi(dialogue)
    dialogue.show_message(tr("The app will keep uploading your new photos until you turn off automatic upload."))


def _try_without_wifi(dialogue: LiveTestDialogue) -> None:
    """Check that photos taken away from home are uploaded later.

    Two photos are needed, because the app only gives up on a photo once a second one is taken.
    """
    if not dialogue.confirm(tr("Also test whether photos taken without Wi-Fi are uploaded later?")):
        return
    start = EventStreamStart(dialogue.admin.status().last_event_id)
    dialogue.show_message(
        tr(
            "Turn off Wi-Fi and leave mobile data on. Take two photos, waiting two minutes after each one. Then turn "
            "Wi-Fi back on, plug in the charger and open the Nextcloud app."
        )
    )
    dialogue.ask(tr("Press Enter when you're done: "))

    def count_arrived() -> int:
        return len({upload["file_id"] for upload in _list_uploads(dialogue, start, is_from_app=True)})

    waiting_message = tr("At least one of the photos hasn't arrived yet.")
    have_both_arrived = dialogue.wait_for(waiting_message, lambda: True if count_arrived() >= 2 else None)
    dialogue.record(photos_without_wifi=count_arrived())
    if have_both_arrived:
        dialogue.show_success(tr("both photos arrived"))
        return
    dialogue.report_difference(
        "photos_skipped",
        tr("the app skips photos taken without Wi-Fi"),
        tr("Set the app to upload only while charging, and use “Back up this phone” in the web app once a month."),
    )


def _require_web_app(dialogue: LiveTestDialogue) -> None:
    web = dialogue.config.web
    if not (web.port and web.public_url):
        raise StepSkipped("no_page", tr("[web] public_url isn't set to the web app's address"))


def _show_sign_in_link(dialogue: LiveTestDialogue) -> None:
    link = dialogue.create_sign_in_link()
    print(qr_code.render_for_terminal(link.url, has_colors=sys.stdout.isatty()))
    print(link.url, flush=True)
    dialogue.show_message(tr("If you aren't already signed in on your phone's browser, scan this code to sign in."))


def _wait_for_photo(dialogue: LiveTestDialogue, start: EventStreamStart, *, is_from_app: bool) -> dict[str, Any] | None:
    """Wait for an upload and return its event details, or None if nothing arrived."""
    dialogue.ask(tr("Press Enter when you're done: "))
    waiting_message = tr("No photo has arrived yet.")
    upload = dialogue.wait_for(waiting_message, partial(_find_newest_upload, dialogue, start, is_from_app=is_from_app))
    dialogue.record(has_arrived=upload is not None)
    if upload is None:
        if not dialogue.ask_yes_no(tr("Did you try to upload a photo?")):
            raise StepSkipped("declined", tr("no photo was uploaded"))
        dialogue.report_difference(
            "photo_not_stored",
            tr("the phone couldn't upload a photo"),
            tr("{remedy:read_log}"),
        )
        return None
    size = size_words(upload["bytes"])
    dialogue.show_success(tr("received a file ({size})", size=size))
    return upload


def _find_newest_upload(
    dialogue: LiveTestDialogue, start: EventStreamStart, *, is_from_app: bool
) -> dict[str, Any] | None:
    uploads = _list_uploads(dialogue, start, is_from_app=is_from_app)
    return uploads[-1] if uploads else None


def _list_uploads(dialogue: LiveTestDialogue, start: EventStreamStart, *, is_from_app: bool) -> list[dict[str, Any]]:
    """Return the details of the account's uploads since `start`.

    Uploads from an app have an access key, while uploads from the web app don't.
    """
    events = dialogue.admin.events(EventSelection([FileUploaded.code], dialogue.account()), start, stop_at_end=True)
    uploads = [json.loads(event.details) for event in events]
    return [upload for upload in uploads if ("access_key" in upload) == is_from_app]


def _check_photo(dialogue: LiveTestDialogue, file_id: str) -> None:
    """Check the file's type and preview. Call this late in a step, as previews are made after the upload."""
    files = dialogue.admin.user(dialogue.account()).files
    file = next((file for file in files if file.file_id == file_id), None)
    if file is None:
        return
    dialogue.record(mime_type=file.mime_type, size_mb=round(file.file_size / 1_000_000), preview=file.media.state)
    if not file.mime_type.startswith("image/"):
        dialogue.report_difference("not_a_picture", tr("the file wasn't recognised as an image"))
    elif file.media.state in ("failed", "unsupported"):
        dialogue.report_difference("no_preview", tr("the server can't generate a preview of the photo"))


def _ask_if_shown(dialogue: LiveTestDialogue, question: str) -> None:
    is_shown = dialogue.ask_yes_no(question)
    dialogue.record(is_shown=is_shown)
    if not is_shown:
        message = tr("the phone doesn't display the photo correctly")
        dialogue.report_difference("photo_not_shown", message)
