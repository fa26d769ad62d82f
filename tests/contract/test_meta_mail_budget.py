"""The daily budget of mailed codes, on both engines."""

from __future__ import annotations

from cloudgrpc.meta.accounts import mail_budget
from cloudgrpc.meta.models import new_id
from contract.meta_fixture import HOUR, Meta

BUDGET = mail_budget.MailBudget(per_day=14, reserve_percent=50)


def test_strangers_leave_a_reserve_that_no_single_account_can_use_up(database: Meta) -> None:
    def mailed(email: str) -> int:
        return database.race([lambda: mail_budget.take(BUDGET, new_id(), email)] * 10).count(0)

    alice, bob = database.enroll(), database.enroll()
    assert [mailed(email) for email in ("stranger@example.org", alice.email, bob.email)] == [7, 5, 2]
    assert database.events("mail.limited") == 2
    assert "nobody can sign in" in database.read(mail_budget.warning, BUDGET)
    database.age("mailed_code", "sent_at", 23 * HOUR)
    assert 0 < database.run(mail_budget.take, BUDGET, new_id(), bob.email) <= HOUR
    database.age("mailed_code", "sent_at", HOUR)
    assert not database.read(mail_budget.warning, BUDGET)
    assert mailed("stranger@example.org") == 7
