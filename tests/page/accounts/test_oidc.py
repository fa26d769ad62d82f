"""Test signing in through a certified OpenID Connect provider in a real browser."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S, GrpcUser, rejected
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port
from support.servers.oidc_providers import NAME, CertifiedProvider, FakeProvider
from support.servers.reverse_proxies import MINIMAL_SITES, proxy_settings, run_proxy

pytestmark = [pytest.mark.slow, pytest.mark.release]

SIGN_IN = "Sign in with {provider}"
WILL_OPEN = "The {provider} account {identity} will be able to open your files. Only continue if it's yours."
LINKED = "You can now sign in with {provider}."


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with CertifiedProvider(f"http://{HOST}:{free_port()}", tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture(scope="module")
def site(make_shared_cluster, provider):
    port = int(provider.public_url.rpartition(":")[2])
    return make_shared_cluster(nodes=2, capacity_gb=500, movable=True, web_port=port, **IDLE, **provider.settings())


def answer_provider(tab, subject, button="Allow"):
    tab.page.get_by_label("Username").fill(subject)
    tab.page.get_by_role("button", name=button).click()


def sign_in(tab, subject):
    tab.press(SIGN_IN, provider=NAME)
    answer_provider(tab, subject)


def sign_in_and_confirm(tab, subject, email=""):
    """Sign in with an identity that isn't linked yet, and enter the code."""

    def authenticate():
        # This provider only says when the user authenticated if it's asked to, so it's visited twice.
        with tab.page.expect_request(lambda request: "prompt=login" in request.url):
            sign_in(tab, subject)
        expect(tab.page.get_by_label("Username")).to_be_empty()
        answer_provider(tab, subject)

    tab.enter_code(email or f"{subject}@example.org", authenticate)


def sign_out(tab):
    tab.press("Account", "link")
    tab.page.get_by_role("button", name="Sign out").first.click()
    tab.sees("Send me a code")


def expire_session(tab):
    tab.page.wait_for_function("() => localStorage.getItem('session-expiry')")
    tab.context.clear_cookies(name=f"cloudgrpc-{tab.cluster.settings['web_port']}")
    tab.page.evaluate("localStorage.setItem('session-expiry', Date.now())")


def expand_section(tab):
    tab.page.locator("summary", has_text=NAME).click()


@pytest.mark.parametrize("language", ["en", "fr"])
def test_new_user_signs_up_and_returns_to_the_page_they_opened(visit, site, provider, language):
    tab = visit(site, "/account", "phone", language)
    tab.sees(SIGN_IN, provider=NAME)
    tab.assert_accessible()
    subject = provider.add_user()
    sign_in_and_confirm(tab, subject)
    expect(tab.field("Your name")).to_have_value("Aïcha Ndi")
    tab.sees(WILL_OPEN, provider=NAME, identity=f"Aïcha Ndi ({subject}@example.org)")
    assert "code=" not in tab.page.url
    tab.press("Open my files")
    expand_section(tab)
    tab.press("Sign in from the command line")
    expect(tab.field("Command")).to_have_value(f"cloudgrpc shell login {subject}@example.org --pairing-code")
    tab.assert_accessible()


def test_existing_user_links_with_code_then_needs_no_email_when_session_ends(visit, site, provider):
    owner = new_user(site)
    subject = provider.add_user(owner.email)
    tab = visit(site, "/", "phone", "fr")
    sign_in_and_confirm(tab, subject, owner.email)
    tab.sees(LINKED, provider=NAME)

    # The dialog only appears once the page knows whose session it is.
    tab.press("Account", "link")
    expect(tab.page.get_by_text(owner.email).first).to_be_visible()
    urls = []
    tab.context.on("request", lambda request: urls.append(request.url))
    expire_session(tab)
    tab.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    tab.sees("Sign in again to continue")
    tab.press(SIGN_IN, provider=NAME)  # the provider still knows this browser
    tab.press("Open my files")
    tab.sees("Connect a device")
    assert {"SendOTP", "Login"} & {url.rpartition("/")[2] for url in urls} == {"Login"}


def test_upload_resumes_after_signing_in_again_through_provider(visit, site, provider, tmp_path):
    tab = visit(site, "/", "phone")
    sign_in_and_confirm(tab, provider.add_user())
    expect(tab.field("Your name")).to_be_visible()
    tab.press("Open my files")
    tab.press("Account", "link")
    expect(tab.field("Name")).to_have_value("Aïcha Ndi")
    tab.press("Files", "link")
    tab.sees("Welcome")

    file = tmp_path / "report.txt"
    file.write_text("figures")
    tab.press("Add")
    with tab.page.expect_file_chooser() as chooser:
        tab.press("Photos and files", "menuitem")
    expire_session(tab)
    chooser.value.set_files(file)
    tab.sees("Sign in again to continue")
    with tab.context.expect_page() as opened:
        tab.press(SIGN_IN, provider=NAME)
    opened.value.get_by_role("button", name="Open my files").click()
    site.wait(lambda: site.rows("SELECT 1 FROM entry WHERE name = 'report.txt'"), what="the upload")
    tab.lists("report.txt")


def test_account_page_links_and_removes_identity(visit, site, provider):
    tab = visit(new_user(site), "/account", "phone")
    expand_section(tab)
    tab.press("Link {provider}", provider=NAME)
    answer_provider(tab, provider.add_user("elsewhere@example.org", is_verified=False))
    tab.sees("Is this your {provider} account?", provider=NAME)
    tab.press("Link {provider}", provider=NAME)
    tab.sees(LINKED, provider=NAME)
    expand_section(tab)
    expect(tab.page.get_by_text("elsewhere@example.org")).to_be_visible()
    tab.press("Remove")
    tab.page.get_by_role("dialog").get_by_role("button", name="Remove").click()
    tab.sees("Link {provider}", provider=NAME)


def test_next_person_on_same_browser_cannot_use_providers_cookie(visit, site, provider):
    dora = provider.add_user(name="Dora Eto")
    tab = visit(site, "/", "phone")
    sign_in_and_confirm(tab, dora)
    expect(tab.field("Your name")).to_be_visible()
    tab.press("Open my files")
    sign_out(tab)

    # The provider still has Dora's cookie, but asks who is there after the sign-out.
    sign_in(tab, dora)
    tab.press("Open my files")
    tab.sees("Welcome")

    # An ordinary sign-in is one press, and "Change" asks again.
    expire_session(tab)
    tab.page.goto(f"{provider.public_url}/signin")
    tab.press(SIGN_IN, provider=NAME)
    tab.press("Change")
    sign_in(tab, dora)
    tab.press("Open my files")
    tab.sees("Welcome")

    # Linking asks too, and shows who answered.
    bob = new_user(site)
    tab.sign_in_as(bob)
    tab.page.goto(f"{provider.public_url}/account")
    expect(tab.page.get_by_text(bob.email).first).to_be_visible()
    expand_section(tab)
    tab.press("Link {provider}", provider=NAME)
    answer_provider(tab, dora)
    expect(tab.page.get_by_role("main")).to_contain_text(f"Dora Eto ({dora}@example.org)")
    tab.assert_accessible()
    tab.press("Cancel")
    tab.sees("Connect a device")
    assert not site.auth.GetOidcLink(pb.GetOidcLinkRequest(session_token=bob.token), timeout=CALL_S).HasField("link")


@pytest.mark.parametrize("is_reloaded", [False, True])
def test_provider_asks_who_is_there_after_sign_out_from_another_device(visit, site, provider, is_reloaded):
    dora = provider.add_user()
    tab = visit(site, "/account", "phone")
    sign_in_and_confirm(tab, dora)
    expect(tab.field("Your name")).to_be_visible()
    tab.press("Open my files")
    expect(tab.field("Name")).to_have_value("Aïcha Ndi")
    site.change(f"DELETE FROM session WHERE oidc_link_id IN (SELECT link_id FROM oidc_link WHERE subject = '{dora}')")
    if is_reloaded:
        tab.page.reload()
    else:
        tab.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    with tab.page.expect_request(lambda request: "code_challenge=" in request.url) as sent:
        tab.press(SIGN_IN, provider=NAME)
    assert "prompt=login" in sent.value.url
    expect(tab.page.get_by_label("Username")).to_be_empty()


def test_address_that_provider_calls_verified_still_needs_our_code(visit, site, provider):
    impostor = provider.add_user("claimed@example.org", name="Max")
    tab = visit(site, "/", "phone")
    with tab.page.expect_request(lambda request: "prompt=login" in request.url):
        sign_in(tab, impostor)
    expect(tab.page.get_by_label("Username")).to_be_empty()
    answer_provider(tab, impostor)
    tab.sees("Enter your code")
    tab.sees(WILL_OPEN, provider=NAME, identity="Max (claimed@example.org)")
    tab.assert_accessible()
    assert not site.rows("SELECT 1 FROM account WHERE email = 'claimed@example.org'")


def test_owner_is_asked_about_identity_that_created_account(visit, make_cluster, tmp_path):
    port = free_port()
    with FakeProvider(f"http://{HOST}:{port}", tmp_path) as provider:
        cluster = make_cluster(nodes=2, web_port=port, **IDLE, **provider.settings(), oidc_trust_emails=True)

        def open_as_owner(email):
            """Create an account through the provider, then sign in to it with a code."""
            begun = cluster.auth.BeginOidc(pb.BeginOidcRequest(), timeout=CALL_S)
            subject = provider.add_user(email)
            response = pb.FinishOidcRequest(flow_token=begun.flow_token, query=provider.authorize(begun.url, subject))
            ticket = cluster.auth.FinishOidc(response, timeout=CALL_S).oidc_token
            enrolled = cluster.auth.Enroll(pb.EnrollRequest(oidc_token=ticket, full_name="Max"), timeout=CALL_S)
            tab = visit(cluster, "/", "phone")
            tab.field("Email address").fill(email)
            tab.enter_code(email, lambda: tab.press("Send me a code"))
            expect(tab.page.get_by_text(f"with {NAME} as {email} ({subject})")).to_be_visible()
            return tab, GrpcUser(cluster, email, enrolled.user_id, enrolled.session_token)

        tab, impostor = open_as_owner("victim@example.org")
        folder_id = impostor.mkdir("Planted")
        impostor.share(folder_id, "max@example.org")
        tab.assert_accessible()
        tab.press("It wasn't me")
        tab.press("Remove access")
        expect(tab.page.get_by_text("max@example.org")).to_be_visible()
        expect(tab.page.get_by_text("Was it you?")).to_be_hidden()
        assert not cluster.rows("SELECT 1 FROM oidc_link")
        with rejected("UNAUTHENTICATED", "session_ended"):
            impostor.mkdir("Again")

        # The email sends the owner to Account, where removing the link must revoke just as much.
        tab, impostor = open_as_owner("reader@example.org")
        request = pb.AddAccessKeyRequest(session_token=impostor.token, options=pb.AccessKeyOptions(name="sync"))
        cluster.auth.AddAccessKey(request, timeout=CALL_S)
        tab.press("Account", "link")
        expand_section(tab)
        tab.touch(tab.page.locator("details", has_text=NAME).get_by_role("button", name="Remove", exact=True))
        tab.page.get_by_role("dialog").get_by_role("button", name="Remove").click()
        cluster.wait(lambda: not cluster.rows("SELECT 1 FROM oidc_link"), what="the link's removal")
        assert not cluster.rows("SELECT 1 FROM access_key")

        tab, _ = open_as_owner("honest@example.org")
        tab.press("It was me")
        expect(tab.page.get_by_text("Was it you?")).to_be_hidden()
        assert cluster.rows("SELECT email FROM oidc_link") == [("honest@example.org",)]


def test_failures_are_explained_on_the_sign_in_page(visit, site, provider):
    tab = visit(site, "/", "phone")
    alert = tab.page.get_by_role("alert").first
    tab.press(SIGN_IN, provider=NAME)
    answer_provider(tab, "", "Deny")
    expect(alert).to_contain_text("cancelled")
    sign_in(tab, provider.add_user("not an address"))
    expect(alert).to_contain_text("couldn't verify your email address")
    provider.stop()
    try:
        site.advance(10)
        tab.press(SIGN_IN, provider=NAME)
        expect(alert).to_contain_text("isn't available right now. Sign in another way")
        tab.enrol("code@example.org")
    finally:
        provider.start()


def test_link_with_someone_elses_response_does_not_sign_in(visit, site, provider):
    begun = site.auth.BeginOidc(pb.BeginOidcRequest(), timeout=CALL_S)
    tab = visit(site, f"/signin/oidc?{provider.authorize(begun.url, provider.add_user())}")
    expect(tab.page.get_by_role("alert").first).to_contain_text("couldn't be verified")
    tab.sees("Send me a code")


def test_user_signs_in_through_provider_behind_caddy(visit, make_cluster, tmp_path):
    settings = proxy_settings()
    with CertifiedProvider(settings["web_public_url"], tmp_path) as provider:
        cluster = make_cluster(nodes=2, **{**IDLE, **settings, **provider.settings()}, oidc_trust_emails=True)
        with run_proxy("caddy", cluster, MINIMAL_SITES["caddy"]) as proxy:
            tab = visit(cluster, "/", "phone", base_url=proxy.url, ignore_https_errors=True)
            sign_in(tab, provider.add_user())
            tab.press("Open my files")
            tab.sees("Welcome")
