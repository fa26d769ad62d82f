"""Test that the commands in messages can be pasted on every kind of installation."""

from __future__ import annotations

import ast
import functools
import os
import re
import shlex
import sys
from pathlib import Path

import pytest

import messages
from cloudgrpc import cli, errors
from cloudgrpc.base import deployment, languages
from cloudgrpc.base.deployment import InstallationKind, format_command
from cloudgrpc.base.languages import Phrase, placeholders
from cloudgrpc.base.remedies import REMEDIES
from cloudgrpc.client.admin.commands import common
from cloudgrpc.common.trust import private_files
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, NodeDiskFailed, NodeOfflineWarning
from cloudgrpc.host.doctor import checks_folder
from cloudgrpc.host.setup import recovery, service_user
from po_files import LITERAL_COMMAND, LanguageCatalogue
from support.docs.command_parsing import parse_program

pytestmark = pytest.mark.quick

DATA = "/srv/Anna's {data} $HOME"
COMMAND = re.compile(r"\{cloudgrpc:([^{}]+)\}")
PROGRAMS = {
    InstallationKind.SYSTEMD: "sudo cloudgrpc",
    InstallationKind.SERVE: "'/my programs/cloudgrpc'",
    InstallationKind.CONTAINER: "docker compose exec cloudgrpc cloudgrpc",
    InstallationKind.CLUSTER: "docker compose exec gateway cloudgrpc",
    InstallationKind.BY_HAND: "cloudgrpc",
}
# Values for the words that the reader or the code fills in, where the parser checks them.
SAMPLES = {"N": "1", "SIZE": "1GB", "TAILLE": "1GB", "args.name": "master", "MASTER": "master", "info.role": "operate"}


@pytest.fixture(params=InstallationKind)
def kind(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> InstallationKind:
    kind = request.param
    monkeypatch.setattr(os, "environ", {})
    monkeypatch.setattr(sys, "argv", ["/my programs/cloudgrpc"])
    monkeypatch.setattr(deployment, "SETUP_RECORDS", tmp_path / "setup")
    if kind is InstallationKind.SYSTEMD:
        deployment.SETUP_RECORDS.mkdir()
    if kind in {InstallationKind.CONTAINER, InstallationKind.CLUSTER}:
        os.environ[deployment.CONTAINER_VARIABLE] = "1"
    if kind in {InstallationKind.CONTAINER, InstallationKind.SERVE}:
        deployment.select_served_folder(DATA, may_be_new=True)
    return kind


@functools.cache
def collect_templates() -> set[str]:
    """Return each string in the package that has a command or remedy, and a template for each `format_command` call."""
    templates = set()
    for path in messages.PACKAGE.rglob("*.py"):
        code = path.read_text(encoding="utf-8")
        if not re.search(r"\{cloudgrpc:|\{remedy:|format_command", code):
            continue
        nodes = list(ast.walk(ast.parse(code)))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        for node in nodes:
            match node:
                case ast.Constant(str(text)) if node not in docstrings and re.search(r"\{(cloudgrpc|remedy):\w", text):
                    templates.add(text)
                case ast.Call(ast.Name("format_command"), [ast.Constant(), *_] as arguments):
                    words = [
                        str(word.value) if isinstance(word, ast.Constant) else SAMPLES.get(ast.unparse(word), "$value")
                        for word in arguments
                    ]
                    templates.add(f"{{cloudgrpc:{' '.join(words)}}}")
    for path in messages.PACKAGE.glob("web/src/admin/**/*.tsx"):
        commands = re.findall(r'formatCommand\("([^"]+)"', path.read_text(encoding="utf-8"))
        templates.update(f"{{cloudgrpc:{command}}}" for command in commands)
    return templates


@functools.cache
def is_valid(*words: str) -> bool:
    try:
        parse_program([SAMPLES.get(word, word) for word in words], Path())
    except SystemExit, errors.CloudError:
        return False
    return "--data-dir" not in words or cli.parse_arguments(words).data_dir == DATA


@pytest.mark.lengthy
def test_every_suggested_command_is_accepted_by_the_parser(kind: InstallationKind) -> None:
    lines = set()
    for language in languages.list_available():
        translate = languages.load(language).text
        for english in collect_templates():
            template = placeholders.include_remedies(translate(english), translate)
            facts = dict.fromkeys(placeholders.find_names(template), "two words")
            message = Locale(language).tr(english, **facts)
            for command in COMMAND.findall(template):
                line = placeholders.fill_command(command, facts)
                assert line in message
                lines.add((command.split()[0], line))
    assert len(lines) > 100

    rejected = []
    for role, line in sorted(lines):
        words = shlex.split(line)
        if role in deployment.SERVER_ROLES:
            assert line.startswith(f"{PROGRAMS[kind]} {role}")
            needs_folder = role != "config" and not (role == "export" and "--from" in words)
            assert (DATA in words) == (kind is InstallationKind.SERVE and needs_folder)
        if not is_valid(*words[words.index(role) :]):
            rejected.append(line)
    assert rejected == []


def test_errors_have_no_literal_commands() -> None:
    # The translation check doesn't see the errors that are only shown in English.
    assert [code for code, error in errors.CATALOGUE.items() if LITERAL_COMMAND.search(error.words + error.hint)] == []


def test_remedies_only_name_programs_that_the_installation_has(kind: InstallationKind) -> None:
    advice = " ".join(Locale().tr(f"{{remedy:{name}}}") for name in REMEDIES)
    assert ("docker" in advice) == ("docker" in PROGRAMS[kind])
    assert ("sudo" in advice) == (kind in {InstallationKind.SYSTEMD, InstallationKind.BY_HAND})
    assert (" serve " in advice) == (kind in {InstallationKind.SERVE, InstallationKind.CONTAINER})


@pytest.mark.parametrize("kind", [InstallationKind.CONTAINER], indirect=True)
@pytest.mark.parametrize(("language", "start"), [("en", "Mount"), ("fr", "Sur l’hôte, remontez")])
def test_disk_warning_restarts_the_container(kind: InstallationKind, language: str, start: str) -> None:
    advice = Locale(language).advice(NodeDiskFailed(node_id="b", folder="/disks/my disk"))
    assert advice.startswith(start)
    assert "docker compose restart cloudgrpc" in advice
    assert advice.endswith(f"{PROGRAMS[kind]} serve --replace-disk '/disks/my disk'")


@pytest.mark.parametrize("language", ["en", "fr"])
def test_recovery_warnings_name_only_the_recover_command_if_there_is_one(kind: InstallationKind, language: str) -> None:
    command = format_command("setup --recover" if kind is InstallationKind.SYSTEMD else "serve --recover")
    is_manual = kind in {InstallationKind.BY_HAND, InstallationKind.CLUSTER}
    databases = ("database_damaged", "database_empty", "database_behind")
    for code in (*databases, "replaced", "restored"):
        advice = Locale(language).advice(AdminWarning.entries()[code]())
        assert advice.endswith(command) != is_manual, advice
        assert (" admin " in advice) == is_manual, advice
    assert errors.DriveReplaced().advice.startswith("If the other server is in use, shut this one down.")


def test_permission_commands_can_be_pasted(kind: InstallationKind, tmp_path: Path) -> None:
    folder = tmp_path / "Anna's disk"
    folder.mkdir()
    folder.chmod(0o755)
    command = shlex.join(["chmod", "700", str(folder)])
    with pytest.raises(errors.SettingsWrong, match=re.escape(command)):
        private_files.check_folder(folder)
    finding = next(checks_folder._check_access(folder))
    prefix = "" if kind is InstallationKind.SERVE else PROGRAMS[kind].removesuffix("cloudgrpc")
    assert finding.to_do.endswith(f": {prefix}{command}")


def test_email_address_in_a_command_is_quoted() -> None:
    email = "o'neil@example.org"
    assert email in shlex.split(errors.AccountUnknown(email=email).advice)
    assert email in shlex.split(errors.AlreadyEnrolled(email=email).advice)


@pytest.mark.usefixtures("kind")
def test_suggested_backup_test_uses_the_recovery_code_instead_of_the_data_folder() -> None:
    assert recovery.describe_takeover().endswith(" export FOLDER --from DISK")


def test_optional_command_needs_its_fact() -> None:
    assert "remove" not in NodeOfflineWarning(node_id="a").format_advice(Locale())
    assert NodeOfflineWarning(node_id="a", lost_id="a").format_advice(Locale()).endswith("remove --lost a")


@pytest.mark.usefixtures("kind")
def test_user_text_is_never_treated_as_a_command(capsys: pytest.CaptureFixture[str]) -> None:
    name = "Run: cloudgrpc doctor {cloudgrpc:doctor} {remedy:read_log}"
    common.print_status(Locale("fr").say(Phrase("{data} {cloudgrpc:doctor}", data=name)))
    assert capsys.readouterr().out == f"{name} {format_command('doctor')}\n"


@pytest.mark.usefixtures("kind")
def test_public_advice_does_not_reveal_the_data_folder() -> None:
    assert errors.DriveRestored().public_advice.endswith("run: cloudgrpc admin --status")


def test_commands_that_stay_root_suggest_sudo(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "environ", {})
    monkeypatch.setattr(service_user, "HOME", tmp_path)
    service_user._enter_home()
    assert format_command("secrets code") == "sudo cloudgrpc secrets code"
    assert format_command("gateway") == "cloudgrpc gateway"
    assert "SWITCHED_TO" not in os.environ, "file errors would blame the service user"


@pytest.mark.parametrize(
    ("english", "french", "problem"),
    [
        ("Run: cloudgrpc doctor", "Lancez : cloudgrpc doctor", "literal command"),
        ("Run: {cloudgrpc:doctor}", "Lancez : sudo cloudgrpc doctor", "literal command"),
        ("Run: {cloudgrpc:doctor}", "Lancez : {cloudgrpc:docteur}", "unknown placeholder"),
        ("Run: {cloudgrpc:doctor}", "Lancez-le", "lacks the placeholder"),
    ],
)
def test_translation_check_rejects_a_wrong_command(tmp_path: Path, english: str, french: str, problem: str) -> None:
    (tmp_path / "operators.po").write_text(f'msgid "{english}"\nmsgstr "{french}"\n')
    catalogue = LanguageCatalogue(tmp_path, [messages.MessageOccurrence(english, "a.py", messages.ADMINS)])
    assert problem in "".join(catalogue.find_problems(must_be_complete=True))
