"""Test that no RPC reveals or changes anything when it's called without the required credentials.

The requests come from the table in every_rpc.py. A test fails if an RPC is missing from that table.
"""

from __future__ import annotations

import itertools
import secrets
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, User, upload_messages
from support.every_rpc import (
    CONTENT,
    METHODS,
    RPCS,
    UNLIMITED,
    Needs,
    Person,
    admin_key,
    call,
    cluster_secret,
    names,
    settle,
    with_fields,
)
from support.program import PATIENCE_S
from support.snapshots import CODES, Watch, about, check_refused, check_told_nothing, connect, with_id

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    import grpc

    from support.cluster import Cluster

pytestmark = pytest.mark.slow


TIERS = "PaymentService/GetStorageTiers"  # works without a session, but returns more with one
NOBODY = "nobody@example.org"
DAY_US = 24 * 3600 * 1_000_000
WITH_IDS = [
    name for name in names(Needs.SESSION) if RPCS[name].to_others == "NOT_FOUND" and name != "FileService/ResolvePath"
]
# RPCs that destroy something that later requests in the same test need.
SPENDING = [f"AuthService/{name}" for name in ("Logout", "CloseAccount", "ReopenAccount")]
SPENDING += [f"FileService/{name}" for name in ("DeleteFile", "DeleteFolder")]
SPENDING += ["SharingService/DeleteAlbum", "StorageService/TrashDuplicate"]
HALVES = names(Needs.SECRET_OF_GATEWAY, Needs.SECRET_OF_NODE)
FOR_PEOPLE = [name for name in RPCS if name not in HALVES]

_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    """Start a cluster with maintenance effectively off, so that only requests can change its state."""
    still = {
        "upkeep_round_s": 3600,
        "cluster_heartbeat_s": 3600,
        "cluster_offline_after_s": 7200,
        "cluster_node_timeout_s": PATIENCE_S,
        "logging_level": "info",
    }
    return make_shared_cluster(nodes=1, capacity_gb=2000, **still, **UNLIMITED)


@pytest.fixture(scope="module")
def watch(cluster: Cluster) -> Iterator[Watch]:
    with closing(Watch(cluster)) as watch:
        yield watch


@pytest.fixture(scope="module")
def giver(cluster: Cluster) -> User:
    """A user who shares something with each of the other users."""
    return cluster.enroll("giver@example.org")


@pytest.fixture(scope="module")
def alice(cluster: Cluster, giver: User) -> Person:
    """The user whose data the others try to access. No test modifies her data."""
    return settle(cluster, "alice", giver)


@pytest.fixture
def bob(cluster: Cluster) -> Person:
    """A second user, created afresh for each test."""
    number = next(_numbers)
    return Person(cluster.enroll(f"bob{number}@example.org"), f"bob{number}")


@pytest.fixture
def carol(cluster: Cluster, giver: User) -> Person:
    """A user with disposable data, which a test is free to destroy."""
    return settle(cluster, f"carol{next(_numbers)}", giver)


@pytest.fixture(scope="module")
def stranger(cluster: Cluster) -> Iterator[grpc.Channel]:
    """Open a separate connection on which no email address has been verified."""
    with connect(cluster.address) as channel:
        yield channel


@pytest.fixture(scope="module")
def node(cluster: Cluster) -> Iterator[grpc.Channel]:
    with connect(f"127.0.0.1:{cluster.node_port('node1')}") as channel:
        yield channel


def packed(messages: object) -> bytes:
    return b"".join(message.SerializeToString() for message in messages)  # type: ignore[attr-defined]


# The table in every_rpc.py


def test_every_method_of_the_contract_is_in_the_walk() -> None:
    assert RPCS.keys() == METHODS.keys()


def test_the_table_agrees_with_the_contract() -> None:
    """Check that the credentials listed in the table match each request's fields."""
    for name, method in METHODS.items():
        fields = method.input_type.fields_by_name
        inner = [inner for field in fields.values() if field.message_type for inner in field.message_type.fields]
        takes_session = "session_token" in fields or "session_token" in [field.name for field in inner]
        needs = RPCS[name].needs
        assert needs is Needs.SESSION or not takes_session or name == TIERS, name
        assert needs is not Needs.SESSION or takes_session, name
        assert needs is Needs.ADMIN_KEY or "admin_key" not in fields, name
        assert needs is not Needs.ADMIN_KEY or "admin_key" in fields, name
        assert (needs in {Needs.SECRET_OF_GATEWAY, Needs.SECRET_OF_NODE}) == name.startswith("NodeService/"), name
    assert {name.partition("/")[2] for name in names(Needs.NOTHING)} == {
        "SendOTP",
        "VerifyOTP",
        "BeginPasskey",
        "GetTerms",
        "GetStorageTiers",
    }
    assert {name.partition("/")[2] for name in names(Needs.PROOF)} == {"Enroll", "Login"}


@pytest.mark.parametrize("name", SPENDING)
def test_with_their_own_session_everybody_spends_what_they_ask_to(
    cluster: Cluster, stranger: grpc.Channel, carol: Person, name: str
) -> None:
    if name == "AuthService/ReopenAccount":
        assert call(stranger, "AuthService/CloseAccount", RPCS["AuthService/CloseAccount"].ask(carol)).status == "OK"
    outcome = call(stranger, name, RPCS[name].ask(carol))
    assert outcome.status == "OK", outcome


def test_with_their_own_session_everybody_gets_what_they_ask_for(stranger: grpc.Channel, carol: Person) -> None:
    """Prove that the requests are valid, so the rejections in later tests are due to the session alone."""
    # The server doesn't sell storage, and the pending payment is neither a transfer nor a gift.
    works = {"PaymentService/InitiatePayment": "UNAVAILABLE"}
    works |= dict.fromkeys(["PaymentService/ClaimPayment", "PaymentService/IssueGiftVoucher"], "FAILED_PRECONDITION")
    for name in names(Needs.SESSION):
        if name not in SPENDING:
            outcome = call(stranger, name, RPCS[name].ask(carol))
            assert outcome.status == works.get(name, "OK"), f"{name}: {outcome}"


# Invalid sessions


@pytest.fixture(scope="module")
def no_sessions(cluster: Cluster, alice: Person) -> dict[str, str]:
    """Return invalid session tokens, keyed by description.

    Some are former sessions of Alice's, and some are her other secrets.
    """
    expired, ended, replaced = (cluster.login(alice.email).token for _ in range(3))
    newest = f"account_id = '{alice.user.user_id}' ORDER BY created_at DESC, rowid DESC LIMIT 3"
    third, second, first = [row[0] for row in cluster.rows(f"SELECT digest FROM session WHERE {newest}")]
    cluster.change(f"UPDATE session SET expires_at = expires_at - {DAY_US} WHERE digest = '{first}'")
    cluster.auth.Logout(pb.LogoutRequest(session_token=ended), timeout=CALL_S)
    cluster.change(f"DELETE FROM session WHERE digest = '{third}'")
    alice.more_tokens += [expired, ended, replaced]
    return {
        "missing": "",
        "invented": secrets.token_urlsafe(32),
        "expired": expired,
        "signed out": ended,
        "deleted": replaced,
        "cut short": alice.token[:-1],
        "too long": alice.token + "A",
        "with a space": f" {alice.token}",
        "with a line's end": f"{alice.token}\n",
        "ended by NUL": f"{alice.token}\0",
        "in other letters": alice.token.swapcase(),
        "NUL": "\0",
        "10 kB": "A" * 10_000,
        "no ASCII": "пароль-" + "é" * 40,
        "a wildcard": "%",
        "SQL": "' OR '1'='1",
        "its digest": first,
        "another's digest": second,
        "its id": alice.session_id,
        "a proof": alice.proof,
        "the account": alice.user.user_id,
        "the address": alice.email,
        "the cluster's secret": cluster_secret(cluster),
    }


@pytest.mark.parametrize("name", names(Needs.SESSION))
def test_without_a_live_session_nothing_is_told_or_changed(
    watch: Watch, stranger: grpc.Channel, alice: Person, no_sessions: dict[str, str], name: str
) -> None:
    asked = RPCS[name].ask(alice)
    for kind, token in no_sessions.items():
        because = f"{name} with a session that is {kind}"
        with watch.nothing_changes(because):
            outcome = call(stranger, name, with_fields(asked, session_token=token))
        check_refused(outcome, "UNAUTHENTICATED", "session_ended", because)
        check_told_nothing(outcome, alice, because)


@pytest.mark.parametrize("name", names(Needs.SESSION))
def test_a_session_counts_only_where_the_contract_has_it(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, alice: Person, name: str
) -> None:
    """Neither a token in the metadata nor the cluster secret can substitute for the token in the request."""
    asked = with_fields(RPCS[name].ask(alice), session_token="")
    shown = [
        [("authorization", f"Bearer {alice.token}"), ("session_token", alice.token)],
        [(rpc.SECRET_KEY, cluster_secret(cluster))],
    ]
    for metadata in shown:
        with watch.nothing_changes(name):
            outcome = call(stranger, name, asked, metadata)
        check_refused(outcome, "UNAUTHENTICATED", "session_ended", name)
        check_told_nothing(outcome, alice, name)


# Other users' sessions


@pytest.mark.parametrize("name", names(Needs.SESSION))
def test_no_rpc_reveals_or_changes_the_data_of_another_user(
    watch: Watch, stranger: grpc.Channel, alice: Person, bob: Person, name: str
) -> None:
    """Bob sends a request that would succeed for Alice.

    If it refers to her data, it must be rejected. Otherwise it must affect only his own data.
    """
    asked = with_fields(RPCS[name].ask(alice), session_token=bob.token)
    before = watch.look()
    outcome = call(stranger, name, asked)
    after = watch.look()
    if RPCS[name].to_others == "OK":
        assert outcome.status == "OK" or name == "AuthService/ReopenAccount", outcome
        assert about(alice, after) == about(alice, before)
    else:
        assert (outcome.status, outcome.replies) == (RPCS[name].to_others, ()), outcome
        assert after == before
    check_told_nothing(outcome, alice, name, packed(asked))


@pytest.mark.parametrize("name", WITH_IDS)
def test_an_id_of_another_user_is_not_found_in_any_field(
    watch: Watch, stranger: grpc.Channel, alice: Person, bob: Person, name: str
) -> None:
    """Try each of Alice's IDs, including her root folder's and internal objects', in every ID field."""
    asked = with_fields(RPCS[name].ask(alice), session_token=bob.token)
    for kind, entry_id in alice.ids.items():
        because = f"{name} for {kind}"
        with watch.nothing_changes(because):
            outcome = call(stranger, name, with_id(name, asked, entry_id))
        check_refused(outcome, "NOT_FOUND", CODES.get(name, "not_found"), because)
        check_told_nothing(outcome, alice, because, f"{packed(asked)!r}{entry_id}".encode())


def test_what_is_anothers_and_what_is_nobodys_are_answered_alike(
    stranger: grpc.Channel, alice: Person, bob: Person
) -> None:
    for name in WITH_IDS:
        asked = with_fields(RPCS[name].ask(alice), session_token=bob.token)
        for kind, entry_id in alice.ids.items():
            free = secrets.token_hex(len(entry_id) // 2)
            real, none = (call(stranger, name, with_id(name, asked, one)) for one in (entry_id, free))
            assert (real.status, real.code) == (none.status, none.code), f"{name} for {kind}"
            assert real.words.replace(entry_id, "ID") == none.words.replace(free, "ID"), f"{name} for {kind}"


def test_a_path_leads_through_ones_own_folders_only(stranger: grpc.Channel, alice: Person, bob: Person) -> None:
    for path in (
        f"/{alice.name}-file",
        f"/{alice.name}-folder",
        f"/{alice.root_id}",
        f"/{alice.folder_id}/alice-inner",
    ):
        asked = [pb.ResolvePathRequest(session_token=bob.token, path=path)]
        outcome = call(stranger, "FileService/ResolvePath", asked)
        assert (outcome.status, outcome.code) == ("NOT_FOUND", "not_found"), outcome


def test_a_page_token_opens_no_other_list(stranger: grpc.Channel, carol: Person, bob: Person) -> None:
    carol.user.mkdir("second")
    asked = pb.ListFilesRequest(session_token=carol.token, page_size=1)
    first = call(stranger, "FileService/ListFiles", [asked])
    token = pb.ListFilesResponse.FromString(first.replies[0]).next_page_token
    assert token
    theirs = pb.ListFilesRequest(session_token=bob.token, page_size=1, page_token=token)
    outcome = call(stranger, "FileService/ListFiles", [theirs])
    assert pb.ListFilesResponse.FromString(outcome.replies[0]) == pb.ListFilesResponse(success=True)


def test_the_request_id_of_another_user_starts_a_separate_upload(
    stranger: grpc.Channel, alice: Person, bob: Person
) -> None:
    """Bob reuses Alice's `request_id`, name and size. He must get his own upload, not her response."""
    messages = list(upload_messages(bob.token, f"{alice.name}-file", CONTENT, request_id=alice.request_id))
    outcome = call(stranger, "FileService/UploadFile", messages)
    answer = pb.UploadFileResponse.FromString(outcome.replies[0])
    assert answer.file_id != alice.file_id
    assert bob.user.download(answer.file_id) == CONTENT


def test_ending_ones_other_sessions_ends_nobody_elses(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, alice: Person, bob: Person
) -> None:
    other = cluster.login(bob.email)
    before = about(alice, watch.look())
    asked = pb.EndSessionRequest(session_token=bob.token, others=True)
    assert call(stranger, "AuthService/EndSession", [asked]).status == "OK"
    assert about(alice, watch.look()) == before
    for token, status in {bob.token: "OK", other.token: "UNAUTHENTICATED"}.items():
        assert call(stranger, "AuthService/WhoAmI", [pb.WhoAmIRequest(session_token=token)]).status == status


# Email verification tokens


NOT_PROOFS: dict[str, Callable[[Cluster, Person, Person], str]] = {
    "missing": lambda cluster, alice, bob: "",
    "invented": lambda cluster, alice, bob: secrets.token_urlsafe(32),
    "another's": lambda cluster, alice, bob: cluster.prove(bob.email),
    "used": lambda cluster, alice, bob: _used_proof(cluster, alice),
    "expired": lambda cluster, alice, bob: _expired_proof(cluster, alice),
    "cut short": lambda cluster, alice, bob: alice.proof[:-1],
    "ended by NUL": lambda cluster, alice, bob: alice.proof + "\0",
    "in other letters": lambda cluster, alice, bob: alice.proof.swapcase(),
    "NUL": lambda cluster, alice, bob: "\0",
    "10 kB": lambda cluster, alice, bob: "A" * 10_000,
    "no ASCII": lambda cluster, alice, bob: "é" * 43,
    "a session": lambda cluster, alice, bob: alice.token,
    "its digest": lambda cluster, alice, bob: _digest_of_proof(cluster, alice),
    "the code": lambda cluster, alice, bob: cluster.send_code(alice.email),
    "the cluster's secret": lambda cluster, alice, bob: cluster_secret(cluster),
}


def _used_proof(cluster: Cluster, person: Person) -> str:
    proof = cluster.prove(person.email)
    cluster.auth.Login(pb.LoginRequest(email=person.email, verification_token=proof), timeout=CALL_S)
    return proof


def _expired_proof(cluster: Cluster, person: Person) -> str:
    earlier = {row[0] for row in cluster.rows("SELECT digest FROM proof")}
    proof = cluster.prove(person.email)
    (digest,) = {row[0] for row in cluster.rows("SELECT digest FROM proof")} - earlier
    cluster.change(f"UPDATE proof SET expires_at = expires_at - {DAY_US} WHERE digest = '{digest}'")
    return proof


def _digest_of_proof(cluster: Cluster, person: Person) -> str:
    cluster.prove(person.email)  # the earlier verification token may have expired
    return str(cluster.rows(f"SELECT digest FROM proof WHERE email = '{person.email}'")[0][0])


@pytest.mark.parametrize("kind", NOT_PROOFS)
@pytest.mark.parametrize("name", [*names(Needs.PROOF), "AuthService/CloseAccount"])
def test_without_a_proof_of_the_address_nothing_is_told_or_changed(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, alice: Person, bob: Person, name: str, kind: str
) -> None:
    """A session alone isn't enough, so a stolen session can't be used to close an account."""
    token = NOT_PROOFS[kind](cluster, alice, bob)
    asked = with_fields(RPCS[name].ask(alice), verification_token=token)
    with watch.nothing_changes(f"{name}, {kind}"):
        outcome = call(stranger, name, asked)
    check_refused(outcome, "UNAUTHENTICATED", "proof_missing", f"{name}, {kind}")
    check_told_nothing(outcome, alice, f"{name}, {kind}", packed(asked) + alice.email.encode())


def test_a_proof_is_of_its_own_address_only(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, alice: Person, bob: Person
) -> None:
    bobs = cluster.prove(bob.email)
    for name in names(Needs.PROOF):
        for email in (alice.email, NOBODY, alice.email.upper(), f"{bob.email},{alice.email}", f"{bob.email}\0"):
            asked = with_fields(RPCS[name].ask(alice), email=email, verification_token=bobs)
            with watch.nothing_changes(f"{name} as {email}"):
                outcome = call(stranger, name, asked)
            assert outcome.status in {"UNAUTHENTICATED", "INVALID_ARGUMENT"}, outcome
    good = pb.LoginRequest(email=bob.email, verification_token=bobs)
    assert call(stranger, "AuthService/Login", [good]).status == "OK"


def test_the_connection_that_verified_proves_that_address_once_and_to_nobody_else(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, alice: Person, bob: Person
) -> None:
    """Older clients don't send a verification token.

    For them, the gateway trusts the connection on which the code was verified.
    """
    bobs, alices = pb.LoginRequest(email=bob.email), pb.LoginRequest(email=alice.email)
    closing_bob = pb.CloseAccountRequest(session_token=bob.token)
    with connect(cluster.address) as verified:
        code = pb.VerifyOTPRequest(email=bob.email, otp=cluster.send_code(bob.email))
        assert call(verified, "AuthService/VerifyOTP", [code]).status == "OK"
        with watch.nothing_changes("the proof of a connection"):
            assert call(stranger, "AuthService/Login", [bobs]).code == "proof_missing"
            assert call(verified, "AuthService/Login", [alices]).code == "proof_missing"
            assert call(verified, "AuthService/CloseAccount", [closing_bob]).code == "proof_missing"
        assert call(verified, "AuthService/Login", [bobs]).status == "OK"
        assert call(verified, "AuthService/Login", [bobs]).code == "proof_missing"


def test_nobody_learns_whether_an_address_is_enrolled(cluster: Cluster, stranger: grpc.Channel, alice: Person) -> None:
    requests = {
        "AuthService/SendOTP": lambda email: pb.SendOTPRequest(email=email),
        "AuthService/VerifyOTP": lambda email: pb.VerifyOTPRequest(email=email, otp="000000"),
        "AuthService/Enroll": lambda email: pb.EnrollRequest(email=email, full_name="X"),
        "AuthService/Login": lambda email: pb.LoginRequest(email=email),
    }
    without_address = {TIERS, "AuthService/BeginPasskey", "AuthService/GetTerms"}
    assert set(requests) == {*names(Needs.NOTHING, Needs.PROOF)} - without_address
    for name, make in requests.items():
        known, unknown = (call(stranger, name, [make(email)]) for email in (alice.email, NOBODY))
        assert (known.status, known.code) == (unknown.status, unknown.code), name
        words = [
            (pb.SendOTPResponse.FromString(outcome.replies[0]).message if outcome.replies else outcome.words)
            for outcome in (known, unknown)
        ]
        assert words[0].replace(alice.email, "") == words[1].replace(NOBODY, ""), name


# Gateway and nodes


@pytest.mark.parametrize("name", HALVES)
@pytest.mark.parametrize("where", ["gateway", "node"])
def test_calls_of_machines_need_the_clusters_secret(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, node: grpc.Channel, alice: Person, name: str, where: str
) -> None:
    secret, asked = cluster_secret(cluster), RPCS[name].ask(alice)
    channel = node if where == "node" else stranger
    shown: dict[str, list[tuple[str, str]]] = {
        "nothing": [],
        "an empty secret": [(rpc.SECRET_KEY, "")],
        "a wrong secret": [(rpc.SECRET_KEY, secrets.token_urlsafe(32))],
        "half a secret": [(rpc.SECRET_KEY, secret[:-1])],
        "more than the secret": [(rpc.SECRET_KEY, f"{secret}A")],
        "the secret in other letters": [(rpc.SECRET_KEY, secret.swapcase())],
        "a session": [(rpc.SECRET_KEY, alice.token)],
        "a session elsewhere": [("session_token", alice.token), ("authorization", f"Bearer {alice.token}")],
        "the secret elsewhere": [("authorization", secret), ("cloudgrpc-node", "node1")],
    }
    for kind, metadata in shown.items():
        with watch.nothing_changes(f"{name} with {kind}"):
            outcome = call(channel, name, asked, metadata)
        check_refused(outcome, "UNAUTHENTICATED", "cluster_secret_wrong", f"{name} with {kind}")
        assert secret not in outcome.words
        check_told_nothing(outcome, alice, f"{name} with {kind}")


@pytest.mark.parametrize("name", HALVES)
def test_a_machine_offers_its_own_half_only(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, node: grpc.Channel, alice: Person, name: str
) -> None:
    other = node if RPCS[name].needs is Needs.SECRET_OF_GATEWAY else stranger
    with watch.nothing_changes(name):
        outcome = call(other, name, RPCS[name].ask(alice), [(rpc.SECRET_KEY, cluster_secret(cluster))])
    check_refused(outcome, "UNIMPLEMENTED", "not_offered", name)


def test_with_the_secret_a_machine_gets_what_it_asks_for(
    cluster: Cluster, stranger: grpc.Channel, node: grpc.Channel, carol: Person
) -> None:
    """Prove that the requests are valid, so the rejections above are due to the secret alone.

    The delete RPCs run last.
    """
    shown = [(rpc.SECRET_KEY, cluster_secret(cluster))]
    # RenewCertificate needs a certificate, and is covered by test_joining.py. Tunnel blocks until the tunnel is used,
    # and is covered by test_tunnels.py.
    others = {"NodeService/RegisterNode", "NodeService/RenewCertificate", "NodeService/Tunnel"}
    working = sorted(set(HALVES) - others, key=lambda name: "Delete" in name)
    for name in working:
        channel = stranger if RPCS[name].needs is Needs.SECRET_OF_GATEWAY else node
        outcome = call(channel, name, RPCS[name].ask(carol), shown)
        assert outcome.status == "OK", f"{name}: {outcome}"


@pytest.mark.parametrize("name", FOR_PEOPLE)
def test_a_node_serves_no_people(cluster: Cluster, watch: Watch, node: grpc.Channel, alice: Person, name: str) -> None:
    for metadata in ([], [(rpc.SECRET_KEY, cluster_secret(cluster))]):
        with watch.nothing_changes(name):
            outcome = call(node, name, RPCS[name].ask(alice), metadata)
        assert (outcome.status, outcome.replies) == ("UNIMPLEMENTED", ()), outcome
        check_told_nothing(outcome, alice, name)


# Admins


@pytest.mark.parametrize("name", names(Needs.ADMIN_KEY))
def test_without_the_admin_key_nothing_is_told_or_changed(
    cluster: Cluster, watch: Watch, stranger: grpc.Channel, alice: Person, name: str
) -> None:
    key = admin_key(cluster)
    asked = RPCS[name].ask(alice)
    for shown in ("", "x", key[:-1], f"{key}x", key.swapcase(), f" {key}", alice.token, cluster_secret(cluster), "\0"):
        with watch.nothing_changes(name):
            outcome = call(stranger, name, with_fields(asked, admin_key=shown))
        check_refused(outcome, "UNAUTHENTICATED", "admin_key_wrong", name)
        check_told_nothing(outcome, alice, name)


def test_with_the_admin_key_operators_get_what_they_ask_for(stranger: grpc.Channel, carol: Person) -> None:
    """Prove that the requests are valid, so the rejections above are due to the key alone."""
    works = {"ReconcilePayment": "UNAVAILABLE"}
    works |= dict.fromkeys(["SetPaymentReference", "RefundPayment"], "FAILED_PRECONDITION")
    # The pending payment isn't a transfer.
    works |= dict.fromkeys(["ConfirmPayment", "RefusePayment"], "FAILED_PRECONDITION")
    # This cluster has no certificate authority. test_joining.py tests these RPCs with a CA.
    works |= {"InviteNode": "FAILED_PRECONDITION", "RevokeNode": "NOT_FOUND"}
    # The database is neither empty nor restored.
    works |= dict.fromkeys(
        ["RestoreMetadata", "RestoreNewerState", "ReconcileCluster", "ReviewRestoredAccess"], "FAILED_PRECONDITION"
    )
    works["RemoveUser"] = "INVALID_ARGUMENT"  # unconfirmed, because the other requests need the account
    works["BeginImport"] = "PERMISSION_DENIED"  # requires the server's secrets
    works["AddUserKey"] = "PERMISSION_DENIED"  # only for service accounts
    for name in names(Needs.ADMIN_KEY):
        outcome = call(stranger, name, RPCS[name].ask(carol))
        assert outcome.status == works.get(name.partition("/")[2], "OK"), f"{name}: {outcome}"
