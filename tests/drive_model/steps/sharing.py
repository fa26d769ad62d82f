"""Steps that share entries with other users, by email address or with an invitation link."""

from __future__ import annotations

from typing import TYPE_CHECKING

from drive_model import routes
from drive_model.drive import InvariantViolation, timestamp
from drive_model.history import step
from drive_model.model import DAY_S, NEVER, GrantKind

if TYPE_CHECKING:
    from drive_model.history import ModelHistory
    from drive_model.model import Entry


@step(3)
def share(history: ModelHistory) -> None:
    entry, member = _pick_unshared(history)
    permission = history.pick(["read", "write"])
    days = history.pick([0, 0, 1, 10])
    expires_at_s = history.drive.now_s + days * DAY_S if days else NEVER
    history.say(f"{entry.owner} lets {member} {permission} {history.model.path(entry)} for {days or 'all'} days")
    email = history.model.accounts[member].email
    until = timestamp(expires_at_s) if days else ""
    history.users[entry.owner].share(entry.entry_id, email, permission, until)
    history.users[member].answer(history.model.accounts[entry.owner].email)
    history.add_grant(GrantKind.SHARE, entry, member, may_write=permission == "write", ends_at_s=expires_at_s)
    history.check()
    _require_readable(history, entry, member)


@step(1)
def invite(history: ModelHistory) -> None:
    entry, member = _pick_unshared(history)
    owner = entry.owner
    history.skip_unless(entry.is_folder and not history.model.accounts[owner].are_links_suspended)
    history.skip_unless(history.model.suspect.isdisjoint(item.content for item in history.model.subtree(entry)))
    # An invitation doesn't create a share for someone who already has access through a parent folder.
    history.skip_unless(not any(map(history.model.is_open, history.model.shares_covering(entry, member))))
    history.say(f"{member} joins {owner}'s {history.model.path(entry)} by an invitation link")
    invitation = history.users[owner].link(entry.entry_id, access="join_read")
    history.users[member].join(invitation.url)
    history.add_grant(GrantKind.INVITATION, entry, member)
    history.check()
    _require_readable(history, entry, member)


@step(1.5)
def unshare(history: ModelHistory) -> None:
    model = history.model
    shares = [
        candidate
        for candidate in history.grants(GrantKind.SHARE, GrantKind.INVITATION)
        if candidate.reader in model.accounts
    ]
    grant = history.pick([candidate for candidate in shares if candidate.ends_at_s > model.now_s])
    history.skip_unless(model.is_live(model.entries[grant.entry_id]))
    history.say(f"{grant.owner} ends {grant}")
    history.users[grant.owner].unshare(file_id=grant.entry_id, email=model.accounts[grant.reader].email)
    grant.is_ended = True
    history.check()


def _require_readable(history: ModelHistory, shared: Entry, member: str) -> None:
    """Check that a shared file can be read by every route.

    Other checks expect these routes to deny access, which would prove nothing if a route never worked at all.
    """
    files = [entry for entry in history.model.subtree(shared) if not entry.is_folder]
    if not files:
        return
    file = files[-1]
    for route in routes.MEMBER_ROUTES:
        if route(history.drive, history.users[member], file, file.versions[-1].number) != file.content:
            raise InvariantViolation(
                f"{route.__name__} does not give {member} {history.model.path(file)}, which was just shared"
            )


def _pick_unshared(history: ModelHistory) -> tuple[Entry, str]:
    """Pick an entry, favouring folders, and a user it has never been shared with."""
    owner = history.owner()
    entry = history.pick_entry_to_share(owner)
    member = history.pick_other_user(owner)
    history.skip_unless(
        not any((grant.entry_id, grant.reader) == (entry.entry_id, member) for grant in history.model.grants)
    )
    return entry, member
