"""The `cloudgrpc upgrade` command: plan the switch to an installed release, confirm it with the admin, and clean up.

`handover` installs the release beforehand, and `release_switch` performs the switch.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import terminal
from cloudgrpc.common.language import tr
from cloudgrpc.common.trust import secrets
from cloudgrpc.errors import SchemaNewer, SetupFailed
from cloudgrpc.host.setup import (
    fstab,
    hotplug,
    machine,
    node,
    optional_programs,
    recovery_sheet,
    release_switch,
    rollback_space,
    server_setup,
    settings_file,
    upgrade_messages,
)
from cloudgrpc.host.setup.handover import hand_over, is_upgrade_due, lock_releases, read_schema_report
from cloudgrpc.host.setup.machine import RELEASES
from cloudgrpc.host.setup.release_switch import BACKUPS, ReleaseSwitch
from cloudgrpc.host.setup.releases import NAME
from cloudgrpc.host.setup.service_user import HOME, PROGRAM, as_user

if TYPE_CHECKING:
    import argparse
    from pathlib import Path


BACKUPS_TO_KEEP = 2


def run(args: argparse.Namespace) -> int | None:
    """Run `cloudgrpc upgrade`. Return the exit code if another release did the work, or None otherwise.

    A release that isn't installed yet is installed first, and then runs the upgrade itself. `--back` switches to the
    previous release. The `GUARD_UNIT` service passes `--resume`, which only finishes or rolls back an interrupted
    upgrade. `setup` passes `--revive-gateway` to include an uninstalled gateway.

    Raises: SchemaNewer, SetupFailed, UpgradeUndone.
    """
    revives_gateway = args.revive_gateway
    if not (release_switch.has_server(revives_gateway=revives_gateway) or machine.read_node_ports()):
        raise SetupFailed(
            reason=tr("no CloudGrpc services are installed on this machine; to get started, run: {cloudgrpc:setup}")
        )

    if args.back or args.resume:
        source = machine.running_release()
    else:
        source = args.release.resolve(strict=True) if args.release else machine.running_release()
        is_installed_release = source.is_relative_to(RELEASES.root / "releases")
        if not is_installed_release:
            return hand_over(source, args, revives_gateway=revives_gateway)

    # Paths in the settings are relative to this folder.
    os.chdir(HOME)
    with rollback_space.explain_full_disk(), lock_releases():
        # An earlier upgrade may have been interrupted.
        release_switch.finalise()
        if not args.resume:
            target = RELEASES.resolve_link("previous") if args.back else RELEASES.folder_for(source)
            _switch_to(target, args)
    return None


def _switch_to(target: Path | None, args: argparse.Namespace) -> None:
    """Plan a switch, confirm it with the admin, and perform it.

    `target` is a release folder, or None if `--back` didn't find a previous release. `adopt_program` returns the folder
    of the release that's currently running. Even an unchanged release needs a switch if the database has a pending
    migration.
    """
    if target is None:
        raise SetupFailed(reason=tr("there's no previous release on this machine"))
    earlier = machine.adopt_program(target)
    repairs = machine.SetupPlan()
    fstab.plan_repair(repairs)
    hotplug.add_step(repairs, node.list_disks())
    if not args.back and target == earlier and not is_upgrade_due(revives_gateway=args.revive_gateway):
        print(tr("This release is already installed."))
        if repairs.steps and repairs.confirm(args):
            repairs.apply()
        return

    if release_switch.has_server(revives_gateway=args.revive_gateway):
        switch = _plan_with_gateway(earlier, target, is_back=args.back)
    else:
        switch = ReleaseSwitch(earlier, target, is_back=args.back, has_gateway=False)
    if not args.back:
        _check_files()
    # `setup` passes --revive-gateway, and handles the recovery code and optional programs itself.
    has_offers = switch.has_gateway and not (switch.is_back or args.revive_gateway)
    programs = optional_programs.list_missing(settings_file.load_installed()) if has_offers else []
    installations = [program.description for program in programs if args.yes]
    if repairs.confirm(args, [*upgrade_messages.describe_switch(switch), *installations]):
        repairs.apply()
        release_switch.switch_release(switch)
        _finish(switch)
        if has_offers:
            optional_programs.offer(programs, is_asking=not args.yes)
            _offer_recovery_code(is_asking=not args.yes)


def _check_files() -> None:
    """Read the admin's files, because this program is the target and may reject what the previous release accepted.

    Raises: SettingsWrong, SetupFailed, LocalFile.
    """
    config = settings_file.load_installed()
    with as_user():
        secrets.check_encodings(config)
    if server_setup.SITE.exists():
        machine.read(server_setup.CADDYFILE)


def _plan_with_gateway(earlier: Path, target: Path, *, is_back: bool) -> ReleaseSwitch:
    """Check that the target can run this server. Raises: SchemaNewer, SetupFailed.

    `earlier` and `target` are the folders of the current and target releases. `facts["here"]` is the database's last
    migration, and `facts["known"]` is the target's. Migration names sort chronologically.
    """
    facts = read_schema_report(target / NAME)
    # A target that rejects the settings hasn't read the database, and changing the settings wouldn't make it newer.
    database_facts = read_schema_report(earlier / NAME) if "fault" in facts else facts
    step = database_facts["here"] or ""
    if step > facts["known"]:
        raise SchemaNewer(steps=step)
    if "fault" in facts:
        reason = facts["fault"].rstrip(".")
        if is_back:
            raise SetupFailed(
                reason=tr(
                    "the previous release can't start; remove any settings and section headings that it doesn't "
                    "recognise from config.toml and .env in {folder}. It reports: {reason}",
                    folder=HOME,
                    reason=reason,
                )
            )
        raise SetupFailed(reason=tr("the selected release can't run on this machine: {reason}", reason=reason))
    config = settings_file.load_installed()
    if not (config.data_folder / "certs").is_dir():
        raise SetupFailed(
            reason=tr("this server's nodes don't have certificates yet; first run: {cloudgrpc:certs init}")
        )

    return ReleaseSwitch(earlier, target, is_back=is_back, has_gateway=True, schema_step=step)


def _finish(switch: ReleaseSwitch) -> None:
    """Clean up after a committed switch, and tell the admin what to do next.

    Only the current and previous releases are kept, along with the `BACKUPS_TO_KEEP` backups with the newest schemas.
    """
    RELEASES.prune()
    with as_user():
        for path in sorted(BACKUPS.glob("*.backup"))[:-BACKUPS_TO_KEEP]:
            path.unlink()
    environment = os.environ | {optional_programs.SKIP_VARIABLE: "1"}
    # Only the target release's own `setup` can write its version of the Caddy site.
    if server_setup.SITE.exists() and machine.try_run(str(PROGRAM), "setup", "--yes", env=environment).returncode:
        print(tr("The proxy may still be using its previous settings. Run: {cloudgrpc:setup}"))
    # Don't wait for the next scheduled backup, so that the nodes have one with this release's schema.
    if switch.has_gateway:
        machine.try_run_cli("admin", "backups", "--now")

    version = release_switch.get_version(switch.target)
    print(tr("\nAll services on this machine are running {version}.", version=version))
    for line in upgrade_messages.build_next_steps(switch):
        print(line)


def _offer_recovery_code(*, is_asking: bool) -> None:
    config = settings_file.load_installed()
    if recovery_sheet.has_code(config):
        return
    question = tr(
        "You don't have a recovery code, which lets you unlock your files if this machine fails. Create one now?"
    )
    if is_asking and terminal.confirm(question):
        recovery_sheet.offer_code(config, is_asking=True)
    recovery_sheet.warn_if_no_code(config)
