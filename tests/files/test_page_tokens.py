"""Page tokens decode to the values that were encoded, and any other text is rejected."""

from __future__ import annotations

import base64
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.actions.page_tokens import MAX_NUMBER, read_token, write_token

pytestmark = pytest.mark.quick

TEXT = st.text(st.characters(exclude_categories=("Cs",), exclude_characters="\0"))
NUMBER = st.integers(0, MAX_NUMBER)


@given(st.lists(st.one_of(TEXT, NUMBER), min_size=1, max_size=3))
def test_page_token_round_trips(last: list[str | int]) -> None:
    assert read_token(write_token(*last), *map(type, last)) == tuple(last)


def test_empty_page_token_means_first_page() -> None:
    assert read_token("", int, str) is None


@given(st.one_of(st.text(), st.binary().map(lambda data: base64.urlsafe_b64encode(data).decode())))
def test_arbitrary_text_is_valid_token_or_rejected(token: str) -> None:
    try:
        decoded = read_token(token, int, str)
    except InvalidField:
        return
    assert decoded is None or read_token(write_token(*decoded), int, str) == decoded


@pytest.mark.parametrize(
    "told",
    [
        [],
        [1],
        ["x", 1],
        [1, "x", 2],
        [True, "x"],
        [1.0, "x"],
        [-1, "x"],
        [1 << 63, "x"],
        [1, None],
        [1, ["x"]],
        [1, "a\0b"],
        [1, "\ud800"],
        {"1": "x"},
        "1x",
        None,
    ],
)
def test_page_token_with_wrong_shape_or_unstorable_value_is_rejected(told: object) -> None:
    token = base64.urlsafe_b64encode(json.dumps(told).encode()).decode()
    with pytest.raises(InvalidField):
        read_token(token, int, str)


def test_deeply_nested_page_token_is_rejected() -> None:
    with pytest.raises(InvalidField):
        read_token(base64.urlsafe_b64encode(b"[" * 100_000).decode(), int)
