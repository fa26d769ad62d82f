"""Test admin keys against a real gateway: what each role can do, and how rejected requests are recorded."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import (
    RPCS,
    RequiredCredentials,
    SeededUser,
    admin_key,
    call,
    create_person,
    methods_by_rule,
    methods_needing,
    with_fields,
)
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE
from support.clusters.snapshots import check_rejected

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

ADMIN_RPCS = methods_needing(RequiredCredentials.ADMIN_KEY)


@pytest.fixture(scope="module")
def gateway(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=1, capacity_gb=100, web_public_url="http://drive.example.org", **IDLE)


@pytest.fixture(scope="module")
def alice(gateway: LocalCluster) -> SeededUser:
    return create_person(gateway, "alice", gateway.enroll("giver@example.org"))


def add_key(gateway: LocalCluster, name: str, role: str) -> str:
    request = pb.AddAdminKeyRequest(admin_key=admin_key(gateway), name=name, role=role)
    return gateway.admin.AddAdminKey(request, timeout=CALL_S).key


def list_keys(gateway: LocalCluster) -> dict[str, pb.AdminKeyInfo]:
    request = pb.ListAdminKeysRequest(admin_key=admin_key(gateway))
    return {key.name: key for key in gateway.admin.ListAdminKeys(request, timeout=CALL_S).keys}


def read_events(gateway: LocalCluster, kind: str) -> list[dict[str, Any]]:
    rows = gateway.rows(f"SELECT details FROM event WHERE kind = '{kind}' ORDER BY event_id")
    return [json.loads(details) for (details,) in rows]


@pytest.mark.parametrize("name", ADMIN_RPCS)
def test_view_key_can_call_only_read_rpcs(gateway: LocalCluster, alice: SeededUser, view_key: str, name: str) -> None:
    outcome = call(gateway.channel, name, with_fields(RPCS[name].ask(alice), admin_key=view_key))
    if name in methods_by_rule("VIEW_ROLE"):
        assert outcome.status == "OK" or outcome.code == "not_restored", outcome
    else:
        check_rejected(outcome, "PERMISSION_DENIED", "admin_role_too_low", name)


@pytest.fixture(scope="module")
def view_key(gateway: LocalCluster) -> str:
    return add_key(gateway, "looker", "view")


def test_view_key_is_rejected_when_field_makes_read_rpc_write(gateway: LocalCluster, view_key: str) -> None:
    outcome = call(
        gateway.channel, "AdminService/ReconcileCluster", [pb.ReconcileClusterRequest(admin_key=view_key, open=True)]
    )
    check_rejected(outcome, "PERMISSION_DENIED", "admin_role_too_low", "open")
    suspend = pb.ReviewRestoredAccessRequest(admin_key=view_key, action="suspend")
    outcome = call(gateway.channel, "AdminService/ReviewRestoredAccess", [suspend])
    check_rejected(outcome, "PERMISSION_DENIED", "admin_role_too_low", "suspend")
    make = pb.ListNodeBackupsRequest(admin_key=view_key, make_first=True)
    outcome = call(gateway.channel, "AdminService/ListNodeBackups", [make])
    check_rejected(outcome, "PERMISSION_DENIED", "admin_role_too_low", "make_first")


def test_operate_key_cannot_create_or_revoke_keys(gateway: LocalCluster, alice: SeededUser) -> None:
    key = add_key(gateway, "night-shift", "operate")
    for name in methods_by_rule("OWN_ROLE"):
        outcome = call(gateway.channel, name, with_fields(RPCS[name].ask(alice), admin_key=key))
        check_rejected(outcome, "PERMISSION_DENIED", "admin_role_too_low", name)
        assert "the gateway's own key" in outcome.words


@pytest.mark.parametrize("method", ["RenameUser", "AddUserKey"])
def test_operate_key_cannot_gain_access_to_user_files(gateway: LocalCluster, method: str) -> None:
    key, email = add_key(gateway, method.lower(), "operate"), f"{method.lower()}@example.org"
    gateway.admin.CreateUser(pb.CreateUserRequest(admin_key=key, email=email, full_name="Somebody"))
    gateway.admin.RenameUser(pb.RenameUserRequest(admin_key=key, user=email, full_name="Somebody Else"))
    request = {
        "RenameUser": pb.RenameUserRequest(admin_key=key, user=email, new_email="operator@example.org"),
        "AddUserKey": pb.AddUserKeyRequest(admin_key=key, user=email, options={"name": "mine"}),
    }[method]
    outcome = call(gateway.channel, f"AdminService/{method}", [request])
    check_rejected(outcome, "PERMISSION_DENIED", "admin_role_too_low", method)


def test_event_records_admin_key_name_but_user_history_hides_it(gateway: LocalCluster, alice: SeededUser) -> None:
    key = add_key(gateway, "cashier", "operate")
    request = pb.ClosePaymentRequest(admin_key=key, payment_id=alice.payment_id, reason="nothing came")
    gateway.admin.ClosePayment(request, timeout=CALL_S)
    (details,) = read_events(gateway, "payment.closed")
    assert (details["by"], details["operator"]) == ("operator", "cashier")
    history = gateway.history.ListHistory(pb.ListHistoryRequest(session_token=alice.token), timeout=CALL_S)
    assert "was closed: nothing came" in str(history)
    assert "cashier" not in str(history)


def test_key_list_shows_last_use_and_revocation_but_not_secret(gateway: LocalCluster) -> None:
    key = add_key(gateway, "visitor", "view")
    info = list_keys(gateway)["visitor"]
    assert (info.role, info.created_by, info.last_used_at) == ("view", "the gateway's own key", "")
    gateway.admin.ListAdminKeys(pb.ListAdminKeysRequest(admin_key=key), timeout=CALL_S)
    revoke = pb.RevokeAdminKeyRequest(admin_key=admin_key(gateway), name="visitor")
    for _ in range(2):
        assert "visitor" in gateway.admin.RevokeAdminKey(revoke, timeout=CALL_S).message
    info = list_keys(gateway)["visitor"]
    assert info.last_used_at.endswith(":00.000Z")
    assert info.revoked_at >= info.created_at
    assert key not in str(list_keys(gateway))
    with rejected("ALREADY_EXISTS", "admin_key_taken") as errors:
        add_key(gateway, "visitor", "view")
    assert "visitor" in str(errors[0])
    assert len(read_events(gateway, "admin_key.revoked")) == 1


def test_wrong_key_and_insufficient_role_are_recorded_as_events(gateway: LocalCluster, view_key: str) -> None:
    for key in ("a wrong key", view_key):
        with pytest.raises(grpc.RpcError):
            gateway.admin.StartRepair(pb.StartRepairRequest(admin_key=key), timeout=CALL_S)
    for kind in ("refused.admin_key_wrong", "refused.admin_role_too_low"):
        gateway.wait(lambda kind=kind: read_events(gateway, kind), what=kind)  # type: ignore[misc]
        assert read_events(gateway, kind)[0]["from"] == "127.0.0.1"
