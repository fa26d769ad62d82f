"""Test rate limits, sessions and account settings against a real gateway."""

from __future__ import annotations

import itertools
import json
import re
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, GrpcUser, rejected
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

NUMBERS = itertools.count(1)
CODE_PATTERN = re.compile(r"OTP code for (\S+): (\d{6})")


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=2, capacity_gb=500, **IDLE)


@pytest.fixture
def make_gateway(make_cluster: Callable[..., LocalCluster]) -> Callable[..., LocalCluster]:
    """Return a factory for gateways that have no nodes by default. Tests pass the limits as settings."""
    return lambda **settings: make_cluster(**{"nodes": 0, **settings})


def send_code(cluster: LocalCluster, email: str, **options: Any) -> None:
    cluster.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S, **options)


def verify(cluster: LocalCluster, email: str, code: str = "", **options: Any) -> str:
    request = pb.VerifyOTPRequest(email=email, otp=code or newest_code(cluster, email))
    return cluster.auth.VerifyOTP(request, timeout=CALL_S, **options).verification_token


def newest_code(cluster: LocalCluster, email: str) -> str:
    def found() -> list[str]:
        return [code for address, code in CODE_PATTERN.findall(cluster.gateway.out.read_text()) if address == email]

    cluster.wait(found, what=f"a code for {email}")
    return found()[-1]


def someone(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll(f"person{next(NUMBERS)}@example.org")


def sign_in(cluster: LocalCluster, email: str, **options: Any) -> str:
    request = pb.LoginRequest(email=email, verification_token=cluster.verify_email(email))
    return cluster.auth.Login(request, timeout=CALL_S, **options).session_token


def read_events(cluster: LocalCluster, kind: str) -> list[dict[str, Any]]:
    return [json.loads(details) for (details,) in cluster.rows(f"SELECT details FROM event WHERE kind = '{kind}'")]


def retry_delay_s(failure: grpc.RpcError) -> int:
    """Return the error's retry delay in seconds, after checking that its message and metadata agree."""
    seconds = dict(failure.trailing_metadata())[rpc.WAIT_KEY]  # type: ignore[attr-defined]
    assert f"{seconds} s" in failure.details()  # type: ignore[attr-defined]
    return int(seconds)


def expect_rate_limit(work: Callable[[], object]) -> grpc.RpcError:
    with pytest.raises(grpc.RpcError) as caught:
        work()
    assert caught.value.code() is grpc.StatusCode.RESOURCE_EXHAUSTED  # type: ignore[attr-defined]
    return caught.value


# Rate limits


def test_resend_requires_wait_and_first_code_stays_valid(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_resend_s=250)
    send_code(cluster, "alice@example.org")
    assert 200 < retry_delay_s(expect_rate_limit(lambda: send_code(cluster, "alice@example.org"))) <= 250
    send_code(cluster, "bob@example.org")
    assert verify(cluster, "alice@example.org")
    cluster.wait(lambda: read_events(cluster, "refused.too_many_codes"), what="the event")
    assert read_events(cluster, "refused.too_many_codes")[0]["from"] == "127.0.0.1"


def test_code_limits_survive_gateway_restart(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_codes_per_hour=2)
    for _ in range(2):
        send_code(cluster, "alice@example.org")
    cluster.restart()
    assert 1700 < retry_delay_s(expect_rate_limit(lambda: send_code(cluster, "alice@example.org"))) <= 1800


def test_code_requests_are_limited_per_peer_across_emails(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_peer_codes_per_hour=3)
    for number in range(3):
        send_code(cluster, f"person{number}@example.org")
    assert retry_delay_s(expect_rate_limit(lambda: send_code(cluster, "other@example.org"))) > 1000
    assert cluster.rows("SELECT count(*) FROM otp_challenge") == [(3,)]


def test_clients_behind_proxy_are_limited_by_forwarded_address(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_peer_codes_per_hour=1, gateway_behind_proxy="true")

    def by(address: str, number: int) -> None:
        send_code(cluster, f"p{number}@example.org", metadata=(("x-forwarded-for", f"10.0.0.{number}, {address}"),))

    by("203.0.113.1", 1)
    by("203.0.113.2", 2)
    expect_rate_limit(lambda: by("203.0.113.1", 3))
    expect_rate_limit(lambda: by("203.0.113.1:50001", 4))
    by("junk", 5)
    expect_rate_limit(lambda: by("other-junk", 6))


def test_requesting_new_codes_does_not_reset_guess_limit(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_tries_per_hour=7)
    results = []
    for _ in range(3):
        code = cluster.send_code("alice@example.org")
        for _ in range(4):
            try:
                verify(cluster, "alice@example.org", "000000" if code != "000000" else "111111")
            except grpc.RpcError as failure:
                results.append(rpc.error_of(failure, "the gateway").code)  # type: ignore[arg-type]
    assert results == ["code_wrong"] * 5 + ["code_spent"] * 2 + ["too_many_tries"] * 5
    with rejected("RESOURCE_EXHAUSTED", "too_many_tries"):
        verify(cluster, "alice@example.org", code)


def test_code_attempts_are_limited_per_peer_across_emails(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_peer_tries_per_hour=3)
    for number in range(3):
        with rejected("FAILED_PRECONDITION", "code_spent"):
            verify(cluster, f"person{number}@example.org", "123456")
    expect_rate_limit(lambda: verify(cluster, "other@example.org", "123456"))


def test_session_rate_limit_does_not_affect_other_users(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_calls_per_second=1, drive_overcommit=1000, nodes=1)
    alice, bob = someone(cluster), someone(cluster)

    def start_request(user: GrpcUser) -> grpc.Future:
        return cluster.auth.WhoAmI.future(pb.WhoAmIRequest(session_token=user.token), timeout=CALL_S)

    flood = [start_request(alice) for _ in range(100)]
    start_request(bob).result()
    failure = expect_rate_limit(lambda: [request.result() for request in flood])
    assert retry_delay_s(failure) == 6


def test_session_that_ends_while_its_request_is_delayed_is_rejected(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_calls_per_second=1, drive_overcommit=1000, nodes=1)
    token = someone(cluster).token
    request = pb.WhoAmIRequest(session_token=token)
    flood = [cluster.auth.WhoAmI.future(request, timeout=CALL_S) for _ in range(100)]
    # A rejection shows that the queue is full, so its last request has five seconds to wait.
    cluster.wait(lambda: any(call.done() and call.exception() for call in flood), what="a rejection")
    cluster.auth.Logout(pb.LogoutRequest(session_token=token), timeout=CALL_S)
    codes = [rpc.error_of(call.exception(), "the gateway").code for call in flood if call.exception()]
    assert set(codes) == {"too_many_calls", "session_ended"}


def test_peer_rate_limit_applies_to_unauthenticated_requests(make_gateway: Callable[..., LocalCluster]) -> None:
    cluster = make_gateway(limits_peer_calls_per_second=2)
    with ThreadPoolExecutor(8) as pool:
        calls = [pool.submit(try_invalid_session, cluster) for _ in range(100)]
    results = [call.result() for call in calls]
    assert set(results) == {"session_ended", "too_many_calls"}
    assert results.count("session_ended") >= 20


def try_invalid_session(cluster: LocalCluster) -> str:
    try:
        cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token="none"), timeout=CALL_S)
    except grpc.RpcError as failure:
        return rpc.error_of(failure, "the gateway").code  # type: ignore[arg-type]
    return "let in"


# Sessions


def list_sessions(cluster: LocalCluster, token: str) -> list[pb.SessionInfo]:
    return list(cluster.auth.ListSessions(pb.ListSessionsRequest(session_token=token), timeout=CALL_S).sessions)


def test_sessions_list_their_client_and_can_be_ended_singly_or_together(cluster: LocalCluster) -> None:
    alice = someone(cluster)
    tokens = [sign_in(cluster, alice.email, metadata=((rpc.CLIENT_KEY, f"phone {n}"),)) for n in range(3)]
    sessions = list_sessions(cluster, alice.token)
    assert [session.client for session in sessions[:3]] == ["phone 2", "phone 1", "phone 0"]
    assert {session.peer for session in sessions} == {"127.0.0.1"}
    assert [session.is_current for session in sessions] == [False, False, False, True]
    assert not {alice.token, *tokens} & {session.session_id for session in sessions}, "what is shown is no key"
    stub = cluster.auth
    request = pb.EndSessionRequest(session_token=alice.token, session_id=sessions[0].session_id)
    assert stub.EndSession(request, timeout=CALL_S).ended == 1
    with rejected("UNAUTHENTICATED", "session_ended"):
        list_sessions(cluster, tokens[2])
    with rejected("NOT_FOUND", "session_unknown"):
        stub.EndSession(request, timeout=CALL_S)
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        stub.EndSession(pb.EndSessionRequest(session_token=alice.token), timeout=CALL_S)
    with rejected("INVALID_ARGUMENT", "invalid_field"):
        stub.EndSession(pb.EndSessionRequest(session_token=alice.token, session_id="a", others=True), timeout=CALL_S)
    assert stub.EndSession(pb.EndSessionRequest(session_token=alice.token, others=True), timeout=CALL_S).ended == 2
    assert [session.is_current for session in list_sessions(cluster, alice.token)] == [True]


def test_session_last_use_is_not_written_on_every_request(cluster: LocalCluster) -> None:
    alice = someone(cluster)
    query = f"SELECT last_used_at - created_at FROM session WHERE account_id = '{alice.user_id}'"
    alice.names()
    cluster.wait(lambda: cluster.rows(query)[0][0] > 0, what="the use to be written down")
    written = cluster.rows(query)
    for _ in range(20):
        alice.names()
    assert cluster.rows(query) == written, "not with every call"


# Changing the name, exporting data and closing the account


def test_change_name_trims_and_validates_name(cluster: LocalCluster) -> None:
    alice = someone(cluster)
    request = pb.ChangeNameRequest(session_token=alice.token, full_name="  Ngozi Çelik  ")
    assert cluster.auth.ChangeName(request, timeout=CALL_S).full_name == "Ngozi Çelik"
    me = cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=alice.token), timeout=CALL_S)
    assert me.full_name == "Ngozi Çelik"
    for bad in ("", "a\nb", "x" * 201):
        with rejected("INVALID_ARGUMENT", "invalid_field"):
            cluster.auth.ChangeName(pb.ChangeNameRequest(session_token=alice.token, full_name=bad), timeout=CALL_S)


def test_export_contains_own_data_as_json_and_no_secrets(cluster: LocalCluster) -> None:
    alice, bob = someone(cluster), someone(cluster)
    folder = alice.mkdir('Bücher "neu"')
    kept = alice.upload("a.txt", b"new", folder=folder)
    alice.delete(alice.upload("gone.txt", b"x").file_id)
    bob.upload("bobs secret.txt", b"x")
    request = pb.ExportAccountRequest(session_token=alice.token)
    text = b"".join(piece.data for piece in cluster.auth.ExportAccount(request, timeout=CALL_S)).decode()
    data = json.loads(text)
    assert data["account"]["email"] == alice.email
    assert {row["name"] for row in data["entries"]} == {"", 'Bücher "neu"', "a.txt", "gone.txt"}
    assert {row["checksum"] for row in data["versions"]} >= {kept.checksum}
    assert "file.uploaded" in {row["kind"] for row in data["events"]}
    assert alice.token not in text
    assert "bobs" not in text


def close(cluster: LocalCluster, user: GrpcUser, proof: str = "") -> str:
    proof = proof or cluster.verify_email(user.email)
    request = pb.CloseAccountRequest(session_token=user.token, verification_token=proof)
    return cluster.auth.CloseAccount(request, timeout=CALL_S).closes_at


def test_closed_account_blocks_file_access_until_reopened(cluster: LocalCluster) -> None:
    alice, bob = someone(cluster), someone(cluster)
    file_id = alice.upload("a.txt", b"content").file_id
    for proof in (cluster.verify_email(bob.email), "none"):
        with rejected("UNAUTHENTICATED", "proof_missing"):
            close(cluster, alice, proof)
    with rejected("UNAUTHENTICATED", "proof_missing"):
        cluster.auth.CloseAccount(pb.CloseAccountRequest(session_token=alice.token), timeout=CALL_S)
    assert alice.names() == ["a.txt"]
    closes_at = close(cluster, alice)
    with rejected("FAILED_PRECONDITION", "account_closed") as errors:
        alice.names()
    assert closes_at[:10] in str(errors[0])
    with rejected("FAILED_PRECONDITION", "account_closed"):
        alice.download(file_id)
    with rejected("FAILED_PRECONDITION", "account_closed"):
        alice.upload("b.txt", b"x")
    alice.token = sign_in(cluster, alice.email)
    me = cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=alice.token), timeout=CALL_S)
    assert me.closes_at == closes_at
    cluster.auth.ReopenAccount(pb.ReopenAccountRequest(session_token=alice.token), timeout=CALL_S)
    assert alice.download(file_id) == b"content"


def test_closed_account_and_its_files_are_deleted_after_grace_period(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=2, upkeep_closed_account_s=0.5)
    alice = cluster.enroll("alice@example.org")
    (chunk_id,) = cluster.chunks_of(alice.upload("a.txt", b"content").file_id)
    close(cluster, alice)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM account"), what="the account to go")
    with rejected("UNAUTHENTICATED", "session_ended"):
        alice.names()
    unneeded = f"chunk_id = '{chunk_id}' AND unreferenced_at IS NOT NULL"
    cluster.wait(lambda: cluster.rows(f"SELECT 1 FROM chunk WHERE {unneeded}"), what="its chunk to be needed no more")
    # Pretend that the chunk has been unreferenced since 1970, so that its grace period is over.
    cluster.change(f"UPDATE chunk SET unreferenced_at = 1 WHERE {unneeded}")
    cluster.wait(lambda: not cluster.holders(chunk_id), what="its chunk to go from the nodes")
    again = cluster.enroll("alice@example.org")
    assert again.names() == []


# Events, and secrets that must not be stored


def test_events_record_action_and_origin_but_no_secrets(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=1, logging_level="debug")
    metadata = ((rpc.CLIENT_KEY, "a test"),)
    alice = cluster.enroll("alice@example.org")
    code = cluster.send_code(alice.email)
    with rejected("INVALID_ARGUMENT", "code_wrong"):
        verify(cluster, alice.email, f"{(int(code) + 1) % 1_000_000:06}", metadata=metadata)
    proof = verify(cluster, alice.email, metadata=metadata)
    request = pb.LoginRequest(email=alice.email, verification_token=proof)
    token = cluster.auth.Login(request, timeout=CALL_S, metadata=metadata).session_token
    cluster.auth.Logout(pb.LogoutRequest(session_token=token), timeout=CALL_S, metadata=metadata)
    for _ in range(3):
        with rejected("UNAUTHENTICATED", "session_ended"):
            cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=token), timeout=CALL_S, metadata=metadata)
    done = ["code.wrong", "code.verified", "session.started", "session.ended", "refused.session_ended"]
    where = {"from": "127.0.0.1", "client": "a test"}
    for kind in done:
        cluster.wait(lambda: any(where.items() <= event.items() for event in read_events(cluster, kind)), what=kind)  # noqa: B023
    assert len(read_events(cluster, "refused.session_ended")) == 1, "a flood of refusals does not fill the database"
    secrets = [proof, token, alice.token, cluster.data.joinpath("secrets", "digest.key").read_text().strip()]
    # The same six digits could appear by chance inside a longer number or a digest.
    code_alone = rf"(?<![0-9a-f]){code}(?![0-9a-f])"
    tables = [name for (name,) in cluster.rows("SELECT name FROM sqlite_master WHERE type = 'table'")]
    stored = "\n".join(str(row) for table in tables for row in cluster.rows(f"SELECT * FROM {table}"))
    for secret in (code_alone, *map(re.escape, secrets)):
        assert not re.search(secret, stored)
        assert not re.search(secret, cluster.gateway.err.read_text())
