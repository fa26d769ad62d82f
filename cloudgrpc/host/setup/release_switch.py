"""Switch all services on this machine to another release, or leave them as they were if that fails.

A switch is a transaction with an undo journal:

1. `_prepare` takes the server offline, snapshots the database, reserves disk space and writes `JOURNAL`.
2. `_test_target` starts the target release where customers can't reach it, and runs a smoke test.
3. Deleting `JOURNAL` commits the switch.
4. `finalise` rolls everything back if `JOURNAL` still exists, and brings the server online either way.

The `GUARD_UNIT` service runs `finalise` if this process is killed or the power fails. Releases read each other's
`JOURNAL` and `SAVED_FILES`, so these must never change.
"""

from __future__ import annotations

import json
import os
import shutil
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.common.language import size_words, tr, translate
from cloudgrpc.common.system.files import exists
from cloudgrpc.common.trust import private_files
from cloudgrpc.errors import CloudError, DatabaseInUse, SetupFailed, UpgradeUndone
from cloudgrpc.gateway.meta.backups import database_reset, snapshots
from cloudgrpc.gateway.process.data_folder import UPGRADE_BACKUPS, lock_data_folder
from cloudgrpc.host.doctor.checks_ports import find_listening_program
from cloudgrpc.host.setup import (
    gateways,
    machine,
    node,
    recovery,
    rollback_space,
    server_setup,
    settings_file,
    smoke_test,
)
from cloudgrpc.host.setup.machine import RELEASES, UNITS
from cloudgrpc.host.setup.releases import NAME
from cloudgrpc.host.setup.service_user import HOME, RECORDS, as_user

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config

# The gateway deletes the backups in this folder when they expire. The snapshot only exists during an upgrade.
BACKUPS = HOME / UPGRADE_BACKUPS
SNAPSHOT = BACKUPS / "snapshot"

JOURNAL = RECORDS.parent / "upgrade.json"
GUARD_UNIT = UNITS / "cloudgrpc-upgrade.service"

# Files that each release writes its own version of. When we switch away from a release, their contents are saved to
# `SAVED_FILES` in its folder.
RELEASE_FILES = [UNITS / gateways.FIRST_UNIT, UNITS / gateways.TEMPLATE_UNIT, UNITS / node.UNIT, server_setup.SITE]
SAVED_FILES = "left.json"

# The minimum migration speed on a small server.
MIGRATION_BYTES_PER_S = 200_000
# The maximum time it takes for a stopped gateway's database connections to close.
DISCONNECT_TIMEOUT_S = 15
# The approximate space PostgreSQL needs to load a snapshot, including indexes and its log, as a multiple of the
# snapshot's size.
POSTGRES_GROWTH = 4


@dataclass(frozen=True)
class ReleaseSwitch:
    """A planned switch from the release in the folder `earlier` to the release in `target`."""

    earlier: Path
    target: Path
    is_back: bool
    has_gateway: bool
    # The last migration applied to the database, or "" if there's no database.
    schema_step: str = ""


@dataclass(frozen=True)
class UpgradeBaseline:
    """What worked before the switch. An upgrade is only rolled back if the target release does worse."""

    takes_files: bool
    running_nodes: list[str]


def switch_release(switch: ReleaseSwitch) -> None:
    """Switch to the target release, or roll back to the previous one on failure. Raises: UpgradeUndone.

    This first records what currently works, because that's all the smoke test requires. If the gateway is running, it
    also writes the pre-upgrade backup. Deleting `JOURNAL` commits the switch. `finalise` then brings the server
    online, after rolling back if `JOURNAL` still exists.
    """
    # When reinstalling an uninstalled gateway, write its unit file first. `has_server` then finds the gateway in every
    # process, including `GUARD_UNIT`.
    if switch.has_gateway and not (UNITS / gateways.FIRST_UNIT).exists():
        machine.write(UNITS / gateways.FIRST_UNIT, (machine.FILES / gateways.FIRST_UNIT).read_bytes())

    takes_files = False
    if switch.has_gateway and recovery.get_status():
        takes_files = smoke_test.can_store_files(settings_file.load_installed())
        with as_user():
            BACKUPS.mkdir(mode=0o700, exist_ok=True)
        machine.run_cli("admin", "backup", "--force", str(BACKUPS / f"{switch.schema_step}.backup"))
    running_nodes = [service for service, port in machine.read_node_ports().items() if find_listening_program(port)]

    try:
        _start_guard()
        _prepare(switch)
        _test_target(switch, UpgradeBaseline(takes_files, running_nodes))
        private_files.delete(JOURNAL)
    except (CloudError, OSError) as error:
        reason = render.printable(str(vars(error).get("reason", error)))
        print(tr("Rolling back: {reason}", reason=reason), flush=True)
        raise UpgradeUndone(release=get_version(switch.earlier)) from error
    finally:
        finalise()


def _start_guard() -> None:
    """Start the service that runs `finalise` as soon as this process releases the lock.

    The service runs this release's `upgrade --resume`, even after a reboot. This ensures that a killed upgrade is
    rolled back and the server doesn't stay offline.
    """
    program = RELEASES.folder_for(machine.running_release()) / NAME
    unit = machine.read(machine.FILES / GUARD_UNIT.name).replace("$program", str(program))
    machine.write(GUARD_UNIT, unit.encode())
    machine.run("systemctl", "daemon-reload")
    machine.run("systemctl", "enable", GUARD_UNIT.name)
    machine.run("systemctl", "restart", GUARD_UNIT.name)
    os.sync()


def _prepare(switch: ReleaseSwitch) -> None:
    """Take the server offline, and save everything that `finalise` needs to roll back.

    This saves a database snapshot, the current text of the units and the Caddy site, and `JOURNAL`. The journal records
    the current and previous releases, so that both symlinks can be restored.
    """
    if switch.has_gateway:
        smoke_test.close(settings_file.load_installed())
        gateways.stop_all()
        _save_snapshot()
    _reserve_space(has_gateway=switch.has_gateway)
    texts = {str(path): machine.read(path) for path in [*RELEASE_FILES, *node.drop_ins()] if path.exists()}
    machine.write(switch.earlier / SAVED_FILES, json.dumps(texts).encode())

    # The journal mustn't reach the disk before the files it refers to.
    os.sync()
    previous = RELEASES.resolve_link("previous") or switch.earlier
    machine.write(JOURNAL, json.dumps([str(switch.earlier), str(previous)]).encode())


def _save_snapshot() -> None:
    """Save an exact copy of the database in `SNAPSHOT`, for rolling back a failed upgrade.

    The gateways must already be stopped. `lock_data_folder` locks the data folder so that none can start in the
    meantime. Raises: DatabaseInUse.
    """
    machine.wait_for(tr("Waiting until the database is no longer in use…"), _is_database_unused, DISCONNECT_TIMEOUT_S)
    _delete_snapshot()
    with _open_database() as config, lock_data_folder(config.data_folder):
        database_reset.check_unused("PostgreSQL")
        SNAPSHOT.mkdir(mode=0o700, parents=True)
        snapshots.save(SNAPSHOT)


def _reserve_space(*, has_gateway: bool) -> None:
    """Reserve space for a rollback, and check that enough is left for the migration. Raises: SetupFailed."""
    snapshot_bytes = _measure_snapshot_bytes() if has_gateway else 0
    has_postgres = has_gateway and bool(settings_file.load_installed().database.host)
    rollback_bytes = POSTGRES_GROWTH * snapshot_bytes if has_postgres else 0
    # A migration may rewrite a table, and the database log then contains another copy of it.
    needed_bytes = rollback_bytes + 2 * snapshot_bytes + len(rollback_space.FOLDERS) * rollback_space.BASE_BYTES
    missing_bytes = needed_bytes - shutil.disk_usage(HOME).free
    if missing_bytes > 0:
        raise SetupFailed(
            reason=tr(
                "the disk containing {folder} needs another {size} of free space",
                folder=HOME,
                size=size_words(missing_bytes),
            )
        )
    rollback_space.allocate(rollback_bytes)


def _test_target(switch: ReleaseSwitch, baseline: UpgradeBaseline) -> None:
    """Start every service on the target release, and check that what worked before still works.

    The gateways listen on ports that customers can't reach. `baseline` says whether the server was accepting files and
    which nodes were running. With `--back`, the target gets the units and Caddy site it had before.

    Raises: SetupFailed.
    """
    RELEASES.switch(switch.target, previous=switch.earlier)
    units = machine.SetupPlan()
    if switch.has_gateway:
        gateways.add_units(units, settings_file.load_installed())
    if machine.read_node_ports():
        node.add_units(units)
    units.apply()
    if switch.is_back:
        _restore_release_files(switch.target)
    _restart_nodes()

    if switch.has_gateway:
        migration_s = _measure_snapshot_bytes() / MIGRATION_BYTES_PER_S
        smoke_test.start_gateways(settings_file.load_installed(), gateways.START_TIMEOUT_S + migration_s)
        if baseline.takes_files:
            smoke_test.check_files(settings_file.load_installed())
        else:
            print(
                tr("The server wasn't accepting files before switching releases, so only the web app will be checked.")
            )

    for service, port in machine.read_node_ports().items():
        if service not in baseline.running_nodes:
            print(tr("{service} wasn't running before switching releases, so it won't be checked.", service=service))
        elif not machine.wait_for_service(service, partial(find_listening_program, port), node.JOIN_TIMEOUT_S):
            raise SetupFailed(
                reason=tr("{service} failed to start; for details, run: sudo journalctl -u {service}", service=service)
            )


def _restore_release_files(release: Path) -> None:
    """Restore the units and Caddy site that a release had when it was last in use.

    `release` is the release's folder, where `_prepare` saved their contents in `SAVED_FILES`. Caddy is reloaded if its
    site changes.
    """
    texts = json.loads(machine.read(release / SAVED_FILES) or "{}")
    for name, text in texts.items():
        path = Path(name)
        if text == machine.read(path):
            continue
        machine.write(path, text.encode(), is_rollback=True)
        if path == server_setup.SITE:
            # Delete Caddy's record, so that the next `setup` also reloads Caddy.
            (RECORDS / "caddy.service").unlink(missing_ok=True)
            machine.try_run("systemctl", "reload-or-restart", "caddy.service")


def _restart_nodes() -> None:
    machine.run("systemctl", "daemon-reload")
    for service in machine.read_node_ports():
        machine.try_run("systemctl", "restart", service)


def finalise() -> None:
    """Roll back an uncommitted switch and bring the server online. This is safe to retry after a crash.

    The `GUARD_UNIT` unit file exists from the start of a switch until this function finishes, so there's nothing to do
    if it's missing. The gateways are stopped even after a commit, because they're still listening on the smoke test
    ports.
    """
    if not GUARD_UNIT.exists():
        return
    has_gateway = has_server()
    if has_gateway:
        gateways.stop_all()
    rollback_space.release()
    if exists(JOURNAL):
        _roll_back(has_gateway=has_gateway)
    if has_gateway:
        # The snapshot contains every account, so don't keep it longer than necessary.
        _delete_snapshot()
        _bring_online()
    machine.run("systemctl", "disable", GUARD_UNIT.name)
    private_files.delete(GUARD_UNIT)


def _roll_back(*, has_gateway: bool) -> None:
    """Restore the database, release symlinks and units from before the switch, as recorded in `JOURNAL`.

    The journal is deleted last, so that an interrupted rollback is retried. The caller starts the gateways.
    """
    earlier, previous = map(Path, json.loads(machine.read(JOURNAL)))
    RELEASES.switch(earlier, previous)
    _restore_release_files(earlier)
    # Restore the symlinks before the database. Otherwise, after a power cut here, the target release would migrate the
    # database again.
    if has_gateway:
        _restore_database()
    _restart_nodes()
    private_files.delete(JOURNAL)


def _restore_database() -> None:
    config = settings_file.load_installed()
    with as_user(), lock_data_folder(config.data_folder):
        if config.database.host:
            with database_reset.connect(config.database, config.data_folder):
                snapshots.restore_postgres(SNAPSHOT)
        else:
            snapshots.restore_sqlite(SNAPSHOT, config.data_folder)
    os.sync()


def _bring_online() -> None:
    """End the smoke test and start the gateways on their real ports, so that customers can reach them again."""
    config = settings_file.load_installed()
    smoke_test.use_normal_ports(config)
    os.sync()
    machine.run("systemctl", "daemon-reload")
    try:
        gateways.restart_one_by_one(config, settings_file.PATH, server_setup.DOTENV)
    except SetupFailed as error:
        # Raising would make `GUARD_UNIT` retry forever, and retrying wouldn't fix the problem.
        print(translate(error))


def has_server(*, revives_gateway: bool = False) -> bool:
    """Return whether this machine has a gateway. With `revives_gateway`, an uninstalled gateway also counts."""
    if machine.is_enabled(gateways.FIRST_UNIT):
        return True
    return gateways.has_run() and (revives_gateway or (UNITS / gateways.FIRST_UNIT).exists())


def get_version(release: Path) -> str:
    """Return what the release in this folder prints for `--version`."""
    return machine.try_run(str(release / NAME), "--version").stdout.strip()


@contextmanager
def _open_database() -> Iterator[Config]:
    """Connect this process to the server's database as the service user."""
    config = settings_file.load_installed()
    with as_user(), database_reset.connect(config.database, config.data_folder):
        yield config


def _measure_snapshot_bytes() -> int:
    return sum(path.stat().st_size for path in SNAPSHOT.iterdir())


def _delete_snapshot() -> None:
    with as_user():
        shutil.rmtree(SNAPSHOT, ignore_errors=True)


def _is_database_unused() -> bool:
    try:
        with _open_database():
            database_reset.check_unused("PostgreSQL")
    except DatabaseInUse:
        return False
    return True
