"""Let `setup` take over a manually configured machine by replacing nginx with Caddy.

By this point, `upgrade` has already taken over the machine's program and services.
"""

from __future__ import annotations

from functools import partial
from pathlib import Path

from cloudgrpc.common.language import tr
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.doctor.checks_ports import find_listening_program
from cloudgrpc.host.setup import gateways, machine
from cloudgrpc.host.setup.service_user import HOME, RECORDS

NGINX_SITE = Path("/etc/nginx/conf.d/drive.conf")


def check() -> None:
    """Reject an installation that `setup` couldn't stop or back up. Raises: SetupFailed."""
    has_installation = (HOME / "config.toml").exists() or (HOME / "cloudgrpc-data").exists()
    is_managed_by_setup = RECORDS.is_dir()
    has_services = machine.is_enabled(gateways.FIRST_UNIT) or bool(machine.read_node_ports())
    if has_installation and not is_managed_by_setup and not has_services:
        raise SetupFailed(
            reason=tr(
                "the installation in {folder} was set up manually; first enable its systemd units from "
                "scripts/deploy/systemd",
                folder=HOME,
            )
        )


def has_nginx() -> bool:
    """Return whether nginx is serving CloudGrpc, as it does after a documented manual installation."""
    return NGINX_SITE.exists() and find_listening_program(443).startswith("nginx ")


def replace_nginx(plan: machine.SetupPlan) -> bool:
    """Plan to stop nginx if it's serving CloudGrpc, and return whether it is."""
    if not has_nginx():
        return False
    description = tr("stop nginx and ALL of its sites, and serve CloudGrpc with Caddy instead")
    plan.add(description, partial(machine.run, "systemctl", "disable", "--now", "nginx.service"))
    plan.announce(description)
    return True


def restore_nginx() -> None:
    """Switch back to nginx, so that the server stays reachable when Caddy fails to get a certificate."""
    machine.run("systemctl", "disable", "--now", "caddy.service")
    machine.run("systemctl", "enable", "--now", "nginx.service")
    print(tr("nginx is serving CloudGrpc again."))
