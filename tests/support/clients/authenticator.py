"""A software passkey authenticator for tests that don't use a browser."""

from __future__ import annotations

import hashlib
import json
from typing import TYPE_CHECKING, Any

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from fido2 import webauthn
from fido2.cose import ES256
from fido2.utils import websafe_decode, websafe_encode

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, GrpcUser

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

PAGE = "https://drive.example.org"
FLAG = webauthn.AuthenticatorData.FLAG


class Authenticator:
    """A software passkey. The same `name` always gives the same passkey. `page` is the web page's origin."""

    def __init__(self, name: str, page: str = PAGE) -> None:
        self.id, self.page, self.flags = hashlib.sha256(name.encode()).digest(), page, FLAG.UP | FLAG.UV
        self.key = ec.derive_private_key(int.from_bytes(self.id[:16]), ec.SECP256R1())

    def create_credential(self, challenge: bytes) -> str:
        key = ES256.from_cryptography_key(self.key.public_key())
        data = self._data(FLAG.AT, webauthn.AttestedCredentialData.create(bytes(16), self.id, key))
        client = webauthn.CollectedClientData.create("webauthn.create", challenge, self.page)
        return self._json(clientDataJSON=client, attestationObject=webauthn.AttestationObject.create("none", data, {}))

    def sign_new_challenge(self, cluster: LocalCluster) -> str:
        return self.sign_challenge(cluster.auth.BeginPasskey(pb.BeginPasskeyRequest(), timeout=CALL_S).options)

    def sign_challenge(self, options: str) -> str:
        """Sign the challenge in the options returned by BeginPasskey."""
        client, data = (
            webauthn.CollectedClientData.create("webauthn.get", parse_challenge(options), self.page),
            self._data(),
        )
        signature = self.key.sign(data + client.hash, ec.ECDSA(hashes.SHA256()))
        return self._json(clientDataJSON=client, authenticatorData=data, signature=signature)

    def add_to(self, user: GrpcUser) -> Authenticator:
        add_passkey(user, self.create_credential(parse_challenge(list_passkeys(user).options)))
        return self

    def log_in(self, cluster: LocalCluster, email: str = "") -> GrpcUser:
        return log_in(cluster, self.sign_new_challenge(cluster), email)

    def _data(self, flag: Any = 0, credential: bytes = b"") -> Any:
        host = self.page.partition("//")[2].partition(":")[0]
        return webauthn.AuthenticatorData.create(
            hashlib.sha256(host.encode()).digest(), self.flags | flag, 0, credential
        )

    def _json(self, **response: bytes) -> str:
        encoded_id, encoded = websafe_encode(self.id), {key: websafe_encode(value) for key, value in response.items()}
        return json.dumps({"id": encoded_id, "rawId": encoded_id, "type": "public-key", "response": encoded})


def parse_challenge(options: str) -> bytes:
    return websafe_decode(json.loads(options)["challenge"])


def list_passkeys(user: GrpcUser) -> pb.ListPasskeysResponse:
    return user.cluster.auth.ListPasskeys(pb.ListPasskeysRequest(session_token=user.token), timeout=CALL_S)


def add_passkey(user: GrpcUser, passkey: str) -> None:
    user.cluster.auth.AddPasskey(pb.AddPasskeyRequest(session_token=user.token, passkey=passkey), timeout=CALL_S)


def log_in(cluster: LocalCluster, passkey: str, email: str = "") -> GrpcUser:
    response = cluster.auth.Login(pb.LoginRequest(email=email, passkey=passkey), timeout=CALL_S)
    return GrpcUser(cluster, email, response.user_id, response.session_token)
