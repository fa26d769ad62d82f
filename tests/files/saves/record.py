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

from support.clients.dav_client import Dav
from support.clients.file_transfers import someone
from support.clients.mounts import davfs2, rclone_mount, rclone_options, run
from support.cluster import Cluster
from support.program import HOST, free_port
from support.reaper import Reaper
from support.settings import CALM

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


class Recorder(ThreadingHTTPServer):
    """A proxy that records one line per write request. File contents and lock tokens are replaced by numbers."""

    def __init__(self, dav: Dav, original: bytes) -> None:
        super().__init__((HOST, 0), Forwarder)
        self.gateway_port = dav.port
        self.address = f"http://{HOST}:{self.server_port}/dav"
        self.lines: list[str] = []
        self.cuts_next_upload = False
        self._contents, self._tokens = [b"", original], [""]
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def note(self, request: Forwarder, body: bytes, reply: http.client.HTTPResponse) -> None:
        words = [request.command, str(reply.status), _name(request.path)]
        if request.command == "PUT":
            words.append(f"content={_number(self._contents, body)}")
        if to := request.headers["Destination"]:
            words.append(f"to={_name(to)}")
        named = re.findall("<opaquelocktoken:.*?>", f"{request.headers['If']} {request.headers['Lock-Token']}")
        words += [f"token={_number(self._tokens, token)}" for token in named]
        if token := reply.headers["Lock-Token"]:
            words.append(f"gets={_number(self._tokens, token)}")
        words += [f"{name}={request.headers[name]}" for name in ("Overwrite", "X-OC-Mtime") if name in request.headers]
        if request.command not in {"GET", "HEAD", "OPTIONS", "PROPFIND", "MKCOL"}:
            self.lines.append(shlex.join(words))


class Forwarder(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Recorder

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
            self.server.lines.append(f"CUT 0 {_name(self.path)}")
            return
        with closing(http.client.HTTPConnection(HOST, self.server.gateway_port)) as gateway:
            gateway.request(self.command, self.path, body, dict(self.headers))
            reply = gateway.getresponse()
            answer = reply.read()
        self.server.note(self, body, reply)
        self.send_response_only(reply.status)
        for name, value in reply.getheaders():
            if name.lower() != "transfer-encoding":
                self.send_header(name, value)
        if "Content-Length" not in reply.headers:
            self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)


def _name(address: str) -> str:
    return unquote(urlsplit(address).path).rpartition("/")[2]


def _number(known: list[Any], value: object) -> int:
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


def edit(program: Callable[[Path, Path], None], mount: Mount, home: Path, name: str, to: Recorder, key: str) -> None:
    with mount(home, to.address, key) as mounted:
        program(home, mounted / name)
        time.sleep(PAUSE_S)


def copy_over_a_bad_line(home: Path, name: str, to: Recorder, key: str) -> None:
    for number in range(SAVES):
        (home / "new").write_text("word " * (number + 2))
        to.cuts_next_upload = True
        run(home, "rclone", "copyto", "new", f":webdav:{name}", *rclone_options(to.address, key))


def rclone(*options: str) -> Mount:
    return lambda home, address, key: rclone_mount(home, address, key, *options)


LATE, AT_ONCE = partial(davfs2, delay_s=1), davfs2
CACHED, UNCACHED = rclone("--vfs-cache-mode=writes", "--vfs-write-back=1s"), rclone()
SESSIONS = {
    "libreoffice-davfs2": ("report.odt", partial(edit, libreoffice, LATE)),
    "libreoffice-davfs2-at-once": ("report.odt", partial(edit, libreoffice, AT_ONCE)),
    "libreoffice-rclone": ("report.odt", partial(edit, libreoffice, CACHED)),
    "keepassxc-davfs2": ("passwords.kdbx", partial(edit, keepassxc, LATE)),
    "keepassxc-davfs2-at-once": ("passwords.kdbx", partial(edit, keepassxc, AT_ONCE)),
    "keepassxc-rclone-uncached": ("passwords.kdbx", partial(edit, keepassxc, UNCACHED)),
    "vim-davfs2": ("notes.txt", partial(edit, vim, LATE)),
    "vim-davfs2-at-once": ("notes.txt", partial(edit, vim, AT_ONCE)),
    "vim-rclone": ("notes.txt", partial(edit, vim, CACHED)),
    "sed-davfs2": ("list.txt", partial(edit, sed, LATE)),
    "sed-davfs2-at-once": ("list.txt", partial(edit, sed, AT_ONCE)),
    "sed-rclone-uncached": ("list.txt", partial(edit, sed, UNCACHED)),
    "rclone-retry": ("list.txt", copy_over_a_bad_line),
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


def record(cluster: Cluster, home: Path, name: str, session: Callable[[Path, str, Recorder, str], None]) -> str:
    dav, original = Dav(someone(cluster)), make_original(home, name)
    dav("PUT", f"/{name}", 201, original)
    with Recorder(dav, original) as recorder:
        session(home, name, recorder, dav.key)
        recorder.shutdown()
    return "\n".join([f"# {name} as recorded by record.py", *recorder.lines, ""])


def main() -> None:
    with closing(Reaper()), tempfile.TemporaryDirectory() as folder:
        home = Path(folder)
        with closing(Cluster(home / "cluster", nodes=1, capacity_gb=100, web_port=free_port(), **CALM)) as cluster:
            cluster.start()
            for name in sys.argv[1:] or SESSIONS:
                (HERE / f"{name}.txt").write_text(record(cluster, home, *SESSIONS[name]))


if __name__ == "__main__":
    main()
