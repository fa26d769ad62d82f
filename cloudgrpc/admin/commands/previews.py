"""`admin retry-previews`: queue the previews and the small copies of videos again that have failed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.terminal.parser import Parser

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient


def parser_of(subcommand: str) -> Parser:
    prog = f"cloudgrpc admin {subcommand}"
    description = "Try again to make the previews and the copies of videos that have failed. An upgrade does this, too."
    parser = Parser(prog, description, prog)
    parser.set_defaults(handler=_retry)
    return parser


def _retry(client: AdminClient, _: argparse.Namespace) -> None:
    count = client.retry_previews()
    print(f"Files that are tried again in the background: {count}")
