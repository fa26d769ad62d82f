"""Remove the services and the program from this machine, but keep all data.

The records written by `setup` are also kept, so that a later `setup` can find the installation and start it again.
"""

from __future__ import annotations

import shutil
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import gateways, hotplug, machine, release_switch, server_setup
from cloudgrpc.host.setup.proxy import RESTART_FILE
from cloudgrpc.host.setup.service_user import HOME, PROGRAM, RECORDS

if TYPE_CHECKING:
    import argparse
    from pathlib import Path


def run(args: argparse.Namespace) -> None:
    if release_switch.GUARD_UNIT.exists():
        raise SetupFailed(reason=tr("an upgrade is in progress; wait for it to finish"))
    if gateways.has_run():
        print(
            tr(
                "The files on the disks are encrypted, and only CloudGrpc can open them.\n"
                "To keep them as regular files, first run: {cloudgrpc:export FOLDER}"
            )
        )
    plan = _build_plan()
    if not plan.confirm(args):
        return
    plan.apply()
    machine.run("systemctl", "daemon-reload")
    print(
        tr(
            "\n"
            "Your encrypted data is still in {folder} and {settings_folder}, on the nodes' disks, and in PostgreSQL "
            "if you used it.",
            folder=HOME,
            settings_folder=RECORDS.parent,
        )
    )
    print(
        tr(
            "To use your data again, run setup with this release or a later one.\n"
            "You can also export the files with your recovery code: {cloudgrpc:export FOLDER --from DISK}"
        )
    )


def _build_plan() -> machine.SetupPlan:
    """Plan to stop the services, remove the Caddy site, and delete the units and program, in that order."""
    plan = machine.SetupPlan()
    units = sorted(path for path in machine.UNITS.glob("cloudgrpc-*") if path.is_file())
    for service in _list_services_to_stop(units):
        plan.add(
            tr("stop {service}", service=service), partial(machine.try_run, "systemctl", "disable", "--now", service)
        )
    if server_setup.SITE.exists():
        plan.add(tr("remove {path} from Caddy", path=server_setup.SITE), _remove_site)
    for path in [*units, *hotplug.read_installed(), *_list_program_paths()]:
        plan.add(tr("delete {path}", path=path), partial(_delete, path))
    return plan


def _list_services_to_stop(units: list[Path]) -> list[str]:
    """Return the services to stop: plain units, and instances of templates such as cloudgrpc-node@.service."""
    plain = {unit.name for unit in units if "@." not in unit.name}
    instances = {service for service in [*gateways.list_services(), *machine.read_node_ports()] if "@" in service}
    return sorted(plain | instances)


def _list_program_paths() -> list[Path]:
    """Return the symlinks to the program, followed by the releases they point to."""
    root = machine.RELEASES.root
    links = [machine.PATH_SYMLINK, PROGRAM, root / "current", root / "previous"]
    existing_links = [path for path in links if path.exists()]
    return [*existing_links, *root.glob("release*")]


def _remove_site() -> None:
    """Stop Caddy from serving CloudGrpc. The site file is renamed and kept for a later `setup`."""
    without_site = machine.read(server_setup.CADDYFILE).replace(f"\nimport {server_setup.SITE}\n", "")
    machine.write(server_setup.CADDYFILE, without_site.encode())
    RESTART_FILE.unlink(missing_ok=True)
    machine.try_run("systemctl", "reload-or-restart", "caddy.service")
    (RECORDS / "caddy.service").unlink(missing_ok=True)
    server_setup.SITE.replace(server_setup.REMOVED_SITE)


def _delete(path: Path) -> None:
    if path.is_symlink() or path.is_file():
        path.unlink()
    else:
        shutil.rmtree(path)
