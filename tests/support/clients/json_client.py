"""Call a gateway's JSON API the way the web app does."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import requests

from support.processes.program import HOST

if TYPE_CHECKING:
    from support.clusters.cluster import LocalCluster

CALL_S = 60.0


class WebClient:
    """A browser with its own cookie jar, initially signed out. The cluster needs the `web_port` setting."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.cluster = cluster
        self.address = f"http://{HOST}:{cluster.settings['web_port']}"
        self.session = requests.Session()
        self.session.headers["Origin"] = self.address

    def post(self, method: str, **options: Any) -> requests.Response:
        return self.session.post(f"{self.address}/api/{method}", timeout=CALL_S, **options)

    def get(self, path: str, **options: Any) -> requests.Response:
        return self.session.get(f"{self.address}{path}", timeout=CALL_S, **options)

    def call(self, method: str, **fields: Any) -> dict[str, Any]:
        """Call an RPC and return its response. Raise AssertionError if it fails."""
        response = self.post(method, json=fields)
        assert response.ok, response.text
        body: dict[str, Any] = response.json()
        return body

    def error(self, method: str, **fields: Any) -> tuple[int, dict[str, Any]]:
        """Call an RPC that must fail, and return the HTTP status and the error."""
        response = self.post(method, json=fields)
        assert not response.ok, response.text
        return response.status_code, response.json()

    def sign_in(self, email: str, **fields: Any) -> dict[str, Any]:
        """Sign in, creating the account if it doesn't exist yet."""
        token = self.cluster.verify_email(email)
        request = {"email": email, "verificationToken": token, **fields}
        response = self.post("AuthService/Login", json=request)
        if response.status_code == 404:
            return self.call("AuthService/Enroll", fullName="Test Person", **request)
        assert response.ok, response.text
        return dict(response.json())
