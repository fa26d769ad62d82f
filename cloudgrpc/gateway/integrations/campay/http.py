"""Send requests to Campay's API. When one fails, the error says whether it may have been sent."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any
lazy import ssl

from cloudgrpc.common.network import system_cas
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.gateway.integrations.campay.responses import CampayResponse, NoCampayResponse
from cloudgrpc.gateway.integrations.http_transport import HttpFailure, HttpTransport

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from cloudgrpc.config import Campay as Settings

# The maximum response size. A day's history is much smaller.
MAX_RESPONSE_BYTES = 1 << 20


class CampayTransport:
    """Sends blocking requests to Campay. Thread-safe.

    `on_answer` is called with the path and the response for each request.

    Raises: SettingsWrong if the trusted certificates can't be read.
    """

    def __init__(
        self, settings: Settings, on_answer: Callable[[str, CampayResponse], object] = lambda *_: None
    ) -> None:
        self._on_answer = on_answer
        self._url = settings.api_url
        self._http = HttpTransport(
            timeout_s=settings.timeout_s,
            max_response_bytes=MAX_RESPONSE_BYTES,
            trusted_cas=_resolve_ca_bundle(settings),
            # The sandbox runs on this machine, so requests to it must not go through a proxy.
            use_proxy=settings.mode != "sandbox",
        )
        # The Date header of the latest response.
        self.date = ""

    def exchange(
        self, method: str, path: str, token: str = "", body: Mapping[str, str] | None = None
    ) -> CampayResponse:
        """Send one request and return the response. Redirects are returned, not followed.

        `path`: includes the leading and trailing slashes. Raises: NoCampayResponse.
        """
        headers = {"Accept": "application/json"}
        if token:
            headers["Authorization"] = f"Token {token}"
        try:
            response = self._http.send(method, self._url + path, headers=headers, json=body)
        except HttpFailure as failure:
            raise NoCampayResponse(str(failure), was_sent=failure.was_sent) from None
        self.date = response.headers.get("Date", "")
        answer = CampayResponse(response.status, _parse_json(response.text), response.text)
        self._on_answer(path, answer)
        return answer

    def close(self) -> None:
        """Abort all requests in progress, and reject new ones."""
        self._http.close("the gateway is shutting down")


def _parse_json(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return None


def _resolve_ca_bundle(settings: Settings) -> str | ssl.SSLContext:
    """Return the CAs to trust. Raises: SettingsWrong."""
    if settings.mode == "sandbox" and not settings.ca_file:
        return ""
    try:
        # Not REQUESTS_CA_BUNDLE. If that only lists the private CA of another service, payments would stop.
        return system_cas.create_default_context(settings.ca_file)
    except OSError as error:
        raise SettingsWrong(faults=f"[campay] ca_file: {settings.ca_file}: {error.strerror or error}") from error
