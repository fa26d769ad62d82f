"""Bring all services of this machine to another release, or else leave them as they were.

Deleting JOURNAL is the one step that decides. Until then customers cannot write, and `_settle` undoes everything. The
service GUARD calls it if this process is killed, and after a power failure.
"""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import subprocess
from contextlib import contextmanager, suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.admin.commands import backup_file
from cloudgrpc.doctor.checks_ports import holder
from cloudgrpc.errors import CloudError, DatabaseInUse, SetupFailed, UpgradeUndone
from cloudgrpc.meta import schema
from cloudgrpc.meta.database import resetting, snapshots
from cloudgrpc.servers.data_folder import held
from cloudgrpc.setup import drive, gateways, machine, node, recovery, settings_file, trial
from cloudgrpc.setup.machine import RELEASES, UNITS
from cloudgrpc.setup.releases import NAME
from cloudgrpc.setup.service_user import HOME, PROGRAM, RECORDS, as_user, process_options
from cloudgrpc.terminal import render
from cloudgrpc.trust import private_files

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator

    from cloudgrpc.config import Config

BACKUPS = HOME / "before-upgrade"
SNAPSHOT = BACKUPS / "snapshot"
JOURNAL = RECORDS.parent / "upgrade.json"
GUARD = UNITS / "cloudgrpc-upgrade.service"
OF_A_RELEASE = [UNITS / gateways.FIRST, UNITS / gateways.FURTHER, UNITS / node.UNIT, drive.SITE]
WANTS_GATEWAY = "_CLOUDGRPC_WANTS_GATEWAY"  # tells the upgrade that `setup` brings an uninstalled gateway back
MIGRATED_BYTES_S = 200_000  # at least, on a small server


def run(args: argparse.Namespace) -> int | None:
    """Run `cloudgrpc upgrade`. Raises: SetupFailed, UpgradeUndone."""
    if not (_has_gateway() or machine.nodes()):
        raise SetupFailed(reason="this machine has no service of CloudGrpc; begin with: cloudgrpc setup")
    is_own = args.back or args.resume or not args.release
    source = machine.own_release() if is_own else args.release.resolve(strict=True)
    if not (args.back or args.resume or source.is_relative_to(RELEASES.root / "releases")):
        return _hand_over(source, args)
    os.chdir(HOME)  # the settings name files from here
    with _alone():
        _settle()
        if not args.resume:
            _switch(RELEASES.linked("previous") if args.back else RELEASES.folder_for(source), args)
    return None


def before_setup(args: argparse.Namespace) -> bool:
    """Upgrade if `setup` would change the release or the schema of running services. Return whether it may go on."""
    if not args.part:
        os.environ[WANTS_GATEWAY] = "1"
    if not _is_due():
        return True
    if args.dry_run:
        print("This would first do as: cloudgrpc upgrade")
        return True
    if _hand_over(machine.own_release(), args):
        raise SetupFailed(reason="the services cannot be brought to this release; the lines above say why")
    return not _is_due()


def _is_due() -> bool:
    if not _has_gateway():
        return bool(machine.nodes()) and not machine.is_installed()
    return GUARD.exists() or not machine.is_installed() or _schema(PROGRAM).get("here") in schema.known_steps()[:-1]


def _hand_over(source: Path, args: argparse.Namespace) -> int:
    """Let the new release upgrade, because only it knows both schemas, and its own services."""
    with _alone():
        program = machine.add_release(source) / NAME
    machine.run(str(program), "upgrade", "--help")
    return subprocess.call([program, "upgrade", *["--yes"] * args.yes, *["--dry-run"] * args.dry_run])  # noqa: S603 - the operator has named it


def _switch(target: Path | None, args: argparse.Namespace) -> None:
    if target is None:
        raise SetupFailed(reason="this machine has no earlier release")
    earlier = machine.adopt_program(target)
    has_gateway = _has_gateway()
    if not (args.back or _is_due() or target != earlier):
        print("This release is installed already.")
        return
    lines, backup, step = _consequences(target, is_back=args.back) if has_gateway else ([], None, "")
    old, new = (machine.attempt(str(one / NAME), "--version").stdout.strip() for one in (earlier, target))
    lines.insert(0, f"restart every service with {new}, instead of {old}")
    if earlier == target:
        lines.append("have no way back, because pip or uninstall has removed the earlier release")
    elif has_gateway and not (args.back or recovery.status()):
        lines.append("have no way back from a migration that works: the gateway is down, and `--back` needs its backup")
    if not machine.Plan().confirm(args, lines):
        return
    if has_gateway and not (UNITS / gateways.FIRST).exists():  # or GUARD would not know of the gateway
        machine.write(UNITS / gateways.FIRST, (machine.FILES / gateways.FIRST).read_bytes())
    before = recovery.status() if has_gateway else {}
    if before:
        with as_user():
            BACKUPS.mkdir(mode=0o700, exist_ok=True)
        machine.own("admin", "backup", "--force", str(BACKUPS / f"{step}.backup"))
    running = [name for name, port in machine.nodes().items() if holder(port)]
    runner = RELEASES.folder_for(machine.own_release()) / NAME
    machine.write(GUARD, machine.read(machine.FILES / GUARD.name).replace("$program", str(runner)).encode())
    try:
        for words in (["daemon-reload"], ["enable", GUARD.name], ["restart", GUARD.name]):
            machine.run("systemctl", *words)
        os.sync()
        _prepare(earlier)
        _try(target, earlier, running, before, backup, is_back=args.back)
        private_files.forget(JOURNAL)
    except (CloudError, OSError) as error:
        print(f"Going back, because: {render.printable(str(vars(error).get('reason', error)))}", flush=True)
        raise UpgradeUndone(release=old) from error
    finally:
        _settle()
    _conclude(new, is_restored=bool(backup), is_back=args.back)


def _consequences(target: Path, *, is_back: bool) -> tuple[list[str], Path | None, str]:
    """Return what to tell the operator, the backup that the release needs if any, and the database's schema."""
    config = settings_file.installed()
    facts = _schema(target / NAME)
    if "fault" in facts:
        raise SetupFailed(reason=f"that release cannot work here: {facts['fault'].rstrip('.')}")
    if not (config.data_folder / "certs").is_dir():
        raise SetupFailed(reason="the nodes of this drive have no certificates yet; begin with: cloudgrpc certs init")
    step = facts["here"] or ""
    lines = [f"back the database up in {BACKUPS}, and close the drive for about a minute"]
    if step <= facts["known"]:
        return [*lines, "keep all files, accounts and keys"], None, step
    backup = BACKUPS / f"{facts['known']}.backup"
    if not (is_back and backup.exists()):
        way = f"{BACKUPS} has no backup for it" if is_back else "go back with: cloudgrpc upgrade --back"
        raise SetupFailed(reason=f"that release is older than the database; {way}")
    if recovery.status().get("mode") == "moving":  # the backup would let a second server accept changes
        raise SetupFailed(reason="this drive is moving, or has moved; to keep it here: cloudgrpc move --cancel")
    with _database():
        made_at = backup_file.read(backup).made_at
        files, accounts, payments = snapshots.created_since(int(datetime.fromisoformat(made_at).timestamp() * 1e6))
    lines += [
        f"put the drive back to {render.local_time(made_at)}, and LOSE every change since then:",
        f"  uploaded files: {files:,}; new accounts: {accounts:,}; completed payments: {payments:,}",
        f"  deleted files return, but without their contents after {config.upkeep.grace_s / 86400:g} days",
        "  ended links, shares and accounts work again",
        "keep the keys of devices, and end all sessions and named admin keys",
    ]
    return lines, backup, step


def _prepare(earlier: Path) -> None:
    """Close the drive, and save all that `_settle` needs."""
    if _has_gateway():
        trial.close(settings_file.installed())
        gateways.stop_all()
        machine.wait_for("the database to be unused", _is_unused, 15)
        with _database() as config, held(config.data_folder):
            resetting.check_unused("PostgreSQL")
            shutil.rmtree(SNAPSHOT, ignore_errors=True)
            SNAPSHOT.mkdir(mode=0o700, parents=True)
            try:
                snapshots.save(SNAPSHOT)
                if shutil.disk_usage(SNAPSHOT).free < 2 * _snapshot_bytes():  # for migrating, and for going back
                    raise SetupFailed(reason=f"the disk of {HOME} needs three times the database's size free")
            except BaseException:
                shutil.rmtree(SNAPSHOT)
                raise
    files = {str(path): machine.read(path) for path in OF_A_RELEASE if path.exists()}
    machine.write(earlier / "left.json", json.dumps(files).encode())
    os.sync()
    machine.write(JOURNAL, json.dumps([str(earlier), str(RELEASES.linked("previous") or earlier)]).encode())


def _try(
    target: Path, earlier: Path, running: list[str], before: dict[str, Any], backup: Path | None, *, is_back: bool
) -> None:
    RELEASES.switch(target, earlier)
    plan = machine.Plan()
    if _has_gateway():
        gateways.add_units(plan, settings_file.installed())
    if machine.nodes():
        plan.unit(node.UNIT)
    plan.apply()
    _start_with_files(target if is_back else None)
    if _has_gateway():
        if backup:
            with _database():
                keys = snapshots.read_keys()
                resetting.reset("PostgreSQL")
        trial.start_gateways(settings_file.installed(), gateways.START_S + _snapshot_bytes() / MIGRATED_BYTES_S)
        if backup:
            trial.admin("restore", str(backup), "--yes")
            with _database():
                snapshots.add_keys(keys)
        else:
            trial.check_files(settings_file.installed(), before)
    for service, port in machine.nodes().items():
        if service not in running:
            print(f"{service} did not run before, so it is not checked.")
        elif not machine.wait_for_service(service, partial(holder, port), node.JOIN_S):
            raise SetupFailed(reason=f"{service} does not start; read why with: journalctl -u {service}")


def _start_with_files(release: Path | None) -> None:
    """Put back the units and Caddy's site that a release had when it was left. Restart the nodes."""
    for path, text in json.loads(machine.read(release / "left.json") if release else "{}").items():
        if text != machine.read(Path(path)):
            machine.write(Path(path), text.encode())
            if Path(path) == drive.SITE:
                (RECORDS / "caddy.service").unlink(missing_ok=True)
                machine.attempt("systemctl", "reload-or-restart", "caddy.service")
    machine.run("systemctl", "daemon-reload")
    for service in machine.nodes():
        machine.attempt("systemctl", "restart", service)


def _settle() -> None:
    """Undo a switch that was not decided, and open the drive. This can be repeated after a crash."""
    if not GUARD.exists():
        return
    if _has_gateway():
        gateways.stop_all()
    if JOURNAL.exists():
        earlier, previous = map(Path, json.loads(machine.read(JOURNAL)))
        if _has_gateway():
            with _database() as config, held(config.data_folder):
                snapshots.put_back(SNAPSHOT)
        RELEASES.switch(earlier, previous)
        _start_with_files(earlier)
        private_files.forget(JOURNAL)
    if _has_gateway():
        trial.end(settings_file.installed())
        os.sync()
        machine.run("systemctl", "daemon-reload")
        try:
            gateways.start_in_turn(settings_file.installed(), settings_file.PATH, drive.DOTENV)
        except SetupFailed as error:  # another attempt would not mend it
            print(error)
    machine.run("systemctl", "disable", GUARD.name)
    private_files.forget(GUARD)


def _conclude(release: str, *, is_restored: bool, is_back: bool) -> None:
    RELEASES.prune()
    with as_user():
        for path in sorted(BACKUPS.glob("*.backup"))[:-2]:
            path.unlink()
    opening = partial(machine.ask_own, "admin", "reconcile", "--open", "--yes", "--json")
    if is_restored and not machine.wait_for("the nodes to be compared with the backup", opening, recovery.NODES_S):
        print("The drive is still read-only. See why, and open it, with: cloudgrpc admin reconcile")
    if drive.SITE.exists() and machine.attempt(str(PROGRAM), "setup", "--yes").returncode:  # it writes Caddy's site
        print("The proxy may still have its earlier settings. Run: cloudgrpc setup")
    if _has_gateway():
        machine.ask_own("admin", "backups", "--now")  # the earlier release cannot read those of the later one
    print(f"\nEvery service of this machine runs {release}.")
    if not is_back:
        print("To go back:  cloudgrpc upgrade --back")
        if _has_gateway():
            print("To upgrade the nodes on other machines:  cloudgrpc admin node upgrade")


def _has_gateway() -> bool:
    is_wanted = (UNITS / gateways.FIRST).exists() or WANTS_GATEWAY in os.environ
    return (gateways.has_run() and is_wanted) or machine.is_enabled(gateways.FIRST)


def _schema(program: Path) -> dict[str, Any]:
    return dict(json.loads(machine.run(str(program), "version", "--json", **process_options()))["schema"])


@contextmanager
def _database() -> Iterator[Config]:
    config = settings_file.installed()
    with as_user(), resetting.opened(config.database, config.data_folder):
        yield config


def _snapshot_bytes() -> int:
    return sum(path.stat().st_size for path in SNAPSHOT.iterdir())


def _is_unused() -> bool:
    with suppress(DatabaseInUse), _database():
        resetting.check_unused("")
        return True
    return False


@contextmanager
def _alone() -> Iterator[None]:
    RELEASES.root.mkdir(exist_ok=True)
    lock = os.open(RELEASES.root, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
    finally:
        os.close(lock)
