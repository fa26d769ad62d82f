"""`certs init`: create the cluster's CA and the gateway's certificate, and back up the secrets."""

from __future__ import annotations

import contextlib
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.languages import placeholders
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority, to_general_name
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import certify, list_default_names, open_authority
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.common.trust.secrets import (
    ADMIN,
    CLUSTER,
    DIGEST,
    MASTER,
    ensure_master_keys,
    ensure_shared_secret,
    is_generated,
)
from cloudgrpc.errors import CloudError, LocalFile, UsageWrong

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config

MASTER_KEY_WARNING = """Stored files are encrypted with the master key (secrets/master.key in this data folder).
If you lose this key, you'll lose all files, even if you still have the nodes and a metadata backup.
Back it up now, along with the other secrets and the CA key, preferably to removable media."""
BACKUP_REMINDER = "Back up the secrets soon with: {cloudgrpc:secrets backup FILE}"
DATABASE = "metadata.sqlite3"


def init(config: Config, args: argparse.Namespace, _role_args: argparse.Namespace) -> None:
    """Create the CA and the gateway's certificate if they're missing, and offer to back up the secrets.

    Later runs keep the CA, and only reissue the certificate if the hostnames have changed.
    """
    if not (args.yes or args.backup or terminal.can_ask()):
        raise UsageWrong(
            reason=(
                "can't ask for confirmation without a terminal; add --yes, or add --backup FILE to back up the secrets"
            )
        )
    for name in args.names:
        # Reject an invalid hostname before anything is created.
        to_general_name(name)
    if args.backup and not _make_secrets(config):
        reason = "the gateway creates the secrets when it first starts; omit --backup and run this afterwards"
        raise LocalFile(
            path=args.backup, reason=f"can't be written yet because {reason}: {format_command('secrets backup FILE')}"
        )
    folder = config.data_folder / CERTS_FOLDER
    is_new = open_authority(config) is None
    authority = CertificateAuthority.create(folder, config.tls.certificate_days)
    credentials = Credentials.open(folder, GATEWAY_IDENTITY)
    names = _collect_hostnames(config, credentials, args.names)
    is_first = credentials is None
    if credentials is None or set(names) != set(credentials.names):
        credentials = credentials or Credentials(folder, GATEWAY_IDENTITY)
        certify(authority, credentials, names)
    _print_created(config, authority, credentials, is_new=is_new)
    _offer_backup(config, args, is_due=is_new or is_first)
    _print_next_steps(config, is_running=not is_first and not is_new)


def _collect_hostnames(config: Config, credentials: Credentials | None, requested: list[str]) -> list[str]:
    names = [*requested, *(credentials.names if credentials else list_default_names(config))]
    return list(dict.fromkeys(name.strip("[]").lower().rstrip(".") for name in names))


def _print_created(config: Config, authority: CertificateAuthority, credentials: Credentials, *, is_new: bool) -> None:
    signer = authority.trusted_cas[0]
    status = "was created and is" if is_new else "already exists and is"
    _print_line(
        f"The cluster's certificate authority (CA) {signer.authority_id} {status} valid until "
        f"{_format_date(signer.expires_at)}."
    )
    _print_line(
        f"The gateway's certificate is valid until {_format_date(credentials.expires_at)} and renews automatically. "
        "It covers:"
    )
    _print_line(f"  {', '.join(credentials.names)}")
    _print_line(
        f"The files are in {config.data_folder / CERTS_FOLDER}. The keys stay on this machine unless you copy them."
    )


def _offer_backup(config: Config, args: argparse.Namespace, *, is_due: bool) -> None:
    """Back up the secrets to the --backup file, prompt for a file or, with --yes, just remind the admin.

    `is_due` means that this run created the CA or the gateway's first certificate, which isn't in any backup yet. The
    master key warning only appears if that key is generated here and is used to encrypt files.
    """
    if args.backup is None and not is_due:
        return
    if not _make_secrets(config):
        _print_line("")
        _print_line(
            "After you start the gateway for the first time, back up its secrets with: "
            f"{format_command('secrets backup FILE')}"
        )
        return
    if is_generated(config, MASTER) and config.encryption.at_rest:
        _print_line("")
        for line in MASTER_KEY_WARNING.splitlines():
            _print_line(line)
    if args.backup is not None:
        _back_up(config, args.backup)
    elif args.yes:
        _print_line(placeholders.fill(BACKUP_REMINDER, {}))
    else:
        _ask_and_back_up(config)


def _ask_and_back_up(config: Config) -> None:
    while answer := terminal.ask("Save the backup as (press Enter to do this later): "):
        try:
            _back_up(config, Path(answer))
        except CloudError as error:
            render.print_failure(error)
        else:
            return
    _print_line(placeholders.fill(BACKUP_REMINDER, {}))


def _back_up(config: Config, file: Path) -> None:
    _print_line(f"Saved to {file}: {', '.join(secrets_backup.back_up(config, file))}.")
    _print_line("Anyone with this file has full access. Without it, you can't recover from a lost disk.")


def _make_secrets(config: Config) -> bool:
    """Create the secrets for a backup, as the gateway would on first start. Return whether they now exist.

    Create nothing if a database may already exist: its files may need an older master key, which must be restored
    instead. A master key from the settings (not `is_generated`) counts as existing.
    """
    if config.database.host or (config.data_folder / DATABASE).exists():
        return (config.data_folder / "secrets" / "master.key").exists() or not is_generated(config, MASTER)
    for key in (CLUSTER, DIGEST, ADMIN):
        ensure_shared_secret(config, key)
    ensure_master_keys(config)
    return True


def _print_next_steps(config: Config, *, is_running: bool) -> None:
    """Explain how to start using TLS.

    `is_running` means that the certificates already existed, so TLS may already be in use.
    """
    host, port = config.cluster_endpoint
    _print_line("")
    if is_running:
        _print_line("If the gateway already uses TLS, it will load the new certificate automatically.")
    else:
        _print_line("Start or restart the gateway. It will then accept only TLS connections, from clients")
        _print_line(
            f"on {rpc.address(config.gateway.host, config.gateway.port)} and from nodes on {rpc.address(host, port)}."
        )
    _print_line(f"Every node, including existing ones, needs a join code:   {format_command('certs invite NODE_ID')}")
    _print_line(
        "Each client needs the CA certificate once:   cloudgrpc shell --ca ca.crt   (get it with: "
        f"{format_command('certs ca show')} > ca.crt)"
    )


def _format_date(seconds: float) -> str:
    return time.strftime("%Y-%m-%d", time.localtime(seconds))


def _print_line(line: str) -> None:
    with contextlib.suppress(BrokenPipeError):
        print(render.printable(line), file=sys.stdout)
