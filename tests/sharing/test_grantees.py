"""Call every RPC as the recipient of a share.

Recipients can do what the share allows, and must not be able to see or change anything else.
"""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import (
    CONTENT,
    METHODS,
    RPCS,
    UNLIMITED,
    RequiredCredentials,
    SeededUser,
    call,
    create_person,
    methods_by_rule,
    methods_needing,
    with_fields,
)
from support.clients.grpc_user import GrpcUser, upload_messages
from support.clusters.cluster import LocalCluster
from support.clusters.snapshots import (
    NOT_FOUND_CODES,
    StateChangeDetector,
    check_no_leak,
    check_rejected,
    connect,
    with_id,
)
from support.processes.program import PATIENCE_S

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    import grpc
    from google.protobuf.message import Message

pytestmark = pytest.mark.slow

RPCS_WITH_IDS = [name for name in methods_needing(RequiredCredentials.SESSION) if RPCS[name].to_others == "NOT_FOUND"]
FAVOURITE = "FileService/SetFavourite"  # only affects the caller's own view
AUDIENCE_RPCS = {"SharingService/GetAudience", "SharingService/PreviewAccessChange"}  # members get counts
READ_RPCS = methods_by_rule(effect="READS") & set(RPCS_WITH_IDS) | {FAVOURITE}
# The RPCs that write, plus those that read shares, links, albums and payments, since only the owner may read these too.
WRITE_RPCS = [
    name
    for name in RPCS_WITH_IDS
    if name not in {*methods_by_rule("SESSION_OR_KEY", effect="READS"), FAVOURITE, *AUDIENCE_RPCS}
]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    """A cluster that runs no maintenance during the tests, so that every change comes from a request."""
    idle: dict[str, object] = {
        "upkeep_round_s": 3600,
        "cluster_heartbeat_s": 3600,
        "cluster_offline_after_s": 7200,
        "cluster_node_timeout_s": PATIENCE_S,
        "logging_level": "info",
    }
    cluster = LocalCluster(tmp_path_factory.mktemp("grantees"), nodes=1, capacity_gb=2000, **idle, **UNLIMITED)  # type: ignore[arg-type]
    try:
        yield cluster.start()
    finally:
        cluster.close()


@pytest.fixture(scope="module")
def watch(cluster: LocalCluster) -> Iterator[StateChangeDetector]:
    with closing(StateChangeDetector(cluster)) as watch:
        yield watch


@pytest.fixture(scope="module")
def channel(cluster: LocalCluster) -> Iterator[grpc.Channel]:
    with connect(cluster.address) as channel:
        yield channel


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster) -> SeededUser:
    """The owner of the shared items.

    She shares the file `file_id` and the folder `folder_id`, which contains the file `inner_id`. No test changes them.
    """
    return create_person(cluster, "alice", cluster.enroll("giver@example.org"))


@pytest.fixture(scope="module")
def reader(cluster: LocalCluster, alice: SeededUser) -> GrpcUser:
    return create_grantee(cluster, alice, "read")


@pytest.fixture(scope="module")
def writer(cluster: LocalCluster, alice: SeededUser) -> GrpcUser:
    return create_grantee(cluster, alice, "write")


def create_grantee(cluster: LocalCluster, owner: SeededUser, permission: str) -> GrpcUser:
    user = cluster.enroll(f"{permission}-grantee@example.org")
    for entry_id in (owner.folder_id, owner.file_id):
        owner.user.share(entry_id, user.email, permission)
    return user


def shared_ids(person: SeededUser) -> dict[str, str]:
    return {"a folder": person.folder_id, "a file in it": person.inner_id, "a file": person.file_id}


def unshared_ids(person: SeededUser) -> dict[str, str]:
    return {kind: entry_id for kind, entry_id in person.ids.items() if entry_id not in shared_ids(person).values()}


@pytest.mark.parametrize("name", WRITE_RPCS)
def test_read_grantee_cannot_change_anything(
    watch: StateChangeDetector, channel: grpc.Channel, alice: SeededUser, reader: GrpcUser, name: str
) -> None:
    messages = with_fields(RPCS[name].ask(alice), session_token=reader.token)
    for kind, entry_id in {**shared_ids(alice), **unshared_ids(alice)}.items():
        context = f"{name} for {kind}"
        with watch.assert_unchanged(context):
            outcome = call(channel, name, with_id(name, messages, entry_id))
        assert outcome.status in {"PERMISSION_DENIED", "NOT_FOUND"}, f"{context}: {outcome}"
        assert not outcome.replies


@pytest.mark.parametrize("name", sorted(READ_RPCS))
def test_grantee_learns_nothing_outside_shared_folder(
    channel: grpc.Channel, alice: SeededUser, reader: GrpcUser, name: str
) -> None:
    messages = with_fields(RPCS[name].ask(alice), session_token=reader.token, path="/")
    known = f"{[*shared_ids(alice).values()]} {alice.email}".encode()
    for kind, entry_id in shared_ids(alice).items():
        outcome = call(channel, name, with_id(name, messages, entry_id))
        assert outcome.status in {"OK", "NOT_FOUND", "PERMISSION_DENIED"}, f"{name} for {kind}: {outcome}"
        check_no_leak(outcome, alice, f"{name} for {kind}", known)


@pytest.mark.parametrize("name", RPCS_WITH_IDS)
def test_unshared_entries_are_not_found_for_grantees(
    watch: StateChangeDetector, channel: grpc.Channel, alice: SeededUser, writer: GrpcUser, name: str
) -> None:
    messages = with_fields(RPCS[name].ask(alice), session_token=writer.token)
    for kind, entry_id in unshared_ids(alice).items():
        context = f"{name} for {kind}"
        with watch.assert_unchanged(context):
            outcome = call(channel, name, with_id(name, messages, entry_id))
        check_rejected(outcome, "NOT_FOUND", NOT_FOUND_CODES.get(name, "not_found"), context)


OWNER_ACTIONS: dict[str, Callable[[SeededUser], Message]] = {
    "deleting for good": lambda p: pb.DeleteFileRequest(file_id=p.inner_id, permanent=True),
    "deleting a folder for good": lambda p: pb.DeleteFolderRequest(
        folder_id=p.folder_id, permanent=True, recursive=True
    ),
    "deleting what was shared": lambda p: pb.DeleteFileRequest(file_id=p.file_id),
    "deleting the folder that was shared": lambda p: pb.DeleteFolderRequest(folder_id=p.folder_id, recursive=True),
    "renaming what was shared": lambda p: pb.RenameFileRequest(file_id=p.folder_id, new_name="other"),
    "moving what was shared": lambda p: pb.MoveFileRequest(file_id=p.file_id, target_folder_id=p.folder_id),
    "taking it into one's own drive": lambda p: pb.MoveFileRequest(file_id=p.inner_id),
    "sharing on": lambda p: pb.ShareFileRequest(file_id=p.inner_id, share_with_email="x@example.org"),
    "seeing who else it is shared with": lambda p: pb.ListSharesRequest(file_id=p.folder_id),
    "deleting a version": lambda p: pb.DeleteVersionRequest(file_id=p.file_id, version=1),
    "ending another's share": lambda p: pb.UnshareFileRequest(
        file_id=p.folder_id, shared_with_email="read-grantee@example.org"
    ),
    "ending another's share by its token": lambda p: pb.UnshareFileRequest(share_token=p.share_token),
    "opening another's share": lambda p: pb.OpenShareRequest(share_token=p.share_token),
}


def rpc_name(request: Message) -> str:
    """Return the name of the RPC that takes this request."""
    return next(name for name, method in METHODS.items() if method.input_type is request.DESCRIPTOR)


@pytest.mark.parametrize("action", OWNER_ACTIONS)
def test_owner_only_actions_are_rejected_for_write_grantee(
    watch: StateChangeDetector,
    channel: grpc.Channel,
    alice: SeededUser,
    writer: GrpcUser,
    reader: GrpcUser,
    action: str,
) -> None:
    request = OWNER_ACTIONS[action](alice)
    name = rpc_name(request)
    with watch.assert_unchanged(action):
        outcome = call(channel, name, with_fields([request], session_token=writer.token))
    assert (outcome.status, outcome.replies) in {("PERMISSION_DENIED", ()), ("NOT_FOUND", ())}, outcome
    if action.startswith(("ending another's", "opening another's")):
        check_rejected(outcome, "NOT_FOUND", "share_unknown", action)


def write_requests(person: SeededUser, user: GrpcUser) -> list[tuple[str, Sequence[Message]]]:
    """Return the requests that a `write` share allows, as (RPC, messages). Run each once, in this order."""
    metadata = pb.FileMetadata(filename="new", parent_folder_id=person.folder_id)
    return [
        ("FileService/UploadFile", list(upload_messages("", "up", CONTENT, folder=person.folder_id))),
        ("FileService/UploadFile", list(upload_messages("", "whatever", CONTENT, folder=person.file_id))),
        ("FileService/CreateFolder", [pb.CreateFolderRequest(folder_name="made", parent_folder_id=person.folder_id)]),
        ("UploadService/BeginUpload", [pb.BeginUploadRequest(metadata=metadata)]),
        ("HistoryService/RestoreVersion", [pb.RestoreVersionRequest(file_id=person.file_id, version=2)]),
        (
            "FileService/CopyFile",
            [pb.CopyFileRequest(file_id=person.inner_id, target_folder_id=person.folder_id, new_name="copy")],
        ),
        ("FileService/CopyFile", [pb.CopyFileRequest(file_id=person.inner_id)]),
        ("FileService/SetAttributes", [pb.SetAttributesRequest(file_id=person.inner_id, attributes={"mode": 0o600})]),
        ("FileService/RenameFile", [pb.RenameFileRequest(file_id=person.inner_id, new_name="renamed")]),
        (
            "FileService/MoveFile",
            [pb.MoveFileRequest(file_id=person.inner_id, target_folder_id=person.folder_id, new_name="moved")],
        ),
        ("FileService/DeleteFile", [pb.DeleteFileRequest(file_id=person.inner_id)]),
    ]


def test_write_actions_succeed_for_writer_and_are_rejected_for_reader(
    cluster: LocalCluster, watch: StateChangeDetector, channel: grpc.Channel
) -> None:
    dora = create_person(cluster, "dora", cluster.enroll("giver-of-dora@example.org"))
    reader, writer = (cluster.enroll(f"{access}-of-dora@example.org") for access in ("read", "write"))
    for user, permission in ((reader, "read"), (writer, "write")):
        for entry_id in (dora.folder_id, dora.file_id):
            dora.user.share(entry_id, user.email, permission)
    for name, messages in write_requests(dora, writer):
        if name != "FileService/CopyFile":
            with watch.assert_unchanged(name):
                outcome = call(channel, name, with_fields(messages, session_token=reader.token))
            check_rejected(outcome, "PERMISSION_DENIED", "read_only_share", name)
        outcome = call(channel, name, with_fields(messages, session_token=writer.token))
        assert outcome.status == "OK", f"{name}: {outcome}"
