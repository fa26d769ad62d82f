"""Steps that run the shell from a script, with its default options. They must never lose or reveal anything."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from grpc import StatusCode

from drive_model import shell_scripts
from drive_model.drive import timestamp
from drive_model.history import step
from drive_model.invariants import require
from drive_model.model import GrantKind
from drive_model.steps.files import write
from drive_model.steps.links import link_entry
from drive_model.steps.sharing import can_invite_to, remove_member, share_entry, was_ever_shared

if TYPE_CHECKING:
    from drive_model.history import ModelHistory


@step(0.2, focused=4)
def link_in_script(history: ModelHistory) -> None:
    entry = history.pick_entry_to_share(history.owner())
    history.skip_unless(can_invite_to(history, entry))
    history.say(f"{entry.owner}'s script links {history.model.path(entry)}")
    output = shell_scripts.run(history, entry.owner, "link", entry.entry_id, "--until", "never", "--json")
    # The output includes stderr, where a note about withheld files may follow the JSON.
    link, _ = json.JSONDecoder().raw_decode(output)
    grant = history.add_grant(GrantKind.LINK, entry, urlsplit(link["url"]).path, handle=link["link_id"])
    grant.hides_position = True
    history.check()


@step(0.2, focused=4)
def move_in_script(history: ModelHistory) -> None:
    model = history.model
    owner = history.owner()
    file = history.pick(model.files(owner))
    folder_id = history.pick(model.folder_ids(owner))
    name = history.pick_unused_name(owner, folder_id, file.ending)
    target = f"{model.folder_path(folder_id)}/{name}"
    history.say(f"{owner}'s script moves {model.path(file)} to {target}")
    readers = _list_readers(history, file.entry_id)
    if shell_scripts.attempt(history, owner, "mv", file.entry_id, target, flag="--yes"):
        file.parent_id, file.name = folder_id, name
        require(_list_readers(history, file.entry_id) <= readers, 2, "a script gave access without --yes")
    history.check()


def _list_readers(history: ModelHistory, entry_id: str) -> set[str]:
    """Return the members and links that can open an entry."""
    model = history.model
    grants = [grant for grant in history.grants(GrantKind.SHARE, GrantKind.LINK) if model.is_open(grant)]
    return {
        grant.reader
        for grant in grants
        if any(entry.entry_id == entry_id for entry in model.subtree(model.entries[grant.entry_id]))
    }


@step(0.2, focused=3)
def restore_version_in_script(history: ModelHistory) -> None:
    """Replace a file, perhaps link it, and try to go back."""
    model = history.model
    file = history.pick(model.files(history.owner()))
    history.skip_unless(model.surely_fits(file.owner, 10_000))
    earlier = file.versions[-1]
    write(history, file, file.owner)
    if history.pick([True, False]):
        link_entry(history, file, days=0)
    history.say(f"{file.owner}'s script restores version {earlier.number} of {model.path(file)}")
    words = ("versions", "restore", file.entry_id, str(earlier.number))
    if shell_scripts.attempt(history, file.owner, *words, flag="--reveal"):
        file.add_version(history.users[file.owner].resolve(model.path(file)).file.version, earlier.content)
    history.check(is_giving=False, is_full=True)


@step(0.2, focused=3)
def unshare_in_script(history: ModelHistory) -> None:
    """Share a folder and something in it, remove the member, and invite them with a new link."""
    model = history.model
    owner = history.owner()
    member = history.pick_other_user(owner)
    inner = history.pick([entry for entry in model.live_entries(owner) if entry.parent_id in model.entries])
    folder = model.entries[inner.parent_id]
    history.skip_unless(can_invite_to(history, folder) and not model.shares_covering(inner, member))
    history.skip_unless(not any(was_ever_shared(history, entry, member) for entry in (inner, folder)))
    for entry in (inner, folder):
        share_entry(history, entry, member, "read", days=0)
    words = ("unshare", model.accounts[member].email, folder.entry_id)
    remove_member(history, owner, member, folder, remove=lambda: shell_scripts.run(history, owner, *words))

    history.say(f"{member} tries a new invitation link to {model.path(folder)}")
    invitation = history.users[owner].link(folder.entry_id, access="join_read")
    joined = history.attempt(lambda: history.users[member].join(invitation.url), StatusCode.NOT_FOUND)
    require(not joined, 2, "a removed member has rejoined")
    history.users[owner].end_link(invitation.link_id)
    history.check(is_giving=False)


@step(0.2, focused=4)
def destroy_in_script(history: ModelHistory) -> None:
    """Run a command that would ask in a terminal. It only succeeds if it has nothing to do."""
    model = history.model
    owner = history.owner()
    commands = [("trash", "empty"), ("versions", "rm", "/", "--older")]
    commands += [("rm", "-r", "--permanent", entry.entry_id) for entry in model.live_entries(owner) if entry.is_folder][
        :1
    ]
    commands += [("trash", "rm", entry.entry_id) for entry in model.trash(owner) if entry.is_folder][:1]
    commands += [("rewind", "/", "--to", timestamp(model.now_s - 60))]
    words = history.pick(commands)
    history.say(f"{owner}'s script runs {' '.join(words)}")
    shell_scripts.run_ignoring_failure(history, owner, *words)
    history.check(is_giving=False, is_full=True)


REQUIRED_STEPS = (link_in_script, move_in_script, restore_version_in_script, unshare_in_script, destroy_in_script)
