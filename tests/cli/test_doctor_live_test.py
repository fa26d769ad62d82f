"""Test `doctor --trial` in a terminal, with a real cluster and fake Campay, email and SMS services."""

from __future__ import annotations

import json
import os
import pty
import re
import select
import signal
import subprocess
import sys
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest
import requests
from pytest_httpserver import HTTPServer

from cloudgrpc.errors import Exit
from cloudgrpc.gateway.integrations.campay.sandbox_ledger import SandboxTransaction
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_key
from support.clients.android import AndroidAppModel, CameraFile
from support.clients.seller_phone import FakeMpesaAccount, forward
from support.clusters.settings import LOGGED, UNHURRIED
from support.files import media_files
from support.processes.program import HOST, PATIENCE_S, free_port
from support.servers import campay_sandbox, smtp

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster
    from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

PAYS_IMMEDIATELY = "237670000001"
NEVER_PAYS = "237670000012"
EXTERNAL_EMAIL = "ngono.private@elsewhere.example"
SMS_KEY = "key-of-the-sms-service"
RETRY_PROMPT = "Press Enter to check again"


class LiveTestAdmin:
    """Plays the admin: runs the smoke test in a terminal and answers its questions."""

    def __init__(self, cluster: LocalCluster, folder: Path, *words: str, ca_file: str = "", **settings: object) -> None:
        self.folder = folder
        self.shown = ""
        self._read_up_to = 0
        self._terminal, other_end = pty.openpty()
        command = [sys.executable, "-m", "cloudgrpc", "doctor", "--trial", "--data-dir", str(cluster.data), *words]
        streams: dict[str, Any] = dict.fromkeys(["stdin", "stdout", "stderr"], other_end)
        environment = cluster.environment(**settings) | {"COLUMNS": "500", "CLOUDGRPC_LOGGING_LEVEL": "warning"}
        if ca_file:
            environment["SSL_CERT_FILE"] = ca_file
        self.process = subprocess.Popen(command, cwd=folder, env=environment, **streams)
        os.close(other_end)

    def expect(self, words: str) -> None:
        """Read output until `words` appears, pressing Enter whenever the smoke test offers to check again."""
        while words not in self.shown[self._read_up_to :]:
            if RETRY_PROMPT in self.shown[self._read_up_to :]:
                self._read_up_to = self.shown.rindex(RETRY_PROMPT) + 1
                self.type("\n")
            assert self._read(), f"no {words!r} in:\n{self.shown}"
        self._read_up_to = self.shown.index(words, self._read_up_to) + len(words)

    def type(self, keys: str) -> None:
        os.write(self._terminal, keys.encode())

    def answer(self, question: str, answer: str) -> None:
        self.expect(question)
        self.type(f"{answer}\n")

    def pay(self, account: str, number: str, consent: str = "y") -> None:
        self.answer("Make a test payment?", "y")
        self.answer("email address or username", account)
        if "@" not in account:
            self.answer("Create one?", "y")
        self.answer("number to pay from", number)
        self.answer(f"Charge 10 XAF to +{number}?", consent)

    def end(self) -> tuple[int, dict[str, Any]]:
        """Wait for the process to exit, and return its exit code and the steps from the report."""
        while self._read():
            pass
        exit_code = self.process.wait(PATIENCE_S)
        print(self.shown, self.report_text())
        return exit_code, json.loads(self.report_text())["steps"]

    def report_text(self) -> str:
        return max(self.folder.glob("trial-*.json")).read_text()

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self._terminal)

    def _read(self) -> bool:
        assert select.select([self._terminal], [], [], PATIENCE_S)[0], self.shown
        # On Linux, reading from a closed terminal raises an error instead of returning EOF.
        with suppress(OSError):
            self.shown += os.read(self._terminal, 1 << 16).decode(errors="replace")
            return True
        return False


@pytest.fixture(scope="module")
def drive(campay: SandboxServer, make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    web_port, http_port = free_port(), free_port()
    campay.sandbox.webhook_url = f"http://{HOST}:{http_port}/webhooks/campay"
    ports = {"web_port": web_port, "http_port": http_port, "web_public_url": f"http://{HOST}:{web_port}"}
    return make_shared_cluster(nodes=1, capacity_gb=100, **UNHURRIED, **LOGGED, **ports, **campay.variables())


@pytest.fixture
def start(drive: LocalCluster, campay: SandboxServer, tmp_path: Path) -> Iterator[Callable[..., LiveTestAdmin]]:
    campay.reset()
    started: list[LiveTestAdmin] = []

    def start_trial(*words: str, **settings: Any) -> LiveTestAdmin:
        started.append(LiveTestAdmin(drive, tmp_path, *words, **settings))
        return started[-1]

    yield start_trial
    for tester in started:
        tester.close()


@pytest.fixture
def mail_server(tmp_path: Path) -> Iterator[smtp.SmtpServer]:
    with smtp.SmtpServer(smtp.SelfSignedCertificate.make(tmp_path)) as server:
        yield server


@pytest.fixture
def sms(httpserver: HTTPServer) -> dict[str, str]:
    """Return settings for an SMS service that echoes the phone number and key, even in field names."""
    recipient = {"statusCode": 101, "number": int(PAYS_IMMEDIATELY), PAYS_IMMEDIATELY: "sent", "Ngono": SMS_KEY}
    httpserver.expect_request("/sms").respond_with_json({"SMSMessageData": {"Recipients": [recipient]}})
    return {"sms_url": httpserver.url_for("/sms"), "sms_body": f"key={SMS_KEY}&to={{phone}}&text={{text}}"}


def outcomes(steps: dict[str, Any]) -> dict[str, str]:
    return {name: step["reason"] or step["outcome"] for name, step in steps.items()}


def payment_states(drive: LocalCluster, email: str) -> list[str]:
    request = pb.GetPaymentHistoryRequest(session_token=drive.login(email).token)
    return [payment.status for payment in drive.payments.GetPaymentHistory(request).payments]


def test_full_smoke_test_makes_one_sale_and_reports_no_secrets_or_personal_data(drive, start, campay, mail_server, sms):
    user = drive.enroll("ngono@example.org", "Ngono Atangana")
    tester = start(**mail_server.variables(), **sms)
    tester.answer("email address for the test", "no address")
    tester.answer("email address for the test", EXTERNAL_EMAIL)
    tester.answer("code from the subject line", "wrong")
    code = mail_server.mail_to(EXTERNAL_EMAIL).code
    tester.answer("code from the subject line", code)
    tester.answer("spam folder?", "n")
    tester.answer("number for the test SMS", "6 70 00 00 01")
    tester.answer("will charge you for it", "y")
    tester.answer("Have you received it?", "y")
    tester.answer("both accents?", "y")
    tester.pay(user.email, PAYS_IMMEDIATELY)
    tester.answer("using the web app?", "y")
    tester.expect("Press Enter when")
    user.upload("Baptism in Kribi.jpg", media_files.jpeg())
    tester.type("\n")
    tester.answer("the right way up?", "y")
    tester.answer("using the Nextcloud app?", "y")
    tester.expect("Press Enter when")
    key = user.add_key("Phone of Ngono", for_device=True).key
    phone = AndroidAppModel(str(drive.settings["web_public_url"]), user.email, key)
    phone.run(CameraFile("Wedding.jpg", media_files.jpeg(), (640, 480)))
    tester.type("\n")
    tester.answer("Media tab?", "y")
    tester.answer("are uploaded later?", "y")
    tester.expect("Press Enter when")
    phone.run(CameraFile("Market.jpg", media_files.jpeg(), (640, 480)))
    tester.type("\n")
    tester.expect("one of the photos hasn't arrived")
    phone.run(CameraFile("Beach.jpg", media_files.jpeg(), (640, 480)))
    phone.close()
    tester.type("\n")

    exit_code, steps = tester.end()
    assert outcomes(steps) == dict.fromkeys(steps, "as_assumed") | {
        "certificate": "no_https",
        "forwarder": "no_forwarder",
    }
    assert exit_code == Exit.OK
    (sale,) = campay.sandbox.transactions.values()
    assert payment_states(drive, user.email) == ["completed"]
    paid = steps["payment"]["facts"]
    assert (paid["webhook_method"], "signature" in paid["webhook_fields"]) == ("GET", True)
    assert paid["campay_answers"]["history"]["response"]["data"][0]["reference_uuid"] == "string"
    assert steps["sms"]["facts"]["answer"]["SMSMessageData"]["Recipients"][0]["statusCode"] == "integer"
    assert (steps["app"]["facts"]["app_version"], steps["app"]["facts"]["mime_type"]) == ("34.1.0", "image/jpeg")
    assert steps["app"]["facts"]["photos_without_wifi"] == 2

    personal = ["ngono", "atangana", "example", "0000001", "kribi", "wedding", HOST, "localhost", str(tester.folder)]
    campay_secrets = [campay_sandbox.USERNAME, campay_sandbox.PASSWORD, campay_sandbox.WEBHOOK_KEY]
    sale_details = [sale.reference, sale.external_reference[:8], sale.code, sale.operator_reference, sale.description]
    secrets = [smtp.USER, smtp.PASSWORD, SMS_KEY, code, key, user.token]
    report = tester.report_text().lower()
    assert [text for text in [*personal, *campay_secrets, *sale_details, *secrets] if text.lower() in report] == []
    # Any token, ID or phone number contains a long run of digits or a mix of digits and letters.
    assert re.findall(r"[0-9]{6}|[a-z][0-9]|[0-9][a-z]|@|://", report) == []


def test_responses_that_differ_from_assumptions_are_reported(start, campay, mail_server, sms, monkeypatch):
    record, entry = SandboxTransaction.record, SandboxTransaction.entry
    monkeypatch.setattr(
        SandboxTransaction, "record", lambda transaction: record(transaction) | {"app_amount": None, "net_amount": 9.8}
    )
    monkeypatch.setattr(
        SandboxTransaction, "entry", lambda transaction: entry(transaction) | {"status": "Paid by Ngono"}
    )
    monkeypatch.setattr(campay.sandbox, "_key", "another-key-than-the-gateway-has")
    tester = start(**mail_server.variables(), **sms, web_public_url="")
    tester.answer("email address for the test", EXTERNAL_EMAIL)
    tester.answer("code from the subject line", "n")
    tester.answer("number for the test SMS", PAYS_IMMEDIATELY)
    tester.answer("will charge you for it", "y")
    tester.answer("Have you received it?", "n")
    tester.pay("differs", PAYS_IMMEDIATELY)
    tester.expect("unexpected result: these fields in Campay's history don't match the payment: status")

    exit_code, steps = tester.end()
    assert (steps["mail"]["differences"], steps["sms"]["differences"]) == (["mail_lost"], ["sms_lost"])
    assert steps["payment"]["differences"] == ["webhook_signature_refused", "record_without_fee", "history_mismatch"]
    assert steps["payment"]["facts"]["campay_answers"]["transaction"]["response"]["net_amount"] == "decimal"
    assert (exit_code, "Ngono" in tester.report_text()) == (Exit.FAILED, False)


def test_declined_steps_send_nothing_and_cost_nothing(start, campay, mail_server, sms, httpserver):
    tester = start(**mail_server.variables(), **sms)
    tester.answer("email address for the test", "")
    tester.answer("number for the test SMS", PAYS_IMMEDIATELY)
    tester.answer("will charge you for it", "")
    tester.pay("declines", PAYS_IMMEDIATELY, consent="")
    tester.answer("using the web app?", "n")
    tester.answer("using the Nextcloud app?", "n")
    exit_code, steps = tester.end()
    assert outcomes(steps) == dict.fromkeys(steps, "declined") | {
        "certificate": "no_https",
        "forwarder": "no_forwarder",
    }
    assert (exit_code, mail_server.received, httpserver.log, campay.sandbox.transactions) == (Exit.OK, [], [], {})


@pytest.mark.parametrize("ending", ["Ctrl-C", "Ctrl-D"])
def test_quitting_at_payment_prompt_charges_nothing_and_keeps_report(start, campay, ending):
    tester = start("--language", "fr")
    tester.answer("Effectuer un paiement de test ?", "o")
    tester.answer("de votre compte", f"leaves-{ending}")
    tester.answer("en créer un ?", "o")
    tester.answer("à débiter", PAYS_IMMEDIATELY)
    tester.expect("Débiter 10 XAF")
    if ending == "Ctrl-C":
        tester.process.send_signal(signal.SIGINT)
    else:
        tester.type("\x04")
    tester.expect("Pour copier le rapport")
    exit_code, steps = tester.end()
    assert list(outcomes(steps).values()) == ["no_https", "no_mail", "no_sms", "interrupted", *["not_reached"] * 3]
    assert (exit_code, campay.sandbox.transactions) == (Exit.INTERRUPTED, {})


def test_mistyped_account_is_not_created_and_printed_command_copies_report(drive, start, tmp_path):
    user = drive.enroll("marie@example.org")
    tester = start()
    tester.answer("Make a test payment?", "n")
    tester.answer("using the web app?", "y")
    tester.answer("email address or username", "marie")
    tester.answer("no account for marie@no-mail.invalid. Create one?", "n")
    tester.answer("email address or username", user.email)
    tester.expect("Press Enter when")
    user.upload("broken.jpg", media_files.jpeg()[:40])
    tester.type("\n")
    tester.expect("the right way up?")
    # The decoder takes a while to fail after the upload, so set the result directly instead of waiting.
    broken = "SELECT version_id FROM entry WHERE name = 'broken.jpg'"
    drive.change(f"UPDATE media SET state = 'failed' WHERE version_id IN ({broken})")
    tester.type("y\n")
    tester.answer("using the Nextcloud app?", "n")
    assert tester.end()[1]["page"]["differences"] == ["no_preview"]
    assert drive.rows("SELECT 1 FROM account WHERE email = 'marie@no-mail.invalid'") == []

    home_folder = tmp_path / "home"
    home_folder.mkdir()
    (command,) = re.findall(r"run: (cat .* > .*json)", tester.shown)
    subprocess.run(["/bin/sh", "-c", command], cwd=home_folder, check=True, timeout=PATIENCE_S)
    assert [copy.read_text() for copy in home_folder.iterdir()] == [tester.report_text()]


def test_payment_from_killed_run_is_credited_and_reused_by_next_run(drive, start, campay):
    user = drive.enroll("killed@example.org")
    tester = start()
    tester.pay(user.email, NEVER_PAYS)
    tester.expect("Confirm the payment on your phone")
    tester.process.kill()
    assert tester.end()[1]["payment"]["facts"] == {"is_requested": True}
    (reference,) = campay.sandbox.transactions
    campay.sandbox.settle(reference, "SUCCESSFUL")
    drive.wait(lambda: payment_states(drive, user.email) == ["completed"])

    tester = start(web_public_url="")
    tester.answer("Make a test payment?", "y")
    tester.answer("email address or username", user.email)
    tester.answer("Make a new payment instead?", "")
    tester.answer("hasn't called the webhook", "n")
    assert tester.end()[1]["payment"]["differences"] == ["webhook_not_called"]
    assert list(campay.sandbox.transactions) == [reference]


def test_piped_answers_never_spend_money(drive, campay, sms, httpserver, tmp_path):
    campay.reset()
    command = [sys.executable, "-m", "cloudgrpc", "doctor", "--trial", "--data-dir", str(drive.data)]
    answers = f"{PAYS_IMMEDIATELY}\ny\ny\nscript\n{PAYS_IMMEDIATELY}\ny\n".encode()
    subprocess.run(command, input=answers, cwd=tmp_path, env=drive.environment(**sms), check=True, timeout=PATIENCE_S)
    (report,) = tmp_path.glob("trial-*.json")
    assert list(outcomes(json.loads(report.read_text())["steps"]).values())[2:] == [
        *["no_terminal"] * 2,
        "no_forwarder",
        *["no_terminal"] * 2,
    ]
    assert (httpserver.log, campay.sandbox.transactions) == ([], {})


def test_payment_step_is_skipped_if_not_selling_and_rejected_email_fails(drive, start, mail_server):
    mail_server.refused.add(EXTERNAL_EMAIL)
    admin(drive, "site", "set", "--sells", "no", "--yes")
    try:
        tester = start(**mail_server.variables(), web_public_url="")
        tester.answer("email address for the test", EXTERNAL_EMAIL)
        exit_code, steps = tester.end()
    finally:
        admin(drive, "site", "set", "--sells", "yes", "--yes")
    assert list(outcomes(steps).values()) == [
        "no_https",
        "not_sent",
        "no_sms",
        "sells_nothing",
        "no_forwarder",
        "no_page",
        "no_page",
    ]
    assert (exit_code, steps["mail"]["facts"]["smtp_status"]) == (Exit.FAILED, 550)
    assert "ngono" not in tester.report_text()


@pytest.mark.parametrize("is_trusted", [True, False])
def test_certificate_is_tested_from_server_then_from_phone(start, tmp_path, is_trusted):
    certificate = smtp.SelfSignedCertificate.make(tmp_path)
    with HTTPServer(HOST, ssl_context=certificate.context()) as page:
        response = {"nonce": "1", "hasForwardedFor": True, "untrustedSender": ""}
        page.expect_request(re.compile("/proxy-check/")).respond_with_json(response)
        tester = start(web_public_url=page.url_for("/"), ca_file=str(certificate.file) if is_trusted else "")
        if is_trusted:
            tester.answer("on your phone too?", "y")
            tester.answer("without a warning?", "n")
        tester.answer("Make a test payment?", "n")
        tester.answer("using the web app?", "n")
        tester.answer("using the Nextcloud app?", "n")
        step = tester.end()[1]["certificate"]
    if is_trusted:
        assert (step["facts"]["is_lets_encrypt"], step["differences"][-1]) == (False, "phone_cannot_open_page")
    else:
        assert (step["outcome"], "untrusted certificate" in tester.shown) == ("failed", True)


@pytest.fixture
def forwarder_url(drive: LocalCluster) -> Iterator[str]:
    key = admin_key(drive)
    yield drive.admin.SetForwarder(pb.SetForwarderRequest(admin_key=key, senders=["MPESA"], new_key=True)).url
    drive.admin.DisconnectForwarder(pb.DisconnectForwarderRequest(admin_key=key))


@pytest.mark.parametrize("difference", ["", "unlisted_sender", "not_a_receipt"])
def test_forwarded_payment_sms_is_shown_or_its_loss_is_explained(start, forwarder_url, difference):
    tester = start(web_public_url="")
    tester.answer("Make a test payment?", "n")
    tester.answer("Test the SMS forwarder?", "y")
    tester.expect("Press Enter once")
    text = "Pesa imefika" if difference == "not_a_receipt" else FakeMpesaAccount().receive("ULTABCQZXM", 10)
    forward(forwarder_url, text, "M-PESA KE" if difference == "unlisted_sender" else "MPESA")
    tester.type("\n")
    if difference == "not_a_receipt":
        tester.answer("hasn't received a payment SMS", "n")
    elif not difference:
        tester.answer("10 KES and transaction ID ULTABCQZXM?", "y")
        tester.answer("the same transaction ID?", "y")
    step = tester.end()[1]["forwarder"]
    assert "".join(step["differences"]) == difference
    assert step["facts"] == ({} if difference else {"has_payer_same_id": True})


def test_webhook_flood_from_customer_records_few_events(drive, campay):
    payment_id = drive.enroll("floods@example.org").buy(NEVER_PAYS).payment_id
    recorded = f"SELECT 1 FROM event WHERE kind = 'webhook.called' AND details LIKE '%{payment_id}%'"
    for _ in range(10):
        answer = requests.get(campay.sandbox.webhook_url, {"external_reference": payment_id}, timeout=PATIENCE_S)
        assert answer.status_code == 403
    drive.wait(lambda: len(drive.rows(recorded)) >= 2)
    assert len(drive.rows(recorded)) == 2
