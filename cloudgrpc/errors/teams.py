"""Errors for teams."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import Limit, Missing, NotAllowed, NotNow


class TeamUnknown(Missing):
    code = "team_unknown"
    words = "The team {team} doesn't exist."
    hint = "To list the teams, run: {cloudgrpc:admin team list}"
    console_words = ("This team no longer exists.",)
    shown_in = Shown.CONSOLE
    team: str


class NotTeamManager(NotAllowed):
    """Also raised for an unknown team, so that outsiders can't find out which teams exist."""

    code = "not_team_manager"
    words = "You aren't a manager of the team {team}."
    hint = "To list your teams and roles, run: cloudgrpc shell team"
    customer_words = "Only this team's managers can do that."
    team: str


class NotForTeams(NotAllowed):
    code = "not_for_teams"
    words = "This can't be done for a team."
    hint = "Leave out --team. A team's files are under shared:TEAM/."


class TeamUnavailable(NotNow):
    code = "team_unavailable"
    words = "The team {name} is closed or disabled."
    hint = "A manager can reopen a closed team. If it's disabled, contact the admin."
    customer_words = (
        "The team “{name}” is closed or disabled. If it's closed, a manager can reopen it. If not, contact the admin."
    )
    name: str


class LastTeamManager(NotNow):
    code = "last_team_manager"
    words = "The team {name} would have no manager left."
    hint = "Make another member a manager first, or close the team."
    customer_words = "“{name}” would have no manager left. Make another member a manager first, or close the team."
    name: str


class NotTeamMember(NotNow):
    code = "not_team_member"
    words = "{email} hasn't joined the team yet, so they can't be a manager."
    hint = "Add them as a viewer or an editor, and wait until they accept."
    customer_words = "{email} can become a manager once they've accepted the invitation."
    email: str


class TeamBlocked(NotNow):
    code = "team_blocked"
    words = "{email} has blocked the team {name}."
    hint = "Ask them to unblock it under Shared in the web app."
    shown_in = Shown.CONSOLE
    email: str
    name: str


class TeamFolderFixed(NotAllowed):
    code = "team_folder_fixed"
    words = "A team has just two main folders: the team folder and “Managers only”. They can't be moved or deleted."
    hint = "Choose a folder inside one of them."


class ManagersFolderPrivate(NotAllowed):
    code = "managers_folder_private"
    words = "Only managers can access the whole “Managers only” folder."
    hint = "Make the person a manager, or share a folder inside it instead."
    customer_words = "“Managers only” can't be shared. Share a folder inside it, or make the person a manager."


class TooManyTeams(Limit):
    code = "too_many_teams"
    words = "You already manage {most} teams that have no storage."
    hint = "Add storage to one of them first."
    customer_words = "You already manage {most} teams that have no storage. Add storage to one of them first."
    most: int


class TeamStorageFull(Limit):
    """Raised by the commands that preview a move."""

    code = "team_storage_full"
    words = "The team {team} doesn't have room for another {needed}."
    hint = "To give the team more storage, an admin can run: {cloudgrpc:admin quota $team SIZE}"
    shown_in = Shown.IN_ENGLISH
    team: str
    needed: str


class AccessKeyCreatorGone(NotAllowed):
    code = "access_key_creator_gone"
    words = "The access key {name} has stopped working, because its creator no longer manages the team."
    hint = "Ask one of the team's managers for a new key."
    shown_in = Shown.IN_ENGLISH
    name: str


class AccessKeySuspended(NotAllowed):
    code = "access_key_suspended"
    words = "The access key {name} is suspended, because its folder was moved to “Managers only”."
    hint = "Ask one of the team's managers to turn it back on."
    shown_in = Shown.IN_ENGLISH
    name: str


class TeamRewindTooWide(NotAllowed):
    code = "team_rewind_too_wide"
    words = "A team's two folders can only be rewound one at a time."
    hint = "Choose the team folder or “Managers only”, such as shared:design/Design."
    customer_words = "Choose either the team folder or “Managers only” to rewind."


class NoDownloadLog(NotAllowed):
    code = "no_download_log"
    words = "Only a team's files have a download log, and only its managers can see it."
    hint = "Use a team's path, such as shared:design/Design. To list your teams, run: cloudgrpc shell team"
