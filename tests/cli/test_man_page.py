"""Test that the man page is complete and that every formatter accepts it."""

from __future__ import annotations

import argparse
import re
import subprocess
from datetime import date

import pytest

from cloudgrpc import cli
from cloudgrpc.cli.about import man_text
from cloudgrpc.cli.about.command_tree import CommandNode, build_tree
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


@pytest.fixture(scope="module")
def text(page: str) -> str:
    """The page as a reader sees it."""
    command = [installed("groff"), "-man", "-Tutf8", "-P-cbou"]
    return subprocess.run(command, input=page, capture_output=True, encoding="utf-8", check=True).stdout


def test_man_page_lists_every_role_subcommand_and_option(command_tree: CommandNode, text: str) -> None:
    for word in command_tree.walk():
        # The `pay` subcommands are only listed under `cloudgrpc pay`, although the shell has them too.
        if word.path[:2] != ("shell", "pay"):
            assert " ".join(["cloudgrpc", *word.path]) in text
        assert [name for option in word.options for name in option.names if name not in text] == []
    assert "--exit-with-parent" not in text


def test_man_page_lists_exit_codes_variables_and_files(text: str) -> None:
    codes = text[text.index("exit codes:") : text.index("\ncloudgrpc gateway")]
    assert {value for name, value in vars(Exit).items() if name.isupper()} <= set(map(int, re.findall(r"\d+", codes)))
    assert "CAMPAY_BASE_URL" in text
    assert re.search(r"^ +\.env ", text, re.MULTILINE)


def test_examples_can_be_copied_from_the_man_page(text: str) -> None:
    assert "bash   cloudgrpc completion bash > ~/.cloudgrpc.bash\n" in text


@pytest.mark.parametrize(
    "command",
    [["mandoc", "-T", "lint", "-W", "warning"], ["groff", "-man", "-Tutf8", "-ww", "-z"]],
    ids=lambda each: each[0],
)
def test_formatters_report_no_warnings(page: str, command: list[str]) -> None:
    installed(command[0])
    result = subprocess.run(command, input=page, capture_output=True, text=True, check=False)
    assert (result.stdout, result.stderr) == ("", "")


def test_line_that_starts_with_a_dot_is_shown() -> None:
    root = build_tree(argparse.ArgumentParser(description=".env is read first"), {})
    source = man_text.render_page(root, date(2026, 11, 23))
    assert ".env is read first" in subprocess.check_output(
        [installed("groff"), "-man", "-Tascii"], input=source, text=True
    )


def test_man_command_prints_roff_source_when_piped(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["man"]) == 0
    assert re.match(r'\.TH CLOUDGRPC 1 "\d{4}-\d\d-\d\d" "CloudGrpc ', capsys.readouterr().out)
