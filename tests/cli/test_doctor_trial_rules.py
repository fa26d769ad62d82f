"""Test the allow-list that keeps secrets and personal data out of the `doctor --trial` report."""

import json

import pytest

from cloudgrpc import cli
from cloudgrpc.doctor.trial.allow_list import UNLISTED, allowed, shape_of
from cloudgrpc.doctor.trial.report import Report
from cloudgrpc.errors import Exit

pytestmark = pytest.mark.quick

PRIVATE = [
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


@pytest.mark.parametrize("text", PRIVATE)
def test_a_private_text_reaches_the_report_neither_as_value_nor_as_name(text, tmp_path):
    report = Report(tmp_path / "report.json", ["sms"])
    report.steps["sms"].facts = {"status": text, "names": [text], "answer": shape_of({"data": [{text: text}]})}
    report.save()
    facts = json.loads(report.path.read_text())["steps"]["sms"]["facts"]
    assert facts == {"status": UNLISTED, "names": [UNLISTED], "answer": {"data": [{UNLISTED: "string"}]}}


@pytest.mark.parametrize(
    "text", ["SMSMessageData", "reference_uuid", "netAmount", "SUCCESSFUL", "34.1.0", "image/heic"]
)
def test_names_of_fields_statuses_and_versions_pass(text):
    assert allowed(text) == text


def test_a_shape_has_no_value():
    answer = {"number": 237670000001, "cost": 1.5, "ok": True, "id": "", "error": None, "data": []}
    types = ["integer", "decimal", "boolean", "empty_string", "null", []]
    assert allowed(shape_of(answer)) == dict(zip(answer, types, strict=True))


@pytest.mark.parametrize("flag", ["--json", "--production", "--send-sms=+237670000001"])
def test_the_trial_refuses_other_flags_and_writes_nothing(flag, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert cli.run(["doctor", "--trial", flag]) == Exit.USAGE
    assert list(tmp_path.iterdir()) == []
