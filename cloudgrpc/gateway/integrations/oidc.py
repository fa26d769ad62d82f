"""Act as an OpenID Connect relying party, using the authorisation code flow with PKCE.

PyJWT verifies the ID token. The provider's keys are fetched for each sign-in, so a rotated key works immediately and a
withdrawn one stops working. Access tokens aren't kept. All requests block.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
import ssl
from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import quote, urlencode, urljoin

import jwt
import msgspec

from cloudgrpc.base.text.invisible_characters import sanitise_for_log
from cloudgrpc.config.settings import is_local_http_url
from cloudgrpc.core.accounts.oidc import MAX_AUTH_AGE_S, build_identity
from cloudgrpc.gateway.integrations.http_transport import HttpFailure, HttpTransport, ResponseTooLarge

if TYPE_CHECKING:
    from cloudgrpc.config.settings import Oidc
    from cloudgrpc.core.accounts.oidc import FlowSecrets, OidcIdentity
    from cloudgrpc.gateway.integrations.http_transport import HttpResponse

T = TypeVar("T")

TIMEOUT_S = 10.0
MAX_RESPONSE_BYTES = 256 << 10
MAX_REDIRECTS = 3
REDIRECT_STATUSES = frozenset({301, 302, 303, 307, 308})
# The maximum allowed difference between the provider's clock and ours.
CLOCK_SKEW_S = 120
SCOPES = "openid email profile"
# Only public-key algorithms. With "none" or an HMAC, a token wouldn't prove that the provider's key signed it.
ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA")
# OpenID Connect Core, section 2, allows up to 255 ASCII characters.
SUBJECT_PATTERN = re.compile(r"[ -~]{1,255}")


class FaultKind(Enum):
    UNREACHABLE = auto()
    UNTRUSTED_CERTIFICATE = auto()
    BAD_RESPONSE = auto()
    BAD_TOKEN_RESPONSE = auto()
    NO_SIGNING_KEY = auto()
    WRONG_ISSUER = auto()
    CLIENT_REJECTED = auto()
    CODE_REJECTED = auto()
    TOKEN_INVALID = auto()


class ProviderFault(Exception):
    """A failed exchange with the provider. `detail` is for the admin, and contains no secrets."""

    def __init__(self, kind: FaultKind, detail: str) -> None:
        super().__init__(f"{kind.name.lower().replace('_', ' ')}: {detail}")
        self.kind = kind
        self.detail = detail


class ProviderMetadata(msgspec.Struct, frozen=True):
    """The fields that we use from the provider's discovery document."""

    issuer: str
    authorization_endpoint: str
    token_endpoint: str
    jwks_uri: str
    userinfo_endpoint: str = ""
    token_endpoint_auth_methods_supported: tuple[str, ...] = ("client_secret_basic",)
    id_token_signing_alg_values_supported: tuple[str, ...] = ()
    # RFC 9207.
    authorization_response_iss_parameter_supported: bool = False


@dataclass(frozen=True)
class Authentication:
    """What the provider says about a sign-in."""

    identity: OidcIdentity
    # The time since the user last proved who they are, or None if unknown.
    age_s: float | None = None
    # Why UserInfo couldn't be read, in which case `identity` only has the ID token's claims.
    userinfo_fault: ProviderFault | None = None


class _TokenResponse(msgspec.Struct):
    id_token: str
    access_token: str = ""


class _ErrorResponse(msgspec.Struct):
    error: str


class _KeySet(msgspec.Struct):
    # Authentik leaves this out if it has no signing key.
    keys: list[dict[str, Any]] = []


class OidcClient:
    """The client for one provider. Every method that sends a request raises ProviderFault if it fails."""

    def __init__(self, settings: Oidc, redirect_uri: str) -> None:
        self._settings = settings
        self._redirect_uri = redirect_uri
        self._http = HttpTransport(
            timeout_s=TIMEOUT_S, max_response_bytes=MAX_RESPONSE_BYTES, trusted_cas=settings.ca_file
        )

    def discover(self) -> ProviderMetadata:
        """Fetch and validate the provider's discovery document."""
        issuer = self._settings.issuer
        metadata = self._get_public(f"{issuer.rstrip('/')}/.well-known/openid-configuration", ProviderMetadata)
        if metadata.issuer != issuer:
            raise self._make_error(FaultKind.WRONG_ISSUER, metadata.issuer)
        urls = [metadata.authorization_endpoint, metadata.token_endpoint, metadata.jwks_uri]
        if metadata.userinfo_endpoint:
            urls.append(metadata.userinfo_endpoint)
        for url in urls:
            self._check_https(url)
        return metadata

    def build_authorization_url(
        self, metadata: ProviderMetadata, secrets: FlowSecrets, *, reauthenticate: bool = False
    ) -> str:
        challenge = hashlib.sha256(secrets.code_verifier.encode()).digest()
        parameters = {
            "response_type": "code",
            "client_id": self._settings.client_id,
            "redirect_uri": self._redirect_uri,
            "scope": SCOPES,
            "state": secrets.state,
            "nonce": secrets.nonce,
            "code_challenge": base64.urlsafe_b64encode(challenge).decode().rstrip("="),
            "code_challenge_method": "S256",
        }
        if reauthenticate and self._settings.is_google:
            # Google doesn't support prompt=login. The most it offers is its account chooser.
            parameters["prompt"] = "select_account"
        elif reauthenticate:
            # max_age obliges the provider to include auth_time, which shows whether it obeyed.
            parameters |= {"prompt": "login", "max_age": str(MAX_AUTH_AGE_S)}
        separator = "&" if "?" in metadata.authorization_endpoint else "?"
        return f"{metadata.authorization_endpoint}{separator}{urlencode(parameters, quote_via=quote)}"

    def redeem_code(self, metadata: ProviderMetadata, code: str, secrets: FlowSecrets) -> Authentication:
        """Exchange an authorisation code for the user's identity."""
        tokens = self._request_tokens(metadata, code, secrets.code_verifier)
        claims = self._verify_id_token(tokens.id_token, self.fetch_keys(metadata), secrets.nonce)
        subject = claims["sub"]
        age_s = None if self._settings.is_google else _get_authentication_age_s(claims)
        userinfo_fault = None
        # The standard puts these claims in the UserInfo response. Some providers, such as Google, repeat them in the ID
        # token.
        if metadata.userinfo_endpoint and not {"email", "email_verified"} <= claims.keys():
            try:
                userinfo = self._fetch_userinfo(metadata.userinfo_endpoint, tokens.access_token)
            except ProviderFault as fault:
                userinfo_fault = fault
            else:
                if userinfo.get("sub") != subject:
                    raise self._make_error(FaultKind.TOKEN_INVALID, "the UserInfo response is about a different user")
                claims = _merge_claims(claims, userinfo)
        return Authentication(build_identity(self._settings.issuer, subject, claims), age_s, userinfo_fault)

    def check_credentials(self, metadata: ProviderMetadata) -> None:
        """Test the client ID and secret with a made-up code. Providers authenticate the client before the code."""
        try:
            self._request_tokens(metadata, "cloudgrpc-doctor", "0" * 64)
        except ProviderFault as fault:
            if fault.kind is not FaultKind.CODE_REJECTED:
                raise

    def fetch_keys(self, metadata: ProviderMetadata) -> list[dict[str, Any]]:
        """Return the provider's public signing keys, as JSON Web Keys."""
        offered = metadata.id_token_signing_alg_values_supported
        if offered and not set(offered) & set(ALGORITHMS):
            raise self._make_error(FaultKind.NO_SIGNING_KEY, f"it only signs tokens with {', '.join(offered)}")
        published = self._get_public(metadata.jwks_uri, _KeySet).keys
        keys = [key for key in published if key.get("use", "sig") == "sig" and key.get("kty") in ("RSA", "EC", "OKP")]
        if not keys:
            raise self._make_error(FaultKind.NO_SIGNING_KEY, f"{metadata.jwks_uri} lists no public keys")
        return keys

    def _fetch_userinfo(self, url: str, access_token: str) -> dict[str, Any]:
        response = self._send("GET", url, headers={"Authorization": f"Bearer {access_token}"})
        if response.headers.get("Content-Type", "").lower().startswith("application/jwt"):
            detail = "the UserInfo response is signed or encrypted; set the provider to send it as plain JSON"
            raise self._make_error(FaultKind.BAD_RESPONSE, detail)
        return self._decode(url, response, dict[str, Any])

    def _request_tokens(self, metadata: ProviderMetadata, code: str, code_verifier: str) -> _TokenResponse:
        settings = self._settings
        form = {
            "grant_type": "authorization_code",
            "code": code,
            "redirect_uri": self._redirect_uri,
            "code_verifier": code_verifier,
        }
        credentials = None
        if "client_secret_basic" in metadata.token_endpoint_auth_methods_supported:
            # RFC 6749, section 2.3.1, requires both values to be URL-encoded first.
            credentials = quote(settings.client_id, safe=""), quote(settings.client_secret, safe="")
        else:
            form |= {"client_id": settings.client_id, "client_secret": settings.client_secret}
        url = metadata.token_endpoint
        response = self._send("POST", url, data=form, auth=credentials)
        status = response.status
        if status not in {400, 401}:
            return self._decode(url, response, _TokenResponse, FaultKind.BAD_TOKEN_RESPONSE)
        try:
            error = msgspec.json.decode(response.body, type=_ErrorResponse).error
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as cause:
            if status == 400:
                raise self._make_error(
                    FaultKind.BAD_TOKEN_RESPONSE, f"{url}: HTTP 400 without an OAuth error"
                ) from cause
            error = f"HTTP {status}"
        is_client_rejected = status == 401 or error in {"invalid_client", "unauthorized_client"}
        raise self._make_error(FaultKind.CLIENT_REJECTED if is_client_rejected else FaultKind.CODE_REJECTED, error)

    def _verify_id_token(self, token: str, keys: list[dict[str, Any]], nonce: str) -> dict[str, Any]:
        """Return an ID token's claims, after the checks in OpenID Connect Core, section 3.1.3.7."""
        try:
            claims = self._decode_signed_token(token, keys)
        except (jwt.PyJWTError, ValueError, TypeError, RecursionError) as error:
            raise self._make_error(FaultKind.TOKEN_INVALID, str(error)) from error
        client_id = self._settings.client_id
        has_other_audiences = claims["aud"] not in (client_id, [client_id])
        if (has_other_audiences or "azp" in claims) and claims.get("azp") != client_id:
            raise self._make_error(FaultKind.TOKEN_INVALID, "it was issued to a different client")
        if not hmac.compare_digest(ascii(claims["nonce"]), ascii(nonce)):
            raise self._make_error(FaultKind.TOKEN_INVALID, "it belongs to a different sign-in")
        if not SUBJECT_PATTERN.fullmatch(claims["sub"]):
            raise self._make_error(FaultKind.TOKEN_INVALID, "its subject is invalid")
        return claims

    def _decode_signed_token(self, token: str, keys: list[dict[str, Any]]) -> dict[str, Any]:
        # An encrypted token has five parts (RFC 7516, section 9).
        if token.count(".") == 4:
            raise jwt.DecodeError("it's encrypted; turn off ID token encryption at the provider")
        header = jwt.get_unverified_header(token)
        algorithm = header.get("alg")
        if algorithm not in ALGORITHMS:
            raise jwt.InvalidAlgorithmError(f"the algorithm {algorithm} isn't allowed; set the provider to use RS256")
        # A provider with only one key doesn't have to name it.
        named_keys = [key for key in keys if "kid" not in header or key.get("kid") == header["kid"]]
        key = next((key for key in named_keys if key.get("alg", algorithm) == algorithm), None)
        if key is None:
            raise jwt.InvalidKeyError("the provider doesn't publish the key that signed it")
        issuer = self._settings.issuer
        # Google documents that its tokens may omit the scheme.
        issuers = [issuer, issuer.removeprefix("https://")] if self._settings.is_google else [issuer]
        return jwt.decode(
            token,
            jwt.PyJWK(key, algorithm),
            algorithms=[algorithm],
            audience=self._settings.client_id,
            issuer=issuers,
            leeway=CLOCK_SKEW_S,
            options={"require": ["iss", "sub", "aud", "exp", "iat", "nonce"]},
        )

    def _check_https(self, url: str) -> None:
        if not url.startswith("https://") and not (is_local_http_url(self._settings.issuer) and is_local_http_url(url)):
            raise self._make_error(FaultKind.BAD_RESPONSE, f"not HTTPS: {url}")

    def _get_public(self, url: str, response_type: type[T]) -> T:
        """Fetch a public document. Only these requests follow redirects, because the others contain secrets."""
        for _ in range(MAX_REDIRECTS + 1):
            response = self._send("GET", url)
            if response.status not in REDIRECT_STATUSES or "Location" not in response.headers:
                return self._decode(url, response, response_type)
            try:
                url = urljoin(url, response.headers["Location"])
            except ValueError as error:
                raise self._make_error(FaultKind.BAD_RESPONSE, f"{url}: invalid redirect") from error
            self._check_https(url)
        raise self._make_error(FaultKind.BAD_RESPONSE, f"{url}: too many redirects")

    def _decode(
        self, url: str, response: HttpResponse, response_type: type[T], kind: FaultKind = FaultKind.BAD_RESPONSE
    ) -> T:
        """Decode a JSON response. `kind` is the fault to report if it's invalid."""
        if response.status != 200:
            raise self._make_error(
                FaultKind.UNREACHABLE if response.status >= 500 else kind, f"{url}: HTTP {response.status}"
            )
        try:
            return msgspec.json.decode(response.body, type=response_type)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise self._make_error(kind, f"{url}: {error}") from error

    def _send(self, method: str, url: str, **options: Any) -> HttpResponse:
        try:
            return self._http.send(method, url, **options)
        except HttpFailure as failure:
            if isinstance(failure.cause, ssl.SSLCertVerificationError):
                detail = f"{url}: {failure}; see [oidc] ca_file"
                raise self._make_error(FaultKind.UNTRUSTED_CERTIFICATE, detail) from failure
            kind = FaultKind.BAD_RESPONSE if isinstance(failure.cause, ResponseTooLarge) else FaultKind.UNREACHABLE
            raise self._make_error(kind, f"{url}: {failure}") from failure

    def _make_error(self, kind: FaultKind, detail: str) -> ProviderFault:
        return ProviderFault(kind, sanitise_for_log(detail, [self._settings.client_secret]))


def _get_authentication_age_s(claims: dict[str, Any]) -> float | None:
    """Compare two of the provider's own timestamps, so that it doesn't matter if its clock differs from ours."""
    try:
        return float(claims["iat"]) - float(claims["auth_time"])
    except KeyError, TypeError, ValueError, OverflowError:
        return None


def _merge_claims(token_claims: dict[str, Any], userinfo: dict[str, Any]) -> dict[str, Any]:
    """Add UserInfo's claims to the ID token's. `email_verified` only counts for the address that it came with."""
    claims = userinfo | {name: value for name, value in token_claims.items() if value not in (None, "")}
    sources = [source for source in (token_claims, userinfo) if source.get("email") == claims.get("email")]
    verdicts = (source["email_verified"] for source in sources if "email_verified" in source)
    return claims | {"email_verified": next(verdicts, None)}
