"""Record the requests that real programs send when they save a file on a mounted drive.

  .venv/bin/python tests/files/saves/record.py [NAME...]

This overwrites the recordings in this folder, which `tests/files/test_saves.py` replays. It needs root, /dev/fuse and
the Debian packages davfs2, rclone, vim, keepassxc, libreoffice-writer and python3-uno. Each line has the request
method, the response status and the file name. Content 0 is empty, and content 1 is the original. Read requests are
omitted.
"""

from __future__ import annotations

import http.client
import re
import shlex
import sys
import tempfile
import threading
import time
from contextlib import closing
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import unquote, urlsplit

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.mounts import davfs2, rclone_mount, rclone_options, run
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import HOST, free_port
from support.runs.reaper import Reaper

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import AbstractContextManager

    Mount = Callable[[Path, str, str], AbstractContextManager[Path]]

HERE = Path(__file__).resolve().parent
SAVES = 3
PAUSE_S = 2  # between saves; longer than the mounts' upload delay
OFFICE = f"""
import subprocess, sys, time, uno
from com.sun.star.connection import NoConnectException
office = subprocess.Popen(["soffice", "--headless", "--norestore", "--accept=pipe,name=saves;urp;"])
local = uno.getComponentContext()
resolver = local.ServiceManager.createInstanceWithContext("com.sun.star.bridge.UnoUrlResolver", local)
while True:
    try:
        context = resolver.resolve("uno:pipe,name=saves;urp;StarOffice.ComponentContext")
        break
    except NoConnectException:
        time.sleep(0.5)
desktop = context.ServiceManager.createInstanceWithContext("com.sun.star.frame.Desktop", context)
try:
    document = desktop.loadComponentFromURL(uno.systemPathToFileUrl(sys.argv[1]), "_blank", 0, ())
    for number in range({SAVES}):
        document.Text.End.String = f"save {{number}}"
        document.store()
        time.sleep({PAUSE_S})
    document.close(True)
finally:
    desktop.terminate()
    office.wait()
"""


class RecordingProxy(ThreadingHTTPServer):
    """A proxy that records one line per write request. File contents and lock tokens are replaced by numbers."""

    def __init__(self, dav: DavClient, original: bytes) -> None:
        super().__init__((HOST, 0), RecordingProxyHandler)
        self.gateway_port = dav.port
        self.address = f"http://{HOST}:{self.server_port}/dav"
        self.lines: list[str] = []
        self.cuts_next_upload = False
        self._contents, self._tokens = [b"", original], [""]
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def record_request(self, request: RecordingProxyHandler, body: bytes, reply: http.client.HTTPResponse) -> None:
        fields = [request.command, str(reply.status), _file_name(request.path)]
        if request.command == "PUT":
            fields.append(f"content={_assign_number(self._contents, body)}")
        if to := request.headers["Destination"]:
            fields.append(f"to={_file_name(to)}")
        lock_tokens = re.findall("<opaquelocktoken:.*?>", f"{request.headers['If']} {request.headers['Lock-Token']}")
        fields += [f"token={_assign_number(self._tokens, token)}" for token in lock_tokens]
        if token := reply.headers["Lock-Token"]:
            fields.append(f"gets={_assign_number(self._tokens, token)}")
        fields += [f"{name}={request.headers[name]}" for name in ("Overwrite", "X-OC-Mtime") if name in request.headers]
        if request.command not in {"GET", "HEAD", "OPTIONS", "PROPFIND", "MKCOL"}:
            self.lines.append(shlex.join(fields))


class RecordingProxyHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: RecordingProxy

    def __getattr__(self, name: str) -> Any:
        if not name.startswith("do_"):
            raise AttributeError(name)
        return self._forward

    def log_message(self, *_: Any) -> None:
        pass

    def _forward(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        while self.headers["Transfer-Encoding"]:
            piece = self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]
            body += piece
            if not piece:
                del self.headers["Transfer-Encoding"]
        if self.command == "PUT" and self.server.cuts_next_upload:
            self.server.cuts_next_upload, self.close_connection = False, True
            self.server.lines.append(f"CUT 0 {_file_name(self.path)}")
            return
        with closing(http.client.HTTPConnection(HOST, self.server.gateway_port)) as gateway:
            gateway.request(self.command, self.path, body, dict(self.headers))
            reply = gateway.getresponse()
            response_body = reply.read()
        self.server.record_request(self, body, reply)
        self.send_response_only(reply.status)
        for name, value in reply.getheaders():
            if name.lower() != "transfer-encoding":
                self.send_header(name, value)
        if "Content-Length" not in reply.headers:
            self.send_header("Content-Length", str(len(response_body)))
        self.end_headers()
        self.wfile.write(response_body)


def _file_name(address: str) -> str:
    return unquote(urlsplit(address).path).rpartition("/")[2]


def _assign_number(known: list[Any], value: object) -> int:
    if value not in known:
        known.append(value)
    return known.index(value)


def libreoffice(home: Path, path: Path) -> None:
    run(home, "/usr/bin/python3", "-c", OFFICE, path)


def keepassxc(home: Path, path: Path) -> None:
    for number in range(SAVES):
        run(home, "keepassxc-cli", "add", path, f"entry{number}", typed="secret\n")
        time.sleep(PAUSE_S)


def vim(home: Path, path: Path) -> None:
    save = f"normal! Aword\nwrite\nsleep {PAUSE_S}\n"
    # Without clearing backupskip, vim doesn't back up files under /tmp.
    (home / "steps.vim").write_text(f"set backupskip= updatecount=200\nedit {path}\n{save * SAVES}quit\n")
    run(home, "vim", "-N", "-u", "NONE", "--not-a-term", "-S", "steps.vim")


def sed(home: Path, path: Path) -> None:
    for _ in range(SAVES):
        run(home, "sed", "-i", "s/$/ word/", path)
        time.sleep(PAUSE_S)


def edit(
    program: Callable[[Path, Path], None], mount: Mount, home: Path, name: str, to: RecordingProxy, key: str
) -> None:
    with mount(home, to.address, key) as mounted:
        program(home, mounted / name)
        time.sleep(PAUSE_S)


def copy_over_flaky_connection(home: Path, name: str, to: RecordingProxy, key: str) -> None:
    for number in range(SAVES):
        (home / "new").write_text("word " * (number + 2))
        to.cuts_next_upload = True
        run(home, "rclone", "copyto", "new", f":webdav:{name}", *rclone_options(to.address, key))


def rclone(*options: str) -> Mount:
    return lambda home, address, key: rclone_mount(home, address, key, *options)


DELAYED, IMMEDIATE = partial(davfs2, delay_s=1), davfs2
CACHED, UNCACHED = rclone("--vfs-cache-mode=writes", "--vfs-write-back=1s"), rclone()
SESSIONS = {
    "libreoffice-davfs2": ("report.odt", partial(edit, libreoffice, DELAYED)),
    "libreoffice-davfs2-at-once": ("report.odt", partial(edit, libreoffice, IMMEDIATE)),
    "libreoffice-rclone": ("report.odt", partial(edit, libreoffice, CACHED)),
    "keepassxc-davfs2": ("passwords.kdbx", partial(edit, keepassxc, DELAYED)),
    "keepassxc-davfs2-at-once": ("passwords.kdbx", partial(edit, keepassxc, IMMEDIATE)),
    "keepassxc-rclone-uncached": ("passwords.kdbx", partial(edit, keepassxc, UNCACHED)),
    "vim-davfs2": ("notes.txt", partial(edit, vim, DELAYED)),
    "vim-davfs2-at-once": ("notes.txt", partial(edit, vim, IMMEDIATE)),
    "vim-rclone": ("notes.txt", partial(edit, vim, CACHED)),
    "sed-davfs2": ("list.txt", partial(edit, sed, DELAYED)),
    "sed-davfs2-at-once": ("list.txt", partial(edit, sed, IMMEDIATE)),
    "sed-rclone-uncached": ("list.txt", partial(edit, sed, UNCACHED)),
    "rclone-retry": ("list.txt", copy_over_flaky_connection),
}


def make_original(home: Path, name: str) -> bytes:
    path = home / name
    if path.suffix == ".kdbx" and not path.exists():
        run(home, "keepassxc-cli", "db-create", "--set-password", "-t", "100", path, typed="secret\nsecret\n")
    elif not path.exists():
        path.with_suffix(".txt").write_text("text\n")
        if path.suffix == ".odt":
            run(home, "soffice", "--headless", "--convert-to", "odt", path.with_suffix(".txt"))
    return path.read_bytes()


def record(
    cluster: LocalCluster, home: Path, name: str, session: Callable[[Path, str, RecordingProxy, str], None]
) -> str:
    dav, original = DavClient(new_user(cluster)), make_original(home, name)
    dav("PUT", f"/{name}", 201, original)
    with RecordingProxy(dav, original) as recorder:
        session(home, name, recorder, dav.key)
        recorder.shutdown()
    return "\n".join([f"# {name} as recorded by record.py", *recorder.lines, ""])


def main() -> None:
    with closing(Reaper()), tempfile.TemporaryDirectory() as folder:
        home = Path(folder)
        with closing(LocalCluster(home / "cluster", nodes=1, capacity_gb=100, web_port=free_port(), **IDLE)) as cluster:
            cluster.start()
            for name in sys.argv[1:] or SESSIONS:
                (HERE / f"{name}.txt").write_text(record(cluster, home, *SESSIONS[name]))


if __name__ == "__main__":
    main()
