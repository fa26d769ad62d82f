"""`admin reports ...`: list and moderate reported links."""

from __future__ import annotations

from typing import TYPE_CHECKING

from google.protobuf.json_format import MessageToDict

from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin reports"
ACTIONS = {
    "review": "Print a URL for reviewing a reported link. It expires in an hour.",
    "dismiss": "Close the report without changing the link.",
    "take-down": "Take down the link and block its owner from creating new links to the reported files.",
    "restore": "Undo a takedown.",
    "suspend": "Suspend all of the owner's links and close the reports about them.",
    "resume": "Undo a suspension.",
}
ACTIONS_WITH_REASON = {"take-down", "suspend"}
ACTIONS_ON_OWNER = {"suspend", "resume"}
OWNER_HELP = "link ID or URL, presigned S3 URL, or the owner's email address"
FILE_HELP = "file or folder in the link to block instead of the reported ones; / for all; can be repeated"


def build_parser(_subcommand: str) -> CommandParser:
    parser = CommandParser(PROG, "List reported links and the accounts with the most link traffic.", PROG)
    parser.set_defaults(handler=_list)
    parser.add_argument("--user", metavar="WHO", default="", help="limit to this account")
    common.add_json(parser)

    actions = SubcommandSet(parser, _add_no_options)
    for name, description in ACTIONS.items():
        example = f"{PROG} {name} 8c0e5f2d"
        if name in ACTIONS_WITH_REASON:
            example += " --reason phishing"
        action = actions.add(name, _add_no_options, description, example)
        action.set_defaults(handler=_moderate, decision=name.replace("-", "_"), reason="", paths=[])
        action.add_argument("link", metavar="LINK", help=OWNER_HELP if name in ACTIONS_ON_OWNER else "link ID or URL")
        if name in ACTIONS_WITH_REASON:
            action.add_argument("--reason", metavar="TEXT", required=True, help="reason shown to the owner")
        if name == "take-down":
            action.add_argument("--file", metavar="NAME", dest="paths", action="append", help=FILE_HELP)
    return parser


def _add_no_options(_parser: object) -> None:
    pass


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    reply = client.list_reports(args.user)
    if args.json:
        data = MessageToDict(reply, preserving_proto_field_name=True, always_print_fields_with_no_presence=True)
        render.print_json({"reports": data["reports"], "busiest": data["busiest"]})
        return

    lines = [] if reply.reports else ["No links have been reported."]
    for report in reply.reports:
        lines += _report_lines(report)
    for traffic in reply.busiest:
        today = format_size(traffic.today_bytes)
        total = format_size(traffic.sent_bytes)
        lines.append(f"Link traffic for {traffic.email}: {today} today, {total} in total")

    # The notes are visitor input, so they may contain terminal escape sequences.
    for line in lines:
        print(render.printable(line))


def _report_lines(report: pb.LinkReport) -> list[str]:
    flags = {"open": report.is_open, "taken down": report.is_taken_down, "suspended": report.are_links_suspended}
    state = ", ".join(name for name, is_set in flags.items() if is_set) or "dismissed"
    count = render.count(report.count, "report")
    lines = [f"{report.link_id}  {report.owner_email}  {report.name} ({state}, {count})"]
    if report.paths:
        lines.append(f"  Reported: {', '.join(report.paths)}")
    return lines + [f"  > {note}" for note in report.notes]


def _moderate(client: AdminClient, args: argparse.Namespace) -> None:
    reply = client.handle_report(args.link, args.decision, args.reason, args.paths)
    print(reply.url or "Done.")
    if args.decision == "take_down" and reply.blocked_count:
        print(
            "The owner can no longer create links to the blocked files "
            f"({render.count(reply.blocked_count, 'unique file')}), even if they're renamed."
        )
        print(
            "To exclude harmless files or block others, run the command again with --file NAME for each file to block."
        )
