"""Test the default limits with 500 legitimate users and one abuser behind the same IP address."""

from __future__ import annotations

import http.client
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from urllib.parse import urlsplit

import grpc
import msgspec
import pytest
import requests

from accounts.test_accounts import newest_code
from api.test_console_calls import ConsoleClient
from cloudgrpc.config import Limits
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.admin_cli import admin_key
from support.clients.file_transfers import content, new_user
from support.clients.json_client import CALL_S, WebClient
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port
from support.servers.smtp import SelfSignedCertificate, SmtpServer

pytestmark = pytest.mark.slow

USER_COUNT = 500
DEFAULTS = {f"limits_{name}": value for name, value in msgspec.structs.asdict(Limits()).items()}
SEND, VERIFY = "AuthService/SendOTP", "AuthService/VerifyOTP"


@pytest.fixture(scope="module")
def carrier(make_shared_cluster):
    return make_shared_cluster(nodes=2, web_port=free_port(), **IDLE | DEFAULTS)


def open_browser(cluster, kind=WebClient, page="/"):
    client = kind(cluster)
    client.session.headers["Connection"] = "close"
    client.get(page)
    return client


def outcome(client, method, **fields):
    return client.post(method, json=fields).json().get("error", "ok")


def verify(client, email):
    return outcome(client, VERIFY, email=email, otp=newest_code(client.cluster, email))


@pytest.mark.release
def test_everyone_gets_code_while_abuser_on_same_ip_floods_and_guesses(carrier):
    abuser = open_browser(carrier)
    sent = Counter(outcome(abuser, SEND, email=f"victim{n}@example.org") for n in range(80))
    tried = Counter(outcome(abuser, VERIFY, email=f"guessed{n}@example.org", otp="123456") for n in range(80))
    assert 60 <= sent["ok"] < 65 > tried["code_spent"] >= 60
    people = {f"person{n}@example.org": open_browser(carrier) for n in range(USER_COUNT)}
    assert {outcome(person, SEND, email=email) for email, person in people.items()} == {"ok"}
    assert {verify(person, email) for email, person in people.items()} == {"ok"}


def test_flooding_grpc_client_does_not_block_codes_for_other_connections(carrier):
    def codes(name, count):
        options = [("grpc.use_local_subchannel_pool", 1)]
        with grpc.insecure_channel(f"{HOST}:{carrier.port}", options) as channel:
            for number in range(count):
                with suppress(grpc.RpcError):
                    request = pb.SendOTPRequest(email=f"{name}{number}@example.org")
                    yield stubs.AuthServiceStub(channel).SendOTP(request, timeout=CALL_S)

    assert 60 <= len(list(codes("flooded", 80))) < 65
    assert len(list(codes("honest", 3))) == 3


def test_ip_limit_counts_only_failures_and_new_cookies_do_not_reset_it(make_cluster):
    limits = {"limits_peer_codes_per_hour": 3, "limits_peer_tries_per_hour": 3}
    cluster = make_cluster(nodes=0, web_port=free_port(), **IDLE | limits)
    for number in range(5):
        person, email = open_browser(cluster), f"person{number}@example.org"
        assert (outcome(person, SEND, email=email), verify(person, email)) == ("ok", "ok")
    for method, fields, usual in ((SEND, {}, "ok"), (VERIFY, {"otp": "000000"}, "code_spent")):
        results = [outcome(open_browser(cluster), method, email=f"{usual}{n}@example.org", **fields) for n in range(5)]
        assert results.count(usual) == 3
    assert (outcome(person, SEND, email=email), verify(person, email)) == ("ok", "ok")
    assert outcome(person, SEND, email="not.verified.here@example.org") == "too_many_codes"


def test_one_attacker_cannot_lock_out_user_and_many_cannot_block_known_browser(make_cluster):
    cluster = make_cluster(nodes=0, web_port=free_port(), **IDLE | DEFAULTS | {"limits_resend_s": 0.001})
    alice, email = open_browser(cluster), "alice@example.org"

    def attack(stranger):
        for _ in range(6):
            results = [outcome(stranger, SEND, email=email)]
            results += [outcome(stranger, VERIFY, email=email, otp="000000") for _ in range(5)]
        return results[0], results[-1]

    assert attack(open_browser(cluster)) == ("too_many_codes", "too_many_tries")
    assert (outcome(alice, SEND, email=email), verify(alice, email)) == ("ok", "ok")
    assert outcome(alice, SEND, email=email) == "ok"
    code = newest_code(cluster, email)
    for _ in range(2):
        attack(open_browser(cluster))
    assert outcome(open_browser(cluster), SEND, email=email) == "too_many_codes"
    assert outcome(alice, VERIFY, email=email, otp=code) == "ok"


@pytest.fixture
def email_cluster(make_cluster, tmp_path):
    """A cluster with the default limits, and its email server."""
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as server:
        yield make_cluster(nodes=1, web_port=free_port(), **IDLE | DEFAULTS, **server.variables()), server


@pytest.mark.release
def test_abuser_wasting_emails_does_not_lock_out_customers_on_same_ip(email_cluster):
    cluster, server = email_cluster
    email = "alice@example.org"
    cluster.auth.SendOTP(pb.SendOTPRequest(email=email))
    proof = cluster.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, otp=server.mail_to(email).code)).verification_token
    cluster.auth.Enroll(pb.EnrollRequest(email=email, full_name="Alice", verification_token=proof))
    for round_ in range(5):
        abuser = open_browser(cluster)
        assert [outcome(abuser, SEND, email=f"{round_}.{n}@example.org") for n in range(30)].count("ok") == 28
    assert cluster.rows("SELECT count(*) FROM mailed_code") == [(1 + 112,)]
    (warning,) = cluster.rows("SELECT message FROM event WHERE kind = 'mail.limited'")
    assert HOST in warning[0]
    new_phone = open_browser(cluster)
    assert outcome(new_phone, SEND, email=email) == "ok"
    assert outcome(new_phone, VERIFY, email=email, otp=server.mail_to(email, after=1).code) == "ok"


def test_aliases_of_one_mailbox_share_code_limit(email_cluster):
    cluster, _ = email_cluster
    spellings = [f"vic.tim+{number}@gmail.com" for number in range(10)] + ["v.ictim@googlemail.com"]
    assert Counter(outcome(open_browser(cluster), SEND, email=email) for email in spellings) == {
        "ok": 10,
        "too_many_codes": 1,
    }


def test_failed_emails_do_not_count_against_caller(email_cluster):
    cluster, server = email_cluster
    person, server.refused = open_browser(cluster), {f"{number}@example.org" for number in range(30)}
    assert {outcome(person, SEND, email=email) for email in server.refused} == {"mail_failed"}


@pytest.mark.release
def test_everyone_can_open_link_while_abuser_guesses_its_password(carrier):
    owner = new_user(carrier)
    url = owner.link(owner.upload("minutes.txt", b"secret").file_id, password="right").url

    def visitor():
        return open_browser(carrier, page=urlsplit(url).path).session

    abuser = visitor()
    assert visitor().post(url, {"password": "right"}).ok
    assert Counter(abuser.post(url, {"password": "wrong"}).status_code for _ in range(25)) == {403: 20, 429: 5}
    assert abuser.post(url, {"password": "right"}).status_code == 429
    with ThreadPoolExecutor(4) as pool:
        pages = pool.map(lambda _: visitor().post(url, {"password": "right"}).text, range(USER_COUNT - 1))
        assert all("minutes" in page for page in pages)
    assert owner.links()[0].visits == USER_COUNT


def test_admin_can_sign_in_despite_one_guesser_and_stay_in_despite_many(make_cluster):
    cluster = make_cluster(nodes=0, web_port=free_port(), limits_admin_tries_per_hour=1, **IDLE)

    def sign_in(key, client=None):
        return outcome(client or open_browser(cluster, ConsoleClient, "/admin"), "SignIn", adminKey=key)

    abuser, operator = (open_browser(cluster, ConsoleClient, "/admin") for _ in range(2))
    assert [sign_in(key, abuser) for key in ("wrong", admin_key(cluster))] == ["admin_key_wrong", "too_many_tries"]
    assert sign_in(admin_key(cluster), operator) == "ok"
    assert Counter(sign_in("wrong") for _ in range(30)) == {"admin_key_wrong": 24, "too_many_tries": 6}
    assert outcome(operator, "GetSystemStatus") == "ok"
    assert outcome(operator, "SignIn", adminKey="a guess with a session") == "too_many_tries"


@pytest.mark.release
def test_slow_uploads_to_drop_link_complete_while_abuser_opens_too_many(make_cluster):
    senders, data = USER_COUNT, content(50_000)
    # The first senders are idle until the last senders have started, so they mustn't time out.
    cluster = make_cluster(nodes=2, web_port=free_port(), drive_silence_s=600, **IDLE)
    owner = new_user(cluster)
    folder = owner.mkdir("in")
    address = urlsplit(owner.link(folder, access="drop").url)

    def begin(stack, name, cookies):
        connection = stack.enter_context(closing(http.client.HTTPConnection(address.netloc, timeout=CALL_S)))
        headers = {"Content-Length": str(len(data)), "Cookie": cookies}
        connection.request(
            "PUT", f"{address.path}?name={name}&request_id={name if cookies else 1}", data[:40_000], headers
        )
        return connection

    cookies = "; ".join(f"{name}={value}" for name, value in requests.get(address.geturl()).cookies.items())
    with ExitStack() as stack:
        for number in range(20):
            begin(stack, f"abuse{number}", cookies)
        connections, opened = [], "SELECT count(*) FROM upload WHERE state = 'open'"
        while len(connections) < senders:  # in batches, or a slow machine would respond with "overloaded"
            connections.extend([begin(stack, f"file{len(connections) + number}", "") for number in range(50)])
            cluster.wait(lambda: cluster.rows(opened) == [(20 + len(connections),)])
        owner.upload("the owner does not wait", data)
        for connection in connections:
            connection.send(data[40_000:])
        assert [connection.getresponse().status for connection in connections] == [201] * senders
    assert owner.links()[0].uploads == senders
    assert owner.download(owner.ls(folder).files[0].file_id) == data
