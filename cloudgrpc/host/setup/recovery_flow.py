"""Take a running server from any state to open, with all its files, for `serve --recover` and `setup --recover`.

Each step is an admin command, chosen from what the gateway reports now. So an interrupted recovery needs no record of
its progress. Only an admin at a terminal can take the disks back or choose between two timelines.
"""

from __future__ import annotations

import json
import sys
import time
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.terminal import qr_code, render, terminal
from cloudgrpc.common.language import tr
from cloudgrpc.common.trust.secret_files import SETTLED_S
from cloudgrpc.core.accounts.smoke_test_account import is_smoke_test_address
from cloudgrpc.core.monitoring import admin_warnings
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import machine, recovery
from cloudgrpc.host.setup.recovery_damage import SETTINGS_FILE
from cloudgrpc.host.setup.recovery_summary import RecoveryResult

if TYPE_CHECKING:
    from collections.abc import Collection

    from cloudgrpc.config import Config
    from cloudgrpc.host.setup.recovery_settings import DataFolderUpdate

# An entry in the output of `admin recover-files --json`.
Timeline = dict[str, Any]

# How long a server that still has its database waits for nodes that may have newer changes.
NODES_TIMEOUT_S = 60
# A node whose certificate or settings were restored may still be restarting when the recovery ends.
NODE_RESTART_TIMEOUT_S = 15
MAX_SIGN_IN_LINKS = 20


def confirm(plan: str, *, is_asking: bool) -> None:
    """Say what was found and what will be done, and ask whether to continue. Raises: SetupFailed."""
    _tell(plan)
    if is_asking and not terminal.confirm(tr("Continue?")):
        raise SetupFailed(reason=tr("the recovery was cancelled"))


def run(missing: recovery.MissingNodes, update: DataFolderUpdate, *, is_confirmed: bool) -> RecoveryResult:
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
        _restore_database(missing, update)
    # The comparison also makes the gateway notice that it's behind the nodes, so it comes before the status.
    comparison = _compare_with_all_nodes(missing)
    result = RecoveryResult(is_open=_read_status()["mode"] == "open")
    if not result.is_open:
        _open(comparison["timelines"], missing, update, is_confirmed=is_confirmed)
        if _read_status()["mode"] != "open":
            return result
        result.is_open = result.has_changed = True
    # The server starts copying by itself as soon as it's open.
    earlier_counts = {timeline["name"]: timeline["files_copied"] for timeline in comparison["timelines"]}
    if result.has_changed:
        comparison = _compare()
    comparison = _copy_files(result, comparison)
    result.copied_count = sum(
        max(0, timeline["files_copied"] - earlier_counts.get(timeline["name"], 0))
        for timeline in comparison["timelines"]
    )
    result.has_changed |= bool(result.copied_count)
    if missing.is_asking:
        result.has_changed |= update.confirm_newer_code()
    _record_timelines(result, comparison)
    _record_status(result)
    if update.has_replaced_code():
        result.notes.append(
            tr(
                "A recovery sheet or key that you replaced may work again. To enter the code from your current sheet, "
                "run: {cloudgrpc:secrets confirm}"
            )
        )
    if update.may_have_old_settings:
        path = update.settings_folder / SETTINGS_FILE
        result.notes.append(tr("The settings weren't restored, so they may be out of date. Check {path}.", path=path))
    return result


def _restore_database(missing: recovery.MissingNodes, update: DataFolderUpdate) -> None:
    # The rest of the data folder may be older than the disks too.
    if missing.is_asking and update.has_replaced_code() and (local_ids := update.restore()) is not None:
        missing.local_ids = set(local_ids)
    recovery.restore_latest(missing)


def show_summary(result: RecoveryResult) -> None:
    """Print the summary. Call this after `show_sign_in_links`, which would push it off the screen."""
    if lines := result.describe():
        _tell("\n".join(["", *lines]))


def _copy_files(result: RecoveryResult, comparison: dict[str, Any]) -> dict[str, Any]:
    """Wait for the kept timelines' files to be copied, note why any weren't, and return a new comparison."""
    names = [timeline["name"] for timeline in comparison["timelines"] if timeline["is_kept"]]
    for name in names:
        with machine.show_status(tr("Copying the files…")):
            report = recovery.run_admin("recover-files", name, "--yes")
        for timeline in report.get("timelines", ()):
            result.notes += [f"{drive['email']}: {drive['error']}" for drive in timeline["drives"] if drive["error"]]
    return _compare() if names else comparison


def _record_timelines(result: RecoveryResult, comparison: dict[str, Any]) -> None:
    """Count the files that are left on other timelines."""
    timelines = comparison["timelines"]
    result.left_count = sum(timeline["files_only_there"] for timeline in timelines if timeline["is_kept"])
    result.is_complete = comparison["is_complete"]
    if result.is_complete:
        return
    result.notes += _list_warnings([admin_warnings.TimelineAbandonedWarning, admin_warnings.TimelineUnreadable])
    # With no files listed, the timeline is only on offline nodes, or can't be decrypted.
    if any(map(_has_doubts, timelines)) or not any(timeline["files_only_there"] for timeline in timelines):
        result.notes.append(_describe_doubt())


def _record_status(result: RecoveryResult) -> None:
    """Count the server's files, and those that can't be read."""
    if has_lost_chunks := _has_warning(admin_warnings.DataLostWarning):
        with machine.show_status(tr("Checking the files…")):
            findings = recovery.run_admin("check").get("findings", ())
        result.lost_count = len({finding["subject"] for finding in findings if finding["level"] == "lost"})
        if not result.lost_count:
            result.notes += _list_warnings([admin_warnings.DataLostWarning])
    are_files_online = machine.wait_for(
        tr("Waiting for the nodes…"), lambda: not _has_warning(admin_warnings.FilesUnreadable), NODE_RESTART_TIMEOUT_S
    )
    if not are_files_online:
        result.notes.append(tr("Some files can't be read until the disks that store them are back online."))
    result.is_complete &= are_files_online and not has_lost_chunks
    result.file_count = sum(user["files"] for user in _list_users())


def describe_lost_database() -> str:
    return tr("The database is missing, and will be restored from the disks.")


def _open(
    timelines: list[Timeline], missing: recovery.MissingNodes, update: DataFolderUpdate, *, is_confirmed: bool
) -> None:
    """Make a read-only server accept changes, unless that needs a decision that the admin doesn't make."""
    newer = _find_alternative(timelines)
    is_behind = _has_warning(admin_warnings.DatabaseBehind)
    may_need_key = (is_behind and not newer) or recovery.run_admin("backups").get("unreadable")
    if may_need_key and missing.is_asking and update.add_keys():
        # The newer changes were encrypted with a later master key, which the gateway takes a moment to load.
        time.sleep(SETTLED_S)
        newer = _find_alternative(_compare()["timelines"])
    if _has_warning(admin_warnings.ServerReplaced):
        _take_disks_back(newer, missing, update)
    elif move_warnings := _list_warnings([admin_warnings.ServerMoveInProgress]):
        _tell("\n".join(move_warnings))
    elif newer:
        if _choose_state(newer, missing, update):
            # After a restore, the newer changes may come from an old server that's still running.
            recovery.allow_writes(None, missing, are_later_files_kept=is_behind)
    elif is_behind and (offline_ids := recovery.list_offline_node_ids() - missing.lost_ids):
        _tell(
            tr(
                "The disks have newer changes that can't be read without {nodes}. Connect the missing disks or, if "
                "they're permanently lost, add --lost {nodes}.",
                nodes=",".join(sorted(offline_ids)),
            )
        )
    elif is_behind and missing.is_asking and update.has_all_keys():
        # No key is missing, so the newer changes are damaged. The admin is asked before continuing without them.
        recovery.allow_writes(None, missing)
    elif is_behind:
        _tell(
            tr(
                "The disks have newer changes that can't be read with this data folder. Run the same command in a "
                "terminal and enter the code from your recovery sheet. If you don't have the sheet, run: "
                "{cloudgrpc:admin reconcile}"
            )
        )
    else:
        if not is_confirmed:
            plan = tr("The server is read-only after a restore. It will be checked, and then accept changes again.")
            confirm(plan, is_asking=missing.is_asking)
        has_other_files = any(timeline["files_only_there"] for timeline in timelines)
        recovery.allow_writes(None, missing, are_later_files_kept=has_other_files)


def _find_alternative(timelines: list[Timeline]) -> Timeline | None:
    return next((timeline for timeline in timelines if timeline["is_alternative"]), None)


def _take_disks_back(newer: Timeline | None, missing: recovery.MissingNodes, update: DataFolderUpdate) -> None:
    """Ask why another server has the disks. A test, a real takeover and an older snapshot all look the same."""
    _tell(tr("Another server has taken over the disks. If it's in use, shut this one down."))
    if not _can_decide(is_asking=missing.is_asking):
        return
    was_test = tr("The other server was only a test, and it's off: take the disks back")
    is_snapshot = tr("There's no other server: this data folder is an older copy, from before a recovery")
    choice = _choose(tr("What happened?"), [was_test, is_snapshot] if newer else [was_test])
    if choice == was_test or (choice == is_snapshot and newer and _choose_state(newer, missing, update)):
        if _read_status()["mode"] == "restored":
            recovery.allow_writes(None, missing, are_later_files_kept=True)
        else:
            machine.run_cli("admin", "move", "--cancel", "--force", "--yes")


def _choose_state(newer: Timeline, missing: recovery.MissingNodes, update: DataFolderUpdate) -> bool:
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
    if _has_doubts(newer):
        _tell(_describe_doubt())
    if newer["revokes_keys"]:
        _tell(tr("If you continue from the disks, everyone will need to connect their apps again."))
    if not _can_decide(is_asking=missing.is_asking):
        return False
    has_nothing_to_lose = not (newer["files_only_here"] or newer["is_partial"])
    if not (has_nothing_to_lose and terminal.confirm(tr("Continue from the disks?"))):
        use_disks = tr("Continue from the disks")
        title = tr("The other side's files will be copied back, but not its shares, links, moves or deletions.")
        choice = _choose(title, [use_disks, tr("Continue from the data folder")])
        if choice != use_disks:
            return bool(choice)
    # The restored access keys need the digest key from the disks' kit, so take that first.
    if (local_ids := update.restore()) is not None:
        missing.local_ids = set(local_ids)
        newer = _find_alternative(_compare_with_all_nodes(missing)["timelines"]) or newer
    missing.check_lost(newer["nodes_missing"], newer["made_at"])
    with machine.show_status(tr("Restoring the latest backup…")):
        machine.run_cli("admin", "reconcile", "--use-nodes", "--yes", *missing.lost_flags)
    return True


def _has_doubts(timeline: Timeline) -> bool:
    return bool(timeline["is_partial"] or timeline["nodes_missing"])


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
    emails = [user["email"] for user in _list_users() if not user["disabled_at"]]
    emails.sort(key=lambda email: email != owner)
    _tell(tr("Give each person their own sign-in link. It works once and expires in an hour."))
    for email in emails[:MAX_SIGN_IN_LINKS]:
        if url := recovery.run_admin("sign-in-link", email).get("url"):
            _tell(f"\n{email}\n{url}")
            if email == owner:
                print(qr_code.render_for_terminal(url, has_colors=True))


def _list_users() -> list[dict[str, Any]]:
    return [user for user in recovery.run_admin("--users") if not is_smoke_test_address(user["email"])]


def _can_decide(*, is_asking: bool) -> bool:
    if not is_asking:
        _tell(tr("To decide what to do, run this command in a terminal, without --yes."))
    return is_asking


def _choose(title: str, choices: list[str]) -> str:
    """Return the admin's choice, or "" if they made none. Pressing Enter changes nothing."""
    index = terminal.choose(title, [tr("Don't change anything"), *choices])
    return choices[index - 1] if index else ""


def _compare_with_all_nodes(missing: recovery.MissingNodes) -> dict[str, Any]:
    machine.wait_for(tr("Waiting for the nodes…"), partial(recovery.is_latest_known, missing), NODES_TIMEOUT_S)
    return _compare()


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


def _list_warnings(kinds: Collection[type[admin_warnings.AdminWarning]]) -> list[str]:
    status = _read_status()
    codes = {kind.code for kind in kinds}
    return [text for code, text in zip(status["warning_codes"], status["warnings"], strict=True) if code in codes]


def _tell(message: str) -> None:
    print(*map(render.printable, message.split("\n")), sep="\n", flush=True)
