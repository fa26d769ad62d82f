"""Replace the proxy of a machine that was set up by hand. `upgrade` has taken over its program and services."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from cloudgrpc.doctor.checks_ports import holder
from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import gateways, machine
from cloudgrpc.setup.service_user import HOME, RECORDS

NGINX_SITE = Path("/etc/nginx/conf.d/drive.conf")


def check() -> None:
    """Refuse a drive that `setup` could neither stop nor back up. Raises: SetupFailed."""
    has_services = machine.is_enabled(gateways.FIRST) or machine.nodes()
    if any((HOME / name).exists() for name in ("config.toml", "cloudgrpc-data")) and not (
        RECORDS.is_dir() or has_services
    ):
        raise SetupFailed(reason=f"{HOME} was set up by hand; first enable its units of scripts/deploy/systemd")


def has_nginx() -> bool:
    """Return whether nginx serves the drive, as the manual's way by hand has it."""
    return NGINX_SITE.exists() and holder(443).startswith("nginx ")


def replace_nginx(plan: machine.Plan) -> bool:
    """Return whether the plan now stops nginx."""
    if is_replaced := has_nginx():
        words = "stop nginx with ALL its sites, and let Caddy serve the drive"
        plan.add(words, partial(machine.run, "systemctl", "disable", "--now", "nginx.service"))
    return is_replaced


def return_to_nginx() -> None:
    machine.run("systemctl", "disable", "--now", "caddy.service")
    machine.run("systemctl", "enable", "--now", "nginx.service")
    print("nginx serves the drive again.")
