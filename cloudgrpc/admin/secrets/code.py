"""`secrets code` and `confirm`: create or replace the server's recovery code, and verify a recovery sheet."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.admin.secrets.backup import write_for_admin
from cloudgrpc.deployment import format_command
from cloudgrpc.errors import Exit, NameTaken, UsageWrong
from cloudgrpc.terminal import recovery_kit, recovery_sheet, render, terminal
from cloudgrpc.terminal.language import tr
from cloudgrpc.trust import secrets_backup
from cloudgrpc.trust.sealing_keys import SealingKeys
from cloudgrpc.trust.secrets import MASTER, secret_path, secrets_folder

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config
    from cloudgrpc.system.invocation import Invocation


def create(config: Config, args: argparse.Namespace, role_args: argparse.Namespace) -> int:
    """Create a recovery code. Without a terminal, require --sheet or --json to keep the code out of logs."""
    invocation: Invocation = role_args.invocation
    sheet = args.sheet and invocation.folder / args.sheet
    if not (sheet or args.json or terminal.can_ask()):
        raise UsageWrong(reason=tr("use --sheet FILE or --json when running without a terminal"))
    if sheet and sheet.exists():
        raise NameTaken.with_message(tr("{sheet} already exists.", sheet=sheet))
    with invocation.as_service():
        # Called only to reject a data folder that doesn't belong to a server.
        secrets_backup.build_kit(config, role_args.config)
    _warn_about_configured_master_key(config)
    if not (sheet or args.json):
        return Exit.OK if create_interactively(config, invocation) else Exit.FAILED

    with invocation.as_service():
        code = SealingKeys(secrets_folder(config)).create_code()
    if sheet:
        write_for_admin(sheet, recovery_sheet.text(code, config.web.public_url).encode(), invocation)
        _print_stderr(tr("Print {sheet}, then delete the file.", sheet=sheet))
    if args.json:
        render.print_json({"code": code})
    _remind_to_confirm()
    return Exit.OK


def confirm(config: Config, _args: argparse.Namespace, role_args: argparse.Namespace) -> None:
    recovery_kit.ask_code(lambda code: _confirm(config, role_args.invocation, code))


def create_interactively(config: Config, invocation: Invocation) -> bool:
    """Create a recovery code and show it in the terminal. Return whether the admin confirmed it."""
    with invocation.as_service():
        code = SealingKeys(secrets_folder(config)).create_code()
    if not recovery_sheet.confirm_copied(code, config.web.public_url):
        _remind_to_confirm()
        return False
    _confirm(config, invocation, code)
    return True


def offer_replacement(config: Config, invocation: Invocation) -> None:
    """Offer to replace the recovery code.

    Call this before creating a new secret, because a leaked code would expose that secret too.
    """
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


def _confirm(config: Config, invocation: Invocation, code: str) -> None:
    keys = SealingKeys(secrets_folder(config))
    with invocation.as_service():
        previous = keys.load_confirmed_key()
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
