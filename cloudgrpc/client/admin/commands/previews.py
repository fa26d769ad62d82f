"""`admin retry-previews`: requeue previews and small video copies that failed to generate."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.parser import CommandParser

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient


def build_parser(subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {subcommand}"
    description = "Retry previews and video copies that failed to generate. This also happens when you upgrade."
    parser = CommandParser(prog, description, prog)
    parser.set_defaults(handler=_retry)
    return parser


def _retry(client: AdminClient, _: argparse.Namespace) -> None:
    count = client.retry_previews()
    print(f"Files queued to retry in the background: {count}")
