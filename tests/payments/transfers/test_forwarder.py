"""A seller connects their phone using the `admin` command, and a real gateway receives the forwarded SMS."""

import json

from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clients.seller_phone import NAIROBI, UNKNOWN_DEBITS, UNKNOWN_RECEIPTS, FakeMpesaAccount, forward
from support.clients.shell_user import ShellUser

MONTH = {"tier_id": "month", "name": "Month", "storage_mb": 10, "price_xaf": 1500, "days": 30}


def test_forwarder_confirms_claims_automatically_until_phone_is_disconnected(make_production, tmp_path):
    cluster = make_production(
        nodes=1, site_country="KE", site_currency="KES", site_time_zone=NAIROBI.key, payments_tiers=json.dumps([MONTH])
    )
    admin(cluster, "places", "add", "M-Pesa", "0711000900", "--holder", "Shop", "--yes")
    url = admin_json(cluster, "forwarder", "connect", "--sender", "MPESA")["url"]
    assert "1,500 KES per payment and 30,000 KES" in admin(cluster, "forwarder", "set", "--confirm", "yes", "--yes")
    customer = ShellUser(cluster, tmp_path)
    customer.use_session(cluster.enroll("jane@example.org"))

    def claim(*words):
        # Clients of the public contract always send a number, even if it's unused.
        order = ("pay", "buy", "--tier", "month", "--to", "M-Pesa", "--phone", "0", "--yes")
        assert "couldn't be used" in customer.run_in_process(*order, exit_code=Exit.TOO_SLOW)
        customer.run_in_process("pay", "claim", *words)
        return admin_json(cluster, "payment", "claims")

    mpesa = FakeMpesaAccount(zone=NAIROBI)
    assert forward(url, "Your secret code is 918273", sender="Bank") == 200
    assert forward(url, mpesa.receive("ULTABCQZXA", 1500)) == 200
    (waiting,) = claim("X4HEY21MH7L", "--payer", "0712 345 111")
    assert waiting["proposed_ids"] == ["ULTABCQZXA"]
    attach = ("payment", "attach", waiting["payment_id"], "ULTABCQZXA", "--yes", "--amount")
    assert "isn't a valid amount" in admin(cluster, *attach, "1.500", exit_code=Exit.USAGE)
    assert "has been confirmed. The customer bought 10.0 MB." in admin(cluster, *attach, "1,500.00")

    forward(url, mpesa.receive("ULTABCQZXB", 1500))
    assert claim("ULTABCQZXB") == []
    forward(url, mpesa.reverse("ULTABCQZXC", "ULTABCQZXB", 1500))
    assert "money_missing" in warning_codes(cluster)
    assert "reversed, payment" in admin(cluster, "transactions")
    (alarm,) = admin_json(cluster, "transactions")["alarms"]
    admin(cluster, "transactions", "keep", alarm["payment_id"])
    assert not admin_json(cluster, "transactions")["alarms"]

    # After a withdrawal, an order with the payer's number only waits for the seller to confirm the balance.
    assert admin_json(cluster, "forwarder", "set", "--storage-only", "yes")["is_storage_only"]
    forward(url, mpesa.send_in(UNKNOWN_DEBITS[0], "ULTABCQZXE", 8000, fee=200))
    customer.run_in_process("pay", "renew", "--phone", "0712 345 111", "--yes", exit_code=Exit.TOO_SLOW)
    forward(url, mpesa.receive("ULTABCQZXF", 1500))
    (order,) = admin_json(cluster, "payment", "claims", "--unclaimed")
    assert (order["payer"], order["proposed_ids"]) == ("254712345111", ["ULTABCQZXF"])
    admin(cluster, "forwarder", "confirm-balance", "--yes")
    assert not admin_json(cluster, "payment", "claims", "--unclaimed")

    forward(url, mpesa.receive("ULTABCQZXG", 1500))
    assert "money_without_order" in warning_codes(cluster)
    second = ("pay", "claim", "ULTABCQZXG", "--payment-id", order["payment_id"])
    assert "ULTABCQZXG is a second payment" in customer.run_in_process(*second, exit_code=Exit.NOT_NOW)
    assert claim("ULTABCQZXG") == []

    # The seller confirms another network's ID before its SMS arrives.
    (by_hand,) = claim("X4HEY21MH8K")
    admin(cluster, "payment", "confirm", "X4HEY21MH8K", "--amount", "1500", "--yes")
    forward(url, mpesa.receive("ULTABCQZXH", 1500))
    (waiting,) = claim("X4HEY21MH9J")
    warning = f"ULTABCQZXH may already have been counted for payment {by_hand['payment_id'][:12]} from jane@"
    assert warning in admin(cluster, "transactions")
    assert warning in admin(cluster, "payment", "claims")
    attach = ("ULTABCQZXH", "--amount", "1500")
    assert warning in admin(cluster, "payment", "attach", waiting["payment_id"], *attach, exit_code=Exit.USAGE)
    admin(cluster, "payment", "attach", by_hand["payment_id"], *attach, "--yes")
    admin(cluster, "payment", "refuse", waiting["payment_id"], "--yes")

    # Once a statement verifies three payments in a new SMS layout, a fourth is confirmed, even with an overpayment.
    statement = tmp_path / "statement.csv"
    for transaction_id in ("ULTABCQZ01", "ULTABCQZ02", "ULTABCQZ03"):
        forward(url, mpesa.receive_in(UNKNOWN_RECEIPTS[2], transaction_id, 900))
    statement.write_text(mpesa.statement)
    admin(cluster, "transactions", "add", statement)
    assert admin_json(cluster, "forwarder", "set", "--max-overpayment", "60")["max_overpayment"] == 60
    forward(url, mpesa.receive_in(UNKNOWN_RECEIPTS[2], "ULTABCQZ04", 1554))
    assert claim("ULTABCQZ04") == []
    (layout,) = admin_json(cluster, "forwarder")["layouts"]
    assert layout["pattern"] in admin(cluster, "forwarder")
    assert admin_json(cluster, "forwarder", "forget", layout["layout_id"])["layouts"] == []

    admin(cluster, "transactions", "exclude", "ULTABCQZ01")
    mpesa.send("ULTABCQZ05", 700, fee=13)
    forward(url, mpesa.receive("ULTABCQZ06", 900))
    gaps = {row["transaction_id"]: row["balance_gap"] for row in admin_json(cluster, "transactions")["unused"]}
    assert gaps == {"ULTABCQZ02": None, "ULTABCQZ03": None, "ULTABCQZ06": "-713"}

    admin(cluster, "forwarder", "disconnect")
    assert forward(url, mpesa.receive("ULTABCQZXD", 1500, "JOHN OTIENO 0733000222")) == 401
    assert claim("ULTABCQZXD")
    statement.write_text(mpesa.statement)
    assert "Claims confirmed: 1." in admin(cluster, "transactions", "add", statement, "--confirm")
    assert not admin_json(cluster, "payment", "claims")

    files = [path for folder in (cluster.logs, cluster.data) for path in folder.rglob("*") if path.is_file()]
    written = b"".join(path.read_bytes() for path in files)
    assert b"secret code" not in written
    assert url.rpartition("/")[2].encode() not in written
