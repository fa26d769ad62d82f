"""Steps that give visitors access to files, and steps in which the admin blocks that access."""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from grpc import StatusCode

from drive_model import routes
from drive_model.drive import InvariantViolation, timestamp
from drive_model.history import step
from drive_model.model import DAY_S, NEVER, PLAYER_S, TOP_FOLDER, GrantKind, ModelLinkReport
from support.clients.app_client import SyncAppClient
from support.clients.s3_client import S3Client

if TYPE_CHECKING:
    from drive_model.history import ModelHistory
    from drive_model.model import Entry

FORM = "application/x-www-form-urlencoded"


@step(3)
def create_link(history: ModelHistory) -> None:
    entry = history.pick_entry_to_share(history.owner())
    link_entry(history, entry, days=history.pick([0, 0, 1, 10]))


def link_entry(history: ModelHistory, entry: Entry, days: int) -> None:
    model = history.model
    owner = entry.owner
    expires_at_s = history.drive.now_s + days * DAY_S if days else NEVER
    until = timestamp(expires_at_s) if days else ""
    history.say(f"{owner} links {model.path(entry)} for {days or 'all'} days")
    hides_location = history.pick([True, True, False])
    if hides_location:
        history.append_to_log(", hiding the position")
    files = [file for file in model.subtree(entry) if not file.is_folder]
    is_barred = model.accounts[owner].are_links_suspended or not model.suspect.isdisjoint(
        file.content for file in files
    )
    allowed_errors = [StatusCode.PERMISSION_DENIED, StatusCode.FAILED_PRECONDITION] if is_barred else []
    created = history.attempt(
        lambda: history.users[owner].link(entry.entry_id, until=until, hide_position=hides_location), *allowed_errors
    )
    if created:
        grant = history.add_grant(
            GrantKind.LINK, entry, urlsplit(created.url).path, handle=created.link_id, ends_at_s=expires_at_s
        )
        grant.hides_position = hides_location
        contents = sorted(file.content for file in files if not grant.withholds(file))
        if not is_barred and sorted(routes.visit_all(history.drive, grant, is_folder=entry.is_folder)) != contents:
            raise InvariantViolation(f"{grant} does not give all its files")
    history.check()


@step(1)
def disable_link(history: ModelHistory) -> None:
    grant = history.pick([candidate for candidate in history.grants(GrantKind.LINK) if not candidate.is_taken_down])
    history.say(f"{grant.owner} ends {grant}")
    history.users[grant.owner].end_link(grant.handle)
    grant.is_ended = True
    history.check()


@step(0.5)
def play(history: ModelHistory) -> None:
    """Request the URL that a phone's media player uses to read a file without a password."""
    owner = history.owner()
    file = history.pick(history.model.files(owner))
    path = history.model.path(file)
    history.say(f"{owner}'s phone asks for an address to play {path}")
    app = SyncAppClient(history.users[owner], for_device=True)
    form = f"fileId={app.file_id(path)}".encode()
    headers = {"Authorization": f"Bearer {app.key}", "OCS_APIRequest": "true", "Accept": "application/json"}
    status, body = history.drive.http("POST", "/ocs/v2.php/apps/dav/api/v1/direct", form, Content_Type=FORM, **headers)
    played = None
    if status == 200:
        address = urlsplit(json.loads(body)["ocs"]["data"]["url"]).path
        grant = history.add_grant(GrantKind.PLAYER, file, address, ends_at_s=history.drive.now_s + PLAYER_S)
        played = routes.visit_file(history.drive, history.model, grant, file)
    is_barred = history.model.accounts[owner].are_links_suspended or file.content in history.model.suspect
    if not is_barred and played != file.content:
        raise InvariantViolation(
            f"the player does not get {path}; the request for its address was answered with {status}"
        )
    if file.parent_id != TOP_FOLDER and _read_presigned(history, file) != played:
        raise InvariantViolation(f"a presigned URL for {path} doesn't follow the same rules as the player's")
    history.check()


def _read_presigned(history: ModelHistory, file: Entry) -> bytes | None:
    _, bucket, key = history.model.path(file).split("/", 2)
    s3 = S3Client(history.users[file.owner], bucket)
    # Version 2 only states the expiry, so it works with the simulated clock.
    url = s3.presign(key, version="s3", expires_s=int(history.drive.now_s - time.time()) + DAY_S)
    status, body = history.drive.http("GET", url.removeprefix(s3.origin))
    s3.user.revoke_key(s3.key_name)
    return body if status == 200 else None


@step(1)
def report(history: ModelHistory) -> None:
    model = history.model
    working = [
        candidate
        for candidate in history.grants(GrantKind.LINK)
        if model.is_open(candidate) and not candidate.may_be_suspended
    ]
    reported = history.pick([candidate for candidate in working if not candidate.reported])
    file = history.pick(
        [
            candidate
            for candidate in model.covered_files(reported)
            if model.may_read(reported, candidate, candidate.content)
        ]
    )
    history.say(f"a visitor reports {model.path(file)} in {reported}")
    address = routes.file_url(model, reported, file)
    cookie = history.drive.new_browser_cookie()
    status, _ = history.drive.http("POST", f"{address}?report=1", b"note=phishing", Content_Type=FORM, Cookie=cookie)
    if status != 200:
        raise InvariantViolation(f"the report was refused with {status}")
    reported.reported = ModelLinkReport(file.entry_id, file.content, model.relative_path(reported, file))
    history.check()


@step(1)
def take_down(history: ModelHistory) -> None:
    reported = history.pick(
        [grant for grant in history.grants(GrantKind.LINK) if grant.reported and not grant.is_taken_down]
    )
    history.say(f"the operator takes {reported} down")
    history.drive.call_as_admin("HandleReport", link=reported.handle, action="take_down", reason="Phishing")
    history.model.take_down(reported)
    history.check()


@step(0.3)
def suspend_links(history: ModelHistory) -> None:
    grant = history.pick(history.grants(GrantKind.LINK))
    account = history.model.accounts[grant.owner]
    history.skip_unless(not account.are_links_suspended)
    history.say(f"the operator suspends all links of {account.name}")
    history.drive.call_as_admin("HandleReport", link=grant.handle, action="suspend", reason="Phishing")
    account.are_links_suspended = True
    history.check()


@step(1)
def resume_links(history: ModelHistory) -> None:
    accounts = history.model.accounts
    grant = history.pick(
        [candidate for candidate in history.grants(GrantKind.LINK) if accounts[candidate.owner].are_links_suspended]
    )
    history.say(f"the operator resumes the links of {grant.owner}")
    history.drive.call_as_admin("HandleReport", link=grant.handle, action="resume")
    accounts[grant.owner].are_links_suspended = False
    history.check()
