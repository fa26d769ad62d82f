"""Test that an account's storage stays within a multiple of its quota, whatever it does over any protocol.

The multiples are documented in docs/limits.md. The counters must also match a recount after every step.
"""

from __future__ import annotations

import os
from contextlib import contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

import grpc
import pytest
import requests
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule, run_state_machine_as_test

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.transfers.content import hash_chunk_ids
from cloudgrpc.gateway.meta.tables import TABLES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.dav_client import LOCK_BODY, DavClient
from support.clients.direct_client import call, request_chunk, send_to_one_node, wait_for_direct_nodes
from support.clients.file_transfers import CHUNK, MIB, PartialUpload, digest, new_user
from support.clients.grpc_user import CALL_S, small_file
from support.clusters.settings import UNHURRIED
from support.processes.program import free_port
from uploads.test_http_uploads import TusClientUpload

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

QUOTA = 16 * MIB
MAX_NODE_BYTES = 5 * QUOTA  # counting each chunk once
MAX_DATABASE_BYTES = 5 * QUOTA + 100 * MIB
DATA = os.urandom(CHUNK)
LARGE_DATA = 2 * DATA + b"x"  # just large enough for a direct upload
ENCRYPTED = bytes(CHUNK + TAG_BYTES)
UPLOAD_METHODS = ("stream", "batch", "resumable", "direct", "put", "tus", "webdav", "lock", "link")
NAME = st.sampled_from(["a", "b", "a.tmp"])
SIZE = st.sampled_from([0, 1, 5000, MIB, CHUNK, CHUNK])
INDEX = st.integers(0, 99)
RECOUNT = """
    WITH RECURSIVE kept(entry_id) AS (
        SELECT entry_id FROM entry WHERE account_id = '{owner}' AND parent_id IS NULL AND purged_at IS NULL
        UNION ALL SELECT entry.entry_id FROM entry JOIN kept ON entry.parent_id = kept.entry_id)
    SELECT used_bytes, reserved_bytes, entry_count, version_count, property_bytes,
        (SELECT COALESCE(SUM(size_bytes), 0) FROM kept JOIN version USING (entry_id) WHERE NOT is_extra),
        (SELECT COALESCE(SUM(size_bytes), 0) FROM upload WHERE account_id = '{owner}' AND state = 'open'),
        (SELECT COUNT(*) - 1 FROM kept),
        (SELECT COUNT(*) FROM kept JOIN version USING (entry_id) WHERE NOT is_extra),
        (SELECT COALESCE(SUM(LENGTH(content)), 0) FROM kept JOIN dav_properties USING (entry_id))
    FROM account WHERE account_id = '{owner}'"""
UNCOUNTED = """
    SELECT (SELECT COUNT(*) FROM entry WHERE account_id = '{owner}'),
        (SELECT COALESCE(SUM(length), 0) FROM upload_tail JOIN upload USING (upload_id) WHERE account_id = '{owner}'),
        reserved_bytes
    FROM account WHERE account_id = '{owner}'"""


@contextmanager
def ignore_rejection() -> Iterator[None]:
    """Suppress rejected requests, but let server errors propagate."""
    try:
        yield
    except grpc.RpcError as failure:
        if failure.code().name in {"INTERNAL", "UNKNOWN", "UNAVAILABLE", "DATA_LOSS"}:
            raise
    except requests.HTTPError as failure:
        if failure.response.status_code in {500, 503}:
            raise


class QuotaStateMachine(RuleBasedStateMachine):
    """An owner and a guest with write access, both working in the owner's folder `f`."""

    cluster: LocalCluster

    def __init__(self) -> None:
        super().__init__()
        self.earlier_chunks, self.earlier_bytes = set(self.chunk_sizes()), self.database_bytes()
        self.owner, self.guest = new_user(self.cluster), new_user(self.cluster)
        wait_for_direct_nodes(self.owner)
        self.dav, self.browser = DavClient(self.owner), CookieClient(self.owner)
        self.unfinished: list[PartialUpload] = []
        self.make_folder()

    def make_folder(self) -> None:
        self.folder = self.owner.mkdir("f")
        self.owner.share(self.folder, self.guest.email, "write")
        self.link = self.owner.link(self.folder, access="drop").url

    def webdav(self, verb: str, path: str, body: bytes | str = b"", to: str = "") -> None:
        headers = {"Destination": self.dav.address + quote(to)} if to else {}
        login = self.owner.email, self.dav.key
        url = self.dav.address + quote(path)
        requests.request(verb, url, data=body, headers=headers, auth=login, timeout=CALL_S).raise_for_status()

    def rpc(self, stub: Any, method: str, **fields: Any) -> None:
        with ignore_rejection():
            request = getattr(pb, f"{method}Request")(session_token=self.owner.token, **fields)
            getattr(stub, method)(request, timeout=CALL_S)

    def send(self, get_join_endpoint: str, user: GrpcUser, name: str, data: bytes) -> None:
        match get_join_endpoint:
            case "stream":
                user.upload(name, data, folder=self.folder)
            case "batch":
                user.upload_small(
                    *(small_file(filename, data[:5000], folder=self.folder) for filename in (name, "b", name))
                )
            case "resumable":
                upload = self.begin(user, name, data)
                upload.put_missing()
                upload.finish()
            case "direct":
                upload_id = self.begin(user, name, LARGE_DATA).upload_id
                chunks = call(user, "GetUploadTickets", upload_id=upload_id, first=0, count=3).chunks
                acks = [
                    send_to_one_node(chunk, ENCRYPTED if chunk.position < 2 else bytes(1 + TAG_BYTES))
                    for chunk in chunks
                ]
                call(user, "RecordReceipts", upload_id=upload_id, chunks=acks)
                ids = hash_chunk_ids(chunk.chunk_id for chunk in chunks)
                request = pb.FinishUploadRequest(
                    session_token=user.token, upload_id=upload_id, checksum=digest(LARGE_DATA), chunk_ids_digest=ids
                )
                self.cluster.uploads.FinishUpload(request, timeout=CALL_S)
            case "put":
                self.browser.put("/files", params={"name": name, "parent": self.folder}, data=data).raise_for_status()
            case "tus":
                TusClientUpload(self.browser, data, name, parent=self.folder).send(0).raise_for_status()
            case "webdav":
                self.webdav("PUT", f"/f/{name}", data)
            case "lock":
                self.webdav("LOCK", f"/f/{name}{len(data)}", LOCK_BODY)
            case "link":
                requests.put(self.link, params={"name": name}, data=data, timeout=CALL_S).raise_for_status()

    def begin(self, user: GrpcUser, name: str, data: bytes) -> PartialUpload:
        self.unfinished.append(PartialUpload(user, name, data, parent_folder_id=self.folder))
        return self.unfinished[-1]

    def file(self, which: int) -> str:
        files = sorted(self.owner.ls(self.folder).files, key=lambda file: file.filename)
        return files[which % len(files)].file_id if files else "none"

    @initialize()
    def use_every_entrance(self) -> None:
        for method in UPLOAD_METHODS:
            self.send(method, self.owner, method, b"x")
        assert {name.rstrip("1") for name in self.owner.names(self.folder)} >= set(UPLOAD_METHODS)
        for file in self.owner.ls(self.folder).files:
            self.owner.delete(file.file_id, permanent=True)

    @rule(
        get_join_endpoint=st.sampled_from(UPLOAD_METHODS),
        is_guest=st.booleans(),
        name=NAME,
        size=SIZE,
        times=st.integers(1, 3),
    )
    def upload(self, get_join_endpoint: str, is_guest: bool, name: str, size: int, times: int) -> None:
        for turn in range(times):
            with ignore_rejection():
                self.send(get_join_endpoint, self.guest if is_guest else self.owner, name, DATA[turn:size])

    @rule(is_guest=st.booleans(), name=NAME, way=st.sampled_from(["nothing", "chunks", "tickets", "tail"]))
    def leave_unfinished(self, is_guest: bool, name: str, way: str) -> None:
        with ignore_rejection():
            if way == "tail":
                TusClientUpload(self.browser, DATA, name, parent=self.folder).send(0, MIB).raise_for_status()
                return
            upload = self.begin(self.guest if is_guest else self.owner, name, LARGE_DATA if way == "tickets" else DATA)
            if way == "chunks":
                upload.put(0, 1)
                upload.put(0, 1)
            for _ in range(12 if way == "tickets" else 0):
                for chunk in call(upload.user, "GetUploadTickets", upload_id=upload.upload_id, first=0, count=2).chunks:
                    request_chunk(chunk.tickets[0], chunk.chunk_id, ENCRYPTED)

    @rule(is_guest=st.booleans())
    def announce_and_send_nothing(self, is_guest: bool) -> None:
        """These uploads don't count towards any limit, so they must not leave chunks in the database."""
        before = set(self.cluster.rows("SELECT chunk_id FROM chunk"))
        for _ in range(3):
            with ignore_rejection():
                (self.guest if is_guest else self.owner).upload("never", b"", size=len(LARGE_DATA), folder=self.folder)
        assert before.issuperset(self.cluster.rows("SELECT chunk_id FROM chunk"))

    @rule(which=INDEX, is_finished=st.booleans())
    def end_upload(self, which: int, is_finished: bool) -> None:
        if self.unfinished:
            upload = self.unfinished.pop(which % len(self.unfinished))
            with ignore_rejection():
                if is_finished:
                    upload.put_missing()
                    upload.finish()
            with ignore_rejection():
                upload.cancel()

    @rule()
    def delete_credited_versions(self) -> None:
        with ignore_rejection():
            for _ in range(6):
                self.owner.upload("credit", DATA, folder=self.folder)
                file_id = self.owner.upload("credit", b"", folder=self.folder).file_id
                self.begin(self.owner, "credit", DATA)
                self.owner.delete(file_id, permanent=True)

    @rule(which=INDEX, name=NAME)
    def copy(self, which: int, name: str) -> None:
        fields = {"target_folder_id": self.folder, "new_name": name, "replace": True}
        self.rpc(self.cluster.files, "CopyFile", file_id=self.file(which), **fields)

    @rule(verb=st.sampled_from(["MOVE", "COPY", "DELETE", "PROPPATCH"]), name=NAME, to=NAME)
    def change_by_webdav(self, verb: str, name: str, to: str) -> None:
        with ignore_rejection():
            self.webdav(verb, f"/f/{name}", proppatch_body(10) if verb == "PROPPATCH" else "", f"/f/{to}")

    @rule(which=INDEX, method=st.sampled_from(["RestoreVersion", "DeleteVersion"]), back=st.integers(0, 1))
    def change_versions(self, which: int, method: str, back: int) -> None:
        file_id = self.file(which)
        rows = self.cluster.rows(f"SELECT number FROM version WHERE entry_id = '{file_id}' ORDER BY number") or [(1,)]
        self.rpc(self.cluster.history, method, file_id=file_id, version=rows[back % len(rows)][0])

    @rule(which=INDEX, then=st.sampled_from(["stay", "restore", "empty", "purge"]))
    def delete(self, which: int, then: str) -> None:
        file_id = self.file(which)
        with ignore_rejection():
            self.owner.delete(file_id, permanent=then == "purge")
        if then == "restore":
            self.rpc(self.cluster.history, "RestoreFile", file_id=file_id)
        if then == "empty":
            self.rpc(self.cluster.history, "EmptyTrash")

    @rule(property_bytes=st.sampled_from([1, 8000]), is_kept=st.booleans())
    def double_a_folder(self, property_bytes: int, is_kept: bool) -> None:
        with ignore_rejection():
            self.webdav("MKCOL", "/d")
            self.webdav("PROPPATCH", "/d", proppatch_body(property_bytes))
            for turn in range(12 if property_bytes > 1 else 4):
                self.webdav("COPY", "/d", to="/e")
                self.webdav("MOVE", "/e", to=f"/d/{turn}")
        self.check_counters()
        if not is_kept:
            with ignore_rejection():
                self.owner.delete(self.owner.resolve("/d").folder.folder_id, permanent=True)

    @rule(is_on=st.booleans())
    def free_storage_automatically(self, is_on: bool) -> None:
        self.cluster.change(f"UPDATE account SET auto_free = {is_on} WHERE account_id = '{self.owner.user_id}'")

    @rule()
    def start_over(self) -> None:
        self.owner.delete(self.folder, permanent=True)
        self.make_folder()

    @invariant()
    def check_counters(self) -> None:
        (row,) = self.cluster.rows(RECOUNT.format(owner=self.owner.user_id))
        assert row[:5] == row[5:]
        used_bytes, reserved_bytes, entries, _, property_bytes = row[:5]
        assert max(used_bytes, reserved_bytes) <= QUOTA
        assert entries <= item_limits.ENTRIES.for_quota(QUOTA)
        assert property_bytes <= item_limits.PROPERTY_BYTES.for_quota(QUOTA)

    @invariant()
    def check_uncounted_data(self) -> None:
        ((entries, tail_bytes, reserved_bytes),) = self.cluster.rows(UNCOUNTED.format(owner=self.owner.user_id))
        assert entries <= 3 * item_limits.ENTRIES.for_quota(QUOTA)
        assert tail_bytes <= reserved_bytes

    @invariant()
    def check_node_usage(self) -> None:
        assert (
            sum(size for name, size in self.chunk_sizes().items() if name not in self.earlier_chunks) <= MAX_NODE_BYTES
        )

    def teardown(self) -> None:
        self.cluster.wait(lambda: self.database_bytes() - self.earlier_bytes <= MAX_DATABASE_BYTES)

    def chunk_sizes(self) -> dict[str, int]:
        sizes = {}
        for node_id in ("node1", "node2"):
            for name, path in self.cluster.chunk_files_and_pieces(node_id).items():
                with suppress(FileNotFoundError):
                    sizes[name] = path.stat().st_size
        return sizes

    def database_bytes(self) -> int:
        if self.cluster.database:  # uncompressed live rows, doubled to allow for indexes
            sizes = (f"(SELECT COALESCE(SUM(LENGTH(t::text)), 0) FROM {model._meta.table_name} t)" for model in TABLES)
            return 2 * int(self.cluster.rows(f"SELECT {' + '.join(sizes)}")[0][0])
        pages = "SELECT (page_count - freelist_count) * page_size"
        return int(self.cluster.rows(f"{pages} FROM pragma_page_count, pragma_freelist_count, pragma_page_size")[0][0])


def run_regression_steps(account: QuotaStateMachine) -> None:
    """Run the steps that once broke the invariants, and overwrite a file with each upload method.

    A short random run might miss these cases.
    """
    steps = [
        partial(account.announce_and_send_nothing, False),
        partial(account.leave_unfinished, False, "a", "tickets"),
        partial(account.end_upload, 0, False),
        partial(account.double_a_folder, 8000, False),
        *(partial(account.upload, method, False, "a", 5000, 3) for method in UPLOAD_METHODS if method != "direct"),
        partial(account.leave_unfinished, False, "a", "tail"),
        account.delete_credited_versions,
    ]
    for step in steps:
        step()
        account.check_counters()
        account.check_uncounted_data()
        account.check_node_usage()
    account.teardown()


def proppatch_body(length: int) -> str:
    return f'<propertyupdate xmlns="DAV:"><set><prop><p xmlns="x">{"p" * length}</p></prop></set></propertyupdate>'


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("engine", ["sqlite", pytest.param("postgres", marks=pytest.mark.release)])
def test_account_storage_stays_within_multiple_of_quota_and_counters_are_correct(
    make_cluster: Callable[..., LocalCluster], request: pytest.FixtureRequest, engine: str
) -> None:
    cluster = make_cluster(
        nodes=2,
        capacity_gb=50,
        database=request.getfixturevalue("postgres_database") if engine == "postgres" else None,
        web_port=free_port(),
        drive_new_account_mb=QUOTA // MIB,
        drive_keep_versions=2,
        **{**UNHURRIED, "cluster_offline_after_s": 3600},
    )
    is_long = request.config.getoption("--soak")
    runs = settings(
        max_examples=8 if is_long else 3,
        stateful_step_count=60 if is_long else 30,
        phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    machine = type("Account", (QuotaStateMachine,), {"cluster": cluster})
    run_regression_steps(machine())
    run_state_machine_as_test(machine, settings=runs)
