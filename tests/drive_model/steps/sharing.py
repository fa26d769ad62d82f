"""Steps that share entries with other users, by email address or with an invitation link, and remove them again."""

from __future__ import annotations

from typing import TYPE_CHECKING

from grpc import StatusCode

from drive_model import routes
from drive_model.drive import InvariantViolation, timestamp
from drive_model.history import step
from drive_model.invariants import require
from drive_model.model import DAY_S, NEVER, GrantKind

if TYPE_CHECKING:
    from collections.abc import Callable

    from drive_model.history import ModelHistory
    from drive_model.model import ClusterModel, Entry


@step(3)
def share(history: ModelHistory) -> None:
    entry, member = _pick_unshared(history)
    permission = history.pick(["read", "write"])
    share_entry(history, entry, member, permission, days=history.pick([0, 0, 1, 10]))


def share_entry(history: ModelHistory, entry: Entry, member: str, permission: str, days: int) -> None:
    expires_at_s = history.drive.now_s + days * DAY_S if days else NEVER
    history.say(f"{entry.owner} lets {member} {permission} {history.model.path(entry)} for {days or 'all'} days")
    email = history.model.accounts[member].email
    until = timestamp(expires_at_s) if days else ""
    history.users[entry.owner].share(entry.entry_id, email, permission, until)
    history.users[member].answer(history.model.accounts[entry.owner].email)
    history.add_grant(GrantKind.SHARE, entry, member, may_write=permission == "write", ends_at_s=expires_at_s)
    history.check()
    _require_readable(history, entry, member)


@step(0.5)
def add_member_again(history: ModelHistory) -> None:
    """Paste a current member's address into Add people, which must leave their role and end date alone."""
    model = history.model
    shares = [grant for grant in history.grants(GrantKind.SHARE) if model.is_open(grant) and not grant.is_lost]
    grant = history.pick([grant for grant in shares if grant.reader in model.accounts and not grant.may_be_suspended])
    history.skip_unless(model.is_live(model.entries[grant.entry_id]))
    history.say(f"{grant.owner} adds the member of {grant} again")
    owner = history.users[grant.owner]
    before = owner.shares()
    permission = "read" if grant.may_write else "write"
    owner.share_with_list(grant.entry_id, model.accounts[grant.reader].email, permission=permission)
    require(owner.shares() == before, 4, f"{grant} has changed")
    history.check(is_giving=False)


@step(1)
def invite(history: ModelHistory) -> None:
    entry, member = _pick_unshared(history)
    owner = entry.owner
    history.skip_unless(entry.is_folder and can_invite_to(history, entry))
    # An invitation doesn't create a share for someone who already has access through a parent folder.
    history.skip_unless(not any(map(history.model.is_open, history.model.shares_covering(entry, member))))
    history.say(f"{member} joins {owner}'s {history.model.path(entry)} by an invitation link")
    invitation = history.users[owner].link(entry.entry_id, access="join_read")
    # Someone who has lost a share may be barred. `scripts.unshare_in_script` checks that they are.
    has_had_share = any((grant.owner, grant.reader) == (owner, member) for grant in history.model.grants)
    rejections = [StatusCode.NOT_FOUND] if has_had_share else []
    if not history.attempt(lambda: history.users[member].join(invitation.url), *rejections):
        history.users[owner].end_link(invitation.link_id)
        history.check()
        return
    history.add_grant(GrantKind.INVITATION, entry, member, invitation_url=invitation.url)
    history.check()
    _require_readable(history, entry, member)


def can_invite_to(history: ModelHistory, entry: Entry) -> bool:
    """Return whether a link to an entry is sure to be accepted."""
    model = history.model
    has_suspect_file = not model.suspect.isdisjoint(item.content for item in model.subtree(entry))
    return not (has_suspect_file or model.accounts[entry.owner].are_links_suspended)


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
    remove_member(history, grant.owner, grant.reader, model.entries[grant.entry_id])


@step(0.5)
def remove_from_folder(history: ModelHistory) -> None:
    owner = history.owner()
    folder = history.pick([entry for entry in history.model.live_entries(owner) if entry.is_folder])
    remove_member(history, owner, history.pick_other_user(owner), folder)


@step(0.3)
def remove_from_everything(history: ModelHistory) -> None:
    owner = history.owner()
    remove_member(history, owner, history.pick_other_user(owner), folder=None)


def remove_member(
    history: ModelHistory, owner: str, member: str, folder: Entry | None, remove: Callable[[], object] | None = None
) -> None:
    """Remove someone from an entry and whatever is in it or was deleted from it, or with no entry from everything.

    `remove` makes the request through another client.
    """
    model = history.model
    shares = [grant for grant in model.grants if (grant.owner, grant.reader) == (owner, member) and not grant.is_ended]
    current = [grant for grant in shares if grant.ends_at_s > model.now_s and not grant.is_lost]
    existing = [grant for grant in current if grant.entry_id in model.entries]
    covered = [grant for grant in existing if folder is None or _is_from(model, grant.entry_id, folder)]
    history.skip_unless(covered)
    history.say(f"{owner} removes {member} from {model.path(folder) if folder else 'everything'}")
    request = {"file_id": folder.entry_id} if folder else {"scope": "everything"}
    email = model.accounts[member].email
    preview = history.users[owner].unshare(email=email, preview=True, **request)
    if remove:
        remove()
    removal = preview if remove else history.users[owner].unshare(email=email, **request)
    require(preview.removed == removal.removed, 4, "other shares were removed than the preview listed")

    removed_ids = {share.file_id for share in removal.removed}
    for grant in current:
        if grant not in existing:
            # The share went with its entry, so a restore that returns the entry may return the share.
            grant.is_lost = True
        elif grant in covered:
            grant.is_ended = True
        elif grant.entry_id in removed_ids:
            # The model doesn't know where a deleted entry came from once its folder has been deleted permanently.
            require(not model.is_live(model.entries[grant.entry_id]), 4, f"{grant} was removed too")
            grant.is_ended = True
    if folder:
        has_share_above = any(
            model.is_open(grant) for grant in model.shares_covering(folder, member) if grant in current
        )
        require(removal.kept_above or not has_share_above, 4, f"{owner} isn't told that {member} keeps access")
    history.check(is_giving=False, is_full=True)


def _is_from(model: ClusterModel, entry_id: str, folder: Entry) -> bool:
    """Return whether an entry is a folder, is inside it or was deleted from it."""
    seen_ids = set()
    while entry_id in model.entries and entry_id not in seen_ids:
        seen_ids.add(entry_id)
        entry_id = model.entries[entry_id].parent_id
    return folder.entry_id in seen_ids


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
    history.skip_unless(not was_ever_shared(history, entry, member))
    return entry, member


def was_ever_shared(history: ModelHistory, entry: Entry, member: str) -> bool:
    return any((grant.entry_id, grant.reader) == (entry.entry_id, member) for grant in history.model.grants)
