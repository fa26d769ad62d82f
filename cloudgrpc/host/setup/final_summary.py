"""Print the closing summary of `setup`: what changed, and the one thing to do next."""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.terminal import qr_code, render
from cloudgrpc.common.language import format_name_list, tr
from cloudgrpc.common.network import home_address
from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.host.doctor.checks_public import diagnose_web_app
from cloudgrpc.host.setup import address, gateways, local_nodes, machine, nightly_export, recovery_sheet
from cloudgrpc.host.setup.address import ServerAccessMode
from cloudgrpc.host.setup.address_change import describe_kept_home_url
from cloudgrpc.host.setup.service_user import HOME, RECORDS

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

KIT = HOME / secrets_backup.SETUP_KIT_FILE
# On a server that doesn't sell storage, this marker file exists from the first run until the admin's account is
# created.
PENDING_ACCOUNT_FILE = RECORDS / "first-account"
GATEWAY_TIMEOUT_S = 30


@dataclass
class SetupOutcome:
    """What a run of `setup` has done."""

    # The settings from before the run.
    before: Config
    is_first_run: bool
    is_recovery: bool
    has_new_export: bool
    damaged_folders: list[Path]
    # One sentence per change.
    results: list[str] = field(default_factory=list)


def show(config: Config, outcome: SetupOutcome) -> None:
    listing = _query_gateway("admin", "--nodes", "--json")
    statuses = {node["node_id"]: node["status"] for node in json.loads(listing or "[]")}
    print()
    _show_address(config, outcome)
    _show_results(outcome)
    if config.campay.mode and (outcome.is_first_run or _has_changed(config, outcome, "campay", "web")):
        print(tr("Add this webhook URL in Campay:  {url}/webhooks/campay", url=config.web.public_url))
    if not listing:
        print(tr("Warning: couldn't list the storage nodes. To find out why, run:  {cloudgrpc:doctor}"))
    elif not statuses:
        print(tr("The server can't store files yet because it has no storage nodes."))
    has_one_copy = bool(listing and config.cluster.accepted_copies) and _count_working(statuses) == 1
    if has_one_copy:
        print(tr("There's only ONE copy of each file. If the disk it's on fails, the file will be lost."))
    if listing and (outcome.is_recovery or not outcome.is_first_run):
        _show_waiting_settings()
    recovery_sheet.warn_if_no_code(config)
    nightly_export.warn_if_disabled()

    if listing and not config.cluster.accepted_copies and len(statuses) <= config.cluster.replication_factor:
        _show_next_node(config, set(statuses))
    if PENDING_ACCOUNT_FILE.exists():
        _show_first_account(config)
    elif step := _choose_next_step(config, outcome, has_one_copy=has_one_copy):
        for line in step.splitlines():
            print(render.printable(line))


def _show_waiting_settings() -> None:
    """Say which lower values haven't applied yet because they can delete data."""
    settings = json.loads(_query_gateway("admin", "retention", "--json") or "[]")
    if names := ", ".join(setting["name"] for setting in settings if setting["lower_value"]):
        print(
            tr(
                "Lowering these settings can delete data, so the changes will be delayed for up to 7 days: {names}",
                names=names,
            )
        )
        print(tr("To review and apply them now, run:  {cloudgrpc:admin retention --confirm}"))


def _query_gateway(*words: str) -> str:
    """Return a cloudgrpc command's output, or "" if it keeps failing.

    Setup has already succeeded, so an unresponsive gateway shouldn't make it fail.
    """
    return machine.wait_for(tr("Waiting for the gateway…"), lambda: machine.try_run_cli(*words), GATEWAY_TIMEOUT_S)


def _show_results(outcome: SetupOutcome) -> None:
    for line in outcome.results:
        print(render.printable(line))
    # A node resumes by itself when its disk returns, so `setup` can't tell which disk was missing. Confirm them all.
    if not (outcome.is_first_run or outcome.is_recovery) and (folders := local_nodes.list_folders_if_all_working()):
        names = format_name_list([str(folder) for folder in folders])
        print(tr("All storage disks are connected: {folders}.", folders=names))


def _has_changed(config: Config, outcome: SetupOutcome, *sections: str) -> bool:
    return any(getattr(config, name) != getattr(outcome.before, name) for name in sections)


def _count_working(statuses: dict[str, str]) -> int:
    """Count the nodes that can store files.

    Local nodes are checked directly, because the gateway takes a few seconds to notice a change.
    """
    local_ids = local_nodes.read_installed().keys()
    remote_ids = [node_id for node_id, status in statuses.items() if node_id not in local_ids and status != "offline"]
    return len(remote_ids) + len(local_nodes.working_ids())


def _show_address(config: Config, outcome: SetupOutcome) -> None:
    """Print the server's address. Advice about the address is only shown when it's new."""
    url = config.web.public_url
    access_mode = address.get_reach(config)
    is_new = outcome.is_first_run or url != outcome.before.web.public_url
    local_urls = [other for other in config.web.other_urls if home_address.is_local_url(other)]
    print(tr("CloudGrpc is running at {address}", address=format_name_list([url, *local_urls])))
    if access_mode is ServerAccessMode.HOME and is_new and not outcome.is_recovery:
        print(
            tr(
                "The server is only available on your home network, without HTTPS. Reserve its IP address in your "
                "router's settings."
            )
        )
    elif access_mode is ServerAccessMode.TUNNEL:
        _show_tunnel(config, is_new=is_new)
    elif access_mode is ServerAccessMode.PUBLIC:
        _show_public(config, is_new=is_new)
    if config.site.sells and (is_new or not outcome.before.site.sells):
        key_file = HOME / config.data.folder / "secrets/admin.key"
        print(tr("Admin console:  {url}/admin   (sign in with the key in {path})", url=url, path=key_file))
        if outcome.is_first_run and not (outcome.is_recovery or config.site.join):
            print(tr("Sign-up is by invitation. To let anyone sign up, run:  {cloudgrpc:admin site set --join open}"))


def _show_public(config: Config, *, is_new: bool) -> None:
    # `cluster_place` is the host and port that nodes connect to. Each additional gateway process uses the next port.
    ports = ", ".join(str(config.cluster_endpoint[1] + offset) for offset in range(config.gateway.processes))
    print(tr("Open these TCP ports in your firewall:  80, 443, and {ports} for nodes", ports=ports))
    count = gateways.compute_recommended_count()
    if config.database.host and config.gateway.processes < count:
        print(
            tr(
                "To use more of this server's CPU cores, run:  {cloudgrpc:setup --set gateway.processes=$count}",
                count=count,
            )
        )
    if config.web.former_hosts and is_new:
        _show_former_hosts(", ".join(config.web.former_hosts))


def _show_former_hosts(former: str) -> None:
    print(
        tr(
            """
The server is also still available at {former_address}. Keep that address pointing \
to this server, because it's still used by:
  - links, apps and shells set up before the change
  - the webhook, until you update its URL in Campay
  - offline nodes and older nodes; to list them, run:  {cloudgrpc:admin --status}
  - recovery kits created before the change (your recovery code is still valid)
Passkeys created before the change no longer work. Users can sign in with an emailed code and add new passkeys.
Once the old domain has expired, run:  {cloudgrpc:setup --set 'web.former_hosts=[]'}""",
            former_address=former,
        )
    )


def _show_tunnel(config: Config, *, is_new: bool) -> None:
    for line in describe_kept_home_url(config) if is_new else []:
        print(line)
    problem = diagnose_web_app(config)
    if is_new or problem:
        target = f"http://localhost:{address.plain_port(config)}"
        print(tr("Point your tunnel or VPN to:  {target}", target=target))
    if problem:
        print(tr("Your tunnel or VPN isn't reaching the server yet: {reason}", reason=problem))


def _choose_next_step(config: Config, outcome: SetupOutcome, *, has_one_copy: bool) -> str:
    """Return the most urgent next step after this run, or "" if there isn't one."""
    if outcome.damaged_folders:
        return tr(
            "Next: replace the damaged disk. Unmount {folder}, mount a new disk there, and run:  {cloudgrpc:setup}",
            folder=outcome.damaged_folders[0],
        )
    destination = nightly_export.read_installed()
    if destination and outcome.has_new_export and not outcome.is_recovery:
        return tr(
            "Next: start the first export by running:  {command}",
            command=nightly_export.format_export_command(destination),
        )
    if config.cluster.gateway_host not in {"", outcome.before.cluster.gateway_host, address.get_host(config)}:
        return "\n".join(
            [
                _describe_remote_node_ports(config),
                tr("Next: invite a remote node by running:  {cloudgrpc:certs invite NAME}"),
            ]
        )
    if has_one_copy:
        return _suggest_second_disk()
    if not outcome.is_first_run and config.web.public_url != outcome.before.web.public_url:
        return tr("Next: sign in at the new address in your browsers and apps.")
    return ""


def _suggest_second_disk() -> str:
    if missing := local_nodes.find_missing_disks():
        return tr("Next: reconnect or replace the disk at {folder}, and run:  {cloudgrpc:setup}", folder=missing[0])
    return tr("Next: mount another disk, and run:  {cloudgrpc:setup}")


def _describe_remote_node_ports(config: Config) -> str:
    ports = f"{config.program_port}, {config.gateway.port}, {config.cluster_endpoint[1]}"
    return tr(
        "Remote nodes must be able to reach {host} on TCP ports {ports}.", ports=ports, host=config.cluster.gateway_host
    )


def _show_next_node(config: Config, used_ids: set[str]) -> None:
    """Create a join code for the next node, and print instructions for using it."""
    node_id = next(name for number in range(1, len(used_ids) + 2) if (name := f"node{number}") not in used_ids)
    command = _query_gateway("certs", "invite", node_id, "--line").strip()
    print(
        tr(
            "\n"
            "Files are stored on nodes. You need one node for each copy ({copies} in total), plus a spare in case a "
            "node fails.",
            copies=config.cluster.replication_factor,
        )
    )
    if command:
        print(tr("To add a node, run this command within 15 minutes on a machine with a disk for storing files:"))
        print(f"  {command}")
    else:
        print(tr("Warning: couldn't create the command for adding a node."))
    if config.cluster.gateway_host:
        print(_describe_remote_node_ports(config))
    print(tr("To get a command for each additional node, run:  {cloudgrpc:certs invite NAME}"))


def _sign_in_command(config: Config) -> str:
    return format_command("admin sign-in-link", config.alerts.emails[0])


def _show_first_account(config: Config) -> None:
    """Create the admin's account once there's a node to store it on.

    The sign-in link is only printed to a terminal, so that it doesn't end up in a log.
    """
    email = config.alerts.emails[0]
    command = _sign_in_command(config)
    link = json.loads(machine.try_run_cli("admin", "sign-in-link", email, "--json") or "{}")
    if "url" not in link:
        print(tr("\nOnce the server has a node, create your own account by running:  {command}", command=command))
        return
    PENDING_ACCOUNT_FILE.unlink()
    if not sys.stdout.isatty():
        print(tr("\nYour account is {email}. To get a sign-in link, run:  {command}", email=email, command=command))
        return
    print(tr("Next: to sign in, scan this QR code with your phone or open the link. The link only works once."))
    print(qr_code.render_for_terminal(link["url"], has_colors=True))
    print(link["url"])
