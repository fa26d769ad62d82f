"""Send an SMS through any service with an HTTP API, by filling in a request template that the admin provides.

Some services, such as Orange and MTN, only accept a bearer token that lasts an hour. For these, a second template
describes the token request, which is an OAuth 2.0 client credentials grant (RFC 6749, section 4.4).
"""

from __future__ import annotations

import asyncio
import json
import re
import uuid
from http import HTTPStatus
from typing import TYPE_CHECKING, Annotated
from urllib.parse import parse_qsl, quote, urlsplit

import msgspec

from cloudgrpc.base.text.invisible_characters import sanitise_for_log
from cloudgrpc.common.system import clock
from cloudgrpc.core.accounts import sms_responses
from cloudgrpc.errors import AlertNotSent

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config.settings import Sms
    from cloudgrpc.gateway.integrations.http_transport import HttpResponse

# How long before expiry a token is renewed, so that it doesn't expire while a request is in flight.
TOKEN_MARGIN_S = 60

# Shorter template values, such as "1", aren't secrets. Redacting them would garble the service's error message.
MIN_SECRET_LENGTH = 4

# A service may echo a phone number in a different format, but the last digits stay the same.
HIDDEN_PHONE_DIGITS = 7


class _TokenResponse(msgspec.Struct):
    """The fields we use from the OAuth token response. A token without a lifetime is only used for one SMS."""

    access_token: Annotated[str, msgspec.Meta(pattern=r"\A[!-~]+\Z")]
    expires_in: float = 0


class SmsSender:
    """Sends one SMS at a time, and caches the service's token between messages.

    `on_answer` is called with the service's final response for each SMS.
    """

    def __init__(self, settings: Sms, on_answer: Callable[[HttpResponse], object] = lambda _: None) -> None:
        self._on_answer = on_answer
        self._settings = settings
        self._token = ""
        self._renew_at_s = 0.0

    async def send(self, phone: str, text: str) -> None:
        """Send an SMS, and return once the service has accepted it.

        `phone`: digits only, including the country code. Raises: AlertNotSent, with the reason given by the service.
        """
        await asyncio.to_thread(self._send, phone, text)

    def _send(self, phone: str, text: str) -> None:
        settings = self._settings
        is_token_reused = bool(self._token) and clock.monotonic() < self._renew_at_s
        if settings.token_url and not is_token_reused:
            self._renew_token()
        response = self._request_sms(phone, text)

        # The service may expire a token early. In that case nothing was sent, so retrying can't duplicate the SMS.
        if response.status == HTTPStatus.UNAUTHORIZED and is_token_reused:
            self._renew_token()
            response = self._request_sms(phone, text)

        self._on_answer(response)
        if not response.is_success or not sms_responses.is_accepted(response.text, settings.accepted):
            secrets = [*self._list_secrets(), phone[-HIDDEN_PHONE_DIGITS:]]
            raise AlertNotSent(setting="[sms] url", reason=_describe_error(response, secrets))

    def _request_sms(self, phone: str, text: str) -> HttpResponse:
        """Fill in the request template and send the request.

        The template's body determines the request type. An empty body means GET, a body that starts with a brace or
        bracket is posted as JSON, and anything else is posted as a form. The text is escaped for the context it appears
        in.
        """
        settings = self._settings
        # MTN requires a unique ID for each request.
        values = {"phone": phone, "text": text, "id": str(uuid.uuid4())}
        url = _fill_form(settings.url, values)
        body = _fill_json(settings.body, values) if _is_json(settings.body) else _fill_form(settings.body, values)
        headers = _build_headers(body, settings.header)
        if self._token:
            headers["Authorization"] = f"Bearer {self._token}"
        return _request("[sms] url", url, body, headers)

    def _renew_token(self) -> None:
        """Fetch a new token, and record when to renew it. Raises: AlertNotSent."""
        settings = self._settings
        setting = "[sms] token_url"
        self._token = ""
        requested_at_s = clock.monotonic()
        headers = _build_headers(settings.token_body, settings.token_header)
        response = _request(setting, settings.token_url, settings.token_body, headers)
        if not response.is_success:
            raise AlertNotSent(setting=setting, reason=_describe_error(response, self._list_secrets()))
        try:
            # Non-strict decoding, because both Orange and MTN may send the lifetime as a string.
            token_response = msgspec.json.decode(response.text, type=_TokenResponse, strict=False)
        except msgspec.DecodeError:
            # Don't include the response in the error, because it may contain a token under a different key.
            raise AlertNotSent(setting=setting, reason="the response has no access_token") from None
        self._token = token_response.access_token
        self._renew_at_s = requested_at_s + token_response.expires_in - TOKEN_MARGIN_S

    def _list_secrets(self) -> list[str]:
        """Return the token and every value in the templates, because any of them may be a password."""
        settings = self._settings
        values = [self._token]
        for header in (settings.header, settings.token_header):
            values.append(re.split("[ :]", header)[-1])
        queries = [urlsplit(url).query for url in (settings.url, settings.token_url)]
        for template in (*queries, settings.body, settings.token_body):
            if _is_json(template):
                values += re.findall(r':\s*"([^"]*)"', template)
            else:
                values += [value for _, value in parse_qsl(template)]
        return [value for value in values if len(value) >= MIN_SECRET_LENGTH]


def _request(setting: str, url: str, body: str, headers: dict[str, str]) -> HttpResponse:
    """Send a POST, or a GET if there's no body. Errors mention `setting` instead of the URL, which is secret."""
    # Imported lazily: it pulls in requests, which takes 0.1 s and which most gateways never need.
    from cloudgrpc.gateway.integrations import alert_hooks

    method = "POST" if body else "GET"
    return alert_hooks.send_request(method, url, setting, data=body.encode(), headers=headers)


def _build_headers(body: str, header_line: str) -> dict[str, str]:
    """Return the Content-Type header and the admin's custom header, which is given as "Name: value" or ""."""
    headers = {}
    if body:
        headers["Content-Type"] = "application/json" if _is_json(body) else "application/x-www-form-urlencoded"
    if header_line:
        name, _, value = header_line.partition(":")
        headers[name] = value.strip()
    return headers


def _is_json(body: str) -> bool:
    return body.startswith(("{", "["))


def _fill_json(template: str, values: dict[str, str]) -> str:
    # The template already has the quotation marks around each value.
    return _fill(template, {name: json.dumps(value)[1:-1] for name, value in values.items()})


def _fill_form(template: str, values: dict[str, str]) -> str:
    """Fill in a form or URL template.

    A bare plus sign means a space in both, so a plus sign before the phone number is percent-encoded.
    """
    encoded = template.replace("+{phone}", "%2B{phone}")
    return _fill(encoded, {name: quote(value, safe="") for name, value in values.items()})


def _fill(template: str, escaped_values: dict[str, str]) -> str:
    """Replace the placeholders in a single pass, so that a literal "{phone}" in the text is left alone."""
    return re.sub(r"\{(\w+)\}", lambda placeholder: escaped_values.get(placeholder[1], placeholder[0]), template)


def _describe_error(response: HttpResponse, secrets: list[str]) -> str:
    """Return the status and body of an error response, redacting any secrets that the service echoed back."""
    return sanitise_for_log(f"HTTP {response.status} {response.text}", secrets)
