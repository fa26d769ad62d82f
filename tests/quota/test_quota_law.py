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

from cloudgrpc.core.accounts import items
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.transfers.content import ids_digest
from cloudgrpc.meta.tables import TABLES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import Browser
from support.clients.dav_client import LOCK, Dav
from support.clients.direct_client import ask, call, deliver, wait_for_direct_nodes
from support.clients.file_transfers import CHUNK, MIB, Unfinished, digest, someone
from support.clients.grpc_user import CALL_S, small_file
from support.program import free_port
from support.settings import UNHURRIED
from uploads.test_http_uploads import Upload

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

QUOTA = 16 * MIB
ON_NODES = 5 * QUOTA  # counting each chunk once
IN_DATABASE = 5 * QUOTA + 100 * MIB
DATA = os.urandom(CHUNK)
FILM = 2 * DATA + b"x"  # just large enough for a direct upload
SEALED = bytes(CHUNK + TAG_BYTES)
ENTRANCES = ("stream", "batch", "resumable", "direct", "put", "tus", "webdav", "lock", "link")
NAME = st.sampled_from(["a", "b", "a.tmp"])
SIZE = st.sampled_from([0, 1, 5000, MIB, CHUNK, CHUNK])
ANY = st.integers(0, 99)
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
def may_be_refused() -> Iterator[None]:
    """Suppress rejected requests, but let server errors propagate."""
    try:
        yield
    except grpc.RpcError as failure:
        if failure.code().name in {"INTERNAL", "UNKNOWN", "UNAVAILABLE", "DATA_LOSS"}:
            raise
    except requests.HTTPError as failure:
        if failure.response.status_code in {500, 503}:
            raise


class Account(RuleBasedStateMachine):
    """An owner and a guest with write access, both working in the owner's folder `f`."""

    cluster: Cluster

    def __init__(self) -> None:
        super().__init__()
        self.earlier_chunks, self.earlier_bytes = set(self.chunk_sizes()), self.database_bytes()
        self.owner, self.guest = someone(self.cluster), someone(self.cluster)
        wait_for_direct_nodes(self.owner)
        self.dav, self.browser = Dav(self.owner), Browser(self.owner)
        self.unfinished: list[Unfinished] = []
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
        with may_be_refused():
            request = getattr(pb, f"{method}Request")(session_token=self.owner.token, **fields)
            getattr(stub, method)(request, timeout=CALL_S)

    def send(self, entrance: str, user: User, name: str, data: bytes) -> None:
        match entrance:
            case "stream":
                user.upload(name, data, folder=self.folder)
            case "batch":
                user.upload_small(*(small_file(one, data[:5000], folder=self.folder) for one in (name, "b", name)))
            case "resumable":
                upload = self.begin(user, name, data)
                upload.put_missing()
                upload.finish()
            case "direct":
                upload_id = self.begin(user, name, FILM).upload_id
                chunks = call(user, "GetUploadTickets", upload_id=upload_id, first=0, count=3).chunks
                receipts = [deliver(chunk, SEALED if chunk.position < 2 else bytes(1 + TAG_BYTES)) for chunk in chunks]
                call(user, "RecordReceipts", upload_id=upload_id, chunks=receipts)
                ids = ids_digest(chunk.chunk_id for chunk in chunks)
                request = pb.FinishUploadRequest(
                    session_token=user.token, upload_id=upload_id, checksum=digest(FILM), chunk_ids_digest=ids
                )
                self.cluster.uploads.FinishUpload(request, timeout=CALL_S)
            case "put":
                self.browser.put("/files", params={"name": name, "parent": self.folder}, data=data).raise_for_status()
            case "tus":
                Upload(self.browser, data, name, parent=self.folder).send(0).raise_for_status()
            case "webdav":
                self.webdav("PUT", f"/f/{name}", data)
            case "lock":
                self.webdav("LOCK", f"/f/{name}{len(data)}", LOCK)
            case "link":
                requests.put(self.link, params={"name": name}, data=data, timeout=CALL_S).raise_for_status()

    def begin(self, user: User, name: str, data: bytes) -> Unfinished:
        self.unfinished.append(Unfinished(user, name, data, parent_folder_id=self.folder))
        return self.unfinished[-1]

    def file(self, which: int) -> str:
        found = sorted(self.owner.ls(self.folder).files, key=lambda file: file.filename)
        return found[which % len(found)].file_id if found else "none"

    @initialize()
    def use_every_entrance(self) -> None:
        for entrance in ENTRANCES:
            self.send(entrance, self.owner, entrance, b"x")
        assert {name.rstrip("1") for name in self.owner.names(self.folder)} >= set(ENTRANCES)
        for file in self.owner.ls(self.folder).files:
            self.owner.delete(file.file_id, permanent=True)

    @rule(entrance=st.sampled_from(ENTRANCES), is_guest=st.booleans(), name=NAME, size=SIZE, times=st.integers(1, 3))
    def upload(self, entrance: str, is_guest: bool, name: str, size: int, times: int) -> None:
        for turn in range(times):
            with may_be_refused():
                self.send(entrance, self.guest if is_guest else self.owner, name, DATA[turn:size])

    @rule(is_guest=st.booleans(), name=NAME, way=st.sampled_from(["nothing", "chunks", "tickets", "tail"]))
    def leave_unfinished(self, is_guest: bool, name: str, way: str) -> None:
        with may_be_refused():
            if way == "tail":
                Upload(self.browser, DATA, name, parent=self.folder).send(0, MIB).raise_for_status()
                return
            upload = self.begin(self.guest if is_guest else self.owner, name, FILM if way == "tickets" else DATA)
            if way == "chunks":
                upload.put(0, 1)
                upload.put(0, 1)
            for _ in range(12 if way == "tickets" else 0):
                for chunk in call(upload.user, "GetUploadTickets", upload_id=upload.upload_id, first=0, count=2).chunks:
                    ask(chunk.tickets[0], chunk.chunk_id, SEALED)

    @rule(is_guest=st.booleans())
    def announce_and_send_nothing(self, is_guest: bool) -> None:
        """These uploads don't count towards any limit, so they must not leave chunks in the database."""
        before = set(self.cluster.rows("SELECT chunk_id FROM chunk"))
        for _ in range(3):
            with may_be_refused():
                (self.guest if is_guest else self.owner).upload("never", b"", size=len(FILM), folder=self.folder)
        assert before.issuperset(self.cluster.rows("SELECT chunk_id FROM chunk"))

    @rule(which=ANY, is_finished=st.booleans())
    def end_upload(self, which: int, is_finished: bool) -> None:
        if self.unfinished:
            upload = self.unfinished.pop(which % len(self.unfinished))
            with may_be_refused():
                if is_finished:
                    upload.put_missing()
                    upload.finish()
            with may_be_refused():
                upload.cancel()

    @rule()
    def count_on_versions_that_go(self) -> None:
        with may_be_refused():
            for _ in range(6):
                self.owner.upload("credit", DATA, folder=self.folder)
                file_id = self.owner.upload("credit", b"", folder=self.folder).file_id
                self.begin(self.owner, "credit", DATA)
                self.owner.delete(file_id, permanent=True)

    @rule(which=ANY, name=NAME)
    def copy(self, which: int, name: str) -> None:
        fields = {"target_folder_id": self.folder, "new_name": name, "replace": True}
        self.rpc(self.cluster.files, "CopyFile", file_id=self.file(which), **fields)

    @rule(verb=st.sampled_from(["MOVE", "COPY", "DELETE", "PROPPATCH"]), name=NAME, to=NAME)
    def change_by_webdav(self, verb: str, name: str, to: str) -> None:
        with may_be_refused():
            self.webdav(verb, f"/f/{name}", properties(10) if verb == "PROPPATCH" else "", f"/f/{to}")

    @rule(which=ANY, method=st.sampled_from(["RestoreVersion", "DeleteVersion"]), back=st.integers(0, 1))
    def change_versions(self, which: int, method: str, back: int) -> None:
        file_id = self.file(which)
        found = self.cluster.rows(f"SELECT number FROM version WHERE entry_id = '{file_id}' ORDER BY number") or [(1,)]
        self.rpc(self.cluster.history, method, file_id=file_id, version=found[back % len(found)][0])

    @rule(which=ANY, then=st.sampled_from(["stay", "restore", "empty", "purge"]))
    def delete(self, which: int, then: str) -> None:
        file_id = self.file(which)
        with may_be_refused():
            self.owner.delete(file_id, permanent=then == "purge")
        if then == "restore":
            self.rpc(self.cluster.history, "RestoreFile", file_id=file_id)
        if then == "empty":
            self.rpc(self.cluster.history, "EmptyTrash")

    @rule(property_bytes=st.sampled_from([1, 8000]), is_kept=st.booleans())
    def double_a_folder(self, property_bytes: int, is_kept: bool) -> None:
        with may_be_refused():
            self.webdav("MKCOL", "/d")
            self.webdav("PROPPATCH", "/d", properties(property_bytes))
            for turn in range(12 if property_bytes > 1 else 4):
                self.webdav("COPY", "/d", to="/e")
                self.webdav("MOVE", "/e", to=f"/d/{turn}")
        self.counters_equal_a_recount_and_keep_their_limits()
        if not is_kept:
            with may_be_refused():
                self.owner.delete(self.owner.resolve("/d").folder.folder_id, permanent=True)

    @rule(is_on=st.booleans())
    def free_storage_automatically(self, is_on: bool) -> None:
        self.cluster.change(f"UPDATE account SET auto_free = {is_on} WHERE account_id = '{self.owner.user_id}'")

    @rule()
    def start_over(self) -> None:
        self.owner.delete(self.folder, permanent=True)
        self.make_folder()

    @invariant()
    def counters_equal_a_recount_and_keep_their_limits(self) -> None:
        (row,) = self.cluster.rows(RECOUNT.format(owner=self.owner.user_id))
        assert row[:5] == row[5:]
        used_bytes, reserved_bytes, entries, _, property_bytes = row[:5]
        assert max(used_bytes, reserved_bytes) <= QUOTA
        assert entries <= items.ENTRIES.of(QUOTA)
        assert property_bytes <= items.PROPERTY_BYTES.of(QUOTA)

    @invariant()
    def what_has_no_counter_is_bounded_too(self) -> None:
        ((entries, tail_bytes, reserved_bytes),) = self.cluster.rows(UNCOUNTED.format(owner=self.owner.user_id))
        assert entries <= 3 * items.ENTRIES.of(QUOTA)
        assert tail_bytes <= reserved_bytes

    @invariant()
    def nodes_hold_a_multiple_of_the_quota(self) -> None:
        assert sum(size for name, size in self.chunk_sizes().items() if name not in self.earlier_chunks) <= ON_NODES

    def teardown(self) -> None:
        self.cluster.wait(lambda: self.database_bytes() - self.earlier_bytes <= IN_DATABASE)

    def chunk_sizes(self) -> dict[str, int]:
        sizes = {}
        for node_id in ("node1", "node2"):
            for name, path in self.cluster.chunk_files_and_pieces(node_id).items():
                with suppress(FileNotFoundError):
                    sizes[name] = path.stat().st_size
        return sizes

    def database_bytes(self) -> int:
        if self.cluster.database:  # uncompressed live rows, doubled to allow for indexes
            sizes = (f"(SELECT COALESCE(SUM(LENGTH(t::text)), 0) FROM {one._meta.table_name} t)" for one in TABLES)
            return 2 * int(self.cluster.rows(f"SELECT {' + '.join(sizes)}")[0][0])
        pages = "SELECT (page_count - freelist_count) * page_size"
        return int(self.cluster.rows(f"{pages} FROM pragma_page_count, pragma_freelist_count, pragma_page_size")[0][0])


def take_known_ways(account: Account) -> None:
    """Run the steps that once broke the invariants, and overwrite a file with each upload method.

    A short random run might miss these cases.
    """
    steps = [
        partial(account.announce_and_send_nothing, False),
        partial(account.leave_unfinished, False, "a", "tickets"),
        partial(account.end_upload, 0, False),
        partial(account.double_a_folder, 8000, False),
        *(partial(account.upload, entrance, False, "a", 5000, 3) for entrance in ENTRANCES if entrance != "direct"),
        partial(account.leave_unfinished, False, "a", "tail"),
        account.count_on_versions_that_go,
    ]
    for step in steps:
        step()
        account.counters_equal_a_recount_and_keep_their_limits()
        account.what_has_no_counter_is_bounded_too()
        account.nodes_hold_a_multiple_of_the_quota()
    account.teardown()


def properties(length: int) -> str:
    return f'<propertyupdate xmlns="DAV:"><set><prop><p xmlns="x">{"p" * length}</p></prop></set></propertyupdate>'


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("engine", ["sqlite", pytest.param("postgres", marks=pytest.mark.release)])
def test_an_account_causes_no_more_than_a_multiple_of_its_quota_and_its_counters_are_right(
    make_cluster: Callable[..., Cluster], request: pytest.FixtureRequest, engine: str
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
    machine = type("Account", (Account,), {"cluster": cluster})
    take_known_ways(machine())
    run_state_machine_as_test(machine, settings=runs)
