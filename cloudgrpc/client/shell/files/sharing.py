"""Share files and folders with other users, and list the items they share."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import path_key, sort_key
from cloudgrpc.client import sharing
from cloudgrpc.client.address import ID, SHARED, build_share_address
from cloudgrpc.client.shared_by_me import shared_by_me
from cloudgrpc.client.shared_with_me import shared_with_me
from cloudgrpc.client.shell.files import audience, team_members
from cloudgrpc.client.shell.files.changes import format_path
from cloudgrpc.client.terminal import render, terminal, typed_text
from cloudgrpc.client.terminal.team_option import for_team
from cloudgrpc.core.accounts.sign_in_links import is_user_name
from cloudgrpc.core.accounts.teams import is_team_address
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import InvalidField, Missing, OwnerOnly, ShareUnknown, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.session import Session
    from cloudgrpc.errors import CloudError
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PERMISSIONS = {"read": "can view", "write": "can edit"}

# The help text and success message for each way of responding to a share.
RESPONSES = {
    "accept": ("Accept current and future shares from someone.", "Shares from {} will now appear on your devices."),
    "decline": ("Decline pending shares from someone.", "Declined pending shares from {}."),
    "block": ("Remove all shares from someone, including from your devices, and hide future ones.", "Blocked {}."),
    "unblock": ("Unblock someone so you can accept or decline their shares again.", "Unblocked {}."),
}

LIST_PATTERN = re.compile(r"[\s,;<]|mailto:", re.IGNORECASE)


class ShellShares:
    def __init__(self, session: Session, places: Places) -> None:
        self._session = session
        self._places = places

    def share(self, who: str, path: str, permission: str, until: str, *, notify: bool, is_confirmed: bool) -> None:
        """Share a file or folder with `who`: an email address, a list of them, or "-" to read a list from stdin.

        `permission` is "read" or "write". `until` is an RFC 3339 time in UTC, or "" for no expiry. If `notify` is set,
        the gateway emails the recipients. `is_confirmed` skips the question about files from a file request.
        """
        is_list = LIST_PATTERN.search(who) and ("@" in who or _are_user_names(who, path))
        is_single = who != "-" and (not is_list or who.startswith((SHARED, "/")))
        if is_single:
            _check_recipient(who, path)
        place = self._places.find(path)
        if not (is_confirmed or audience.confirm_revealing_uploads(self._session, place, who)):
            return
        if not is_single:
            self._share_with_list(who, place, permission, until, notify=notify)
            return
        try:
            token = sharing.share(self._session, place, who, permission, until, notify=notify)
        except InvalidField as error:
            raise _reword_email_error(error, who) from error
        print(
            f"Shared {format_path(place)} with {render.printable(who)} "
            f"({PERMISSIONS[permission]}){_format_expiry_suffix(until)}"
        )
        print(f"Token {render.printable(token)}")
        terminal.print_hint(
            "They can see it by running: shared",
            f"To stop sharing, run: {for_team('unshare')} {terminal.shell_quote(who)} "
            f"{terminal.shell_quote(place.path)}",
        )
        team_members.print_stopped(self._session, who)

    def join_recipients(self, people: Sequence[str], path: str) -> str:
        """Combine the arguments before the path into one list. Raises: InvalidField, UsageWrong.

        A second path, or an unquoted name with spaces, mustn't be taken for a username.
        """
        if len(people) == 1:
            return people[0]
        for who in people:
            _check_recipient(who, path)
            if who == "-" or ("@" not in who and self._exists(who)):
                raise UsageWrong(
                    reason=f"{who} isn't an email address; share one item at a time, and quote a name with spaces"
                )
        return ", ".join(people)

    def _exists(self, path: str) -> bool:
        try:
            self._places.find(path)
        except Missing:
            return False
        return True

    def _share_with_list(self, who: str, place: RemotePlace, permission: str, until: str, *, notify: bool) -> None:
        """Share with every email address in `who`, or on stdin if it's "-". The gateway parses the list.

        If some entries contain no email address, InvalidField is raised, but only after sharing with the valid ones.
        """
        text = typed_text.from_file(who, "list") if who == "-" else typed_text.from_argument(who, "list")
        report = sharing.share_with_list(self._session, place, text, permission, until, notify=notify)
        for email in report.shared_with:
            print(
                f"Shared {format_path(place)} with {render.printable(email)} "
                f"({PERMISSIONS[permission]}){_format_expiry_suffix(until)}"
            )
        if report.already_members:
            members = render.printable(", ".join(report.already_members))
            print(f"Already shared with these people, whose roles and expiry dates haven't changed: {members}")
        if report.not_mailed:
            print(
                "Today's email limit has been reached, so you'll need to tell these people yourself: "
                f"{render.printable(', '.join(report.not_mailed))}"
            )
        if report.not_understood:
            raise InvalidField.with_message(
                f"No email address found in: {render.printable('; '.join(report.not_understood))}"
            )

    def join(self, link: str) -> None:
        place = self._places.by_id(sharing.join(self._session, link))
        print(f"You now have access to {format_path(place)} ({PERMISSIONS.get(place.permission, 'owner')})")
        if is_team_address(place.owner_email):
            print(team_members.DOWNLOAD_LOG_NOTICE)

    def answer(self, who: str, verb: str) -> None:
        address = sharing.respond_to_shares(self._session, who, verb)
        print(RESPONSES[verb][1].format(render.printable(who)))
        if verb == "accept" and is_team_address(address):
            print(team_members.DOWNLOAD_LOG_NOTICE)

    def print_blocked(self) -> None:
        print("\n".join(map(render.printable, sharing.list_blocked(self._session))) or "You haven't blocked anyone.")

    def print_ended(self) -> None:
        rows = [
            (_format_expiry_cell(share.kept_until), render.path_words(path, share.is_folder))
            for path, share in self._list_ended().items()
        ]
        if not rows:
            print("Your computers don't have copies of anything that's no longer shared with you.")
            return
        render.print_table(["Kept until", "Path"], rows)

    def unshare(self, who: str, path: str) -> None:
        """Stop sharing one of the user's own files or folders with `who`, and say what access they keep."""
        _check_recipient(who, path)
        place = self._places.find(path)
        removal = sharing.unshare(self._session, place, who)
        contents = " and everything in it" if place.is_folder and removal.removed_count > 1 else ""
        print(f"Stopped sharing {format_path(place)}{contents} with {render.printable(who)}")
        _print_remaining_access(self._session, removal)

    def unshare_everything(self, who: str) -> None:
        removal = sharing.unshare_everything(self._session, who)
        items = "1 item" if removal.removed_count == 1 else f"{removal.removed_count:,} items"
        print(f"Stopped sharing {items} with {render.printable(who)}")
        _print_remaining_access(self._session, removal)

    def end(self, token_or_path: str) -> None:
        """Remove a share, given its token or the path of an item that someone else shares with the user."""
        is_path = token_or_path.startswith(SHARED) or "/" in token_or_path
        if not is_path or not self._places.address(token_or_path).is_shared:
            if "@" in token_or_path:
                raise UsageWrong(reason=f"specify what to stop sharing with {token_or_path}, or pass just a token")
            removal = sharing.unshare_by_token(self._session, _validate_token(token_or_path))
            print("The share was removed.")
            _print_remaining_access(self._session, removal)
            return
        if self._session.team:
            raise UsageWrong(reason=f"specify who to remove from {token_or_path}; to leave a team, use: team leave")
        try:
            place = self._places.find(token_or_path)
        except Missing:
            # The item may no longer be shared, but the user's synced computers may still have a copy.
            if (ended := self._list_ended().get(str(self._places.address(token_or_path)))) is None:
                raise
            sharing.remove_ended_share(self._session, ended)
            print(f"Your computers will delete their copy of {render.printable(token_or_path)}")
            return
        entry = next((entry for _, entry in self._iter_incoming() if entry.file_id == place.entry_id), None)
        if entry is None:
            raise UsageWrong(reason=f"{place.path} is part of a shared folder; specify that folder instead")
        sharing.unshare_by_token(self._session, entry.share_token)
        print(f"{format_path(place)} is no longer shared with you.")

    def print_outgoing(self, path: str | None) -> None:
        if path is None:
            _print_shares(list(shared_by_me(self._session)), if_empty="You aren't sharing anything.")
            return
        item = audience.find(self._session, self._places.find(path))
        lines = [f"Accessible to {audience.describe_link(link)}" for link in item.links]
        if not audience.is_fully_listed(item):
            lines.append(f"Accessible to {audience.list_readers(item.report.audience)}")
        if inside := audience.list_readers(item.report.inside):
            lines.append(f"Items inside it are shared with {inside}")
        _print_shares(item.shares, if_empty="" if lines else "No one else can open this item.")
        for line in lines:
            print(render.printable(line))

    def print_outgoing_json(self, path: str | None) -> None:
        if path is None:
            render.print_json_list(map(_outgoing_to_json, shared_by_me(self._session)))
            return
        place = self._places.find(path)
        if place.permission != "own":
            raise OwnerOnly(name=sharing.require_shareable(place).name)
        item = audience.find(self._session, place)
        # A script that removes every listed token mustn't remove people from the folders above.
        shares = [
            _outgoing_to_json(share) | ({} if share.file_id == place.entry_id else {"token": None})
            for share in item.shares
        ]
        render.print_json_list([*shares, *map(_link_to_json, item.links)])

    def print_incoming(self) -> None:
        shares = list(self._iter_incoming())
        rows = [_format_incoming_row(path, entry) for path, entry in shares]
        if not rows:
            print("Nothing is shared with you.")
            return
        render.print_table(["Size", "Access", "Expires", "Path"], rows, right=["Size"])
        if pending := dict.fromkeys(_describe_sender(entry) for _, entry in shares if entry.is_waiting):
            print(f"Pending shares from: {render.printable(', '.join(pending))}")
            terminal.print_hint("To respond, run: shared accept WHO, shared decline WHO or shared block WHO")

    def print_incoming_json(self) -> None:
        render.print_json_list(_incoming_to_json(path, entry) for path, entry in self._iter_incoming())

    def open(self, token: str, is_json: bool) -> None:
        """Print the file or folder for a share token. Raises: ShareUnknown if the user has no such share."""
        opened = sharing.open_share(self._session, _validate_token(token))
        # Look up the path in the full list of shares, because it depends on the other shares: two with the same name
        # get different paths.
        entries = ((path, entry) for path, entry in self._iter_incoming() if entry.share_token == opened.share_token)
        matching = next(entries, None)
        if matching is None:
            raise ShareUnknown(what=f"Share {token}")
        path, entry = matching
        if is_json:
            render.print_json(_incoming_to_json(path, entry))
        else:
            label = render.path_words(path, entry.is_folder)
            print(f"{label} is shared with you ({PERMISSIONS[entry.permission]}){_format_expiry_suffix(entry.until)}")
            terminal.print_hint(f"To view it, run: {'ls' if entry.is_folder else 'stat'} {terminal.shell_quote(path)}")

    def _list_ended(self) -> dict[str, pb.EndedShare]:
        return {
            str(build_share_address(share.owner_email, share.share_name)): share
            for share in sharing.list_ended_shares(self._session)
        }

    def _iter_incoming(self) -> Iterator[tuple[str, pb.SharedFileEntry]]:
        """Yield `(path, entry)` for each item shared with the user, with the path as they would type it."""
        for owner, shares in sorted(shared_with_me(self._session).items(), key=lambda pair: sort_key(pair[0])):
            for share in sorted(shares.values(), key=lambda share: (not share.entry.is_folder, sort_key(share.name))):
                yield f"{SHARED}{owner}/{share.name}", share.entry


def _print_shares(shares: list[pb.ShareEntry], if_empty: str) -> None:
    ordered = sorted(shares, key=lambda share: (path_key(share.path), sort_key(share.shared_with_email)))
    if ordered:
        render.print_table(["Shared with", "Access", "Expires", "Path"], list(map(_format_outgoing_row, ordered)))
    elif if_empty:
        print(if_empty)


def _print_remaining_access(session: Session, removal: pb.UnshareFileResponse) -> None:
    """Say how a removed person can still get in, and how to stop them."""
    if not removal.removed:
        return
    for sentence in sharing.describe_remaining_access(removal):
        print(render.printable(sentence))
    if removal.kept_above and (outermost := removal.kept_above[0]).path:
        arguments = " ".join(map(terminal.shell_quote, [outermost.shared_with_email, outermost.path]))
        terminal.print_hint(f"To remove that access too, run: {for_team('unshare')} {arguments}")
    if removal.links.grants or removal.links.public_links:
        terminal.print_hint(f"To disable a link, run: {for_team('links end ID')}")
    team_members.print_stopped(session, removal.removed[0].shared_with_email)
    terminal.print_hint("Copies that they've already made can't be taken back.")


def _are_user_names(who: str, path: str) -> bool:
    """Return whether `who` is one or more user names.

    If `path` contains "@", the arguments are probably swapped, so `who` is a path even if it looks like a name.
    """
    return "@" not in path and all(map(is_user_name, re.split("[,;]", who)))


def _check_recipient(who: str, path: str) -> None:
    """Check that the recipient was typed before the path. The gateway does the remaining validation.

    Raises: InvalidField.
    """
    if _are_user_names(who, path):
        return
    if "@" not in who or who.startswith((SHARED, "/")) or not who.isprintable():
        raise InvalidField(
            field="WHO", reason=f"{who} isn't an email address; put the email address first, then the path"
        )


def _reword_email_error(error: InvalidField, who: str) -> CloudError:
    """Reword the gateway's invalid email error to quote the typed address instead of the request field."""
    is_about_address = error.facts.get("field") == "share_with_email"
    return (
        InvalidField.with_message(f"{who} {error.reason}.") if is_about_address and "reason" in error.facts else error
    )


def _validate_token(text: str) -> str:
    """Return the argument if it looks like a share token. Raises: ShareUnknown."""
    if not ID.fullmatch(text):
        raise ShareUnknown(what=f"Share {text}")
    return text


def _outgoing_to_json(share: pb.ShareEntry) -> dict[str, object]:
    """Return one of the user's shares as JSON data, for `shares --json`.

    path        the path in the user's drive; null while the item is in the trash
    kind        "file" or "folder"
    id          the ID of the file or folder
    token       identifies the share; with PATH, null for a share of a folder above it
    with        the email address of the user who has access
    permission  "read" or "write"
    shared_at
    until       when the share expires; null for never
    is_suspended  whether it was suspended after a restore, or a move to Managers only
    link_id     null; see `_link_to_json`
    """
    return {
        "path": share.path or None,
        "kind": _kind(share.is_folder),
        "id": share.file_id,
        "token": share.share_token,
        "with": share.shared_with_email,
        "permission": share.permission,
        "shared_at": share.shared_at,
        "until": share.until or None,
        "is_suspended": share.is_suspended,
        "link_id": None,
    }


def _link_to_json(link: pb.AccessGrant) -> dict[str, object]:
    """Return a link that gives access to PATH, with the keys of `_outgoing_to_json`. `links --json` has the rest."""
    return dict.fromkeys(("path", "token", "with", "shared_at", "until")) | {
        "kind": _kind(link.is_folder),
        "id": link.file_id,
        "permission": "write" if link.can_write else "read",
        "is_suspended": link.state == "suspended",
        "link_id": link.link_id,
    }


def _incoming_to_json(path: str, entry: pb.SharedFileEntry) -> dict[str, object]:
    """Return an incoming share as JSON data, for `shared --json` and `shared open --json`.

    path        the path as the user would type it
    name        the name that the owner gave the item
    kind        "file" or "folder"
    id          ID of the file or folder
    token       identifies the share
    size        file size in bytes; null for a folder
    owner       the owner's email address
    permission  "read" or "write"
    shared_at
    until       when the share expires; null if it never does
    is_waiting  whether the user has yet to accept the share
    """
    return {
        "path": path,
        "name": entry.filename,
        "kind": _kind(entry.is_folder),
        "id": entry.file_id,
        "token": entry.share_token,
        "size": None if entry.is_folder else entry.file_size,
        "owner": entry.shared_by_email,
        "permission": entry.permission,
        "shared_at": entry.shared_at,
        "until": entry.until or None,
        "is_waiting": entry.is_waiting,
    }


def _describe_sender(entry: pb.SharedFileEntry) -> str:
    managers = f" (a team managed by {', '.join(entry.manager_emails)})" if entry.manager_emails else ""
    return f"{entry.shared_by_email}{managers}"


def _format_outgoing_row(share: pb.ShareEntry) -> tuple[str, str, str, str]:
    path = render.path_words(share.path or share.name, share.is_folder) + ("" if share.path else " (in the trash)")
    if share.is_suspended:
        path += " (suspended; share it again to turn it back on)"
    access = "manager" if share.is_manager else share.permission
    return render.printable(share.shared_with_email), access, _format_expiry_cell(share.until), path


def _format_incoming_row(path: str, entry: pb.SharedFileEntry) -> tuple[str, str, str, str]:
    size = "" if entry.is_folder else format_size(entry.file_size)
    return size, entry.permission, _format_expiry_cell(entry.until), render.path_words(path, entry.is_folder)


def _kind(is_folder: bool) -> str:
    return "folder" if is_folder else "file"


def _format_expiry_cell(until: str) -> str:
    return render.local_time(until) if until else "-"


def _format_expiry_suffix(until: str) -> str:
    return f" until {render.local_time(until)}" if until else ""
