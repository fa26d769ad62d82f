"""Test browser sessions: the cookie, its lifetime, and that scripts never see the session token."""

from __future__ import annotations

import re
from http.cookies import SimpleCookie
from typing import TYPE_CHECKING

import pytest

from support.clients.json_client import WebClient
from support.program import free_port
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

DAY_US = 86_400 * 1_000_000
PHONE = (
    "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/143.0.0.0 Mobile Safari/537.36"
)


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    return make_shared_cluster(nodes=1, capacity_gb=100, **{**CALM, "web_port": free_port()})


@pytest.fixture
def browser(cluster: Cluster) -> WebClient:
    return WebClient(cluster)


def is_signed_in(browser: WebClient) -> bool:
    """Return whether the web app's initial HTML says that the user is signed in."""
    return "&quot;isSignedIn&quot;: true" in browser.get("/").text


def test_a_new_person_enrols_and_is_signed_in_without_a_token_in_the_answer(browser: WebClient) -> None:
    assert not is_signed_in(browser)
    answer = browser.sign_in("new@example.org")
    assert answer["userId"]
    assert "sessionToken" not in answer
    assert browser.call("AuthService/WhoAmI")["email"] == "new@example.org"
    assert is_signed_in(browser)


def test_scripts_and_other_sites_do_not_get_the_cookie(cluster: Cluster, browser: WebClient) -> None:
    cluster.enroll("careful@example.org")
    request = {"email": "careful@example.org", "verificationToken": cluster.prove("careful@example.org")}
    response = browser.post("AuthService/Login", json=request)
    (cookie,) = SimpleCookie(response.headers["Set-Cookie"]).values()
    assert (cookie["httponly"], cookie["samesite"], cookie["path"]) == (True, "lax", "/")
    assert (cookie["max-age"], cookie["domain"], cookie["secure"]) == ("", "", "")


def test_a_session_ends_a_day_after_its_start_unless_it_stays(cluster: Cluster, browser: WebClient) -> None:
    staying = WebClient(cluster)
    browser.sign_in("days@example.org")
    staying.sign_in("days@example.org", staySignedIn=True)
    assert lifetimes(cluster) == [1, 30]
    age_sessions(cluster, 0.9)
    assert browser.call("AuthService/WhoAmI")
    assert staying.call("AuthService/WhoAmI")
    cluster.wait(lambda: lifetimes(cluster) == [0, 30], what="the renewal of the second session")
    age_sessions(cluster, 0.2)
    assert browser.error("AuthService/WhoAmI")[1]["error"] == "session_ended"
    assert staying.call("AuthService/WhoAmI")


def lifetimes(cluster: Cluster) -> list[int]:
    """Return the remaining lifetime of each session of days@example.org, rounded to days."""
    ends = cluster.rows(
        "SELECT expires_at - last_used_at FROM session JOIN account USING (account_id)"
        " WHERE email = 'days@example.org' ORDER BY renewal_us"
    )
    return [round(end / DAY_US) for (end,) in ends]


def age_sessions(cluster: Cluster, days: float) -> None:
    """Backdate all sessions as if `days` days had passed."""
    for (digest,) in cluster.rows("SELECT digest FROM session"):
        past = f"expires_at = expires_at - {int(days * DAY_US)}"
        cluster.change(f"UPDATE session SET {past} WHERE digest = '{digest}'")


def test_only_a_cookie_that_stays_outlives_the_browser_and_each_visit_renews_it(cluster: Cluster) -> None:
    usual, staying = WebClient(cluster), WebClient(cluster)
    usual.sign_in("cookies@example.org")
    staying.sign_in("cookies@example.org", staySignedIn=True)
    assert [cookie.expires for cookie in usual.session.cookies] == [None]
    (cookie,) = staying.session.cookies
    assert cookie.expires
    assert "Max-Age" in staying.get("/").headers["Set-Cookie"]
    usual.get("/")  # receives the device cookie
    assert "Set-Cookie" not in usual.get("/").headers


def test_signing_out_ends_the_session_and_removes_the_cookie(browser: WebClient) -> None:
    browser.sign_in("out@example.org")
    (cookie,) = browser.session.cookies
    browser.call("AuthService/Logout")
    assert not list(browser.session.cookies)
    browser.session.cookies.set_cookie(cookie)
    assert browser.error("AuthService/WhoAmI")[0] == 401
    browser.call("AuthService/Logout")  # removes the cookie even if the session has ended
    assert not is_signed_in(browser)


def test_the_list_of_sessions_names_browsers_and_the_shell_alike(cluster: Cluster, browser: WebClient) -> None:
    browser.session.headers["User-Agent"] = PHONE
    browser.sign_in("devices@example.org", staySignedIn=True)
    cluster.login("devices@example.org")
    here, shell = sorted(browser.call("AuthService/ListSessions")["sessions"], key=lambda one: "isCurrent" not in one)
    assert here["client"] == re.sub(r"AppleWebKit.*Gecko\) ", "", PHONE)
    assert here["peer"] == shell["peer"] == "127.0.0.1"
    assert here["expiresAt"] > shell["expiresAt"]
    browser.call("AuthService/EndSession", others=True)
    assert len(browser.call("AuthService/ListSessions")["sessions"]) == 1


def test_a_connection_proves_no_address(cluster: Cluster, browser: WebClient) -> None:
    cluster.enroll("proxied@example.org")
    browser.call("AuthService/VerifyOTP", email="proxied@example.org", otp=cluster.send_code("proxied@example.org"))
    # Over gRPC this would succeed. Over HTTP it mustn't, because a proxy sends many users' requests over one
    # connection.
    assert browser.error("AuthService/Login", email="proxied@example.org")[1]["error"] == "proof_missing"
