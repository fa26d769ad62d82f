"""Test that a notification reaches a customer by email, in the notification list, in a sync app and by SMS."""

from __future__ import annotations

import json
import re
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.app_client import SyncAppClient
from support.clients.grpc_user import CALL_S, GrpcUser, rejected
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer
from support.servers.smtp import SelfSignedCertificate, SmtpServer

NOTIFICATIONS = "/apps/notifications/api/v2/notifications"
EMAIL, ADMIN_EMAIL, PHONE = "aicha@example.org", "operator@example.org", "237670000001"
TIERS = [{"tier_id": "week", "name": "Photos", "storage_mb": 1536, "price_xaf": 2500, "days": 4}]


@pytest.fixture
def drive(make_cluster, tmp_path, httpserver):
    """A cluster that sells storage and sends SMS, its email server, and a customer signed in in French."""
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as server, SandboxServer(pace=0.1) as campay:
        settings = {
            **server.variables(),
            **campay.variables(),
            "web_port": free_port(),
            "upkeep_round_s": 0.2,
            "payments_tiers": json.dumps(TIERS),
            "limits_codes_per_day": 20,
            "links_digest_s": 0.01,
            "alerts_emails": json.dumps([ADMIN_EMAIL]),
            "alerts_delay_s": 0.3,
            "sms_url": httpserver.url_for("/sms"),
            "sms_body": '{"to": "+{phone}", "text": "{text}"}',
            "sms_header": "Authorization: Bearer key",
            "sms_per_day": 1,
        }
        cluster = make_cluster(nodes=1, **settings)
        cluster.auth.SendOTP(pb.SendOTPRequest(email=EMAIL, language="fr"), timeout=CALL_S)
        proof = cluster.auth.VerifyOTP(pb.VerifyOTPRequest(email=EMAIL, otp=server.mail_to(EMAIL).code))
        new = cluster.auth.Enroll(
            pb.EnrollRequest(email=EMAIL, full_name="Aïcha", verification_token=proof.verification_token)
        )
        yield cluster, server, GrpcUser(cluster, EMAIL, new.user_id, new.session_token)


def wait_for_email(cluster, server, subject):
    def found():
        return [item for item in server.received if subject in item.part("plain")]

    cluster.wait(found, what=subject)
    return found()[0]


def list_notifications(user, **fields):
    return user.cluster.history.ListNotices(pb.ListNoticesRequest(session_token=user.token, **fields), timeout=CALL_S)


def set_preferences(user, **fields):
    user.cluster.history.SetNoticeChoices(pb.SetNoticeChoicesRequest(session_token=user.token, **fields))


@pytest.mark.release
def test_plan_expiry_is_sent_on_all_channels_in_user_language_and_time_zone(drive, httpserver):
    cluster, server, user = drive
    httpserver.expect_request("/sms", "POST", headers={"Authorization": "Bearer key"}).respond_with_data("")
    code = wait_for_email(cluster, server, "Votre code")
    assert code.message["Subject"].endswith("est votre code CloudGrpc")
    assert "expires" not in code.part("plain") + code.part("html")
    for bad in ({"language": "de"}, {"time_zone": "../etc/passwd"}):
        with rejected("INVALID_ARGUMENT"):
            set_preferences(user, **bad)
    set_preferences(user, language="fr", time_zone="Asia/Tokyo", wants_sms=True)
    assert list_notifications(user).sms_phone == ""
    order = {"session_token": user.token, "tier_id": "week", "provider": "mtn_momo"}
    cluster.payments.InitiatePayment(pb.InitiatePaymentRequest(phone_number=PHONE, **order), timeout=CALL_S)
    assert "Photos, 1,5\u00a0Go" in wait_for_email(cluster, server, "Votre reçu").part("plain")
    cluster.payments.InitiatePayment(pb.InitiatePaymentRequest(phone_number="237670000012", **order))  # never paid
    app = SyncAppClient(user, for_device=True)
    assert app.key_name in wait_for_email(cluster, server, "nouvel appareil").part("plain")
    cluster.change("DELETE FROM listed_notice WHERE kind = 'device_added'")

    def move_back(days):
        shift = f"granted_at = granted_at - {int(days * 86400e6)}"
        cluster.change(f"UPDATE storage_grant SET {shift}")
        cluster.change("UPDATE plan SET check_at = 1")

    move_back(3.5)
    mail = wait_for_email(cluster, server, "expire bientôt")
    ((until_at,),) = cluster.rows("SELECT until_at FROM plan")
    local_time = datetime.fromtimestamp(until_at // 10**6, ZoneInfo("Asia/Tokyo"))
    line = rf"1,5\sGo jusqu’au {local_time.day} \w+\.? \d+, {local_time:%H:%M} JST"
    assert mail.message["Subject"] == "Votre forfait de stockage expire bientôt"
    assert re.search(line, mail.part("plain"))
    assert "Renew" not in mail.part("plain")
    cluster.wait(lambda: httpserver.log, what="the SMS")
    sms = httpserver.log[0][0].json
    assert (sms["to"], sms["text"][:40]) == (f"+{PHONE}", "Votre forfait de stockage expire bientot")
    assert re.search(line.replace("’", "'"), sms["text"])
    assert [item.subject for item in list_notifications(user, language="en").notices] == [
        "Your storage plan expires soon",
        "Your receipt",
    ]
    ending, receipt = app.ocs("GET", NOTIFICATIONS)
    assert re.fullmatch(r"Test\s: [\d\s]+FCFA pour 1,5\sGo, jusqu’au \d+ \w+\.? \d+\nMerci\.", receipt["message"])
    assert re.match(line, ending["message"])
    assert SyncAppClient(user).ocs("GET", NOTIFICATIONS) == []  # a key that isn't for a device
    app.ocs("DELETE", f"{NOTIFICATIONS}/{ending['notification_id']}")
    assert (app.ocs("GET", NOTIFICATIONS), list_notifications(user).unread) == ([receipt], 1)

    cluster.change(f"UPDATE plan SET until_at = until_at - {86400 * 10**6}")
    move_back(1)
    wait_for_email(cluster, server, "a expiré")
    cluster.change("UPDATE listed_notice SET created_at = created_at - 7200000000 WHERE kind = 'plan_ended'")
    cluster.wait(lambda: any("unsent SMS" in item.part("plain") for item in server.received), what="the alert")
    assert len(httpserver.log) == 1  # the daily SMS budget is used up


@pytest.mark.release
def test_non_user_unsubscribes_from_shares_and_admin_is_warned_of_backlog(drive):
    cluster, server, user = drive

    def share(email):
        request = {"file_id": user.mkdir(f"Pay now {email}"), "share_with_email": email, "notify": True}
        cluster.files.ShareFile(pb.ShareFileRequest(session_token=user.token, **request), timeout=CALL_S)

    share("ben@example.org")
    text = server.mail_to("ben@example.org").part("plain")
    assert "Pay now" not in text
    token = re.search(r"/unsubscribe#(\S+)", text)[1]
    assert server.received[-1].message["List-Unsubscribe"].endswith(f"/unsubscribe?token={token}>")
    with rejected("NOT_FOUND", "link_ended"):
        cluster.history.SetShareMails(pb.SetShareMailsRequest(mail_token=f"0{token}"))
    cluster.history.SetShareMails(pb.SetShareMailsRequest(mail_token=token))
    cluster.change("UPDATE account SET created_at = 1")
    for name in ("ben+2", "a", "b", "c", "d", "e"):
        share(f"{name}@example.org")
    assert "Pay now" in server.mail_to("d@example.org").part("plain")
    cluster.change("UPDATE notice SET created_at = created_at - 7200000000 WHERE email = 'e@example.org'")
    assert "queued for 2 h" in wait_for_email(cluster, server, "oldest unsent email").part("plain")
    assert not {"ben+2@example.org", "e@example.org"} & {item.recipients[0] for item in server.received}

    def report():
        cluster.change("UPDATE alert_log SET state = json_set(state, '$.reported_at', 1)")
        return [item for item in server.received if "Weekly report" in item.message["Subject"]]

    cluster.wait(report, what="the report")
    assert "Emails sent in the last 24 hours: 6 of 20 (1 queued)" in report()[0].part("plain")


def test_one_click_unsubscribe_stops_only_announcements(drive):
    cluster, server, user = drive
    assert "List-Unsubscribe" not in wait_for_email(cluster, server, "Votre code").message
    admin(cluster, "site", "announce", "--en", "We stop on Sunday.", "--yes")
    mail = wait_for_email(cluster, server, "We stop on Sunday.")
    # Email clients don't decode this header, so check the raw value.
    (url,) = re.fullmatch(r"<(http\S+)>", dict(mail.message.raw_items())["List-Unsubscribe"]).groups()
    assert "List-Unsubscribe-Post" not in mail.message, "one click is invalid on plain HTTP"
    assert url.replace("?token=", "#") in mail.part("plain")

    one_click = {"data": {"List-Unsubscribe": "One-Click"}, "timeout": CALL_S}
    assert requests.get(url, timeout=CALL_S).ok  # as an email scanner would
    assert requests.post(url.replace("announcements-", ""), **one_click).status_code == 404
    assert list_notifications(user).wants_announcement_mails
    assert requests.post(url, **one_click).status_code == 200
    assert (list_notifications(user).wants_announcement_mails, list_notifications(user).wants_share_mails) == (
        False,
        True,
    )

    admin(cluster, "site", "announce", "--en", "We stop on Monday.", "--yes")
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM notice"), what="the mail to be dropped")
    assert list_notifications(user).announcement == "We stop on Monday."
    assert not [item for item in server.received if "Monday" in item.part("plain")]
    SyncAppClient(user, for_device=True)
    assert "List-Unsubscribe" not in wait_for_email(cluster, server, "nouvel appareil").message

    admin(cluster, "site", "announce", "--en", "We close in May.", "--essential", "--yes")
    assert "List-Unsubscribe" not in wait_for_email(cluster, server, "We close in May.").message
    assert list_notifications(user).announcement == "We close in May."
