"""Test when the shell asks for confirmation before a permanent delete, and which answers count as yes."""

from __future__ import annotations

import io
import sys

import pytest

from cloudgrpc.client.shell.files.confirmation import confirm_delete, needs_confirmation

pytestmark = pytest.mark.quick


class FakeConfirmationTerminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.mark.parametrize("paths", [["/photos/"], ["/a.txt", "/b.txt"]], ids=["folder", "files"])
def test_permanent_delete_of_folder_or_several_files_needs_confirmation(monkeypatch, paths):
    monkeypatch.setattr(sys, "stderr", FakeConfirmationTerminal())
    for typed, is_confirmed in {"y\n": True, "n\n": False, "\n": False, "": False}.items():
        monkeypatch.setattr(sys, "stdin", FakeConfirmationTerminal(typed))
        assert needs_confirmation(paths)
        assert confirm_delete(paths, []) is is_confirmed, typed
