"""A customer buys storage through the Campay sandbox, with the production defaults."""

import pytest

from support.clients.file_transfers import MIB

pytestmark = pytest.mark.story


# The sandbox confirms payments from this number immediately.
PAYS_IMMEDIATELY = "237670000001"


def test_purchase_sent_twice_adds_storage_once(make_production, campay):
    cluster = make_production(**campay.variables())
    alice = cluster.enroll("alice@example.org")
    before = alice.quota()
    payment_id = alice.buy(PAYS_IMMEDIATELY, request_id="one tap").payment_id
    assert alice.buy(PAYS_IMMEDIATELY, request_id="one tap").payment_id == payment_id

    def is_completed():
        # The gateway only polls Campay every few seconds. Waiting for a maintenance run stops the clock from getting
        # ahead of a slow response.
        cluster.advance(5)
        cluster.run_round("payments sandbox")
        return alice.payment(payment_id).status == "completed"

    cluster.wait(is_completed, what="the payment")
    assert alice.quota() == before + 250 * MIB
