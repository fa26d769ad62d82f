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
from cloudgrpc.integrations.campay.sandbox_ledger import Transaction
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import media_files
from support.clients.admin_cli import admin, admin_key
from support.clients.android import Android, Shot
from support.clients.seller_phone import Mpesa, forward
from support.program import HOST, PATIENCE_S, free_port
from support.servers import campay_sandbox, smtp
from support.settings import LOGGED, UNHURRIED

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.cluster import Cluster
    from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

PAYS_AT_ONCE = "237670000001"
NEVER_PAYS = "237670000012"
OUTSIDE = "ngono.private@elsewhere.example"
SMS_KEY = "key-of-the-sms-service"
LOOK_AGAIN = "Press Enter to check again"


class Operator:
    """Plays the admin: runs the smoke test in a terminal and answers its questions."""

    def __init__(self, cluster: Cluster, folder: Path, *words: str, ca_file: str = "", **settings: object) -> None:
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
            if LOOK_AGAIN in self.shown[self._read_up_to :]:
                self._read_up_to = self.shown.rindex(LOOK_AGAIN) + 1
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
def drive(campay: SandboxServer, make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    web_port, http_port = free_port(), free_port()
    campay.sandbox.webhook_url = f"http://{HOST}:{http_port}/webhooks/campay"
    ports = {"web_port": web_port, "http_port": http_port, "web_public_url": f"http://{HOST}:{web_port}"}
    return make_shared_cluster(nodes=1, capacity_gb=100, **UNHURRIED, **LOGGED, **ports, **campay.variables())


@pytest.fixture
def start(drive: Cluster, campay: SandboxServer, tmp_path: Path) -> Iterator[Callable[..., Operator]]:
    campay.forget()
    started: list[Operator] = []

    def start_trial(*words: str, **settings: Any) -> Operator:
        started.append(Operator(drive, tmp_path, *words, **settings))
        return started[-1]

    yield start_trial
    for operator in started:
        operator.close()


@pytest.fixture
def mail_server(tmp_path: Path) -> Iterator[smtp.MailServer]:
    with smtp.MailServer(smtp.Certificate.make(tmp_path)) as server:
        yield server


@pytest.fixture
def sms(httpserver: HTTPServer) -> dict[str, str]:
    """Return settings for an SMS service that echoes the phone number and key, even in field names."""
    recipient = {"statusCode": 101, "number": int(PAYS_AT_ONCE), PAYS_AT_ONCE: "sent", "Ngono": SMS_KEY}
    httpserver.expect_request("/sms").respond_with_json({"SMSMessageData": {"Recipients": [recipient]}})
    return {"sms_url": httpserver.url_for("/sms"), "sms_body": f"key={SMS_KEY}&to={{phone}}&text={{text}}"}


def outcomes(steps: dict[str, Any]) -> dict[str, str]:
    return {name: step["reason"] or step["outcome"] for name, step in steps.items()}


def payment_states(drive: Cluster, email: str) -> list[str]:
    request = pb.GetPaymentHistoryRequest(session_token=drive.login(email).token)
    return [payment.status for payment in drive.payments.GetPaymentHistory(request).payments]


def test_a_whole_trial_makes_one_ordinary_sale_and_reports_no_secret_or_personal_datum(
    drive, start, campay, mail_server, sms
):
    user = drive.enroll("ngono@example.org", "Ngono Atangana")
    operator = start(**mail_server.variables(), **sms)
    operator.answer("email address for the test", "no address")
    operator.answer("email address for the test", OUTSIDE)
    operator.answer("code from the subject line", "wrong")
    code = mail_server.mail_to(OUTSIDE).code
    operator.answer("code from the subject line", code)
    operator.answer("spam folder?", "n")
    operator.answer("number for the test SMS", "6 70 00 00 01")
    operator.answer("will charge you for it", "y")
    operator.answer("Have you received it?", "y")
    operator.answer("both accents?", "y")
    operator.pay(user.email, PAYS_AT_ONCE)
    operator.answer("using the web app?", "y")
    operator.expect("Press Enter when")
    user.upload("Baptism in Kribi.jpg", media_files.jpeg())
    operator.type("\n")
    operator.answer("the right way up?", "y")
    operator.answer("using the Nextcloud app?", "y")
    operator.expect("Press Enter when")
    key = user.add_key("Phone of Ngono", for_device=True).key
    phone = Android(str(drive.settings["web_public_url"]), user.email, key)
    phone.run(Shot("Wedding.jpg", media_files.jpeg(), (640, 480)))
    operator.type("\n")
    operator.answer("Media tab?", "y")
    operator.answer("are uploaded later?", "y")
    operator.expect("Press Enter when")
    phone.run(Shot("Market.jpg", media_files.jpeg(), (640, 480)))
    operator.type("\n")
    operator.expect("one of the photos hasn't arrived")
    phone.run(Shot("Beach.jpg", media_files.jpeg(), (640, 480)))
    phone.close()
    operator.type("\n")

    exit_code, steps = operator.end()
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

    personal = ["ngono", "atangana", "example", "0000001", "kribi", "wedding", HOST, "localhost", str(operator.folder)]
    of_campay = [campay_sandbox.USERNAME, campay_sandbox.PASSWORD, campay_sandbox.WEBHOOK_KEY]
    of_sale = [sale.reference, sale.external_reference[:12], sale.code, sale.operator_reference, sale.description]
    secrets = [smtp.USER, smtp.PASSWORD, SMS_KEY, code, key, user.token]
    report = operator.report_text().lower()
    assert [text for text in [*personal, *of_campay, *of_sale, *secrets] if text.lower() in report] == []
    # Any token, ID or phone number contains a long run of digits or a mix of digits and letters.
    assert re.findall(r"[0-9]{6}|[a-z][0-9]|[0-9][a-z]|@|://", report) == []


def test_answers_that_differ_from_our_assumptions_are_named(start, campay, mail_server, sms, monkeypatch):
    record, entry = Transaction.record, Transaction.entry
    monkeypatch.setattr(Transaction, "record", lambda one: record(one) | {"app_amount": None, "net_amount": 9.8})
    monkeypatch.setattr(Transaction, "entry", lambda one: entry(one) | {"status": "Paid by Ngono"})
    monkeypatch.setattr(campay.sandbox, "_key", "another-key-than-the-gateway-has")
    operator = start(**mail_server.variables(), **sms, web_public_url="")
    operator.answer("email address for the test", OUTSIDE)
    operator.answer("code from the subject line", "n")
    operator.answer("number for the test SMS", PAYS_AT_ONCE)
    operator.answer("will charge you for it", "y")
    operator.answer("Have you received it?", "n")
    operator.pay("differs", PAYS_AT_ONCE)
    operator.expect("unexpected result: these fields in Campay's history don't match the payment: status")

    exit_code, steps = operator.end()
    assert (steps["mail"]["differences"], steps["sms"]["differences"]) == (["mail_lost"], ["sms_lost"])
    assert steps["payment"]["differences"] == ["webhook_signature_refused", "record_without_fee", "history_mismatch"]
    assert steps["payment"]["facts"]["campay_answers"]["transaction"]["response"]["net_amount"] == "decimal"
    assert (exit_code, "Ngono" in operator.report_text()) == (Exit.FAILED, False)


def test_declined_questions_send_nothing_and_cost_nothing(start, campay, mail_server, sms, httpserver):
    operator = start(**mail_server.variables(), **sms)
    operator.answer("email address for the test", "")
    operator.answer("number for the test SMS", PAYS_AT_ONCE)
    operator.answer("will charge you for it", "")
    operator.pay("declines", PAYS_AT_ONCE, consent="")
    operator.answer("using the web app?", "n")
    operator.answer("using the Nextcloud app?", "n")
    exit_code, steps = operator.end()
    assert outcomes(steps) == dict.fromkeys(steps, "declined") | {
        "certificate": "no_https",
        "forwarder": "no_forwarder",
    }
    assert (exit_code, mail_server.received, httpserver.log, campay.sandbox.transactions) == (Exit.OK, [], [], {})


@pytest.mark.parametrize("ending", ["Ctrl-C", "Ctrl-D"])
def test_leaving_at_the_price_spends_nothing_and_keeps_the_report(start, campay, ending):
    operator = start("--language", "fr")
    operator.answer("Essayer un paiement ?", "o")
    operator.answer("votre propre compte", f"leaves-{ending}")
    operator.answer("Le créer ?", "o")
    operator.answer("qui paie", PAYS_AT_ONCE)
    operator.expect("Prélever 10 XAF")
    if ending == "Ctrl-C":
        operator.process.send_signal(signal.SIGINT)
    else:
        operator.type("\x04")
    operator.expect("Copiez le rapport")
    exit_code, steps = operator.end()
    assert list(outcomes(steps).values()) == ["no_https", "no_mail", "no_sms", "interrupted", *["not_reached"] * 3]
    assert (exit_code, campay.sandbox.transactions) == (Exit.INTERRUPTED, {})


def test_a_mistyped_account_is_not_created_and_the_printed_command_copies_the_report(drive, start, tmp_path):
    user = drive.enroll("marie@example.org")
    operator = start()
    operator.answer("Make a test payment?", "n")
    operator.answer("using the web app?", "y")
    operator.answer("email address or username", "marie")
    operator.answer("no account for marie@no-mail.invalid. Create one?", "n")
    operator.answer("email address or username", user.email)
    operator.expect("Press Enter when")
    user.upload("broken.jpg", media_files.jpeg()[:40])
    operator.type("\n")
    operator.expect("the right way up?")
    # The decoder takes a while to fail after the upload, so set the result directly instead of waiting.
    broken = "SELECT version_id FROM entry WHERE name = 'broken.jpg'"
    drive.change(f"UPDATE media SET state = 'failed' WHERE version_id IN ({broken})")
    operator.type("y\n")
    operator.answer("using the Nextcloud app?", "n")
    assert operator.end()[1]["page"]["differences"] == ["no_preview"]
    assert drive.rows("SELECT 1 FROM account WHERE email = 'marie@no-mail.invalid'") == []

    her_folder = tmp_path / "home"
    her_folder.mkdir()
    (command,) = re.findall(r"sudo (cat .* > .*json)", operator.shown)
    subprocess.run(["/bin/sh", "-c", command], cwd=her_folder, check=True, timeout=PATIENCE_S)
    assert [copy.read_text() for copy in her_folder.iterdir()] == [operator.report_text()]


def test_a_killed_trials_payment_is_credited_and_the_next_trial_examines_it_for_free(drive, start, campay):
    user = drive.enroll("killed@example.org")
    operator = start()
    operator.pay(user.email, NEVER_PAYS)
    operator.expect("Confirm the payment on your phone")
    operator.process.kill()
    assert operator.end()[1]["payment"]["facts"] == {"is_requested": True}
    (reference,) = campay.sandbox.transactions
    campay.sandbox.settle(reference, "SUCCESSFUL")
    drive.wait(lambda: payment_states(drive, user.email) == ["completed"])

    operator = start(web_public_url="")
    operator.answer("Make a test payment?", "y")
    operator.answer("email address or username", user.email)
    operator.answer("Make a new payment instead?", "")
    operator.answer("hasn't called the webhook", "n")
    assert operator.end()[1]["payment"]["differences"] == ["webhook_not_called"]
    assert list(campay.sandbox.transactions) == [reference]


def test_without_a_terminal_no_answer_spends_money(drive, campay, sms, httpserver, tmp_path):
    campay.forget()
    command = [sys.executable, "-m", "cloudgrpc", "doctor", "--trial", "--data-dir", str(drive.data)]
    answers = f"{PAYS_AT_ONCE}\ny\ny\nscript\n{PAYS_AT_ONCE}\ny\n".encode()
    subprocess.run(command, input=answers, cwd=tmp_path, env=drive.environment(**sms), check=True, timeout=PATIENCE_S)
    (report,) = tmp_path.glob("trial-*.json")
    assert list(outcomes(json.loads(report.read_text())["steps"]).values())[2:] == [
        *["no_terminal"] * 2,
        "no_forwarder",
        *["no_terminal"] * 2,
    ]
    assert (httpserver.log, campay.sandbox.transactions) == ([], {})


def test_a_drive_that_sells_nothing_skips_the_payment_and_a_refused_mail_fails(drive, start, mail_server):
    mail_server.refused.add(OUTSIDE)
    admin(drive, "site", "set", "--sells", "no", "--yes")
    try:
        operator = start(**mail_server.variables(), web_public_url="")
        operator.answer("email address for the test", OUTSIDE)
        exit_code, steps = operator.end()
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
    assert "ngono" not in operator.report_text()


@pytest.mark.parametrize("is_trusted", [True, False])
def test_the_certificate_is_tried_from_the_server_and_then_from_the_phone(start, tmp_path, is_trusted):
    certificate = smtp.Certificate.make(tmp_path)
    with HTTPServer(HOST, ssl_context=certificate.context()) as page:
        page.expect_request("/").respond_with_data("page")
        operator = start(web_public_url=page.url_for("/"), ca_file=str(certificate.file) if is_trusted else "")
        if is_trusted:
            operator.answer("on your phone too?", "y")
            operator.answer("without a warning?", "n")
        operator.answer("Make a test payment?", "n")
        operator.answer("using the web app?", "n")
        operator.answer("using the Nextcloud app?", "n")
        step = operator.end()[1]["certificate"]
    if is_trusted:
        assert (step["facts"]["is_lets_encrypt"], step["differences"][-1]) == (False, "phone_cannot_open_page")
    else:
        assert (step["outcome"], "untrusted certificate" in operator.shown) == ("failed", True)


@pytest.fixture
def forwarder_url(drive: Cluster) -> Iterator[str]:
    key = admin_key(drive)
    yield drive.admin.SetForwarder(pb.SetForwarderRequest(admin_key=key, senders=["MPESA"], new_key=True)).url
    drive.admin.DisconnectForwarder(pb.DisconnectForwarderRequest(admin_key=key))


@pytest.mark.parametrize("difference", ["", "unlisted_sender", "not_a_receipt"])
def test_a_forwarded_receipt_is_shown_or_its_loss_is_explained(start, forwarder_url, difference):
    operator = start(web_public_url="")
    operator.answer("Make a test payment?", "n")
    operator.answer("Test the SMS forwarder?", "y")
    operator.expect("Press Enter once")
    text = "Pesa imefika" if difference == "not_a_receipt" else Mpesa().receive("ULTABCQZXM", 10)
    forward(forwarder_url, text, "M-PESA KE" if difference == "unlisted_sender" else "MPESA")
    operator.type("\n")
    if difference == "not_a_receipt":
        operator.answer("hasn't received a payment SMS", "n")
    elif not difference:
        operator.answer("10 KES and transaction ID ULTABCQZXM?", "y")
        operator.answer("the same transaction ID?", "y")
    step = operator.end()[1]["forwarder"]
    assert "".join(step["differences"]) == difference
    assert step["facts"] == ({} if difference else {"has_payer_same_id": True})


def test_a_buyer_who_calls_the_webhook_causes_few_events(drive, campay):
    payment_id = drive.enroll("floods@example.org").buy(NEVER_PAYS).payment_id
    recorded = f"SELECT 1 FROM event WHERE kind = 'webhook.called' AND details LIKE '%{payment_id}%'"
    for _ in range(10):
        answer = requests.get(campay.sandbox.webhook_url, {"external_reference": payment_id}, timeout=PATIENCE_S)
        assert answer.status_code == 403
    drive.wait(lambda: len(drive.rows(recorded)) >= 2)
    assert len(drive.rows(recorded)) == 2
