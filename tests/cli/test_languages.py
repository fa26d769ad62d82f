"""Test that `setup`, `upgrade` and `doctor` mark all their text for translation and use the admin's language."""

from __future__ import annotations

import ast
import functools
import io
import json
import os
import re
import shutil
import subprocess
import sys
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import cli
from cloudgrpc.base import languages
from cloudgrpc.client.terminal import terminal
from cloudgrpc.common import language
from cloudgrpc.common.trust import private_files
from cloudgrpc.core import database_url
from cloudgrpc.core.monitoring.admin_warnings import NodeOfflineWarning
from cloudgrpc.core.nodes import join_code
from cloudgrpc.errors import CloudError
from cloudgrpc.host.doctor import findings, role
from cloudgrpc.host.setup import proxy, service_user
from cloudgrpc.host.setup.settings_file import SettingsFile
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.processes.environment import ROOT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

pytestmark = pytest.mark.quick

PACKAGE = ROOT / "cloudgrpc"
TRANSLATED_FILES = sorted(
    [
        *PACKAGE.glob("host/serve/*.py"),
        *PACKAGE.glob("host/setup/**/*.py"),
        *PACKAGE.glob("host/doctor/**/*.py"),
        *PACKAGE.glob("host/export/*.py"),
        *PACKAGE.glob("client/admin/folder_import/*.py"),
    ]
)

# The node service doesn't run in a terminal. It only reports to the gateway and its log.
TRANSLATED_FILES.remove(PACKAGE / "host/setup/node_service.py")

# Matches human-readable text: two words in a row, or a word next to a placeholder.
PROSE = re.compile(r"(?<![-\w])[A-Za-z][a-z]+,? [a-z]{2,}\b|^[A-Za-z][a-z]+ \{\}|\{\} [a-z]{2,}$")

# Commands and lines in machine-readable files are the same in every language.
MACHINE_READABLE = re.compile(r"\s*(sudo |cloudgrpc |import |CREATE |GRANT |#|\[Unit\]|\[Service\])")
UNTRANSLATED = {
    "{}cat {} > cloudgrpc-report.json",
    "{} joined",
    "OTP code for ",
    # Check names. Their labels are translated instead.
    *findings.LABELS,
    # The text that `setup node` waits for in a node's output.
    "joined the gateway",
    # An identifier that distinguishes ZFS disks.
    "pool {}",
    # Caddy options.
    *proxy.OPTIONS,
    *proxy.OPTIONS.values(),
    "port {}",
    "uri {}",
    # A command.
    "setup node",
    # The name of a temporary account, and a bilingual SMS.
    "Server check",
    "Your server can send SMS. Votre serveur a réussi à envoyer un SMS.",
}


@pytest.fixture(autouse=True)
def _reset_language() -> Iterator[None]:
    yield
    language.select("en")


def is_translation_call(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and ast.unparse(node.func) in {"tr", "trn"}


def unmarked_texts(node: ast.AST) -> Iterator[str]:
    """Yield the strings that aren't docstrings or marked with `tr`, with {} for each placeholder."""
    is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
    is_command = isinstance(node, ast.Call) and ast.unparse(node.func) == "format_command"
    if is_docstring or is_command or (isinstance(node, ast.keyword) and node.arg == "context"):
        return
    if isinstance(node, ast.Call) and is_translation_call(node):
        # Only string literals are extracted to the catalogue; f-strings and placeholder values aren't.
        for part in [*node.args, *node.keywords]:
            if not isinstance(part, ast.Constant):
                yield from unmarked_texts(part)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif isinstance(node, ast.JoinedStr):
        yield "".join(str(part.value) if isinstance(part, ast.Constant) else "{}" for part in node.values)
    else:
        for child in ast.iter_child_nodes(node):
            yield from unmarked_texts(child)


def translations_at_import(node: ast.AST) -> Iterator[ast.AST]:
    if is_translation_call(node):
        yield node
    elif not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
        for child in ast.iter_child_nodes(node):
            yield from translations_at_import(child)


def translation_pairs(code: str) -> Iterator[tuple[str, str]]:
    """Yield (English, translation) pairs for every translated message in these commands."""
    for path in TRANSLATED_FILES:
        for node in ast.walk(parsed(path)):
            if isinstance(node, ast.Call) and is_translation_call(node) and isinstance(node.args[0], ast.Constant):
                english = str(node.args[0].value)
                yield from ((english, form) for form in languages.load(code).forms(english))


def find_options(text: str) -> set[str]:
    return set(re.findall(r"--[a-z][a-z-]+", text))


@functools.cache
def parsed(path: Path) -> ast.Module:
    return ast.parse(path.read_text(encoding="utf-8"))


def file_name(path: Path) -> str:
    return str(path.relative_to(PACKAGE))


@pytest.mark.parametrize("path", TRANSLATED_FILES, ids=file_name)
def test_all_admin_facing_text_is_marked_for_translation(path: Path) -> None:
    texts = set(unmarked_texts(parsed(path))) - UNTRANSLATED
    assert sorted(text for text in texts if PROSE.search(text) and not MACHINE_READABLE.match(text)) == []


def test_no_text_is_translated_before_the_language_is_selected() -> None:
    paths = [*TRANSLATED_FILES, *PACKAGE.glob("client/terminal/*.py"), PACKAGE / "common/language.py"]
    assert [ast.unparse(call) for path in paths for call in translations_at_import(parsed(path))] == []


@pytest.mark.parametrize("code", languages.list_available()[1:])
def test_translations_mention_same_options_as_english(code: str) -> None:
    assert [
        translated
        for english, translated in translation_pairs(code)
        if find_options(english) != find_options(translated)
    ] == []


@pytest.mark.parametrize("code", languages.list_available())
@pytest.mark.parametrize("command", sorted(language.TRANSLATED_ROLES))
def test_help_renders_in_every_language(command: str, code: str, capsys: pytest.CaptureFixture[str]) -> None:
    # An unescaped percent sign in a translation would make argparse fail.
    with pytest.raises(SystemExit, match="0"):
        cli.run([command, "--language", code, "--help"])
    assert "--language" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("environment", "machine_default", "expected"),
    [
        ({"LANG": "fr_CM.UTF-8"}, "", "fr"),
        ({"LANG": "fr_SN", "LC_MESSAGES": "en_GB"}, "", "en"),
        ({"LC_ALL": "fr_FR@euro", "LC_MESSAGES": "C"}, "", "fr"),
        ({"LANGUAGE": "wo_SN:fr:en", "LC_ALL": "en_US"}, "", "fr"),
        ({"LANGUAGE": "", "LANG": "fr"}, "", "fr"),
        ({"LANG": "fry_NL"}, "", "en"),
        ({"LC_ALL": "C"}, "LANG=fr_FR.UTF-8\n", "en"),
        ({}, '# LANG=en_US\nLANG="fr_FR.UTF-8"\n', "fr"),
        ({}, "#LANG=fr_FR.UTF-8\n", "en"),
        ({}, "", "en"),
    ],
)
def test_language_from_environment_overrides_machine_default(
    tmp_path: Path, environment: dict[str, str], machine_default: str, expected: str
) -> None:
    default_file = tmp_path / "locale"
    if machine_default:
        default_file.write_text(machine_default)
    assert language.detect_system_language(environment, default_file) == expected


@pytest.mark.parametrize(
    ("system", "command", "expected"),
    [
        ("en", "setup node --language fr", "fr"),
        ("en", "doctor --language=fr --help", "fr"),
        ("fr", "upgrade --language en", "en"),
        ("fr", "help upgrade", "fr"),
        ("fr", "doctor --language", "fr"),
        ("fr", "admin status", "en"),
        ("fr", "", "en"),
    ],
)
def test_language_flag_overrides_system_and_other_commands_stay_english(
    monkeypatch: pytest.MonkeyPatch, system: str, command: str, expected: str
) -> None:
    monkeypatch.setenv("LANGUAGE", system)
    assert language.detect_command_language(command.split()) == expected


def test_command_run_as_service_user_keeps_language() -> None:
    language.select("fr")
    assert language.detect_system_language(service_user.build_process_options()["env"]) == "fr"


@pytest.mark.parametrize(("answer", "is_yes"), [("oui", True), ("O", True), ("y", True), ("non", False), ("", False)])
def test_french_prompt_accepts_french_answer(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], answer: str, is_yes: bool
) -> None:
    language.select("fr")
    monkeypatch.setattr("sys.stdin", io.StringIO(f"{answer}\n"))
    assert terminal.confirm("Continuer ?") == is_yes
    assert capsys.readouterr().err == "Continuer ? [o/N] "


def test_french_error_has_translated_message_and_hint_and_same_exit_code(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["setup", "--folder", "/mnt/disk", "--language", "fr"]) == 2
    lines = capsys.readouterr().err.splitlines()
    assert lines == [
        "--folder s’utilise uniquement avec : sudo cloudgrpc setup node.",
        "Utilisez --help pour afficher l’aide.",
    ]


def error_message(action: Callable[..., object], *arguments: object) -> str:
    with pytest.raises(CloudError) as raised:
        action(*arguments)
    return language.translate(raised.value)


def load_with_setting(assignment: str) -> None:
    settings = SettingsFile("[site]\n")
    settings.put_assignments([assignment])
    settings.load()


def test_validation_errors_from_lower_layers_are_in_french() -> None:
    language.select("fr")
    assignments = [
        'alerts.emails=["marie"]',
        "alerts.ping_url=hc-ping.com",
        "site.contact_email=marie",
        f"site.name={'N' * 41}",
        f"site.seller_name={'N' * 201}",
        "mail.sender_name=a\tb",
        "mail.user=marie",
        "campay.username=app",
    ]
    messages = [error_message(load_with_setting, assignment) for assignment in assignments]
    messages += [error_message(join_code.decode, code) for code in ("", "marie", "join1-marie")]
    messages += [error_message(database_url.parse, "oui", "--postgres")]
    assert [line for line in messages if not re.search(" : (il |(ne )?doit |est obligatoire)", line)] == []
    assert "must" not in "".join(messages)


def test_os_error_is_translated_but_same_text_in_path_is_not(tmp_path: Path) -> None:
    language.select("fr")
    path = tmp_path / "a: Permission denied." / "key"
    assert error_message(private_files.write, path, b"") == f"{path} : Fichier ou dossier introuvable."


def test_french_guide_lists_only_questions_that_setup_asks() -> None:
    page = (ROOT / "docs/running/demarrer.md").read_text(encoding="utf-8")
    tables = re.findall(r"\| question \|.*\n.*\n((?: *\|.*\n)+)", page)
    questions = re.findall(r"(?m)^ *\| (.+?) \|", "".join(tables))
    source = "".join(f'"{translated}' for _, translated in translation_pairs("fr"))
    assert len(tables) == 2
    assert [question for question in questions if f'"{question}' not in source] == []


def test_gateway_warning_is_translated_from_its_code_and_values() -> None:
    node_offline = NodeOfflineWarning(node_id="kribi")
    warning = pb.Concern(title=str(node_offline), coded=pb.Coded(**node_offline.serialize()))
    assert findings.describe_warning(warning)[0] == "kribi is offline."
    language.select("fr")
    assert findings.describe_warning(warning)[0] == "Le nœud kribi est hors ligne."


@pytest.mark.lengthy
def test_doctor_in_french_keeps_json_keys_and_statuses(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    # These checks don't open any ports, and their results don't depend on the machine.
    monkeypatch.setattr(role, "CHECKS", {name: role.CHECKS[name] for name in ("database", "secrets", "mail")})

    def doctor(*words: str) -> str:
        assert cli.run(["doctor", *words]) == 0
        return capsys.readouterr().out

    english = json.loads(doctor("--json"))["checks"]
    monkeypatch.setenv("LANGUAGE", "fr_CM")
    french = json.loads(doctor("--json"))["checks"]
    for before, after in zip(english, french, strict=True):
        assert (after["check"], after["standing"]) == (before["check"], before["standing"])
        assert after["words"] != before["words"]
    output = doctor()
    assert "note   e-mail        non configuré" in output
    assert "Aucun problème détecté" in output


@pytest.fixture
def program(tmp_path: Path) -> Path:
    """Return a folder that contains a copy of the program and is accessible only to its owner."""
    shutil.copytree(PACKAGE, tmp_path / "cloudgrpc", ignore=shutil.ignore_patterns("web"))
    tmp_path.chmod(0o700)
    return tmp_path


def run_script(program: Path, script: str) -> str:
    return subprocess.check_output([sys.executable, "-X", "utf8", "-c", script], cwd=program, encoding="utf-8")


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("no", "expected"), [("hapana", "[n/H] True False True True"), ("", "[y/N] False None True True")]
)
def test_new_language_folder_is_selectable_and_answers_match_its_prompt(program: Path, no: str, expected: str) -> None:
    folder = program / "cloudgrpc/base/languages/sw"
    folder.mkdir()
    entry = 'msgctxt "typed answer"\nmsgid "{}"\nmsgstr "{}"\n\n'
    (folder / "operators.po").write_text(entry.format("yes", "ndiyo") + entry.format("no", no))
    script = """
from cloudgrpc.common import language
from cloudgrpc.client.terminal import yes_no
language.select(language.detect_command_language(["setup", "--language", "sw"]))
print(yes_no.choices(default=False), *map(yes_no.read, ["n", "h", "yes", "oui"]))
"""
    assert run_script(program, script).strip() == expected


@pytest.mark.lengthy
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
def test_setup_stays_french_as_user_who_cannot_read_program_files(program: Path) -> None:
    (program / "home").mkdir()
    os.chown(program / "home", 65534, 65534)
    script = """
import pathlib
from cloudgrpc.host.setup import service_user
from cloudgrpc.common import language
service_user.HOME = pathlib.Path("home")
language.select("fr")
with service_user.as_user():
    print(language.tr("Continue?"), language.size_words(3 << 29))
"""
    assert run_script(program, script).split() == ["Continuer", "?", "1,5", "Go"]
