"""Test that the man page is complete and that every formatter accepts it."""

from __future__ import annotations

import re
import subprocess
from datetime import date

import pytest

from cloudgrpc import cli, config
from cloudgrpc.about.command_tree import CommandNode, build_tree
from cloudgrpc.about.manual import man_text, roff
from cloudgrpc.errors import Exit
from support.processes.installed_programs import installed

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module")
def command_tree() -> CommandNode:
    args = cli.parse_arguments(["man"])
    return build_tree(args.parser, args.further)


@pytest.fixture(scope="module")
def page(command_tree: CommandNode) -> str:
    return man_text.render_page(command_tree, date(2026, 11, 23))


def to_plain_text(page: str) -> str:
    """Return the page as plain text, with font commands removed and escapes decoded."""
    for character, text in roff.ESCAPES.items():
        page = page.replace(text, character)
    return re.sub(r"\\f[BIR]", "", page)


def test_man_page_lists_every_role_subcommand_and_option(command_tree: CommandNode, page: str) -> None:
    text = to_plain_text(page)
    for word in command_tree.walk():
        # The `pay` subcommands are only listed under `cloudgrpc pay`, although the shell has them too.
        if word.path and word.path[:2] != ("shell", "pay"):
            typed = word.path[1:] if word.path[0] == "shell" and word.path[1:] else ("cloudgrpc", *word.path)
            assert " ".join(typed) in text
        assert [name for option in word.options for name in option.names if name not in text] == []
    assert "--exit-with-parent" not in text


def test_man_page_lists_exit_codes_settings_and_environment_variables(page: str) -> None:
    text = to_plain_text(page)
    status = text[text.index('.SH "EXIT STATUS"') : text.index('.SH "ENVIRONMENT"')]
    assert {value for name, value in vars(Exit).items() if name.isupper()} == set(
        map(int, re.findall(r"^\d+$", status, re.MULTILINE))
    )
    for section, kind in config.sections().items():
        assert f"[{section}]" in text
        assert [key for key in kind.__struct_fields__ if not re.search(rf"^{key}\*? = ", text, re.MULTILINE)] == []
    assert "CAMPAY_BASE_URL" in text
    assert 'sender_name = "CloudGrpc"' in text
    assert "password* =" in text


def test_prose_is_escaped_so_it_is_not_parsed_as_roff_request() -> None:
    assert list(roff.format_paragraphs(".env is read.\n'quoted' ~/x a-b \\n")) == [
        ".PP",
        r"\&.env is read. \(aqquoted\(aq \(ti/x a\-b \en",
    ]


@pytest.mark.parametrize(
    "command",
    [["mandoc", "-T", "lint", "-W", "warning"], ["groff", "-man", "-Tutf8", "-ww", "-z"]],
    ids=lambda each: each[0],
)
def test_formatters_report_no_warnings(page: str, command: list[str]) -> None:
    installed(command[0])
    result = subprocess.run(command, input=page, capture_output=True, text=True, check=False)
    assert (result.stdout, result.stderr) == ("", "")


def test_man_command_prints_roff_source_when_piped(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["man"]) == 0
    assert re.match(r'\.TH CLOUDGRPC 1 "\d{4}-\d\d-\d\d" "CloudGrpc ', capsys.readouterr().out)
