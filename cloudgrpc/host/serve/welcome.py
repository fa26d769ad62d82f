"""Tell the admin where the server is running, how to sign in, and what still puts their files at risk."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.terminal import qr_code, recovery_sheet
from cloudgrpc.common.language import current_locale, tr, translate
from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.common.trust.newer_codes import NewerCodes
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secrets import ADMIN, secret_path, secrets_folder
from cloudgrpc.core.accounts.site import INVITATION
from cloudgrpc.core.monitoring.admin_warnings import RecoveryCodeOutdatedWarning
from cloudgrpc.host.serve import disks
from cloudgrpc.host.serve.health import open_admin_client
from cloudgrpc.host.serve.options import report
from cloudgrpc.host.serve.state import edit_state, read_state
from cloudgrpc.host.setup.address_change import describe_kept_home_url

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.config import Config


def show(config: Config, notes: Sequence[str]) -> None:
    """Print the summary of a server that has passed its file test. Raises: CloudError."""
    state = read_state(config.data_folder)
    url = config.web.public_url
    lines = ["", tr("CloudGrpc is running at {address}", address=url)]
    if state.is_home_open:
        lines += describe_kept_home_url(config)
    if url.startswith("https:"):
        lines.append(tr("Point your reverse proxy or tunnel to port {port}, using plain HTTP.", port=config.web.port))
    if config.web.admin:
        key_file = secret_path(config, ADMIN) or "[admin] key"
        lines.append(tr("Admin console:  {url}/admin   (sign in with the key in {path})", url=url, path=key_file))
    lines += [*notes, *disks.describe_risks(state, config.data_folder)]
    with open_admin_client(config) as client:
        if len(state.disks) == 1 and len(client.nodes()) == 1:
            lines.append(tr("There's only ONE copy of each file. If the disk it's on fails, the file will be lost."))
        link = _create_first_link(client, config) if state.is_owner_pending else ""
        if link and client.site().settings.join == INVITATION:
            lines.append(
                tr("Sign-up is by invitation. To let anyone sign up, run:  {cloudgrpc:admin site set --join open}")
            )
    keys = SealingKeys(secrets_folder(config))
    if keys.is_code_awaited():
        lines += ["", recovery_sheet.describe_awaited_code()]
    elif not (keys.load_confirmed_key() or secrets_backup.read_saved_fingerprints(config)):
        lines.append(
            tr(
                "\n"
                "You haven't confirmed a recovery code. If you lose the data folder now, ALL files will be lost.\n"
                "Get a code in the admin console, or run:  {command}",
                command=format_command("secrets", "code"),
            )
        )
    if newer_codes := NewerCodes(config).find():
        warning = RecoveryCodeOutdatedWarning(node_id=newer_codes[0].node_id)
        lines += ["", translate(warning), current_locale().advice(warning)]
    report("\n".join(lines))
    if link:
        _show_link(link, config.alerts.emails[0])


def _create_first_link(client: AdminClient, config: Config) -> str:
    """Return a sign-in link for the owner, or "" once they've signed in, because the output is usually logged."""
    email = config.alerts.emails[0]
    if any(user.email == email and user.last_login for user in client.users(email)):
        with edit_state(config.data_folder) as state:
            state.is_owner_pending = False
        return ""
    return str(client.make_sign_in_link(email, "").url)


def _show_link(link: str, email: str) -> None:
    if sys.stdout.isatty():
        print(qr_code.render_for_terminal(link, has_colors=True))
    report(
        tr(
            "\n"
            "To sign in as {email}, open this link. It works once and expires in an hour.\n"
            "{link}\n"
            "To get a new sign-in link, run:  {command}",
            email=email,
            link=link,
            command=format_command("admin", "sign-in-link", email),
        )
    )
