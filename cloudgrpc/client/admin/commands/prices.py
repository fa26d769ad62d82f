"""`admin price …`: list and change the storage tiers for sale."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.commands.accounts import parse_absolute_size
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.money import format_validity
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.config import MIB, Tier
from cloudgrpc.core.accounts.site import EXAMPLE_TIERS
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY, format_money
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import TierUnknown, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient

PROG = "cloudgrpc admin price"


def build_parser(_subcommand: str) -> CommandParser:
    examples = f"""
        {PROG} set basic --price 1000
        {PROG} set family --size 10GB --price 9000
        {PROG} set monthly --size 10GB --price 500 --days 30
        """
    parser = CommandParser(PROG, "List or change the storage plans. Existing purchases aren't affected.", examples)
    parser.set_defaults(handler=_list)
    common.add_json(parser)
    actions = SubcommandSet(parser, lambda _: None)
    change = actions.add("set", lambda _: None, "Add or change a plan.", examples)
    change.set_defaults(handler=_set)
    change.add_argument("tier", metavar="TIER", help="plan ID")
    change.add_argument(
        "--price", "--xaf", metavar="N", type=int, help="price, in whole units of the server's currency"
    )
    change.add_argument(
        "--size", metavar="SIZE", type=parse_absolute_size, help="amount of storage it adds, such as 10GB"
    )
    change.add_argument("--days", metavar="N", type=int, help="number of days it lasts; 0 for no expiry")
    change.add_argument("--name", metavar="NAME", help="plan name shown to customers")
    change.add_argument("--description", metavar="TEXT", help="one-line description")
    remove = actions.add("remove", lambda _: None, "Stop selling a plan.", f"{PROG} remove starter")
    remove.set_defaults(handler=_remove)
    remove.add_argument("tier", metavar="TIER", help="plan ID")
    reset = actions.add("reset", lambda _: None, "Reset the plans to those set in [payments].", f"{PROG} reset")
    reset.set_defaults(handler=_reset)
    example = actions.add("example", lambda _: None, "Add example monthly and yearly plans.", f"{PROG} example")
    example.set_defaults(handler=_add_example)
    for subparser in (change, remove, reset, example):
        add_yes(subparser)
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    site = client.site()
    if args.json:
        currency = site.settings.currency
        tiers = [_to_dict(tier) | {"price": tier.price_xaf, "currency": currency} for tier in site.settings.tiers]
        render.print_json_list(tiers)
    else:
        _print_tiers(site)


def _set(client: AdminClient, args: argparse.Namespace) -> None:
    size_mb = None if args.size is None else round(args.size / MIB)
    options = {"price_xaf": args.price, "storage_mb": size_mb, "name": args.name, "description": args.description}
    changes = {name: value for name, value in (options | {"days": args.days}).items() if value is not None}
    currency = client.site().settings.currency
    before = _fetch_tiers(client).get(args.tier)
    if before is None and None in (args.price, args.size):
        raise UsageWrong(reason=f"{args.tier!r} is a new plan, so it needs --size and --price")
    if not changes:
        raise UsageWrong(reason="specify at least one option, such as --price 1000")
    try:
        tier = pb.TierSetting(**_to_dict(before or pb.TierSetting(tier_id=args.tier, name=args.tier.title())) | changes)
    except ValueError as error:
        raise UsageWrong(reason=str(error)) from error
    previous = _format_tier(before, currency) if before else "new"
    if common.confirm_unless_yes(args, [f"{previous} -> {_format_tier(tier, currency)}"], "Sell this plan?"):
        # Fetch the tiers again, because another admin may have changed other tiers while the prompt was open.
        _print_tiers(client.set_tiers((_fetch_tiers(client) | {args.tier: tier}).values(), currency))


def _add_example(client: AdminClient, args: argparse.Namespace) -> None:
    currency = client.site().settings.currency
    if currency != DEFAULT_CURRENCY:
        command = format_command("admin price set monthly --size 10GB --price N --days 30")
        raise UsageWrong(
            reason=f"the example prices are in {DEFAULT_CURRENCY}; to set your own in {currency}, run: {command}"
        )
    example = {tier.tier_id: pb.TierSetting(**_to_dict(tier)) for tier in EXAMPLE_TIERS}
    lines = [_format_tier(tier, currency) for tier in example.values()]
    warnings = ["These prices are only examples. Check them against your costs."]
    if common.confirm_unless_yes(args, lines, "Sell these plans too?", warnings=warnings):
        # If an existing tier has the same ID as an example, keep the admin's version.
        tiers = _fetch_tiers(client)
        _print_tiers(client.set_tiers((tiers | example | tiers).values(), currency))


def _remove(client: AdminClient, args: argparse.Namespace) -> None:
    tiers = _fetch_tiers(client)
    if args.tier not in tiers:
        raise TierUnknown(tier_id=repr(args.tier), tiers=", ".join(tiers) or "none")
    currency = client.site().settings.currency
    if common.confirm_unless_yes(args, [_format_tier(tiers[args.tier], currency)], "Stop selling this plan?"):
        kept = [tier for tier in _fetch_tiers(client).values() if tier.tier_id != args.tier]
        _print_tiers(client.set_tiers(kept, currency))


def _reset(client: AdminClient, args: argparse.Namespace) -> None:
    if common.confirm_unless_yes(args, [], "Reset the plans to those in the configuration?"):
        _print_tiers(client.set_site(["tiers"]))


def _fetch_tiers(client: AdminClient) -> dict[str, pb.TierSetting]:
    return {tier.tier_id: tier for tier in client.site().settings.tiers}


def _to_dict(tier: pb.TierSetting | Tier) -> dict[str, Any]:
    return {name: getattr(tier, name) for name in Tier.__struct_fields__}


def _format_tier(tier: pb.TierSetting, currency: str) -> str:
    description = f" ({tier.description})" if tier.description else ""
    price = format_money(tier.price_xaf, currency)
    period = f" {format_validity(tier.days)}," if tier.days else ""
    return f"{tier.name}: {format_size(tier.storage_mb * MIB)}{period} for {price}{description}"


def _print_tiers(site: pb.SiteResponse) -> None:
    width = max([10, *(len(tier.tier_id) for tier in site.settings.tiers)])
    lines = [f"{tier.tier_id:<{width}} {_format_tier(tier, site.settings.currency)}" for tier in site.settings.tiers]
    for line in lines or ["No plans are for sale."]:
        common.print_status(line)
    if "tiers" in site.overridden:
        common.print_status(
            f"These plans override [payments] tiers. To undo this, run: {format_command('admin price reset')}"
        )
