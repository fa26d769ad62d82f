"""A model of one team: who has which role, and what each person, link and key may therefore read.

The team has people of its own, so the other topics' steps only touch it through time, crashes and recoveries.
"""

from __future__ import annotations

import itertools
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.core.accounts.teams import make_team_token
from drive_model import routes
from drive_model.history import SIGN_IN_AFTER_S
from drive_model.invariants import require
from drive_model.model import Entry

if TYPE_CHECKING:
    from drive_model.history import ModelHistory
    from support.clients.grpc_user import GrpcUser

PEOPLE = ("dara", "eli", "faye", "gus")
QUOTA_BYTES = 1_000_000


@dataclass
class TeamPerson:
    """`membership` and `appointment` are 0 without that role, and get a new number each time it's given."""

    email: str
    can_edit: bool = False
    membership: int = 0
    appointment: int = 0
    is_disabled: bool = False

    @property
    def role(self) -> str:
        if not self.membership:
            return "none"
        return "manager" if self.appointment else "editor" if self.can_edit else "viewer"

    def holds(self, number: int) -> bool:
        return not self.is_disabled and number in {self.membership, self.appointment}


@dataclass
class TeamFile:
    file_id: str
    content: bytes = field(repr=False)
    is_private: bool
    is_deleted: bool = False


@dataclass
class TeamGrant:
    """A link to a folder or a team key, which works while its creator holds the role numbered `depends_on`."""

    handle: str
    secret: str
    creator: str
    depends_on: int
    is_revoked: bool = False


@dataclass
class TeamModel:
    short_name: str
    email: str
    people: dict[str, TeamPerson]
    # The team folder and Managers only, and a folder inside each. Both are keyed by whether they're private.
    top_ids: dict[bool, str]
    inner_ids: dict[bool, str] = field(default_factory=dict)
    files: list[TeamFile] = field(default_factory=list)
    links: list[TeamGrant] = field(default_factory=list)
    keys: list[TeamGrant] = field(default_factory=list)
    # Every content that the team's files have had, by its size, which is unique.
    contents: dict[int, bytes] = field(default_factory=dict)
    # The contents that have been in the team folder.
    shown: set[bytes] = field(default_factory=set)
    # Whether previous versions and the trash may be using storage too.
    has_history: bool = False

    def list_live_files(self) -> list[TeamFile]:
        return [file for file in self.files if not file.is_deleted]

    def record_contents(self) -> None:
        self.contents |= {len(file.content): file.content for file in self.files}
        self.shown |= {file.content for file in self.list_live_files() if not file.is_private}

    def check_next(self, file: TeamFile) -> None:
        """Include a file in the next check, which only reads the last few."""
        self.files.remove(file)
        self.files.append(file)

    def list_people(self, *roles: str) -> list[str]:
        """Return those with one of these roles who can sign in."""
        return [name for name, person in self.people.items() if person.role in roles and not person.is_disabled]

    def set_role(self, name: str, role: str, serial: int) -> None:
        person = self.people[name]
        person.membership = 0 if role == "none" else person.membership or serial
        person.appointment = (person.appointment or -serial) if role == "manager" else 0
        person.can_edit = role in {"editor", "manager"}

    def works(self, grant: TeamGrant) -> bool:
        return not grant.is_revoked and self.people[grant.creator].holds(grant.depends_on)


class TeamHistory:
    """The team of one history, with its people's sessions."""

    def __init__(self, history: ModelHistory) -> None:
        self._history = history
        self._drive = history.drive
        self._sessions: dict[str, tuple[GrpcUser, int, float]] = {}
        people = {name: TeamPerson(f"{name}.{history.seed}@example.org") for name in PEOPLE}
        for name, person in people.items():
            self._drive.call_as_admin("CreateUser", email=person.email, full_name=name, quota_bytes=QUOTA_BYTES)
        self.model = TeamModel("", "", people, {})
        founder = self.sign_in(PEOPLE[0])
        team = self._drive.call(founder, "CreateTeam", name=f"Office {history.seed}").team
        self._drive.call_as_admin("SetQuota", user=team.team_email, quota_bytes=QUOTA_BYTES)
        top_ids = {False: team.folder_id, True: team.managers_folder_id}
        inner_ids = {is_private: founder.mkdir("Inner", top_id) for is_private, top_id in top_ids.items()}
        self.model = TeamModel(team.team, team.team_email, people, top_ids, inner_ids)
        self.model.set_role(PEOPLE[0], "manager", history.serial())

    def sign_in(self, name: str) -> GrpcUser:
        """Return a person's session, or a new one if a recovery or a long pause may have ended it."""
        drive = self._drive
        user, recovery_count, signed_in_at_s = self._sessions.get(name, (None, -1, 0))
        if recovery_count != drive.recovery_count or drive.now_s > signed_in_at_s + SIGN_IN_AFTER_S:
            user = drive.sign_in(self.model.people[name].email)
            self._sessions[name] = user, drive.recovery_count, drive.now_s
        return user

    def sign_out(self, name: str) -> None:
        self._sessions.pop(name, None)

    def open_as_team(self, name: str) -> GrpcUser:
        user = self.sign_in(name)
        return replace(user, token=make_team_token(self.model.short_name, user.token))

    def check(self) -> None:
        """Check that exactly the right people, links and keys have access, then finish the step."""
        model = self.model
        model.record_contents()
        names = model.list_people("none", "viewer", "editor", "manager")
        for name, file in itertools.product(names, model.files[-4:]):
            role = model.people[name].role
            may_read = not file.is_deleted and (role == "manager" or (role != "none" and not file.is_private))
            route = self._history.pick(routes.MEMBER_ROUTES)
            content = route(self._drive, self.sign_in(name), Entry(file.file_id, "", "", ""), 0)
            require(content == (file.content if may_read else None), 2, f"the {role} {name} gets {content} of {file}")
        for name in names:
            can_manage = self._is_accepted(self.open_as_team(name), "ListTrash")
            require(can_manage == (model.people[name].role == "manager"), 2, f"{name} can manage: {can_manage}")
        for link in model.links:
            status, _ = self._drive.http("GET", link.secret)
            require((status == 200) == model.works(link), 2, f"{link} responds with {status}")
        for key in model.keys:
            works = self._is_accepted(replace(self._history.invariants.prober, token=key.secret), "ListFiles")
            require(works == model.works(key), 2, f"{key} works: {works}")
        used_bytes = self._drive.call_as_admin("GetTeam", team=model.short_name).team.used_bytes
        live_bytes = sum(len(file.content) for file in model.list_live_files())
        max_bytes = sum(model.contents) if model.has_history else live_bytes
        require(live_bytes <= used_bytes <= max_bytes, 3, f"the team uses {used_bytes} bytes")
        self._history.check(is_giving=False)

    def _is_accepted(self, user: GrpcUser, method: str) -> bool:
        try:
            self._drive.call(user, method)
        except grpc.RpcError as error:
            if error.code() in routes.REJECTION_CODES:
                return False
            raise
        return True
