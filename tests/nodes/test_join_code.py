"""Test that join codes survive an encoding round trip, and that incomplete codes are rejected."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.nodes.join_code import JoinCode, decode, encode
from cloudgrpc.errors import JoinCodeUnreadable

pytestmark = pytest.mark.quick

CODE = JoinCode("node4", "c" * 32, "192.0.2.5", 50051, "gateway.gateway.cloudgrpc", bytes(420), "s" * 43, ("", 50052))
codes = st.builds(
    JoinCode,
    node_id=st.text(),
    cluster_id=st.text(),
    host=st.text(),
    port=st.integers(1, 65535),
    name=st.text(),
    root=st.binary(max_size=600),
    secret=st.text(),
    cluster_place=st.tuples(st.text(), st.integers(1, 65535)),
)


@given(codes)
def test_join_code_round_trip(code: JoinCode) -> None:
    assert decode(encode(code)) == code


def test_join_code_ignores_line_breaks_and_surrounding_whitespace() -> None:
    text = encode(CODE)
    assert decode(f"  {text[:80]}\n {text[80:200]}\r\n{text[200:]}\n\n") == CODE


@given(st.data())
def test_join_code_with_missing_or_changed_character_is_rejected(data: st.DataObject) -> None:
    text = encode(CODE)
    index = data.draw(st.integers(0, len(text) - 1))
    replacement = data.draw(st.sampled_from(["", "A", "b", "_", "é", "=", "AA"]))
    if replacement != text[index]:
        with pytest.raises(JoinCodeUnreadable):
            decode(text[:index] + replacement + text[index + 1 :])


@given(st.text() | st.text().map("join1-".__add__) | st.binary().map(lambda junk: f"join1-{junk.hex()}"))
def test_arbitrary_text_is_rejected_as_join_code(told: str) -> None:
    with pytest.raises(JoinCodeUnreadable):
        decode(told)


def test_join_code_fits_terminal_line_and_repr_hides_secret() -> None:
    assert len(encode(CODE)) < 1024  # the maximum input line length in a macOS terminal
    assert CODE.secret not in repr(CODE)
