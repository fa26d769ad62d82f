"""Test terminal output: times, untrusted names, numbers and error advice."""

from __future__ import annotations

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.base.text.invisible_characters import DIRECTION_MARKS, JOINERS
from cloudgrpc.client.terminal import render
from cloudgrpc.errors import CATALOGUE, AccountUnknown, CloudError, QuotaExceeded

pytestmark = pytest.mark.quick


@given(st.text())
def test_printable_removes_terminal_control_characters(text: str) -> None:
    shown = render.printable(text)
    assert len(shown) == (sum(letter not in DIRECTION_MARKS for letter in text) or len(text))
    rest = re.sub("[\U0001f000-\U0001faff\U000e0020-\U000e007f]", "", shown)  # emoji and flag tags
    assert all(letter.isprintable() or letter in JOINERS for letter in rest)


@given(st.text(alphabet=st.characters(categories=["L", "N", "P", "S"])))
def test_printable_leaves_plain_text_unchanged(text: str) -> None:
    assert render.printable(text) == text


def test_printable_preserves_composed_emoji() -> None:
    assert render.printable("👩\u200d🚀.png") == "👩\u200d🚀.png"


def test_local_time_omits_seconds() -> None:
    assert render.local_time("2026-11-03T12:34:56.789Z")[:8] == "2026-11-"
    assert len(render.local_time("2026-11-03T12:34:56.789Z")) == len("2026-11-03 12:34")


def test_local_time_shows_invalid_input_as_printable_text() -> None:
    assert render.local_time("soon\x1b[2J") == "soon\N{REPLACEMENT CHARACTER}[2J"


def test_count_uses_singular_for_one() -> None:
    assert [render.count(number, "file") for number in (0, 1, 1234)] == ["0 files", "1 file", "1,234 files"]


@pytest.mark.parametrize(
    ("seconds", "words"), [(1.25, "1.2 s"), (59.94, "59.9 s"), (61, "1 min 1 s"), (3661, "1 h 1 min")]
)
def test_duration_uses_largest_relevant_units(seconds: float, words: str) -> None:
    assert render.duration_text(seconds) == words


def test_speed_is_omitted_for_short_transfers() -> None:
    assert render.speed_text(4096, 0.1) == "4.0 KB"
    assert render.speed_text(4 << 20, 2) == "4.0 MB, 2.0 s, 2.0 MB/s"


@pytest.mark.parametrize("kind", CATALOGUE.values(), ids=lambda kind: kind.code)
def test_advice_for_remote_error_has_no_unfilled_placeholders(kind: type[CloudError]) -> None:
    assert "{" not in kind.with_message("words").advice


def test_advice_includes_known_values() -> None:
    assert 'enroll a@b.org "YOUR NAME"' in AccountUnknown(email="a@b.org").advice
    assert "enroll EMAIL " in AccountUnknown.with_message("words").advice


def test_advice_in_shell_omits_command_prefix(capsys: pytest.CaptureFixture[str]) -> None:
    render.print_failure(AccountUnknown(email="a@b.org"), is_in_shell=True)
    assert ": enroll a@b.org" in capsys.readouterr().err


def test_quota_exceeded_advice_explains_how_to_free_space(capsys: pytest.CaptureFixture[str]) -> None:
    error = QuotaExceeded(name="film", needed="2.0 MB", left="1.0 MB", quota="1.0 GB")
    assert "cloudgrpc shell storage" in error.advice
    assert "cloudgrpc pay buy" in error.advice
    render.print_failure(error, is_in_shell=True)
    stderr = capsys.readouterr().err
    assert "trash empty, versions rm / --older, uploads drop or rm --permanent (run storage " in stderr
    assert stderr.endswith("with: pay buy\n")


def test_table_rows_are_not_wrapped_when_piped(capsys: pytest.CaptureFixture[str]) -> None:
    name = "long " * 200
    render.print_table(["Size", "Name"], [("1 B", name), ("20 B", "[b]x[/b]")], right=["Size"])
    assert capsys.readouterr().out.splitlines() == ["Size  Name", f" 1 B  {name.rstrip()}", "20 B  [b]x[/b]"]
