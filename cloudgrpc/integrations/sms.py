"""Send an SMS through any service with an HTTP API, by filling in the operator's template for its request.

Some services, such as Orange and MTN, take only a bearer token that lasts an hour. A second template then describes the
request for that token, which is the client credentials grant of OAuth 2.0 (RFC 6749, section 4.4).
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

from cloudgrpc.core.accounts import sms_answers
from cloudgrpc.errors import AlertNotSent
from cloudgrpc.system import clock
from cloudgrpc.text.letters import loggable

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config.settings import Sms
    from cloudgrpc.integrations.alert_hooks import Answer

# A token is renewed this long before it ends, so that it does not end while a request is on its way.
TOKEN_MARGIN_S = 60

# A shorter value in a template, such as "1", is no secret. Hiding it would garble the service's reason.
MIN_SECRET_LETTERS = 4

# A service may quote a phone number in another notation, but its last digits stay the same.
HIDDEN_PHONE_DIGITS = 7


class _TokenAnswer(msgspec.Struct):
    """The fields of OAuth's answer that are used. A token without a lifetime serves one SMS."""

    access_token: Annotated[str, msgspec.Meta(pattern=r"\A[!-~]+\Z")]
    expires_in: float = 0


class SmsSender:
    """Sends one SMS at a time, and keeps the service's token between them.

    `on_answer` is called with the service's last answer to each SMS.
    """

    def __init__(self, settings: Sms, on_answer: Callable[[Answer], object] = lambda _: None) -> None:
        self._on_answer = on_answer
        self._settings = settings
        self._token = ""
        self._renew_at_s = 0.0

    async def send(self, phone: str, text: str) -> None:
        """Send an SMS, and return when the service has accepted it.

        `phone` is the digits of a number with its country code. Raises: AlertNotSent, with the service's reason.
        """
        await asyncio.to_thread(self._send, phone, text)

    def _send(self, phone: str, text: str) -> None:
        settings = self._settings
        is_token_reused = bool(self._token) and clock.monotonic() < self._renew_at_s
        if settings.token_url and not is_token_reused:
            self._renew_token()
        answer = self._request_sms(phone, text)

        # The service may end a token early. It has sent nothing then, so a second request cannot double the SMS.
        if answer.status == HTTPStatus.UNAUTHORIZED and is_token_reused:
            self._renew_token()
            answer = self._request_sms(phone, text)

        self._on_answer(answer)
        if not answer.is_success or not sms_answers.is_accepted(answer.text, settings.accepted):
            secrets = [*self._secrets(), phone[-HIDDEN_PHONE_DIGITS:]]
            raise AlertNotSent(setting="[sms] url", reason=_reason(answer, secrets))

    def _request_sms(self, phone: str, text: str) -> Answer:
        """Fill in the template and send it.

        The template's body selects the request: none means GET, one that begins with a brace or bracket is posted as
        JSON, and any other as a form. The text is escaped to suit its place.
        """
        settings = self._settings
        # MTN wants each request to have an ID of its own.
        values = {"phone": phone, "text": text, "id": str(uuid.uuid4())}
        url = _fill_form(settings.url, values)
        body = _fill_json(settings.body, values) if _is_json(settings.body) else _fill_form(settings.body, values)
        headers = _headers(body, settings.header)
        if self._token:
            headers["Authorization"] = f"Bearer {self._token}"
        return _request("[sms] url", url, body, headers)

    def _renew_token(self) -> None:
        """Fetch a new token, and note when to renew it. Raises: AlertNotSent."""
        settings = self._settings
        setting = "[sms] token_url"
        self._token = ""
        asked_at_s = clock.monotonic()
        headers = _headers(settings.token_body, settings.token_header)
        answer = _request(setting, settings.token_url, settings.token_body, headers)
        if not answer.is_success:
            raise AlertNotSent(setting=setting, reason=_reason(answer, self._secrets()))
        try:
            # The decoding is not strict, because both carriers may send the lifetime as a string.
            granted = msgspec.json.decode(answer.text, type=_TokenAnswer, strict=False)
        except msgspec.DecodeError:
            # The answer is not quoted, because it may contain a token under another name.
            raise AlertNotSent(setting=setting, reason="the response has no access_token") from None
        self._token = granted.access_token
        self._renew_at_s = asked_at_s + granted.expires_in - TOKEN_MARGIN_S

    def _secrets(self) -> list[str]:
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
        return [value for value in values if len(value) >= MIN_SECRET_LETTERS]


def _request(setting: str, url: str, body: str, headers: dict[str, str]) -> Answer:
    """Send a POST, or a GET if there is no body. An error names `setting` instead of the URL, which is a secret."""
    # This import takes 0.1 s because of requests, which most gateways never need.
    from cloudgrpc.integrations import alert_hooks

    method = "POST" if body else "GET"
    return alert_hooks.exchange(method, url, setting, data=body.encode(), headers=headers)


def _headers(body: str, header_line: str) -> dict[str, str]:
    """Return the type of the body, and the operator's own header, which is "Name: value" or ""."""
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
    """Fill in a form or a URL. There a bare plus sign means a space, so the one before a phone number is encoded."""
    encoded = template.replace("+{phone}", "%2B{phone}")
    return _fill(encoded, {name: quote(value, safe="") for name, value in values.items()})


def _fill(template: str, escaped_values: dict[str, str]) -> str:
    """Replace the placeholders in one pass, so that a "{phone}" within the text stays as it is."""
    return re.sub(r"\{(\w+)\}", lambda placeholder: escaped_values.get(placeholder[1], placeholder[0]), template)


def _reason(answer: Answer, secrets: list[str]) -> str:
    """Return the status and the body of a refusal, without the secrets that the service may have quoted."""
    return loggable(f"HTTP {answer.status} {answer.text}", secrets)
