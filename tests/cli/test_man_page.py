"""Test that the man page is complete and that every formatter accepts it."""

from __future__ import annotations

import re
import subprocess
from datetime import date

import pytest

from cloudgrpc import cli, config
from cloudgrpc.about.command_tree import Word, tree
from cloudgrpc.about.manual import man_text, roff
from cloudgrpc.errors import Exit
from support.installed import installed

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module")
def words() -> Word:
    args = cli.parsed(["man"])
    return tree(args.parser, args.further)


@pytest.fixture(scope="module")
def page(words: Word) -> str:
    return man_text.page(words, date(2026, 11, 23))


def as_read(page: str) -> str:
    """Return the page as plain text, with font commands removed and escapes decoded."""
    for sign, told in roff.SIGNS.items():
        page = page.replace(told, sign)
    return re.sub(r"\\f[BIR]", "", page)


def test_it_tells_every_role_subcommand_and_option(words: Word, page: str) -> None:
    told = as_read(page)
    for word in words.all():
        # The `pay` subcommands are only listed under `cloudgrpc pay`, although the shell has them too.
        if word.path and word.path[:2] != ("shell", "pay"):
            typed = word.path[1:] if word.path[0] == "shell" and word.path[1:] else ("cloudgrpc", *word.path)
            assert " ".join(typed) in told
        assert [name for option in word.options for name in option.names if name not in told] == []
    assert "--exit-with-parent" not in told


def test_it_tells_exit_codes_settings_and_the_environment(page: str) -> None:
    told = as_read(page)
    status = told[told.index('.SH "EXIT STATUS"') : told.index('.SH "ENVIRONMENT"')]
    assert {value for name, value in vars(Exit).items() if name.isupper()} == set(
        map(int, re.findall(r"^\d+$", status, re.MULTILINE))
    )
    for section, kind in config.sections().items():
        assert f"[{section}]" in told
        assert [key for key in kind.__struct_fields__ if not re.search(rf"^{key}\*? = ", told, re.MULTILINE)] == []
    assert "CAMPAY_BASE_URL" in told
    assert 'sender_name = "CloudGrpc"' in told
    assert "password* =" in told


def test_no_line_of_text_is_taken_for_a_request() -> None:
    assert list(roff.prose(".env is read.\n'quoted' ~/x a-b \\n")) == [
        ".PP",
        r"\&.env is read. \(aqquoted\(aq \(ti/x a\-b \en",
    ]


@pytest.mark.parametrize(
    "command",
    [["mandoc", "-T", "lint", "-W", "warning"], ["groff", "-man", "-Tutf8", "-ww", "-z"]],
    ids=lambda each: each[0],
)
def test_a_formatter_has_nothing_to_say_about_it(page: str, command: list[str]) -> None:
    installed(command[0])
    ran = subprocess.run(command, input=page, capture_output=True, text=True, check=False)
    assert (ran.stdout, ran.stderr) == ("", "")


def test_in_a_pipe_it_is_the_source(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["man"]) == 0
    assert re.match(r'\.TH CLOUDGRPC 1 "\d{4}-\d\d-\d\d" "CloudGrpc ', capsys.readouterr().out)
