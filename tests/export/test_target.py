"""Test that files moved into an export's dated folder never overwrite each other."""

from contextlib import closing

import pytest

from cloudgrpc.host.export.target import ExportTarget
from support.clusters.exports import tree

pytestmark = pytest.mark.quick


def test_setting_aside_same_path_twice_keeps_both_files(tmp_path):
    with closing(ExportTarget(tmp_path)) as target:
        for content in (b"first", b"second"):
            (tmp_path / "a.jpg").write_bytes(content)
            target.archive("a.jpg")
    assert tree(tmp_path / target.dated_folder) == {"a.jpg": b"first", "a (2).jpg": b"second"}
