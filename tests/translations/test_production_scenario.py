"""Test that an admin who signed in using French gets alerts and the weekly report in French."""

import json

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.servers.smtp import SelfSignedCertificate, SmtpServer

pytestmark = pytest.mark.story

ADMIN_EMAIL = "aicha@example.org"
MINUTE_S = 60
DAY_S = 86_400


def sign_up_in_french(drive, mail):
    drive.auth.SendOTP(pb.SendOTPRequest(email=ADMIN_EMAIL, language="fr-CM"))
    proof = drive.auth.VerifyOTP(pb.VerifyOTPRequest(email=ADMIN_EMAIL, otp=mail.mail_to(ADMIN_EMAIL).code))
    new = drive.auth.Enroll(
        pb.EnrollRequest(email=ADMIN_EMAIL, full_name="Aïcha", verification_token=proof.verification_token)
    )
    # The web app reports its language after sign-in.
    drive.history.SetNoticeChoices(pb.SetNoticeChoicesRequest(session_token=new.session_token, language="fr"))


def wait_for_email(drive, mail, words):
    """Advance the clock a minute at a time until an email contains `words`, and return that email."""

    def poll():
        drive.advance(MINUTE_S)
        drive.run_round("node watch", "alerts")
        return [email for email in mail.received if words in email.part("plain")]

    return drive.wait(poll, what=words)[0]


def test_alerts_and_weekly_report_use_admin_account_language(make_production, tmp_path):
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as mail:
        drive = make_production(nodes=1, alerts_emails=json.dumps([ADMIN_EMAIL]), **mail.variables())
        sign_up_in_french(drive, mail)
        [node_id] = drive.online()
        drive.take_offline(node_id)
        problem = f"{node_id} est hors ligne"
        wait_for_email(drive, mail, problem)

        drive.pass_time(7 * DAY_S)
        report = wait_for_email(drive, mail, "Nœuds en ligne")
        assert report.message["Subject"].endswith("Rapport hebdomadaire")
        assert problem in report.part("plain")
