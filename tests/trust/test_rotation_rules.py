"""Property tests for rotating a secret file, which contains one secret per line.

No line is lost or added, and the first line is the active secret.
"""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.encryption import rotation
from cloudgrpc.errors import SecretInUse

pytestmark = pytest.mark.quick

LINES = st.lists(st.text("abcdef", min_size=16), min_size=1, unique=True).map(tuple)


@given(LINES, st.data())
def test_moving_secret_to_front_preserves_order_of_others(lines: rotation.Lines, data: st.DataObject) -> None:
    index = data.draw(st.integers(0, len(lines) - 1))
    changed = rotation.move_to_front(lines, index)
    assert changed[0] == lines[index]
    assert list(changed[1:]) == [line for line in lines if line != lines[index]]


@pytest.mark.lengthy
@given(LINES, st.data())
def test_any_secret_except_the_first_can_be_removed(lines: rotation.Lines, data: st.DataObject) -> None:
    index = data.draw(st.integers(0, len(lines) - 1))
    fingerprints = [rotation.compute_fingerprint(line.encode()) for line in lines]
    if index == 0:
        with pytest.raises(SecretInUse):
            rotation.remove_line(lines, index, fingerprints)
    else:
        assert set(rotation.remove_line(lines, index, fingerprints)) == set(lines) - {lines[index]}


@given(LINES)
def test_parsing_secrets_ignores_whitespace_and_duplicates(lines: rotation.Lines) -> None:
    assert rotation.parse_lines("\n".join(lines)) == lines
    assert rotation.parse_lines("".join(f"\n\n  {line}\t\r\n" for line in (*lines, *lines))) == lines
