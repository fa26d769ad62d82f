"""The dashboard's actions for the selected item, which use the same prompts as the subcommands.

These functions call the gateway, so they run in a thread. Each returns the next step or a result message.
"""

from __future__ import annotations

import argparse
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.commands import account_status, accounts, nodes, payments
from cloudgrpc.client.admin.views.node_text import OFFLINE
from cloudgrpc.client.terminal import receipt
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import NodeNotEmpty

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

    ActionMenu = Callable[[AdminClient], "Step"]

UNCHANGED = "Nothing was changed."


@dataclass(frozen=True)
class ChoiceStep:
    lines: Sequence[str]
    options: Mapping[str, Callable[[], Step]]


@dataclass(frozen=True)
class InputStep:
    lines: Sequence[str]
    then: Callable[[str], Step]


Step = ChoiceStep | InputStep | str


def _confirm(lines: Sequence[str], change: Callable[[], Step]) -> ChoiceStep:
    return ChoiceStep(lines, {"No": lambda: UNCHANGED, "Yes": change})


def build_cluster_menu(client: AdminClient) -> Step:
    def repair(*, now: bool) -> Step:
        return _confirm(["Start repair?"], lambda: f"Repair started. {client.repair(now).message}")

    options: dict[str, Callable[[], Step]] = {
        "Repair": partial(repair, now=False),
        "Repair without waiting for offline nodes": partial(repair, now=True),
        "Scrub all nodes": partial(_scrub, client, ""),
    }
    return ChoiceStep(["Cluster actions"], options)


def build_node_menu(node_id: str, client: AdminClient) -> Step:
    node = client.node(node_id)
    options: dict[str, Callable[[], Step]] = {
        "Cancel drain" if node.draining_since else "Drain": partial(_drain, client, node),
        "Scrub": partial(_scrub, client, node_id),
        "Remove": partial(_remove, client, node),
    }
    return ChoiceStep([nodes.format_node(node)], options)


def _drain(client: AdminClient, node: pb.NodeInfo) -> Step:
    is_draining = bool(node.draining_since)
    if is_draining:
        lines = [nodes.format_node(node), "Stop draining this node?"]
    else:
        all_nodes = client.preview_drain(node.node_id)
        node = next((info for info in all_nodes if info.node_id == node.node_id), node)
        lines = [*nodes.drain_preview(node, all_nodes), *nodes.list_drain_warnings(node), "Drain this node?"]
    return _confirm(lines, lambda: client.drain(node.node_id, undrain=is_draining).message)


def _scrub(client: AdminClient, node_id: str) -> Step:
    question = f"Read all chunks on {node_id or 'all nodes'} and verify their checksums?"
    return _confirm([question], lambda: f"Scrub started on {', '.join(client.scrub(node_id)) or 'no nodes'}.")


def _remove(client: AdminClient, node: pb.NodeInfo) -> Step:
    """Do a dry run, then return the confirmation step for removing a node.

    An offline node is removed as lost, while an online node must be empty. If files would be lost, the admin must type
    the node's name.
    """
    remove = partial(client.remove, node.node_id, lost=node.status == OFFLINE)
    preview = remove(dry_run=True)
    if preview.copies and node.status != OFFLINE:
        raise NodeNotEmpty(node_id=node.node_id, copies=f"{preview.copies:,}")
    lines = [nodes.format_node(node), *nodes.describe_loss(preview, node.node_id)]
    if not preview.chunks_lost:
        return _confirm([*lines, "Remove this node from the cluster?"], lambda: remove().message)
    question = f"The files above will be lost. Type {node.node_id} to continue:"
    return InputStep([*lines, question], lambda typed: remove().message if typed == node.node_id else UNCHANGED)


def build_user_menu(who: str, client: AdminClient) -> Step:
    user = client.account(who)
    options: dict[str, Callable[[], Step]] = {"Change quota": partial(_ask_quota, client, user)}
    if user.disabled_at:
        options["Enable"] = partial(_enable, client, user)
    else:
        options["Disable"] = lambda: InputStep(["Reason (shown to the user):"], partial(_disable, client, user))
    return ChoiceStep([user.email], options)


def _ask_quota(client: AdminClient, user: pb.UserInfo, *errors: str) -> Step:
    """Return a prompt for the new quota, followed by a preview. `errors` explains any rejected input."""

    def preview(typed: str) -> Step:
        try:
            quota = accounts.parse_quota_change(typed).after(user.storage_allocated)
        except argparse.ArgumentTypeError as error:
            return _ask_quota(client, user, str(error))
        lines = [*accounts.format_quota_preview(user, quota, client.status()), "Change the quota?"]
        return _confirm(lines, lambda: client.set_quota(user.user_id, quota, user.storage_allocated).message)

    return InputStep([user.email, *errors, "New quota, such as 2GB, +500MB or -1GB:"], preview)


def _enable(client: AdminClient, user: pb.UserInfo) -> Step:
    def enable() -> str:
        message = client.set_disabled(user.user_id, False, "", revoke_credentials=True).message
        return f"{message} {account_status.advise_sign_in_link(client, user)}".strip()

    preview = account_status.format_enable_preview(client, client.user(user.user_id))
    return _confirm([user.email, *preview, "Re-enable this account?"], enable)


def _disable(client: AdminClient, user: pb.UserInfo, reason: str) -> Step:
    lines = [*account_status.format_disable_preview(user), "Disable this account?"]
    return _confirm(lines, lambda: client.set_disabled(user.user_id, True, reason).message)


def build_payments_menu(records: Sequence[pb.PaymentRecord], client: AdminClient) -> Step:
    options = {
        _format_payment_line(payment): partial(_build_payment_menu, client, payment.payment_id) for payment in records
    }
    return ChoiceStep(["Select a payment:"], options) if options else "No payments found."


def _build_payment_menu(client: AdminClient, payment_id: str) -> Step:
    payment = client.payment(payment_id)
    lines = [_format_payment_line(payment), *filter(None, [payment.attention])]

    def make_input_step(name: str, prompt: str, change: Callable[[str], Step]) -> Callable[[], Step]:
        question = [*lines, payments.QUESTIONS[name]]
        return lambda: InputStep([prompt], lambda typed: _confirm(question, partial(change, typed)))

    reason = "Reason (shown to the customer):"
    if payment.status == PaymentState.COMPLETED:
        refund = make_input_step("refund", reason, lambda typed: client.refund_payment(payment_id, typed).message)
        return ChoiceStep([*lines, payments.REFUND_REMINDER], {"Mark as refunded": refund})
    options = {
        "Get status from Campay": lambda: client.reconcile_payment(payment_id).message,
        "Set reference": make_input_step(
            "reference", "Campay reference:", lambda typed: client.set_payment_reference(payment_id, typed).message
        ),
        "Close": make_input_step("close", reason, lambda typed: client.close_payment(payment_id, typed).message),
    }
    return ChoiceStep(lines, options)


def _format_payment_line(payment: pb.PaymentRecord) -> str:
    return f"{payment.email}  {receipt.format_summary(payment)}"
