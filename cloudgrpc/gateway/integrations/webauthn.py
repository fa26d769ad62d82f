"""Create and verify WebAuthn messages using the fido2 library. WebAuthn is the standard behind passkeys.

The gateway is what the standard calls the "relying party". It sends the browser options that include a challenge, and
the browser returns a response signed by the passkey. Options and responses use the JSON format defined by the standard.
"""

from __future__ import annotations

import json
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from fido2 import webauthn
from fido2.server import Fido2Server, reject_cross_origin

from cloudgrpc.errors import PasskeyRefused

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

MAX_RESPONSE_LENGTH = 16_000

# The standard's limit for a credential ID. PostgreSQL couldn't index a much longer one.
MAX_ID_BYTES = 1023

# The user must unlock the passkey, for example with a fingerprint or PIN. Just having the phone isn't enough.
USER_VERIFICATION = webauthn.UserVerificationRequirement.REQUIRED


def get_passkey_host(public_url: str) -> str:
    """Return the hostname that passkeys are bound to, or "" if there isn't one.

    Browsers don't accept an IP address.
    """
    host = urlsplit(public_url).hostname or ""
    is_ip_address = ":" in host or host[-1:].isdigit()
    return "" if is_ip_address else host


@dataclass(frozen=True)
class WebAuthnResponse:
    """A browser's response, parsed but not yet verified. `credential_id` is hexadecimal."""

    credential_id: str
    challenge: str
    fields: dict[str, Any]

    @classmethod
    def parse(cls, text: str, *, is_new: bool) -> WebAuthnResponse:
        """Parse a registration response (if `is_new`) or a sign-in response. Raises: PasskeyRefused.

        This doesn't check any signature. The caller first needs the credential ID to look up the passkey, and the
        challenge to verify that we issued it.
        """
        response_type = webauthn.RegistrationResponse if is_new else webauthn.AuthenticationResponse
        with _reject_on_error():
            # A longer response is truncated, and then fails as invalid JSON.
            fields = json.loads(text[:MAX_RESPONSE_LENGTH])
            parsed = response_type.from_dict(fields)
            if len(parsed.raw_id) > MAX_ID_BYTES:
                raise PasskeyRefused
            challenge = parsed.response.client_data.challenge.decode("ascii")
            return cls(parsed.raw_id.hex(), challenge, fields)


class RelyingParty:
    """The server side of WebAuthn, for a site at a single URL.

    A `credential` contains a passkey's ID and public key, in hexadecimal.

    fido2 expects the server to store state between sending the options and receiving the response. That state can be
    derived from the challenge, so the methods that verify a response rebuild it instead. The caller must have verified
    the challenge first.
    """

    def __init__(self, public_url: str) -> None:
        """Bind passkeys to the hostname in `public_url`.

        Responses from any other origin, or from a cross-origin frame, are rejected. If there's no hostname, for example
        because the URL uses an IP address, every response is rejected.
        """
        self.host = get_passkey_host(public_url)
        # Browsers report the origin in lower case and without the default port.
        origin = public_url.lower().rstrip("/").removesuffix(":443")
        self._server = Fido2Server(
            webauthn.PublicKeyCredentialRpEntity(name=self.host, id=self.host),
            verify_origin=lambda reported: bool(self.host) and reported == origin,
            verify_top_origin=reject_cross_origin,
        )

    def build_creation_options(self, challenge: str, account_id: str, email: str, credentials: Sequence[str]) -> str:
        """Return the options for creating a passkey.

        A device that already has one of `credentials` won't create another.
        """
        options, _ = self._begin_creation(challenge, account_id, email, credentials)
        return json.dumps(dict(options.public_key))

    def request_options(self, challenge: str) -> str:
        """Return the options for signing in with any passkey registered on this server."""
        options, _ = self._begin_request(challenge)
        return json.dumps(dict(options.public_key))

    def verify_registration(self, response: WebAuthnResponse) -> str:
        """Verify a new passkey, and return its credential. Raises: PasskeyRefused."""
        with _reject_on_error():
            _, state = self._begin_creation(response.challenge, account_id="", email="", credentials=[])
            created = self._server.register_complete(state, response.fields).credential_data
            if created is None or created.credential_id.hex() != response.credential_id:
                raise PasskeyRefused
            return created.hex()

    def verify(self, response: WebAuthnResponse, credential: str) -> None:
        """Check that the passkey with this credential has signed the response. Raises: PasskeyRefused."""
        with _reject_on_error():
            _, state = self._begin_request(response.challenge)
            self._server.authenticate_complete(state, [_decode_credential(credential)], response.fields)

    def _begin_creation(self, challenge: str, account_id: str, email: str, credentials: Sequence[str]) -> Any:
        """Return fido2's options for a new passkey, and the state needed to verify the response.

        `credentials` are the account's existing passkeys. A device that already has one of them won't create another.
        """
        return self._server.register_begin(
            webauthn.PublicKeyCredentialUserEntity(id=account_id.encode(), name=email, display_name=email),
            credentials=[_decode_credential(credential) for credential in credentials],
            # A resident key identifies its account, so the user can sign in without typing an email address.
            resident_key_requirement=webauthn.ResidentKeyRequirement.REQUIRED,
            user_verification=USER_VERIFICATION,
            challenge=challenge.encode(),
        )

    def _begin_request(self, challenge: str) -> Any:
        return self._server.authenticate_begin(user_verification=USER_VERIFICATION, challenge=challenge.encode())


def _decode_credential(credential: str) -> webauthn.AttestedCredentialData:
    return webauthn.AttestedCredentialData(bytes.fromhex(credential))


@contextmanager
def _reject_on_error() -> Iterator[None]:
    """Convert any exception to PasskeyRefused. On malformed input, fido2 raises whatever its parsers raise."""
    try:
        yield
    except Exception as error:
        raise PasskeyRefused from error
