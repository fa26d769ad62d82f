"""Find out whether the services need an upgrade, install the new release, and hand the upgrade over to it.

Releases call each other with `upgrade --yes --dry-run` and `version --json`, so these never change.
"""

from __future__ import annotations

import fcntl
import json
import os
import subprocess
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import SetupFailed
from cloudgrpc.meta import schema_steps
from cloudgrpc.setup import machine, reserve, switching
from cloudgrpc.setup.machine import RELEASES
from cloudgrpc.setup.releases import NAME
from cloudgrpc.setup.service_user import PROGRAM, process_options
from cloudgrpc.setup.switching import GUARD
from cloudgrpc.terminal import language
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path


def before_setup(args: argparse.Namespace) -> bool:
    """Upgrade if `setup` would change the release or the schema of running services. Return whether it may go on.

    `args.part` is "node" for `setup node`, and None for a drive. `hand_over` runs `upgrade` in a child process, so
    that the change has a backup and a way back. Raises: SetupFailed.
    """
    # `setup` brings a gateway back that was uninstalled, and `setup node` does not.
    revives_gateway = not args.part
    if not is_due(revives_gateway=revives_gateway):
        return True
    if args.dry_run:
        print(tr("Setup would first run: cloudgrpc upgrade"))
        return True
    exit_code = hand_over(machine.own_release(), args, revives_gateway=revives_gateway)
    if exit_code:
        raise SetupFailed(reason=tr("couldn't upgrade the services to this release; see the output above for details"))
    # The upgrade is still due if the operator has declined it.
    return not is_due(revives_gateway=revives_gateway)


def is_due(*, revives_gateway: bool) -> bool:
    """Return whether the services run another release than this program, or their database needs a migration."""
    if not switching.serves_drive(revives_gateway=revives_gateway):
        return bool(machine.nodes()) and not machine.is_installed()
    if GUARD.exists() or not machine.is_installed():
        return True
    earlier_steps = schema_steps.known()[:-1]
    return schema_facts(PROGRAM).get("here") in earlier_steps


def hand_over(source: Path, args: argparse.Namespace, *, revives_gateway: bool) -> int:
    """Install a release and let it upgrade, because only it knows both schemas. Return its exit code.

    `source` is the release's archive, wheel or program. `revives_gateway` means that a gateway which was uninstalled is
    upgraded and started too. The lock is released before the child starts, because the child takes it itself.
    """
    with reserve.naming_full_disk(), upgrade_lock():
        program = machine.add_release(source) / NAME
    # This fails with a clear reason if the release does not run on this machine, or lacks the command.
    machine.run(str(program), "upgrade", "--help")

    command = [str(program), "upgrade"]
    if args.yes:
        command.append("--yes")
    if args.dry_run:
        command.append("--dry-run")
    # Release 0.4.0 lacks this flag. It never gets it, because `setup` hands over only to a copy of its own release.
    if revives_gateway:
        command.append("--revive-gateway")
    return subprocess.call(command, env=os.environ | language.for_child())  # noqa: S603 - the operator has named the release


def schema_facts(program: Path) -> dict[str, Any]:
    """Ask a release about the database.

    "here" is the database's last migration, and "known" the release's. "fault" says why it cannot read the database.
    """
    report = json.loads(machine.run(str(program), "version", "--json", **process_options()))
    return dict(report["schema"])


@contextmanager
def upgrade_lock() -> Iterator[None]:
    """Wait until no other process changes the releases. The kernel frees the lock when its holder is killed."""
    RELEASES.root.mkdir(exist_ok=True)
    lock = os.open(RELEASES.root, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
    finally:
        os.close(lock)
