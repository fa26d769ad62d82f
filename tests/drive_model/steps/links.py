"""Steps that give visitors access to files, and steps in which the admin blocks that access."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from grpc import StatusCode

from drive_model import routes
from drive_model.drive import Finding, timestamp
from drive_model.history import step
from drive_model.model import DAY_S, NEVER, PLAYER_S, Report, Way
from support.clients.app_client import App

if TYPE_CHECKING:
    from drive_model.history import History

FORM = "application/x-www-form-urlencoded"


@step(3)
def link(history: History) -> None:
    model = history.model
    owner = history.owner()
    entry = history.given_entry(owner)
    days = history.pick([0, 0, 1, 10])
    ends_at_s = history.drive.now_s + days * DAY_S if days else NEVER
    until = timestamp(ends_at_s) if days else ""
    history.say(f"{owner} links {model.path(entry)} for {days or 'all'} days")
    hides_position = history.pick([True, True, False])
    if hides_position:
        history.add_words(", hiding the position")
    files = [one for one in model.below(entry) if not one.is_folder]
    is_barred = model.accounts[owner].are_links_suspended or not model.suspect.isdisjoint(one.content for one in files)
    refusals = [StatusCode.PERMISSION_DENIED, StatusCode.FAILED_PRECONDITION] if is_barred else []
    made = history.attempt(
        lambda: history.users[owner].link(entry.entry_id, until=until, hide_position=hides_position), *refusals
    )
    if made:
        grant = history.add_grant(Way.LINK, entry, urlsplit(made.url).path, handle=made.link_id, ends_at_s=ends_at_s)
        grant.hides_position = hides_position
        contents = sorted(one.content for one in files if not grant.withholds(one))
        if not is_barred and sorted(routes.visit_all(history.drive, grant, is_folder=entry.is_folder)) != contents:
            raise Finding(f"{grant} does not give all its files")
    history.check()


@step(1)
def end_link(history: History) -> None:
    ended = history.pick([one for one in history.grants(Way.LINK) if not one.is_taken_down])
    history.say(f"{ended.owner} ends {ended}")
    history.users[ended.owner].end_link(ended.handle)
    ended.is_ended = True
    history.check()


@step(0.5)
def play(history: History) -> None:
    """Request the URL that a phone's media player uses to read a file without a password."""
    owner = history.owner()
    file = history.pick(history.model.files(owner))
    path = history.model.path(file)
    history.say(f"{owner}'s phone asks for an address to play {path}")
    app = App(history.users[owner], for_device=True)
    form = f"fileId={app.details(path)['oc:fileid']}".encode()
    headers = {"Authorization": f"Bearer {app.key}", "OCS_APIRequest": "true", "Accept": "application/json"}
    status, body = history.drive.http("POST", "/ocs/v2.php/apps/dav/api/v1/direct", form, Content_Type=FORM, **headers)
    played = None
    if status == 200:
        address = urlsplit(json.loads(body)["ocs"]["data"]["url"]).path
        grant = history.add_grant(Way.PLAYER, file, address, ends_at_s=history.drive.now_s + PLAYER_S)
        played = routes.visit_file(history.drive, history.model, grant, file)
    is_barred = history.model.accounts[owner].are_links_suspended or file.content in history.model.suspect
    if not is_barred and played != file.content:
        raise Finding(f"the player does not get {path}; the request for its address was answered with {status}")
    history.check()


@step(1)
def report(history: History) -> None:
    model = history.model
    working = [one for one in history.grants(Way.LINK) if model.is_open(one) and not one.may_be_suspended]
    reported = history.pick([one for one in working if not one.reported])
    file = history.pick([one for one in model.covered(reported) if model.may_read(reported, one, one.content)])
    history.say(f"a visitor reports {model.path(file)} in {reported}")
    address = routes.address_of(model, reported, file)
    cookie = history.drive.new_browser()
    status, _ = history.drive.http("POST", f"{address}?report=1", b"note=phishing", Content_Type=FORM, Cookie=cookie)
    if status != 200:
        raise Finding(f"the report was refused with {status}")
    reported.reported = Report(file.entry_id, file.content, model.names_below(reported, file))
    history.check()


@step(1)
def take_down(history: History) -> None:
    reported = history.pick([one for one in history.grants(Way.LINK) if one.reported and not one.is_taken_down])
    history.say(f"the operator takes {reported} down")
    history.drive.operate("HandleReport", link=reported.handle, action="take_down", reason="Phishing")
    history.model.take_down(reported)
    history.check()


@step(0.3)
def suspend_links(history: History) -> None:
    named = history.pick(history.grants(Way.LINK))
    account = history.model.accounts[named.owner]
    history.need(not account.are_links_suspended)
    history.say(f"the operator suspends all links of {account.name}")
    history.drive.operate("HandleReport", link=named.handle, action="suspend", reason="Phishing")
    account.are_links_suspended = True
    history.check()


@step(1)
def resume_links(history: History) -> None:
    accounts = history.model.accounts
    named = history.pick([one for one in history.grants(Way.LINK) if accounts[one.owner].are_links_suspended])
    history.say(f"the operator resumes the links of {named.owner}")
    history.drive.operate("HandleReport", link=named.handle, action="resume")
    accounts[named.owner].are_links_suspended = False
    history.check()
