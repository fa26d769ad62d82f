"""Create, list, update and disable the user's public links."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import sharing
from cloudgrpc.core.files.link_addresses import token_in
from cloudgrpc.errors import LinkUnknown, Missing, UsageWrong
from cloudgrpc.terminal import link_text, render, terminal
from cloudgrpc.text.collation import path_key

if TYPE_CHECKING:
    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.pb import cloud_storage_pb2 as pb

ID_LETTERS = 8


class OwnLinks:
    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._places = places

    def create(self, place: RemotePlace, options: pb.LinkOptions, *, is_json: bool) -> None:
        link = sharing.create_link(self._session, place, options)
        _print(link, render.printable(link.url), is_json=is_json)
        if not is_json:
            terminal.hint(
                f"Access for anyone with the link: {link_text.terms(link)}",
                f"To disable it, run: links end {link.link_id[:ID_LETTERS]}",
            )

    def change(self, link: pb.LinkInfo, options: pb.LinkOptions, *, is_json: bool) -> None:
        """Update a link's options. At least one option is required, except when resuming a suspended link."""
        if not options.ListFields() and link.state != "suspended":
            raise UsageWrong(reason="specify an option to change, such as --until 7d")
        changed = sharing.change_link(self._session, link.link_id, options)
        _print(changed, _block(changed), is_json=is_json)

    def end(self, link: pb.LinkInfo, *, is_json: bool) -> None:
        sharing.end_link(self._session, link.link_id)
        link.state = "ended"
        _print(link, f"Disabled the link to {link_text.title(link)}", is_json=is_json)

    def print_all(self, *, is_json: bool) -> None:
        if is_json:
            render.print_json_list(map(link_text.facts, sharing.links(self._session)))
        else:
            links = sorted(sharing.links(self._session), key=lambda link: path_key(link.path or link.name))
            print("\n".join(map(_block, links)) or "You don't have any public links. To create one, run: link PATH")

    def find(self, word: str) -> pb.LinkInfo:
        """Return the link with this ID, URL or path. Raises: LinkUnknown; UsageWrong if several match."""
        links = list(sharing.links(self._session))
        found = [link for link in links if _is_named(link, word)]
        if not found:
            try:
                entry_id = self._places.find(word).entry_id
            except Missing as error:
                raise LinkUnknown from error
            found = [link for link in links if link.file_id == entry_id]
        if not found:
            raise LinkUnknown
        if len(found) > 1:
            raise UsageWrong(
                reason=f"{word} has more than one link: {', '.join(one.link_id[:ID_LETTERS] for one in found)}"
            )
        return found[0]


def _is_named(link: pb.LinkInfo, word: str) -> bool:
    token = token_in(link.url)
    return bool(token and token in word) or (len(word) >= ID_LETTERS and link.link_id.startswith(word))


def _block(link: pb.LinkInfo) -> str:
    """Format a link as several lines. In a table row, the URL would be broken up and couldn't be copied."""
    address = render.printable(link.url) or "(the URL can no longer be shown)"
    about = f"{link_text.terms(link)}; {link_text.use(link)}"
    return f"{link.link_id[:ID_LETTERS]}  {link_text.title(link)}\n  {address}\n  {about}"


def _print(link: pb.LinkInfo, text: str, *, is_json: bool) -> None:
    if is_json:
        render.print_json(link_text.facts(link))
    else:
        print(text)
