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
from api.test_console_calls import Console
from cloudgrpc.config import Limits
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.admin_cli import admin_key
from support.clients.file_transfers import content, someone
from support.clients.json_client import CALL_S, WebClient
from support.program import HOST, free_port
from support.servers.smtp import Certificate, MailServer
from support.settings import CALM

pytestmark = pytest.mark.slow

PEOPLE = 500
DEFAULTS = {f"limits_{name}": value for name, value in msgspec.structs.asdict(Limits()).items()}
SEND, VERIFY = "AuthService/SendOTP", "AuthService/VerifyOTP"


@pytest.fixture(scope="module")
def carrier(make_shared_cluster):
    return make_shared_cluster(nodes=2, web_port=free_port(), **CALM | DEFAULTS)


def browser(cluster, kind=WebClient, page="/"):
    client = kind(cluster)
    client.session.headers["Connection"] = "close"
    client.get(page)
    return client


def outcome(client, method, **fields):
    return client.post(method, json=fields).json().get("error", "ok")


def verify(client, email):
    return outcome(client, VERIFY, email=email, otp=newest_code(client.cluster, email))


def test_everybody_gets_a_code_beside_somebody_who_floods_and_guesses(carrier):
    abuser = browser(carrier)
    sent = Counter(outcome(abuser, SEND, email=f"victim{n}@example.org") for n in range(80))
    tried = Counter(outcome(abuser, VERIFY, email=f"guessed{n}@example.org", otp="123456") for n in range(80))
    assert 60 <= sent["ok"] < 65 > tried["code_spent"] >= 60
    people = {f"person{n}@example.org": browser(carrier) for n in range(PEOPLE)}
    assert {outcome(person, SEND, email=email) for email, person in people.items()} == {"ok"}
    assert {verify(person, email) for email, person in people.items()} == {"ok"}


def test_a_program_that_floods_leaves_codes_to_other_connections(carrier):
    def codes(name, count):
        options = [("grpc.use_local_subchannel_pool", 1)]
        with grpc.insecure_channel(f"{HOST}:{carrier.port}", options) as channel:
            for number in range(count):
                with suppress(grpc.RpcError):
                    request = pb.SendOTPRequest(email=f"{name}{number}@example.org")
                    yield stubs.AuthServiceStub(channel).SendOTP(request, timeout=CALL_S)

    assert 60 <= len(list(codes("flooded", 80))) < 65
    assert len(list(codes("honest", 3))) == 3


def test_only_failures_count_and_new_cookies_do_not_escape_the_limit_of_the_address(make_cluster):
    limits = {"limits_peer_codes_per_hour": 3, "limits_peer_tries_per_hour": 3}
    cluster = make_cluster(nodes=0, web_port=free_port(), **CALM | limits)
    for number in range(5):
        person, email = browser(cluster), f"person{number}@example.org"
        assert (outcome(person, SEND, email=email), verify(person, email)) == ("ok", "ok")
    for method, fields, usual in ((SEND, {}, "ok"), (VERIFY, {"otp": "000000"}, "code_spent")):
        answers = [outcome(browser(cluster), method, email=f"{usual}{n}@example.org", **fields) for n in range(5)]
        assert answers.count(usual) == 3
    assert (outcome(person, SEND, email=email), verify(person, email)) == ("ok", "ok")
    assert outcome(person, SEND, email="not.verified.here@example.org") == "too_many_codes"


def test_one_stranger_cannot_lock_a_customer_out_and_many_cannot_lock_out_her_own_browser(make_cluster):
    cluster = make_cluster(nodes=0, web_port=free_port(), **CALM | DEFAULTS | {"limits_resend_s": 0.001})
    alice, email = browser(cluster), "alice@example.org"

    def attack(stranger):
        for _ in range(6):
            answers = [outcome(stranger, SEND, email=email)]
            answers += [outcome(stranger, VERIFY, email=email, otp="000000") for _ in range(5)]
        return answers[0], answers[-1]

    assert attack(browser(cluster)) == ("too_many_codes", "too_many_tries")
    assert (outcome(alice, SEND, email=email), verify(alice, email)) == ("ok", "ok")
    assert outcome(alice, SEND, email=email) == "ok"
    code = newest_code(cluster, email)
    for _ in range(2):
        attack(browser(cluster))
    assert outcome(browser(cluster), SEND, email=email) == "too_many_codes"
    assert outcome(alice, VERIFY, email=email, otp=code) == "ok"


@pytest.fixture
def mailing(make_cluster, tmp_path):
    """A cluster with the default limits, and its email server."""
    with MailServer(Certificate.make(tmp_path)) as server:
        yield make_cluster(nodes=1, web_port=free_port(), **CALM | DEFAULTS, **server.variables()), server


def test_somebody_who_wastes_the_mails_of_an_address_does_not_lock_its_customers_out(mailing):
    cluster, server = mailing
    email = "alice@example.org"
    cluster.auth.SendOTP(pb.SendOTPRequest(email=email))
    proof = cluster.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, otp=server.mail_to(email).code)).verification_token
    cluster.auth.Enroll(pb.EnrollRequest(email=email, full_name="Alice", verification_token=proof))
    for round_ in range(5):
        abuser = browser(cluster)
        assert [outcome(abuser, SEND, email=f"{round_}.{n}@example.org") for n in range(30)].count("ok") == 28
    assert cluster.rows("SELECT count(*) FROM mailed_code") == [(1 + 112,)]
    (warning,) = cluster.rows("SELECT message FROM event WHERE kind = 'mail.limited'")
    assert HOST in warning[0]
    new_phone = browser(cluster)
    assert outcome(new_phone, SEND, email=email) == "ok"
    assert outcome(new_phone, VERIFY, email=email, otp=server.mail_to(email, after=1).code) == "ok"


def test_other_spellings_of_an_address_bring_no_more_mails_to_its_mailbox(mailing):
    cluster, _ = mailing
    spellings = [f"vic.tim+{number}@gmail.com" for number in range(10)] + ["v.ictim@googlemail.com"]
    assert Counter(outcome(browser(cluster), SEND, email=one) for one in spellings) == {"ok": 10, "too_many_codes": 1}


def test_mails_that_failed_are_not_held_against_their_caller(mailing):
    cluster, server = mailing
    person, server.refused = browser(cluster), {f"{number}@example.org" for number in range(30)}
    assert {outcome(person, SEND, email=email) for email in server.refused} == {"mail_failed"}


def test_everybody_opens_a_link_beside_somebody_who_guesses_its_password(carrier):
    owner = someone(carrier)
    url = owner.link(owner.upload("minutes.txt", b"secret").file_id, password="right").url

    def visitor():
        return browser(carrier, page=urlsplit(url).path).session

    abuser = visitor()
    assert visitor().post(url, {"password": "right"}).ok
    assert Counter(abuser.post(url, {"password": "wrong"}).status_code for _ in range(25)) == {403: 20, 429: 5}
    assert abuser.post(url, {"password": "right"}).status_code == 429
    with ThreadPoolExecutor(4) as pool:
        pages = pool.map(lambda _: visitor().post(url, {"password": "right"}).text, range(PEOPLE - 1))
        assert all("minutes" in page for page in pages)
    assert owner.links()[0].visits == PEOPLE


def test_operators_get_in_beside_somebody_who_guesses_and_stay_in_beside_many(make_cluster):
    cluster = make_cluster(nodes=0, web_port=free_port(), limits_admin_tries_per_hour=1, **CALM)

    def sign_in(key, client=None):
        return outcome(client or browser(cluster, Console, "/admin"), "SignIn", adminKey=key)

    abuser, operator = (browser(cluster, Console, "/admin") for _ in range(2))
    assert [sign_in(key, abuser) for key in ("wrong", admin_key(cluster))] == ["admin_key_wrong", "too_many_tries"]
    assert sign_in(admin_key(cluster), operator) == "ok"
    assert Counter(sign_in("wrong") for _ in range(30)) == {"admin_key_wrong": 24, "too_many_tries": 6}
    assert outcome(operator, "GetSystemStatus") == "ok"
    assert outcome(operator, "SignIn", adminKey="a guess with a session") == "too_many_tries"


def test_slow_senders_to_one_drop_link_all_arrive_beside_one_who_sends_too_many(make_cluster):
    senders, data = PEOPLE, content(50_000)
    # The first senders are idle until the last senders have started, so they mustn't time out.
    cluster = make_cluster(nodes=2, web_port=free_port(), drive_silence_s=600, **CALM)
    owner = someone(cluster)
    folder = owner.mkdir("in")
    address = urlsplit(owner.link(folder, access="drop").url)

    def begin(stack, name, cookies):
        line = stack.enter_context(closing(http.client.HTTPConnection(address.netloc, timeout=CALL_S)))
        headers = {"Content-Length": str(len(data)), "Cookie": cookies}
        line.request("PUT", f"{address.path}?name={name}&request_id={name if cookies else 1}", data[:40_000], headers)
        return line

    cookies = "; ".join(f"{name}={value}" for name, value in requests.get(address.geturl()).cookies.items())
    with ExitStack() as stack:
        for number in range(20):
            begin(stack, f"abuse{number}", cookies)
        lines, opened = [], "SELECT count(*) FROM upload WHERE state = 'open'"
        while len(lines) < senders:  # in batches, or a slow machine would respond with "overloaded"
            lines.extend([begin(stack, f"file{len(lines) + number}", "") for number in range(50)])
            cluster.wait(lambda: cluster.rows(opened) == [(20 + len(lines),)])
        owner.upload("the owner does not wait", data)
        for line in lines:
            line.send(data[40_000:])
        assert [line.getresponse().status for line in lines] == [201] * senders
    assert owner.links()[0].uploads == senders
    assert owner.download(owner.ls(folder).files[0].file_id) == data
