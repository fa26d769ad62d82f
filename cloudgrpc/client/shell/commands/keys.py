"""The shell's `keys` command, which manages access keys."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import account
from cloudgrpc.client.address import ROOT, SHARED, SHARED_FOLDER, address_of
from cloudgrpc.client.team_session import TeamSession
from cloudgrpc.client.terminal import key_text, render
from cloudgrpc.client.terminal.parser import Command, CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet, run_action
from cloudgrpc.client.terminal.team_option import for_team
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    from cloudgrpc.client.places import Places
    from cloudgrpc.client.session import Session


class KeyCommands:
    def __init__(self, session: Callable[[], Session], places: Callable[[], Places]) -> None:
        self._places = places
        self._session = session

    def build_commands(self) -> list[Command]:
        parser = CommandParser(
            "keys",
            "List, create or revoke access keys. An access key lets an app use your files without signing in.",
            """
            keys
            keys add nightly --folder /backup
            keys add restic --folder /restic --for-backups
            keys add reports --folder shared:design/Design/Reports --links --team design
            keys end nightly
            """,
        )
        parser.add_argument("--json", action="store_true", help="print as JSON")
        actions = SubcommandSet(parser, self._list)
        example = "keys add frame --folder /photos --read-only --until 90d"
        key_text.add_options(
            actions.add("add", self._add, "Create an access key. It will only be shown once.", example)
        )
        revoke = actions.add(
            "end",
            self._revoke,
            "Revoke an access key immediately, and suspend the public links that it created.",
            "keys end nightly",
        )
        revoke.add_argument("name", metavar="NAME", help="key name or ID")
        links = revoke.add_mutually_exclusive_group()
        links.add_argument("--keep-links", action="store_true", help="leave the key's public links working")
        links.add_argument("--with-links", action="store_true", help="disable the key's public links permanently")
        resume = actions.add(
            "resume",
            self._resume,
            "Turn a team's key back on, after its folder was moved to Managers only.",
            "keys resume reports --team design",
        )
        resume.add_argument("name", metavar="NAME", help="key name or ID")
        return [Command("Manage access keys for apps.", parser, run_action)]

    def _list(self, args: argparse.Namespace) -> None:
        session = self._session()
        response = account.list_keys(session)
        empty_message = "You don't have any access keys. Create one with: keys add NAME"
        if session.team:
            empty_message = f"The team has no access keys. Create one with: {for_team('keys add NAME --folder FOLDER')}"
        key_text.print_all(response.keys, empty_message, is_json=args.json)

    def _add(self, args: argparse.Namespace) -> None:
        session = self._session()
        if args.folder.startswith((SHARED, "/", f"{SHARED_FOLDER.name}/")):
            args.folder = self._resolve_folder(session, args.folder)
        key_text.print_added(account.add_key(session, key_text.parse_options(args, session.now)), is_json=args.json)

    def _resolve_folder(self, session: Session, folder: str) -> str:
        """Return a key's folder as the gateway knows it. Raises: UsageWrong for someone else's folder; Missing."""
        address = self._places().normalise(address_of(folder))
        if isinstance(session, TeamSession):
            if address == ROOT:
                raise UsageWrong(reason=f"a team's key needs --folder, with a folder under {SHARED}{session.team}")
            return session.to_owner_path(address)
        if address.is_shared:
            raise UsageWrong(reason=f"{address} isn't your folder; for a team that you manage, add --team TEAM")
        return folder

    def _resume(self, args: argparse.Namespace) -> None:
        key = account.resume_key(self._session(), args.name)
        name = render.printable(key.name)
        if key.state != "active":
            raise UsageWrong(reason=f"the key {name} can't be turned back on; to see why, run: {for_team('keys')}")
        print(f"Access key {name} is on. It opens {render.printable(key.folder)}.")

    def _revoke(self, args: argparse.Namespace) -> None:
        count = account.revoke_key(self._session(), args.name, with_links=args.with_links, keep_links=args.keep_links)
        print(f"Access key {render.printable(args.name)} revoked.")
        if count:
            print(
                f"Suspended {render.count(count, 'public link')} that it created. To turn one back on, run: "
                f"{for_team('links change ID')}"
            )
