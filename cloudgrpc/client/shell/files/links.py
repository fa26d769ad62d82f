"""Create, list, update and disable the user's public links."""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import path_key
from cloudgrpc.client import sharing
from cloudgrpc.client.terminal import link_text, render, terminal
from cloudgrpc.client.terminal.team_option import for_team
from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.core.files.link_urls import extract_token
from cloudgrpc.errors import CloudError, LinkUnknown, Missing, UsageWrong

if TYPE_CHECKING:
    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb

SHORT_ID_LENGTH = 8


class ShellLinks:
    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._places = places

    def create(self, place: RemotePlace, options: pb.LinkOptions, *, is_json: bool) -> None:
        link = sharing.create_link(self._session, place, options)
        _print(link, render.printable(link.url), is_json=is_json)
        if not is_json:
            terminal.print_hint(
                f"Access for anyone with the link: {link_text.describe_access(link)}",
                f"To disable it, run: {for_team(f'links end {link.link_id[:SHORT_ID_LENGTH]}')}",
            )
            if is_access_key(self._session.token) and not options.HasField("until") and not terminal.can_hint():
                print(
                    f"This link expires on {render.local_time(link.until)}. To change that, use --until.",
                    file=sys.stderr,
                )
        self._report_withheld(link)

    def _report_withheld(self, link: pb.LinkInfo) -> None:
        if not link.hide_position or link.access == "drop":
            return
        # Ignore errors, because the link already exists.
        with suppress(CloudError):
            preview = sharing.find_withheld(self._session, link)
            if preview.withheld_count:
                more = ", ..." if preview.withheld_count > len(preview.withheld_names) else ""
                names = render.printable(", ".join(preview.withheld_names) + more)
                print(f"Visitors can't download these files, as they may contain a location: {names}", file=sys.stderr)
                command = f"links change {link.link_id[:SHORT_ID_LENGTH]} --no-hide-position"
                terminal.print_hint(f"To share them with their locations, run: {for_team(command)}")
            if preview.is_partly_checked:
                print("Not all files were checked for locations that can't be removed.", file=sys.stderr)

    def change(self, link: pb.LinkInfo, options: pb.LinkOptions, *, is_json: bool) -> None:
        """Update a link's options. At least one option is required, except when resuming a suspended link."""
        if not options.ListFields() and link.state != "suspended":
            raise UsageWrong(reason="specify an option to change, such as --until 7d")
        if not options.ListFields() and link.creator_email and terminal.can_ask():
            print(_format_link(link), file=sys.stderr)
            if not terminal.confirm_change("Turn this link back on?"):
                return
        changed = sharing.change_link(self._session, link.link_id, options)
        _print(changed, _format_link(changed), is_json=is_json)
        if options.hide_position or not link.hide_position:
            self._report_withheld(changed)

    def end(self, link: pb.LinkInfo, *, is_json: bool) -> None:
        sharing.disable_link(self._session, link.link_id)
        link.state = "ended"
        _print(link, f"Disabled the link to {link_text.format_title(link)}", is_json=is_json)

    def print_all(self, *, is_json: bool) -> None:
        if is_json:
            render.print_json_list(map(link_text.to_json, sharing.list_links(self._session)))
        else:
            links = sorted(sharing.list_links(self._session), key=lambda link: path_key(link.path or link.name))
            has_none = "The team doesn't have" if self._session.team else "You don't have"
            empty_message = f"{has_none} any public links. To create one, run: {for_team('link PATH')}"
            print("\n".join(map(_format_link, links)) or empty_message)

    def find(self, query: str) -> pb.LinkInfo:
        """Return the link with this ID, URL or path. Raises: LinkUnknown; UsageWrong if several match."""
        links = list(sharing.list_links(self._session))
        matches = [link for link in links if _is_match(link, query)]
        if not matches:
            try:
                entry_id = self._places.find(query).entry_id
            except Missing as error:
                raise LinkUnknown from error
            matches = [link for link in links if link.file_id == entry_id]
        if not matches:
            raise LinkUnknown
        if len(matches) > 1:
            raise UsageWrong(
                reason=(
                    f"{query} has more than one link: {', '.join(link.link_id[:SHORT_ID_LENGTH] for link in matches)}"
                )
            )
        return matches[0]


def _is_match(link: pb.LinkInfo, query: str) -> bool:
    token = extract_token(link.url)
    return bool(token and token in query) or (len(query) >= SHORT_ID_LENGTH and link.link_id.startswith(query))


def _format_link(link: pb.LinkInfo) -> str:
    """Format a link as several lines. In a table row, the URL would be broken up and couldn't be copied."""
    url = render.printable(link.url) or "(the URL can no longer be shown)"
    details = f"{link_text.describe_access(link)}; {link_text.describe_usage(link)}"
    return f"{link.link_id[:SHORT_ID_LENGTH]}  {link_text.format_title(link)}\n  {url}\n  {details}"


def _print(link: pb.LinkInfo, text: str, *, is_json: bool) -> None:
    if is_json:
        render.print_json(link_text.to_json(link))
    else:
        print(text)
