"""Steps that fork the change log: an older database is restored, a replaced server boots, or a node returns late.

None of these may lose a payment or undo a revocation. If any files disappear, there must be a warning, and
the admin must be able to bring them back.
"""

from __future__ import annotations

import copy
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING

from grpc import StatusCode

from drive_model.drive import LIFETIME_TIER, NODE_IDS
from drive_model.history import StepNotApplicable, step
from drive_model.invariants import require
from drive_model.model import TOP_FOLDER, Entry, GrantKind, Version
from drive_model.steps import backups, files, links, payments
from support.clusters.node_backups import pieces

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from drive_model.history import ModelHistory
    from drive_model.model import ClusterModel

BEHIND = "database_behind"

# Leaves time for other steps to create links and files between forks.
STEPS_BETWEEN_FORKS = 12


@step(0, focused=30)
def fork_timeline(history: ModelHistory) -> None:
    """Run the scenarios in rotation, so that every history on this topic covers all of them."""
    count, last_step = history.memory.get("forks", (0, 0))
    history.skip_unless(
        len(history.drive.running_nodes) == len(NODE_IDS) and len(history.said) > last_step + STEPS_BETWEEN_FORKS
    )
    history.skip_unless(history.model.active_users())
    # The fork would discard or replace the backup that other steps roll back to.
    history.memory.pop("backup", None)
    history.drive.await_backup_and_log()
    SCENARIOS[count % len(SCENARIOS)](history)
    history.memory["forks"] = (count + 1, len(history.said))


def _restore_older_snapshot(history: ModelHistory, *, returns_to_nodes: bool) -> None:
    drive = history.drive
    history.say("the host takes a snapshot of the server")
    with closing(drive.take_snapshot()) as snapshot:
        shared_pieces = _list_log_pieces(history)
        drive.start_gateway()
        past = backups.ModelBackup("", len(history.said), copy.deepcopy(history.model))
        shared_ids = set(past.model.entries)
        history.check()
        _change_files_and_access(history)
        _upload_to_branch(history, history.model)
        history.say("the server is put back to the snapshot, and takes an upload before it sees the later log")
        with _hide_later_log(history, shared_pieces):
            drive.boot_from(snapshot)
            _await_nodes(history)
            _upload_to_branch(history, past.model)
    drive.start_gateway()
    _await_nodes(history)
    drive.cluster.run_round("timelines")
    abandoned = past.model if returns_to_nodes else copy.deepcopy(history.model)
    write = partial(drive.call, history.invariants.prober, "CreateFolder", folder_name="too early")
    require(history.attempt(write, StatusCode.UNAVAILABLE) is None, 1, "an older database accepts writes")
    require(BEHIND in drive.warning_codes(), 1, "files have disappeared without a warning")

    if returns_to_nodes:
        history.append_to_log(", and the admin returns to the state on the boxes")
        drive.call_as_admin("RestoreNewerState")
    else:
        history.append_to_log(", and the admin continues from there")
        backups.roll_back_model(history, past)
        history.model.given |= past.model.given
    history.invariants.check_visitors(is_full=True)
    _reopen_for_writes(history)
    _recover_files(history, abandoned, shared_ids)
    history.check(is_giving=False, is_full=True)


def _has_expiring_timeline(history: ModelHistory) -> bool:
    """Return whether the server has abandoned a timeline. There's no warning about one without files."""
    timelines = history.drive.call_as_admin("ListNodeBackups", compare_files=True).timelines
    return any(timeline.expires_at or timeline.is_kept for timeline in timelines)


def _list_log_pieces(history: ModelHistory) -> set[Path]:
    return {path for node_id in NODE_IDS for path in pieces(history.drive.cluster, node_id).values()}


@contextmanager
def _hide_later_log(history: ModelHistory, shared_pieces: set[Path]) -> Iterator[None]:
    """Hide the later log as if its nodes were offline. With three nodes, really stopping them would block uploads."""
    history.drive.cluster.kill_gateway()
    hidden = {path: path.read_bytes() for path in _list_log_pieces(history) - shared_pieces}
    for path in hidden:
        path.unlink()
    yield
    history.drive.cluster.kill_gateway()
    for path, content in hidden.items():
        path.write_bytes(content)


def _await_nodes(history: ModelHistory) -> None:
    drive = history.drive
    drive.eventually(lambda: not drive.call_as_admin("ListNodeBackups").nodes_missing, "the nodes respond")


def _upload_to_branch(history: ModelHistory, branch: ClusterModel) -> None:
    """Upload a photo, which may be hidden and may be in a shared folder."""
    content = history.new_content()
    owner = max(branch.active_users(), key=lambda name: branch.quota_bytes(name) - branch.used_bytes(name)[1])
    folder_id = history.pick(branch.folder_ids(owner))
    name = f"branch {history.serial()}.bmp"
    stored = history.users[owner].upload(name, content, folder=folder_id)
    file = Entry(stored.file_id, owner, folder_id, name, [Version(1, content)], is_hidden=history.pick([True, False]))
    history.call(owner, "SetHidden", file_ids=[file.entry_id], is_hidden=file.is_hidden)
    branch.entries[file.entry_id] = file
    branch.record_shared_content()
    history.drive.await_log()


def _recover_files(history: ModelHistory, abandoned: ClusterModel, shared_ids: set[str]) -> None:
    """Recover the other branch's files into the model, so that the invariants check them and who can see them."""
    history.append_to_log(", and the server brings back the other branch's files")
    model = history.model
    history.drive.cluster.run_round("expiring files")
    for owner in model.active_users():
        for folder in history.users[owner].ls().folders:
            if folder.folder_name.startswith("Recovered") and folder.folder_id not in model.entries:
                top = Entry(folder.folder_id, owner, TOP_FOLDER, folder.folder_name)
                _add_recovered(history, abandoned, top, TOP_FOLDER)
        accounted_for = {file.content for file in model.files(owner)} | model.suspect
        for file in abandoned.files(owner):
            is_kept = file.entry_id in shared_ids or file.content in accounted_for
            require(is_kept, 1, f"{owner}'s {abandoned.path(file)} wasn't brought back")


def _add_recovered(history: ModelHistory, abandoned: ClusterModel, folder: Entry, original_id: str) -> None:
    history.model.entries[folder.entry_id] = folder
    listing = history.users[folder.owner].ls(folder.entry_id)
    children = [(child.folder_id, child.folder_name) for child in listing.folders]
    children += [(child.file_id, child.filename) for child in listing.files]
    for entry_id, name in children:
        original = abandoned.child(folder.owner, original_id, name)
        assert original, f"{name} wasn't on the abandoned branch"
        entry = Entry(entry_id, folder.owner, folder.entry_id, name, is_hidden=original.is_hidden)
        if original.is_folder:
            _add_recovered(history, abandoned, entry, original.entry_id)
        else:
            entry.add_version(1, original.content)
            history.model.entries[entry_id] = entry


def _revive_old_server(history: ModelHistory) -> None:
    """Recover the server while one node is off, then boot the old server again.

    The old server only reaches the node that missed the recovery, so it never learns that it has been replaced.
    """
    drive = history.drive
    absent = history.pick(NODE_IDS)
    others = [box for box in NODE_IDS if box != absent]
    history.say(f"the server is recovered without {absent}")
    history.invariants.record_outage(f"fork {history.serial()}")
    with closing(drive.take_snapshot()) as old_server:
        drive.cluster.kill(absent)
        _recover(history)
        _pay_and_revoke(history)
        drive.await_backup_and_log()

        history.append_to_log(f", the old server boots and writes to {absent}")
        with closing(drive.take_snapshot()) as new_server:
            drive.cluster.kill(*others)
            drive.boot_from(old_server)
            drive.start_nodes(absent)
            drive.advance(60)
            drive.call_as_admin("CreateUser", email=f"stray.{history.serial()}@example.org", full_name="Stray")
            drive.await_log()
            drive.cluster.kill(absent)
            drive.boot_from(new_server)
    drive.start_nodes(*NODE_IDS)
    drive.eventually(lambda: _has_expiring_timeline(history), "the old server's changes are found")

    history.append_to_log(", and the server is recovered again")
    drive.await_backup_and_log()
    _recover(history)
    history.check(is_giving=False, is_full=True)


def _return_node_late(history: ModelHistory) -> None:
    drive = history.drive
    late = history.pick(NODE_IDS)
    others = [box for box in NODE_IDS if box != late]
    history.say(f"only {late} gets the last changes")
    history.invariants.record_outage(f"fork {history.serial()}")
    drive.cluster.kill(*others)
    _pay_and_revoke(history)
    drive.await_log()

    history.append_to_log(", and returns after the recovered server was opened without it")
    drive.cluster.kill(late)
    drive.replace_server()
    drive.start_nodes(*others)
    _restore_newest(history)
    drive.start_nodes(late)
    drive.cluster.wait(lambda: late in drive.cluster.online(), what="the late box")
    drive.advance()
    drive.cluster.run_round("timelines")
    require(_has_expiring_timeline(history), 1, "the late changes weren't found")
    history.check(is_giving=False, is_full=True)


def _change_files_and_access(history: ModelHistory) -> None:
    """Make changes that span more than one log segment."""
    for _ in range(2):
        for next_step in (files.upload, links.report, links.take_down, payments.buy):
            with suppress(StepNotApplicable):
                next_step.take(history)
        history.say("customers use the server")
        _pay_and_revoke(history)
        history.drive.await_log()
        history.check()


def _pay_and_revoke(history: ModelHistory) -> None:
    """Redeem a voucher and disable a link. Both work no matter how many nodes are online."""
    customer = history.pick(history.model.active_users())
    history.append_to_log(f", {customer} redeems a voucher")
    (voucher,) = history.drive.call_as_admin("CreateVouchers", tier_id=LIFETIME_TIER["tier_id"], count=1).vouchers
    payment = history.call(customer, "RedeemVoucher", code=voucher.code).payment
    payments.record_purchase(history, customer, LIFETIME_TIER, payment.payment_id)
    with suppress(StepNotApplicable):
        link = history.pick([grant for grant in history.grants(GrantKind.LINK) if not grant.is_taken_down])
        history.append_to_log(f", {link.owner} disables {link}")
        history.users[link.owner].end_link(link.handle)
        link.is_ended = True


def _recover(history: ModelHistory) -> None:
    history.drive.replace_server()
    _restore_newest(history)


def _restore_newest(history: ModelHistory) -> None:
    drive = history.drive
    drive.call_as_admin("RestoreMetadata", node_backup=drive.call_as_admin("ListNodeBackups").backups[0].name)
    _reopen_for_writes(history)


def _reopen_for_writes(history: ModelHistory) -> None:
    """Reopen the server for writes, without waiting for nodes that are switched off."""
    drive = history.drive

    def is_compared() -> bool:
        state = drive.call_as_admin("ReconcileCluster")
        is_waiting = state.payments_waiting or state.are_payments_unchecked
        return not is_waiting and set(state.nodes_waiting).isdisjoint(drive.running_nodes)

    drive.eventually(is_compared, "the boxes and payments are compared")
    drive.call_as_admin("ReconcileCluster", open=True, force=len(drive.running_nodes) < len(NODE_IDS))
    history.sign_in_again()
    history.enrol_missing_users()


SCENARIOS = (
    partial(_restore_older_snapshot, returns_to_nodes=True),
    _return_node_late,
    partial(_restore_older_snapshot, returns_to_nodes=False),
    _revive_old_server,
)
