"""`admin clock`: show the cluster's time, and confirm it after a jump."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.common.system.machine_clocks import MachineClocks
from cloudgrpc.core.clock import TOLERANCE_US
from cloudgrpc.core.units import format_minute, parse_timestamp_us
from cloudgrpc.errors import ClockDiffers, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.client.admin.client import AdminClient


def parse_arguments(words: Sequence[str]) -> argparse.Namespace:
    """Parse the subcommand's arguments. Raises: UsageWrong; SystemExit for --help."""
    args: argparse.Namespace = build_parser(words[0]).parse_args(words[1:])
    if args.force and not args.confirm:
        raise UsageWrong(reason="--force requires --confirm")
    if args.json and args.confirm:
        raise UsageWrong(reason="--json can't be used with --confirm")
    return args


def build_parser(subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {subcommand}"
    description = "Show the cluster's time. After a clock jump, expired data isn't deleted until you confirm the time."
    parser = CommandParser(prog, description, f"{prog}\n{prog} --confirm")
    parser.set_defaults(handler=_run)
    parser.add_argument("--confirm", action="store_true", help="confirm that the cluster's time is correct")
    parser.add_argument("--force", action="store_true", help="confirm even if this computer shows a different time")
    add_yes(parser)
    common.add_json(parser)
    return parser


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    """Show the cluster's time next to this computer's. With --confirm, confirm that it's correct.

    After a clock jump, the cluster doesn't delete expired data until an admin confirms the time. The confirmation is
    rejected if this computer's clock disagrees, unless --force is given.

    Raises: ClockDiffers.
    """
    status = client.status()
    if args.json:
        last_jump = status.clock_finding or None
        render.print_json({"time": status.asked_at, "confirmed": not status.clock_unconfirmed, "last_jump": last_jump})
        return
    cluster_us = parse_timestamp_us(status.asked_at, "asked_at")
    local_us = MachineClocks().wall()
    print(f"Cluster        {format_minute(cluster_us)}, {'unconfirmed' if status.clock_unconfirmed else 'confirmed'}")
    print(f"This computer  {format_minute(local_us)}")
    common.print_status(f"Last jump      {status.clock_finding or 'none'}")
    if not status.clock_unconfirmed:
        return
    if not args.confirm:
        print(
            "Deletion of expired data is paused. Fix the clock or, if the time is correct, run: "
            f"{format_command('admin clock --confirm')}"
        )
        return
    if abs(cluster_us - local_us) > TOLERANCE_US and not args.force:
        raise ClockDiffers(cluster=format_minute(cluster_us), other=format_minute(local_us))
    warning = (
        "Items in the trash, closed accounts and unused chunks that have expired by this time will be permanently "
        "deleted."
    )
    if common.confirm_unless_yes(args, [], "Is the cluster's time correct?", warnings=[warning]):
        client.confirm_clock(status.asked_at)
        print("Time confirmed. Deletion of expired data has resumed.")
