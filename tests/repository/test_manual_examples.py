"""Check README.md and docs/: commands must be valid, links must work, and quoted messages must exist in the code."""

from __future__ import annotations

import ast
import difflib
import functools
import io
import re
import runpy
from collections import Counter
from contextlib import redirect_stderr
from typing import TYPE_CHECKING

import pytest

import bench.main
from cloudgrpc import cli
from cloudgrpc.cli.about.command_tree import build_tree
from cloudgrpc.errors import CATALOGUE, CloudError, UsageWrong
from support.docs.command_parsing import parse_program
from support.docs.manual import PAGES, ROOT, anchors, code_spans, strip_code_blocks
from support.docs.manual_commands import PROGRAM, CommandLine, command_lines

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator, Sequence
    from pathlib import Path

    from cloudgrpc.cli.about.command_tree import CommandNode

DOCUMENTED_COMMANDS = sorted({(page, line) for page, text in PAGES.items() for line in command_lines(text)})

# The other modules in scripts/ are only imported. run.py has no parser, because it forwards its arguments to
# `cloudgrpc`.
SCRIPTS = [
    f"scripts/{path.name}"
    for path in sorted((ROOT / "scripts").glob("*.py"))
    if '__name__ == "__main__"' in path.read_text(encoding="utf-8") and path.name != "run.py"
]


def build_parser(script: str) -> argparse.ArgumentParser:
    """Return a script's argument parser without running the script."""
    if script == "scripts/bench.py":
        return bench.main.build_parser()
    return runpy.run_path(str(ROOT / script))["build_parser"]()


def parse_script(script: str, words: Sequence[str], config: pytest.Config) -> None:
    if script == "scripts/bench.py":
        # This also validates combinations of options.
        bench.main.parse_options(list(words))
    elif script == "scripts/test.py":
        _, for_pytest = build_parser(script).parse_known_args(words)
        _, unknown = config._parser.parse_known_and_unknown_args(for_pytest)
        if unknown:
            raise UsageWrong(reason=f"neither the script nor pytest knows {unknown}")
    else:
        build_parser(script).parse_args(words)


@pytest.fixture
def parse_error(tmp_path: Path, pytestconfig: pytest.Config) -> Callable[[CommandLine], str]:
    """Return a function that gives the real parser's error for a command line, or "" if the line is valid."""

    def refusal(line: CommandLine) -> str:
        reason = ""
        try:
            with redirect_stderr(io.StringIO()) as printed:
                if line.program == PROGRAM:
                    parse_program(line.words, tmp_path)
                else:
                    parse_script(line.program, line.words, pytestconfig)
        except SystemExit as end:
            # --help exits with code 0.
            reason = printed.getvalue() if end.code else ""
        except CloudError as error:
            reason = str(error)

        # The parser fails on missing arguments before it checks for unknown ones.
        if line.may_lack_arguments and "required" in reason and line.program == PROGRAM:
            return find_unknown_word(list(line.words))
        return reason

    return refusal


def test_documented_commands_are_valid(parse_error: Callable[[CommandLine], str]) -> None:
    rejected = [f"{page}: {line}: {reason}" for page, line in DOCUMENTED_COMMANDS if (reason := parse_error(line))]
    assert not rejected, "\n".join(rejected)


@pytest.mark.parametrize(
    "page",
    [
        "Run `cloudgrpc pay history --wrong`.",
        "Run `sudo cloudgrpc node ID PORT CAPACITY_GB --wrong`.",
        "Run `cloudgrpc node … --wrong`.",
        "Run `cloudgrpc admin backups [--wrong]`.",
        "Run `sudo python3 scripts/run.py setup --wrong`.",
        "Run `python3 scripts/bench.py --only wrong`.",
        "Run `scripts/docs.py --wrong`.",
        "| `python3 scripts/test.py` with | runs |\n|---|---|\n| `--wrong` | nothing |\n",
        "| an error | List them with: cloudgrpc shell wrong |",
        "| an error | Run cloudgrpc certs invite --wrong, then start it. |",
        "```sh\ncd drive && cloudgrpc admin \\\n  --wrong > file\n```",
        "```sh\nrunuser -u cloudgrpc -- /opt/cloudgrpc/bin/cloudgrpc certs init --wrong\n```",
        "```\n0 2 * * * cloudgrpc shell ls --wrong >/dev/null || echo failed\n```",
        "    $ cloudgrpc pay buy --wrong\n",
    ],
)
def test_invalid_command_is_detected_anywhere_on_a_page(page: str, parse_error: Callable[[CommandLine], str]) -> None:
    (line,) = command_lines(page)
    assert "wrong" in parse_error(line)


def test_documented_commands_cover_main_roles_and_scripts() -> None:
    """Guard against the command search silently finding nothing."""
    roles = {"demo-cluster", "gateway", "node", "shell", "pay", "admin", "certs", "secrets", "setup", "upgrade"}
    assert {line.words[0] for _, line in DOCUMENTED_COMMANDS if line.program == PROGRAM and line.words} >= roles
    assert {line.program for _, line in DOCUMENTED_COMMANDS} >= {
        "scripts/bench.py",
        "scripts/build.py",
        "scripts/test.py",
    }
    assert len(DOCUMENTED_COMMANDS) >= 250


@pytest.mark.parametrize("script", SCRIPTS)
def test_script_exposes_its_argument_parser(script: str) -> None:
    assert "--help" in build_parser(script).format_help()


@functools.cache
def command_tree() -> CommandNode:
    args = cli.parse_arguments(["man"])
    return build_tree(args.parser, args.further)


def find_unknown_word(words: list[str]) -> str:
    """Return the first unknown subcommand or option, or "" if there is none. Ignore missing arguments."""
    command, options = command_tree(), {"-", "--help"}
    for word in words:
        subcommands = {subcommand.name: subcommand for subcommand in command.words}
        command = subcommands.get(word, command)
        options |= {name for option in command.options for name in option.names}
        is_option = word.startswith("-")
        is_subcommand = subcommands and not command.arguments and re.fullmatch(r"[a-z][a-z-]+", word)
        if (is_option and word.partition("=")[0] not in options) or (is_subcommand and word not in subcommands):
            return word
    return ""


def test_abbreviated_commands_in_manual_exist() -> None:
    """Check mentions such as `admin key add`, which omit the program's name and often the arguments."""
    roles = {word.name: [word.name] for word in command_tree().words}
    shell = next(word for word in command_tree().words if word.name == "shell")
    roles = {**{word.name: ["shell", word.name] for word in shell.words}, **roles}
    mention_count, invalid = 0, []
    for page, text in PAGES.items():
        for span in code_spans(text):
            words = re.sub(r"[\[\]…]|\.\.\.", " ", span).split()
            if len(words) > 1 and words[0] in roles and not span.startswith("["):  # `[links] enabled` is a setting
                mention_count += 1
                if unknown := find_unknown_word([*roles[words[0]], *words[1:]]):
                    invalid.append(f"{page}: `{span}`: there is no {unknown}")
    assert invalid == []
    assert mention_count >= 100


def test_documented_paths_exist() -> None:
    missing = [
        f"{page}: {path}"
        for page, text in PAGES.items()
        for path in sorted(set(re.findall(r"(?<![\w/])(?:scripts|tests|docs|proto)/[\w./-]*\w", text)))
        if not (ROOT / path).exists()
    ]
    assert not missing, "\n".join(missing)


def test_headings_are_unique_within_a_page() -> None:
    """A duplicate heading gets a numbered anchor, so a link meant for it would go to the first heading instead."""
    repeated = []
    for page, text in PAGES.items():
        # Each release in the changelog repeats the same headings.
        parts = re.split(r"(?m)^(?=## )", text) if page == "CHANGELOG.md" else [text]
        for part in parts:
            repeated += [f"{page}: {anchor}" for anchor, count in Counter(anchors(part)).items() if count > 1]
    assert not repeated, "\n".join(repeated)


def is_broken_link(page: str, link: str) -> bool:
    path, _, anchor = link.partition("#")
    target = ((ROOT / page).parent / path).resolve() if path else ROOT / page
    if not target.exists():
        return True
    return bool(anchor) and anchor not in anchors(target.read_text(encoding="utf-8"))


def test_links_point_to_existing_files_and_headings() -> None:
    broken = [
        f"{page}: {link}"
        for page, text in PAGES.items()
        for link in re.findall(r"\]\(([^)\s]+)\)", strip_code_blocks(text))
        if not link.startswith("http") and is_broken_link(page, link)
    ]
    assert not broken, "\n".join(broken)


def test_readme_links_to_index_and_index_links_to_every_page() -> None:
    assert "](docs/README.md)" in PAGES["README.md"]
    pages = {page.removeprefix("docs/") for page in PAGES if page.startswith("docs/")} - {"README.md"}
    assert [page for page in sorted(pages) if f"]({page})" not in PAGES["docs/README.md"]] == []


@pytest.mark.parametrize("page", [page for page in PAGES if page.startswith("docs/using/")])
def test_customer_pages_do_not_mention_cluster_internals(page: str) -> None:
    """Customers only know about their drive and its server.

    Commands, command output and link targets may still use the internal terms.
    """
    sentences = re.sub(r"`[^`]*`|\]\([^)]*\)|^ {4}.*", "", strip_code_blocks(PAGES[page]), flags=re.MULTILINE)
    assert re.findall(r"(?i)\b(?:node|gateway|chunk|cluster)s?\b", sentences) == []


def quoted_messages() -> Iterator[tuple[str, str]]:
    """Yield a (page, message) pair for each message that the manual quotes.

    Quotes come from example sessions and from table columns named "Message".
    """
    for page, text in PAGES.items():
        for table in re.findall(r"^\| Message \|.*\n((?:\|.*\n)+)", text, flags=re.MULTILINE):
            yield from ((page, quote) for quote in re.findall(r"^\| `([^`]+)` \|", table, flags=re.MULTILINE))
        for session in re.findall(r"^ {4}\$ cloudgrpc pay .*\n((?: {4}.*\n|\n)+)", text, flags=re.MULTILINE):
            yield from ((page, line.strip()) for line in session.splitlines() if line.strip())


VARIABLE_PART = re.compile(r"…|\[y/N\].*|\d[\d.,: ]*(?:[KMG]?B|XAF)?|(?<=[?:\]]) \S+$|\(MTN MoMo\)|^\w+:| {2,}")


@functools.cache
def string_literals() -> list[str]:
    """Return all string literals of the program and of scripts/."""
    sources = [*(ROOT / "cloudgrpc").rglob("*.py"), *(ROOT / "scripts").glob("*.py")]
    trees = [ast.parse(path.read_text(encoding="utf-8")) for path in sources]
    return [
        node.value
        for module in trees
        for node in ast.walk(module)
        if isinstance(node, ast.Constant) and isinstance(node.value, str)
    ]


@pytest.mark.parametrize(("page", "quote"), list(quoted_messages()))
def test_quoted_message_exists_in_source(page: str, quote: str) -> None:
    """Compare only the fixed text between names, sizes and other values."""
    if quote == "cloudgrpc: command not found":  # printed by the system shell
        return
    pieces = [piece.strip(" .") for piece in VARIABLE_PART.split(quote) if len(piece.strip(" .")) > 3]
    missing = [piece for piece in pieces if not any(piece in literal for literal in string_literals())]
    if missing:
        literals = [*(kind.words for kind in CATALOGUE.values()), *string_literals()]
        nearest = difflib.get_close_matches(
            missing[0], [candidate for candidate in literals if len(candidate) < 300], 1, 0.3
        )
        pytest.fail(f'{page} quotes "{quote}", but the program does not say "{missing[0]}". Nearest: {nearest}')


def test_quoted_messages_are_found_in_manual() -> None:
    """Guard against the search for quoted messages silently finding nothing."""
    assert len(list(quoted_messages())) >= 10


@pytest.mark.parametrize(
    "page",
    [
        "docs/CONTRIBUTING.md",
        "docs/developing/architecture.md",
        "docs/developing/change-log.md",
        "docs/developing/maintenance.md",
        "docs/developing/search-index.md",
        "docs/developing/recipes.md",
        "docs/developing/releasing.md",
        "docs/developing/testing.md",
        "docs/developing/translating.md",
        "docs/developing/tuning.md",
    ],
)
def test_modules_mentioned_in_manual_exist(page: str) -> None:
    """A module's path may be relative to the package or to the repository root."""
    named = {span for span in code_spans(PAGES[page]) if re.fullmatch(r"(?:\w+/)*(?:\w+/|\w+\.py)", span)}
    assert named
    assert [
        name for name in sorted(named) if not any((top / name).exists() for top in (ROOT / "cloudgrpc", ROOT))
    ] == []
