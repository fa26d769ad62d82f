"""`admin --users`: print all accounts, page by page as the gateway sends them."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import islice
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.views import user_text
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.stream_table import StreamTable

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient

PAGE = 200


@dataclass(frozen=True)
class UsersOptions:
    search: str
    is_json: bool


def parse_options(args: argparse.Namespace) -> UsersOptions:
    return UsersOptions(args.search or "", args.json)


def show(client: AdminClient, options: UsersOptions) -> None:
    users = client.users(options.search)
    if options.is_json:
        render.print_json_list(map(user_text.to_json, users))
        return
    now = datetime.now(UTC)
    table = StreamTable(user_text.get_titles(), user_text.RIGHT_ALIGNED)
    seen = 0
    while page := list(islice(users, PAGE)):
        seen += len(page)
        table.add([user_text.format_row(user, now) for user in page])
    if not seen:
        print(f"No accounts match {render.printable(options.search)}." if options.search else "No accounts yet.")
