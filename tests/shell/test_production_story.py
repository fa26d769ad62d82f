"""Scenario: a new user works in the shell, with the production defaults."""

import pytest

from support.clients.shell_user import Person

pytestmark = pytest.mark.story


def test_a_user_enrols_in_the_shell_and_gets_back_what_she_uploaded(production, tmp_path):
    person = Person(production, tmp_path)
    person.sign_in("enroll", "alice@example.org", "Alice")
    person.write("notes.txt", b"notes")
    listing = person.script("mkdir school", "upload notes.txt /school", "ls /school")
    assert "notes.txt" in listing
    assert person.output("download", "/school/notes.txt", "-") == b"notes"
