"""`admin retention`: show the settings that can delete data, and confirm lower values."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# For each setting: what its loss count counts, and the effect of a lower value.
LOSSES = {
    "keep_versions": ("previous version", "Up to {items} will be permanently deleted."),
    "trash_days": (
        "item",
        "Up to {items} in the trash will be permanently deleted, including the contents of any folders.",
    ),
    "event_days": ("event", "Up to {items} will be permanently deleted from the history."),
    "closed_account_s": ("account", "Accounts that are closed from now on will be erased sooner."),
    "grace_s": ("unused chunk", "Up to {items} will be deleted, and older backups won't be able to restore them."),
    "replication_factor": ("chunk replica", "Up to {items} will be deleted, so fewer nodes can fail safely."),
}


def parse_arguments(words: Sequence[str]) -> argparse.Namespace:
    """Parse the subcommand's arguments. Raises: UsageWrong; SystemExit for --help."""
    args: argparse.Namespace = build_parser(words[0]).parse_args(words[1:])
    if args.json and args.confirm:
        raise UsageWrong(reason="--json can't be used with --confirm")
    return args


def build_parser(subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {subcommand}"
    description = (
        "Show the settings that can delete data. If you lower one, the change takes effect after 7 days, or "
        "immediately if you confirm it."
    )
    parser = CommandParser(prog, description, f"{prog}\n{prog} --confirm\n{prog} trash_days --confirm")
    parser.set_defaults(handler=_run)
    parser.add_argument("names", nargs="*", metavar="SETTING", help="only show or confirm these settings")
    parser.add_argument("--confirm", action="store_true", help="apply the lower values now")
    add_yes(parser)
    common.add_json(parser)
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    """Raises: UsageWrong; PreconditionFailed if a setting changes before the admin has confirmed it."""
    if unknown := [name for name in args.names if name not in LOSSES]:
        raise UsageWrong(reason=f"{unknown[0]} isn't one of these settings: {', '.join(LOSSES)}")
    settings = [each for each in client.retention() if not args.names or each.name in args.names]
    if args.json:
        render.print_json_list(map(_to_json, settings))
        return
    lowered = [each for each in settings if each.lower_value]
    losses = [_describe_loss(each) for each in lowered]
    if not args.confirm:
        _print_table(settings)
        if lowered:
            print("", *losses, f"To apply now, run: {format_command('admin retention --confirm')}", sep="\n")
    elif not lowered:
        print("No lowered settings are waiting to take effect. If you changed one, restart every gateway first.")
    elif common.confirm_unless_yes(args, [], "Apply the lower values now?", warnings=losses):
        client.confirm_retention(lowered)
        print("Now in effect: " + ", ".join(f"{each.name} = {each.lower_value}" for each in lowered))


def _print_table(settings: Sequence[pb.RetentionSetting]) -> None:
    rows = [
        (
            each.name,
            each.value,
            ", ".join(each.configured_values),
            render.local_time(each.applies_at) if each.applies_at else "",
        )
        for each in settings
    ]
    render.print_table(("Setting", "In effect", "Configured", "Applies on"), rows)


def _describe_loss(setting: pb.RetentionSetting) -> str:
    noun, effect = LOSSES[setting.name]
    if not setting.loss_count and "{items}" in effect:
        effect = "Nothing will be deleted yet, but less data will be kept from now on."
    items = render.count(setting.loss_count, noun)
    return f"{setting.name} from {setting.value} to {setting.lower_value}: {effect.format(items=items)}"


def _to_json(setting: pb.RetentionSetting) -> dict[str, object]:
    return {
        "name": setting.name,
        "value": json.loads(setting.value),
        "configured_values": [json.loads(value) for value in setting.configured_values],
        "lower_value": json.loads(setting.lower_value) if setting.lower_value else None,
        "applies_at": setting.applies_at or None,
        "loss_count": setting.loss_count,
    }
