"""Test browser sessions: the cookie, its lifetime, and that scripts never see the session token."""

from __future__ import annotations

import re
from http.cookies import SimpleCookie
from typing import TYPE_CHECKING

import pytest

from support.clients.json_client import WebClient
from support.clusters.settings import IDLE
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

DAY_US = 86_400 * 1_000_000
PHONE_USER_AGENT = (
    "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/143.0.0.0 Mobile Safari/537.36"
)


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=1, capacity_gb=100, **{**IDLE, "web_port": free_port()})


@pytest.fixture
def browser(cluster: LocalCluster) -> WebClient:
    return WebClient(cluster)


def is_signed_in(browser: WebClient) -> bool:
    """Return whether the web app's initial HTML says that the user is signed in."""
    return "&quot;isSignedIn&quot;: true" in browser.get("/").text


def test_enrolment_signs_user_in_without_token_in_response(browser: WebClient) -> None:
    assert not is_signed_in(browser)
    response = browser.sign_in("new@example.org")
    assert response["userId"]
    assert "sessionToken" not in response
    assert browser.call("AuthService/WhoAmI")["email"] == "new@example.org"
    assert is_signed_in(browser)


def test_session_cookie_is_http_only_and_same_site(cluster: LocalCluster, browser: WebClient) -> None:
    cluster.enroll("careful@example.org")
    request = {"email": "careful@example.org", "verificationToken": cluster.verify_email("careful@example.org")}
    response = browser.post("AuthService/Login", json=request)
    (cookie,) = SimpleCookie(response.headers["Set-Cookie"]).values()
    assert (cookie["httponly"], cookie["samesite"], cookie["path"]) == (True, "lax", "/")
    assert (cookie["max-age"], cookie["domain"], cookie["secure"]) == ("", "", "")


def test_session_expires_after_one_day_unless_stay_signed_in_is_set(cluster: LocalCluster, browser: WebClient) -> None:
    persistent = WebClient(cluster)
    browser.sign_in("days@example.org")
    persistent.sign_in("days@example.org", staySignedIn=True)
    assert session_lifetimes(cluster) == [1, 30]
    age_sessions(cluster, 0.9)
    assert browser.call("AuthService/WhoAmI")
    assert persistent.call("AuthService/WhoAmI")
    cluster.wait(lambda: session_lifetimes(cluster) == [0, 30], what="the renewal of the second session")
    age_sessions(cluster, 0.2)
    assert browser.error("AuthService/WhoAmI")[1]["error"] == "session_ended"
    assert persistent.call("AuthService/WhoAmI")


def session_lifetimes(cluster: LocalCluster) -> list[int]:
    """Return the remaining lifetime of each session of days@example.org, rounded to days."""
    rows = cluster.rows(
        "SELECT expires_at - last_used_at FROM session JOIN account USING (account_id)"
        " WHERE email = 'days@example.org' ORDER BY renewal_us"
    )
    return [round(lifetime_us / DAY_US) for (lifetime_us,) in rows]


def age_sessions(cluster: LocalCluster, days: float) -> None:
    """Backdate all sessions as if `days` days had passed."""
    for (digest,) in cluster.rows("SELECT digest FROM session"):
        past = f"expires_at = expires_at - {int(days * DAY_US)}"
        cluster.change(f"UPDATE session SET {past} WHERE digest = '{digest}'")


def test_only_stay_signed_in_cookie_is_persistent_and_renewed_on_each_visit(cluster: LocalCluster) -> None:
    regular, persistent = WebClient(cluster), WebClient(cluster)
    regular.sign_in("cookies@example.org")
    persistent.sign_in("cookies@example.org", staySignedIn=True)
    assert [cookie.expires for cookie in regular.session.cookies] == [None]
    (cookie,) = persistent.session.cookies
    assert cookie.expires
    assert "Max-Age" in persistent.get("/").headers["Set-Cookie"]
    regular.get("/")  # receives the device cookie
    assert "Set-Cookie" not in regular.get("/").headers


def test_signing_out_ends_the_session_and_removes_the_cookie(browser: WebClient) -> None:
    browser.sign_in("out@example.org")
    (cookie,) = browser.session.cookies
    browser.call("AuthService/Logout")
    assert not list(browser.session.cookies)
    browser.session.cookies.set_cookie(cookie)
    assert browser.error("AuthService/WhoAmI")[0] == 401
    browser.call("AuthService/Logout")  # removes the cookie even if the session has ended
    assert not is_signed_in(browser)


def test_session_list_includes_browser_and_shell_sessions(cluster: LocalCluster, browser: WebClient) -> None:
    browser.session.headers["User-Agent"] = PHONE_USER_AGENT
    browser.sign_in("devices@example.org", staySignedIn=True)
    cluster.login("devices@example.org")
    current, shell = sorted(
        browser.call("AuthService/ListSessions")["sessions"], key=lambda row: "isCurrent" not in row
    )
    assert current["client"] == re.sub(r"AppleWebKit.*Gecko\) ", "", PHONE_USER_AGENT)
    assert current["peer"] == shell["peer"] == "127.0.0.1"
    assert current["expiresAt"] > shell["expiresAt"]
    browser.call("AuthService/EndSession", others=True)
    assert len(browser.call("AuthService/ListSessions")["sessions"]) == 1


def test_login_over_http_requires_verification_token(cluster: LocalCluster, browser: WebClient) -> None:
    cluster.enroll("proxied@example.org")
    browser.call("AuthService/VerifyOTP", email="proxied@example.org", otp=cluster.send_code("proxied@example.org"))
    # Over gRPC, this sign-in without a verification token would succeed, because the gateway trusts the connection that
    # verified the code. Over HTTP it mustn't, because a proxy sends many users' requests over one connection.
    assert browser.error("AuthService/Login", email="proxied@example.org")[1]["error"] == "proof_missing"
