"""The export folder keeps every file that was set aside."""

from contextlib import closing

import pytest

from cloudgrpc.export.target import Target
from support.exports import tree

pytestmark = pytest.mark.quick


def test_a_path_that_is_set_aside_twice_keeps_both_contents(tmp_path):
    with closing(Target(tmp_path)) as target:
        for content in (b"first", b"second"):
            (tmp_path / "a.jpg").write_bytes(content)
            target.set_aside("a.jpg")
    assert tree(tmp_path / target.dated_folder) == {"a.jpg": b"first", "a (2).jpg": b"second"}
