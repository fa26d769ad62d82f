"""Check the six invariants that hold across all features, as listed in docs/developing/architecture.md.

`Invariants.check` runs after each step. For speed, it only checks what has changed in the model. It always reads back a
new version, and always tries any access that someone has just lost or is being denied. Listings and counters are only
sampled, because an error in them persists until the next check. A full check covers everything.
"""

from __future__ import annotations

import copy
from collections import Counter
from dataclasses import dataclass
from typing import TYPE_CHECKING

import grpc

from drive_model import content_search, kept_items, routes, trees
from drive_model.audiences import AudienceCheck
from drive_model.drive import NODE_IDS, InvariantViolation
from drive_model.model import DAY_S, PHOTO_EXTENSION, TOP_FOLDER, GrantKind
from drive_model.trees import ACTIONS

if TYPE_CHECKING:
    import random
    from collections.abc import Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb
    from drive_model.drive import Drive
    from drive_model.model import ClusterModel, Entry, ModelGrant
    from drive_model.trees import TreeChange
    from support.clients.grpc_user import GrpcUser

# The probabilities of running a non-urgent check after a step.
SOMETIMES = 0.125
RARELY = 0.01

WRITE_QUORUM = 2
WEEK_S = 7 * DAY_S

# The length of a window in which to look for chunk traffic. An idle node is asked for a storage proof at most every
# five minutes, so some windows must have no traffic.
WINDOW_S = 70
MAX_WINDOWS = 30
CHUNK_CALLS = ("StoreChunk", "RetrieveChunk", "CopyChunk")


@dataclass(frozen=True)
class PreviewComparison:
    """The changes that a preview announced, and the changes that actually happened."""

    announced: Sequence[pb.RewindChange]
    happened: Sequence[TreeChange]


def require(condition: object, invariant: int, words: str) -> None:
    if not condition:
        raise InvariantViolation(f"invariant {invariant}: {words}")


class Invariants:
    """Checks a running cluster against the model.

    `users` maps the model's account names to their sessions. `prober` is an account used only for test uploads.
    """

    def __init__(
        self, model: ClusterModel, drive: Drive, users: dict[str, GrpcUser], prober: GrpcUser, rng: random.Random
    ) -> None:
        self._model = model
        self._drive = drive
        self._users = users
        self.prober = prober
        self._dice = rng
        self._checked: dict[object, object] = {}  # each subject's model state at its last check
        self._readable: dict[int, set[str]] = {}  # file IDs readable through each grant at the last check
        self._is_full = False
        self._holders = self._find_chunk_holders()
        self._copied_at_s: dict[str, list[float]] = {}  # by chunk ID
        self._outages_at_s: dict[str, float] = {}  # the latest outage for each cause
        self._audiences = AudienceCheck(model, drive, users, copy.copy(rng))
        self.deliveries = Counter[str]()  # by route

    def check(
        self, *, is_full: bool = False, has_time_passed: bool = False, outcome: PreviewComparison | None = None
    ) -> None:
        """Check the invariants after a step. Raises: InvariantViolation."""
        self._is_full = is_full
        if outcome:
            self.check_preview(outcome)
        for owner in self._model.accounts:
            self._model.apply_kept_limits(owner)
        for owner in self._model.active_users():
            self.check_versions_readable(owner)
            self.check_kept_items(owner)
            self.check_counters(owner)
            self.check_photo_timelines(owner)
            self.check_content_search(owner)
        self.check_access_control()
        self._audiences.check(is_full=is_full)
        if has_time_passed:
            self.check_background_traffic()
        if is_full:
            self.check_uploads()

    def _is_due(self, subject: object, state: object, chance: float = 1) -> bool:
        """Return whether a subject should be checked now, and if so, record it as checked.

        `state` is what the model expects of the subject. If it has changed since the last check, the subject is due
        with probability `chance`. In a full check, every subject is due.
        """
        has_changed = subject not in self._checked or self._checked[subject] != state
        if self._is_full or (has_changed and self._dice.random() < chance):
            self._checked[subject] = state
            return True
        return False

    # 1. Every confirmed version can be read, unless a documented rule has deleted it.

    def check_versions_readable(self, owner: str) -> None:
        user = self._users[owner]
        tree = trees.from_model(self._model, owner)
        if self._is_due(("tree", owner), tree, SOMETIMES):
            difference = trees.describe_difference(tree, trees.from_gateway(self._drive, user))
            require(not difference, 1, f"{owner}'s drive {difference}")
        for file in self._model.files(owner):
            for version in file.versions:
                if version.is_promised and self._is_due((file.entry_id, version.number), version.content):
                    content = routes.download(self._drive, user, file, version.number)
                    require(
                        content == version.content, 1, f"version {version.number} of {self._describe(file)} is lost"
                    )

    def check_kept_items(self, owner: str) -> None:
        """Check that every promised kept item is listed, and none that the owner has erased or restored."""
        items = self._model.kept_items(owner)
        if not items and not self._checked.get(("kept", owner)):
            return
        self._checked["kept", owner] = bool(items)
        listed_ids = kept_items.list_ids(self._drive, self._users[owner])
        lost = [item.top.name for item in items if item.is_promised and item.top.entry_id not in listed_ids]
        require(not lost, 1, f"{owner}'s kept items {lost} were erased")
        surplus_ids = listed_ids - {item.top.entry_id for item in items}
        require(not surplus_ids, 1, f"{owner} has {len(surplus_ids)} kept items that should be gone")

    # 2. No one can read a file, by any route, unless its owner has given them access. The server says who has.

    def check_access_control(self) -> None:
        self.check_visitors(is_full=self._is_full)
        for file in self._model.entries.values():
            for reader in self._model.accounts:
                if reader != file.owner and not file.is_folder:
                    self._check_other_user(reader, file)

    def check_visitors(self, *, is_full: bool) -> None:
        """Check what visitors can read through links and media player URLs. No session is needed."""
        self._is_full = is_full
        for grant in self._model.grants:
            if not grant.is_for_member:
                self._check_visitor(grant)

    def _check_visitor(self, grant: ModelGrant) -> None:
        model = self._model
        covered = model.covered_files(grant)
        allowed = [file for file in covered if model.may_read(grant, file, file.content)]
        withheld = [file for file in covered if file not in allowed]
        allowed_ids = {file.entry_id for file in allowed}
        has_lost = not self._readable.get(grant.number, set()) <= allowed_ids
        self._readable[grant.number] = allowed_ids
        # Files that an inactive grant used to expose were checked when it became inactive. Files added later are only
        # sampled.
        chance = 1 if model.is_open(grant) else RARELY
        is_denied = withheld and self._is_due(("withheld", grant.number), {file.content for file in withheld}, chance)
        is_sampled = self._is_due(("allowed", grant.number), {file.content for file in allowed}, RARELY)
        if not (has_lost or is_denied or is_sampled):
            return
        top = model.entries.get(grant.entry_id)
        is_folder = top is not None and top.is_folder
        for content in routes.visit_all(self._drive, grant, is_folder=is_folder):
            require(content in [file.content for file in allowed], 2, f"{grant} gives the {len(content)} bytes")
            self.deliveries[grant.way.value] += 1
        if is_folder and withheld:
            file = self._dice.choice(withheld)
            require(not routes.visit_file(self._drive, model, grant, file), 2, f"{grant} gives {self._describe(file)}")

    def _check_other_user(self, reader: str, file: Entry) -> None:
        model = self._model
        shares = model.shares_covering(file, reader)
        is_outsider = not any(map(model.is_open, shares)) and not model.was_shared(reader, file)
        if is_outsider and not self._is_sampled_as_outsider(reader, file):
            return
        # Without a share, checking the latest version is enough.
        for version in file.versions if shares else file.versions[-1:]:
            is_allowed = any(model.may_read(share, file, version.content) for share in shares)
            subject = (reader, file.entry_id, version.number)
            if not self._is_due(subject, (is_allowed, len(shares))):
                continue
            if is_allowed and self._dice.random() > SOMETIMES:
                continue
            route = self._dice.choice(routes.MEMBER_ROUTES)
            content = route(self._drive, self._users[reader], file, version.number)
            if content is not None:
                require(is_allowed, 2, f"{reader} gets version {version.number} of {self._describe(file)}")
                self.deliveries[route.__name__] += 1

    def _is_sampled_as_outsider(self, reader: str, file: Entry) -> bool:
        """Randomly decide whether a user who never had access tries to read a file.

        The decision is made once each time the file changes folder or enters or leaves the trash.
        """
        place = (file.parent_id, file.trashed_at_s)
        return self._is_due(("outsider", reader, file.entry_id), place) and self._dice.random() < SOMETIMES / 2

    def check_content_search(self, reader: str) -> None:
        """Search inside files whenever the files that the user can read change."""
        readable = content_search.list_readable(self._model, reader)
        contents = {file_id: file.content for file_id, file in readable.items()}
        # Unlike `_is_due`, this draws no random number, so it doesn't change which other checks a seed makes.
        if self._is_full or self._checked.get(("search", reader)) != contents:
            self._checked["search", reader] = contents
            self.deliveries["search"] += content_search.check(self._drive, self._users[reader], reader, readable)

    def check_photo_timelines(self, owner: str) -> None:
        """Check the photo timelines of the owner and their shared folders whenever the photos change."""
        model = self._model
        shares = [
            grant
            for grant in model.grants
            if grant.owner == owner and grant.way is GrantKind.SHARE and not grant.is_lost
        ]
        views = [(owner, TOP_FOLDER, model.files(owner))]
        for share in filter(model.is_open, shares):
            if share.entry_id in model.folder_ids(owner):
                views.append((share.reader, share.entry_id, model.covered_files(share)))
        shown_ids = {photo.entry_id for photo in model.visible_photos(owner)}
        for reader, folder_id, files in views:
            photo_ids = {file.entry_id for file in files if file.ending == PHOTO_EXTENSION}
            expected = photo_ids & shown_ids
            if photo_ids and self._is_due(("timeline", reader, folder_id), (photo_ids, expected)):
                self._check_timeline(reader, folder_id, expected)

    def _check_timeline(self, reader: str, folder_id: str, expected_ids: set[str]) -> None:
        user = self._users[reader]
        photos = self._drive.call(user, "ListPhotos", folder_id=folder_id).found
        listed_ids = {photo.file.file_id for photo in photos}
        require(listed_ids == expected_ids, 2, f"{reader}'s timeline wrongly is {[photo.path for photo in photos]}")
        months = self._drive.call(user, "ListPhotoMonths", folder_id=folder_id).months
        require(sum(month.count for month in months) == len(photos), 3, f"{reader}'s months count other photos")

    # 3. Counters match the totals they track, and each payment is counted once.

    def check_counters(self, owner: str) -> None:
        min_bytes, max_bytes = self._model.used_bytes(owner)
        quota_bytes = self._model.quota_bytes(owner)
        if self._is_due(("storage", owner), (min_bytes, max_bytes, quota_bytes), SOMETIMES):
            storage = self._users[owner].storage()
            is_within = min_bytes <= storage.used_bytes <= max_bytes
            require(is_within, 3, f"{owner} uses {storage.used_bytes} bytes, not {min_bytes} to {max_bytes}")
            has_quota = storage.allocated_bytes == quota_bytes
            require(has_quota, 3, f"{owner} has a quota of {storage.allocated_bytes}, not {quota_bytes}")
        purchases = self._model.accounts[owner].purchases
        paid = sorted(payment.payment_id for payment in purchases if not payment.is_refunded)
        if self._is_due(("payments", owner), paid):
            payments = self._drive.call(self._users[owner], "GetPaymentHistory").payments
            completed = sorted(payment.payment_id for payment in payments if payment.status == "completed")
            require(completed == paid, 3, f"{owner} has the completed payments {completed}, not {paid}")
        if self._is_full:
            self._check_totals(owner)

    def _check_totals(self, owner: str) -> None:
        model = self._model
        files = model.files(owner)
        usage = self._drive.call(self._users[owner], "GetStorageUsage")
        actual = (usage.total_files, usage.live_bytes, usage.reserved_bytes)
        expected = (len(files), sum(len(file.content) for file in files), 0)
        require(actual == expected, 3, f"{owner}'s files, live and reserved bytes are {actual}, not {expected}")
        for folder in self._users[owner].ls(TOP_FOLDER).folders:
            entry = model.entries[folder.folder_id]
            total_bytes = sum(len(descendant.content) for descendant in model.subtree(entry))
            require(folder.total_bytes == total_bytes, 3, f"{self._describe(entry)} shows {folder.total_bytes} bytes")

    def check_cluster_consistency(self) -> None:
        """Run the gateway's consistency check, which also covers counters that no RPC exposes."""
        reports = self._drive.call_as_admin("CheckCluster")
        faults = [f"{report.subject}: {report.message}" for report in reports if report.level in {"wrong", "lost"}]
        require(not faults, 3, f"the gateway's check found {faults}")

    # 4. A preview matches what then happens.

    def check_preview(self, outcome: PreviewComparison) -> None:
        announced = {(change.action, change.path) for change in outcome.announced if change.action in ACTIONS}
        happened = set()
        for change in outcome.happened:
            names = {(change.action, path) for path in change.paths}
            happened |= names
            message = f"{change.paths[0]} was {change.action}, which the preview did not name"
            require(change.is_implied or names & announced, 4, message)
        require(announced <= happened, 4, f"the preview named {sorted(announced - happened)}, which did not happen")

    # 5. Without new writes, background traffic falls to its idle level.

    def record_outage(self, cause: str) -> None:
        """Record an outage, which allows each chunk to be copied once more within a week.

        Outages with the same cause, such as the same node, count only once.
        """
        self._outages_at_s[cause] = self._model.now_s

    def check_background_traffic(self) -> None:
        require(self._find_quiet_window(), 5, f"chunks still move after {MAX_WINDOWS * WINDOW_S} s without a write")
        now_s = self._model.now_s
        outages = sum(1 for at_s in self._outages_at_s.values() if at_s > now_s - WEEK_S)
        holders = self._find_chunk_holders()
        for chunk_id in holders.keys() & self._holders.keys():
            if holders[chunk_id] - self._holders[chunk_id]:
                recent = [at_s for at_s in self._copied_at_s.get(chunk_id, []) if at_s > now_s - WEEK_S]
                self._copied_at_s[chunk_id] = [*recent, now_s]
                route = f"from {sorted(self._holders[chunk_id])} to {sorted(holders[chunk_id])}"
                message = f"{chunk_id} went {route}, its copy number {len(recent) + 1} in a week with {outages} outages"
                require(len(recent) < outages, 5, message)
        self._holders = holders

    def _find_quiet_window(self) -> bool:
        for _ in range(MAX_WINDOWS):
            before = self._count_chunk_calls()
            self._drive.advance(WINDOW_S)
            self._drive.advance()
            if self._count_chunk_calls() == before:
                return True
        return False

    def _count_chunk_calls(self) -> float:
        calls = [item for box in self._drive.running_nodes for item in self._drive.count_requests(box).items()]
        return sum(count for method, count in calls if method.startswith(CHUNK_CALLS))

    def _find_chunk_holders(self) -> dict[str, set[str]]:
        """Return the nodes that have each chunk on disk, including backup pieces."""
        # If a backup had only reached its first node, its arrival on the others would later be counted as copying.
        self._drive.await_backup_and_log()
        holders: dict[str, set[str]] = {}
        for box in NODE_IDS:
            for chunk_id in self._drive.cluster.chunk_files_and_pieces(box):
                holders.setdefault(chunk_id, set()).add(box)
        return holders

    # 6. Uploads work as long as enough honest nodes are online.

    def check_uploads(self) -> None:
        """Make a test upload. Uploads made by the steps must succeed too, unless the drive is full."""
        awake = self._drive.running_nodes
        if len(awake) < WRITE_QUORUM:
            return
        try:
            file_id = self.prober.upload("probe.bin", self._dice.randbytes(100)).file_id
        except grpc.RpcError as error:
            raise InvariantViolation(
                f"invariant 6: an upload failed while {awake} are online: {error.details()}"
            ) from error
        self.prober.delete(file_id, permanent=True)

    def _describe(self, entry: Entry) -> str:
        return f"{entry.owner}'s {self._model.path(entry)}"
