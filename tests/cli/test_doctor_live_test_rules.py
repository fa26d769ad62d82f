"""Test the allow-list that keeps secrets and personal data out of the `doctor --trial` report."""

import json

import pytest

from cloudgrpc import cli
from cloudgrpc.errors import Exit
from cloudgrpc.host.doctor.live_test.allow_list import UNLISTED, describe_json_shape, sanitise
from cloudgrpc.host.doctor.live_test.report import LiveTestReport

pytestmark = pytest.mark.quick

PRIVATE_TEXTS = [
    "Ngono",
    "ngono_amount",
    "first.name@mtn.net",
    "mail.example.org",
    "237670000001",
    "670.00.00",
    "10.0.0.1",
    "token9f",
    "the status text",
    "status\n",
    "Éloïse",
]


@pytest.mark.parametrize("text", PRIVATE_TEXTS)
def test_private_text_never_appears_in_report_as_value_or_key(text, tmp_path):
    report = LiveTestReport(tmp_path / "report.json", ["sms"])
    report.steps["sms"].facts = {
        "status": text,
        "names": [text],
        "answer": describe_json_shape({"data": [{text: text}]}),
    }
    report.save()
    facts = json.loads(report.path.read_text())["steps"]["sms"]["facts"]
    assert facts == {"status": UNLISTED, "names": [UNLISTED], "answer": {"data": [{UNLISTED: "string"}]}}


@pytest.mark.parametrize(
    "text", ["SMSMessageData", "reference_uuid", "netAmount", "SUCCESSFUL", "34.1.0", "image/heic"]
)
def test_field_names_statuses_and_versions_are_allowed(text):
    assert sanitise(text) == text


def test_response_shape_contains_types_but_no_values():
    response = {"number": 237670000001, "cost": 1.5, "ok": True, "id": "", "error": None, "data": []}
    types = ["integer", "decimal", "boolean", "empty_string", "null", []]
    assert sanitise(describe_json_shape(response)) == dict(zip(response, types, strict=True))


@pytest.mark.parametrize("flag", ["--json", "--production", "--send-sms=+237670000001"])
def test_smoke_test_rejects_other_flags_and_writes_nothing(flag, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert cli.run(["doctor", "--trial", flag]) == Exit.USAGE
    assert list(tmp_path.iterdir()) == []
