"""Exported names are unique within each folder and valid on the target disk."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.transfers.disk_names import find_windows_name_error, fold_name
from cloudgrpc.host.export.names import NameRules

pytestmark = pytest.mark.quick

PARTS = st.sampled_from(["a", "A", ".", " ", "/", ":", "_", "\0", "CON", " (2)", "~1", "é" * 68, "É" * 68, "e\u0301"])
NAMES = st.lists(st.lists(PARTS, max_size=4).map("".join), unique=True)


@given(NAMES, st.sampled_from([143, 255]))
def test_portable_names_are_valid_short_and_unique(names, max_bytes):
    substitutes = NameRules(is_portable=True, max_bytes=max_bytes).choose_substitutes(names)
    on_disk = [substitutes.get(name, name) for name in names]
    assert len(set(map(fold_name, on_disk))) == len(names)
    for name in on_disk:
        assert not find_windows_name_error(name)
        assert not {"/", "\0"} & set(name)
        assert 0 < len(name.encode()) <= max_bytes


def test_linux_disk_changes_only_names_that_would_escape_their_folder():
    names = ["a", "A", "10:30", "..", "../x"]
    assert NameRules(is_portable=False).choose_substitutes(names) == {"..": ".._", "../x": ".._x"}
