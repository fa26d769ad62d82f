"""Check whether the services need an upgrade, install the new release, and hand the upgrade over to it.

Releases call each other with `upgrade --yes --dry-run` and `version --json`, so these commands must never change.
"""

from __future__ import annotations

import json
import os
import subprocess
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from cloudgrpc.common import language
from cloudgrpc.common.language import tr
from cloudgrpc.common.system import locks
from cloudgrpc.errors import SetupFailed
from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.host.setup import machine, release_switch, rollback_space
from cloudgrpc.host.setup.machine import RELEASES
from cloudgrpc.host.setup.release_switch import GUARD_UNIT
from cloudgrpc.host.setup.releases import NAME
from cloudgrpc.host.setup.service_user import PROGRAM, build_process_options

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path


def upgrade_before_setup(args: argparse.Namespace) -> bool:
    """Upgrade first if `setup` would change the release or schema of running services.

    Return whether `setup` can continue. `args.part` is "node" for `setup node`, and None for a server. `hand_over` runs
    `upgrade` in a child process, so that the change is backed up and can be rolled back.

    Raises: SetupFailed.
    """
    # `setup` reinstalls an uninstalled gateway, but `setup node` doesn't.
    revives_gateway = not args.part
    if not is_upgrade_due(revives_gateway=revives_gateway):
        return True
    if args.dry_run:
        print(tr("Setup would first run: {cloudgrpc:upgrade}"))
        return True
    exit_code = hand_over(machine.running_release(), args, revives_gateway=revives_gateway)
    if exit_code:
        raise SetupFailed(reason=tr("couldn't upgrade the services to this release; see the output above for details"))
    # The upgrade is still due if the admin declined it.
    return not is_upgrade_due(revives_gateway=revives_gateway)


def is_upgrade_due(*, revives_gateway: bool) -> bool:
    """Return whether the services run a different release from this program, or the database needs migrating."""
    if not release_switch.has_server(revives_gateway=revives_gateway):
        return bool(machine.read_node_ports()) and not machine.is_installed()
    if GUARD_UNIT.exists() or not machine.is_installed():
        return True
    earlier_steps = schema_steps.list_names()[:-1]
    return read_schema_report(PROGRAM).get("here") in earlier_steps


def hand_over(source: Path, args: argparse.Namespace, *, revives_gateway: bool) -> int:
    """Install a release and have it run the upgrade, since only it knows both schemas. Return its exit code.

    `source` is the release's archive, wheel or executable. If `revives_gateway` is true, an uninstalled gateway is also
    upgraded and started. The lock is released before the child process starts, because the child acquires it too.
    """
    with rollback_space.explain_full_disk(), lock_releases():
        program = machine.add_release(source) / NAME
    # Fails with a clear error if the release can't run on this machine.
    machine.run(str(program), "upgrade", "--help")

    command = [str(program), "upgrade"]
    if args.yes:
        command.append("--yes")
    if args.dry_run:
        command.append("--dry-run")
    if revives_gateway:
        command.append("--revive-gateway")
    return subprocess.call(command, env=os.environ | language.child_environment())  # noqa: S603 - the operator has named the release


def read_schema_report(program: Path) -> dict[str, Any]:
    """Ask a release for its report on the database schema.

    "here" is the database's latest migration, and "known" is the release's. "fault" says why the release can't read the
    database.
    """
    report = json.loads(machine.run(str(program), "version", "--json", **build_process_options()))
    return dict(report["schema"])


@contextmanager
def lock_releases() -> Iterator[None]:
    """Hold an exclusive lock on the releases, waiting if needed. The kernel frees it if the holder is killed."""
    RELEASES.root.mkdir(exist_ok=True)
    with locks.lock_folder(RELEASES.root, wait=True):
        yield
