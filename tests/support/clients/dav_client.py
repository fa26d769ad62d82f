"""Send individual WebDAV requests with an access key."""

from __future__ import annotations

import secrets
import socket
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote
from xml.etree import ElementTree

import requests

from support.clients.grpc_user import CALL_S
from support.processes.program import HOST

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser

TRICKY_NAMES = (
    *(
        "two  words.txt",
        "Élève à Yaoundé.pdf",
        "cafe\u0301",
        "日本語 😀",
        "שלום",
        "100% a%20b%2F",
        "a+b&c=d;e,f",
        "#1?",
    ),
    *("<b>'x'\"]]>", "back\\slash", " edges ", "dot.", ".hidden", "-rf", "a:b*[c]{d}|~$", "Case", "case", "n" * 200),
)
# The body of rclone's PROPFIND with vendor=owncloud.
RCLONE_PROPFIND = """<?xml version="1.0"?>
<d:propfind  xmlns:d="DAV:" xmlns:oc="http://owncloud.org/ns" xmlns:nc="http://nextcloud.org/ns">
 <d:prop>
  <d:displayname />
  <d:getlastmodified />
  <d:getcontentlength />
  <d:resourcetype />
  <oc:checksums />
  <oc:permissions />
 </d:prop>
</d:propfind>
"""
LOCK_BODY = (
    '<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype>'
    "<owner><href>PC\\ada</href></owner></lockinfo>"
)


class DavClient:
    """A WebDAV client with a new access key.

    Paths are relative to `root` and aren't URL-encoded. `options`: the access key's options.
    """

    agent = "a file manager"
    checksums_request = RCLONE_PROPFIND

    def __init__(self, user: GrpcUser, root: str = "/dav", **options: Any) -> None:
        self.root = root
        self.user = user
        self.key_name = secrets.token_hex(4)
        self.key = user.add_key(self.key_name, **options).key
        self.port = int(str(user.cluster.settings["web_port"]))
        self.origin = f"http://{HOST}:{self.port}"
        self.address = f"{self.origin}{root}"

    def __call__(self, verb: str, path: str, status: int, body: Any = None, **headers: str) -> requests.Response:
        """Send a request and check the response status.

        Underscores in header names become hyphens. `to` is the path for the Destination header.
        """
        if "to" in headers:
            headers["Destination"] = self.address + quote(headers.pop("to"))
        with requests.Session() as session:
            session.trust_env, session.headers["User-Agent"] = False, self.agent
            response = session.request(
                verb,
                self.address + quote(path),
                data=body.encode() if isinstance(body, str) else body,
                headers={name.replace("_", "-"): value for name, value in headers.items()},
                auth=(self.user.email, self.key),
                timeout=CALL_S,
            )
        assert response.status_code == status, f"{verb} {path}: {response.status_code} {response.text[:500]}"
        return response

    def read(self, path: str) -> bytes:
        return self("GET", path, 200).content

    def find(self, path: str, depth: str = "1", wanted: str = "") -> dict[str, dict[str, str]]:
        """Return the text of each existing property, keyed by path and then by property name.

        `wanted`: space-separated names in the DAV: namespace, or "" for all properties.
        """
        names = "".join(f"<{name}/>" for name in wanted.split())
        body = names and f'<propfind xmlns="DAV:"><prop>{names}</prop></propfind>'
        return {
            unquote(response.findtext("{DAV:}href", "")).removeprefix(self.root): {
                element.tag.removeprefix("{DAV:}"): "".join(element.itertext())
                for element in response.iterfind("{DAV:}propstat[{DAV:}status='HTTP/1.1 200 OK']/{DAV:}prop/*")
            }
            for response in ElementTree.fromstring(self("PROPFIND", path, 207, body, Depth=depth).content)
        }

    def properties(self, path: str, wanted: str = "") -> dict[str, str]:
        (properties,) = self.find(path, "0", wanted).values()
        return properties

    def checksums(self, path: str, depth: str = "1") -> dict[str, str]:
        """Send the same PROPFIND as rclone, and return each file's checksums, keyed by file name."""
        reply = ElementTree.fromstring(self("PROPFIND", path, 207, self.checksums_request, Depth=depth).content)
        by_name = {
            element.findtext(".//{DAV:}displayname", ""): element.findtext(".//{*}checksums/{*}checksum")
            for element in reply
        }
        return {name: text for name, text in by_name.items() if text}

    def patch(self, path: str, xml: str, status: int = 207, **headers: str) -> list[int]:
        """Set properties, and return the status codes in the response."""
        body = f'<D:propertyupdate xmlns:D="DAV:"><D:set><D:prop>{xml}</D:prop></D:set></D:propertyupdate>'
        reply = ElementTree.fromstring(self("PROPPATCH", path, status, body, **headers).content)
        return sorted(int(str(element.text).split()[1]) for element in reply.iter("{DAV:}status"))

    def lock(self, path: str, status: int = 200, **headers: str) -> str:
        """Create a lock and return its token, in angle brackets."""
        return self("LOCK", path, status, LOCK_BODY, **headers).headers.get("Lock-Token", "")

    def connect(self, head: str) -> socket.socket:
        """Send a raw request line and headers, and return the socket."""
        sock = socket.create_connection((HOST, self.port), CALL_S)
        sock.sendall(f"{head}\r\nHost: {HOST}\r\nAuthorization: Bearer {self.key}\r\n\r\n".encode())
        return sock
