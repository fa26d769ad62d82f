"""Scenario: a folder is synced up and back down, with production defaults."""

import pytest

from support.clients.file_transfers import CHUNK, content
from support.clients.shell_user import ShellUser

pytestmark = pytest.mark.story


def test_folder_synced_up_and_down_is_unchanged(production, tmp_path):
    person = ShellUser(production, tmp_path)
    person.use_session(production.enroll("alice@example.org"))
    files = {"a.txt": b"a", "Été/film.bin": content(CHUNK + 1), "Été/empty": b""}
    for name, data in files.items():
        person.write(f"work/{name}", data)
    person.shell("sync", "work", "drive:/work")
    person.shell("sync", "drive:/work", "copy")
    assert {name: (tmp_path / "copy" / name).read_bytes() for name in files} == files
