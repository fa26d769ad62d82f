"""`admin team …`: list, create and staff teams, and move a disabled account's files to one."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.commands.accounts import parse_absolute_size
from cloudgrpc.client.admin.views import charts, team_text
from cloudgrpc.client.terminal import download_text, render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.accounts.sign_in_links import parse_address
from cloudgrpc.core.accounts.teams import MANAGERS_FOLDER_NAME, TeamRole
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import ShareUnknown, TeamBlocked, TeamStorageFull

if TYPE_CHECKING:
    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin team"
OWN_KEY = "Requires the gateway's own admin key."
NO_ROLE = "none"


def build_parser(_subcommand: str) -> CommandParser:
    parser = CommandParser(
        PROG,
        "List and create teams, and manage their members. To rename, disable or remove a team, or change its quota, "
        "give its short name to `admin user` or `admin quota`.",
        f"""
        {PROG}
        {PROG} create Design --quota 50GB
        {PROG} manager design alice@example.org
        {PROG} add design bob@example.org carol@example.org
        """,
    )
    parser.set_defaults(handler=_list)
    common.add_json(parser)
    actions = SubcommandSet(parser, lambda _: None)

    def add_action(name: str, handler: common.Handler, description: str, arguments: str = "") -> CommandParser:
        action = actions.add(name, lambda _: None, description, f"{PROG} {name} {arguments}".strip())
        action.set_defaults(handler=handler)
        return action

    listing = add_action("list", _list, "List all teams.")
    show = add_action("show", _show, "Show a team's storage and members.", "design")
    _add_team_argument(show)
    create = add_action("create", _create, "Create a team with no members.", "Design --quota 50GB")
    create.add_argument("name", metavar="NAME", nargs="+", help="the team's name")
    help_text = "storage quota, such as 50GB (default: no storage, unless new accounts share the disks)"
    create.add_argument("--quota", metavar="SIZE", type=parse_absolute_size, help=help_text)
    description = "Show who downloaded, previewed or copied a team's files, newest first."
    downloads = add_action("downloads", _list_downloads, description, "design /Design/payroll.xlsx")
    _add_team_argument(downloads)
    help_text = "a file or folder path, starting with the team folder or Managers only (default: the whole team)"
    downloads.add_argument("path", metavar="PATH", nargs="?", default="", help=help_text)
    download_text.add_options(downloads)
    for action in (listing, show, create, downloads):
        action.add_argument("--json", action="store_true", default=argparse.SUPPRESS, help="print as JSON")

    description = f"Add people to a team, or change their role. They don't have to accept. {OWN_KEY}"
    add = add_action("add", _set_roles, description, "design bob@example.org carol@example.org --role viewer")
    help_text = "their role (default: editor for new members; current members keep theirs)"
    add.add_argument("--role", choices=[role.value for role in TeamRole], help=help_text)
    description = f"Make people managers of a team. Its members are notified. {OWN_KEY}"
    manager = add_action("manager", _set_roles, description, "design alice@example.org")
    manager.set_defaults(role=TeamRole.MANAGER)
    remove = add_action("remove", _remove, f"Remove people from a team. {OWN_KEY}", "design bob@example.org")
    for action in (add, manager, remove):
        _add_team_argument(action)
        action.add_argument("people", metavar="WHO", nargs="+", help="email addresses or usernames")

    description = f"Move a disabled account's files to a team's {MANAGERS_FOLDER_NAME} folder. {OWN_KEY}"
    move = add_action("move-files", _move_files, description, "design bob@example.org")
    _add_team_argument(move)
    move.add_argument("who", metavar="WHO", help="the disabled account's email address or ID")
    for action in (create, add, manager, remove, move):
        add_yes(action)
    return parser


def _add_team_argument(parser: CommandParser) -> None:
    parser.add_argument("team", metavar="TEAM", help="the team's short name, such as design")


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    teams = list(client.list_teams())
    if args.json:
        render.print_json_list(map(team_text.to_json, teams))
    elif teams:
        render.print_table(team_text.TITLES, [team_text.format_row(team) for team in teams], ["Used", "Members"])
    else:
        common.print_status(f"There are no teams. To create one, run: {format_command('admin team create NAME')}")


def _show(client: AdminClient, args: argparse.Namespace) -> None:
    details = client.get_team(args.team)
    team = details.team
    if args.json:
        members = [team_text.membership_to_json(member) for member in details.members]
        render.print_json(team_text.to_json(team) | {"members": members})
        return
    usage = charts.format_usage(team.used_bytes, team.quota_bytes)
    common.print_status("; ".join([f"{team_text.format_team(team)}: {usage} used", *team_text.iter_notes(team)]))
    if details.members:
        rows = [(render.printable(each.member_email), team_text.format_role(each)) for each in details.members]
        render.print_table(["Member", "Role"], rows)
    _advise_manager(team)


def _list_downloads(client: AdminClient, args: argparse.Namespace) -> None:
    path = "/" + args.path.strip("/")
    download_text.print_log(client.iter_team_downloads(args.team, path, args.by, only_latest=args.latest), args)


def _create(client: AdminClient, args: argparse.Namespace) -> None:
    name = " ".join(args.name)
    if not common.confirm_unless_yes(args, [name], "Create this team?"):
        return
    team = client.create_team(name, args.quota)
    if args.json:
        render.print_json(team_text.to_json(team))
        return
    common.print_status(f"Created the team {team_text.format_team(team)}.")
    if team.quota_bytes:
        print(f"It has {format_size(team.quota_bytes)} of storage.")
    else:
        print(f"It has no storage yet. To give it some, run: {format_command('admin quota', team.team, '10GB')}")
    _advise_manager(team)


def _set_roles(client: AdminClient, args: argparse.Namespace) -> None:
    """Give each person their role. If some have blocked the team, the others are still added."""
    terminal.check_can_ask(args)
    details = client.get_team(args.team)
    current_roles = {member.member_email: member.role for member in details.members}
    roles = {email: args.role or current_roles.get(email, TeamRole.EDITOR) for email in map(parse_address, args.people)}
    lines = [f"These people will have access to the files of {team_text.format_team(details.team)}:"]
    lines += [f"  {email} ({role})" for email, role in roles.items()]
    warnings = []
    if TeamRole.MANAGER in roles.values():
        warnings.append(f"Managers can also open {MANAGERS_FOLDER_NAME}. The team's members will be notified.")
    if not common.confirm_unless_yes(args, lines, "Continue?", warnings=warnings):
        return
    blocked: list[TeamBlocked] = []
    for email, role in roles.items():
        try:
            client.set_team_role(details.team.team, email, role)
        except TeamBlocked as error:
            blocked.append(error)
        else:
            common.print_status(
                f"{email} is now {'an' if role == TeamRole.EDITOR else 'a'} {role} of {details.team.name}."
            )
    _advise_manager(client.get_team(args.team).team)
    if blocked:
        common.print_warnings([str(error) for error in blocked[:-1]])
        raise blocked[-1]


def _remove(client: AdminClient, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    details = client.get_team(args.team)
    team = details.team
    emails = list(dict.fromkeys(map(parse_address, args.people)))
    member_emails = {member.member_email for member in details.members}
    if outsiders := [email for email in emails if email not in member_emails]:
        raise ShareUnknown.with_message(f"No one was removed, because {outsiders[0]} isn't a member of {team.name}.")
    lines = [f"These people will lose access to {team_text.format_team(team)}:", *(f"  {email}" for email in emails)]
    warnings = [
        "Team keys that they created will stop working.",
        "Most of their links will be suspended until a manager turns them back on.",
    ]
    if team.manager_emails and set(team.manager_emails) <= set(emails):
        warnings.append(f"{team.name} will have no manager.")
    if not common.confirm_unless_yes(args, lines, "Remove them?", warnings=warnings):
        return
    for email in emails:
        client.set_team_role(team.team, email, NO_ROLE)
        common.print_status(f"Removed {email} from {team.name}.")
    _advise_manager(client.get_team(args.team).team)


def _move_files(client: AdminClient, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    preview = client.preview_user_files_move(args.who, args.team)
    if not preview.item_count:
        common.print_status(f"{preview.email} has no files to move.")
        return
    if not preview.fits:
        raise TeamStorageFull(team=args.team, needed=format_size(preview.size_bytes))
    if not common.confirm_unless_yes(args, [], "Move these files?", warnings=_describe_move(preview)):
        return
    common.print_warnings(
        ["Moving the files. This can take many minutes. If it's interrupted, run the command again to move the rest."]
    )
    path = client.move_user_files(args.who, args.team, preview.change_token)
    common.print_status(f"Moved {preview.email}'s files to {path.removeprefix('/')} in {preview.team_name}.")


def _describe_move(preview: pb.MoveUserFilesResponse) -> list[str]:
    contents = f"{render.count(preview.item_count, 'item')} ({format_size(preview.size_bytes)})"
    lines = [
        f"{contents} will move from {preview.email} to the {MANAGERS_FOLDER_NAME} folder of {preview.team_name}.",
        f"These managers will gain access to all of them: {', '.join(preview.manager_emails) or 'none yet'}",
    ]
    if preview.trash_count:
        lines.append(f"This includes {render.count(preview.trash_count, 'item')} from the trash, in Deleted files.")
    if preview.recipient_emails:
        lines.append(
            f"These people will regain access to what was shared with them: {', '.join(preview.recipient_emails)}"
        )
    if preview.link_count:
        lines.append(
            f"The account has {render.count(preview.link_count, 'link')}. File requests will work again. "
            "Other links will be suspended until a manager turns them back on."
        )
    return lines


def _advise_manager(team: pb.TeamInfo) -> None:
    if not team.manager_emails:
        command = format_command("admin team manager", team.team, "EMAIL")
        common.print_status(f"{team.name} has no manager. To appoint one, run: {command}")
