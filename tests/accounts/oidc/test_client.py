"""Test which responses from an OpenID Connect provider are accepted, and what `doctor` reports about its settings."""

from __future__ import annotations

from urllib.parse import parse_qsl, urlsplit

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import rsa
from msgspec.structs import replace
from pytest_httpserver import HTTPServer
from werkzeug import Response
from werkzeug.utils import redirect

from cloudgrpc.config.rules import validate_config
from cloudgrpc.config.settings import GOOGLE_ISSUER, Config, Mail, Oidc, Web
from cloudgrpc.core.accounts.oidc import FlowSecrets, OidcIdentity, build_identity
from cloudgrpc.gateway.integrations.oidc import FaultKind, OidcClient, ProviderFault
from cloudgrpc.host.doctor import checks_oidc
from cloudgrpc.host.doctor.findings import CheckStatus
from support.processes.program import HOST
from support.servers.oidc_providers import CLIENT_ID, CLIENT_SECRET, CertifiedProvider, FakeProvider
from support.servers.smtp import SelfSignedCertificate

pytestmark = pytest.mark.quick

PUBLIC_URL = "https://drive.example.org"
DISCOVERY = "/.well-known/openid-configuration"
SECRETS = FlowSecrets("state", "nonce", "v" * 64)


@pytest.fixture(scope="module", params=[FakeProvider, pytest.param(CertifiedProvider, marks=pytest.mark.release)])
def shared_provider(request, tmp_path_factory):
    with request.param(PUBLIC_URL, tmp_path_factory.mktemp("provider")) as provider:
        yield provider


@pytest.fixture
def provider(shared_provider):
    shared_provider.overrides = {}
    return shared_provider


@pytest.fixture
def fake(tmp_path):
    with FakeProvider(PUBLIC_URL, tmp_path) as provider:
        yield provider


def get_settings(provider, **changes):
    return replace(Oidc(provider.issuer, CLIENT_ID, CLIENT_SECRET), **changes)


def sign_in(provider, subject="", redeemed_with=SECRETS):
    client = OidcClient(get_settings(provider), provider.redirect_uri)
    metadata = client.discover()
    query = provider.authorize(client.build_authorization_url(metadata, SECRETS), subject or provider.add_user())
    code = query.partition("code=")[2].partition("&")[0]
    return client.redeem_code(metadata, code, redeemed_with)


def get_fault(provider, **options):
    with pytest.raises(ProviderFault) as caught:
        sign_in(provider, **options)
    return caught.value.kind


def run_doctor(settings):
    return list(checks_oidc.run_checks(Config(oidc=settings, web=Web(public_url=PUBLIC_URL))))


def test_code_gives_identity_and_name_before_and_after_key_rotation(provider):
    subject = provider.add_user("Aicha@Example.org")
    expected = OidcIdentity(
        provider.issuer, subject, "aicha@example.org", is_email_verified=True, full_name="Aïcha Ndi"
    )
    assert sign_in(provider, subject).identity == expected
    provider.rotate_key()
    assert sign_in(provider, subject).identity == expected


@pytest.mark.parametrize(
    "overrides",
    [
        {"aud": "another-client"},
        {"aud": [CLIENT_ID, "another-client"]},
        {"azp": "another-client"},
        {"iss": "https://other.example.org"},
        {"iss": "http"},
        {"nonce": "another"},
        {"nonce": None},
        {"exp": 1_000_000_000},
        {"exp": None},
        {"sub": ""},
        {"sub": "a\0b"},
        {"sub": 7},
    ],
    ids=repr,
)
def test_id_token_with_wrong_claim_is_rejected(provider, overrides):
    provider.overrides = overrides
    assert get_fault(provider) is FaultKind.TOKEN_INVALID


def test_id_token_for_several_audiences_is_accepted_if_issued_to_us(provider):
    provider.overrides = {"aud": [CLIENT_ID, "another-client"], "azp": CLIENT_ID}
    assert sign_in(provider).identity.is_email_verified


def test_code_is_rejected_with_wrong_pkce_verifier(provider):
    assert get_fault(provider, redeemed_with=FlowSecrets("state", "nonce", "w" * 64)) is FaultKind.CODE_REJECTED


def test_id_token_must_be_signed_by_published_key(fake):
    other_key = jwt.Key.load(rsa.generate_private_key(65537, 2048), "RS256")
    for sign in (
        lambda claims: jwt.encode(claims, other_key, "RS256", {"kid": fake.key_id}),
        lambda claims: jwt.encode(claims, other_key, "RS256", {"kid": "withdrawn"}),
        lambda claims: jwt.encode(claims, other_key, "RS256"),
        lambda claims: jwt.encode(
            claims, jwt.Key.from_secret(CLIENT_SECRET * 2, "HS256"), "HS256", {"kid": fake.key_id}
        ),
        lambda claims: jwt.encode(claims, None, "none"),
        lambda _: "not a token",
    ):
        fake.sign = sign
        assert get_fault(fake) is FaultKind.TOKEN_INVALID


def test_userinfo_supplies_missing_address_only_for_same_subject(fake):
    subject = fake.add_user()
    fake.overrides = {"email": None}
    fake.userinfo = {"sub": subject, "email": "info@example.org", "email_verified": True}
    assert sign_in(fake, subject).identity.email == "info@example.org"
    assert get_fault(fake) is FaultKind.TOKEN_INVALID


@pytest.mark.parametrize(
    ("userinfo", "is_verified"),
    [
        ({}, False),
        ({"email": "token@example.org", "email_verified": True}, True),
        ({"email": "other@example.org", "email_verified": True}, False),
    ],
)
def test_userinfo_adds_to_token_claims_but_cannot_verify_another_address(fake, userinfo, is_verified):
    subject = fake.add_user("token@example.org")
    fake.overrides = {"email_verified": None}
    fake.userinfo = {"sub": subject, **userinfo}
    expected = OidcIdentity(fake.issuer, subject, "token@example.org", is_verified, "Aïcha Ndi")
    assert sign_in(fake, subject).identity == expected


def test_encrypted_token_and_signed_userinfo_are_named_in_the_fault(fake):
    fake.overrides = {"email": None}
    fake.responses["/userinfo_endpoint"] = Response("a.b.c", content_type="application/jwt")
    assert "plain JSON" in str(sign_in(fake).userinfo_fault)
    fake.sign = lambda _: "a.b.c.d.e"
    with pytest.raises(ProviderFault, match="turn off ID token encryption"):
        sign_in(fake)


def test_redirects_are_only_followed_for_public_documents(fake):
    fake.responses[DISCOVERY] = redirect("/index.php/discovery", 301)
    assert sign_in(fake).identity.email
    fake.responses["/token_endpoint"] = redirect("/jwks_uri", 307)
    with pytest.raises(ProviderFault, match="HTTP 307"):
        sign_in(fake)
    for target, reason in ((DISCOVERY, "too many redirects"), (f"ftp://{HOST}:{fake.port}/", "not HTTPS")):
        fake.responses[DISCOVERY] = redirect(target)
        with pytest.raises(ProviderFault, match=reason):
            sign_in(fake)


def test_reauthentication_uses_the_prompt_that_the_provider_supports(fake):
    metadata = OidcClient(get_settings(fake), "").discover()

    def get_prompt(issuer, *, reauthenticate):
        client = OidcClient(Oidc(issuer), "")
        url = client.build_authorization_url(metadata, SECRETS, reauthenticate=reauthenticate)
        query = dict(parse_qsl(urlsplit(url).query))
        return query.get("prompt"), query.get("max_age")

    assert get_prompt(fake.issuer, reauthenticate=False) == (None, None)
    assert get_prompt(fake.issuer, reauthenticate=True) == ("login", "60")
    assert get_prompt(GOOGLE_ISSUER, reauthenticate=True) == ("select_account", None)


def test_secret_is_sent_in_form_if_provider_lacks_basic_authentication(fake):
    fake.metadata = {"token_endpoint_auth_methods_supported": ["client_secret_post"]}
    assert sign_in(fake).identity.is_email_verified


@pytest.mark.parametrize("url", ["javascript:alert(1)", "http://id.example.org/auth", "http://localhost@example.org/"])
def test_discovery_rejects_endpoint_without_https(fake, url):
    fake.metadata = {"authorization_endpoint": url}
    assert get_fault(fake) is FaultKind.BAD_RESPONSE


@pytest.mark.parametrize(
    ("email", "verified", "expected"),
    [
        ("a@example.org", "true", ("a@example.org", True)),
        ("a@example.org", "false", ("a@example.org", False)),
        ("a@example.org", None, ("a@example.org", False)),
        ("lea@no-mail.invalid", True, ("", False)),
        ("not an address", True, ("", False)),
        (None, True, ("", False)),
    ],
)
def test_address_counts_as_verified_only_if_usable_and_confirmed(email, verified, expected):
    identity = build_identity("issuer", "subject", {"email": email, "email_verified": verified})
    assert (identity.email, identity.is_email_verified) == expected


def test_doctor_accepts_working_settings_and_names_redirect_uri(provider):
    assert run_doctor(Oidc()) == []
    (finding,) = run_doctor(get_settings(provider))
    assert finding.status is CheckStatus.OK
    assert provider.redirect_uri in finding.words


def test_doctor_names_the_wrong_setting(provider):
    for changes, setting in (
        ({"client_secret": "mistyped"}, "client_secret"),
        ({"client_id": "mistyped"}, "client_id"),
        ({"issuer": f"{provider.issuer}/"}, "slash"),
        ({"issuer": f"{provider.issuer}/realm"}, ".well-known"),
    ):
        (finding,) = run_doctor(get_settings(provider, **changes))
        assert finding.status is CheckStatus.WRONG
        assert setting in finding.to_do


@pytest.mark.parametrize(
    ("metadata", "responses", "advice"),
    [
        ({"id_token_signing_alg_values_supported": ["HS256"]}, {}, "signing key"),
        ({}, {"/jwks_uri": Response("{}")}, "signing key"),
        ({"issuer": "https://id.example.org/{tenantid}/v2.0"}, {}, "https://id.example.org/TENANT_ID/v2.0"),
        ({}, {"/token_endpoint": Response("<h1>Bad request</h1>", 400)}, "token endpoint"),
        ({}, {"/token_endpoint": Response("<h1>Blocked</h1>", 403)}, "token endpoint"),
    ],
)
def test_doctor_explains_provider_that_is_set_up_wrongly(fake, metadata, responses, advice):
    fake.metadata, fake.responses = metadata, responses
    (finding,) = run_doctor(get_settings(fake))
    assert finding.status is CheckStatus.WRONG
    assert advice in finding.to_do


def test_doctor_explains_unknown_certificate_authority(tmp_path):
    with HTTPServer(HOST, ssl_context=SelfSignedCertificate.make(tmp_path).context()) as server:
        (finding,) = run_doctor(Oidc(f"https://{HOST}:{server.port}", CLIENT_ID, CLIENT_SECRET))
    assert "certificate isn't trusted" in finding.words
    assert "private CA" in finding.to_do


def test_doctor_mentions_trust_emails_on_server_without_email(fake):
    for is_trusted in (False, True):
        config = Config(oidc=get_settings(fake, trust_emails=is_trusted), mail=Mail(print_codes=False))
        assert any("trust_emails" in finding.to_do for finding in checks_oidc.run_checks(config)) != is_trusted


def test_doctor_reports_provider_that_is_down(tmp_path):
    with FakeProvider(PUBLIC_URL, tmp_path) as stopped:
        settings = get_settings(stopped)
    (finding,) = run_doctor(settings)
    assert finding.status is CheckStatus.WRONG
    assert "ca_file" in finding.to_do


def test_settings_need_https_credentials_and_public_url():
    complete, web = Oidc("https://id.example.org", "id", "secret"), Web(public_url=PUBLIC_URL)
    assert not validate_config(Config(oidc=complete, web=web))
    assert validate_config(Config(oidc=complete))
    assert validate_config(Config(oidc=replace(complete, client_secret=""), web=web))
    assert validate_config(Config(oidc=replace(complete, issuer="http://id.example.org"), web=web))
