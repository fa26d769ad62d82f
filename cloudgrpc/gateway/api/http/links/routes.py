"""Handle all requests under /s/TOKEN. A path after the token refers to a file or folder inside the link.

GET: the page.

GET ?download=1: the file, or the folder as a zip.

GET ?view=1: the file, for display within the page.

GET ?thumbnail=1: a small square image of the file; ?preview=1 for a full-screen one; &v= gives the version.

GET ?copy=1: a video's small copy, or a HEIC photo as JPEG; see `conversions`.

GET ?motion=1: a Motion Photo's video; ?play=1 is the page that plays it.

GET ?pages=1: a PDF's layout; add &page=N for one page as JPEG.

GET, POST ?report=1: the form that lets anyone report the link.

POST: the password, or a form with files.

PUT ?name=NAME: one file.

tus requests: one large file; see `tus_uploads`.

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

from cloudgrpc.base import languages
from cloudgrpc.core.files.link_downloads import ARCHIVE, DownloadPortion
from cloudgrpc.core.files.link_urls import PATH
from cloudgrpc.core.photos.media import POSITIONS
from cloudgrpc.errors import InvalidField, LinkEnded, LinkLocked, Missing
from cloudgrpc.gateway.actions.links.visits import UNLOCKED_DAYS
from cloudgrpc.gateway.api.http import parameters
from cloudgrpc.gateway.api.http.http_calls import read_body
from cloudgrpc.gateway.api.http.links.contents import get_etags
from cloudgrpc.gateway.api.http.links.pages import build_link_url
from cloudgrpc.gateway.api.http.streamed_response import StreamedResponse
from cloudgrpc.gateway.meta.files.descriptions import Folder

if TYPE_CHECKING:
    from starlette.types import Message, Receive, Scope, Send

    from cloudgrpc.core.photos.media import Size
    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
    from cloudgrpc.gateway.actions.links.visits import LinkVisit, LinkVisits
    from cloudgrpc.gateway.actions.visitors.meter import PublicDownloadMeter
    from cloudgrpc.gateway.api.http.http_calls import Endpoint, HttpRequestRunner
    from cloudgrpc.gateway.api.http.links.contents import LinkContents
    from cloudgrpc.gateway.api.http.links.forms import VisitorUploadReceiver
    from cloudgrpc.gateway.api.http.links.pages import LinkPages
    from cloudgrpc.gateway.api.http.links.tus_uploads import VisitorTusReceiver
    from cloudgrpc.gateway.meta.links.visits import OpenLink

# Cookie names.
VISITOR_COOKIE = "visitor"
UNLOCK_COOKIE = "unlocked"
MAX_FORM_BYTES = 8 << 10

# The timeout for receiving a password or report form.
PATIENCE_S = 30.0


class LinkRoutes:
    """An ASGI app for all link URLs."""

    def __init__(
        self,
        runner: HttpRequestRunner,
        visits: LinkVisits,
        *,
        meter: PublicDownloadMeter,
        site: SiteAdmin,
        pages: LinkPages,
        receiver: VisitorUploadReceiver,
        tus_receiver: VisitorTusReceiver,
        contents: LinkContents,
    ) -> None:
        self._runner = runner
        self._visits = visits
        self._meter = meter
        self._site = site
        self._pages = pages
        self._receiver = receiver
        self._tus_receiver = tus_receiver
        self._contents = contents

    def build_routes(self) -> list[Route]:
        methods = ["GET", "POST", "PUT", "PATCH", "DELETE"]
        return [Route(PATH + path, self, methods=methods) for path in ("{token}", "{token}/{path:path}")]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive, send)
        # Read the site settings first, because the error page needs them too.
        request.state.site = await self._site.get_cached()
        method, endpoint = self._choose_endpoint(request)
        request.state.payer = None

        async def send_and_count(message: Message) -> None:
            if payer := request.state.payer:
                self._meter.add(payer, len(message.get("body", b"")), has_more=message.get("more_body", False))
            await send(message)

        await self._runner.run(
            request, method, endpoint, send_and_count, lambda error: self._pages.render_error(request, error)
        )

    def _choose_endpoint(self, request: Request) -> tuple[str, Endpoint]:
        """Return the equivalent RPC for signed-in users, and the endpoint that handles the request."""
        if rpc := self._tus_receiver.get_rpc_name(request):
            return rpc, self._handle_tus
        if request.method == "PUT":
            return "FileService/UploadFile", self._put
        if "report" in request.query_params:
            return "SharingService/OpenShare", self._report
        if request.method == "POST":
            has_files = request.headers.get("content-type", "").startswith("multipart/")
            return ("FileService/UploadFile", self._post) if has_files else ("SharingService/OpenShare", self._unlock)
        senders: dict[str, Endpoint] = {
            "download": self._serve_content,
            "view": self._serve_content,
            "copy": self._serve_copy,
            "motion": self._serve_motion,
            "pages": self._serve_pdf_page,
        }
        for name, endpoint in (senders | {size: partial(self._serve_image, size) for size in POSITIONS}).items():
            if parameters.is_set(request, name):
                return "FileService/DownloadFile", endpoint
        return "SharingService/OpenShare", self._serve_page

    async def _serve_page(self, request: Request) -> Response:
        """Return a link's page, and count a visit if the browser doesn't have this link's visitor cookie yet."""
        visit = await self._open_visit(request)
        await self._visits.check_not_used_up(visit)
        browser = visit.browser or self._visits.issue_cookie(visit.link)
        sent = parameters.get_number(request, "sent") or 0
        response = await self._pages.show(request, replace(visit, browser=browser), sent)
        if not visit.browser and request.method == "GET":
            await self._visits.count_visit(visit)
        self._set_cookie(request, response, VISITOR_COOKIE, browser)
        if (language := request.query_params.get("lang", "")) in languages.list_available():
            self._set_cookie(request, response, "lang", language)
        return response

    async def _serve_content(self, request: Request) -> Response:
        """Return a file or a folder's archive, and count the download against the link's limit.

        `has_tag` means that the request includes the file's ETag, as it does when resuming a download. A resumed
        download may continue even if the link has reached its download limit.
        """
        visit = await self._open_visit(request)
        entry = visit.entry
        if not visit.link.terms.may_read:
            raise Missing(what="The file")
        tags = {request.headers.get(name) for name in ("if-range", "if-match")}
        has_tag = not isinstance(entry, Folder) and not tags.isdisjoint(get_etags(visit, entry))
        # Check this before revealing anything about the file.
        await self._visits.check_may_download(visit, has_tag=has_tag)
        response = await self._contents.download(request, visit)
        if request.method == "GET" and response.status_code in {200, 206}:
            portion = ARCHIVE if isinstance(entry, Folder) else _get_sent_portion(response)
            is_preview = not parameters.is_set(request, "download")
            check = await self._visits.begin_download(visit, portion, has_tag=has_tag, is_preview=is_preview)
            if isinstance(response, StreamedResponse):
                response.check = check
        elif visit.link.terms.max_downloads:
            # This response isn't counted as a download, so hide the ETag. With it, a visitor could resume someone
            # else's download and bypass the limit.
            del response.headers["ETag"]
        return response

    async def _serve_image(self, size: Size, request: Request) -> Response:
        return await self._contents.serve_picture(request, await self._open_visit(request), size)

    async def _serve_copy(self, request: Request) -> Response:
        return await self._contents.serve_converted_copy(request, await self._open_visit(request))

    async def _serve_motion(self, request: Request) -> Response:
        return await self._contents.serve_motion(request, await self._open_visit(request))

    async def _serve_pdf_page(self, request: Request) -> Response:
        return await self._contents.serve_pdf_page(request, await self._open_visit(request))

    async def _unlock(self, request: Request) -> Response:
        link = await self._find_link(request)
        proof = await self._visits.unlock(link, await _read_form_field(request, "password"))
        names = [name for name in request.path_params.get("path", "").split("/") if name not in {"", ".", ".."}]
        language = request.query_params.get("lang", "")
        response = RedirectResponse(
            build_link_url(request, names) + (f"?lang={language}" if language in languages.list_available() else ""),
            303,
        )
        self._set_cookie(request, response, UNLOCK_COOKIE, proof)
        return response

    async def _report(self, request: Request) -> Response:
        if request.method == "POST":
            path = request.path_params.get("path", "")
            note = await _read_form_field(request, "note")
            await self._visits.report(request.path_params["token"], path, f"{note} (/{path})" if path else note)
        else:
            # Show the report form even if the token isn't an active link. It may belong to an invitation, which has no
            # other page here but can still be reported.
            with suppress(LinkEnded):
                await self._find_link(request)
        return self._pages.report(request)

    async def _put(self, request: Request) -> Response:
        await self._receiver.receive_body(request, await self._open_visit(request))
        return Response(status_code=201)

    async def _handle_tus(self, request: Request) -> Response:
        return await self._tus_receiver.answer(request, await self._open_visit(request))

    async def _post(self, request: Request) -> Response:
        visit = await self._open_visit(request)
        # The error page lists the files that did arrive, so that the visitor doesn't send them again.
        request.state.arrived = []
        async for name in self._receiver.receive_form(request, visit):
            request.state.arrived.append(name)
        if not request.state.arrived:
            raise InvalidField(field="files", reason="is required")
        return RedirectResponse(f"{build_link_url(request, visit.names)}?sent={len(request.state.arrived)}", 303)

    async def _find_link(self, request: Request) -> OpenLink:
        link = await self._visits.find(request.path_params["token"])
        request.state.link_id = link.link_id
        return link

    async def _open_visit(self, request: Request) -> LinkVisit:
        """Look up the requested link and entry, and check the link's password and traffic limit.

        The visitor either has a cookie proving that they know the password, or sends it with Basic authentication.
        Setting `request.state.payer` makes the response's bytes count against the traffic limit.
        """
        link = await self._find_link(request)
        path = request.path_params.get("path", "")
        if request.method == "GET" and link.terms.may_read and not link.guest.is_operator:
            self._meter.check(link.payer)
            request.state.payer = link.payer
        browser = request.query_params.get(VISITOR_COOKIE) or request.cookies.get(VISITOR_COOKIE, "")
        try:
            return await self._visits.enter(link, path, request.cookies.get(UNLOCK_COOKIE, ""), browser)
        except LinkLocked:
            if not (password := _parse_basic_password(request)):
                raise
        return await self._visits.enter(link, path, await self._visits.unlock(link, password), browser)

    def _set_cookie(self, request: Request, response: Response, name: str, value: str) -> None:
        path = build_link_url(request)
        is_secure = self._runner.cookie.is_secure
        response.set_cookie(name, value, UNLOCKED_DAYS * 86400, path=path, secure=is_secure, httponly=True)


async def _read_form_field(request: Request, name: str) -> str:
    return parse_qs((await read_body(request, MAX_FORM_BYTES, PATIENCE_S)).decode(errors="replace")).get(name, [""])[0]


def _get_sent_portion(response: Response) -> DownloadPortion:
    """Return the part of a file that a response sends.
    This can't be determined from the request, because its Range header may have been ignored.
    """
    length = response.headers["content-length"]
    span, _, size_bytes = response.headers.get("content-range", f"bytes 0-/{length}").partition("/")
    return DownloadPortion(int(span.removeprefix("bytes ").partition("-")[0]), int(length), int(size_bytes))


def _parse_basic_password(request: Request) -> str:
    """Return the Basic authentication password sent by a client such as curl, or ""."""
    scheme, _, packed = request.headers.get("authorization", "").partition(" ")
    try:
        return base64.b64decode(packed).decode().partition(":")[2] if scheme.lower() == "basic" else ""
    except ValueError:
        return ""
