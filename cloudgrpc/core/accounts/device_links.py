"""Sign and verify app links, passkey challenges and OpenID Connect tokens, and derive secrets from them."""

from __future__ import annotations

import base64
import hmac
from contextlib import suppress
from typing import TypeVar

import msgspec

from cloudgrpc.core.accounts.access_keys import FIRST_USE_TIMEOUT_US, KEY_BYTES, PREFIX
from cloudgrpc.core.accounts.oidc import FLOW_LIFETIME_US, TICKET_LIFETIME_US, FlowSecrets, OidcFlow, OidcTicket
from cloudgrpc.errors import CloudError, DeviceLinkEnded, Missing, OidcFailed, PasskeyRefused

# A streaming URL stays valid long enough to watch a film with breaks.
STREAM_LIFETIME_US = 8 * 3600 * 1_000_000

CHALLENGE_LIFETIME_US = 10 * 60 * 1_000_000
# A challenge or ticket is valid for its lifetime either side of its timestamp, so a used one is remembered for twice as
# long.
USED_NONCE_RETENTION_US = 2 * max(CHALLENGE_LIFETIME_US, TICKET_LIFETIME_US)


class DeviceRequest(msgspec.Struct, frozen=True, array_like=True):
    """A device link's payload. `name` is reported by the app, and `peer` is the IP address it connected from."""

    key_digest: str
    name: str
    peer: str
    asked_at: int


class StreamRequest(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """A streaming URL's payload. The tag prevents it from being decoded as another payload type."""

    key_id: str
    file_id: str
    asked_at: int


class Challenge(msgspec.Struct, frozen=True, array_like=True, tag=2):
    """The data that a passkey signs. `account_id` is the account that's adding a passkey, or "" for sign-in."""

    account_id: str
    nonce: str
    asked_at: int


Request = TypeVar("Request", DeviceRequest, StreamRequest, Challenge, OidcFlow, OidcTicket)


class DeviceLinks:
    def __init__(self, digest_key: str) -> None:
        self._signing_key = hmac.digest(digest_key.encode(), b"links of devices", "sha256")
        self._deriving_key = hmac.digest(digest_key.encode(), b"keys of devices", "sha256")
        self._flow_key = hmac.digest(digest_key.encode(), b"oidc flows", "sha256")

    def token(self, request: Request) -> str:
        return self._sign(base64.urlsafe_b64encode(msgspec.msgpack.encode(request)).decode().rstrip("="))

    def read(self, token: str, now: int) -> DeviceRequest:
        """Verify a token and return its device request. Raises: DeviceLinkEnded if it's forged or expired."""
        return self._read(token, DeviceRequest, now, FIRST_USE_TIMEOUT_US, DeviceLinkEnded())

    def read_stream(self, token: str, now: int) -> StreamRequest:
        """Verify a token and return its stream request. Raises: Missing."""
        return self._read(token, StreamRequest, now, STREAM_LIFETIME_US, Missing(what="This URL"))

    def read_challenge(self, token: str, account_id: str, now: int) -> Challenge:
        """Verify a token and return its challenge, which must be for this account. Raises: PasskeyRefused."""
        challenge = self._read(token, Challenge, now, CHALLENGE_LIFETIME_US, PasskeyRefused())
        if challenge.account_id != account_id:
            raise PasskeyRefused
        return challenge

    def read_oidc_flow(self, token: str, now: int) -> OidcFlow:
        """Verify a token and return its flow. Raises: OidcFailed."""
        return self._read(token, OidcFlow, now, FLOW_LIFETIME_US, OidcFailed())

    def read_oidc_ticket(self, token: str, now: int) -> OidcTicket:
        """Verify a token and return its ticket. Raises: OidcFailed."""
        return self._read(token, OidcTicket, now, TICKET_LIFETIME_US, OidcFailed())

    def derive_flow_secrets(self, flow: OidcFlow) -> FlowSecrets:
        def derive(purpose: str) -> str:
            return hmac.digest(self._flow_key, f"{purpose}:{flow.seed}".encode(), "sha256").hex()

        return FlowSecrets(derive("state"), derive("nonce"), derive("code verifier"))

    def _read(self, token: str, kind: type[Request], now: int, lifetime_us: int, error: CloudError) -> Request:
        """Return a token's payload, or raise `error` if the token is forged, expired or of the wrong type."""
        text = token.rpartition("-")[0]
        if token.isascii() and hmac.compare_digest(token, self._sign(text)):
            with suppress(msgspec.ValidationError):
                request = msgspec.msgpack.decode(base64.urlsafe_b64decode(f"{text}=="), type=kind)
                if abs(now - request.asked_at) <= lifetime_us:
                    return request
        raise error

    def derive_access_key(self, secret: str) -> str:
        return PREFIX + hmac.digest(self._deriving_key, secret.encode(), "sha256")[:KEY_BYTES].hex()

    def _sign(self, text: str) -> str:
        return f"{text}-{hmac.digest(self._signing_key, text.encode(), 'sha256')[:16].hex()}"
