"""Steps that share entries with other users, by email address or with an invitation link."""

from __future__ import annotations

from typing import TYPE_CHECKING

from drive_model import routes
from drive_model.drive import Finding, timestamp
from drive_model.history import step
from drive_model.model import DAY_S, NEVER, Way

if TYPE_CHECKING:
    from drive_model.history import History
    from drive_model.model import Entry


@step(3)
def share(history: History) -> None:
    entry, member = _unshared(history)
    permission = history.pick(["read", "write"])
    days = history.pick([0, 0, 1, 10])
    ends_at_s = history.drive.now_s + days * DAY_S if days else NEVER
    history.say(f"{entry.owner} lets {member} {permission} {history.model.path(entry)} for {days or 'all'} days")
    email = history.model.accounts[member].email
    until = timestamp(ends_at_s) if days else ""
    history.users[entry.owner].share(entry.entry_id, email, permission, until)
    history.users[member].answer(history.model.accounts[entry.owner].email)
    history.add_grant(Way.SHARE, entry, member, may_write=permission == "write", ends_at_s=ends_at_s)
    history.check()
    _require_readable(history, entry, member)


@step(1)
def invite(history: History) -> None:
    entry, member = _unshared(history)
    owner = entry.owner
    history.need(entry.is_folder and not history.model.accounts[owner].are_links_suspended)
    history.need(history.model.suspect.isdisjoint(one.content for one in history.model.below(entry)))
    # An invitation doesn't create a share for someone who already has access through a parent folder.
    history.need(not any(map(history.model.is_open, history.model.shares_over(entry, member))))
    history.say(f"{member} joins {owner}'s {history.model.path(entry)} by an invitation link")
    invitation = history.users[owner].link(entry.entry_id, access="join_read")
    history.users[member].join(invitation.url)
    history.add_grant(Way.INVITATION, entry, member)
    history.check()
    _require_readable(history, entry, member)


@step(1.5)
def unshare(history: History) -> None:
    model = history.model
    shares = [one for one in history.grants(Way.SHARE, Way.INVITATION) if one.reader in model.accounts]
    ended = history.pick([one for one in shares if one.ends_at_s > model.now_s])
    history.need(model.is_live(model.entries[ended.entry_id]))
    history.say(f"{ended.owner} ends {ended}")
    history.users[ended.owner].unshare(file_id=ended.entry_id, email=model.accounts[ended.reader].email)
    ended.is_ended = True
    history.check()


def _require_readable(history: History, shared: Entry, member: str) -> None:
    """Check that a shared file can be read by every route.

    If a route never worked at all, its rejections would prove nothing.
    """
    files = [entry for entry in history.model.below(shared) if not entry.is_folder]
    if not files:
        return
    file = files[-1]
    for route in routes.MEMBER_ROUTES:
        if route(history.drive, history.users[member], file, file.versions[-1].number) != file.content:
            raise Finding(f"{route.__name__} does not give {member} {history.model.path(file)}, which was just shared")


def _unshared(history: History) -> tuple[Entry, str]:
    """Pick an entry, favouring folders, and a user it has never been shared with."""
    owner = history.owner()
    entry = history.given_entry(owner)
    member = history.other_person(owner)
    history.need(not any((one.entry_id, one.reader) == (entry.entry_id, member) for one in history.model.grants))
    return entry, member
