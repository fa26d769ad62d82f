"""Test admin keys against a real gateway: what each role can do, and how rejected requests are recorded."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, refused
from support.every_rpc import RPCS, Needs, Person, admin_key, call, names, ruled, settle, with_fields
from support.settings import CALM
from support.snapshots import check_refused

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.cluster import Cluster

pytestmark = pytest.mark.slow

FOR_OPERATORS = names(Needs.ADMIN_KEY)


@pytest.fixture(scope="module")
def gateway(make_shared_cluster: Callable[..., Cluster]) -> Cluster:
    return make_shared_cluster(nodes=1, capacity_gb=100, web_public_url="http://drive.example.org", **CALM)


@pytest.fixture(scope="module")
def alice(gateway: Cluster) -> Person:
    return settle(gateway, "alice", gateway.enroll("giver@example.org"))


def add(gateway: Cluster, name: str, role: str) -> str:
    request = pb.AddAdminKeyRequest(admin_key=admin_key(gateway), name=name, role=role)
    return gateway.admin.AddAdminKey(request, timeout=CALL_S).key


def listed(gateway: Cluster) -> dict[str, pb.AdminKeyInfo]:
    request = pb.ListAdminKeysRequest(admin_key=admin_key(gateway))
    return {key.name: key for key in gateway.admin.ListAdminKeys(request, timeout=CALL_S).keys}


def recorded(gateway: Cluster, kind: str) -> list[dict[str, Any]]:
    rows = gateway.rows(f"SELECT details FROM event WHERE kind = '{kind}' ORDER BY event_id")
    return [json.loads(details) for (details,) in rows]


@pytest.mark.parametrize("name", FOR_OPERATORS)
def test_a_view_key_may_call_only_the_reading_rpcs(gateway: Cluster, alice: Person, view: str, name: str) -> None:
    outcome = call(gateway.channel, name, with_fields(RPCS[name].ask(alice), admin_key=view))
    if name in ruled("VIEW_ROLE"):
        assert outcome.status == "OK" or outcome.code == "not_restored", outcome
    else:
        check_refused(outcome, "PERMISSION_DENIED", "admin_role_too_low", name)


@pytest.fixture(scope="module")
def view(gateway: Cluster) -> str:
    return add(gateway, "looker", "view")


def test_a_view_key_is_refused_if_a_field_makes_a_reading_rpc_act(gateway: Cluster, view: str) -> None:
    outcome = call(
        gateway.channel, "AdminService/ReconcileCluster", [pb.ReconcileClusterRequest(admin_key=view, open=True)]
    )
    check_refused(outcome, "PERMISSION_DENIED", "admin_role_too_low", "open")
    suspend = pb.ReviewRestoredAccessRequest(admin_key=view, action="suspend")
    outcome = call(gateway.channel, "AdminService/ReviewRestoredAccess", [suspend])
    check_refused(outcome, "PERMISSION_DENIED", "admin_role_too_low", "suspend")
    make = pb.ListNodeBackupsRequest(admin_key=view, make_first=True)
    outcome = call(gateway.channel, "AdminService/ListNodeBackups", [make])
    check_refused(outcome, "PERMISSION_DENIED", "admin_role_too_low", "make_first")


def test_an_operate_key_cannot_create_or_revoke_keys(gateway: Cluster, alice: Person) -> None:
    key = add(gateway, "night-shift", "operate")
    for name in ruled("OWN_ROLE"):
        outcome = call(gateway.channel, name, with_fields(RPCS[name].ask(alice), admin_key=key))
        check_refused(outcome, "PERMISSION_DENIED", "admin_role_too_low", name)
        assert "the gateway's own key" in outcome.words


@pytest.mark.parametrize("method", ["RenameUser", "AddUserKey"])
def test_an_operate_key_cannot_gain_access_to_a_users_files(gateway: Cluster, method: str) -> None:
    key, email = add(gateway, method.lower(), "operate"), f"{method.lower()}@example.org"
    gateway.admin.CreateUser(pb.CreateUserRequest(admin_key=key, email=email, full_name="Somebody"))
    gateway.admin.RenameUser(pb.RenameUserRequest(admin_key=key, user=email, full_name="Somebody Else"))
    request = {
        "RenameUser": pb.RenameUserRequest(admin_key=key, user=email, new_email="operator@example.org"),
        "AddUserKey": pb.AddUserKeyRequest(admin_key=key, user=email, options={"name": "mine"}),
    }[method]
    outcome = call(gateway.channel, f"AdminService/{method}", [request])
    check_refused(outcome, "PERMISSION_DENIED", "admin_role_too_low", method)


def test_an_action_names_the_key_it_was_done_with(gateway: Cluster, alice: Person) -> None:
    key = add(gateway, "cashier", "operate")
    request = pb.ClosePaymentRequest(admin_key=key, payment_id=alice.payment_id, reason="nothing came")
    gateway.admin.ClosePayment(request, timeout=CALL_S)
    (details,) = recorded(gateway, "payment.closed")
    assert (details["by"], details["operator"]) == ("operator", "cashier")
    history = gateway.history.ListHistory(pb.ListHistoryRequest(session_token=alice.token), timeout=CALL_S)
    assert "was closed: nothing came" in str(history)
    assert "cashier" not in str(history)


def test_an_admin_key_is_listed_with_its_use_and_revocation_but_without_its_secret(gateway: Cluster) -> None:
    key = add(gateway, "visitor", "view")
    known = listed(gateway)["visitor"]
    assert (known.role, known.created_by, known.last_used_at) == ("view", "the gateway's own key", "")
    gateway.admin.ListAdminKeys(pb.ListAdminKeysRequest(admin_key=key), timeout=CALL_S)
    revoke = pb.RevokeAdminKeyRequest(admin_key=admin_key(gateway), name="visitor")
    for _ in range(2):
        assert "visitor" in gateway.admin.RevokeAdminKey(revoke, timeout=CALL_S).message
    known = listed(gateway)["visitor"]
    assert known.last_used_at.endswith(":00.000Z")
    assert known.revoked_at >= known.created_at
    assert key not in str(listed(gateway))
    with refused("ALREADY_EXISTS", "admin_key_taken") as errors:
        add(gateway, "visitor", "view")
    assert "visitor" in str(errors[0])
    assert len(recorded(gateway, "admin_key.revoked")) == 1


def test_calls_with_a_wrong_key_or_too_low_a_role_are_recorded_as_events(gateway: Cluster, view: str) -> None:
    for key in ("a wrong key", view):
        with pytest.raises(grpc.RpcError):
            gateway.admin.StartRepair(pb.StartRepairRequest(admin_key=key), timeout=CALL_S)
    for kind in ("refused.admin_key_wrong", "refused.admin_role_too_low"):
        gateway.wait(lambda kind=kind: recorded(gateway, kind), what=kind)  # type: ignore[misc]
        assert recorded(gateway, kind)[0]["from"] == "127.0.0.1"
