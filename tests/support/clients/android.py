"""A model of auto upload in the Nextcloud Android app, written from a description of its behaviour.

For each file, the app sends HEAD for the folder, HEAD for the file, and then either a single PUT or the file in parts.
It doesn't read the response until it has sent the whole body. After a 503, 404, 401 or a broken connection it retries
on the next run. After any other failure it gives up on the file.
"""

from __future__ import annotations

import base64
import hashlib
import http.client
import socket
import ssl
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from typing import TYPE_CHECKING
from urllib.parse import urlsplit
from xml.etree import ElementTree

from support.clients.app_client import NAMESPACES, PROPERTIES
from support.clients.grpc_user import CALL_S

if TYPE_CHECKING:
    from collections.abc import Callable

USER_AGENT = "Mozilla/5.0 (Android) Nextcloud-android/34.1.0"
PART_BYTES = 10_240_000
STEP_BYTES = 32 << 10  # also sizes the send buffer, so the byte count is close to a real connection's
CONNECTION_LOST = 0
RETRY_STATUSES = {503, 404, 401, CONNECTION_LOST}
FOLDER = "/Camera"
TAKEN_AT_S = 1_700_000_000


@dataclass(frozen=True)
class CameraFile:
    """A photo or video. `size` is the width and height as the app reads them, or None for a video."""

    name: str
    content: bytes = field(repr=False)
    size: tuple[int, int] | None = None


class AndroidAppModel:
    """A simulated Android app.

    `given_up` maps the name of each file that the app has abandoned to the HTTP status that caused it. `sent_bytes` is
    the total for all request bodies. `midway` is called halfway through the next body. If `loses_answer` is set, the
    connection breaks after the next file is sent.
    """

    def __init__(self, url: str, email: str, key: str, ca: str = "") -> None:
        self.waiting: list[CameraFile] = []
        self.given_up: dict[str, int] = {}
        self.sent_bytes = 0
        self.midway: Callable[[], object] | None = None
        self.loses_answer = False
        self.files, self.uploads = f"/remote.php/dav/files/{email}", f"/remote.php/dav/uploads/{email}"
        self._url = url
        password = base64.b64encode(f"{email}:{key}".encode()).decode()
        self._headers = {"User-Agent": USER_AGENT, "Authorization": f"Basic {password}"}
        host = urlsplit(url).netloc
        self._connection = (
            http.client.HTTPSConnection(host, timeout=CALL_S, context=ssl.create_default_context(cafile=ca))
            if ca
            else http.client.HTTPConnection(host, timeout=CALL_S)
        )

    def close(self) -> None:
        self._connection.close()

    def run(self, *new: CameraFile) -> None:
        """Try to upload each pending file once, as the app does whenever there is a new file."""
        self.waiting += new
        self.close()
        for shot in list(self.waiting):
            status = self._upload(shot)
            if status == 401:
                return
            if status not in RETRY_STATUSES:
                self.waiting.remove(shot)
                if status not in {201, 204}:
                    self.given_up[shot.name] = status

    def _upload(self, shot: CameraFile) -> int:
        folder, path = f"{self.files}{FOLDER}/", f"{self.files}{FOLDER}/{shot.name}"
        status, _ = self.request("HEAD", folder)
        if status == 404:
            status, _ = self.request("MKCOL", folder)
        if status not in {200, 201}:
            return -status or -1  # give up, whatever the failure was
        status, _ = self.request("HEAD", path)
        if status == 401:
            return status
        if status in {200, 403}:
            return self._compare(shot, path)
        times = {"X-OC-Mtime": str(TAKEN_AT_S), "X-OC-CTime": str(TAKEN_AT_S)}
        if len(shot.content) > PART_BYTES:
            status = self._send_parts(shot, {**times, "Destination": self._url + path})
        else:
            status, _ = self.request("PUT", path, shot.content, times)
        if self.loses_answer and status == 201:
            self.loses_answer = False
            return CONNECTION_LOST
        return status

    def _compare(self, shot: CameraFile, path: str) -> int:
        """Return 204 if the file with this name on the server is identical, or 409 for a conflict."""
        status, xml = self.request("PROPFIND", path, f"<d:propfind {NAMESPACES}>{PROPERTIES}</d:propfind>".encode())
        if status != 207:
            return status if status in RETRY_STATUSES else 409
        props = {element.tag.rpartition("}")[2]: element.text or "" for element in ElementTree.fromstring(xml).iter()}
        is_same = (
            props["getcontentlength"] == str(len(shot.content))
            and parsedate_to_datetime(props["getlastmodified"]).timestamp() == TAKEN_AT_S == int(props["creation_time"])
            and shot.size in {None, (int(props.get("width", 0)), int(props.get("height", 0)))}
        )
        return 204 if is_same else 409

    def _send_parts(self, shot: CameraFile, final_headers: dict[str, str]) -> int:
        """Upload in parts, resuming from the sizes of the listed parts. Never send the total length or DELETE."""
        folder = f"{self.uploads}/{hashlib.md5(shot.name.encode()).hexdigest()}"
        part_headers = {"Destination": final_headers["Destination"]}
        self.request("MKCOL", folder, headers=part_headers)
        status, xml = self.request("PROPFIND", folder, headers={"Depth": "1"})
        if status != 207:
            return status
        sizes = [int(element.text or "") for element in ElementTree.fromstring(xml).iter("{DAV:}getcontentlength")]
        for number, start in enumerate(range(sum(sizes), len(shot.content), PART_BYTES), len(sizes) + 1):
            status, _ = self.request(
                "PUT", f"{folder}/{number:06}", shot.content[start : start + PART_BYTES], part_headers
            )
            if status != 201:
                return status
        return self.request("MOVE", f"{folder}/.file", headers=final_headers)[0]

    def request(
        self, verb: str, path: str, body: bytes = b"", headers: dict[str, str] | None = None
    ) -> tuple[int, bytes]:
        """Send a request. Like the app's library, retry it if it has no body and a reused connection was closed."""
        connection, is_reused = self._connection, self._connection.sock is not None
        try:
            connection.putrequest(verb, path)
            for name, value in {**self._headers, "Depth": "0", **(headers or {}), "Content-Length": len(body)}.items():
                connection.putheader(name, str(value))
            connection.endheaders()
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, STEP_BYTES * 2)
            for start in range(0, len(body), STEP_BYTES):
                if verb == "PUT" and self.midway and start >= len(body) // 2:
                    callback, self.midway = self.midway, None
                    callback()
                connection.send(piece := body[start : start + STEP_BYTES])
                self.sent_bytes += len(piece)
            response = connection.getresponse()
            return response.status, response.read()
        except OSError, http.client.HTTPException:
            self.close()
            return self.request(verb, path, body, headers) if is_reused and not body else (CONNECTION_LOST, b"")
