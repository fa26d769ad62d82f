"""`certs ca ...`: print the CA certificate, and replace the certificate authority (CA) without downtime.

Replacing the CA takes three commands. `add` creates a new CA. Once all nodes trust it, `use` makes it sign
certificates. Once all certificates in use come from the new CA, `remove` deletes the old one.
"""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.admin.role import connect_to_gateway
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.ca_bundle import CA_FILE
from cloudgrpc.common.trust.credentials import CERTS_FOLDER
from cloudgrpc.common.trust.gateway_credentials import open_authority
from cloudgrpc.errors import AuthorityInUse, AuthorityMissing, AuthorityUnknown, CloudError, RemovalUnchecked
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.common.trust.certificate_authority import CertificateAuthority, TrustedCa
    from cloudgrpc.config import Config

PROG = "cloudgrpc certs"

# Time for a new CA to reach all nodes: two heartbeats with the default settings.
PROPAGATION_S = 10

# Time for running processes to renew their certificates.
RENEWAL_S = 60


def show(config: Config, _args: argparse.Namespace, _role_args: argparse.Namespace) -> None:
    """Print the trusted CA certificates. This also works on a node's machine."""
    bundle = private_files.read(config.data_folder / CERTS_FOLDER / CA_FILE, is_secret=False)
    if bundle is None:
        raise AuthorityMissing
    sys.stdout.write(bundle.decode(errors="replace"))
    if sys.stdout.isatty():
        print(
            "Give this file to your users. It isn't secret, and they only need to use it once: cloudgrpc shell --ca "
            "FILE",
            file=sys.stderr,
        )


def list_authorities(config: Config, args: argparse.Namespace, _role_args: argparse.Namespace) -> None:
    known = _load_authority(config).trusted_cas
    if args.json:
        render.print_json(
            [{"authority_id": ca.authority_id, "expires_at": ca.expires_at, "signs": ca.signs} for ca in known]
        )
        return
    render.print_table(
        ["Authority", "Expires", "State"],
        [[ca.authority_id, _format_expiry_date(ca), "signing" if ca.signs else "trusted"] for ca in known],
    )


def add(config: Config, _args: argparse.Namespace, _role_args: argparse.Namespace) -> None:
    added = _load_authority(config).add_ca()
    for line in [
        f"Created certificate authority (CA) {added}. It's trusted, but doesn't sign certificates yet.",
        f"Running nodes will receive it within about {PROPAGATION_S} s. Start any stopped nodes before you continue.",
        (
            f"Anyone who uses --ca also needs the new file before you continue: {format_command('certs ca show')} > "
            "ca.crt"
        ),
        (
            f"Once `{format_command('certs list')}` shows that all nodes trust the new CA, run: "
            f"{format_command('certs ca use', added)}"
        ),
        f"Back up the new CA key with: {format_command('secrets backup FILE')}",
    ]:
        common.print_status(line)


def use(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    """Make a previously added CA the signing CA, after asking for confirmation.

    The prompt lists nodes that may not trust it yet (`nodes_behind`), because they would be locked out. An unreachable
    gateway only adds a warning, because the admin can switch back. `role_args` contains the flags for connecting to
    the gateway.
    """
    authority = _load_authority(config)
    chosen = _find_authority(authority, args.authority_id)
    if chosen.signs:
        common.print_status(f"CA {chosen.authority_id} is already signing certificates. Nothing was changed.")
        return
    terminal.check_can_ask(args)
    listing, error_message = _list_certificates(config, role_args)
    behind = list(listing.nodes_behind) if listing else []
    lines = [
        *(
            [f"These nodes may not trust this CA yet and would need to be invited again: {', '.join(behind)}."]
            if behind
            else []
        ),
        *([f"Couldn't check whether all nodes trust this CA: {error_message}"] if error_message else []),
        "Users with the old --ca file will no longer be able to connect to the gateway.",
    ]
    if not common.confirm_unless_yes(args, [], f"Use {chosen.authority_id} to sign certificates?", warnings=lines):
        return
    authority.use_ca(chosen.authority_id)
    common.print_status(f"CA {chosen.authority_id} is now signing certificates.")
    common.print_status(
        f"The gateway and running nodes will renew their certificates within {RENEWAL_S} s. Check progress with: "
        f"{format_command('certs list')}"
    )
    # The signing CA is first in `trusted_cas`, so the others can be removed later.
    for old_ca in authority.trusted_cas[1:]:
        common.print_status(
            f"Once no certificates are signed by {old_ca.authority_id}, run: "
            f"{format_command('certs ca remove', old_ca.authority_id)}"
        )


def remove(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    """Stop trusting a CA that no longer signs certificates and delete its key, after asking for confirmation.

    The prompt lists nodes whose latest certificate is still valid (`is_good`) and signed by this CA, because they would
    be locked out.

    Raises: AuthorityInUse, RemovalUnchecked.
    """
    authority = _load_authority(config)
    chosen = _find_authority(authority, args.authority_id)
    if chosen.signs:
        raise AuthorityInUse(authority_id=chosen.authority_id)
    terminal.check_can_ask(args)
    listing, error_message = _list_certificates(config, role_args)
    if listing is None:
        raise RemovalUnchecked(key_id=chosen.authority_id, reason=error_message.rstrip("."))
    newest = {cert.node_id: cert for cert in listing.certificates}
    affected_nodes = [
        node for node, cert in newest.items() if cert.is_good and cert.authority_id == chosen.authority_id
    ]
    lines = [
        *(
            [
                (
                    "These nodes still use a certificate signed by this CA and would need to be invited again: "
                    f"{', '.join(affected_nodes)}."
                )
            ]
            if affected_nodes
            else []
        ),
        f"The key for {chosen.authority_id} will be deleted.",
    ]
    if not common.confirm_unless_yes(args, [], f"Stop trusting {chosen.authority_id}?", warnings=lines):
        return
    authority.remove_ca(chosen.authority_id)
    common.print_status(
        f"CA {chosen.authority_id} is no longer trusted. Running nodes will pick up the change within {PROPAGATION_S} "
        "s."
    )
    print(f"Existing connections that use it will close within {rpc.CONNECTION_S / 60:.0f} minutes.")
    common.print_status(
        "Users can keep their current --ca file, or switch to the shorter one from: "
        f"{format_command('certs ca show')} > ca.crt"
    )


def _load_authority(config: Config) -> CertificateAuthority:
    """Return the certificate authority in this data folder. Raises: AuthorityMissing."""
    authority = open_authority(config)
    if authority is None:
        raise AuthorityMissing
    return authority


def _find_authority(authority: CertificateAuthority, authority_id: str) -> TrustedCa:
    """Return the CA with this ID. Raises: AuthorityUnknown."""
    for ca in authority.trusted_cas:
        if ca.authority_id == authority_id.lower():
            return ca
    raise AuthorityUnknown(authority_id=authority_id)


def _list_certificates(config: Config, role_args: argparse.Namespace) -> tuple[pb.ListCertificatesResponse | None, str]:
    """Fetch the list of all certificates from the gateway.

    Return (response, "") on success, or (None, error message) on failure.
    """
    try:
        key = load_admin_key(config)
        with connect_to_gateway(config, role_args) as gateway:
            return gateway.call(gateway.admin.ListCertificates, pb.ListCertificatesRequest(admin_key=key)), ""
    except CloudError as error:
        return None, str(error)


def _format_expiry_date(known: TrustedCa) -> str:
    return time.strftime("%Y-%m-%d", time.localtime(known.expires_at))
