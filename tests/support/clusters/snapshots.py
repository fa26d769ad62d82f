"""Compare the database and a node's disk before and after a request, to prove that nothing changed."""

from __future__ import annotations

import os
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.common.network import rpc
from support.clients.every_rpc import with_fields

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from google.protobuf.message import Message

    from support.clients.every_rpc import RpcOutcome, SeededUser
    from support.clusters.cluster import LocalCluster

Dump = dict[str, list[object]]  # table name -> rows

# Tables and columns that are allowed to change: events for rejected requests, and the cluster's maintenance data.
IGNORED_TABLES = {
    "event",
    "sqlite_sequence",
    "pace",
    "lease",
    "failed_upload",
    "task_error_log",
    "gateway_key",
    "removed_master_key",
    "named_lock",
    "overload_warning",
    "media",
    "change_mark",
    "gateway_retention",
}
IGNORED_COLUMNS = {"inventory_at", "last_used_at"}
# The error code for a missing item, for each method that doesn't use `not_found`.
NOT_FOUND_CODES = {"AuthService/EndSession": "session_unknown", "HistoryService/RestoreFile": "not_in_trash"}
NOT_FOUND_CODES |= dict.fromkeys(["SharingService/OpenShare", "SharingService/UnshareFile"], "share_unknown")
NOT_FOUND_CODES |= dict.fromkeys(["SharingService/ChangeLink", "SharingService/EndLink"], "link_unknown")
NOT_FOUND_CODES |= {f"SharingService/{verb}Album": "album_unknown" for verb in ("Open", "Change", "Delete")}
NOT_FOUND_CODES["AuthService/EndAccessKey"] = "access_key_unknown"
NOT_FOUND_CODES["AuthService/ResumeAccessKey"] = "access_key_unknown"
NOT_FOUND_CODES["SharingService/AnswerFolderOffer"] = "folder_offer_unknown"
NOT_FOUND_CODES |= {
    f"UploadService/{name}": "upload_unknown" for name in ("PutChunks", "GetUpload", "FinishUpload", "CancelUpload")
} | {f"DirectService/{name}": "upload_unknown" for name in ("GetUploadTickets", "RecordReceipts")}
NOT_FOUND_CODES |= dict.fromkeys(
    ["PaymentService/CheckPaymentStatus", "PaymentService/CancelPayment"], "payment_unknown"
)
NOT_FOUND_CODES |= dict.fromkeys(["PaymentService/ClaimPayment", "PaymentService/IssueGiftVoucher"], "payment_unknown")
ID_FIELDS = (
    "file_id",
    "link_id",
    "album_id",
    "key_id",
    "folder_id",
    "parent_folder_id",
    "session_id",
    "target_folder_id",
    "upload_id",
    "share_token",
    "payment_id",
)


class StateChangeDetector:
    """Detects changes to the database rows and to the chunk files on node1's disk."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._connection = cluster._connect()
        self._disk = os.open(cluster.node_folder("node1"), os.O_RDONLY)
        # the mtime of "." reveals new entries
        self._names = [b".", *(entry.name.encode() for entry in os.scandir(self._disk))]
        self._seen: tuple[int, Dump] = (-1, {})

    def close(self) -> None:
        self._connection.close()
        os.close(self._disk)

    def take_snapshot(self) -> Dump:
        """Return a snapshot of the database rows and the chunk files.

        The tables are only read again if the database has changed since the last call.
        """
        (version,) = self._connection.execute("PRAGMA data_version").fetchone()
        if version != self._seen[0]:
            self._seen = (version, self._read_tables())
        return {**self._seen[1], "disk": self._read_disk()}

    @contextmanager
    def assert_unchanged(self, because: str) -> Iterator[None]:
        before = self.take_snapshot()
        yield
        after = self.take_snapshot()
        changed = [key for key in before.keys() | after.keys() if before.get(key) != after.get(key)]
        assert not changed, f"{because}: changed {changed}"

    def _read_tables(self) -> Dump:
        rows = self._connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'")
        tables = [row[0] for row in rows if row[0] not in IGNORED_TABLES]
        return {table: self._read_table(table) for table in tables}

    def _read_table(self, table: str) -> list[object]:
        names = {row[1] for row in self._connection.execute(f"PRAGMA table_info({table})")} - IGNORED_COLUMNS
        return self._connection.execute(f"SELECT {', '.join(sorted(names))} FROM {table}").fetchall()

    def _read_disk(self) -> list[object]:
        return [os.stat(name, dir_fd=self._disk).st_mtime_ns for name in self._names]


def find_user_rows(person: SeededUser, dump: Dump) -> list[str]:
    """Return the rows that contain any of this user's IDs, tokens or names."""
    identifiers, rows = person.words, (repr(row) for table in dump.values() for row in table)
    return sorted(row for row in rows if any(word in row for word in identifiers))


def check_rejected(outcome: RpcOutcome, status: str, code: str, because: str) -> None:
    assert (outcome.status, outcome.code) == (status, code), f"{because}: {outcome}"
    assert not outcome.replies, f"{because}: {outcome}"


def check_no_leak(outcome: RpcOutcome, person: SeededUser, because: str, sent: bytes = b"") -> None:
    """Check that a response contains none of this user's data, apart from what the caller sent."""
    leaked = [
        word for word in person.words if word and word.encode() in outcome.received_bytes and word.encode() not in sent
    ]
    assert not leaked, f"{because}: told {leaked}: {outcome}"


def with_id(name: str, messages: Sequence[Message], entry_id: str) -> list[Message]:
    """Return copies of the messages with every ID field set to `entry_id`."""
    if name == "SharingService/CreateLink":  # accepts only one of file_id, file_ids and album_id
        return with_fields(messages, file_id=entry_id)
    if name == "HistoryService/PreviewDeletion":  # accepts only one field, and skips unknown file_ids
        return with_fields(messages, older_versions_of=entry_id)
    fields = dict.fromkeys(ID_FIELDS, entry_id)
    if name == "SharingService/UnshareFile":
        del fields["file_id"]  # the request must contain either file_id or share_token
    if name in {"SharingService/PreviewSharing", "SharingService/GetAudience"}:
        del fields["album_id"]  # the request must contain either file_ids or album_id
    changed = with_fields(messages, **fields)
    for message in changed:
        if hasattr(message, "file_ids"):
            message.file_ids[:] = [entry_id]
    return changed


@contextmanager
def connect(address: str) -> Iterator[grpc.Channel]:
    options = [*rpc.CHANNEL_OPTIONS, ("grpc.use_local_subchannel_pool", 1)]
    with closing(grpc.insecure_channel(address, options=options)) as channel:
        yield channel
