"""Check the OpenID Connect provider: its discovery document, its keys, and our client ID and secret."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.core.accounts.oidc import REDIRECT_PATH
from cloudgrpc.host.doctor.findings import DoctorFinding, make_note, make_ok, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.integrations.oidc import ProviderFault

CHECK = "oidc"


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    """Test the provider without signing anyone in. Only a real sign-in shows whether it allows the redirect URI."""
    settings = config.oidc
    if not settings.issuer:
        return
    # Imported here because requests and PyJWT are slow to load.
    from cloudgrpc.gateway.integrations.oidc import OidcClient, ProviderFault

    redirect_uri = config.web.public_url.rstrip("/") + REDIRECT_PATH
    client = OidcClient(settings, redirect_uri)
    try:
        metadata = client.discover()
        client.fetch_keys(metadata)
        client.check_credentials(metadata)
    except ProviderFault as fault:
        yield _report_fault(fault)
        return
    yield make_ok(
        CHECK,
        tr(
            "{issuer} accepted the client ID and secret; it must allow the redirect URI {url}",
            issuer=settings.issuer,
            url=redirect_uri,
        ),
    )
    if not (config.mail.can_send_codes or settings.trust_emails or settings.is_google):
        yield make_note(
            CHECK,
            tr(
                "this server can't email codes, so new users are turned away unless {name} reports their address as "
                "verified",
                name=settings.display_name,
            ),
            tr("Set up email or, if users can't choose their address at the provider, set [oidc] trust_emails = true."),
        )


def _report_fault(fault: ProviderFault) -> DoctorFinding:
    from cloudgrpc.gateway.integrations.oidc import FaultKind

    match fault.kind:
        case FaultKind.WRONG_ISSUER if "{tenantid}" in fault.detail:
            words = tr("the issuer in the settings is shared by all Microsoft Entra tenants")
            advice = tr(
                "Set [oidc] issuer to {url}, using your directory's tenant ID.",
                url=fault.detail.replace("{tenantid}", "TENANT_ID"),
            )
        case FaultKind.WRONG_ISSUER:
            words = tr("the provider's issuer is {issuer}, which doesn't match the settings", issuer=fault.detail)
            advice = tr("Set [oidc] issuer to exactly that URL, including any final slash.")
        case FaultKind.CLIENT_REJECTED:
            words = tr("the provider rejected the client ID or secret ({reason})", reason=fault.detail)
            advice = tr("Check [oidc] client_id and client_secret. The provider must allow client_secret_basic.")
        case FaultKind.NO_SIGNING_KEY:
            words = tr("the provider has no public signing key ({reason})", reason=fault.detail)
            advice = tr("Set the provider to sign ID tokens with RS256. In Authentik, choose a signing key.")
        case FaultKind.BAD_TOKEN_RESPONSE:
            words = tr("the provider's response isn't valid ({reason})", reason=fault.detail)
            advice = tr("Make sure that no proxy or firewall blocks or redirects requests to the token endpoint.")
        case FaultKind.UNTRUSTED_CERTIFICATE:
            words = tr("can't reach the provider ({reason})", reason=fault.detail)
            advice = tr("Check the provider's certificate. If a private CA signed it, set [oidc] ca_file to that CA.")
        case FaultKind.UNREACHABLE:
            words = tr("can't reach the provider ({reason})", reason=fault.detail)
            advice = tr("Check [oidc] issuer and ca_file, and make sure this machine can reach the provider.")
        case _:
            words = tr("the provider's response isn't valid ({reason})", reason=fault.detail)
            advice = tr("Set [oidc] issuer to the provider's URL, without /.well-known/openid-configuration.")
    return make_problem(CHECK, words, advice)
