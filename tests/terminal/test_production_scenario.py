"""Test the interactive shell in a real terminal, with the production defaults."""

import pytest

from cloudgrpc.errors import Exit
from support.clients.file_transfers import MIB, content
from support.clients.shell_user import ShellUser

pytestmark = pytest.mark.story


def test_terminal_listing_shows_names_and_sizes(production, tmp_path):
    alice = production.enroll("alice@example.org")
    alice.upload("film.bin", content(2 * MIB))
    person = ShellUser(production, tmp_path)
    person.environment["NO_COLOR"] = "1"
    person.use_session(alice)
    terminal = person.terminal()
    terminal.give("ls -l")
    terminal.expect(r"2(\.0+)? MB")
    terminal.expect_exact("/>")
    assert terminal.send_eof_and_wait() == Exit.OK
