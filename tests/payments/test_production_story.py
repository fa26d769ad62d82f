"""A customer buys storage through the Campay sandbox, with the production defaults."""

import pytest

from support.clients.file_transfers import MIB

pytestmark = pytest.mark.story


# The sandbox confirms payments from this number immediately.
PAYS_AT_ONCE = "237670000001"


def test_a_purchase_adds_its_storage_once_although_it_is_sent_twice(make_production, campay):
    cluster = make_production(**campay.variables())
    alice = cluster.enroll("alice@example.org")
    before = alice.quota()
    payment_id = alice.buy(PAYS_AT_ONCE, request_id="one tap").payment_id
    assert alice.buy(PAYS_AT_ONCE, request_id="one tap").payment_id == payment_id

    def is_completed():
        # The gateway only polls Campay every few seconds. Waiting for a maintenance run stops the clock from getting
        # ahead of a slow response.
        cluster.advance(5)
        cluster.run_round("payments sandbox")
        return alice.payment(payment_id).status == "completed"

    cluster.wait(is_completed, what="the payment")
    assert alice.quota() == before + 250 * MIB
