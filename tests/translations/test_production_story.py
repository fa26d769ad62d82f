"""Test that an admin who signed in using French gets alerts and the weekly report in French."""

import json

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.servers.smtp import Certificate, MailServer

pytestmark = pytest.mark.story

OPERATOR = "aicha@example.org"
MINUTE_S = 60
DAY_S = 86_400


def sign_up_in_french(drive, mail):
    drive.auth.SendOTP(pb.SendOTPRequest(email=OPERATOR, language="fr-CM"))
    proof = drive.auth.VerifyOTP(pb.VerifyOTPRequest(email=OPERATOR, otp=mail.mail_to(OPERATOR).code))
    new = drive.auth.Enroll(
        pb.EnrollRequest(email=OPERATOR, full_name="Aïcha", verification_token=proof.verification_token)
    )
    # The web app reports its language after sign-in.
    drive.history.SetNoticeChoices(pb.SetNoticeChoicesRequest(session_token=new.session_token, language="fr"))


def await_mail(drive, mail, words):
    """Advance the clock a minute at a time until an email contains `words`, and return that email."""

    def look():
        drive.advance(MINUTE_S)
        drive.run_round("node watch", "alerts")
        return [one for one in mail.received if words in one.part("plain")]

    return drive.wait(look, what=words)[0]


def test_alerts_and_the_weekly_report_are_in_the_language_of_the_operators_account(make_production, tmp_path):
    with MailServer(Certificate.make(tmp_path)) as mail:
        drive = make_production(nodes=1, alerts_emails=json.dumps([OPERATOR]), **mail.variables())
        sign_up_in_french(drive, mail)
        [node_id] = drive.online()
        drive.silence(node_id)
        problem = f"{node_id} est hors ligne"
        await_mail(drive, mail, problem)

        drive.pass_time(7 * DAY_S)
        report = await_mail(drive, mail, "Nœuds en ligne")
        assert report.message["Subject"].endswith("Rapport hebdomadaire")
        assert problem in report.part("plain")
