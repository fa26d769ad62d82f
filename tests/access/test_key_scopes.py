"""Test every RPC with each kind of access key."""

from __future__ import annotations

import secrets
from contextlib import closing
from dataclasses import replace

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import someone
from support.cluster import Cluster
from support.every_rpc import CONTENT, RPCS, UNLIMITED, Needs, call, names, ruled, settle, with_fields
from support.settings import CALM
from support.snapshots import Watch, check_refused, check_told_nothing, with_id

READS = ruled("SESSION_OR_KEY", "ANY_SESSION_OR_KEY", effect="READS")
WRITES = ruled("SESSION_OR_KEY", effect="WRITES")


def among(methods):
    return [name for name in names(Needs.SESSION) if name in methods]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    still = {
        "cluster_heartbeat_s": 3600,
        "cluster_offline_after_s": 36000,
        "cluster_replication_factor": 1,
        "cluster_write_quorum": 1,
    }
    with closing(
        Cluster(tmp_path_factory.mktemp("keys"), nodes=1, capacity_gb=500, **CALM | UNLIMITED | still)
    ) as cluster:
        yield cluster.start()


@pytest.fixture
def owner(cluster):
    return settle(cluster, f"p{secrets.token_hex(6)}", someone(cluster))


@pytest.fixture
def watch(cluster):
    with closing(Watch(cluster)) as watch:
        yield watch


def holder(owner, **options):
    """Return a copy of the owner that authenticates with a new access key instead of a session.

    A key's first use updates its database row, so this uses the key once and waits for that write.
    """
    added = owner.user.add_key(**options)
    user = replace(owner.user, token=added.key)
    user.ls()
    owner.cluster.wait(
        lambda: owner.cluster.rows(f"SELECT peer FROM access_key WHERE key_id = '{added.info.key_id}'")[0][0]
    )
    return replace(owner, user=user)


def ask(person, name):
    return call(person.cluster.channel, name, RPCS[name].ask(person))


def test_a_key_opens_nothing_but_files(owner, watch):
    program = holder(owner)
    with watch.nothing_changes("with a key"):
        for name in set(names(Needs.SESSION)) - set(among(READS | WRITES)):
            check_refused(ask(program, name), "PERMISSION_DENIED", "session_needed", name)


def test_a_key_for_the_whole_drive_does_everything_with_files(owner):
    program = holder(owner)
    program.upload_id, program.whole_upload_id = program.user.begin("a", len(CONTENT)), program.user.begin("b", 0)
    for name in sorted(among(READS | WRITES), key=lambda name: ("/DeleteF" in name, "/CancelUpload" in name)):
        assert ask(program, name).status == "OK", name


def test_a_read_only_key_changes_nothing(owner, watch):
    program = holder(owner, read_only=True)
    with watch.nothing_changes("with a read-only key"):
        for name in among(WRITES):
            check_refused(ask(program, name), "PERMISSION_DENIED", "access_key_read_only", name)
        for name in among(READS - {"UploadService/GetUpload"}):
            assert ask(program, name).status == "OK", name


def test_an_ended_key_opens_nothing(owner):
    program = holder(owner)
    owner.user.end_key()
    for name in among(READS | WRITES):
        check_refused(ask(program, name), "UNAUTHENTICATED", "access_key_wrong", name)


def test_a_key_for_a_folder_learns_and_changes_nothing_outside(owner, watch):
    program = holder(owner, folder=f"/{owner.name}-folder/{owner.name}-own")
    mine, channel = program.user.upload("mine", b"x").file_id, owner.cluster.channel
    for name in among((READS | WRITES) - {"AuthService/WhoAmI"}):
        usual = RPCS[name].ask(program)
        attempts = [usual, *(with_id(name, usual, outside) for outside in owner.ids.values())]
        if name in {"FileService/MoveFile", "FileService/CopyFile", "HistoryService/RestoreFile"}:
            attempts += [with_fields(usual, file_id=mine, target_folder_id=outside) for outside in owner.ids.values()]
            attempts += [with_fields(usual, file_id=outside, target_folder_id="") for outside in owner.ids.values()]
        with watch.nothing_changes(name):
            for messages in attempts:
                outcome = call(channel, name, messages)
                assert outcome.status != "INTERNAL", name
                assert outcome.status != "OK" or RPCS[name].to_others == "OK", name
                check_told_nothing(outcome, owner, name, b"".join(one.SerializeToString() for one in messages))
    usage = owner.cluster.storage.GetStorageUsage(pb.StorageUsageRequest(session_token=program.token))
    assert (usage.total_files, sum(usage.usage_by_type.values()), usage.trash_bytes, usage.reserved_bytes) == (
        1,
        1,
        0,
        0,
    )
