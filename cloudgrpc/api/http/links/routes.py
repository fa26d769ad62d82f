"""Handle all requests under /s/TOKEN. A path after the token refers to a file or folder inside the link.

    GET                 the page
    GET ?download=1     the file, or the folder as a zip
    GET ?view=1         the file, for display within the page
    GET ?thumbnail=1    a small square image of the file; ?preview=1 for a full-screen one; &v= gives the version
    GET ?copy=1         a video's small copy, or a HEIC photo as JPEG; see `conversions`
    GET, POST ?report=1 the form that lets anyone report the link
    POST                the password, or a form with files
    PUT ?name=NAME      one file
    tus requests        one large file; see `pieces`

The session cookie isn't used here. Each link has its own cookies, which browsers don't send to any other URL. The
page's buttons also pass the visitor's cookie as ?visitor=, because a download manager may only receive the URL.
"""

from __future__ import annotations

import base64
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import parse_qs

from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from cloudgrpc import languages
from cloudgrpc.actions.links.visits import UNLOCKED_DAYS
from cloudgrpc.api.http import parameters
from cloudgrpc.api.http.http_calls import body_of
from cloudgrpc.api.http.links.contents import etags_of
from cloudgrpc.api.http.links.pages import address_of
from cloudgrpc.api.http.streamed_response import StreamedResponse
from cloudgrpc.core.files.link_addresses import PATH
from cloudgrpc.core.files.link_downloads import ARCHIVE, Portion
from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.errors import InvalidField, LinkEnded, LinkLocked, Missing
from cloudgrpc.meta.files.descriptions import Folder

if TYPE_CHECKING:
    from starlette.types import Message, Receive, Scope, Send

    from cloudgrpc.actions.accounts.site import SiteAdmin
    from cloudgrpc.actions.links.visits import Visit, Visits
    from cloudgrpc.actions.strangers.meter import Meter
    from cloudgrpc.api.http.http_calls import Endpoint, HttpCalls
    from cloudgrpc.api.http.links.contents import LinkContents
    from cloudgrpc.api.http.links.forms import Receiver
    from cloudgrpc.api.http.links.pages import LinkPages
    from cloudgrpc.api.http.links.pieces import PieceReceiver
    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.meta.links.visits import OpenLink

# Cookie names.
BROWSER = "visitor"
PROOF = "unlocked"
FORM_BYTES = 8 << 10

# The timeout for receiving a password or report form.
PATIENCE_S = 30.0


class LinkRoutes:
    """An ASGI app for all link URLs."""

    def __init__(
        self,
        calls: HttpCalls,
        visits: Visits,
        *,
        meter: Meter,
        site: SiteAdmin,
        pages: LinkPages,
        receiver: Receiver,
        pieces: PieceReceiver,
        contents: LinkContents,
    ) -> None:
        self._calls = calls
        self._visits = visits
        self._meter = meter
        self._site = site
        self._pages = pages
        self._receiver = receiver
        self._pieces = pieces
        self._contents = contents

    def routes(self) -> list[Route]:
        methods = ["GET", "POST", "PUT", "PATCH", "DELETE"]
        return [Route(PATH + path, self, methods=methods) for path in ("{token}", "{token}/{path:path}")]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive, send)
        # Read the site settings first, because the error page needs them too.
        request.state.site = await self._site.for_pages()
        method, endpoint = self._choose(request)
        request.state.payer = None

        async def counted(message: Message) -> None:
            if payer := request.state.payer:
                self._meter.add(payer, len(message.get("body", b"")), has_more=message.get("more_body", False))
            await send(message)

        await self._calls.run(request, method, endpoint, counted, lambda error: self._pages.failure(request, error))

    def _choose(self, request: Request) -> tuple[str, Endpoint]:
        """Return the equivalent RPC for signed-in users, and the endpoint that handles the request."""
        if rpc := self._pieces.rpc_of(request):
            return rpc, self._piece
        if request.method == "PUT":
            return "FileService/UploadFile", self._put
        if "report" in request.query_params:
            return "SharingService/OpenShare", self._report
        if request.method == "POST":
            has_files = request.headers.get("content-type", "").startswith("multipart/")
            return ("FileService/UploadFile", self._post) if has_files else ("SharingService/OpenShare", self._unlock)
        senders: dict[str, Endpoint] = {"download": self._content, "view": self._content, "copy": self._copy}
        for name, endpoint in (senders | {size: partial(self._picture, size) for size in POSITIONS}).items():
            if parameters.is_set(request, name):
                return "FileService/DownloadFile", endpoint
        return "SharingService/OpenShare", self._page

    async def _page(self, request: Request) -> Response:
        """Return a link's page, and count a visit if the browser doesn't have this link's visitor cookie yet."""
        visit = await self._enter(request)
        await self._visits.check_not_used_up(visit)
        browser = visit.browser or self._visits.new_browser(visit.link)
        sent = parameters.number(request, "sent") or 0
        response = await self._pages.show(request, replace(visit, browser=browser), sent)
        if not visit.browser and request.method == "GET":
            await self._visits.count_visit(visit)
        self._remember(request, response, BROWSER, browser)
        if (language := request.query_params.get("lang", "")) in languages.available():
            self._remember(request, response, "lang", language)
        return response

    async def _content(self, request: Request) -> Response:
        """Return a file or a folder's archive, and count the download against the link's limit.

        `has_tag` means that the request includes the file's ETag, as it does when resuming a download. A resumed
        download may continue even if the link has reached its download limit.
        """
        visit = await self._enter(request)
        entry = visit.entry
        if not visit.link.terms.may_read:
            raise Missing(what="The file")
        tags = {request.headers.get(name) for name in ("if-range", "if-match")}
        has_tag = not isinstance(entry, Folder) and not tags.isdisjoint(etags_of(visit, entry))
        # Check this before revealing anything about the file.
        await self._visits.check_may_download(visit, has_tag=has_tag)
        response = await self._contents.download(request, visit)
        if request.method == "GET" and response.status_code in {200, 206}:
            portion = ARCHIVE if isinstance(entry, Folder) else _portion(response)
            is_preview = not parameters.is_set(request, "download")
            check = await self._visits.begin_download(visit, portion, has_tag=has_tag, is_preview=is_preview)
            if isinstance(response, StreamedResponse):
                response.check = check
        elif visit.link.terms.max_downloads:
            # With the ETag, a visitor could resume someone else's download and bypass the limit.
            del response.headers["ETag"]
        return response

    async def _picture(self, size: Size, request: Request) -> Response:
        return await self._contents.picture(request, await self._enter(request), size)

    async def _copy(self, request: Request) -> Response:
        return await self._contents.converted(request, await self._enter(request))

    async def _unlock(self, request: Request) -> Response:
        link = await self._find(request)
        proof = await self._visits.unlock(link, await _field(request, "password"))
        names = [name for name in request.path_params.get("path", "").split("/") if name not in {"", ".", ".."}]
        language = request.query_params.get("lang", "")
        response = RedirectResponse(
            address_of(request, names) + (f"?lang={language}" if language in languages.available() else ""), 303
        )
        self._remember(request, response, PROOF, proof)
        return response

    async def _report(self, request: Request) -> Response:
        if request.method == "POST":
            path = request.path_params.get("path", "")
            note = await _field(request, "note")
            await self._visits.report(request.path_params["token"], path, f"{note} (/{path})" if path else note)
        else:
            # An invitation has no other page here, but can still be reported.
            with suppress(LinkEnded):
                await self._find(request)
        return self._pages.report(request)

    async def _put(self, request: Request) -> Response:
        await self._receiver.body(request, await self._enter(request))
        return Response(status_code=201)

    async def _piece(self, request: Request) -> Response:
        return await self._pieces.answer(request, await self._enter(request))

    async def _post(self, request: Request) -> Response:
        visit = await self._enter(request)
        # The error page lists the files that did arrive, so that the visitor doesn't send them again.
        request.state.arrived = []
        async for name in self._receiver.form(request, visit):
            request.state.arrived.append(name)
        if not request.state.arrived:
            raise InvalidField(field="files", reason="is required")
        return RedirectResponse(f"{address_of(request, visit.names)}?sent={len(request.state.arrived)}", 303)

    async def _find(self, request: Request) -> OpenLink:
        link = await self._visits.find(request.path_params["token"])
        request.state.link_id = link.link_id
        return link

    async def _enter(self, request: Request) -> Visit:
        """Look up the requested link and entry, and check the link's password and traffic limit.

        The visitor either has a cookie proving that they know the password, or sends it with Basic authentication.
        Setting `request.state.payer` makes the response's bytes count against the traffic limit.
        """
        link = await self._find(request)
        path = request.path_params.get("path", "")
        if request.method == "GET" and link.terms.may_read and not link.guest.is_operator:
            self._meter.check(link.payer)
            request.state.payer = link.payer
        browser = request.query_params.get(BROWSER) or request.cookies.get(BROWSER, "")
        try:
            return await self._visits.enter(link, path, request.cookies.get(PROOF, ""), browser)
        except LinkLocked:
            if not (password := _basic_password(request)):
                raise
        return await self._visits.enter(link, path, await self._visits.unlock(link, password), browser)

    def _remember(self, request: Request, response: Response, name: str, value: str) -> None:
        path = address_of(request)
        is_secure = self._calls.cookie.is_secure
        response.set_cookie(name, value, UNLOCKED_DAYS * 86400, path=path, secure=is_secure, httponly=True)


async def _field(request: Request, name: str) -> str:
    return parse_qs((await body_of(request, FORM_BYTES, PATIENCE_S)).decode(errors="replace")).get(name, [""])[0]


def _portion(response: Response) -> Portion:
    """Return the part of a file that a response sends.
    This can't be determined from the request, because its Range header may have been ignored.
    """
    length = response.headers["content-length"]
    span, _, size_bytes = response.headers.get("content-range", f"bytes 0-/{length}").partition("/")
    return Portion(int(span.removeprefix("bytes ").partition("-")[0]), int(length), int(size_bytes))


def _basic_password(request: Request) -> str:
    """Return the Basic authentication password sent by a client such as curl, or ""."""
    scheme, _, packed = request.headers.get("authorization", "").partition(" ")
    try:
        return base64.b64decode(packed).decode().partition(":")[2] if scheme.lower() == "basic" else ""
    except ValueError:
        return ""
