"""`secrets code` and `confirm`: create or replace the server's recovery code, and verify a recovery sheet."""

from __future__ import annotations

import sys
from contextlib import redirect_stdout
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.secrets.backup import write_for_admin
from cloudgrpc.client.terminal import recovery_kit, recovery_sheet, render, terminal
from cloudgrpc.common.language import tr
from cloudgrpc.common.trust import first_kit, held_kits, secrets_backup
from cloudgrpc.common.trust.newer_codes import NewerCodes
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secrets import MASTER, secret_path, secrets_folder
from cloudgrpc.errors import Exit, NameTaken, RecoveryCodeWrong, UsageWrong

if TYPE_CHECKING:
    import argparse
    from pathlib import Path

    from cloudgrpc.common.system.invocation import Invocation
    from cloudgrpc.config import Config


def create(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> int:
    """Create a recovery code. Without a terminal, require --sheet or --json to keep the code out of logs."""
    invocation: Invocation = role_args.invocation
    sheet = args.sheet and invocation.folder / args.sheet
    if not (sheet or args.json or terminal.can_ask()):
        raise UsageWrong(reason=tr("use --sheet FILE or --json when running without a terminal"))
    if args.confirm and sheet and sheet.resolve().is_relative_to(config.data_folder.resolve()):
        raise UsageWrong(reason=tr("the recovery sheet would be lost along with the data folder, so save it elsewhere"))
    if sheet and sheet.exists():
        raise NameTaken.with_message(tr("{sheet} already exists.", sheet=sheet))
    with invocation.as_service():
        # Called only to reject a data folder that doesn't belong to a server.
        secrets_backup.build_kit(config, role_args.config)
    _warn_about_configured_master_key(config)
    if not (sheet or args.json):
        return Exit.OK if create_interactively(config, invocation) else Exit.FAILED

    with invocation.as_service():
        code = _create_code(config)
    if sheet:
        write_for_admin(sheet, recovery_sheet.text(code, config.web.public_url).encode(), invocation)
        _print_stderr(tr("Print {sheet}, then delete the file.", sheet=sheet))
    if args.json:
        render.print_json({"code": code})
    if args.confirm:
        # Don't confirm a code that couldn't be written.
        sys.stdout.flush()
        with redirect_stdout(sys.stderr):
            _confirm(config, invocation, code)
    else:
        _remind_to_confirm()
    return Exit.OK


def confirm(config: Config, _args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    def check(code: str) -> None:
        with role_args.invocation.as_service():
            if adopt_newer_code(config, role_args.config, code):
                print(tr("Restart the server now. Until you do, it will keep accepting the old secrets."))
        _confirm(config, role_args.invocation, code)

    recovery_kit.ask_code(check)


def create_interactively(config: Config, invocation: Invocation) -> bool:
    """Create a recovery code and show it in the terminal. Return whether the admin confirmed it."""
    with invocation.as_service():
        code = _create_code(config)
    if not recovery_sheet.confirm_copied(code, config.web.public_url):
        _remind_to_confirm()
        return False
    _confirm(config, invocation, code)
    return True


def offer_replacement(config: Config, invocation: Invocation) -> None:
    """Offer to replace the recovery code.

    Call this before creating a new secret, because a leaked code would expose that secret too.
    """
    with invocation.as_service():
        if SealingKeys(secrets_folder(config)).load_current_key() is None:
            return
    _print_stderr(
        "Your recovery code will also unlock the new secret. If the code has been leaked, replace it first: "
        f"{format_command('secrets code')}"
    )
    if (
        terminal.can_ask()
        and terminal.confirm("Replace the recovery code now?")
        and not create_interactively(config, invocation)
    ):
        raise UsageWrong(reason="the new recovery code wasn't confirmed, so no secret was added")


def _create_code(config: Config) -> str:
    # The nodes wouldn't get the new code, and the old sheet may be the only way to get the missing key back.
    held_kits.check_none_missing(config)
    newer_than = max((report.code_made_at for report in NewerCodes(config).find()), default=0)
    return SealingKeys(secrets_folder(config)).create_code(newer_than=newer_than)


def adopt_newer_code(config: Config, config_file: Path | None, code: str) -> bool:
    """If a node has a newer kit than the data folder, accept only its code or a new one.

    Return whether a secret was replaced, which takes a restart. Raises: RecoveryCodeWrong.
    """
    newer_codes = NewerCodes(config)
    reports = newer_codes.find()
    for report in reports:
        if adopted := newer_codes.adopt(report, code, config_file):
            report_added_keys(adopted.added_key_ids)
            report_replaced_secrets(adopted.replaced_folder)
            for path in adopted.settings_paths:
                print(tr("The disks had different settings. They were saved in {path}.", path=path))
            return adopted.replaced_folder is not None
    if reports and not SealingKeys(secrets_folder(config)).is_awaiting_confirmation(code):
        raise RecoveryCodeWrong.with_message(
            tr(
                "This code doesn't match the newer recovery kit on {node}. If it's from your latest sheet, create a "
                "new code: {cloudgrpc:secrets code}",
                node=reports[0].node_id,
            )
        )
    return False


def report_replaced_secrets(folder: Path | None) -> None:
    if folder:
        print(
            tr("Newer secrets were restored from the disks. The old ones are in {folder}.", folder=folder), flush=True
        )


def report_added_keys(fingerprints: list[str]) -> None:
    """Say how to switch to the first of the master keys that came from a newer kit."""
    if fingerprints:
        print(
            tr(
                "A newer master key was restored too. To use it, run: {cloudgrpc:secrets use master $key}",
                key=fingerprints[0],
            )
        )


def _confirm(config: Config, invocation: Invocation, code: str) -> None:
    keys = SealingKeys(secrets_folder(config))
    with invocation.as_service():
        previous = keys.load_confirmed_key()
        if previous and keys.is_awaiting_confirmation(code):
            held_kits.check_none_missing(config)
        first_kit.wait_until_stored(config)
        keys.confirm(code)
        is_replaced = previous not in {None, keys.load_confirmed_key()}
    print(tr("Recovery code confirmed."))
    if is_replaced:
        print(
            tr(
                "Online nodes will switch to the new code within seconds. Offline nodes will need the old code until "
                "they're back online.\n"
                "If someone had access to both the old code and a node's disk, replace the secrets too:  "
                "{cloudgrpc:secrets add master}"
            )
        )


def _remind_to_confirm() -> None:
    _print_stderr(
        tr("The new code isn't confirmed yet. Store it somewhere safe, then run:  {cloudgrpc:secrets confirm}")
    )


def _warn_about_configured_master_key(config: Config) -> None:
    if secret_path(config, MASTER) is None:
        name = "[{}] {}".format(*MASTER)
        _print_stderr(tr("You set {name} yourself, so keep a separate copy of that key.", name=name))


def _print_stderr(line: str) -> None:
    print(render.printable(line), file=sys.stderr)
