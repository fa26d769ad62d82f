"""Test buying storage in the shell, with a real gateway and the Campay sandbox."""

from __future__ import annotations

import json
import re
import signal
from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.shell.payments import checkout
from cloudgrpc.client.shell.payments.checkout import Checkout, PurchaseOptions
from cloudgrpc.client.shell.prompt.completer import Completer
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.client.terminal.terminal import StdinPrompts
from cloudgrpc.errors import CloudError, Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.admin_cli import admin, admin_json
from support.clients.grpc_user import CALL_S
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import HOST
from support.servers.fake_gateway import build_server

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clients.shell_user import ShellTerminal
    from support.clusters.cluster import LocalCluster
    from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

INSTANT, DECLINED, UNCONFIRMED, CONNECTION_LOST, NO_FUNDS = (
    "2376700000" + digits for digits in ("01", "11", "12", "22", "20")
)
ORANGE = "237690000001"


@pytest.fixture(scope="module")
def shop(campay: SandboxServer, make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    settings = {**IDLE, "upkeep_round_s": 0.3, **campay.variables()}  # so that the gateway checks payments often
    return make_shared_cluster(nodes=1, capacity_gb=100, **settings)


@pytest.fixture
def person(shop: LocalCluster, tmp_path: Path) -> ShellUser:
    return ShellUser(shop, tmp_path)


@pytest.fixture
def account(person: ShellUser) -> GrpcUser:
    return person.cluster.enroll(f"alice-{person.folder.name}@example.org")


@pytest.fixture
def alice(person: ShellUser, account: GrpcUser) -> ShellUser:
    person.use_session(account)
    return person


def buy(person: ShellUser, tier: str, phone: str, *more: str, exit_code: int = Exit.OK) -> str:
    return person.run_in_process("pay", "buy", "--tier", tier, "--phone", phone, "--yes", *more, exit_code=exit_code)


def history(person: ShellUser) -> list[dict[str, object]]:
    payments: list[dict[str, object]] = json.loads(person.run_in_process("pay", "history", "--json"))
    return payments


def answer(terminal: ShellTerminal, question: str, typed: str) -> None:
    terminal.expect_exact(question)
    terminal.sendline(typed)


# Prices


def test_tiers_show_prices_to_everyone_and_quota_only_when_signed_in(person: ShellUser, account: GrpcUser) -> None:
    output = person.run_in_process("pay", "tiers")
    assert re.search(r"standard +Standard +1\.0 GB +forever +1,500 XAF", output)
    assert "Sandbox: Campay is simulated" in output
    assert "You're using" not in output
    assert json.loads(person.run_in_process("pay", "tiers", "--json"))["quota_bytes"] is None
    person.use_session(account)
    assert "You're using 0 B of your 1.0 GB" in person.run_in_process("pay", "tiers")


def test_gateway_without_campay_reports_purchases_unavailable(idle_cluster: LocalCluster, tmp_path: Path) -> None:
    person = ShellUser(idle_cluster, tmp_path)
    assert "You can't buy storage here" in person.run_in_process("pay", "tiers")
    person.use_session(idle_cluster.enroll("would-buy@example.org"))
    buy(person, "basic", INSTANT, exit_code=Exit.UNAVAILABLE)


# Buying


def test_buy_adds_storage_and_records_payment(alice: ShellUser, campay: SandboxServer) -> None:
    output = buy(alice, "standard", "6 70 00 00 01")
    assert "Standard: 1.0 GB of extra storage for 1,500 XAF." in output
    assert "10 XAF will be charged to 237670000001 (MTN MoMo)." in output
    assert "*126#" in output
    assert "Paid. 1.0 GB of storage was added." in output
    assert "0 B of 2.0 GB used" in output
    (payment,) = history(alice)
    assert payment["status"] == "completed"
    assert payment["transaction_ref"] in campay.sandbox.transactions
    assert str(payment["payment_id"]) in output
    assert re.search(r"standard .* 1,500 XAF +1 ", alice.run_in_process("pay", "tiers"))
    assert json.loads(alice.run_in_process("storage", "--json"))["allocated_bytes"] == 2 << 30


def test_buy_with_json_prints_receipt_as_single_document(alice: ShellUser) -> None:
    process = alice.start("pay", "buy", "--tier", "starter", "--phone", ORANGE, "--yes", "--json")
    out, stderr = process.communicate(timeout=60)
    receipt = json.loads(out)
    assert process.returncode == Exit.OK, stderr
    assert receipt["provider"] == "orange_money"
    assert receipt["storage_added_bytes"] == 250 << 20
    assert receipt["quota_bytes"] == (1 << 30) + (250 << 20)
    assert "#150*50#" in stderr


def test_buy_in_script_requires_valid_options_and_never_prompts(alice: ShellUser) -> None:
    output = alice.run_in_process("pay", "buy", exit_code=Exit.USAGE)
    assert all(option in output for option in ("--tier", "--phone", "--yes"))
    assert "gold" in buy(alice, "gold", INSTANT, exit_code=Exit.NOT_FOUND)
    buy(alice, "basic", "12345", exit_code=Exit.BAD_INPUT)
    assert "Orange Money" in buy(alice, "basic", ORANGE, "--provider", "mtn", exit_code=Exit.BAD_INPUT)
    assert history(alice) == []


def test_rejected_or_declined_payment_fails_and_adds_no_storage(alice: ShellUser) -> None:
    assert "You haven't been charged" in buy(alice, "basic", NO_FUNDS, exit_code=Exit.NOT_NOW)
    output = buy(alice, "basic", DECLINED, exit_code=Exit.NOT_NOW)
    assert "declined" in output
    assert "No storage was added" in output
    assert [payment["status"] for payment in history(alice)] == ["failed", "failed"]


def test_buy_with_different_phone_asks_before_replacing_open_payment(alice: ShellUser) -> None:
    buy(alice, "basic", UNCONFIRMED, "--no-wait")
    assert "pay cancel --payment-id" in buy(alice, "basic", INSTANT, "--no-wait")
    assert len(history(alice)) == 1
    terminal = alice.terminal("pay", "buy", "--tier", "basic", "--phone", INSTANT)
    answer(terminal, "Cancel it and pay with a different number?", "y")
    answer(terminal, "Continue?", "y")
    assert terminal.wait_for_exit() == Exit.OK
    assert [payment["status"] for payment in history(alice)] == ["completed", "cancelled"]


def test_payment_completed_during_replace_prompt_is_not_duplicated(alice: ShellUser, campay: SandboxServer) -> None:
    buy(alice, "basic", UNCONFIRMED, "--no-wait")
    terminal = alice.terminal("pay", "buy", "--tier", "basic", "--phone", INSTANT)
    assert terminal.expect(["Cancel it", "already started"]) == 0
    campay.sandbox.settle(str(history(alice)[0]["transaction_ref"]), "SUCCESSFUL")
    alice.cluster.wait(lambda: "completed" in alice.run_in_process("pay", "status", "--json").partition('"message"')[0])
    terminal.sendline("y")
    terminal.expect_exact("Paid.")
    assert terminal.wait_for_exit() == Exit.OK
    assert len(history(alice)) == 1


def test_redeem_previews_voucher_and_requires_confirmation(alice: ShellUser) -> None:
    admin(alice.cluster, "price", "set", "gift", "--size", "3GB", "--xaf", 900, "--days", 30, "--yes")
    (voucher,) = admin_json(alice.cluster, "voucher", "add", "gift", "--gift", "--yes")
    admin(alice.cluster, "price", "remove", "gift", "--yes")
    for reply, payments in (("n", 0), ("y", 1)):
        terminal = alice.terminal("pay", "redeem", voucher["code"])
        terminal.expect_exact("3.0 GB for 30 days.")
        terminal.expect_exact("storage will be:")
        answer(terminal, "Redeem this voucher?", reply)
        assert (terminal.wait_for_exit(), len(history(alice))) == (Exit.OK, payments)
    assert "already redeemed" in alice.run_in_process("pay", "redeem", voucher["code"])


def test_unconfirmed_payment_stays_open_is_not_charged_twice_and_is_cancellable(
    alice: ShellUser, campay: SandboxServer
) -> None:
    output = buy(alice, "basic", UNCONFIRMED, "--wait", "1", exit_code=Exit.TOO_SLOW)
    (payment,) = history(alice)
    short_id = str(payment["payment_id"])[:12]
    assert f"pay status --payment-id {short_id}" in output
    transaction_count = len(campay.sandbox.transactions)
    output = buy(alice, "basic", UNCONFIRMED, "--no-wait")
    assert f"Payment {short_id} for Basic was already started. You won't be charged again." in output
    assert len(campay.sandbox.transactions) == transaction_count
    assert f"--payment-id {short_id}" in alice.run_in_process("pay", "tiers")
    assert "*126#" in alice.run_in_process("pay", "status")
    assert "--yes" in alice.run_in_process("pay", "cancel", exit_code=Exit.USAGE)
    assert "Don't confirm it on your phone" in alice.run_in_process("pay", "cancel", "--yes")
    assert history(alice)[0]["status"] == "cancelled"
    assert "any pending payments" in alice.run_in_process("pay", "cancel", "--yes", exit_code=Exit.NOT_FOUND)


def test_cancel_with_several_open_payments_requires_id_or_prompts(alice: ShellUser) -> None:
    for tier in ("basic", "starter"):
        buy(alice, tier, UNCONFIRMED, "--no-wait")
    newest, oldest = (str(payment["payment_id"]) for payment in history(alice))
    output = alice.run_in_process("pay", "cancel", "--yes", exit_code=Exit.USAGE)
    assert newest[:12] in output
    assert oldest[:12] in output
    terminal = alice.terminal("pay", "cancel")
    answer(terminal, "Your choice", "2")
    answer(terminal, "Cancel this payment? [y/N]", "y")
    terminal.expect_exact(f"Payment {oldest[:12]} was cancelled.")
    assert terminal.wait_for_exit() == Exit.OK
    assert [payment["status"] for payment in history(alice)] == ["processing", "cancelled"]


def test_unclear_payment_tells_customer_not_to_pay_again(alice: ShellUser) -> None:
    output = buy(alice, "basic", CONNECTION_LOST, "--no-wait")
    assert "We don't know yet whether you were charged. Don't pay again." in output
    alice.cluster.wait(lambda: history(alice)[0]["status"] == "completed", what="what became of it")
    assert len(history(alice)) == 1


class Flaky(stubs.PaymentServiceServicer):
    """A fake gateway whose first few responses are lost."""

    def __init__(self, lost_answers: int) -> None:
        self.lost_answers = lost_answers
        self.request_ids: list[str] = []

    def InitiatePayment(  # noqa: N802 - gRPC's name
        self, request: pb.InitiatePaymentRequest, context: grpc.ServicerContext
    ) -> pb.InitiatePaymentResponse:
        self.request_ids.append(request.request_id)
        if len(self.request_ids) <= self.lost_answers:
            context.abort(grpc.StatusCode.UNAVAILABLE, "Socket closed")
        return pb.InitiatePaymentResponse(success=True, payment_id="1" * 32, is_repeat=True)

    def GetStorageTiers(self, request, context):  # noqa: N802 - gRPC's name
        return pb.GetStorageTiersResponse()


def begin_purchase(flaky: Flaky) -> pb.InitiatePaymentResponse:
    server = build_server(threads=2)
    stubs.add_PaymentServiceServicer_to_server(flaky, server)
    port = server.add_insecure_port(f"{HOST}:0")
    server.start()
    offers = pb.GetStorageTiersResponse(mode="production")
    try:
        with Gateway(f"{HOST}:{port}") as gateway:
            options = PurchaseOptions("basic", None, INSTANT, is_confirmed=True)
            return Checkout(Session(gateway, "token"), StdinPrompts()).begin(
                offers, pb.StorageTier(tier_id="basic"), options
            )
    finally:
        server.stop(0).wait()


def test_lost_response_is_retried_once_with_same_request_id(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checkout, "RETRY_PAUSE_S", 0.01)
    flaky = Flaky(lost_answers=1)
    assert not begin_purchase(flaky).is_repeat, "it is a repeat of ours, which is not told to the buyer"
    first, second = flaky.request_ids
    assert first == second != ""
    with pytest.raises(CloudError, match="may still have started") as caught:
        begin_purchase(Flaky(lost_answers=2))
    assert caught.value.exit_code == Exit.UNAVAILABLE
    assert "pay history" in caught.value.advice


# Payment history


def test_payment_id_prefix_finds_only_own_payments(alice: ShellUser) -> None:
    buy(alice, "starter", INSTANT)
    full_id = str(history(alice)[0]["payment_id"])
    assert full_id in alice.run_in_process("pay", "status", "--payment-id", full_id[:6])
    assert (
        json.loads(alice.run_in_process("pay", "status", "--payment-id", full_id.upper()[:9], "--json"))["payment_id"]
        == full_id
    )
    assert "at least 6" in alice.run_in_process("pay", "status", "--payment-id", full_id[:5], exit_code=Exit.USAGE)
    table = alice.run_in_process("pay", "history")
    assert full_id[:12] in table
    assert full_id not in table
    alice.use_session(alice.cluster.enroll("mallory@example.org"))
    for name in (full_id, full_id[:8]):
        alice.run_in_process("pay", "status", "--payment-id", name, exit_code=Exit.NOT_FOUND)
        alice.run_in_process("pay", "cancel", "--payment-id", name, "--yes", exit_code=Exit.NOT_FOUND)
    assert "any payments yet" in alice.run_in_process("pay", "status", exit_code=Exit.NOT_FOUND)
    assert "haven't bought anything yet" in alice.run_in_process("pay", "history")


def test_tab_completes_subcommands_tiers_and_payments(alice: ShellUser) -> None:
    buy(alice, "starter", INSTANT)
    full_id = history(alice)[0]["payment_id"]
    with Gateway(alice.cluster.address) as gateway:
        shell = Shell(gateway, alice.store)

        def offered(line: str) -> list[str]:
            return [completion.name for completion in Completer(shell.commands, shell.places).complete(line)]

        assert offered("pay ") == ["tiers", "buy", "renew", "claim", "redeem", "gift", "status", "history", "cancel"]
        assert offered("pay buy --tier s") == ["starter", "standard"]
        assert offered("pay buy --provider ") == ["mtn", "orange"]
        assert offered("pay status --payment-id ") == [full_id]


def test_top_level_pay_command_runs_shell_command(alice: ShellUser) -> None:
    result = alice.cluster.run("pay", "--gateway", alice.cluster.address, "tiers", "--json")
    assert result.returncode == Exit.OK
    assert [tier["tier_id"] for tier in json.loads(result.stdout)["tiers"]][-1] == "premium"


# Interactive prompts


def test_buy_prompts_for_missing_options_and_confirms_once(alice: ShellUser) -> None:
    terminal = alice.terminal("pay", "buy")
    answer(terminal, "by number or ID", "9")
    terminal.expect_exact("doesn't exist. Available plans:")
    answer(terminal, "by number or ID", "1")
    answer(terminal, "Mobile number", "12")
    terminal.expect_exact("That isn't a Cameroonian mobile number")
    answer(terminal, "Mobile number", "690 00 00 01")
    terminal.expect_exact("Starter: 250.0 MB of extra storage for 500 XAF.")
    answer(terminal, "237690000001 (Orange Money). Continue? [y/N]", "y")
    terminal.expect_exact("Paid. 250.0 MB")
    assert terminal.wait_for_exit() == Exit.OK


@pytest.mark.parametrize("typed", ["", "n"])
def test_declining_confirmation_buys_nothing(alice: ShellUser, typed: str) -> None:
    terminal = alice.terminal("pay", "buy", "--tier", "basic", "--phone", INSTANT)
    answer(terminal, "Continue? [y/N]", typed)
    terminal.expect_exact("No purchase was made.")
    assert terminal.wait_for_exit() == Exit.OK
    assert history(alice) == []


def test_ctrl_c_leaves_payment_open_and_shows_how_to_check_status(alice: ShellUser) -> None:
    terminal = alice.terminal("pay", "buy", "--tier", "basic", "--phone", UNCONFIRMED, "--yes")
    terminal.expect(r"Waiting for you to confirm.* [12]:\d\d")
    terminal._process.send_signal(signal.SIGINT)
    terminal.expect(r"Interrupted; payment [0-9a-f]{12} is still in progress")
    terminal.expect_exact("pay status --payment-id")
    assert terminal.wait_for_exit() == Exit.INTERRUPTED
    assert [payment["status"] for payment in history(alice)] == ["processing"]


def test_status_history_and_cancel_accept_email_option(alice: ShellUser, account: GrpcUser) -> None:
    email = ("--email", account.email.upper())
    buy(alice, "starter", UNCONFIRMED, "--no-wait", *email)
    (listed,) = json.loads(alice.run_in_process("pay", "history", *email, "--json"))
    status = json.loads(alice.run_in_process("pay", "status", "--payment-id", listed["payment_id"], *email, "--json"))
    assert status["payment_id"] == listed["payment_id"]
    assert "was cancelled" in alice.run_in_process("pay", "cancel", *email, "--yes")


@pytest.mark.parametrize("words", ["tiers", "renew --yes", "redeem CODE", "status", "history", "cancel --yes"])
def test_subcommands_reject_email_of_account_not_signed_in(alice: ShellUser, words: str) -> None:
    output = alice.run_in_process("pay", *words.split(), "--email", "bob@example.org", exit_code=Exit.NOT_SIGNED_IN)
    assert "isn't signed in as bob@example.org" in output


def test_history_signs_in_first_for_different_email(alice: ShellUser) -> None:
    bob = alice.cluster.enroll(f"bob-{alice.folder.name}@example.org")
    buy(alice, "starter", INSTANT)
    terminal = alice.terminal("pay", "history", "--email", bob.email)
    terminal.expect_exact("Code: ")
    terminal.sendline(alice.codes(bob.email)[-1])
    terminal.expect_exact("You haven't bought anything yet.")
    assert terminal.wait_for_exit() == Exit.OK


def test_buy_for_different_email_signs_in_at_terminal_but_fails_in_script(alice: ShellUser) -> None:
    bob = alice.cluster.enroll(f"bob-{alice.folder.name}@example.org")
    args = ("pay", "buy", "--email", bob.email, "--tier", "starter", "--phone", INSTANT, "--yes")
    assert bob.email in alice.run_in_process(*args, exit_code=Exit.NOT_SIGNED_IN)
    terminal = alice.terminal(*args)
    terminal.expect_exact("Code: ")
    terminal.sendline(alice.codes(bob.email)[-1])
    terminal.expect_exact("Paid.")
    assert terminal.wait_for_exit() == Exit.OK
    assert bob.email in alice.run_in_process("whoami")


def test_gift_is_paid_through_campay_redeemed_and_refunded(alice: ShellUser, account: GrpcUser) -> None:
    shop = alice.cluster
    father = shop.enroll(f"father-{account.email}")
    free_bytes = father.quota()
    paid = buy(alice, "starter", INSTANT, "--gift")
    voucher = json.loads(alice.run_in_process("pay", "gift", "--json"))
    assert f"pay redeem {voucher['code']}" in paid

    request = pb.RedeemVoucherRequest(session_token=father.token, code=f"https://a.example/gift#{voucher['code']}")
    shop.payments.RedeemVoucher(request, timeout=CALL_S)
    assert (account.quota(), father.quota()) == (free_bytes, free_bytes + (250 << 20))
    assert [(payment["is_gift_used"], payment["storage_added_bytes"]) for payment in history(alice)] == [(True, 0)]
    assert "any paid gifts" in alice.run_in_process("pay", "gift", exit_code=Exit.NOT_FOUND)

    refunded = admin(shop, "payment", "refund", voucher["payment_id"], "--reason", "asked for", "--yes")
    assert "as refunded and removed 250.0 MB of storage from the recipient's account" in refunded
    assert (account.quota(), father.quota()) == (free_bytes, free_bytes)
