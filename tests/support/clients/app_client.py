"""Send the single requests of a sync app, for tests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import requests

from support.clients.dav_client import Dav
from support.clients.grpc_user import CALL_S

if TYPE_CHECKING:
    from support.clients.grpc_user import User


class App(Dav):
    """A client below /remote.php/dav/files/USER, which also reaches the apps' other routes."""

    def __init__(self, user: User, **options: Any) -> None:
        super().__init__(user, **options)
        self.user_id = self.ocs("GET", "/cloud/user")["id"]
        self.root = f"/remote.php/dav/files/{self.user_id}"
        self.address = self.origin + self.root

    def send(self, verb: str, target: str, status: int, body: Any = None, **headers: str) -> requests.Response:
        """Send a request for an encoded path from the server's root, and check its status."""
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        with requests.Session() as session:
            session.trust_env = False
            session.auth = (self.user.email, self.key) if self.key else None
            answer = session.request(verb, self.origin + target, data=body, headers=named, timeout=CALL_S)
        assert answer.status_code == status, f"{verb} {target}: {answer.status_code} {answer.text[:500]}"
        return answer

    def ocs(self, verb: str, path: str, status: int = 200, **form: object) -> Any:
        """Return the data of an answer of OCS."""
        answer = self.send(verb, f"/ocs/v2.php{path}", status, form, OCS_APIRequest="true", Accept="application/json")
        return answer.json()["ocs"]["data"]
