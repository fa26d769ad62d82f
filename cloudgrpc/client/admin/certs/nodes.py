"""`certs invite`, `revoke` and `list`: manage node join codes and certificates through the gateway."""

from __future__ import annotations

import ipaddress
import sys
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.admin.role import connect_to_gateway
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import home_address
from cloudgrpc.common.trust import private_files
from cloudgrpc.core.nodes import join_code
from cloudgrpc.core.nodes.offered_release import SCRIPT
from cloudgrpc.errors import CertificateUnknown, NameTaken
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    from cloudgrpc.config import Config

PROG = "cloudgrpc certs"
SHORT_SERIAL_LENGTH = 12
FILE_EXISTS_MESSAGE = "{path} already exists. Choose a different file for the join code."
NO_DOWNLOAD_WARNING = (
    "This server has no release to download, so install CloudGrpc on that machine first. To offer a download, see "
    "Remote nodes in the manual."
)
COLUMN_TITLES = ["Node", "Certificate", "Authority", "Given", "Expires", "State"]


def invite(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    """Request a single-use join code for a node, and print it or save it to the --to file.

    With --line, the output is the full shell command for the new machine, including the code. --capacity limits how
    much storage the node can provide.
    """
    if args.to and args.to.exists():
        raise NameTaken.with_message(FILE_EXISTS_MESSAGE.format(path=args.to))
    key = load_admin_key(config)
    with connect_to_gateway(config, role_args) as gateway:
        request = pb.InviteNodeRequest(
            admin_key=key, node_id=args.node_id, address=args.address or "", limit_bytes=args.capacity
        )
        reply = gateway.call(gateway.admin.InviteNode, request)
    setup_line = reply.line or format_command("setup node --join -")
    if args.to:
        # With --to, don't show the code on screen.
        setup_line = setup_line.replace(f"echo {reply.code} | ", "")
    # Print only the code to stdout, so that it can be redirected to a file. Skip it if it's already on screen.
    for line in [
        (
            f"This single-use code lets a machine join as {args.node_id} until {render.local_time(reply.expires_at)}. "
            "On that machine, run:"
        ),
        f"  {setup_line}",
        f"On systems other than Debian or Ubuntu, run this and enter the code ({join_code.PREFIX}...) when asked:",
        f"  cloudgrpc node {args.node_id} PORT CAPACITY_GB --host NODE_ADDRESS --join -",
        f"Keep the code private. If you lose it, revoke it with: {format_command('certs revoke', args.node_id)}",
        *([] if SCRIPT in setup_line else [NO_DOWNLOAD_WARNING]),
        *_get_loopback_warnings(reply.address),
        *_describe_direct_access(config),
    ]:
        print(render.printable(line), file=sys.stderr)
    is_on_screen = reply.code in setup_line and sys.stdout.isatty() and sys.stderr.isatty()
    result = reply.line if args.line else reply.code
    if args.to:
        _save_join_code(args.to, result)
    elif args.line or not is_on_screen:
        print(result)


def _save_join_code(path: Path, code: str) -> None:
    """Write the join code to a new file that only the current user can read.

    A file created by redirecting stdout might be readable by other users.

    Raises: NameTaken, LocalFile.
    """
    try:
        private_files.write_new(path, f"{code}\n".encode())
    except FileExistsError as error:
        raise NameTaken.with_message(FILE_EXISTS_MESSAGE.format(path=path)) from error
    print(
        f"Saved the code to {path}, which only you can read. Delete the file after the machine has joined.",
        file=sys.stderr,
    )


def _get_loopback_warnings(address: str) -> list[str]:
    """Return a warning if a join code's gateway address is a loopback address, unreachable from elsewhere."""
    host = address.rpartition(":")[0].strip("[]")
    try:
        is_loopback = ipaddress.ip_address(host).is_loopback
    except ValueError:
        is_loopback = host == "localhost"
    return (
        [
            (
                f"This code only works on this machine because it contains {address}. For other machines, add "
                "--address HOST:PORT"
            )
        ]
        if is_loopback
        else []
    )


def _describe_direct_access(config: Config) -> list[str]:
    """Describe the host and ports that a remote node must reach if the server has no public hostname."""
    host = home_address.with_current_address(config).cluster.gateway_host
    if not host:
        return []
    ports = f"{config.program_port}, {config.gateway.port}, {config.cluster_endpoint[1]}"
    return [
        f"The new machine must be able to reach TCP ports {ports} on {host}.",
        tr("{remedy:change_node_address}"),
    ]


def revoke(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    """Revoke a node's valid certificates (`is_good`) and unused join codes, after asking for confirmation."""
    terminal.check_can_ask(args)
    key = load_admin_key(config)
    node_id = args.node_id
    with connect_to_gateway(config, role_args) as gateway:
        listing = gateway.call(gateway.admin.ListCertificates, pb.ListCertificatesRequest(admin_key=key))
        valid = [item for item in listing.certificates if item.node_id == node_id and item.is_good]
        codes = [item for item in listing.invites if item.node_id == node_id]
        if not valid and not codes:
            raise CertificateUnknown(node_id=node_id)
        lines = [
            *(
                f"{node_id}: certificate {item.serial[:SHORT_SERIAL_LENGTH]}, {_format_validity(item)}"
                for item in valid
            ),
            *(f"{node_id}: join code, valid until {render.local_time(item.expires_at)}" for item in codes),
        ]
        warning = (
            "The gateway will reject this node until you invite it again. Its copies will be restored from other "
            "nodes, and files that have no other copy will be unreadable until it rejoins."
        )
        if not common.confirm_unless_yes(args, lines, "Revoke them?", warnings=[warning]):
            return
        reply = gateway.call(gateway.admin.RevokeNode, pb.RevokeNodeRequest(admin_key=key, node_id=node_id))
    common.print_status(reply.message)
    if reply.invites:
        common.print_status(f"{render.count(reply.invites, 'join code')} can no longer be used.")
    common.print_status(
        f"To let the node rejoin: {format_command('certs invite', node_id)}   To remove it: "
        f"{format_command('admin node remove --lost', node_id)}"
    )


def show(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    """Print the certificates, unused join codes and CAs.

    Without --all, only each node's latest certificate is shown. `nodes_behind` lists the nodes that may not have
    received the current list of CAs yet.
    """
    key = load_admin_key(config)
    with connect_to_gateway(config, role_args) as gateway:
        listing = gateway.call(gateway.admin.ListCertificates, pb.ListCertificatesRequest(admin_key=key))
    newest = {item.node_id: item.serial for item in listing.certificates}
    shown = [item for item in listing.certificates if args.all or newest[item.node_id] == item.serial]
    if args.json:
        render.print_json(_to_json(listing, shown))
        return
    if shown:
        render.print_table(COLUMN_TITLES, [_format_row(item) for item in shown])
    elif listing.authorities:
        print("No nodes have certificates yet.")
        common.print_status(f"Invite a node with: {format_command('certs invite NODE_ID')}")
    for item in listing.invites:
        common.print_status(
            f"A join code for {item.node_id}, created by {item.created_by}, is valid until "
            f"{render.local_time(item.expires_at)}."
        )
    for authority in listing.authorities:
        signs = "signs certificates" if authority.signs else "is trusted"
        common.print_status(f"CA {authority.authority_id} {signs} until {render.local_time(authority.expires_at)}.")
    if not listing.authorities:
        print(
            "The gateway has no certificate authority (CA). Either it doesn't use TLS, or the CA is on another machine."
        )
        common.print_status(f"Create one on the gateway's machine with: {format_command('certs init')}")
    if listing.nodes_behind:
        common.print_status(f"These nodes may not trust every CA yet: {', '.join(listing.nodes_behind)}.")


def _format_row(certificate: pb.CertificateInfo) -> list[str]:
    return [
        render.printable(certificate.node_id),
        certificate.serial[:SHORT_SERIAL_LENGTH],
        certificate.authority_id,
        render.local_time(certificate.issued_at),
        render.local_time(certificate.expires_at),
        _format_state(certificate),
    ]


def _format_state(certificate: pb.CertificateInfo) -> str:
    if certificate.revoked_at:
        return f"revoked {render.local_time(certificate.revoked_at)}"
    return "valid" if certificate.is_good else "expired"


def _format_validity(certificate: pb.CertificateInfo) -> str:
    return f"valid until {render.local_time(certificate.expires_at)}"


def _to_json(listing: pb.ListCertificatesResponse, shown: list[pb.CertificateInfo]) -> dict[str, object]:
    """Return certificates, join codes and CAs as JSON data. Times are in UTC, and null means never."""
    return {
        "certificates": [
            {
                "node_id": item.node_id,
                "serial": item.serial,
                "authority_id": item.authority_id,
                "issued_at": item.issued_at,
                "expires_at": item.expires_at,
                "revoked_at": item.revoked_at or None,
                "is_good": item.is_good,
            }
            for item in shown
        ],
        "invites": [
            {
                "node_id": item.node_id,
                "created_at": item.created_at,
                "created_by": item.created_by,
                "expires_at": item.expires_at,
            }
            for item in listing.invites
        ],
        "authorities": [
            {"authority_id": item.authority_id, "expires_at": item.expires_at, "signs": item.signs}
            for item in listing.authorities
        ],
        "nodes_behind": list(listing.nodes_behind),
    }
