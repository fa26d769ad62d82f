"""Two OpenID Connect providers on loopback, with the same interface.

`CertifiedProvider` is oidc-provider from npm, which deno downloads on first use. `FakeProvider` runs in a thread and is
cheap enough for CI. It puts the email address in the ID token, as Google does, while the other only has it in UserInfo.
"""

from __future__ import annotations

import base64
import hashlib
import json
import os
import secrets
import subprocess
import sys
import threading
import time
from abc import ABC, abstractmethod
from contextlib import suppress
from pathlib import Path
from typing import Any, Self
from urllib.parse import parse_qsl, unquote, urlencode, urljoin, urlsplit

import jwt
import requests
from cryptography.hazmat.primitives.asymmetric import rsa
from werkzeug import Request, Response
from werkzeug.serving import make_server

from support.processes.program import HOST, PATIENCE_S, free_port
from support.runs.waiting import wait_until

CLIENT_ID = "cloudgrpc"
# Includes characters that must be URL-encoded in the Authorization header.
CLIENT_SECRET = "a secret: 100% +safe/"
NAME = "Acme ID"
PROGRAM = Path(__file__).with_name("oidc_provider")


class OidcProvider(ABC):
    """A provider with one client, the web app at `public_url`.

    `users` has each subject's claims, and `overrides` replaces claims in the ID tokens that it issues.
    """

    def __init__(self, public_url: str, folder: Path) -> None:
        self.port = free_port()
        self.issuer = f"http://{HOST}:{self.port}"
        self.public_url = public_url
        self.redirect_uri = f"{public_url}/signin/oidc"
        self.folder = folder
        self.users: dict[str, dict[str, object]] = {}
        self.overrides: dict[str, object] = {}
        self._create_key()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @abstractmethod
    def start(self) -> None: ...

    @abstractmethod
    def stop(self) -> None: ...

    @abstractmethod
    def authorize(self, url: str, subject: str) -> str:
        """Sign in at an authorisation URL, and return the query string of the redirect to the web app."""

    def settings(self) -> dict[str, object]:
        """Return the settings for a cluster that uses this provider."""
        return {
            "web_public_url": self.public_url,
            "oidc_issuer": self.issuer,
            "oidc_client_id": CLIENT_ID,
            "oidc_client_secret": CLIENT_SECRET,
            "oidc_name": NAME,
        }

    def add_user(self, email: str = "", *, is_verified: bool = True, name: str = "Aïcha Ndi") -> str:
        """Add a user, and return their subject. The default email address is SUBJECT@example.org."""
        subject = f"user{secrets.token_hex(6)}"
        email = email or f"{subject}@example.org"
        self.users[subject] = {"email": email, "email_verified": is_verified, "name": name}
        return subject

    def rotate_key(self) -> None:
        self.stop()
        self._create_key()
        self.start()

    def _create_key(self) -> None:
        self.key = rsa.generate_private_key(65537, 2048)
        self.key_id = secrets.token_hex(4)

    def _to_jwk(self, key: Any) -> dict[str, Any]:
        fields = jwt.algorithms.RSAAlgorithm.to_jwk(key, as_dict=True)
        del fields["key_ops"]
        return {**fields, "kid": self.key_id, "use": "sig"}


class CertifiedProvider(OidcProvider):
    def start(self) -> None:
        self._save_state()
        deno = [str(Path(sys.executable).with_name("deno"))]
        environment = {**os.environ, "NO_COLOR": "1", "DENO_NO_UPDATE_CHECK": "1"}
        subprocess.run([*deno, "install", "--quiet"], cwd=PROGRAM, env=environment, check=True)
        permissions = [f"--allow-net={HOST}:{self.port}", "--allow-read", "--allow-env", "--no-prompt"]
        command = [*deno, "run", *permissions, "main.js", str(self.folder / "provider.json")]
        self._process = subprocess.Popen(command, cwd=PROGRAM, env=environment)
        try:
            wait_until(self._is_ready)
        except BaseException:
            self.stop()
            raise

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()

    def add_user(self, email: str = "", *, is_verified: bool = True, name: str = "Aïcha Ndi") -> str:
        subject = super().add_user(email, is_verified=is_verified, name=name)
        self._save_state()
        return subject

    def authorize(self, url: str, subject: str) -> str:
        self._save_state()
        with requests.Session() as browser:
            sign_in_page = browser.get(url, timeout=PATIENCE_S)
            assert "Username" in sign_in_page.text, sign_in_page.text
            response = browser.post(sign_in_page.url, {"login": subject}, allow_redirects=False, timeout=PATIENCE_S)
            resume_url = urljoin(self.issuer, response.headers["Location"])
            target = browser.get(resume_url, allow_redirects=False, timeout=PATIENCE_S).headers["Location"]
        assert target.startswith(f"{self.redirect_uri}?"), target
        return urlsplit(target).query

    def _save_state(self) -> None:
        client = {"client_id": CLIENT_ID, "client_secret": CLIENT_SECRET, "redirect_uris": [self.redirect_uri]}
        state = {"issuer": self.issuer, "client": client, "key": self._to_jwk(self.key)}
        state |= {"users": self.users, "overrides": self.overrides}
        (self.folder / "provider.json").write_text(json.dumps(state))

    def _is_ready(self) -> bool:
        assert self._process.poll() is None, "the provider has exited"
        with suppress(requests.ConnectionError):
            return requests.get(f"{self.issuer}/jwks", timeout=PATIENCE_S).ok
        return False


class FakeProvider(OidcProvider):
    """`metadata` and `userinfo` replace fields in those responses, and `sign` turns claims into an ID token.

    `responses` replaces the whole response for a path.
    """

    def __init__(self, public_url: str, folder: Path) -> None:
        super().__init__(public_url, folder)
        self.metadata: dict[str, object] = {}
        self.userinfo: dict[str, object] = {}
        self.responses: dict[str, Response] = {}
        self.sign = lambda claims: jwt.encode(claims, jwt.Key.load(self.key, "RS256"), headers={"kid": self.key_id})
        self._requests_by_code: dict[str, dict[str, str]] = {}

    def start(self) -> None:
        self._server = make_server(HOST, self.port, Request.application(self._respond))
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.02,))
        self._thread.start()

    def stop(self) -> None:
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()

    def authorize(self, url: str, subject: str) -> str:
        request = dict(parse_qsl(urlsplit(url).query))
        assert (request["client_id"], request["redirect_uri"]) == (CLIENT_ID, self.redirect_uri)
        code = secrets.token_hex(8)
        self._requests_by_code[code] = {**request, "sub": subject}
        return urlencode({"code": code, "state": request["state"], "iss": self.issuer})

    def _respond(self, request: Request) -> Response:
        if request.path in self.responses:
            return self.responses[request.path]
        match request.path:
            case "/.well-known/openid-configuration" | "/index.php/discovery":
                names = ("authorization_endpoint", "token_endpoint", "userinfo_endpoint", "jwks_uri")
                return _json(
                    {"issuer": self.issuer} | {name: f"{self.issuer}/{name}" for name in names} | self.metadata
                )
            case "/jwks_uri":
                return _json({"keys": [self._to_jwk(self.key.public_key())]})
            case "/token_endpoint":
                return self._issue_tokens(request)
            case "/userinfo_endpoint":
                return _json(self.userinfo)
        return Response(status=404)

    def _issue_tokens(self, request: Request) -> Response:
        if "token_endpoint_auth_methods_supported" in self.metadata:
            credentials = request.form.get("client_id"), request.form.get("client_secret")
        else:
            credentials = unquote(request.authorization.username), unquote(request.authorization.password)
        if credentials != (CLIENT_ID, CLIENT_SECRET):
            return _json({"error": "invalid_client"}, 401)
        authorized = self._requests_by_code.pop(request.form["code"], None)
        digest = hashlib.sha256(request.form["code_verifier"].encode()).digest()
        if not authorized or authorized["code_challenge"] != base64.urlsafe_b64encode(digest).decode().rstrip("="):
            return _json({"error": "invalid_grant"}, 400)
        subject, now_s = authorized["sub"], int(time.time())
        claims = {"iss": self.issuer, "aud": CLIENT_ID, "sub": subject, "iat": now_s, "exp": now_s + 3600}
        claims |= {"nonce": authorized["nonce"], **self.users[subject], **self.overrides}
        present = {name: value for name, value in claims.items() if value is not None}
        return _json({"id_token": self.sign(present), "access_token": "token"})


def _json(body: object, status: int = 200) -> Response:
    return Response(json.dumps(body), status, content_type="application/json")
