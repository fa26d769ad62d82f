"""Steps in which a team's people come and go, change files, add links and keys, rewind, and recover the server."""

from __future__ import annotations

import copy
import time
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from grpc import StatusCode

from cloudgrpc.pb import cloud_storage_pb2 as pb
from drive_model import trees
from drive_model.drive import NODE_IDS, timestamp
from drive_model.history import StepNotApplicable, step
from drive_model.invariants import require
from drive_model.steps import backups
from drive_model.team_model import PEOPLE, TeamFile, TeamGrant, TeamHistory

if TYPE_CHECKING:
    from drive_model.history import ModelHistory

ROLES = ("none", "viewer", "editor", "manager")
PERMISSIONS = {"viewer": "read", "editor": "write", "manager": "manage"}


def _get_team(history: ModelHistory) -> TeamHistory:
    if "team" not in history.memory:
        history.memory["team"] = TeamHistory(history)
    return history.memory["team"]


@step(0, focused=30)
def change_role_as_manager(history: ModelHistory) -> None:
    team = _get_team(history)
    model = team.model
    manager = history.pick(model.list_people("manager"))
    name = history.pick(model.list_people(*ROLES))
    person = model.people[name]
    # Only a member can be removed or promoted.
    role = history.pick(ROLES if person.membership else ["viewer", "editor"])
    history.say(f"{manager} changes {name}'s role in the team from {person.role} to {role}")
    as_team = team.open_as_team(manager)

    def change() -> object:
        if role == "none":
            return as_team.unshare(file_id=model.top_ids[False], email=person.email)
        return as_team.share(model.top_ids[False], person.email, PERMISSIONS[role])

    is_last_manager = model.list_people("manager") == [name] and role != "manager"
    has_changed = history.attempt(change, StatusCode.FAILED_PRECONDITION)
    require(bool(has_changed) != is_last_manager, 4, "only the last manager must be unable to step down")
    if has_changed:
        if not person.membership:
            history.attempt(lambda: team.sign_in(name).answer(model.email), StatusCode.NOT_FOUND)
        model.set_role(name, role, history.serial())
    team.check()


@step(0, focused=10)
def change_role_as_admin(history: ModelHistory) -> None:
    team = _get_team(history)
    name = history.pick(PEOPLE)
    person = team.model.people[name]
    role = history.pick(ROLES if person.membership else ROLES[1:]) if team.model.list_people("manager") else "manager"
    history.say(f"the admin changes {name}'s role in the team from {person.role} to {role}")
    history.drive.call_as_admin("SetTeamRole", team=team.model.short_name, email=person.email, role=role)
    team.model.set_role(name, role, history.serial())
    team.check()


@step(0, focused=4)
def leave_team(history: ModelHistory) -> None:
    team = _get_team(history)
    name = history.pick(team.model.list_people(*ROLES[1:]))
    history.say(f"{name} leaves the team")
    user = team.sign_in(name)
    (membership,) = history.drive.call(user, "ListTeams").teams
    has_left = history.attempt(lambda: user.unshare(membership.share_token), StatusCode.FAILED_PRECONDITION)
    require(bool(has_left) != (team.model.list_people("manager") == [name]), 4, "only the last manager must stay")
    if has_left:
        team.model.set_role(name, "none", history.serial())
    team.check()


@step(0, focused=5)
def disable_or_enable_member(history: ModelHistory) -> None:
    team = _get_team(history)
    model = team.model
    disabled = [name for name, person in model.people.items() if person.is_disabled]
    name = history.pick(disabled or PEOPLE)
    person = model.people[name]
    person.is_disabled = not person.is_disabled
    history.say(f"the admin {'disables' if person.is_disabled else 'enables'} {name}")
    history.drive.call_as_admin("SetUserDisabled", user=person.email, disabled=person.is_disabled)
    team.sign_out(name)
    # An intruder may have created any of these.
    for grant in [*model.links, *model.keys]:
        grant.is_revoked |= grant.creator == name and person.holds(grant.depends_on)
    team.check()


@step(0, focused=12)
def upload_to_team(history: ModelHistory) -> None:
    team = _get_team(history)
    model = team.model
    name = history.pick(model.list_people(*ROLES))
    is_private = history.pick([False, True])
    role = model.people[name].role
    history.say(f"the {role} {name} uploads to {'Managers only' if is_private else 'the team folder'}")
    content = history.new_content()
    uploaded = history.attempt(
        lambda: team.sign_in(name).upload(f"{history.serial()}.txt", content, folder=model.inner_ids[is_private]),
        StatusCode.NOT_FOUND,
        StatusCode.PERMISSION_DENIED,
    )
    require(bool(uploaded) == (role == "manager" or (role == "editor" and not is_private)), 2, "the wrong person wrote")
    if uploaded:
        model.files.append(TeamFile(uploaded.file_id, content, is_private))
    team.check()


@step(0, focused=6)
def move_team_file(history: ModelHistory) -> None:
    team = _get_team(history)
    name, file = _pick_writer_and_file(history)
    is_private = team.model.people[name].role == "manager" and history.pick([False, True])
    history.say(f"{name} moves {file} to {'Managers only' if is_private else 'the team folder'}")
    folder_id = history.pick([team.model.top_ids[is_private], team.model.inner_ids[is_private]])
    team.sign_in(name).move(file.file_id, folder_id, f"{history.serial()}.txt")
    file.is_private = is_private
    team.check()


@step(0, focused=5)
def overwrite_team_file(history: ModelHistory) -> None:
    team = _get_team(history)
    name, file = _pick_writer_and_file(history)
    history.say(f"{name} overwrites {file}")
    item = _list_tree(history)[file.file_id]
    file.content = history.new_content()
    team.sign_in(name).upload(item.name, file.content, folder=item.parent_id)
    team.model.has_history = True
    team.check()


@step(0, focused=2)
def delete_team_file(history: ModelHistory) -> None:
    team = _get_team(history)
    name, file = _pick_writer_and_file(history)
    history.say(f"{name} deletes {file}")
    team.sign_in(name).delete(file.file_id)
    file.is_deleted = team.model.has_history = True
    team.check()


def _pick_writer_and_file(history: ModelHistory) -> tuple[str, TeamFile]:
    model = _get_team(history).model
    # Only a manager can list all the files.
    history.skip_unless(model.list_people("manager"))
    name = history.pick(model.list_people("editor", "manager"))
    is_manager = model.people[name].role == "manager"
    file = history.pick([file for file in model.list_live_files() if is_manager or not file.is_private])
    model.check_next(file)
    return name, file


@step(0, focused=6)
def rewind_team_and_undo(history: ModelHistory) -> None:
    """Rewind one of the team's folders and undo that, while other people go on working."""
    team = _get_team(history)
    model = team.model
    history.skip_unless(model.list_people("manager") and model.list_live_files())
    # The protocol rounds times down to milliseconds.
    time.sleep(0.001)
    restore_point = timestamp(history.drive.now_s)
    before = {file.file_id: file.content for file in model.list_live_files() if not file.is_private}
    folder_id = model.top_ids[history.pick([False, False, True])]
    were_private = _work_as_others(history, 5)

    actions = _rewind_team(history, folder_id=folder_id, moment=restore_point, reveal=True)
    for file in model.files if folder_id == model.top_ids[False] and "lost" not in actions else ():
        if file.file_id in before.keys() - were_private:
            is_back = (file.content, file.is_private, file.is_deleted) == (before[file.file_id], False, False)
            require(is_back, 4, f"the rewind didn't repair {file}")
    _work_as_others(history, 2)
    # A rewind with nothing to do isn't stored, so there's nothing to undo.
    if not actions.isdisjoint(trees.ACTIONS):
        _rewind_team(history, reveal=history.pick([False, True]))


def _work_as_others(history: ModelHistory, step_count: int) -> set[str]:
    """Take a few steps that keep a manager, and return the files that were in Managers only at any time."""
    model = _get_team(history).model
    private_ids: set[str] = set()
    for _ in range(step_count):
        with suppress(StepNotApplicable):
            history.pick([move_team_file, move_team_file, overwrite_team_file, delete_team_file]).take(history)
        private_ids |= {file.file_id for file in model.files if file.is_private}
    return private_ids


def _rewind_team(history: ModelHistory, *, reveal: bool, **target: str) -> set[str]:
    """Run a rewind, or an undo if there's no target, and return the preview's actions.

    Adopt the result, and check that the team sees nothing new.
    """
    team = _get_team(history)
    model = team.model
    name = history.pick(model.list_people("manager"))
    as_team = team.open_as_team(name)
    options = pb.RewindOptions(reveal=reveal)
    history.say(f"{name} {'rewinds' if target else 'undoes the last rewind of'} a team's folder, with {reveal=}")
    preview = history.drive.call(as_team, "PreviewRewind", **target, options=options)
    request = {"folder_id": preview.folder_id, "moment": preview.moment, "options": options}
    response = history.drive.call(as_team, "Rewind", **request)
    require(response.is_finished and not response.left, 4, f"the rewind has {response.left} changes left")

    tree = _list_tree(history)
    for file in list(model.files):
        was = replace(file)
        file.is_deleted = file.file_id not in tree
        if item := tree.get(file.file_id):
            file.content = model.contents[item.size_bytes]
            file.is_private = item.path.startswith("/private/")
            is_safe = file.is_private or (file.content in model.shown and not was.is_private)
            require(is_safe, 2, f"the rewind has turned {was} into {file}")
        if file != was:
            model.check_next(file)
    team.check()
    return set(preview.counts)


def _list_tree(history: ModelHistory) -> trees.Tree:
    """Return the team's live files."""
    team = _get_team(history)
    manager = team.sign_in(team.model.list_people("manager")[0])
    tree = {}
    folders = [(top_id, "/private" if is_private else "/team") for is_private, top_id in team.model.top_ids.items()]
    for folder_id, path in folders:
        listing = manager.ls(folder_id)
        folders += [(folder.folder_id, f"{path}/{folder.folder_name}") for folder in listing.folders]
        for file in listing.files:
            tree[file.file_id] = trees.TreeItem(f"{path}/{file.filename}", folder_id, file.file_size)
    return tree


@step(0, focused=4)
def move_folder_to_team(history: ModelHistory) -> None:
    team = _get_team(history)
    model = team.model
    name = history.pick(model.list_people("manager"))
    is_private = history.pick([False, True])
    history.say(f"{name} moves a folder to {'Managers only' if is_private else 'the team folder'}")
    user, content = team.sign_in(name), history.new_content()
    folder_id = user.mkdir(f"Moved {history.serial()}")
    user.upload("a.txt", content, folder=folder_id)
    request = {"team": model.short_name, "folder_id": folder_id, "target_folder_id": model.top_ids[is_private]}
    (file,) = user.ls(history.drive.call(user, "MoveFolderToTeam", **request).folder_id).files
    model.files.append(TeamFile(file.file_id, content, is_private))
    team.check()


@step(0, focused=8)
def link_team_folder(history: ModelHistory) -> None:
    team = _get_team(history)
    model = team.model
    name = history.pick(model.list_people("editor", "manager"))
    person = model.people[name]
    is_private = person.role == "manager" and history.pick([False, True])
    history.say(f"{name} links a folder in {'Managers only' if is_private else 'the team folder'}")
    as_team = person.role == "manager" and history.pick([False, True])
    link = (team.open_as_team if as_team else team.sign_in)(name).link(model.inner_ids[is_private])
    model.links.append(TeamGrant(link.link_id, link.url, name, person.appointment if is_private else person.membership))
    team.check()


@step(0, focused=4)
def keep_leavers_link(history: ModelHistory) -> None:
    team = _get_team(history)
    model = team.model
    name = history.pick(model.list_people("manager"))
    link = history.pick([link for link in model.links if not model.people[link.creator].holds(link.depends_on)])
    history.say(f"{name} keeps {link.creator}'s link")
    team.open_as_team(name).change_link(link.handle)
    link.creator, link.depends_on, link.is_revoked = name, model.people[name].appointment, False
    team.check()


@step(0, focused=5)
def add_team_key(history: ModelHistory) -> None:
    team = _get_team(history)
    name = history.pick(team.model.list_people("manager"))
    history.say(f"{name} creates a key for the team")
    key = team.open_as_team(name).add_key(f"key {history.serial()}", folder="Managers only/Inner")
    team.model.keys.append(TeamGrant(key.info.key_id, key.key, name, team.model.people[name].appointment))
    team.check()


@step(0, focused=1)
def lose_server_with_team(history: ModelHistory) -> None:
    team = _get_team(history)
    backups.lose_server.take(history)
    team.check()


@step(0, focused=0.5)
def restore_backup_from_before_role_changes(history: ModelHistory) -> None:
    """Restore an older backup, which mustn't give anyone back a role, nor revive their links and keys."""
    team = _get_team(history)
    history.skip_unless(len(history.drive.running_nodes) == len(NODE_IDS))
    backup = backups.make_backup(history)
    earlier = copy.deepcopy(team.model.people)
    for _ in range(5):
        change_role_as_admin.take(history)
    backups.roll_back(history, backup)
    for name, person in team.model.people.items():
        person.can_edit &= earlier[name].can_edit
        person.appointment *= person.appointment == earlier[name].appointment
        person.membership *= person.membership == earlier[name].membership
    # No access key survives a restore to an earlier time.
    for key in team.model.keys:
        key.is_revoked = True
    team.check()


REQUIRED_STEPS = (rewind_team_and_undo, link_team_folder, add_team_key, restore_backup_from_before_role_changes)
