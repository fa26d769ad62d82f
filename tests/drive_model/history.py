"""State shared by the steps of one history, which is a random sequence of steps run against a cluster.

The state consists of the cluster, its model, the random number generator and the step log.
"""

from __future__ import annotations

import itertools
import random
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar

import grpc

from drive_model import kept_items, ownership, trees
from drive_model.invariants import Invariants, PreviewComparison
from drive_model.model import (
    COMMON_WORD,
    DAY_S,
    HOUR_S,
    KEPT_ITEM_S,
    ClusterModel,
    Entry,
    GrantKind,
    ModelAccount,
    ModelGrant,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from drive_model.drive import Drive
    from support.clients.grpc_user import GrpcUser

T = TypeVar("T")

PEOPLE = ("ada", "ben", "cleo")
NAMES = ("a", "b", "c", "d")  # only a few, so that names collide
MIN_CONTENT_BYTES = 100

# The first user is the most active, and the second user's drive fills up quickly.
ACTIVITY_WEIGHTS = (6, 2, 1)
BASE_QUOTA_BYTES = (1_000_000, 1_000, 1_000_000)

# If advancing the clock would stop this close before a deadline, `pass_time` goes past the deadline instead. Otherwise
# it could pass unnoticed, because the checks and real time also advance the clock.
DEADLINE_MARGIN_S = HOUR_S

# The maximum difference between the model's deadlines and the gateway's, which read the clock at different points in a
# call.
DEADLINE_ERROR_S = 60

# The length of a pause after which unused sessions may have expired.
SIGN_IN_AFTER_S = 20 * DAY_S


class StepNotApplicable(Exception):
    """The step can't be taken in the current state, and hasn't changed anything."""


@dataclass(frozen=True)
class ModelStep:
    """A step that a history can take.

    `weight` sets how often the step is chosen. `focused_weight` is used instead in a history that focuses on the step's
    topic.
    """

    take: Callable[[ModelHistory], None]
    weight: float
    focused_weight: float


def step(weight: float, focused: float | None = None) -> Callable[[Callable[[ModelHistory], None]], ModelStep]:
    """Declare a step, which logs its action with `say`, calls the server, updates the model and calls `check`."""
    return lambda take: ModelStep(take, weight, 4 * weight if focused is None else focused)


@dataclass(frozen=True)
class ModelCheckpoint:
    """A point in time just after a step, and each user's tree at that time."""

    step_number: int
    at_s: float
    trees: dict[str, trees.Tree]


class ModelHistory:
    def __init__(self, drive: Drive, seed: int) -> None:
        self.drive = drive
        self.seed = seed
        self.dice = random.Random(seed)
        self.model = ClusterModel(drive.now_s)
        self.users: dict[str, GrpcUser] = {}
        self.said: list[str] = []
        self.moments: list[ModelCheckpoint] = []
        self.memory: dict[str, Any] = {}  # state that a topic keeps between its steps
        self._serials = itertools.count(1)
        self._sizes = itertools.count(MIN_CONTENT_BYTES)
        self._people = [""] * len(PEOPLE)
        self.enrol_missing_users()
        prober = self._enrol("prober", max(BASE_QUOTA_BYTES))
        self.invariants = Invariants(self.model, drive, self.users, prober, random.Random(seed))

    # Step log

    def say(self, words: str) -> None:
        """Start a step by adding a line to the log. Each line counts as one step."""
        self.said.append(words)

    def append_to_log(self, words: str) -> None:
        """Append text to the current step's log line."""
        self.said[-1] += words

    def check(self, *, is_giving: bool = True, is_full: bool = False, outcome: PreviewComparison | None = None) -> None:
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
            self.model.record_shared_content()
        ownership.update_offers(self.model)
        present = {name: trees.from_model(self.model, name) for name in self.model.accounts}
        self.moments.append(ModelCheckpoint(len(self.said), self.model.now_s, present))
        self.invariants.check(is_full=is_full, outcome=outcome)

    def check_after_time(self) -> None:
        """Finish a step that advanced the clock, and check the invariants."""
        self.model.now_s = self.drive.now_s
        ownership.update_offers(self.model)
        self.invariants.check(is_full=True, has_time_passed=True)

    # Choices

    def pick(self, choices: Sequence[T]) -> T:
        """Return a random choice. Raises: StepNotApplicable, if there are no choices."""
        if not choices:
            raise StepNotApplicable
        return self.dice.choice(choices)

    def skip_unless(self, condition: object) -> None:
        """Skip the step unless the condition is true. Call this before the step changes anything."""
        if not condition:
            raise StepNotApplicable

    def owner(self) -> str:
        """Choose a user who can sign in."""
        (name,) = self.dice.choices(self._people, ACTIVITY_WEIGHTS)
        self.skip_unless(self.model.accounts[name].is_active)
        return name

    def pick_other_user(self, owner: str) -> str:
        return self.pick([name for name in self.model.active_users() if name != owner])

    def pick_entry_to_share(self, owner: str) -> Entry:
        """Choose an entry to share. Folders are more likely to be chosen, because more can happen to them."""
        entries = self.model.live_entries(owner)
        folders = [entry for entry in entries if entry.is_folder]
        return self.pick([*entries, *folders, *folders])

    def pick_writer(self, owner: str, folder_id: str) -> str:
        """Choose the owner of a folder, or a member who can edit it."""
        folder = self.model.entries.get(folder_id)
        members = [name for name in self.model.accounts if folder and self.can_write(name, folder)]
        return self.pick([owner, *members])

    def can_write(self, member: str, folder: Entry) -> bool:
        shares = filter(self.model.is_open, self.model.shares_covering(folder, member))
        return any(share.may_write and share.way is GrantKind.SHARE and not share.is_lost for share in shares)

    def pick_unused_name(self, owner: str, folder_id: str, ending: str) -> str:
        """Choose an unused name for a file with this extension, or for a folder if the extension is ""."""
        names = [name + ending if ending else name.upper() for name in NAMES]
        return self.pick([name for name in names if self.model.child(owner, folder_id, name) is None])

    def new_content(self) -> bytes:
        """Return random text with a size that is unique in this history, starting with the BMP signature."""
        size = next(self._sizes)
        return f"BM {COMMON_WORD} {size} {self.dice.randbytes(size).hex()}".encode()[: size + 2]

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
            self.append_to_log(f" (refused: {error.details()})")
            return None

    def add_grant(self, way: GrantKind, entry: Entry, reader: str, **terms: Any) -> ModelGrant:
        grant = ModelGrant(len(self.model.grants) + 1, way, entry.owner, entry.entry_id, reader, **terms)
        self.model.grants.append(grant)
        self.append_to_log(f": {grant}")
        return grant

    def grants(self, *ways: GrantKind) -> list[ModelGrant]:
        """Return the grants that still exist and whose owners can sign in."""
        active = self.model.active_users()
        existing = [
            grant for grant in self.model.grants if grant.entry_id in self.model.entries and grant.owner in active
        ]
        return [grant for grant in existing if grant.way in ways and not grant.is_ended and not grant.is_lost]

    # Users

    def enrol_missing_users(self) -> None:
        """Enrol a new user in place of each one who is missing."""
        for index, first_name in enumerate(PEOPLE):
            if self._people[index] not in self.model.accounts:
                name = f"{first_name}{self.serial()}" if self._people[index] else first_name
                self._people[index] = name
                self.users[name] = self._enrol(name, BASE_QUOTA_BYTES[index])
                self.model.accounts[name] = ModelAccount(name, self.users[name].email, BASE_QUOTA_BYTES[index])

    def _enrol(self, name: str, quota_bytes: int) -> GrpcUser:
        email = f"{name}.{self.seed}@example.org"
        self.drive.call_as_admin("CreateUser", email=email, full_name=name, quota_bytes=quota_bytes)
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
        self.enrol_missing_users()

    def await_expiries(self) -> None:
        """Wait until expired trash and kept items have been deleted, and each quota matches the user's purchases."""
        self.model.kept = [item for item in self.model.kept if item.kept_at_s + KEPT_ITEM_S > self.model.now_s]
        for name in self.model.accounts:
            self.model.apply_kept_limits(name)
            for entry in self.model.expired_trash(name):
                self.model.purge(entry)
            self.drive.eventually(lambda name=name: self._is_settled(name), f"{name}'s old trash and storage end")

    def _is_settled(self, name: str) -> bool:
        account = self.model.accounts[name]
        details = self.drive.call_as_admin("GetUserDetails", user_id=account.email)
        _, max_bytes = self.model.used_bytes(name)
        if details.user.storage_used > max_bytes or details.user.storage_allocated != self.model.quota_bytes(name):
            return False
        if not account.is_active:
            return True
        known_ids = {item.top.entry_id for item in self.model.kept}
        has_expired_items = kept_items.list_ids(self.drive, self.users[name]) - known_ids
        return not has_expired_items and len(self.own_trash(name)) == len(self.model.trash(name))

    def own_trash(self, name: str) -> list[Any]:
        return [entry for entry in self.call(name, "ListTrash").entries if not entry.owner_email]
