"""Test signing in with an emailed code, sessions, and the credentials that each RPC requires."""

from __future__ import annotations

import itertools
import re
import sqlite3
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import TYPE_CHECKING

import grpc
import psutil
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AuthServiceStub
from support.clients.every_rpc import METHODS, RequiredCredentials, methods_needing
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster

NODE_CALLS = [name for name in METHODS if name.startswith("NodeService/")]
# RenewCertificate is left out because it also requires a certificate. It's covered by test_tls.py and test_joining.py.
SERVED_BY_GATEWAY = ["NodeService/RegisterNode", "NodeService/Heartbeat"]
SERVED_BY_NODE = [name for name in methods_needing(RequiredCredentials.SECRET_OF_NODE) if name in NODE_CALLS]
BAD_EMAILS = ["", "a", "@", "a@", "@b.org", "a@b", "a b@c.org", "a@b@c.org", "a@-b.org", "a@b..org", "a@b.org\n@c.org"]
BAD_EMAILS += [
    "a\0@b.org",
    "a@b.org\0",
    "<a@b.org>",
    "=?utf-8?q?a=40c.org=2c_x?=@b.org",
    "a;b@c.org",
    "x" * 65 + "@b.org",
    f"a@{'b.' * 130}org",
    "é" * 10_000,
]

_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start a cluster with enough capacity for all the accounts that these tests create."""
    return make_shared_cluster(nodes=1, capacity_gb=500, **IDLE)


@pytest.fixture
def email() -> str:
    return f"person{next(_numbers)}@example.org"


@pytest.fixture
def connect(cluster: LocalCluster) -> Iterator[Callable[..., AuthServiceStub]]:
    """Yield a function that opens a new connection, which the gateway treats as a separate client."""
    channels: list[grpc.Channel] = []

    def connect(to: LocalCluster = cluster) -> AuthServiceStub:
        options = [*rpc.CHANNEL_OPTIONS, ("grpc.use_local_subchannel_pool", 1)]
        channels.append(grpc.insecure_channel(to.address, options=options))
        return AuthServiceStub(channels[-1])

    yield connect
    for channel in channels:
        channel.close()


def verify(cluster: LocalCluster, email: str, code: str, auth: AuthServiceStub | None = None) -> str:
    request = pb.VerifyOTPRequest(email=email, otp=code)
    return (auth or cluster.auth).VerifyOTP(request, timeout=CALL_S).verification_token


def enroll(auth: AuthServiceStub, email: str, token: str = "", full_name: str = "Test Person") -> pb.EnrollResponse:
    request = pb.EnrollRequest(email=email, full_name=full_name, verification_token=token)
    return auth.Enroll(request, timeout=CALL_S)


def log_in(auth: AuthServiceStub, email: str, token: str = "") -> pb.LoginResponse:
    return auth.Login(pb.LoginRequest(email=email, verification_token=token), timeout=CALL_S)


def who_am_i(cluster: LocalCluster, session_token: str) -> pb.WhoAmIResponse:
    return cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=session_token), timeout=CALL_S)


def wrong_code(code: str) -> str:
    """Return a six-digit code that differs from `code`."""
    return f"{(int(code) + 1) % 1_000_000:06}"


def update_row(cluster: LocalCluster, statement: str) -> None:
    """Update exactly one row directly in the metadata database, for example to backdate it."""
    path = cluster.data / "metadata.sqlite3"
    with closing(sqlite3.connect(path, timeout=10)) as connection, connection:
        assert connection.execute(statement).rowcount == 1, statement


def call(cluster: LocalCluster, name: str, secret: str | None = None) -> None:
    """Call an RPC by name with an empty request. Raises: grpc.RpcError."""
    method = METHODS[name]
    shape = f"unary_{'stream' if method.server_streaming else 'unary'}"
    metadata = () if secret is None else ((rpc.SECRET_KEY, secret),)
    response = getattr(cluster.channel, shape)(f"/cloudstorage.{name}")(b"", timeout=CALL_S, metadata=metadata)
    if method.server_streaming:
        list(response)


def count_outcomes(work: Callable[[int], object], times: int) -> Counter[str]:
    """Make `times` concurrent calls to `work` and count the outcomes, each "ok" or an error code."""

    def one(number: int) -> str:
        try:
            work(number)
        except grpc.RpcError as failure:
            return rpc.error_of(failure, "the gateway").code  # type: ignore[arg-type]
        return "ok"

    with ThreadPoolExecutor(times) as pool:
        return Counter(pool.map(one, range(times)))


# Sign-in codes


def test_code_is_printed_once_and_codes_and_tokens_are_never_logged_or_stored(
    cluster: LocalCluster, email: str
) -> None:
    code = cluster.send_code(email)
    with rejected("INVALID_ARGUMENT", "code_wrong"):
        verify(cluster, email, wrong_code(code))
    proof = verify(cluster, email, code)
    session = enroll(cluster.auth, email, proof).session_token
    who_am_i(cluster, session)
    cluster.auth.Logout(pb.LogoutRequest(session_token=session), timeout=CALL_S)
    assert cluster.gateway.out.read_text().count(code) == 1
    code_pattern = re.compile(rf"(?<![0-9a-f]){code}(?![0-9a-f])")  # a digest may contain the same six digits by chance
    for log in cluster.logs.glob("*.err"):
        assert not code_pattern.search(log.read_text()), log
    tables = [name for (name,) in cluster.rows("SELECT name FROM sqlite_master WHERE type = 'table'")]
    values = [str(value) for table in tables for row in cluster.rows(f"SELECT * FROM {table}") for value in row]
    assert not [value for value in values if code_pattern.search(value)]
    for path in [*cluster.logs.iterdir(), *(path for path in cluster.data.rglob("*") if path.is_file())]:
        content = path.read_bytes()
        assert proof.encode() not in content, path
        assert session.encode() not in content, path


def test_send_otp_response_does_not_contain_code(cluster: LocalCluster, email: str) -> None:
    answer = cluster.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
    assert answer.success
    assert email in answer.message
    assert not re.search(r"\d{6}", answer.message.replace(email, ""))


def test_wrong_code_reports_remaining_attempts(cluster: LocalCluster, email: str) -> None:
    code = cluster.send_code(email)
    for left in (4, 3):
        with rejected("INVALID_ARGUMENT", "code_wrong") as errors:
            verify(cluster, email, wrong_code(code))
        assert f"Attempts left: {left}." in str(errors[0])
    assert verify(cluster, email, code)


def test_correct_code_is_rejected_after_five_wrong_attempts(cluster: LocalCluster, email: str) -> None:
    code = cluster.send_code(email)
    for _ in range(5):
        with rejected("INVALID_ARGUMENT", "code_wrong"):
            verify(cluster, email, wrong_code(code))
    for typed in (code, wrong_code(code)):
        with rejected("FAILED_PRECONDITION", "code_spent"):
            verify(cluster, email, typed)
    assert verify(cluster, email, cluster.send_code(email)), "a new code starts afresh"


def test_concurrent_guesses_get_no_extra_attempts(cluster: LocalCluster, email: str) -> None:
    wrong = wrong_code(cluster.send_code(email))
    assert count_outcomes(lambda _: verify(cluster, email, wrong), 16) == {"code_wrong": 5, "code_spent": 11}


def test_resend_renews_same_code_for_five_minutes_without_resetting_attempts(cluster: LocalCluster, email: str) -> None:
    code = cluster.send_code(email)
    for left in (4, 3, 2):
        with rejected("INVALID_ARGUMENT", "code_wrong") as errors:
            verify(cluster, email, wrong_code(code))
        assert f"Attempts left: {left}." in str(errors[0])
        update_row(cluster, f"UPDATE otp_challenge SET expires_at = expires_at - 150000000 WHERE email = '{email}'")
        assert cluster.send_code(email) == code
    assert verify(cluster, email, code)


def test_code_is_single_use_under_concurrent_requests(cluster: LocalCluster, email: str) -> None:
    code = cluster.send_code(email)
    assert count_outcomes(lambda _: verify(cluster, email, code), 8) == {"ok": 1, "code_spent": 7}


def test_code_expires_after_five_minutes(cluster: LocalCluster, email: str) -> None:
    code = cluster.send_code(email)
    update_row(cluster, f"UPDATE otp_challenge SET expires_at = expires_at - 270000000 WHERE email = '{email}'")
    with rejected("INVALID_ARGUMENT", "code_wrong"):
        verify(cluster, email, wrong_code(code))
    update_row(cluster, f"UPDATE otp_challenge SET expires_at = expires_at - 30000000 WHERE email = '{email}'")
    with rejected("FAILED_PRECONDITION", "code_spent"):
        verify(cluster, email, code)


def test_code_is_valid_only_for_its_own_email(cluster: LocalCluster, email: str) -> None:
    code = cluster.send_code(email)
    with rejected("FAILED_PRECONDITION", "code_spent"):
        verify(cluster, f"other-{email}", code)


@pytest.mark.parametrize("typed", ["", "12345", "1234567", "12345a", "１２３４５６", "-12345", "0x1234", "9" * 10_000])  # noqa: RUF001
def test_malformed_code_is_rejected_without_using_an_attempt(cluster: LocalCluster, email: str, typed: str) -> None:
    code = cluster.send_code(email)
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        verify(cluster, email, typed)
    assert str(errors[0]).startswith("otp:")
    with rejected("INVALID_ARGUMENT") as errors:
        verify(cluster, email, wrong_code(code))
    assert "Attempts left: 4" in str(errors[0])


@pytest.mark.parametrize("bad", BAD_EMAILS)
def test_invalid_email_is_rejected_by_every_sign_in_rpc(cluster: LocalCluster, bad: str) -> None:
    auth = cluster.auth
    for attempt in (
        lambda: auth.SendOTP(pb.SendOTPRequest(email=bad), timeout=CALL_S),
        lambda: verify(cluster, bad, "123456"),
        lambda: enroll(auth, bad),
        lambda: log_in(auth, bad),
    ):
        with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
            attempt()
        assert str(errors[0]).startswith("email:")


# Verification tokens


def test_verification_token_is_single_use(cluster: LocalCluster, email: str) -> None:
    proof = cluster.verify_email(email)
    enroll(cluster.auth, email, proof)
    with rejected("UNAUTHENTICATED", "proof_missing"):
        log_in(cluster.auth, email, proof)


def test_verification_token_is_valid_only_for_its_own_email(cluster: LocalCluster, email: str) -> None:
    proof = cluster.verify_email(email)
    with rejected("UNAUTHENTICATED", "proof_missing"):
        enroll(cluster.auth, f"other-{email}", proof)


def test_verification_token_expires_after_ten_minutes(cluster: LocalCluster, email: str) -> None:
    proof = cluster.verify_email(email)
    update_row(cluster, f"UPDATE proof SET expires_at = expires_at - 600000000 WHERE email = '{email}'")
    with rejected("UNAUTHENTICATED", "proof_missing"):
        enroll(cluster.auth, email, proof)


@pytest.mark.parametrize("token", ["", "nonsense", "x" * 10_000, "\0"])
def test_enroll_and_login_require_verified_email(cluster: LocalCluster, email: str, token: str) -> None:
    for attempt in (enroll, log_in):
        with rejected("UNAUTHENTICATED", "proof_missing"):
            attempt(cluster.auth, email, token)


def test_verified_connection_can_be_used_once_without_token(
    cluster: LocalCluster, connect: Callable[..., AuthServiceStub], email: str
) -> None:
    auth = connect()
    verify(cluster, email, cluster.send_code(email), auth)
    assert who_am_i(cluster, enroll(auth, email).session_token).email == email
    with rejected("UNAUTHENTICATED", "proof_missing"):
        log_in(auth, email)
    verify(cluster, email, cluster.send_code(email), auth)
    assert log_in(auth, email).session_token


def test_verified_connection_does_not_verify_other_connections_or_emails(
    cluster: LocalCluster, connect: Callable[..., AuthServiceStub], email: str
) -> None:
    verifier, other_client = connect(), connect()
    verify(cluster, email, cluster.send_code(email), verifier)
    for attempt in (enroll, log_in):
        with rejected("UNAUTHENTICATED", "proof_missing"):
            attempt(other_client, email)
    with rejected("UNAUTHENTICATED", "proof_missing"):
        enroll(verifier, f"other-{email}")
    assert enroll(verifier, email).success


def test_connection_verification_expires_after_a_minute_but_token_stays_valid(
    cluster: LocalCluster, connect: Callable[..., AuthServiceStub], email: str
) -> None:
    auth = connect()
    proof = verify(cluster, email, cluster.send_code(email), auth)
    aged = "expires_at = expires_at - 60000000, peer_expires_at = peer_expires_at - 60000000"
    update_row(cluster, f"UPDATE proof SET {aged} WHERE email = '{email}'")
    with rejected("UNAUTHENTICATED", "proof_missing"):
        enroll(auth, email)
    assert enroll(auth, email, proof).success


def test_verification_token_is_required_behind_proxy(
    make_cluster: Callable[..., LocalCluster], connect: Callable[..., AuthServiceStub], email: str
) -> None:
    proxied = make_cluster(nodes=1, gateway_behind_proxy=True)
    auth = connect(proxied)
    proof = verify(proxied, email, proxied.send_code(email), auth)
    for attempt in (enroll, log_in):
        with rejected("UNAUTHENTICATED", "proof_missing"):
            attempt(auth, email)
    assert enroll(auth, email, proof).success


# Accounts


def test_enroll_rejects_duplicate_email_ignoring_case_and_whitespace(cluster: LocalCluster, email: str) -> None:
    cluster.enroll(email)
    proof = cluster.verify_email(email)
    with rejected("ALREADY_EXISTS", "already_enrolled"):
        enroll(cluster.auth, f"  {email.upper()} ", proof)
    assert log_in(cluster.auth, email, proof).success, "the refusal used nothing up"


def test_concurrent_enrolments_create_one_account(cluster: LocalCluster, email: str) -> None:
    proofs = [cluster.verify_email(email) for _ in range(4)]
    results = count_outcomes(lambda number: enroll(cluster.auth, email, proofs[number]), 4)
    assert results == {"ok": 1, "already_enrolled": 3}


def test_login_with_unknown_email_is_not_found_and_keeps_token_valid(cluster: LocalCluster, email: str) -> None:
    proof = cluster.verify_email(email)
    with rejected("NOT_FOUND", "account_unknown"):
        log_in(cluster.auth, email, proof)
    assert enroll(cluster.auth, email, proof).success


@pytest.mark.parametrize("full_name", ["", "   ", "a\0b", "a\nb", "a\x1b[31m", "x" * 201])
def test_enroll_rejects_invalid_full_name(cluster: LocalCluster, email: str, full_name: str) -> None:
    proof = cluster.verify_email(email)
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        enroll(cluster.auth, email, proof, full_name)
    assert str(errors[0]).startswith("full_name:")
    assert enroll(cluster.auth, email, proof, "Ngo Bélla 李").success


def test_new_account_has_one_gigabyte_quota(cluster: LocalCluster, email: str) -> None:
    storage = cluster.enroll(email).storage()
    assert (storage.allocated_bytes, storage.used_bytes, storage.available_bytes) == (1 << 30, 0, 1 << 30)


def test_enroll_requires_capacity_and_allocates_last_gigabyte_only_once(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    bare = make_cluster(nodes=0)
    emails = [f"early{number}@example.org" for number in range(4)]
    proofs = {email: bare.verify_email(email) for email in emails}
    with rejected("RESOURCE_EXHAUSTED", "pool_promised") as errors:
        enroll(bare.auth, emails[0], proofs[emails[0]])
    assert "can't allocate another" in str(errors[0])
    assert "storage node" in errors[0].hint
    # With two replicas and an overcommit factor of four, this is enough for exactly one account.
    bare.start_node("node1", capacity_gb=0.5)
    results = count_outcomes(lambda number: enroll(bare.auth, emails[number], proofs[emails[number]]), 4)
    assert results == {"ok": 1, "pool_promised": 3}


# Sessions


def test_session_identifies_user_until_sign_out(cluster: LocalCluster, email: str) -> None:
    first = cluster.enroll(email, "Ada Lovelace")
    second = cluster.login(email)
    for user in (first, second):
        me = who_am_i(cluster, user.token)
        assert (me.user_id, me.email, me.full_name) == (first.user_id, email, "Ada Lovelace")
    assert cluster.auth.Logout(pb.LogoutRequest(session_token=first.token), timeout=CALL_S).success
    with rejected("UNAUTHENTICATED", "session_ended"):
        who_am_i(cluster, first.token)
    assert who_am_i(cluster, second.token).email == email


def test_session_lasts_24_hours_and_survives_restart(cluster: LocalCluster, email: str) -> None:
    user = cluster.enroll(email)
    cluster.stop_gateway()
    cluster.start_gateway()
    assert who_am_i(cluster, user.token).email == email
    day = 24 * 3600 * 1_000_000
    (row,) = cluster.rows(f"SELECT created_at, expires_at FROM session WHERE account_id = '{user.user_id}'")
    assert row[1] - row[0] == day


# Credentials required by each RPC


@pytest.mark.parametrize("name", SERVED_BY_NODE)
def test_gateway_does_not_serve_storage_node_rpcs(cluster: LocalCluster, name: str) -> None:
    with rejected("UNIMPLEMENTED", "not_offered"):
        call(cluster, name, secret=cluster_secret(cluster))


@pytest.mark.parametrize("name", NODE_CALLS)
def test_node_service_rpcs_require_cluster_secret(cluster: LocalCluster, email: str, name: str) -> None:
    secret = cluster_secret(cluster)
    token = cluster.enroll(email).token
    before = cluster.rows("SELECT node_id, capacity_bytes, instance_id FROM node")
    for credential in (None, "", "x", secret[:-1], f"{secret}x", secret.upper(), token):
        with rejected("UNAUTHENTICATED", "cluster_secret_wrong") as errors:
            call(cluster, name, secret=credential)
        assert secret not in str(errors[0])
    assert cluster.rows("SELECT node_id, capacity_bytes, instance_id FROM node") == before
    assert secret not in cluster.gateway.err.read_text()


@pytest.mark.parametrize("name", SERVED_BY_GATEWAY)
def test_empty_node_request_is_rejected_despite_valid_secret(cluster: LocalCluster, name: str) -> None:
    with rejected("NOT_FOUND" if name.endswith("Heartbeat") else "INVALID_ARGUMENT"):
        call(cluster, name, secret=cluster_secret(cluster))


def cluster_secret(cluster: LocalCluster) -> str:
    return (cluster.data / "secrets" / "cluster.key").read_text().strip()


def test_rejected_requests_do_not_leak_memory(cluster: LocalCluster) -> None:
    def memory_mib() -> float:
        return psutil.Process(cluster.gateway.pid).memory_info().rss / 2**20

    large = pb.ListFilesRequest(session_token="x" * (3 << 20))
    wrong = pb.UploadFilesRequest(session_token="none", files=[pb.SmallFile(content=bytes(3 << 20))])
    before = memory_mib()
    for _ in range(100):
        with rejected("INVALID_ARGUMENT"):
            cluster.files.ListFiles(large, timeout=CALL_S)
        with rejected("UNAUTHENTICATED"):
            cluster.files.UploadFiles(wrong, timeout=CALL_S)
    assert memory_mib() - before < 150
