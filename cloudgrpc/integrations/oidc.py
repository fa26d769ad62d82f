"""Act as an OpenID Connect relying party, using the authorisation code flow with PKCE.

PyJWT verifies the ID token. The provider's keys are fetched for each sign-in, so a rotated key works immediately and a
withdrawn one stops working. Access tokens aren't kept. All requests block.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import quote, urlencode

import jwt
import msgspec

from cloudgrpc.config.settings import GOOGLE_ISSUER, is_local_http_url
from cloudgrpc.core.accounts.oidc import build_identity
from cloudgrpc.integrations.http_transport import HttpFailure, HttpTransport, ResponseTooLarge
from cloudgrpc.text.invisible_characters import sanitise_for_log

if TYPE_CHECKING:
    from cloudgrpc.config.settings import Oidc
    from cloudgrpc.core.accounts.oidc import FlowSecrets, OidcIdentity

T = TypeVar("T")

TIMEOUT_S = 10.0
MAX_RESPONSE_BYTES = 256 << 10
# The maximum allowed difference between the provider's clock and ours.
CLOCK_SKEW_S = 120
SCOPES = "openid email profile"
# Only public-key algorithms. With "none" or an HMAC, a token wouldn't prove that the provider's key signed it.
ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA")
# OpenID Connect Core, section 2, allows up to 255 ASCII characters.
SUBJECT_PATTERN = re.compile(r"[ -~]{1,255}")


class FaultKind(Enum):
    UNREACHABLE = auto()
    BAD_RESPONSE = auto()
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


class _TokenResponse(msgspec.Struct):
    id_token: str
    access_token: str = ""


class _ErrorResponse(msgspec.Struct):
    error: str


class _KeySet(msgspec.Struct):
    keys: list[dict[str, Any]]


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
        metadata = self._get(f"{issuer.rstrip('/')}/.well-known/openid-configuration", ProviderMetadata)
        if metadata.issuer != issuer:
            raise self._fault(FaultKind.WRONG_ISSUER, metadata.issuer)
        urls = [metadata.authorization_endpoint, metadata.token_endpoint, metadata.jwks_uri]
        if metadata.userinfo_endpoint:
            urls.append(metadata.userinfo_endpoint)
        for url in urls:
            if not url.startswith("https://") and not (is_local_http_url(issuer) and is_local_http_url(url)):
                raise self._fault(FaultKind.BAD_RESPONSE, f"not HTTPS: {url}")
        return metadata

    def build_authorization_url(self, metadata: ProviderMetadata, secrets: FlowSecrets) -> str:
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
        separator = "&" if "?" in metadata.authorization_endpoint else "?"
        return f"{metadata.authorization_endpoint}{separator}{urlencode(parameters, quote_via=quote)}"

    def redeem_code(self, metadata: ProviderMetadata, code: str, secrets: FlowSecrets) -> tuple[OidcIdentity, str]:
        """Exchange an authorisation code for the user's identity and full name. The name may be ""."""
        tokens = self._request_tokens(metadata, code, secrets.code_verifier)
        claims = self._verify_id_token(tokens.id_token, self.fetch_keys(metadata), secrets.nonce)
        subject = claims["sub"]
        # The standard puts these claims in the UserInfo response. Some providers, such as Google, repeat them in the ID
        # token.
        if metadata.userinfo_endpoint and not {"email", "email_verified"} <= claims.keys():
            authorization = {"Authorization": f"Bearer {tokens.access_token}"}
            claims = self._get(metadata.userinfo_endpoint, dict[str, Any], authorization)
            if claims.get("sub") != subject:
                raise self._fault(FaultKind.TOKEN_INVALID, "the UserInfo response is about a different user")
        identity = build_identity(self._settings.issuer, subject, claims.get("email"), claims.get("email_verified"))
        name = claims.get("name")
        return identity, name if isinstance(name, str) else ""

    def check_credentials(self, metadata: ProviderMetadata) -> None:
        """Test the client ID and secret with a made-up code. Providers authenticate the client before the code."""
        try:
            self._request_tokens(metadata, "cloudgrpc-doctor", "0" * 64)
        except ProviderFault as fault:
            if fault.kind is not FaultKind.CODE_REJECTED:
                raise

    def fetch_keys(self, metadata: ProviderMetadata) -> list[dict[str, Any]]:
        """Return the provider's public signing keys, as JSON Web Keys."""
        published = self._get(metadata.jwks_uri, _KeySet).keys
        keys = [key for key in published if key.get("use", "sig") == "sig" and key.get("kty") in ("RSA", "EC", "OKP")]
        if not keys:
            raise self._fault(FaultKind.BAD_RESPONSE, f"no signing keys: {metadata.jwks_uri}")
        return keys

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
        status, body = self._send("POST", url, data=form, auth=credentials)
        if status not in {400, 401}:
            return self._decode(url, status, body, _TokenResponse)
        try:
            error = msgspec.json.decode(body, type=_ErrorResponse).error
        except (msgspec.DecodeError, UnicodeDecodeError):
            error = f"HTTP {status}"
        is_client_rejected = status == 401 or error in {"invalid_client", "unauthorized_client"}
        raise self._fault(FaultKind.CLIENT_REJECTED if is_client_rejected else FaultKind.CODE_REJECTED, error)

    def _verify_id_token(self, token: str, keys: list[dict[str, Any]], nonce: str) -> dict[str, Any]:
        """Return an ID token's claims, after the checks in OpenID Connect Core, section 3.1.3.7."""
        try:
            claims = self._decode_signed_token(token, keys)
        except (jwt.PyJWTError, ValueError, TypeError, RecursionError) as error:
            raise self._fault(FaultKind.TOKEN_INVALID, str(error)) from error
        client_id = self._settings.client_id
        has_other_audiences = claims["aud"] not in (client_id, [client_id])
        if (has_other_audiences or "azp" in claims) and claims.get("azp") != client_id:
            raise self._fault(FaultKind.TOKEN_INVALID, "it was issued to a different client")
        if not hmac.compare_digest(ascii(claims["nonce"]), ascii(nonce)):
            raise self._fault(FaultKind.TOKEN_INVALID, "it belongs to a different sign-in")
        if not SUBJECT_PATTERN.fullmatch(claims["sub"]):
            raise self._fault(FaultKind.TOKEN_INVALID, "its subject is invalid")
        return claims

    def _decode_signed_token(self, token: str, keys: list[dict[str, Any]]) -> dict[str, Any]:
        header = jwt.get_unverified_header(token)
        algorithm = header.get("alg")
        if algorithm not in ALGORITHMS:
            raise jwt.InvalidAlgorithmError(f"the algorithm {algorithm} isn't allowed")
        # A provider with only one key doesn't have to name it.
        named_keys = [key for key in keys if "kid" not in header or key.get("kid") == header["kid"]]
        key = next((key for key in named_keys if key.get("alg", algorithm) == algorithm), None)
        if key is None:
            raise jwt.InvalidKeyError("the provider doesn't publish the key that signed it")
        issuer = self._settings.issuer
        # Google documents that its tokens may omit the scheme.
        issuers = [issuer, issuer.removeprefix("https://")] if issuer == GOOGLE_ISSUER else [issuer]
        return jwt.decode(
            token,
            jwt.PyJWK(key, algorithm),
            algorithms=[algorithm],
            audience=self._settings.client_id,
            issuer=issuers,
            leeway=CLOCK_SKEW_S,
            options={"require": ["iss", "sub", "aud", "exp", "iat", "nonce"]},
        )

    def _get(self, url: str, response_type: type[T], headers: dict[str, str] | None = None) -> T:
        status, body = self._send("GET", url, headers=headers)
        return self._decode(url, status, body, response_type)

    def _decode(self, url: str, status: int, body: bytes, response_type: type[T]) -> T:
        if status != 200:
            kind = FaultKind.UNREACHABLE if status >= 500 else FaultKind.BAD_RESPONSE
            raise self._fault(kind, f"{url}: HTTP {status}")
        try:
            return msgspec.json.decode(body, type=response_type)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise self._fault(FaultKind.BAD_RESPONSE, f"{url}: {error}") from error

    def _send(self, method: str, url: str, **options: Any) -> tuple[int, bytes]:
        """Return a response's status and body. Redirects aren't followed, because requests contain secrets."""
        try:
            response = self._http.send(method, url, **options)
        except HttpFailure as failure:
            kind = FaultKind.BAD_RESPONSE if isinstance(failure.cause, ResponseTooLarge) else FaultKind.UNREACHABLE
            raise self._fault(kind, f"{url}: {failure}") from failure
        return response.status, response.body

    def _fault(self, kind: FaultKind, detail: str) -> ProviderFault:
        return ProviderFault(kind, sanitise_for_log(detail, [self._settings.client_secret]))
