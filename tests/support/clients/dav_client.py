"""Send individual WebDAV requests with an access key."""

from __future__ import annotations

import secrets
import socket
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote
from xml.etree import ElementTree

import requests

from support.clients.grpc_user import CALL_S
from support.program import HOST

if TYPE_CHECKING:
    from support.clients.grpc_user import User

NAMES = (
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
LOCK = (
    '<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype>'
    "<owner><href>PC\\ada</href></owner></lockinfo>"
)


class Dav:
    """A WebDAV client with a new access key.

    Paths are relative to `root` and aren't URL-encoded. `options`: the access key's options.
    """

    agent = "a file manager"

    def __init__(self, user: User, root: str = "/dav", **options: Any) -> None:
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
            answer = session.request(
                verb,
                self.address + quote(path),
                data=body.encode() if isinstance(body, str) else body,
                headers={name.replace("_", "-"): value for name, value in headers.items()},
                auth=(self.user.email, self.key),
                timeout=CALL_S,
            )
        assert answer.status_code == status, f"{verb} {path}: {answer.status_code} {answer.text[:500]}"
        return answer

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
                one.tag.removeprefix("{DAV:}"): "".join(one.itertext())
                for one in response.iterfind("{DAV:}propstat[{DAV:}status='HTTP/1.1 200 OK']/{DAV:}prop/*")
            }
            for response in ElementTree.fromstring(self("PROPFIND", path, 207, body, Depth=depth).content)
        }

    def properties(self, path: str, wanted: str = "") -> dict[str, str]:
        (found,) = self.find(path, "0", wanted).values()
        return found

    def checksums(self, path: str, depth: str = "1") -> dict[str, str]:
        """Send the same PROPFIND as rclone, and return each file's checksums, keyed by file name."""
        reply = ElementTree.fromstring(self("PROPFIND", path, 207, RCLONE_PROPFIND, Depth=depth).content)
        found = {one.findtext(".//{DAV:}displayname", ""): one.findtext(".//{*}checksums/{*}checksum") for one in reply}
        return {name: text for name, text in found.items() if text}

    def patch(self, path: str, xml: str, status: int = 207, **headers: str) -> list[int]:
        """Set properties, and return the status codes in the response."""
        body = f'<D:propertyupdate xmlns:D="DAV:"><D:set><D:prop>{xml}</D:prop></D:set></D:propertyupdate>'
        reply = ElementTree.fromstring(self("PROPPATCH", path, status, body, **headers).content)
        return sorted(int(str(one.text).split()[1]) for one in reply.iter("{DAV:}status"))

    def lock(self, path: str, status: int = 200, **headers: str) -> str:
        """Create a lock and return its token, in angle brackets."""
        return self("LOCK", path, status, LOCK, **headers).headers.get("Lock-Token", "")

    def connect(self, head: str) -> socket.socket:
        """Send a raw request line and headers, and return the socket."""
        line = socket.create_connection((HOST, self.port), CALL_S)
        line.sendall(f"{head}\r\nHost: {HOST}\r\nAuthorization: Bearer {self.key}\r\n\r\n".encode())
        return line
