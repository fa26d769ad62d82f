"""A job survives a gateway crash, with the production defaults."""

import pytest

from support.clients.admin_cli import admin

pytestmark = pytest.mark.story

HOUR_S = 3600
ANNOUNCEMENT = "The drive moves on Sunday."


def test_queued_email_is_sent_once_after_gateway_crash(production):
    production.enroll("alice@example.org")
    production.wait(lambda: production.rows("SELECT 1 FROM lease WHERE name = 'upkeep'"), what="the first round")
    # Another gateway's lease prevents this gateway from sending the email.
    production.change("UPDATE lease SET holder = 'other', until_at = 9000000000000000 WHERE name = 'upkeep'")
    production.advance(HOUR_S)
    admin(production, "site", "announce", "--en", ANNOUNCEMENT, "--yes")
    production.kill_gateway()
    assert ANNOUNCEMENT not in production.gateway.output

    production.start_gateway()
    production.run_round("notices")
    # Without a mail server, the gateway prints its emails. This email contains the text once per language.
    assert production.gateway.output.count(ANNOUNCEMENT) == 2

    production.advance(HOUR_S)
    production.run_round("notices")
    assert production.gateway.output.count(ANNOUNCEMENT) == 2
