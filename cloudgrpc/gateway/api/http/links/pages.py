"""Render a link's pages from the templates in cloudgrpc/web/templates. They work without JavaScript."""

from __future__ import annotations

import functools
from dataclasses import replace
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from starlette.responses import HTMLResponse, JSONResponse

from cloudgrpc.base import languages
from cloudgrpc.base.text import text_files
from cloudgrpc.base.text.invisible_characters import normalise_invisible
from cloudgrpc.core.files.clutter import is_clutter
from cloudgrpc.core.files.link_urls import PATH
from cloudgrpc.core.files.mime_types import normalize_type
from cloudgrpc.errors import ContentTakenDown, LinkEnded, LinkLocked, LinkPasswordWrong, LinkUsedUp, TooManyTries
from cloudgrpc.gateway.api.http import parameters
from cloudgrpc.gateway.api.http.compression import CompressedResponse
from cloudgrpc.gateway.api.http.content_headers import INLINE_TYPES, TEXT_TYPE_PREFIXES
from cloudgrpc.gateway.api.http.http_calls import build_error_response
from cloudgrpc.gateway.api.http.links.contents import has_tile
from cloudgrpc.gateway.api.http.links.error_messages import describe_error
from cloudgrpc.gateway.api.http.static_files import STATIC, StaticFiles
from cloudgrpc.gateway.api.http.visitor_language import get_locale
from cloudgrpc.gateway.meta.accounts.locales import get_zone
from cloudgrpc.gateway.meta.files.descriptions import Folder
from cloudgrpc.gateway.meta.links.contents import LinkItem

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import tzinfo

    from jinja2 import Environment
    from starlette.requests import Request
    from starlette.responses import Response

    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.actions.files.files import Files
    from cloudgrpc.gateway.actions.links.visits import LinkVisit, LinkVisits
    from cloudgrpc.gateway.api.http.links.contents import LinkContents
    from cloudgrpc.gateway.meta.files.descriptions import File

PAGE_SIZE = 200
# The maximum number of listing pages that one request reads while skipping system files.
MAX_PAGES_READ = 25
TEXT_PREVIEW_BYTES = 64 << 10
# Icons by MIME type substring. The first match wins.
ICONS = {
    "image/": "picture",
    "video/": "video",
    "audio/": "audio",
    "/pdf": "pdf",
    **dict.fromkeys(["spreadsheet", "ms-excel", "csv"], "sheet"),
    **dict.fromkeys(["text/", "document", "msword", "json"], "text"),
    **dict.fromkeys(["zip", "compressed", "x-tar"], "archive"),
}


class LinkPages:
    """Renders a link's pages.

    `abuse_email` is the email address shown on the report form, or "" for none. `origin` is the URL of the web app.
    `default_zone` is the time zone to use if the site settings have none.
    """

    def __init__(
        self,
        files: Files,
        visits: LinkVisits,
        contents: LinkContents,
        abuse_email: str,
        origin: str,
        *,
        default_zone: tzinfo,
    ) -> None:
        self._files = files
        self._visits = visits
        self._contents = contents
        self._abuse_email = abuse_email
        self._origin = origin
        self._default_zone = default_zone
        self._static = StaticFiles()

    async def show(self, request: Request, visit: LinkVisit, sent: int) -> Response:
        """Render the page for a file, folder or drop box. `sent` is the number of files just uploaded."""
        link = visit.link
        entry = visit.entry
        download = f"?download=1&visitor={visit.browser}" if link.terms.max_downloads else "?download=1"
        context = {"link": link, "entry": entry, "names": visit.names, "sent": sent, "download": download}
        context["may_upload"] = visit.may_upload
        if not link.terms.may_read:
            return self._render(request, "drop", is_private=await self._visits.are_uploads_private(visit), **context)
        context["above"] = await self._visits.get_parent_name(visit)
        # An empty `origin` omits the link preview (Open Graph) tags. Do this for links with a password or download
        # limit, because messaging apps keep the preview and show it to everyone in the chat.
        context["origin"] = "" if link.terms.password_hash or link.terms.max_downloads else self._origin
        if isinstance(entry, Folder):
            return self._render(request, "folder", **await self._build_folder_context(request, visit, entry), **context)
        context["wants_motion"] = parameters.is_set(request, "play")
        return self._render(request, "file", **await self._build_file_context(visit, entry), **context)

    async def _build_folder_context(self, request: Request, visit: LinkVisit, folder: Folder) -> dict[str, Any]:
        """Return the template context for one page of a folder or album: subfolders, image tiles and other files.

        Files that the link won't serve are left out. `more` is the next page token, and `is_whole` means that this is
        the only page.
        """
        after = request.query_params.get("after", "")
        if visit.is_album:
            items, more = await self._visits.list_album_page(visit, after, PAGE_SIZE)
        else:
            items, more = await self._list_folder_page(visit, folder, after)
        groups: dict[str, list[LinkItem]] = {"folders": [], "tiles": [], "files": []}
        for item in await self._visits.filter_allowed(visit, items):
            if isinstance(item.entry, Folder):
                groups["folders"].append(item)
            elif has_tile(visit, item.entry):
                groups["tiles"].append(item)
            else:
                groups["files"].append(item)
        cover = await self._visits.choose_cover(visit, groups["tiles"])
        return {**groups, "cover": cover, "more": more, "is_whole": not (after or more)}

    async def _list_folder_page(self, visit: LinkVisit, folder: Folder, token: str) -> tuple[list[LinkItem], str]:
        """Return a page of a folder without its system files, and the next page's token.

        A folder from a Mac can have a "._" file for every photo. They all sort first, so skip pages with nothing else.
        """
        entries: list[File | Folder] = []
        for _ in range(MAX_PAGES_READ):
            page, token = await self._files.list(
                visit.link.guest, folder.folder_id, PAGE_SIZE, token, with_trash=False, is_natural=True
            )
            entries = [*page.folders, *(file for file in page.files if not is_clutter(file.name))]
            if entries or not token:
                break
        return [LinkItem(entry.name, entry) for entry in entries], token

    async def _build_file_context(self, visit: LinkVisit, file: File) -> dict[str, Any]:
        """Return the template context for a file's page.

        `is_given` is false if the link hides location data and it can't be removed from this file. `is_tile` means that
        visitors see an image of the file. `copy` is the state of a video's small copy; looking it up here also requests
        the copy.
        """
        # Don't show the file in the page if the link has a download limit. That would use up a download, even if it's
        # only a messaging app inspecting the link.
        view = "" if visit.link.terms.max_downloads else _choose_viewer(file)
        is_tile = has_tile(visit, file)
        # Location data can nearly always be stripped from a JPEG, and a gallery shouldn't read each one to find out.
        is_given = (is_tile and file.mime_type == "image/jpeg") or await self._contents.can_serve(visit, file)
        is_whole = file.size_bytes <= TEXT_PREVIEW_BYTES
        start = await self._contents.read_start(visit, file, TEXT_PREVIEW_BYTES) if is_given and view == "text" else b""
        conversions = self._contents.conversions
        return {
            "copy": await conversions.videos.state(file, is_played=True) if is_tile else "none",
            "has_jpeg": is_tile and conversions.converter.has_jpeg(file),
            "has_motion": is_tile
            and conversions.converter.has_motion(file, hide_location=visit.link.terms.hide_position),
            "has_pages": conversions.converter.has_pages(file),
            "view": view if is_given else "",
            "is_given": is_given,
            "is_tile": is_tile,
            "text": text_files.decode_any(start if is_whole else text_files.drop_cut_character(start)),
            "is_cut": not is_whole,
            "previous": is_tile and await self._visits.find_neighbour(visit, file, backwards=True),
            "next": is_tile and await self._visits.find_neighbour(visit, file, backwards=False),
        }

    def report(self, request: Request) -> Response:
        """Render the report form, or the confirmation once it has been submitted."""
        link_id = getattr(request.state, "link_id", "")
        mailto = (
            self._abuse_email and link_id and f"mailto:{quote(self._abuse_email, safe='@')}?subject=Link%20{link_id}"
        )
        return self._render(request, "report", mailto=mailto, is_sent=request.method == "POST")

    def render_error(self, request: Request, error: CloudError) -> Response:
        """Return an error as a page, or as JSON for PUT and tus requests."""
        message = describe_error(error, get_locale(request))
        default = build_error_response(error)
        if request.method == "PUT" or "tus-resumable" in request.headers:
            response: Response = JSONResponse({"error": error.code, "message": message})
        elif isinstance(error, LinkLocked | LinkPasswordWrong | TooManyTries):
            response = self._render(request, "locked", error="" if isinstance(error, LinkLocked) else message)
        else:
            is_over = isinstance(error, LinkEnded | LinkUsedUp | ContentTakenDown)
            arrived = getattr(request.state, "arrived", [])
            response = self._render(request, "failed", error=message, is_over=is_over, arrived=arrived)
        response.status_code = default.status_code
        response.headers.update(
            {name: default.headers[name] for name in ("retry-after", "connection") if name in default.headers}
        )
        return response

    def _render(self, request: Request, template: str, **facts: Any) -> Response:
        locale = get_locale(request)
        # A request doesn't say where its visitor is, and these pages work without scripts.
        site_locale = replace(locale, zone=get_zone(request.state.site.time_zone, self._default_zone))
        text = self._templates.get_template(f"{template}.html").render(
            locale=locale,
            format_time=site_locale.minute,
            tr=locale.tr,
            trn=locale.trn,
            languages=languages,
            site=request.state.site,
            address=functools.partial(build_link_url, request),
            has_report=hasattr(request.state, "link_id") and template != "report",
            **facts,
        )
        # These pages contain the link's token. Compressing them is still safe from BREACH, because a request can't
        # inject text into them to guess the token.
        return CompressedResponse(HTMLResponse(text)) if template in {"folder", "file"} else HTMLResponse(text)

    @functools.cached_property
    def _templates(self) -> Environment:
        # Imported lazily, because Jinja is slow to import and many gateways never need it.
        from jinja2 import Environment, FileSystemLoader, StrictUndefined

        loader = FileSystemLoader(STATIC.with_name("templates"))
        templates = Environment(
            loader=loader, autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True
        )
        templates.globals["static"] = self._static.address
        templates.filters |= {"icon": _choose_icon, "duration": _format_duration, "shown": normalise_invisible}
        return templates


def build_link_url(request: Request, names: Sequence[str] = ()) -> str:
    """Return the URL of the link, or of an entry inside it."""
    return PATH + "/".join(quote(name, safe="") for name in [request.path_params["token"], *names])


def _choose_icon(file: File) -> str:
    return next((icon for part, icon in ICONS.items() if part in normalize_type(file.mime_type)), "other")


def _format_duration(milliseconds: int) -> str:
    minutes, seconds = divmod(round(milliseconds / 1000), 60)
    return f"{minutes}:{seconds:02}"


def _choose_viewer(file: File) -> str:
    mime_type = normalize_type(file.mime_type)
    if mime_type.startswith(TEXT_TYPE_PREFIXES):
        return "text"
    return _choose_icon(file) if mime_type in INLINE_TYPES else ""
