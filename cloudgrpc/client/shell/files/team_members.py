"""List, add and remove a team's members, and say what stops working when one leaves."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client import account, sharing, teams
from cloudgrpc.client.places import Places, WorkingFolder
from cloudgrpc.client.shell.files import audience
from cloudgrpc.client.shell.files.confirmation import require_terminal
from cloudgrpc.client.shell.files.links import SHORT_ID_LENGTH
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.core.accounts.sign_in_links import expand_user_name, parse_address
from cloudgrpc.core.accounts.teams import TeamRole
from cloudgrpc.errors import InvalidField, ShareUnknown
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.session import Session

DOWNLOAD_LOG_NOTICE = "The team's managers can see who opens its files."
PERMISSIONS = {TeamRole.VIEWER: "read", TeamRole.EDITOR: "write", TeamRole.MANAGER: "manage"}
ROLE_LABELS = {TeamRole.VIEWER: "a viewer", TeamRole.EDITOR: "an editor", TeamRole.MANAGER: "a manager"}


class ShellTeamMembers:
    def __init__(self, session: Session, membership: pb.TeamMembership) -> None:
        """`session` acts as the team, and `membership` is the user's own."""
        self._session = session
        self._membership = membership
        self._name = render.printable(membership.name)
        self._folder = Places(session, WorkingFolder()).by_id(membership.folder_id)

    def print_all(self, *, is_json: bool) -> None:
        members = sorted(teams.list_members(self._session, self._membership), key=lambda member: member.email)
        grants = sharing.get_audience(self._session, self._folder).audience.grants
        invited = {grant.email for grant in grants if grant.kind == "invited"}
        if is_json:
            render.print_json_list(_to_json(member, is_waiting=member.email in invited) for member in members)
            return
        rows = [
            (render.printable(each.email), _format_role(each, is_waiting=each.email in invited)) for each in members
        ]
        render.print_table(["Member", "Role"], rows)

    def add(self, people: Sequence[str], role: TeamRole, *, notify: bool, is_confirmed: bool) -> None:
        """Invite people. Current members keep their roles. Raises: InvalidField, after adding the valid addresses."""
        if not (is_confirmed or audience.confirm_revealing_uploads(self._session, self._folder)):
            return
        report = sharing.share_with_list(
            self._session, self._folder, ", ".join(people), PERMISSIONS[role], until="", notify=notify
        )
        for email in report.shared_with:
            print(f"Invited {render.printable(email)} to {self._name} as {ROLE_LABELS[role]}.")
        if report.already_members:
            print(f"Already members (roles unchanged): {render.printable(', '.join(report.already_members))}")
        if report.not_mailed:
            print(
                "Today's email limit has been reached, so you'll need to tell these people yourself: "
                f"{render.printable(', '.join(report.not_mailed))}"
            )
        if report.shared_with:
            terminal.print_hint(f"They can join in the web app, or by running: shared accept {self._session.team}")
        if report.not_understood:
            raise InvalidField.with_message(f"No email address found in: {'; '.join(report.not_understood)}")

    def set_role(self, who: str, role: TeamRole) -> None:
        member = self._find(who)
        # A manager's access never expires, but a change between the other roles mustn't extend anyone's.
        until = "" if role is TeamRole.MANAGER else member.share.until
        sharing.share(self._session, self._folder, member.email, PERMISSIONS[role], until, notify=False)
        print(f"{render.printable(member.email)} is now {ROLE_LABELS[role]} of {self._name}.")
        print_stopped(self._session, member.email)

    def remove(self, who: str, *, keeps_links: bool, is_confirmed: bool) -> None:
        email = self._find(who).email
        if keeps_links and email == self._membership.member_email:
            raise InvalidField(field="--keep-links", reason="can't keep your own links; ask another manager to do that")
        keys = [key for key in _list_keys(self._session, email) if key.state == "active"]
        links = [link for link in _list_links(self._session, email) if link.ends_with_creator]
        # A link that is suspended for any reason may have been suspended on purpose.
        links = [link for link in links if link.state != "suspended"]
        if not is_confirmed:
            require_terminal()
            _print_items("These team keys will stop working:", [key.name for key in keys])
            heading = "These links will be kept:" if keeps_links else "These links will be suspended:"
            _print_items(heading, [_format_link(link) for link in links])
            if links and not keeps_links:
                print("To keep them all working, add --keep-links.")
            if not terminal.confirm_change(f"Remove {email} from {self._name}?"):
                return
        removal = sharing.unshare(self._session, self._folder, email)
        print(f"Removed {render.printable(email)} from {self._name}.")
        if keeps_links:
            for link in links:
                sharing.change_link(self._session, link.link_id, pb.LinkOptions())
            _print_items("Kept these links:", [_format_link(link) for link in links])
        for sentence in sharing.describe_remaining_access(removal):
            print(render.printable(sentence))
        print_stopped(self._session, email)

    def _find(self, who: str) -> teams.Member:
        email = parse_address(who)
        for member in teams.list_members(self._session, self._membership):
            if member.email == email:
                return member
        raise ShareUnknown.with_message(f"{who} isn't a member of {self._name}.")


def print_stopped(session: Session, who: str) -> None:
    """List the team's keys and links that no longer work because their creator was removed or demoted.

    This prints nothing for a personal session, or if the user has just given up their own role.
    """
    if not session.team or not teams.is_manager(session):
        return
    email = expand_user_name(who).lower()
    if keys := [key.name for key in _list_keys(session, email) if key.state == "creator_gone"]:
        _print_items("These team keys have stopped working:", keys)
        print(f"To replace one, run: keys add NAME --folder FOLDER --team {session.team}")
    if links := [_format_link(link) for link in _list_links(session, email) if link.is_creator_gone]:
        _print_items("These links are suspended:", links)
        print(f"To turn one back on, run: links change ID --team {session.team}")


def _list_keys(session: Session, creator_email: str) -> list[pb.AccessKeyInfo]:
    return [key for key in account.list_keys(session).keys if key.creator_email == creator_email]


def _list_links(session: Session, email: str) -> list[pb.LinkInfo]:
    """Return the links that depend on a person, who created them or turned them back on."""
    return [link for link in sharing.list_links(session) if (link.resumed_by_email or link.creator_email) == email]


def _print_items(heading: str, items: Sequence[str]) -> None:
    if items:
        print(heading, *(f"  {render.printable(item)}" for item in items), sep="\n")


def _format_link(link: pb.LinkInfo) -> str:
    return f"{link.link_id[:SHORT_ID_LENGTH]}  {render.path_words(link.path or link.name, link.is_folder)}"


def _format_role(member: teams.Member, *, is_waiting: bool) -> str:
    notes = ["hasn't accepted"] if is_waiting else []
    notes += ["suspended after a restore"] if member.share.is_suspended else []
    notes += [f"until {render.local_time(member.share.until)}"] if member.share.until else []
    return f"{member.role} ({', '.join(notes)})" if notes else member.role


def _to_json(member: teams.Member, *, is_waiting: bool) -> dict[str, object]:
    return {
        "email": member.email,
        "role": member.role,
        "is_waiting": is_waiting,
        "is_suspended": member.share.is_suspended,
        "until": member.share.until or None,
    }
