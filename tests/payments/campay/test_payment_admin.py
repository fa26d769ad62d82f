"""Tests for how admins view and correct payments, with a real gateway and the Campay sandbox."""

from __future__ import annotations

import io
import json
import sys
from contextlib import redirect_stderr, redirect_stdout
from datetime import datetime
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import cli
from cloudgrpc.errors import Exit
from cloudgrpc.gateway.integrations.campay.sandbox_ledger import SandboxTransaction
from support.clients.shell_user import ShellTerminal, ShellUser

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster
    from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

SUCCEEDS, STAYS_PENDING, WRONG_AMOUNT, NOT_CREATED = ("2376700000" + digits for digits in ("01", "12", "21", "17"))
KEY = "the-admin-key-of-this-test"


@pytest.fixture(scope="module")
def shop(campay: SandboxServer, make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start a gateway that sells storage through the sandbox."""
    settings: dict[str, Any] = {**campay.variables(), "drive_new_account_mb": 1}
    return make_shared_cluster(nodes=1, capacity_gb=100, **settings)


@pytest.fixture
def alice_user(shop: LocalCluster, tmp_path: Path) -> GrpcUser:
    return shop.enroll(f"alice-{tmp_path.name}@example.org")


@pytest.fixture
def alice(alice_user: GrpcUser, tmp_path: Path) -> ShellUser:
    person = ShellUser(alice_user.cluster, tmp_path)
    person.use_session(alice_user)
    return person


def buy_and_wait(person: ShellUser, phone: str, tier: str = "starter", status: str = "completed") -> str:
    """Buy storage, wait until the payment reaches `status`, and return its ID."""
    person.run_in_process("pay", "buy", "--tier", tier, "--phone", phone, "--no-wait", "--yes")
    person.cluster.wait(lambda: get_latest_payment(person)["status"] == status, what=f"a payment that is {status}")
    return str(get_latest_payment(person)["payment_id"])


def get_latest_payment(person: ShellUser) -> dict[str, object]:
    payment: dict[str, object] = json.loads(person.run_in_process("pay", "status", "--json"))
    return payment


def admin(cluster: LocalCluster, *words: str, exit_code: int = Exit.OK) -> str:
    """Run `cloudgrpc admin` and return its output. It runs in-process, which is faster than a subprocess."""
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output):
        actual_code = cli.run(["admin", "--gateway", cluster.address, "--data-dir", str(cluster.data), *words])
    assert actual_code == exit_code, output.getvalue()
    return output.getvalue()


def shown(cluster: LocalCluster, *words: str) -> dict[str, list[dict[str, object]]]:
    listing: dict[str, list[dict[str, object]]] = json.loads(admin(cluster, "--payments", "--json", *words))
    return listing


# The admin key


def test_payment_list_requires_correct_admin_key(shop: LocalCluster, tmp_path: Path) -> None:
    missing = shop.run("admin", "--data-dir", str(tmp_path), "--payments")
    assert missing.returncode == Exit.NOT_SIGNED_IN
    assert str(tmp_path) in missing.stderr
    wrong = shop.run("admin", "--payments", admin_key=KEY)
    assert wrong.returncode == Exit.NOT_SIGNED_IN
    assert KEY not in wrong.stdout + wrong.stderr


def test_admin_key_file_readable_by_others_is_rejected(shop: LocalCluster, tmp_path: Path) -> None:
    path = tmp_path / "secrets" / "admin.key"
    path.parent.mkdir()
    path.write_text(KEY)
    path.chmod(0o644)
    refused = shop.run("admin", "--data-dir", str(tmp_path), "--payments")
    assert refused.returncode == Exit.USAGE
    assert "chmod 600" in refused.stderr
    assert KEY not in refused.stderr


def test_admin_key_prompt_does_not_echo_input(shop: LocalCluster, alice: ShellUser) -> None:
    key = (shop.data / "secrets" / "admin.key").read_text().strip()
    terminal = ShellTerminal(
        [sys.executable, "-m", "cloudgrpc", "admin", "--payments"], alice.folder, alice.environment
    )
    terminal.expect_exact("Admin key")
    terminal.sendline(key)
    terminal.expect_exact("Success rate")
    assert key not in str(terminal.before)
    assert terminal.wait_for_exit() == Exit.OK


# Listing payments


def test_payment_list_shows_totals_and_payments_needing_attention(alice: ShellUser, alice_user: GrpcUser) -> None:
    buy_and_wait(alice, SUCCEEDS)
    paid = buy_and_wait(alice, SUCCEEDS, "standard")
    waiting = buy_and_wait(alice, WRONG_AMOUNT, "basic", "processing")
    output = admin(alice.cluster, "--payments", "--user", alice_user.email)
    assert output.index(waiting[:12]) < output.index(paid[:12]), "the newest first"
    assert "Sandbox" in output
    assert "11 XAF instead of 10 XAF" in output, "why it waits"
    assert "3: 1 processing, 2 completed" in output
    assert "100.0% of finished payments" in output
    assert "Campay balance " in output, "a space separates the longest label from its value"
    assert "Test sales 20 XAF Sales 0 XAF Refunded 0 XAF Revenue 0 XAF" in " ".join(output.split())
    assert "20 XAF (2)" in output.partition("Test sales by day")[2]
    assert "Test sales" in admin(alice.cluster, "sales")
    assert "XAF in test sales" in admin(alice.cluster, "--status")
    with alice.cluster.transaction("rw") as cursor:
        completed = f"email = '{alice_user.email}' AND state = 'completed'"
        cursor.execute(f"UPDATE payment SET mode = 'production' WHERE {completed}")
    output = admin(alice.cluster, "--payments", "--user", alice_user.email)
    assert "20 XAF (2)" in output.splitlines()[-1], "today's bar comes last"
    attention = admin(alice.cluster, "--payments", "--attention", "--user", alice_user.email)
    assert waiting[:12] in attention
    assert paid[:12] not in attention


def test_payment_list_filters_by_status_customer_and_time(alice: ShellUser, alice_user: GrpcUser) -> None:
    paid = buy_and_wait(alice, SUCCEEDS)
    buy_and_wait(alice, STAYS_PENDING, "basic", "processing")
    mine = ("--user", alice_user.email)

    def found(*words: str) -> list[object]:
        return [payment["payment_id"] for payment in shown(alice.cluster, *mine, *words)["payments"]]

    assert len(found()) == 2
    assert found("--status", "completed") == [paid]
    assert len(found("-n", "1")) == 1
    assert len(found("--since", "1h")) == 2
    assert found("--until", "1h") == []
    assert found("--until", "2020-01-01") == []
    assert len(found("--until", datetime.now().astimezone().date().isoformat())) == 2, "a date includes the whole day"
    assert "-n" in admin(alice.cluster, "--payments", "-n", "-1", exit_code=Exit.USAGE)
    assert "refunded" in admin(alice.cluster, "--payments", "--status", "lost", exit_code=Exit.USAGE)
    assert "--payments" in admin(alice.cluster, "--status", "failed", exit_code=Exit.USAGE)


# Subcommands


def test_refund_removes_storage_keeps_files_and_makes_full_account_read_only(
    alice: ShellUser, alice_user: GrpcUser
) -> None:
    paid = buy_and_wait(alice, SUCCEEDS)
    alice_user.upload("a.bin", bytes(2 << 20))
    subcommand = ("payment", "refund", paid[:8], "--reason", "bought twice")
    assert "--yes" in admin(alice.cluster, *subcommand, exit_code=Exit.USAGE)
    output = admin(alice.cluster, *subcommand, "--yes")
    assert "removed 250.0 MB of storage" in output
    assert "quota is now 1.0 MB, with 2.0 MB used." in output
    assert "read-only" in output
    assert "mobile network" in output
    assert "a.bin" in alice.run_in_process("ls")
    assert "bought twice" in alice.run_in_process("pay", "status")
    admin(alice.cluster, *subcommand, "--yes", exit_code=Exit.NOT_NOW)


def test_reconcile_command_queries_campay(alice: ShellUser, campay: SandboxServer) -> None:
    payment_id = buy_and_wait(alice, STAYS_PENDING, "premium", "processing")
    output = admin(alice.cluster, "payment", "reconcile", payment_id, "--yes")
    assert "is still processing" in output
    reference = str(get_latest_payment(alice)["transaction_ref"])
    campay.sandbox.transactions[reference].status = "SUCCESSFUL"
    output = admin(alice.cluster, "payment", "reconcile", payment_id[:8], "--yes")
    assert "is now completed" in output
    known = admin(alice.cluster, "payment", "reference", payment_id, "another", "--yes", exit_code=Exit.NOT_NOW)
    assert reference in known


def test_refund_asks_for_confirmation_once_in_terminal(alice: ShellUser) -> None:
    paid = buy_and_wait(alice, SUCCEEDS)
    args = ["admin", "--data-dir", str(alice.cluster.data), "payment", "refund", paid, "--reason", "why not"]
    terminal = ShellTerminal([sys.executable, "-m", "cloudgrpc", *args], alice.folder, alice.environment)
    terminal.expect_exact("remove the purchased storage? [y/N]")
    terminal.sendline("n")
    terminal.expect_exact("Nothing was changed.")
    assert terminal.wait_for_exit() == Exit.OK
    assert get_latest_payment(alice)["status"] == "completed"


@pytest.mark.parametrize(
    "words",
    [
        ["nonsense"],
        ["payment"],
        ["payment", "refund", "abcdef"],
        ["payment", "reconcile", "abc", "--yes"],
        ["--payments", "payment", "reconcile", "abcdef"],
    ],
    ids=" ".join,
)
def test_invalid_arguments_are_rejected(shop: LocalCluster, words: list[str]) -> None:
    admin(shop, *words, exit_code=Exit.USAGE)


def test_reconcile_of_unknown_payment_exits_with_not_found(shop: LocalCluster) -> None:
    for name in ("abcdef", "0" * 32):
        admin(shop, "payment", "reconcile", name, "--yes", exit_code=Exit.NOT_FOUND)


def test_admin_closes_unpaid_payment_and_sets_missing_reference(alice: ShellUser, campay: SandboxServer) -> None:
    shop = alice.cluster
    never = buy_and_wait(alice, NOT_CREATED, status="processing")
    output = admin(shop, "payment", "close", never[:8], "--reason", "unknown to Campay", "--yes")
    assert "is now failed. Reason: unknown to Campay." in output
    lost = buy_and_wait(alice, NOT_CREATED, "basic", status="processing")
    transaction = SandboxTransaction(
        lost, NOT_CREATED, "MTN", 10, "", status="SUCCESSFUL", made_at=0
    )  # too old to appear in the history that the gateway requests
    campay.sandbox.transactions[transaction.reference] = transaction
    output = admin(shop, "payment", "reference", lost[:12], transaction.reference, "--yes")
    assert f"now has the Campay reference {transaction.reference}." in output
    assert "is now completed. The customer bought 512.0 MB" in output
