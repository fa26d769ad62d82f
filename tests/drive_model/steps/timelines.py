"""Steps that fork the change log: an older database is restored, a replaced server boots, or a node returns late.

None of these may lose a payment or undo a revocation. If any files disappear, there must be a warning.
"""

from __future__ import annotations

import copy
from contextlib import closing, suppress
from functools import partial
from typing import TYPE_CHECKING

from grpc import StatusCode

from drive_model.drive import BOXES, FOR_EVER
from drive_model.history import Impossible, step
from drive_model.invariants import require
from drive_model.model import Way
from drive_model.steps import backups, files, links, payments

if TYPE_CHECKING:
    from drive_model.history import History

BEHIND = "database_behind"
ABANDONED = "timeline_abandoned"

# Leaves time for other steps to create links and files between forks.
STEPS_BETWEEN_FORKS = 12


@step(0, focused=30)
def fork_timeline(history: History) -> None:
    """Run the scenarios in rotation, so that every history on this topic covers all of them."""
    count, last_step = history.memory.get("forks", (0, 0))
    history.need(len(history.drive.awake) == len(BOXES) and len(history.said) > last_step + STEPS_BETWEEN_FORKS)
    history.need(history.model.active())
    # The fork would discard or replace the backup that other steps roll back to.
    history.memory.pop("backup", None)
    history.drive.await_backup_and_log()
    SCENARIOS[count % len(SCENARIOS)](history)
    history.memory["forks"] = (count + 1, len(history.said))


def _put_back_older_database(history: History, *, returns_to_nodes: bool) -> None:
    drive = history.drive
    history.say("the host takes a snapshot of the server")
    with closing(drive.take_snapshot()) as snapshot:
        drive.start_gateway()
        past = backups.Backup("", len(history.said), copy.deepcopy(history.model))
        history.check()
        _change_files_and_access(history)
        history.say("the server is put back to the snapshot")
        drive.boot_from(snapshot)
    write = partial(drive.call, history.invariants.prober, "CreateFolder", folder_name="too early")
    require(history.attempt(write, StatusCode.UNAVAILABLE) is None, 1, "an older database accepts writes")
    require(BEHIND in drive.warning_codes(), 1, "files have disappeared without a warning")

    if returns_to_nodes:
        history.add_words(", and the admin returns to the state on the boxes")
        drive.operate("RestoreNewerState")
    else:
        history.add_words(", and the admin continues from there")
        backups.take_model_back(history, past)
    history.invariants.check_strangers(is_full=True)
    _open(history)
    require(returns_to_nodes or ABANDONED in drive.warning_codes(), 1, "no warning says when the files expire")
    history.check(is_giving=False, is_full=True)


def _revive_old_server(history: History) -> None:
    """Boot the replaced server again. It only reaches the node that missed the recovery, so nothing stops it."""
    drive = history.drive
    absent = history.pick(BOXES)
    others = [box for box in BOXES if box != absent]
    history.say(f"the server is recovered without {absent}")
    history.invariants.note_outage(f"fork {history.serial()}")
    with closing(drive.take_snapshot()) as old_server:
        drive.cluster.kill(absent)
        _recover(history)
        _pay_and_revoke(history)
        drive.await_backup_and_log()

        history.add_words(f", the old server boots and writes to {absent}")
        with closing(drive.take_snapshot()) as new_server:
            drive.cluster.kill(*others)
            drive.boot_from(old_server)
            drive.start_boxes(absent)
            drive.advance(60)
            drive.operate("CreateUser", email=f"stray.{history.serial()}@example.org", full_name="Stray")
            drive.await_log()
            drive.cluster.kill(absent)
            drive.boot_from(new_server)
    drive.start_boxes(*BOXES)
    drive.eventually(lambda: ABANDONED in drive.warning_codes(), "the old server's changes are reported")

    history.add_words(", and the server is recovered again")
    drive.await_backup_and_log()
    _recover(history)
    history.check(is_giving=False, is_full=True)


def _return_late(history: History) -> None:
    drive = history.drive
    late = history.pick(BOXES)
    others = [box for box in BOXES if box != late]
    history.say(f"only {late} gets the last changes")
    history.invariants.note_outage(f"fork {history.serial()}")
    drive.cluster.kill(*others)
    _pay_and_revoke(history)
    drive.await_log()

    history.add_words(", and returns after the recovered server was opened without it")
    drive.cluster.kill(late)
    drive.replace_server()
    drive.start_boxes(*others)
    _restore_newest(history)
    drive.start_boxes(late)
    drive.cluster.wait(lambda: late in drive.cluster.online(), what="the late box")
    drive.advance()
    drive.cluster.run_round("timelines")
    require(ABANDONED in drive.warning_codes(), 1, "changes have disappeared without a warning")
    history.check(is_giving=False, is_full=True)


def _change_files_and_access(history: History) -> None:
    """Make changes that span more than one log segment."""
    for _ in range(2):
        for one in (files.upload, links.report, links.take_down, payments.buy):
            with suppress(Impossible):
                one.take(history)
        history.say("customers use the server")
        _pay_and_revoke(history)
        history.drive.await_log()
        history.check()


def _pay_and_revoke(history: History) -> None:
    """Redeem a voucher and disable a link. Both work no matter how many nodes are online."""
    customer = history.pick(history.model.active())
    history.add_words(f", {customer} redeems a voucher")
    (voucher,) = history.drive.operate("CreateVouchers", tier_id=FOR_EVER["tier_id"], count=1).vouchers
    payment = history.call(customer, "RedeemVoucher", code=voucher.code).payment
    payments.credit(history, customer, FOR_EVER, payment.payment_id)
    with suppress(Impossible):
        link = history.pick([one for one in history.grants(Way.LINK) if not one.is_taken_down])
        history.add_words(f", {link.owner} disables {link}")
        history.users[link.owner].end_link(link.handle)
        link.is_ended = True


def _recover(history: History) -> None:
    history.drive.replace_server()
    _restore_newest(history)


def _restore_newest(history: History) -> None:
    drive = history.drive
    drive.operate("RestoreMetadata", node_backup=drive.operate("ListNodeBackups").backups[0].name)
    _open(history)


def _open(history: History) -> None:
    """Reopen the server for writes, without waiting for nodes that are switched off."""
    drive = history.drive

    def is_compared() -> bool:
        state = drive.operate("ReconcileCluster")
        is_waiting = state.payments_waiting or state.are_payments_unchecked
        return not is_waiting and set(state.nodes_waiting).isdisjoint(drive.awake)

    drive.eventually(is_compared, "the boxes and payments are compared")
    drive.operate("ReconcileCluster", open=True, force=len(drive.awake) < len(BOXES))
    history.sign_in_again()
    history.enrol_newcomers()


SCENARIOS = (
    partial(_put_back_older_database, returns_to_nodes=True),
    _return_late,
    partial(_put_back_older_database, returns_to_nodes=False),
    _revive_old_server,
)
