"""Take a running server from any state to open, with all its files, for `serve --recover` and `setup --recover`.

Each step is an admin command, chosen from what the gateway reports now. So an interrupted recovery needs no record of
its progress. Only an admin at a terminal can take the disks back or choose between two timelines.
"""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.accounts.smoke_test_account import is_smoke_test_address
from cloudgrpc.core.monitoring import admin_warnings
from cloudgrpc.deployment import format_command
from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import machine, recovery
from cloudgrpc.terminal import qr_code, render, terminal
from cloudgrpc.terminal.language import tr, trn

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.config import Config

# An entry in the output of `admin recover-files --json`.
Timeline = dict[str, Any]

# How long a server that still has its database waits for nodes that may have newer changes.
NODES_TIMEOUT_S = 60
MAX_SIGN_IN_LINKS = 20
MISSING_FILE_WARNINGS = (admin_warnings.DataLostWarning.code, admin_warnings.FilesUnreadable.code)


@dataclass
class RecoveryResult:
    is_open: bool = False
    # Whether every file is back.
    is_complete: bool = False
    # Whether the database was changed, so that users may have to sign in again.
    has_changed: bool = False

    def check(self) -> None:
        """Check that the server is open and has every file. Raises: SetupFailed."""
        if not self.is_open:
            raise SetupFailed(reason=tr("the server is still read-only; see the message above"))
        if not self.is_complete:
            raise SetupFailed(reason=tr("some files may still be missing; see the message above"))


def confirm(plan: str, *, is_asking: bool) -> None:
    """Say what was found and what will be done, and ask whether to continue. Raises: SetupFailed."""
    _tell(plan)
    if is_asking and not terminal.confirm(tr("Continue?")):
        raise SetupFailed(reason=tr("the recovery was cancelled"))


def run(missing: recovery.MissingNodes, *, is_confirmed: bool) -> RecoveryResult:
    """Run the steps that the server needs. `is_confirmed` means the admin has already agreed to a restore.

    Raises: SetupFailed.
    """
    recovery.wait_for_any_node()
    if _has_warning(admin_warnings.DatabaseCorrupt):
        raise SetupFailed(
            reason=tr(
                "the database is damaged; on PostgreSQL, point the server to an empty database and run this command "
                "again"
            )
        )
    if _has_warning(admin_warnings.DatabaseEmpty):
        if not is_confirmed:
            confirm(describe_lost_database(), is_asking=missing.is_asking)
        is_confirmed = True
        recovery.restore_latest(missing)
    machine.wait_for(tr("Waiting for the nodes…"), partial(recovery.is_latest_known, missing), NODES_TIMEOUT_S)
    # The comparison also makes the gateway notice that it's behind the nodes, so it comes before the status.
    comparison = _compare()
    result = RecoveryResult(is_open=_read_status()["mode"] == "open")
    if not result.is_open:
        _open(comparison["timelines"], missing, is_confirmed=is_confirmed)
        if _read_status()["mode"] != "open":
            return result
        result.is_open = result.has_changed = True
        comparison = _compare()
    if _offer_files(comparison["timelines"], is_asking=missing.is_asking):
        with machine.show_status(tr("Copying the files…")):
            comparison = recovery.run_admin("recover-files", "--yes") or comparison
        result.has_changed = True
    if not comparison["is_complete"]:
        _show_files_left(comparison["timelines"])
    _show_warnings([admin_warnings.RecoveryCodeOutdatedWarning.code])
    has_missing_files = _show_warnings(MISSING_FILE_WARNINGS)
    result.is_complete = comparison["is_complete"] and not has_missing_files
    return result


def describe_lost_database() -> str:
    return tr("The database is missing, and will be restored from the disks.")


def _open(timelines: list[Timeline], missing: recovery.MissingNodes, *, is_confirmed: bool) -> None:
    """Make a read-only server accept changes, unless that needs a decision that the admin doesn't make."""
    newer = next((timeline for timeline in timelines if timeline["is_alternative"]), None)
    is_behind = _has_warning(admin_warnings.DatabaseBehind)
    if _has_warning(admin_warnings.ServerReplaced):
        _take_disks_back(newer, missing)
    elif _show_warnings([admin_warnings.ServerMoveInProgress.code]):
        return
    elif newer:
        if _choose_state(newer, missing):
            # After a restore, the newer changes may come from an old server that's still running.
            recovery.allow_writes(None, missing, are_later_files_kept=is_behind)
    elif is_behind:
        _tell(
            tr(
                "The disks have newer changes that this data folder can't read. Connect any missing disks. If none "
                "is missing, stop the server, rename the data folder and run this command again."
            )
        )
    else:
        if not is_confirmed:
            plan = tr("The server is read-only after a restore. It will be checked, and then accept changes again.")
            confirm(plan, is_asking=missing.is_asking)
        # The admin chose this database in an earlier run or a rollback, and will be offered the other files next.
        has_other_files = any(timeline["files_only_there"] for timeline in timelines)
        are_kept = has_other_files and missing.is_asking and not is_confirmed
        recovery.allow_writes(None, missing, are_later_files_kept=are_kept)


def _take_disks_back(newer: Timeline | None, missing: recovery.MissingNodes) -> None:
    """Ask why another server has the disks. A test, a real takeover and an older snapshot all look the same."""
    _tell(tr("Another server has taken over the disks. If it's in use, shut this one down."))
    if not _can_decide(is_asking=missing.is_asking):
        return
    was_test = tr("The other server was only a test, and it's off: take the disks back")
    is_snapshot = tr("There's no other server: this data folder is an older copy, from before a recovery")
    choice = _choose(tr("What happened?"), [was_test, is_snapshot] if newer else [was_test])
    if choice == was_test or (choice == is_snapshot and newer and _choose_state(newer, missing)):
        if _read_status()["mode"] == "restored":
            recovery.allow_writes(None, missing, are_later_files_kept=True)
        else:
            machine.run_cli("admin", "move", "--cancel", "--force", "--yes")


def _choose_state(newer: Timeline, missing: recovery.MissingNodes) -> bool:
    """Ask whether to keep the database or restore the nodes' state, and do that. Return False if left undecided."""
    _tell(
        tr(
            "The disks have changes up to {time} that are missing from the data folder.\n"
            "  Files only on the disks: {there}\n"
            "  Files only in the data folder: {here}",
            time=render.local_time(newer["made_at"]),
            there=newer["files_only_there"],
            here=newer["files_only_here"],
        )
    )
    _show_doubts(newer)
    if newer["revokes_keys"]:
        _tell(tr("If you continue from the disks, everyone will need to connect their apps again."))
    if not _can_decide(is_asking=missing.is_asking):
        return False
    has_nothing_to_lose = not (newer["files_only_here"] or newer["is_partial"])
    if not (has_nothing_to_lose and terminal.confirm(tr("Continue from the disks?"))):
        use_disks = tr("Continue from the disks")
        title = tr("You can bring back the other side's files next, but not its shares, links, moves or deletions.")
        choice = _choose(title, [use_disks, tr("Continue from the data folder")])
        if choice != use_disks:
            return bool(choice)
    missing.check_lost(newer["nodes_missing"], newer["made_at"])
    with machine.show_status(tr("Restoring the latest backup…")):
        machine.run_cli("admin", "reconcile", "--use-nodes", "--yes", *missing.lost_flags)
    return True


def _offer_files(timelines: list[Timeline], *, is_asking: bool) -> bool:
    """Return whether the other timelines have files, and the admin wants them."""
    count = sum(timeline["files_only_there"] for timeline in timelines)
    if not count:
        return False
    _tell(
        trn(
            "The disks have {n} more file. It can be copied to a Recovered folder in its owner's drive.",
            "The disks have {n} more files. They can be copied to a Recovered folder in each owner's drive.",
            count,
        )
    )
    return _can_decide(is_asking=is_asking) and terminal.confirm(tr("Bring back the files?"))


def _show_files_left(timelines: list[Timeline]) -> None:
    for timeline in timelines:
        for drive in timeline["drives"]:
            if drive["error"]:
                _tell(f"{drive['email']}: {drive['error']}")
        _show_doubts(timeline)
    if expiries := [timeline["expires_at"] for timeline in timelines if timeline["expires_at"]]:
        _tell(
            tr(
                "The remaining files will be deleted on {time}. Before then, run this command again.",
                time=render.local_time(min(expiries)),
            )
        )
    else:
        # The timeline is only on offline nodes, or can't be decrypted.
        _tell(_describe_doubt())


def _show_doubts(timeline: Timeline) -> None:
    if timeline["is_partial"] or timeline["nodes_missing"]:
        _tell(_describe_doubt())


def _describe_doubt() -> str:
    return tr("There may be more files, because a disk is missing or some changes can't be read.")


def show_sign_in_links(config: Config, *, is_asking: bool) -> None:
    """Help the users of a server without email to sign in again. Links are only printed to a terminal, never a log."""
    if config.mail.is_enabled:
        return
    owner = next(iter(config.alerts.emails), "ADDRESS")
    _tell(tr("To get a new sign-in link, run:  {command}", command=format_command("admin", "sign-in-link", owner)))
    if config.site.sells or not (is_asking and sys.stdout.isatty()):
        return
    users = [user for user in recovery.run_admin("--users") if not is_smoke_test_address(user["email"])]
    emails = sorted((user["email"] for user in users if not user["disabled_at"]), key=lambda email: email != owner)
    _tell(tr("Give each person their own sign-in link. It works once and expires in an hour."))
    for email in emails[:MAX_SIGN_IN_LINKS]:
        if url := recovery.run_admin("sign-in-link", email).get("url"):
            _tell(f"\n{email}\n{url}")
            if email == owner:
                print(qr_code.render_for_terminal(url, has_colors=True))
    # The links have pushed this off the screen.
    _show_warnings([admin_warnings.RecoveryCodeOutdatedWarning.code])


def _can_decide(*, is_asking: bool) -> bool:
    if not is_asking:
        _tell(tr("To decide what to do, run this command in a terminal, without --yes."))
    return is_asking


def _choose(title: str, choices: list[str]) -> str:
    """Return the admin's choice, or "" if they made none. Pressing Enter changes nothing."""
    index = terminal.choose(title, [tr("Don't change anything"), *choices])
    return choices[index - 1] if index else ""


def _compare() -> dict[str, Any]:
    with machine.show_status(tr("Comparing the data folder with the disks…")):
        return dict(json.loads(machine.run_cli("admin", "recover-files", "--dry-run", "--json")))


def _read_status() -> dict[str, Any]:
    status = machine.wait_for(tr("Waiting for the gateway…"), recovery.get_status, NODES_TIMEOUT_S)
    if not status:
        raise SetupFailed(reason=tr("the server has stopped; check its log"))
    return status


def _has_warning(warning: type[admin_warnings.AdminWarning]) -> bool:
    return warning.code in _read_status()["warning_codes"]


def _show_warnings(codes: Collection[str]) -> bool:
    """Print the server's warnings that have these codes, and return whether there were any."""
    status = _read_status()
    texts = [text for code, text in zip(status["warning_codes"], status["warnings"], strict=True) if code in codes]
    for text in texts:
        _tell(text)
    return bool(texts)


def _tell(message: str) -> None:
    print(*map(render.printable, message.split("\n")), sep="\n", flush=True)
