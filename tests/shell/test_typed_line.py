"""Test splitting an unfinished command line into words, and completing its last word."""

from __future__ import annotations

import shlex

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.shell.line_parser import split_redirection
from cloudgrpc.client.shell.prompt.completer import TypedInput, escape_completion, parse_partial_line

pytestmark = pytest.mark.quick

words = st.text(st.characters(exclude_categories=["Cc", "Cs"]) | st.sampled_from(" '\"\\#*|>;"))


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("", TypedInput((), "", "")),
        ("l", TypedInput((), "l", "")),
        ("ls ", TypedInput(("ls",), "", "")),
        ("  ls  pho", TypedInput(("ls",), "pho", "")),
        ("ls my\\ ph", TypedInput(("ls",), "my ph", "")),
        ('ls "my ph', TypedInput(("ls",), "my ph", '"')),
        ("ls 'it''s", TypedInput(("ls",), "its", "'")),
        ("ls 'it\\", TypedInput(("ls",), "it\\", "'")),
        ('ls "a\\"b\\c', TypedInput(("ls",), 'a"b\\c', '"')),
        ("ls a\u00a0b", TypedInput(("ls",), "a\u00a0b", "")),
        ('ls "" ', TypedInput(("ls", ""), "", "")),
    ],
)
def test_line_is_parsed_up_to_cursor(line: str, meant: TypedInput) -> None:
    assert parse_partial_line(line) == meant


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("ls | grep 'a b' | wc", ("ls ", ("|", " grep 'a b' | wc"))),
        ("ls|less", ("ls", ("|", "less"))),
        ("ls '|' \\> >>'my list'", ("ls '|' \\> ", (">>", "my list"))),
        ("ls a>b c|d", ("ls a>b c|d", None)),
        ("ls || b", ("ls || b", None)),
    ],
)
def test_redirection_is_split_from_command(line, meant) -> None:
    assert split_redirection(line) == meant


@given(words, st.sampled_from(["", "'", '"']))
def test_quoted_or_completed_name_is_never_an_operator(name: str, quote: str) -> None:
    for line in (f"ls {quote}{escape_completion(name, quote)}{quote}", f"ls {shlex.quote(name)}"):
        assert split_redirection(line) == (line, None)


@given(st.lists(words, max_size=4), words)
def test_word_splitting_matches_shlex(before: list[str], word: str) -> None:
    line = "".join(f"{shlex.quote(arg)} " for arg in before)
    assert parse_partial_line(line + shlex.quote(word)) == TypedInput(tuple(before), word, "")


@given(words, words, st.sampled_from(["", "'", '"']))
def test_completed_word_round_trips_in_any_quote_style(start: str, rest: str, quote: str) -> None:
    line = f"ls {quote}{escape_completion(start, quote)}{escape_completion(rest, quote)}{quote}"
    assert shlex.split(line) == (["ls", start + rest] if quote or start + rest else ["ls"])


@given(words, words, st.sampled_from(["", "'", '"']))
def test_partial_word_is_parsed_in_any_quote_style(start: str, rest: str, quote: str) -> None:
    now = parse_partial_line(f"ls {quote}{escape_completion(start, quote)}")
    assert now == TypedInput(("ls",), start, quote)
    assert shlex.split(f"ls {quote}{escape_completion(start, quote)}{escape_completion(rest, now.quote)}{now.quote}")[
        1:
    ] in (
        [start + rest],
        [],
    )
