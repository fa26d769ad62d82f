"""Serve the page's own files from cloudgrpc/web/static, compressed, with addresses that change with their content."""

from __future__ import annotations

import functools
import gzip
import hashlib
import html
import json
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from starlette.responses import PlainTextResponse, Response

from cloudgrpc.api.http import conditional
from cloudgrpc.api.http.page_languages import with_languages
from cloudgrpc.core.files.mime_types import type_by_name
from cloudgrpc.core.transfers.compression import zstd

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from starlette.requests import Request

STATIC = Path(__file__).resolve().parents[2] / "web" / "static"
INDEX = "index.html"
SERVICE_WORKER = "sw.js"

# The parts of a language that each page loads with its code. scripts/page_translations.py writes them.
LANGUAGE_PARTS = {INDEX: ("first", "later"), "admin.html": ("console",)}

KINDS = {
    ".js": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".html": "text/html; charset=utf-8",
    ".txt": "text/plain; charset=utf-8",
    ".webmanifest": "application/manifest+json",
}
COMPRESSED = frozenset({".js", ".css", ".svg", ".html", ".webmanifest", ".json", ".txt"})

# The encoder with the smallest result comes first.
ENCODERS: dict[str, Callable[[bytes], bytes]] = {
    # Higher levels take longer, and save little.
    "zstd": functools.partial(zstd.compress, level=16),
    "gzip": functools.partial(gzip.compress, mtime=0),
}

# An address that contains the digest of its content may be cached forever.
FOREVER = "public, max-age=31536000, immutable"

REVALIDATED = "no-cache"
MISSING = (
    "<!doctype html><title>CloudGrpc</title><p>The web app hasn't been built. If you're a developer, run: python3 "
    "scripts/page.py"
)
LINK = re.compile(r'(?<=")/static/([\w.-]+)(?=")')
FACTS = re.compile(r'(<meta name="cloudgrpc" content=")[^"]*')


@dataclass(frozen=True)
class StaticFile:
    content: bytes = field(repr=False)
    is_text: bool
    kind: str
    digest: str


class StaticFiles:
    """The files of one folder. Each is read again when it changes, as it does while the page is developed."""

    def __init__(self, folder: Path = STATIC) -> None:
        self._folder = folder

    def respond(self, request: Request, name: str) -> Response:
        """Return a file. `name`: without a slash."""
        file = self._find(name)
        if file is None:
            return PlainTextResponse("File not found.\n", 404)
        is_named = request.query_params.get("v") == file.digest
        headers = {
            "Content-Type": file.kind,
            "Cache-Control": FOREVER if is_named else REVALIDATED,
            "Vary": "Accept-Encoding",
        }
        accepted = request.headers.get("accept-encoding", "")
        encoding = next((one for one in ENCODERS if one in accepted), "")
        if file.is_text and encoding:
            headers["Content-Encoding"] = encoding
            return conditional.from_memory(request, _encoded(file, encoding), headers, f"{file.digest}-{encoding}")
        return conditional.from_memory(request, file.content, headers, file.digest)

    def index(self, request: Request, facts: Mapping[str, object], name: str = INDEX) -> Response:
        """Return a page. `facts`: what its script must know at once."""
        file = self._find(name)
        text = self._linked(file) if file else MISSING
        text = with_languages(text, request, LANGUAGE_PARTS[name], self.address)
        packed = html.escape(json.dumps(facts))
        text = FACTS.sub(lambda found: found[1] + packed, text)
        return Response(text, media_type=KINDS[".html"], headers={"Cache-Control": "no-store"})

    def service_worker(self, request: Request) -> Response:
        """Return the service worker. It names the files of the page with their digests, so each release changes it."""
        file = self._find(SERVICE_WORKER)
        if file is None:
            return self.respond(request, SERVICE_WORKER)
        headers = {"Content-Type": file.kind, "Cache-Control": REVALIDATED}
        return conditional.from_memory(request, self._linked(file).encode(), headers)

    def address(self, name: str) -> str:
        """Return the address of a file, which changes with its content."""
        file = self._find(name)
        return f"/static/{name}?v={file.digest}" if file else f"/static/{name}"

    def _linked(self, file: StaticFile) -> str:
        return LINK.sub(lambda link: self.address(link[1]), file.content.decode())

    def _find(self, name: str) -> StaticFile | None:
        path = self._folder / name
        try:
            status = path.stat()
        except (OSError, ValueError):
            return None
        return _read(path, status.st_mtime_ns, status.st_size) if path.is_file() else None


@functools.lru_cache(256)
def _read(path: Path, _changed_at: int, _size: int) -> StaticFile:
    content = path.read_bytes()
    kind = KINDS.get(path.suffix) or type_by_name(path.name)
    digest = hashlib.sha256(content).hexdigest()[:16]
    return StaticFile(content, path.suffix in COMPRESSED, kind, digest)


@functools.lru_cache(256)
def _encoded(file: StaticFile, encoding: str) -> bytes:
    return ENCODERS[encoding](file.content)
