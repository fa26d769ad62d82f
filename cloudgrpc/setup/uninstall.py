"""Remove this machine's services and the program, and keep all data."""

from __future__ import annotations

import shutil
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.errors import SetupFailed
from cloudgrpc.setup import drive, gateways, machine, upgrade
from cloudgrpc.setup.proxy import RESTART_FILE
from cloudgrpc.setup.service_user import HOME, PROGRAM, RECORDS

if TYPE_CHECKING:
    import argparse
    from pathlib import Path


def run(args: argparse.Namespace) -> None:
    if upgrade.GUARD.exists():
        raise SetupFailed(reason="an upgrade is running; wait for its end")
    plan = machine.Plan()
    root = machine.RELEASES.root
    units = sorted(path for path in machine.UNITS.glob("cloudgrpc-*") if path.is_file())
    for name in sorted(
        {*gateways.services(), *machine.nodes(), *(unit.name for unit in units if "@." not in unit.name)}
    ):
        if (machine.UNITS / name).exists() or "@" in name:
            plan.add(f"stop {name}", partial(machine.attempt, "systemctl", "disable", "--now", name))
    if drive.SITE.exists():
        plan.add(f"remove {drive.SITE} from Caddy", _remove_site)
    links = [machine.ON_PATH, PROGRAM, root / "current", root / "previous"]
    for path in [*units, *(path for path in links if path.exists()), *root.glob("release*")]:
        plan.add(f"delete {path}", partial(_delete, path))
    if plan.confirm(args):
        plan.apply()
        machine.run("systemctl", "daemon-reload")
        print(f"\nAll data stays: {HOME}, {RECORDS.parent}, the nodes' disks, and PostgreSQL if it was used.")
        print("To bring it back into service, run setup with this release or a later one.")


def _remove_site() -> None:
    machine.write(drive.CADDYFILE, machine.read(drive.CADDYFILE).replace(f"\nimport {drive.SITE}\n", "").encode())
    RESTART_FILE.unlink(missing_ok=True)
    machine.attempt("systemctl", "reload-or-restart", "caddy.service")
    (RECORDS / "caddy.service").unlink(missing_ok=True)
    drive.SITE.replace(drive.REMOVED_SITE)


def _delete(path: Path) -> None:
    if path.is_symlink() or path.is_file():
        path.unlink()
    else:
        shutil.rmtree(path)
