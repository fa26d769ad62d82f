"""Switch all services of this machine to another release, or else leave them as they were.

A switch is a transaction with an undo journal:

1. `_prepare` closes the drive, saves a snapshot of the database, reserves disk space, and writes JOURNAL.
2. `_try` starts the other release out of the customers' reach, and checks it.
3. Deleting JOURNAL commits the switch.
4. `settle` rolls everything back if JOURNAL still exists, and opens the drive in either case.

The service GUARD runs `settle` if this process is killed, and after a power failure. Releases read each other's JOURNAL
and LEFT_FILES, so these never change.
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

from cloudgrpc.doctor.checks_ports import listening_program
from cloudgrpc.errors import CloudError, DatabaseInUse, SetupFailed, UpgradeUndone
from cloudgrpc.meta.database import resetting, snapshots
from cloudgrpc.servers.data_folder import UPGRADE_BACKUPS, held
from cloudgrpc.setup import drive, gateways, machine, node, recovery, reserve, settings_file, trial
from cloudgrpc.setup.machine import RELEASES, UNITS
from cloudgrpc.setup.releases import NAME
from cloudgrpc.setup.service_user import HOME, RECORDS, as_user
from cloudgrpc.terminal import render
from cloudgrpc.terminal.language import say, size_words, tr
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config

# A backup in this folder serves `--back`, until the gateway deletes it. The snapshot exists only during an upgrade.
BACKUPS = HOME / UPGRADE_BACKUPS
SNAPSHOT = BACKUPS / "snapshot"

JOURNAL = RECORDS.parent / "upgrade.json"
GUARD = UNITS / "cloudgrpc-upgrade.service"

# Each release writes its own form of these files. When a release is left, LEFT_FILES in its folder keeps their text.
RELEASE_FILES = [UNITS / gateways.FIRST, UNITS / gateways.FURTHER, UNITS / node.UNIT, drive.SITE]
LEFT_FILES = "left.json"

# A small server migrates at least this fast.
MIGRATED_BYTES_S = 200_000
# The database's connections of a stopped gateway end within this time.
DISCONNECT_S = 15
# PostgreSQL needs about this many times a snapshot's size to load it, with its indexes and its log.
POSTGRES_GROWTH = 4


@dataclass(frozen=True)
class Switch:
    """A planned change from the release in the folder `earlier` to that in `target`."""

    earlier: Path
    target: Path
    is_back: bool
    has_gateway: bool
    # This is the last migration that the database has now, or "" without a database.
    schema_step: str = ""
    # The target is older than the database, and needs this backup instead. None keeps the database.
    backup_to_restore: Path | None = None

    @property
    def new_backup(self) -> Path:
        """Return where the database is backed up before the switch."""
        return backup_of(self.schema_step)


@dataclass(frozen=True)
class Baseline:
    """What worked before the switch. An upgrade goes back only if the other release does less."""

    takes_files: bool
    running_nodes: list[str]


def carry_out(switch: Switch) -> None:
    """Switch to the target, or end with the earlier release. Raises: UpgradeUndone.

    First this notes what works now, because the trial demands only that. A running gateway also writes the backup for a
    later `--back`. Deleting JOURNAL commits the switch. `settle` then opens the drive, and rolls back first if JOURNAL
    is still there.
    """
    # From here on, every process knows of a revived gateway by its unit. That includes GUARD.
    if switch.has_gateway and not (UNITS / gateways.FIRST).exists():
        machine.write(UNITS / gateways.FIRST, (machine.FILES / gateways.FIRST).read_bytes())

    takes_files = False
    if switch.has_gateway and recovery.status():
        takes_files = trial.takes_files(settings_file.installed())
        with as_user():
            BACKUPS.mkdir(mode=0o700, exist_ok=True)
        machine.own("admin", "backup", "--force", str(switch.new_backup))
    running_nodes = [service for service, port in machine.nodes().items() if listening_program(port)]

    try:
        _start_guard()
        _prepare(switch)
        _try(switch, Baseline(takes_files, running_nodes))
        private_files.forget(JOURNAL)
    except (CloudError, OSError) as error:
        reason = render.printable(str(vars(error).get("reason", error)))
        print(tr("Rolling back: {reason}", reason=reason), flush=True)
        raise UpgradeUndone(release=version_of(switch.earlier)) from error
    finally:
        settle()


def _start_guard() -> None:
    """Start the service that settles the upgrade as soon as this process has released the lock.

    The service runs `upgrade --resume` of this release, also after a reboot. So a killed upgrade is rolled back, and
    the drive does not stay closed.
    """
    program = RELEASES.folder_for(machine.own_release()) / NAME
    unit = machine.read(machine.FILES / GUARD.name).replace("$program", str(program))
    machine.write(GUARD, unit.encode())
    machine.run("systemctl", "daemon-reload")
    machine.run("systemctl", "enable", GUARD.name)
    machine.run("systemctl", "restart", GUARD.name)
    os.sync()


def _prepare(switch: Switch) -> None:
    """Close the drive, and save all that `settle` needs to roll back.

    That is a snapshot of the database, the present text of the units and of Caddy's site, and JOURNAL. The journal
    names the current and the previous release, so that both links can be put back.
    """
    if switch.has_gateway:
        trial.close(settings_file.installed())
        gateways.stop_all()
        _save_snapshot()
    _reserve_space(has_gateway=switch.has_gateway)
    texts = {str(path): machine.read(path) for path in [*RELEASE_FILES, *node.drop_ins()] if path.exists()}
    machine.write(switch.earlier / LEFT_FILES, json.dumps(texts).encode())

    # The journal must not reach the disk before what it refers to.
    os.sync()
    previous = RELEASES.linked("previous") or switch.earlier
    machine.write(JOURNAL, json.dumps([str(switch.earlier), str(previous)]).encode())


def _save_snapshot() -> None:
    """Copy the database exactly into SNAPSHOT, from which a failed upgrade is rolled back.

    The gateways must have stopped. `held` locks the data folder, so that none starts meanwhile. Raises: DatabaseInUse.
    """
    machine.wait_for(tr("Waiting until the database is no longer in use…"), _is_database_unused, DISCONNECT_S)
    _delete_snapshot()
    with opened_database() as config, held(config.data_folder):
        resetting.check_unused("PostgreSQL")
        SNAPSHOT.mkdir(mode=0o700, parents=True)
        snapshots.save(SNAPSHOT)


def _reserve_space(*, has_gateway: bool) -> None:
    """Hold the space for a rollback, and check that enough is left for the migration. Raises: SetupFailed."""
    snapshot_bytes = _snapshot_bytes() if has_gateway else 0
    has_postgres = has_gateway and bool(settings_file.installed().database.host)
    rollback_bytes = POSTGRES_GROWTH * snapshot_bytes if has_postgres else 0
    # A migration may write a table again, and its log holds that table once more.
    needed_bytes = rollback_bytes + 2 * snapshot_bytes + len(reserve.FOLDERS) * reserve.BASE_BYTES
    missing_bytes = needed_bytes - shutil.disk_usage(HOME).free
    if missing_bytes > 0:
        raise SetupFailed(
            reason=tr(
                "the disk containing {folder} needs another {size} of free space",
                folder=HOME,
                size=size_words(missing_bytes),
            )
        )
    reserve.hold(rollback_bytes)


def _try(switch: Switch, baseline: Baseline) -> None:
    """Start every service with the target, and check that it does what it did before. Raises: SetupFailed.

    The gateways listen on ports that customers cannot reach. `baseline` says whether the drive stored files before, and
    which nodes ran. When going back, the target gets the units and the site that it had, and perhaps an older backup of
    the database.
    """
    RELEASES.switch(switch.target, previous=switch.earlier)
    units = machine.Plan()
    if switch.has_gateway:
        gateways.add_units(units, settings_file.installed())
    if machine.nodes():
        node.add_units(units)
    units.apply()
    if switch.is_back:
        _put_back_files_of(switch.target)
    _restart_nodes()

    if switch.backup_to_restore:
        _start_gateways_from(switch.backup_to_restore)
    elif switch.has_gateway:
        _start_gateways()
        if baseline.takes_files:
            trial.check_files(settings_file.installed())
        else:
            print(
                tr("The server wasn't accepting files before switching releases, so only the web app will be checked.")
            )

    for service, port in machine.nodes().items():
        if service not in baseline.running_nodes:
            print(tr("{service} wasn't running before switching releases, so it won't be checked.", service=service))
        elif not machine.wait_for_service(service, partial(listening_program, port), node.JOIN_S):
            raise SetupFailed(
                reason=tr("{service} failed to start; for details, run: sudo journalctl -u {service}", service=service)
            )


def _start_gateways() -> None:
    migration_s = _snapshot_bytes() / MIGRATED_BYTES_S
    trial.start_gateways(settings_file.installed(), gateways.START_S + migration_s)


def _start_gateways_from(backup: Path) -> None:
    """Replace the database by a backup, but keep the present keys, which a backup in a file lacks."""
    with opened_database():
        keys = snapshots.read_keys()
        resetting.reset("PostgreSQL")
    _start_gateways()
    trial.admin("restore", str(backup), "--yes")
    with opened_database():
        snapshots.add_keys(keys)


def _put_back_files_of(release: Path) -> None:
    """Put back the units and Caddy's site that a release had when it was left.

    `release` is the release's folder, in which `_prepare` has saved their texts as LEFT_FILES. Caddy is reloaded if its
    site changes.
    """
    texts = json.loads(machine.read(release / LEFT_FILES) or "{}")
    for name, text in texts.items():
        path = Path(name)
        if text == machine.read(path):
            continue
        machine.write(path, text.encode(), is_rollback=True)
        if path == drive.SITE:
            # Without its record, the next `setup` reloads Caddy too.
            (RECORDS / "caddy.service").unlink(missing_ok=True)
            machine.attempt("systemctl", "reload-or-restart", "caddy.service")


def _restart_nodes() -> None:
    machine.run("systemctl", "daemon-reload")
    for service in machine.nodes():
        machine.attempt("systemctl", "restart", service)


def settle() -> None:
    """Roll back a switch that was not committed, and open the drive. This can be repeated after a crash.

    GUARD's unit file exists from the start of a switch until this function ends, so without it there is nothing to do.
    The gateways are stopped even after a commit, because they still listen on the ports of the trial.
    """
    if not GUARD.exists():
        return
    has_gateway = serves_drive()
    if has_gateway:
        gateways.stop_all()
    reserve.release()
    if JOURNAL.exists():
        _roll_back(has_gateway=has_gateway)
    if has_gateway:
        # The snapshot holds every account, so it must not outlive its use.
        _delete_snapshot()
        _open_drive()
    machine.run("systemctl", "disable", GUARD.name)
    private_files.forget(GUARD)


def _roll_back(*, has_gateway: bool) -> None:
    """Put back the database, the release links and the units from before the switch, as JOURNAL records them.

    The journal is deleted last, so that an interrupted rollback is repeated. The caller starts the gateways.
    """
    earlier, previous = map(Path, json.loads(machine.read(JOURNAL)))
    RELEASES.switch(earlier, previous)
    _put_back_files_of(earlier)
    # The links come first. After a power cut here, the other release would otherwise migrate the database again.
    if has_gateway:
        _put_back_database()
    _restart_nodes()
    private_files.forget(JOURNAL)


def _put_back_database() -> None:
    config = settings_file.installed()
    with as_user(), held(config.data_folder):
        if config.database.host:
            with resetting.opened(config.database, config.data_folder):
                snapshots.put_back_postgres(SNAPSHOT)
        else:
            snapshots.put_back_sqlite(SNAPSHOT, config.data_folder)
    os.sync()


def _open_drive() -> None:
    """End the trial, and start the gateways on their real ports, so that customers reach the drive again."""
    config = settings_file.installed()
    trial.end(config)
    os.sync()
    machine.run("systemctl", "daemon-reload")
    try:
        gateways.start_in_turn(config, settings_file.PATH, drive.DOTENV)
    except SetupFailed as error:
        # Raising would make GUARD try again for ever, and another attempt would not mend it.
        print(say(error))


def serves_drive(*, revives_gateway: bool = False) -> bool:
    """Return whether this machine serves a drive. `revives_gateway`: a gateway that was uninstalled counts too."""
    if machine.is_enabled(gateways.FIRST):
        return True
    return gateways.has_run() and (revives_gateway or (UNITS / gateways.FIRST).exists())


def version_of(release: Path) -> str:
    """Return what the release in this folder calls itself, such as "cloudgrpc 0.5.0"."""
    return machine.attempt(str(release / NAME), "--version").stdout.strip()


def backup_of(schema_step: str) -> Path:
    """Return the path of the backup of a database whose last migration is `schema_step`."""
    return BACKUPS / f"{schema_step}.backup"


@contextmanager
def opened_database() -> Iterator[Config]:
    """Connect this process to the drive's database, as the services' user."""
    config = settings_file.installed()
    with as_user(), resetting.opened(config.database, config.data_folder):
        yield config


def _snapshot_bytes() -> int:
    return sum(path.stat().st_size for path in SNAPSHOT.iterdir())


def _delete_snapshot() -> None:
    with as_user():
        shutil.rmtree(SNAPSHOT, ignore_errors=True)


def _is_database_unused() -> bool:
    try:
        with opened_database():
            resetting.check_unused("PostgreSQL")
    except DatabaseInUse:
        return False
    return True
