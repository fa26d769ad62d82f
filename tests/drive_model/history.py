"""State shared by the steps of one history: the cluster, its model, the random number generator and the step log."""

from __future__ import annotations

import itertools
import random
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar

import grpc

from drive_model import trees
from drive_model.invariants import Invariants, Outcome
from drive_model.model import DAY_S, HOUR_S, Account, Entry, Grant, Model, Way

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from drive_model.drive import Drive
    from support.clients.grpc_user import User

T = TypeVar("T")

PEOPLE = ("ada", "ben", "cleo")
NAMES = ("a", "b", "c", "d")  # only a few, so that names collide
SMALLEST_BYTES = 100

# The first user is the most active, and the second user's drive fills up quickly.
ACTIVITY = (6, 2, 1)
BASE_QUOTA_BYTES = (1_000_000, 1_000, 1_000_000)

# A history never stops this close before a deadline, because the checks and real time also advance the clock.
DEADLINE_MARGIN_S = HOUR_S

# The maximum difference between the model's deadlines and the gateway's, which read the clock at different points in a
# call.
DEADLINE_ERROR_S = 60

# The length of a pause after which unused sessions may have expired.
SIGN_IN_AFTER_S = 20 * DAY_S


class Impossible(Exception):
    """The step can't be taken in the current state, and hasn't changed anything."""


@dataclass(frozen=True)
class Step:
    """A step that a history can take.

    `weight` sets how often the step is chosen. `focused_weight` is used instead in a history that focuses on the step's
    topic.
    """

    take: Callable[[History], None]
    weight: float
    focused_weight: float


def step(weight: float, focused: float | None = None) -> Callable[[Callable[[History], None]], Step]:
    """Declare a step, which logs its action with `say`, calls the server, updates the model and calls `check`."""
    return lambda take: Step(take, weight, 4 * weight if focused is None else focused)


@dataclass(frozen=True)
class Moment:
    """A point in time just after a step, and each user's tree at that time."""

    step_number: int
    at_s: float
    trees: dict[str, trees.Tree]


class History:
    def __init__(self, drive: Drive, seed: int) -> None:
        self.drive = drive
        self.seed = seed
        self.dice = random.Random(seed)
        self.model = Model(drive.now_s)
        self.users: dict[str, User] = {}
        self.said: list[str] = []
        self.moments: list[Moment] = []
        self.memory: dict[str, Any] = {}  # state that a topic keeps between its steps
        self._serials = itertools.count(1)
        self._sizes = itertools.count(SMALLEST_BYTES)
        self._people = [""] * len(PEOPLE)
        self.enrol_newcomers()
        prober = self._enrol("prober", max(BASE_QUOTA_BYTES))
        self.invariants = Invariants(self.model, drive, self.users, prober, random.Random(seed))

    # Step log

    def say(self, words: str) -> None:
        """Start a step by adding a line to the log. Each line counts as one step."""
        self.said.append(words)

    def add_words(self, words: str) -> None:
        """Append text to the current step's log line."""
        self.said[-1] += words

    def check(self, *, is_giving: bool = True, is_full: bool = False, outcome: Outcome | None = None) -> None:
        """Finish a step and check the invariants.

        `is_giving`: whether the owner intends to give access to everything that their shares and links now cover. It's
        False when the server decides where entries go, as in a rewind. `is_full`: check everything instead of samples.
        `outcome`: the outcome of a rewind.
        """
        # The protocol rounds times down to milliseconds, so the timestamp after this step must fall in a later
        # millisecond.
        time.sleep(0.001)
        self.model.now_s = self.drive.now_s
        if is_giving:
            self.model.note_given()
        present = {name: trees.expected(self.model, name) for name in self.model.accounts}
        self.moments.append(Moment(len(self.said), self.model.now_s, present))
        self.invariants.check(is_full=is_full, outcome=outcome)

    def check_after_time(self) -> None:
        """Finish a step that advanced the clock, and check the invariants."""
        self.model.now_s = self.drive.now_s
        self.invariants.check(is_full=True, has_time_passed=True)

    # Choices

    def pick(self, choices: Sequence[T]) -> T:
        """Return a random choice. Raises: Impossible, if there are no choices."""
        if not choices:
            raise Impossible
        return self.dice.choice(choices)

    def need(self, condition: object) -> None:
        """Skip the step unless the condition is true. Call this before the step changes anything."""
        if not condition:
            raise Impossible

    def owner(self) -> str:
        """Choose a user who can sign in."""
        (name,) = self.dice.choices(self._people, ACTIVITY)
        self.need(self.model.accounts[name].is_active)
        return name

    def other_person(self, owner: str) -> str:
        return self.pick([name for name in self.model.active() if name != owner])

    def given_entry(self, owner: str) -> Entry:
        """Choose an entry to share. Folders are more likely to be chosen, because more can happen to them."""
        entries = self.model.live(owner)
        folders = [entry for entry in entries if entry.is_folder]
        return self.pick([*entries, *folders, *folders])

    def writer_in(self, owner: str, folder_id: str) -> str:
        """Choose the owner of a folder, or a member who can edit it."""
        folder = self.model.entries.get(folder_id)
        members = [name for name in self.model.accounts if folder and self._may_write(name, folder)]
        return self.pick([owner, *members])

    def _may_write(self, member: str, folder: Entry) -> bool:
        shares = filter(self.model.is_open, self.model.shares_over(folder, member))
        return any(share.may_write and share.way is Way.SHARE and not share.is_lost for share in shares)

    def free_name(self, owner: str, folder_id: str, ending: str) -> str:
        """Choose an unused name for a file with this extension, or for a folder if the extension is ""."""
        names = [name + ending if ending else name.upper() for name in NAMES]
        return self.pick([name for name in names if self.model.child(owner, folder_id, name) is None])

    def new_content(self) -> bytes:
        """Return random bytes with a size that is unique in this history, starting with the BMP signature."""
        return b"BM" + self.dice.randbytes(next(self._sizes))

    def serial(self) -> int:
        return next(self._serials)

    # Calls

    def call(self, name: str, method: str, **fields: Any) -> Any:
        return self.drive.call(self.users[name], method, **fields)

    def attempt(self, action: Callable[[], T], *allowed: grpc.StatusCode) -> T | None:
        """Return the result of a call, or None if it was rejected with one of the allowed statuses."""
        try:
            return action()
        except grpc.RpcError as error:
            if error.code() not in allowed:
                raise
            self.add_words(f" (refused: {error.details()})")
            return None

    def add_grant(self, way: Way, entry: Entry, reader: str, **terms: Any) -> Grant:
        grant = Grant(len(self.model.grants) + 1, way, entry.owner, entry.entry_id, reader, **terms)
        self.model.grants.append(grant)
        self.add_words(f": {grant}")
        return grant

    def grants(self, *ways: Way) -> list[Grant]:
        """Return the grants that still exist and whose owners can sign in."""
        active = self.model.active()
        kept = [one for one in self.model.grants if one.entry_id in self.model.entries and one.owner in active]
        return [one for one in kept if one.way in ways and not one.is_ended and not one.is_lost]

    # Users

    def enrol_newcomers(self) -> None:
        """Enrol a new user in place of each one who is missing."""
        for index, first_name in enumerate(PEOPLE):
            if self._people[index] not in self.model.accounts:
                name = f"{first_name}{self.serial()}" if self._people[index] else first_name
                self._people[index] = name
                self.users[name] = self._enrol(name, BASE_QUOTA_BYTES[index])
                self.model.accounts[name] = Account(name, self.users[name].email, BASE_QUOTA_BYTES[index])

    def _enrol(self, name: str, quota_bytes: int) -> User:
        email = f"{name}.{self.seed}@example.org"
        self.drive.operate("CreateUser", email=email, full_name=name, quota_bytes=quota_bytes)
        return self.drive.sign_in(email)

    def sign_in_again(self) -> None:
        for name, account in self.model.accounts.items():
            if account.is_active:
                self.users[name] = self.drive.sign_in(account.email)
        self.invariants.prober = self.drive.sign_in(self.invariants.prober.email)

    # Time

    def pass_time(self, seconds: float) -> None:
        """Advance the clock by at least `seconds`, and wait for the deletions and expiries that are then due."""
        target_s = self.drive.now_s + seconds
        for deadline_s in sorted(self.model.deadlines_s()):
            if target_s - DEADLINE_ERROR_S < deadline_s < target_s + DEADLINE_MARGIN_S:
                target_s = deadline_s + DEADLINE_ERROR_S
        self.drive.advance(target_s - self.drive.now_s)
        self.model.now_s = self.drive.now_s
        self._await_erasures()
        if seconds >= SIGN_IN_AFTER_S:
            self.sign_in_again()
        self.await_expiries()

    def _await_erasures(self) -> None:
        for name, account in list(self.model.accounts.items()):
            if account.erased_at_s <= self.model.now_s:
                self.drive.eventually(
                    lambda email=account.email: not self.drive.has_account(email), f"{name} is erased"
                )
                self.model.erase(name)
        self.enrol_newcomers()

    def await_expiries(self) -> None:
        """Wait until expired trash has been deleted and each quota matches the user's purchases."""
        for name in self.model.accounts:
            for entry in self.model.expired_trash(name):
                self.model.purge(entry)
            self.drive.eventually(lambda name=name: self._is_settled(name), f"{name}'s old trash and storage end")

    def _is_settled(self, name: str) -> bool:
        account = self.model.accounts[name]
        details = self.drive.operate("GetUserDetails", user_id=account.email)
        _, max_bytes = self.model.used_bytes(name)
        if details.user.storage_used > max_bytes or details.user.storage_allocated != self.model.quota_bytes(name):
            return False
        return not account.is_active or len(self.own_trash(name)) == len(self.model.trash(name))

    def own_trash(self, name: str) -> list[Any]:
        return [entry for entry in self.call(name, "ListTrash").entries if not entry.owner_email]
