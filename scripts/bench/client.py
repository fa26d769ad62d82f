"""A benchmark client that transfers files using the product's own client library.

    client.py upload ADDRESS TOKEN PATH
    client.py download ADDRESS TOKEN FILE_ID          verifies the file and writes it to /dev/null
    client.py upload-http ADDRESS TOKEN PORT PATH     uses tus on the [web] port, like the web app
    client.py download-http ADDRESS TOKEN PORT FILE_ID
    client.py upload-dav ADDRESS TOKEN PORT KEY PATH  uses WebDAV; download-dav takes the same arguments

The process prints "ready" once its imports are done, starts when it reads a line from stdin, and prints its result as
one line of JSON.
"""

from __future__ import annotations

import base64
import http.client
import json
import mmap
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.transfers.file_download import Extent
from cloudgrpc.client.transfers.transfer import Transfers

if TYPE_CHECKING:
    from collections.abc import Callable

# The request size that the web app uses on a fast connection.
PATCH_BYTES = 64 << 20


def upload(session: Session, path: str) -> dict[str, object]:
    return {"file_id": Transfers(session).upload_file(Path(path)).file_id}


def download(session: Session, file_id: str) -> dict[str, object]:
    """Download a file to /dev/null, so that the client's disk does not affect the result."""
    transfers = Transfers(session)
    with Path("/dev/null").open("wb") as sink:
        info = transfers.copy_out(transfers.reader(file_id), sink, Extent())
    return {"size": info.file_size}


def upload_http(session: Session, port: str, path: str) -> dict[str, object]:
    size = str(Path(path).stat().st_size)
    headers = {
        "Tus-Resumable": "1.0.0",
        "Upload-Length": size,
        "Upload-Metadata": f"filename {base64.b64encode(Path(path).name.encode()).decode()}",
    }
    url = _request(session, port, "POST", "/uploads", headers=headers).headers["Location"]
    with Path(path).open("rb") as file:
        content = memoryview(mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ))
    for offset in range(0, len(content), PATCH_BYTES):
        headers |= {"Upload-Offset": str(offset), "Content-Type": "application/offset+octet-stream"}
        response = _request(session, port, "PATCH", url, headers=headers, body=content[offset : offset + PATCH_BYTES])
    return {"file_id": response.headers["Cloudgrpc-File-Id"]}


def download_http(session: Session, port: str, file_id: str) -> dict[str, object]:
    response = _request(session, port, "GET", f"/files/{file_id}/big", headers={})
    buffer = bytearray(1 << 20)
    return {"size": sum(iter(lambda: response.readinto(buffer), 0))}


def upload_dav(session: Session, port: str, key: str, path: str) -> dict[str, object]:
    with Path(path).open("rb") as file:
        content = memoryview(mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ))
    _request(session, port, "PUT", f"/dav/{Path(path).name}", headers={"Authorization": f"Bearer {key}"}, body=content)
    return {}


def download_dav(session: Session, port: str, key: str, path: str) -> dict[str, object]:
    response = _request(session, port, "GET", f"/dav/{Path(path).name}", headers={"Authorization": f"Bearer {key}"})
    buffer = bytearray(1 << 20)
    return {"size": sum(iter(lambda: response.readinto(buffer), 0))}


def _request(
    session: Session, port: str, verb: str, path: str, *, headers: dict[str, str], body: Any = None
) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection("127.0.0.1", int(port))
    connection.request(
        verb, path, body, {"Cookie": f"cloudgrpc-{port}={session.token}", "Sec-Fetch-Site": "none", **headers}
    )
    response = connection.getresponse()
    if response.status >= 300:
        raise RuntimeError(f"{verb} {path}: {response.read()!r}")
    return response


def main(words: list[str]) -> None:
    role, address, token, *rest = words
    roles: dict[str, Callable[..., dict[str, object]]] = {
        "upload": upload,
        "download": download,
        "upload-http": upload_http,
        "download-http": download_http,
        "upload-dav": upload_dav,
        "download-dav": download_dav,
    }
    transfer = roles[role]
    with Gateway(address) as gateway:
        print("ready", flush=True)
        sys.stdin.readline()
        started = time.perf_counter()
        cpu_s = time.process_time()
        result = transfer(Session(gateway, token), *rest)
        spent = {"seconds": time.perf_counter() - started, "cpu_s": time.process_time() - cpu_s}
    print(json.dumps({**result, **spent}), flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
