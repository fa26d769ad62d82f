"""Test signing in through a certified OpenID Connect provider in a real browser."""

from __future__ import annotations

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S
from support.program import HOST, free_port
from support.servers.oidc_providers import NAME, CertifiedProvider
from support.servers.reverse_proxies import MINIMAL_SITES, proxy_settings, run_proxy
from support.settings import IDLE

pytestmark = [pytest.mark.slow, pytest.mark.release]

SIGN_IN = "Sign in with {provider}"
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


def expand_section(tab):
    tab.page.locator("summary", has_text=NAME).click()


@pytest.mark.parametrize("language", ["en", "fr"])
def test_new_user_signs_up_and_returns_to_the_page_they_opened(visit, site, provider, language):
    tab = visit(site, "/account", "phone", language)
    tab.sees(SIGN_IN, provider=NAME)
    tab.assert_accessible()
    subject = provider.add_user()
    sign_in(tab, subject)
    expect(tab.field("Your name")).to_have_value("Aïcha Ndi")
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
    tab.enter_code(owner.email, lambda: sign_in(tab, subject))
    tab.sees(LINKED, provider=NAME)

    # The dialog only appears once the page knows whose session it is.
    tab.press("Account", "link")
    expect(tab.page.get_by_text(owner.email).first).to_be_visible()
    urls = []
    tab.context.on("request", lambda request: urls.append(request.url))
    tab.context.clear_cookies(name=f"cloudgrpc-{site.settings['web_port']}")
    tab.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    tab.sees("Sign in again to continue")
    tab.press(SIGN_IN, provider=NAME)  # the provider still knows this browser
    tab.press("Open my files")
    tab.sees("Connect a device")
    assert {"SendOTP", "Login"} & {url.rpartition("/")[2] for url in urls} == {"Login"}


def test_upload_resumes_after_signing_in_again_through_provider(visit, site, provider, tmp_path):
    tab = visit(site, "/", "phone")
    sign_in(tab, provider.add_user())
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
    tab.context.clear_cookies(name=f"cloudgrpc-{site.settings['web_port']}")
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
    tab.sees(LINKED, provider=NAME)
    expand_section(tab)
    expect(tab.page.get_by_text("elsewhere@example.org")).to_be_visible()
    tab.press("Remove")
    tab.page.get_by_role("dialog").get_by_role("button", name="Remove").click()
    tab.sees("Link {provider}", provider=NAME)


def test_failures_are_explained_on_the_sign_in_page(visit, site, provider):
    tab = visit(site, "/", "phone")
    alert = tab.page.get_by_role("alert").first
    tab.press(SIGN_IN, provider=NAME)
    answer_provider(tab, "", "Deny")
    expect(alert).to_contain_text("cancelled")
    sign_in(tab, provider.add_user(is_verified=False))
    expect(alert).to_contain_text("hasn't verified")
    provider.stop()
    try:
        site.advance(10)
        tab.press(SIGN_IN, provider=NAME)
        expect(alert).to_contain_text("other ways to sign in still work")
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
        cluster = make_cluster(nodes=2, **{**IDLE, **settings, **provider.settings()})
        with run_proxy("caddy", cluster, MINIMAL_SITES["caddy"]) as proxy:
            tab = visit(cluster, "/", "phone", base_url=proxy.url, ignore_https_errors=True)
            sign_in(tab, provider.add_user())
            tab.press("Open my files")
            tab.sees("Welcome")
