"""Test sending SMS, and detecting rejected messages, against local mocks of real providers."""

from __future__ import annotations

import asyncio
import json
import re
import tomllib
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from werkzeug import Response

from cloudgrpc import cli
from cloudgrpc.config.settings import Sms
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.notification_texts import build_sms
from cloudgrpc.core.accounts.notifications import NOTIFICATION_TYPES, DeviceUploadRejected, PlanExpiring
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.errors import AlertNotSent, Exit
from cloudgrpc.gateway.integrations.sms import SmsSender

pytestmark = pytest.mark.quick

MANUAL = Path(__file__).parents[2] / "docs/running/mail.md"
PHONE = "237670000001"
TEXT = 'a&b="é" 1+1 {phone}'


def send(sender):
    asyncio.run(sender.send(PHONE, TEXT))


def sender_from_manual(host, httpserver):
    """Return a sender that uses the manual's example settings for `host`, with URLs pointing at the mock."""
    (example,) = [block for block in re.findall(r"```toml\n(.*?)```", MANUAL.read_text(), re.DOTALL) if host in block]
    settings = Sms(**tomllib.loads(example.replace(f"https://{host}/", httpserver.url_for("/")))["sms"])
    assert {urlsplit(url).port for url in (settings.url, settings.token_url) if url} == {httpserver.port}
    return SmsSender(settings)


class FakeSmsProvider:
    """A mock SMS provider that only accepts the access token it issued last."""

    def __init__(self, httpserver, lifetime_s, answer="{}"):
        self.lifetime_s = lifetime_s
        self.answer = answer
        self.token = ""
        self.token_requests = []
        self.messages = []
        httpserver.expect_request(re.compile(".*oauth.*"), "POST").respond_with_handler(self._issue_token)
        httpserver.expect_request(re.compile(".*outbound.*"), "POST").respond_with_handler(self._accept_message)

    def _issue_token(self, request):
        self.token_requests.append((request.headers.get("Authorization"), request.form.to_dict()))
        self.token = f"token-{len(self.token_requests)}"
        return Response(json.dumps({"access_token": self.token, "expires_in": self.lifetime_s}))

    def _accept_message(self, request):
        if request.headers.get("Authorization") != f"Bearer {self.token}":
            return Response("Expired credentials", 401)
        self.messages.append(request.json)
        return Response(self.answer, 201)


@pytest.mark.parametrize("is_form", [True, False])
def test_form_and_url_encoding_preserve_plus_sign_and_full_text(httpserver, is_form):
    httpserver.expect_request("/sms").respond_with_data("")
    url = httpserver.url_for("/sms")
    fields = "to=+{phone}&text={text}"
    send(SmsSender(Sms(url, fields) if is_form else Sms(f"{url}?{fields}")))
    ((request, _),) = httpserver.log
    assert (request.method == "POST", request.values.to_dict()) == (is_form, {"to": f"+{PHONE}", "text": TEXT})


def test_orange_token_is_reused_and_renewed_when_rejected(httpserver):
    orange = FakeSmsProvider(httpserver, lifetime_s=3600)
    sender = sender_from_manual("api.orange.com", httpserver)
    send(sender)
    send(sender)
    assert orange.token_requests == [("Basic KEY", {"grant_type": "client_credentials"})]
    orange.token = "another"
    send(sender)
    assert (len(orange.token_requests), len(orange.messages)) == (2, 3)
    message = orange.messages[-1]["outboundSMSMessageRequest"]
    assert (message["address"], message["outboundSMSTextMessage"]) == (f"tel:+{PHONE}", {"message": TEXT})


def test_mtn_token_is_renewed_before_expiry_and_only_code_0000_is_success(httpserver):
    mtn = FakeSmsProvider(httpserver, lifetime_s="30", answer='{"statusCode": "0000"}')
    sender = sender_from_manual("api.mtn.com", httpserver)
    send(sender)
    mtn.answer = '{"statusCode": "5000", "statusMessage": "Invalid sender"}'
    with pytest.raises(AlertNotSent, match="Invalid sender"):
        send(sender)
    assert [form["client_secret"] for _, form in mtn.token_requests] == ["SECRET", "SECRET"]
    assert len({message["clientCorrelatorId"] for message in mtn.messages}) == 2


def test_africas_talking_request_has_form_fields_and_api_key(httpserver):
    httpserver.expect_request("/version1/messaging", headers={"apiKey": "KEY"}).respond_with_data("", 201)
    send(sender_from_manual("api.africastalking.com", httpserver))
    assert httpserver.log[0][0].form.to_dict() == {"username": "USER", "to": f"+{PHONE}", "message": TEXT}


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        ('{"SMSMessageData": {"Recipients": [{"statusCode": 101, "status": "Success"}]}}', ""),
        ("<SMSMessageData><status>Success</status></SMSMessageData>", ""),
        ('{"SMSMessageData": {"Recipients": [{"statusCode": 405, "status": "InsufficientBalance"}]}}', "Insufficient"),
        ('{"SMSMessageData": {"Message": "InvalidSenderId", "Recipients": []}}', "InvalidSenderId"),
        ('{"messages": [{"status": {"groupName": "PENDING", "name": "PENDING_ACCEPTED"}}]}', ""),
        ('{"messages": [{"status": {"groupName": "REJECTED", "name": "REJECTED_NOT_ENOUGH_CREDITS"}}]}', "CREDITS"),
        ('{"responsecode": 1, "responsedescription": "success", "sms": [{"status": "success"}]}', ""),
        ('{"responsecode": 0, "responsedescription": "error", "responsemessage": "No balance"}', "No balance"),
        ('{"responsecode": 1, "responsedescription": "success", "sms": [{"status": "error"}]}', "error"),
        ('{"responsecode": 0, "note": "another service, for which 0 means success"}', ""),
    ],
)
def test_rejection_with_status_200_fails_with_reason(httpserver, answer, reason):
    httpserver.expect_request("/sms").respond_with_data(answer)
    sender = SmsSender(Sms(httpserver.url_for("/sms")))
    if reason:
        with pytest.raises(AlertNotSent, match=reason):
            send(sender)
    else:
        send(sender)


def test_failure_reason_omits_secrets_and_phone_number(httpserver):
    httpserver.expect_request("/token").respond_with_json({"access_token": "secret-1"})
    echo = f"No credit\n\x1b[2J secret-1 secret-2 secret-3 secret-4 secret-5 +{PHONE}"
    httpserver.expect_request("/sms").respond_with_data(echo, 402)
    settings = Sms(
        url=httpserver.url_for("/sms?key=secret-2"),
        body='{"password": "secret-3"}',
        header="X-Key: secret-4",
        token_url=httpserver.url_for("/token"),
        token_body="client_secret=secret-5",
    )
    with pytest.raises(AlertNotSent, match="HTTP 402 No credit") as failure:
        send(SmsSender(settings))
    assert not re.search(f"secret|{PHONE}|\x1b", str(failure.value))


@pytest.mark.parametrize(
    ("status", "answer", "reason"),
    [(401, "invalid_client", "invalid_client"), (200, "<html>", "no access_token"), (200, "[]", "no access_token")],
)
def test_sms_is_not_sent_if_token_request_fails(httpserver, status, answer, reason):
    httpserver.expect_request("/token").respond_with_data(answer, status)
    with pytest.raises(AlertNotSent, match=f"token_url.*{reason}"):
        send(SmsSender(Sms(httpserver.url_for("/sms"), token_url=httpserver.url_for("/token"))))
    assert len(httpserver.log) == 1


@pytest.mark.parametrize("name", ["IMG_1[1]~2.jpg" * 9, "{^|\\}" * 30, "l`été à Yaoundé 🙂 " * 9])
def test_notification_with_long_plan_name_fills_one_sms_and_keeps_link(name):
    notice = PlanExpiring(bytes=1, until_at=1, renewal_name=name)
    text = build_sms(notice, Locale("en"), "https://a.example", SiteSettings())
    assert re.fullmatch(r"[ -_a-~àéèù]+ https://a\.example/(storage|buy\?renew=1)", text)
    assert len(text) + len(re.findall(r"[\^{}\\\[~\]|]", text)) in {159, 160}


def test_sms_leaves_out_file_and_device_names():
    kinds = [kind for kind in NOTIFICATION_TYPES.values() if kind.is_costly and hasattr(kind, "device")]
    assert DeviceUploadRejected in kinds
    for kind in kinds:
        notice = kind(used_bytes=1, quota_bytes=2, device="Pixel", name="clinic.pdf")
        text = build_sms(notice, Locale("en"), "", SiteSettings())
        assert re.search("1.B of 2.B used", text)
        assert not re.search("Pixel|clinic", text)


def test_doctor_sends_test_sms_and_shows_rejection_reason(httpserver, tmp_path, monkeypatch, capsys):
    def doctor(number):
        code = cli.run(["doctor", "--json", "--send-sms", number])
        return code, json.loads(capsys.readouterr().out)["checks"][-1]["words"]

    monkeypatch.chdir(tmp_path)
    assert doctor(f"+{PHONE}") == (Exit.FAILED, "not configured")
    monkeypatch.setenv("CLOUDGRPC_SMS_URL", httpserver.url_for("/sms?to={phone}"))
    httpserver.expect_oneshot_request("/sms", query_string={"to": PHONE}).respond_with_data("")
    httpserver.expect_request("/sms").respond_with_data('{"groupName": "REJECTED", "name": "NO_CREDIT"}')
    assert doctor("+237 670 00 00 01")[0] == Exit.OK
    code, message = doctor(f"+{PHONE}")
    assert code == Exit.FAILED
    assert "NO_CREDIT" in message
    assert cli.run(["doctor", "--send-sms", "670000001"]) == Exit.USAGE
    assert len(httpserver.log) == 2


def test_sms_counts_as_sent_even_if_response_is_truncated(httpserver):
    def cut_off(_request):
        return Response(iter([b"{"]), headers={"Content-Length": "100", "Connection": "close"})

    httpserver.expect_request("/sms").respond_with_handler(cut_off)
    send(SmsSender(Sms(url=httpserver.url_for("/sms"), body="to={phone}&text={text}")))
    assert len(httpserver.log) == 1
