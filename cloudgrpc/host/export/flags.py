"""Command-line flags for `cloudgrpc export`, defined without importing the export code."""

from __future__ import annotations

import argparse
from pathlib import Path

from cloudgrpc.client.terminal.flags import add_ask_nothing
from cloudgrpc.common import language
from cloudgrpc.common.language import tr


def add_export(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    export = roles.add_parser(
        "export",
        parents=[common],
        help=tr("copy everyone's files to a regular folder"),
        description=tr("""Copy each account's current files, verified and unencrypted, to FOLDER/ADDRESS/.
Run this command on the gateway's machine, or use --from to read the nodes'
disks on any machine. Later runs only write what has changed, and move replaced
and deleted files to FOLDER/earlier/.
"""),
        epilog=tr("examples:")
        + """
  cloudgrpc export /mnt/usb/drive
  cloudgrpc export rescued --from /mnt/disk1 --from /mnt/disk2
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    export.add_argument("folder", metavar="FOLDER", type=Path, help=tr("destination folder"))
    export.add_argument("--user", metavar="ADDRESS", help=tr("export only this account"))
    export.add_argument(
        "--from",
        dest="sources",
        action="append",
        default=[],
        metavar="DIR",
        type=Path,
        help=tr("read from node folders in or under DIR, without a gateway; can be repeated"),
    )
    export.add_argument(
        "--kit",
        metavar="FILE",
        type=Path,
        help=tr("recovery kit to use with --from (default: prompt for the recovery code)"),
    )
    export.add_argument(
        "--restore-point",
        metavar="NAME",
        default="",
        help=tr("export this restore point or timeline instead of the current files"),
    )
    add_ask_nothing(export)
    export.add_argument("--dry-run", action="store_true", help=tr("show what would be written without writing it"))
    export.add_argument("--json", action="store_true", help=tr("print the result as JSON"))
    language.add_flag(export)
