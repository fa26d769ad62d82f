"""Scenario: a new user works in the shell, with the production defaults."""

import pytest

from support.clients.shell_user import ShellUser

pytestmark = pytest.mark.story


def test_user_enrols_uploads_and_downloads_in_shell(production, tmp_path):
    person = ShellUser(production, tmp_path)
    person.sign_in("enroll", "alice@example.org", "Alice")
    person.write("notes.txt", b"notes")
    listing = person.script("mkdir school", "upload notes.txt /school", "ls /school")
    assert "notes.txt" in listing
    assert person.output("download", "/school/notes.txt", "-") == b"notes"
    person.write("notes.txt", b"other notes")
    person.write("more.txt", b"more")
    assert "; 1 replaced" in person.shell("upload", "notes.txt", "more.txt", "--to", "/school")
