"""Restore a server's secrets and database, and make it writable. `recovery_flow` decides which steps are needed."""

from __future__ import annotations

import json
import re
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.base import deployment
from cloudgrpc.client.admin.commands import node_backups, restored_access
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.common.language import format_name_list, tr, translate
from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.core.monitoring.admin_warnings import BackupForged, DatabaseEmpty
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import machine
from cloudgrpc.host.setup.service_user import HOME

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterable, Sequence

# The IDs that `setup` gives to nodes on the server's own disks.
LOCAL_NODE_ID = re.compile(r"local\d+")

NODES_TIMEOUT_S = 180
COMPARE_TIMEOUT_S = 3600

# If the old server is still responding, a node may stay connected to it for this long.
CONNECT_TIMEOUT_S = rpc.CONNECTION_S + NODES_TIMEOUT_S


class MissingNodes:
    """Decides whether a recovery should wait for a node that hasn't connected, or continue without it.

    `lost_ids` are the nodes that are permanently lost, and `local_ids` are the nodes running on this machine.
    `is_asking` is whether the admin can be prompted.
    """

    def __init__(self, lost_ids: Iterable[str], local_ids: Iterable[str], *, is_asking: bool) -> None:
        self.lost_ids = set(lost_ids)
        self.is_asking = is_asking
        self.local_ids = set(local_ids)

    @classmethod
    def from_flags(cls, args: argparse.Namespace, local_ids: Iterable[str]) -> MissingNodes:
        lost_ids = (args.lost or "").replace(",", " ").split()
        return cls(lost_ids, local_ids, is_asking=terminal.can_ask() and not args.yes)

    @property
    def lost_flags(self) -> list[str]:
        return [f"--lost={node_id}" for node_id in sorted(self.lost_ids)]

    def can_connect(self, node_ids: Iterable[str]) -> bool:
        """Return whether any of these nodes may still connect, and so is worth waiting for.

        A lost node can't. Nor can a node from the server's own disks (`LOCAL_NODE_ID`), unless it's running on this
        machine.
        """
        awaited_ids = set(node_ids) - self.lost_ids
        return any(node_id in self.local_ids or not LOCAL_NODE_ID.fullmatch(node_id) for node_id in awaited_ids)

    def confirm_lost(self, node_ids: Iterable[str], made_at: str) -> bool:
        """Return whether all these nodes are permanently lost, asking if necessary. `made_at` is the backup time."""
        for node_id in sorted(set(node_ids) - self.lost_ids):
            if not self.is_asking:
                return False
            print(
                tr(
                    "Another disk ({node}) is missing or can't be read.\n"
                    "Without it, your files will be restored as they were on {time}.",
                    node=render.printable(node_id),
                    time=render.local_time(made_at),
                ),
                flush=True,
            )
            if not terminal.confirm(tr("Is that disk permanently lost?")):
                return False
            self.lost_ids.add(node_id)
        return True

    def check_lost(self, node_ids: Sequence[str], made_at: str) -> None:
        """Like `confirm_lost`, but stop the recovery if a node isn't lost. Raises: SetupFailed."""
        if not self.confirm_lost(node_ids, made_at):
            raise SetupFailed(
                reason=tr(
                    "there may be newer files on {nodes}; connect and mount the missing disks or, if they're "
                    "permanently lost, add --lost {nodes}",
                    nodes=",".join(node_ids),
                )
            )


def describe_takeover() -> str:
    return tr(
        "A recovery takes over the disks, and the original server will stop accepting changes when it sees them. To "
        "test your backup without changing the disks, press Ctrl+C and run: {cloudgrpc:export FOLDER --from DISK}"
    )


def get_status() -> dict[str, Any]:
    """Return the status of this machine's gateway, or {} if it does not answer."""
    return dict(run_admin("--status"))


def restore_secrets(kit: dict[str, bytes]) -> None:
    """Restore the secrets from a recovery kit, unless the machine has different ones. Raises: SetupFailed."""
    secrets = {name: content for name, content in kit.items() if name not in secrets_backup.SETTINGS_FILES}
    # Copy the kit to a location that the service user can read.
    copy = HOME / "restored.kit"
    machine.write(copy, secrets_backup.build_archive(secrets), is_private=True)
    try:
        machine.run_cli("secrets", "restore", str(copy))
    finally:
        copy.unlink()


def wait_for_any_node() -> None:
    """Wait for a node, because the backups are stored on them. Raises: SetupFailed."""
    if not machine.wait_for(tr("Waiting for the nodes…"), lambda: run_admin("--nodes"), CONNECT_TIMEOUT_S):
        raise SetupFailed(
            reason=tr(
                "no nodes connected; check that the domain points to this server and that the port for nodes is open"
            )
        )


def finish_move(move_backup: str, missing: MissingNodes) -> None:
    """Restore the final backup that `cloudgrpc move` made on the old server, and make this one writable.

    Steps that are already done are skipped. Raises: SetupFailed.
    """
    wait_for_any_node()
    if DatabaseEmpty.code in get_status()["warning_codes"]:
        machine.wait_for(
            tr("Waiting for a node that has the final backup…"),
            lambda: _get_backup_time(move_backup),
            CONNECT_TIMEOUT_S,
        )
        machine.run_cli("admin", "move", "--from", move_backup, "--yes")
    if (mode := get_status()["mode"]) == "moving":
        print(
            tr(
                "This server is using the old server's database. Stop the gateways on the old server, then run this "
                "command on the new server: {cloudgrpc:move --cancel}"
            )
        )
    elif mode == "restored":
        allow_writes(move_backup, missing)


def restore_latest(missing: MissingNodes) -> None:
    waiting = tr("Waiting for all nodes, because any of them could have the latest backup…")
    machine.wait_for(waiting, partial(is_latest_known, missing), NODES_TIMEOUT_S)
    listing = run_admin("backups")
    backups = listing.get("backups", ())
    for backup in backups:
        if backup["gap_until"]:
            print(node_backups.format_gap(backup["made_at"], backup["gap_until"]))
    for node_id in listing.get("nodes_suspect", ()):
        print(translate(BackupForged(node_id=node_id)))
    if backups:
        missing.check_lost(listing["nodes_missing"], backups[0]["made_at"])
    output = _restore_first_readable(backups[0]["name"] if backups else "", missing)
    for line in output.split("\n"):
        if line.startswith(restored_access.REVOCATIONS_LABEL) and line != restored_access.format_revocations({}):
            print(line, flush=True)


def _restore_first_readable(newest_name: str, missing: MissingNodes) -> str:
    """Restore the newest backup, or offer earlier ones if that fails. Return the output. Raises: SetupFailed."""
    name = "newest"
    failed_names = {newest_name}
    while True:
        try:
            with machine.show_status(tr("Restoring the latest backup…")):
                return machine.run_cli("admin", "backups", "--restore", name, "--yes", *missing.lost_flags)
        except SetupFailed as error:
            # A backup that turned out to be damaged is no longer listed, and neither is its log.
            others = [
                backup for backup in run_admin("backups").get("backups", ()) if backup["name"] not in failed_names
            ]
            if not (others and missing.is_asking):
                raise
            print(render.printable(str(error.reason).replace("\n", " ")), flush=True)
            question = tr("Restore the backup from {time} instead?", time=render.local_time(others[0]["made_at"]))
            if not terminal.confirm(question):
                raise SetupFailed(reason=tr("the recovery was cancelled")) from error
            name = others[0]["name"]
            failed_names.add(name)


def allow_writes(move_backup: str | None, missing: MissingNodes, *, are_later_files_kept: bool = False) -> None:
    """Make the restored, read-only server writable once its nodes have been compared with the backup.

    `move_backup` is the name of the backup for a planned move, or None if the server was lost. `later_chunks` counts
    the chunks of files stored after the backup. Allowing writes loses those files, so an admin has to confirm it;
    otherwise the server stays read-only. `are_later_files_kept` means they're on a timeline, so they can still be
    copied back. Raises: SetupFailed.
    """
    # A restore marks every node as offline, and the comparison only waits for online nodes.
    machine.wait_for(
        tr("Waiting for the nodes to reconnect…"),
        lambda: get_status()["can_write"] if move_backup else not missing.can_connect(list_offline_node_ids()),
        NODES_TIMEOUT_S,
    )
    machine.wait_for(tr("Comparing the nodes with the backup…"), _is_compared, COMPARE_TIMEOUT_S)
    report = run_admin("reconcile")
    if move_backup and _get_backup_time(move_backup) != report.get("backup_made_at"):
        raise SetupFailed(
            reason=tr(
                "this server was restored from a backup other than {backup}; start again on an empty server",
                backup=move_backup,
            )
        )
    made_at = render.local_time(report.get("backup_made_at") or "")
    if would_lose_files := not (move_backup or are_later_files_kept) and report.get("later_chunks"):
        print(
            tr(
                "Some files were stored after the backup made on {time}. If you allow changes on this server, those "
                "files will be lost.",
                time=made_at,
            )
        )
        print(_describe_move(), flush=True)
    may_open = not would_lose_files or (
        missing.is_asking and terminal.confirm_change(tr("Is the old server permanently lost?"))
    )
    skips_damage = bool(may_open and not move_backup and report.get("has_unreadable_changes"))
    if skips_damage:
        may_open = _confirm_unreadable_changes(made_at, is_asking=missing.is_asking)
    # Nothing is missing after a move, so there's no need to wait for any node or payment.
    must_force = move_backup or (may_open and _is_ready_to_force(report, missing, skips_damage=skips_damage))
    force = ["--force"] if must_force else []
    if may_open and machine.wait_for(
        tr("Waiting for the server to accept changes…"), lambda: run_admin("reconcile", "--open", "--yes", *force), 30
    ):
        if move_backup:
            print(tr("The move to this server is complete."))
        elif are_later_files_kept:
            print(tr("The server accepts changes again. Everyone will need to sign in."))
        else:
            print(
                tr("The server was restored to its state on {time}. Everyone will need to sign in again.", time=made_at)
            )
            if would_lose_files or must_force:
                print(tr("Any later changes aren't included. See also: {cloudgrpc:admin restored-access}"))
        if run_admin("--payments", "--attention").get("payments"):
            print(tr("Some payments need your decision. To review them, run: {cloudgrpc:admin --payments --attention}"))
    else:
        _explain_read_only(may_open=bool(may_open))


def _explain_read_only(*, may_open: bool) -> None:
    if waiting_ids := run_admin("reconcile").get("nodes_waiting"):
        nodes = render.printable(format_name_list(waiting_ids))
        print(tr("The server is read-only until it has checked {nodes}. {remedy:allow_changes}", nodes=nodes))
        if set(waiting_ids) & list_offline_node_ids():
            print(tr("Connect any missing disks first."))
    elif not may_open:
        print(tr("The server was restored, but it's read-only. {remedy:allow_changes}"))
    else:
        # Another recovery wouldn't help, for example with payments that can't be checked.
        print(
            tr(
                "The server was restored, but it's read-only. To find out why and allow changes, run: "
                "{cloudgrpc:admin reconcile}"
            )
        )


def _describe_move() -> str:
    if deployment.has_no_systemd():
        return tr("If the old server still works, answer no, and copy its data folder here instead.")
    return tr(
        "If the old server is still running, point the domain back to it and run {cloudgrpc:move} on it. Then "
        "start the recovery again on an empty server."
    )


def _confirm_unreadable_changes(made_at: str, *, is_asking: bool) -> bool:
    print(
        tr(
            "Some changes made after {time} are damaged, or need a newer version or recovery kit. Without them, files "
            "and payments may be missing, and revoked links or shares may work again.",
            time=made_at,
        ),
        flush=True,
    )
    return is_asking and terminal.confirm(tr("Continue without those changes?"))


def _is_ready_to_force(report: dict[str, Any], missing: MissingNodes, *, skips_damage: bool) -> bool:
    """Return whether only lost nodes, or damage that the admin has accepted, are keeping the server read-only.

    `report` is `admin reconcile` output.
    """
    unchecked_ids = report.get("nodes_waiting", ())
    if not (unchecked_ids or skips_damage) or not missing.confirm_lost(
        set(unchecked_ids) & list_offline_node_ids(), report["backup_made_at"]
    ):
        return False

    def is_rest_checked() -> bool:
        # The caller will use --force to stop waiting for the lost nodes. That also skips reconciling the payments, so
        # wait until they and the other nodes have been checked.
        progress = run_admin("reconcile")
        return (
            bool(progress) and not progress["payments_unchecked"] and {*progress["nodes_waiting"]} <= missing.lost_ids
        )

    return machine.wait_for(tr("Waiting for the server to accept changes…"), is_rest_checked, NODES_TIMEOUT_S)


def _get_backup_time(name: str) -> str:
    return next((backup["made_at"] for backup in run_admin("backups").get("backups", ()) if backup["name"] == name), "")


def is_latest_known(missing: MissingNodes) -> bool:
    listing = run_admin("backups")
    return bool(listing and listing["backups"] and not missing.can_connect(listing["nodes_missing"]))


def _is_compared() -> bool:
    return set(run_admin("reconcile").get("nodes_waiting", ())) <= list_offline_node_ids()


def list_offline_node_ids() -> set[str]:
    return {node["node_id"] for node in run_admin("--nodes") if node["status"] == "offline"}


def run_admin(*words: str) -> Any:
    return json.loads(machine.try_run_cli("admin", *words, "--json") or "{}")
