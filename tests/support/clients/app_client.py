"""A test client that sends the individual requests that a sync app makes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote
from xml.dom import minidom

import requests

from support.clients.dav_client import DavClient
from support.clients.grpc_user import CALL_S

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser

NAMESPACES = 'xmlns:d="DAV:" xmlns:oc="http://owncloud.org/ns" xmlns:nc="http://nextcloud.org/ns"'
PROPERTIES = """<d:prop>
  <d:getetag/><d:getlastmodified/><d:getcontentlength/><d:getcontenttype/><d:resourcetype/><oc:id/><oc:fileid/>
  <oc:permissions/><oc:size/><oc:favorite/><oc:share-types/><oc:owner-id/><oc:checksums/><oc:comments-unread/>
  <oc:data-fingerprint/><nc:has-preview/><nc:creation_time/><nc:upload_time/><nc:metadata-photos-size/><nc:lock-time/>
</d:prop>"""


def _text(node: Any) -> str:
    return node.data if node.nodeType == node.TEXT_NODE else " ".join(map(_text, node.childNodes))


class SyncAppClient(DavClient):
    """A client rooted at /remote.php/dav/files/USER that can also call the other routes that sync apps use."""

    agent = "Mozilla/5.0 (Linux) mirall/3.16.7 (Nextcloud)"

    def __init__(self, user: GrpcUser, **options: Any) -> None:
        super().__init__(user, **options)
        self.user_id = self.ocs("GET", "/cloud/user")["id"]
        self.root = f"/remote.php/dav/files/{self.user_id}"
        self.address = self.origin + self.root

    def send(self, verb: str, target: str, status: int, body: Any = None, **headers: str) -> requests.Response:
        """Send a request and check its status. `target` is an encoded path relative to the server's root."""
        http_headers = {name.replace("_", "-"): value for name, value in headers.items()}
        with requests.Session() as session:
            session.trust_env, session.headers["User-Agent"] = False, self.agent
            session.auth = (self.user.email, self.key) if self.key else None
            response = session.request(verb, self.origin + target, data=body, headers=http_headers, timeout=CALL_S)
        assert response.status_code == status, f"{verb} {target}: {response.status_code} {response.text[:500]}"
        return response

    def multistatus(self, verb: str, target: str, body: str = "", **headers: str) -> dict[str, dict[str, str]]:
        """Fetch a WebDAV multistatus response, and parse it like the iOS app.

        The app matches tags by their literal prefix, such as "d:", rather than by namespace. It only reads the first
        `propstat` of each resource.
        """
        reply = minidom.parseString(self.send(verb, target, 207, body.encode(), **headers).content)
        return {
            unquote(_text(element.getElementsByTagName("d:href")[0])).removeprefix(self.root): {
                value.nodeName: _text(value) for value in element.getElementsByTagName("d:prop")[0].childNodes
            }
            for element in reply.getElementsByTagName("d:response")
        }

    def browse(self, path: str, depth: str = "1") -> dict[str, dict[str, str]]:
        """List a path with the properties that the mobile apps request."""
        return self.multistatus(
            "PROPFIND", self.root + quote(path), f"<d:propfind {NAMESPACES}>{PROPERTIES}</d:propfind>", Depth=depth
        )

    def details(self, path: str) -> dict[str, str]:
        (properties,) = self.browse(path, "0").values()
        return properties

    def file_id(self, path: str) -> str:
        """Return a file's ID. Unlike `details`, this doesn't wait for a new image's dimensions."""
        body = f"<d:propfind {NAMESPACES}><d:prop><oc:fileid/></d:prop></d:propfind>"
        (properties,) = self.multistatus("PROPFIND", self.root + quote(path), body, Depth="0").values()
        return properties["oc:fileid"]

    def ocs(self, verb: str, path: str, status: int = 200, /, **form: object) -> Any:
        """Send an OCS request and return the data from its response."""
        response = self.send(verb, f"/ocs/v2.php{path}", status, form, OCS_APIRequest="true", Accept="application/json")
        return response.json()["ocs"]["data"]
