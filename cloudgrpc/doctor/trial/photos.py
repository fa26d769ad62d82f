"""Have the admin upload a photo from their phone, using the web app and the Nextcloud app, and check what arrives."""

from __future__ import annotations

import json
import re
import sys
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.admin.client import Kinds, Start
from cloudgrpc.core.event_kinds import Uploaded
from cloudgrpc.core.webdav import phones
from cloudgrpc.doctor.trial.dialogue import Skipped
from cloudgrpc.terminal import qr_code
from cloudgrpc.terminal.language import size_words, tr

if TYPE_CHECKING:
    from cloudgrpc.doctor.trial.dialogue import Dialogue

# Extracts the version from a User-Agent such as "Mozilla/5.0 (Android) Nextcloud-android/34.1.0".
APP_VERSION = re.compile(r"Nextcloud-\w+/([0-9.]+)")


def try_page(dialogue: Dialogue) -> None:
    _check_has_page(dialogue)
    dialogue.ask_consent(
        tr("Upload a photo from your phone using the web app? This will use mobile data if you aren't on Wi-Fi.")
    )
    start = Start(dialogue.admin.status().last_event_id)
    _show_sign_in_link(dialogue)
    dialogue.tell(tr("Take a new photo and upload it in the web app."))
    upload = _receive_photo(dialogue, start, is_from_app=False)
    if upload is None:
        return
    _ask_if_shown(dialogue, tr("Does the web app show the photo the right way up?"))
    _check_photo(dialogue, upload["file_id"])


def try_app(dialogue: Dialogue) -> None:
    _check_has_page(dialogue)
    if not dialogue.config.apps.enabled:
        raise Skipped("no_apps", tr("app access is turned off on this server"))
    dialogue.ask_consent(
        tr(
            "Upload a photo using the Nextcloud app? Installing it will use a lot of mobile data if you aren't on "
            "Wi-Fi."
        )
    )
    start = Start(dialogue.admin.status().last_event_id)
    _show_sign_in_link(dialogue)
    url = dialogue.config.web.public_url
    dialogue.tell(
        tr(
            "Install the Nextcloud app, tap “Log in”, enter {url} and approve the device. Turn on automatic upload "
            "for the camera, then take a new photo.",
            url=url,
        )
    )
    upload = _receive_photo(dialogue, start, is_from_app=True)
    devices = [key for key in dialogue.admin.user_keys(dialogue.account()) if key.for_device and key.last_used_at]
    dialogue.record(has_signed_in_device=bool(devices))
    if upload is None:
        return
    client = next((key.client for key in devices if key.name == upload["access_key"]), "")
    system = phones.phone_of(client)
    version = APP_VERSION.search(client)
    dialogue.record(app_system=system.lower(), app_version=version[1] if version else None)
    if not system:
        words = tr("the app doesn't identify itself as a mobile app")
        dialogue.differs("app_not_recognised", words)
    _ask_if_shown(dialogue, tr("Does the photo appear in the app's Media tab?"))
    _check_photo(dialogue, upload["file_id"])
    _try_without_wifi(dialogue)
    dialogue.tell(tr("The app will keep uploading your new photos until you turn off automatic upload."))


def _try_without_wifi(dialogue: Dialogue) -> None:
    """Check that photos taken away from home are uploaded later.

    Two photos are needed, because the app only gives up on a photo once a second one is taken.
    """
    if not dialogue.confirm(tr("Also test whether photos taken without Wi-Fi are uploaded later?")):
        return
    start = Start(dialogue.admin.status().last_event_id)
    dialogue.tell(
        tr(
            "Turn off Wi-Fi and leave mobile data on. Take two photos, waiting two minutes after each one. Then turn "
            "Wi-Fi back on, plug in the charger and open the Nextcloud app."
        )
    )
    dialogue.ask(tr("Press Enter when you're done: "))

    def count_arrived() -> int:
        return len({upload["file_id"] for upload in _uploads(dialogue, start, is_from_app=True)})

    missing = tr("At least one of the photos hasn't arrived yet.")
    have_both_arrived = dialogue.wait_for(missing, lambda: True if count_arrived() >= 2 else None)
    dialogue.record(photos_without_wifi=count_arrived())
    if have_both_arrived:
        dialogue.works(tr("both photos arrived"))
        return
    dialogue.differs(
        "photos_skipped",
        tr("the app skips photos taken without Wi-Fi"),
        tr("Set the app to upload only while charging, and use “Back up this phone” in the web app once a month."),
    )


def _check_has_page(dialogue: Dialogue) -> None:
    web = dialogue.config.web
    if not (web.port and web.public_url):
        raise Skipped("no_page", tr("[web] public_url isn't set to the web app's address"))


def _show_sign_in_link(dialogue: Dialogue) -> None:
    link = dialogue.sign_in_link()
    print(qr_code.for_terminal(link.url, has_colors=sys.stdout.isatty()))
    print(link.url, flush=True)
    dialogue.tell(tr("If you aren't already signed in on your phone's browser, scan this code to sign in."))


def _receive_photo(dialogue: Dialogue, start: Start, *, is_from_app: bool) -> dict[str, Any] | None:
    """Wait for an upload and return its event details, or None if nothing arrived."""
    dialogue.ask(tr("Press Enter when you're done: "))
    missing = tr("No photo has arrived yet.")
    upload = dialogue.wait_for(missing, partial(_newest_upload, dialogue, start, is_from_app=is_from_app))
    dialogue.record(has_arrived=upload is not None)
    if upload is None:
        if not dialogue.observe(tr("Did you try to upload a photo?")):
            raise Skipped("declined", tr("no photo was uploaded"))
        dialogue.differs(
            "photo_not_stored",
            tr("the phone couldn't upload a photo"),
            tr("To find out why, run: journalctl -u cloudgrpc-gateway"),
        )
        return None
    size = size_words(upload["bytes"])
    dialogue.works(tr("received a file ({size})", size=size))
    return upload


def _newest_upload(dialogue: Dialogue, start: Start, *, is_from_app: bool) -> dict[str, Any] | None:
    uploads = _uploads(dialogue, start, is_from_app=is_from_app)
    return uploads[-1] if uploads else None


def _uploads(dialogue: Dialogue, start: Start, *, is_from_app: bool) -> list[dict[str, Any]]:
    """Return the details of the account's uploads since `start`.

    Uploads from an app have an access key, while uploads from the web app don't.
    """
    events = dialogue.admin.events(Kinds([Uploaded.code], dialogue.account()), start, stop_at_end=True)
    uploads = [json.loads(event.details) for event in events]
    return [upload for upload in uploads if ("access_key" in upload) == is_from_app]


def _check_photo(dialogue: Dialogue, file_id: str) -> None:
    """Check the file's type and preview. Call this late in a step, as previews are made after the upload."""
    files = dialogue.admin.user(dialogue.account()).files
    file = next((file for file in files if file.file_id == file_id), None)
    if file is None:
        return
    dialogue.record(mime_type=file.mime_type, size_mb=round(file.file_size / 1_000_000), preview=file.media.state)
    if not file.mime_type.startswith("image/"):
        dialogue.differs("not_a_picture", tr("the file wasn't recognised as an image"))
    elif file.media.state in ("failed", "unsupported"):
        dialogue.differs("no_preview", tr("the server can't generate a preview of the photo"))


def _ask_if_shown(dialogue: Dialogue, question: str) -> None:
    is_shown = dialogue.observe(question)
    dialogue.record(is_shown=is_shown)
    if not is_shown:
        words = tr("the phone doesn't display the photo correctly")
        dialogue.differs("photo_not_shown", words)
