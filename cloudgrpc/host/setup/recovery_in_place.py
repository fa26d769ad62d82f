"""`setup --recover` on a machine where the server is still installed: repair its data folder, and run the flow."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.process.data_folder import lock_data_folder
from cloudgrpc.host.setup import (
    gateways,
    local_nodes,
    machine,
    node,
    recovery,
    recovery_damage,
    recovery_flow,
    recovery_sheet,
    server_setup,
    settings_file,
)
from cloudgrpc.host.setup.final_summary import KIT
from cloudgrpc.host.setup.recovery_damage import SETTINGS_FILE
from cloudgrpc.host.setup.service_user import HOME, as_user

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config


def is_installed() -> bool:
    return machine.is_enabled(gateways.FIRST_UNIT) and server_setup.SITE.exists()


def repair(args: argparse.Namespace) -> bool:
    """Replace damaged keys and settings, and move a damaged database aside. Return whether anything was damaged."""
    had_damaged_files = _repair_files(args)
    if had_damaged_files and args.dry_run:
        return True
    return _move_damaged_database(args) or had_damaged_files


def _repair_files(args: argparse.Namespace) -> bool:
    with as_user():
        data_folder = node.DATA if recovery_damage.is_blank(settings_file.PATH) else _load_settings().data_folder
        damaged = recovery_damage.find_files(HOME, data_folder)
    if damaged and _confirm(recovery_damage.describe_file_repair(damaged.values()), args):
        kit = recovery_sheet.open_kit(args.recover)
        # The gateway starts with empty settings, and may have sealed a kit without them since.
        with as_user(), suppress(CloudError, KeyError):
            kit.setdefault(SETTINGS_FILE, secrets_backup.read(KIT)[SETTINGS_FILE])
        with as_user():
            recovery_damage.check_kit(damaged, kit, data_folder)
        # Stop the services first, so that none is left running with the damaged files after an interruption.
        for service in _list_services():
            machine.try_run("systemctl", "stop", service)
        with as_user():
            recovery_damage.replace_files(damaged, kit, data_folder)
    return bool(damaged)


def _move_damaged_database(args: argparse.Namespace) -> bool:
    config = _load_settings()
    with as_user():
        is_damaged = recovery_damage.is_database_damaged(config)
    target = config.data_folder / recovery_damage.choose_folder_name("database")
    if is_damaged and _confirm(recovery_damage.describe_database_repair(target), args):
        gateways.stop_all()
        with as_user(), lock_data_folder(config.data_folder):
            recovery_damage.move_database(config.data_folder, target)
    return is_damaged


def has_keys_and_disks() -> bool:
    """Return whether the server has its keys, certificates and settings, and a node for each disk that's mounted."""
    node_ids = {store.name.removeprefix(node.STORE_PREFIX) for store in recovery_sheet.find_stores()}
    config = _load_settings()
    with as_user():
        # A gateway that starts in an empty data folder generates new keys, but no certificate authority.
        has_own_keys = recovery_damage.has_keys(config) and (config.data_folder / "certs/ca.key").exists()
        has_settings = settings_file.PATH.exists()
        has_certificates = not recovery_damage.find_unusable_credentials(config.data_folder)
    return has_own_keys and has_certificates and has_settings and all(map(node.has_run, node_ids))


def recover(args: argparse.Namespace, *, was_repaired: bool) -> None:
    """Start any stopped services, and run the flow. Raises: SetupFailed."""
    for service in _list_services():
        machine.try_run("systemctl", "start", service)
    gateways.wait_until_responding()
    missing = recovery.MissingNodes.from_flags(args, local_nodes.list_present_ids())
    result = recovery_flow.run(missing, server_setup.build_folder_update(args), is_confirmed=was_repaired)
    if result.has_changed:
        recovery_flow.show_sign_in_links(_load_settings(), is_asking=missing.is_asking)
    if result.is_complete and not (was_repaired or result.has_changed):
        print(tr("There's nothing to recover."), *result.notes, sep="\n")
    else:
        recovery_flow.show_summary(result)
    result.check()


def _confirm(plan: str, args: argparse.Namespace) -> bool:
    recovery_flow.confirm(plan, is_asking=not (args.yes or args.dry_run))
    return not args.dry_run


def _list_services() -> list[str]:
    return [*gateways.list_services(), *machine.read_node_ports()]


def _load_settings() -> Config:
    return recovery_sheet.with_service_data_folder(settings_file.load_installed())
