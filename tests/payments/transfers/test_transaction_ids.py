"""Test extracting the transaction ID from what customers type. Complete SMS are covered in `test_message_rules`."""

import pytest

from cloudgrpc.core.payments.transaction_ids import extract_all, make_key
from cloudgrpc.errors import TransactionIdUnclear

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "transaction_id"),
    [
        ("sgh7k2lm9p", "SGH7K2LM9P"),
        (" SGH7 K2LM 9P.\n", "SGH7K2LM9P"),
        ("\u200e1234 567 890", "1234567890"),
        ("ID: sgh7k2lm9p", "SGH7K2LM9P"),
        ("my code is SGH7K2LM9P, thanks", "SGH7K2LM9P"),
        ("pp260101.1200.a12345", "PP260101.1200.A12345"),
        ("ultabcqzxm", "ULTABCQZXM"),
        ("ULTA BCQZ XM", "ULTABCQZXM"),
        ("my code is ULTABCQZXM, thanks", "ULTABCQZXM"),
        ("tqwkzbrmxwprdshjn", "TQWKZBRMXWPRDSHJN"),
        ("TID4567890", "TID4567890"),
        ("Vous avez envoyé 1.000F à Awa Diop (77 123 45 67) le 03/01/2027. Wave T_ABCDEFGHJKLMNP", "T_ABCDEFGHJKLMNP"),
        ("17650000321.Nouveau", "17650000321"),
    ],
)
def test_transaction_id_is_extracted_from_typed_text(text, transaction_id):
    assert extract_all(text) == [transaction_id]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "12345",
        "I've paid",
        "I paid it now",
        "Transaction successful",
        "Sent Ksh100.00 to JANE NAKIMBUGWE. Transaction cost, Ksh0.00.Amount you can transact is 499,900.00",
        "I sent 100 to 0712345678",
        "Sent Ksh12500.00 to 0712345678 yesterday",
        "SGH7K2LM9P Confirmed. Ksh100.00 paid. SGH8A1BC2D Confirmed. Ksh50.00 paid.",
        "SGH7K2LM9P " + "x" * 1000,
    ],
)
def test_text_without_exactly_one_transaction_id_is_rejected(text):
    with pytest.raises(TransactionIdUnclear):
        extract_all(text)


def test_transaction_id_variants_have_same_key():
    variants = ["S0H1K2LM9P", "s0h1 k2lm-9p", "SOHIK2LM9P", "00S0H1K2LM9P", "\uff330H1K2LM9P"]
    assert {make_key(variant) for variant in variants} == {"S0H1K2LM9P"}
