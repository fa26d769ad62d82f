"""Test the rules that RPCs declare in the proto, and what clients and servicers derive from them."""

from __future__ import annotations

import inspect

import pytest
from google.protobuf import descriptor_pb2, descriptor_pool
from google.protobuf.message_factory import GetMessageClass

from cloudgrpc.common.network.rpc_rules import is_read_only, load_rules
from cloudgrpc.gateway.api.grpc.admin.service import AdminService
from cloudgrpc.gateway.api.grpc.services import auth, direct, file, history, join, payment, sharing, storage, upload
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import METHODS, RULES, methods_by_rule

pytestmark = pytest.mark.quick

SERVICERS = (
    *(AdminService, auth.AuthService, direct.DirectService, file.FileService, history.HistoryService),
    *(join.JoinService, payment.PaymentService, sharing.SharingService, storage.StorageService, upload.UploadService),
)


def test_the_proto_declares_the_rules_that_the_tests_expect() -> None:
    declared = {
        name: (pb.Rule.Callers.Name(rule.callers), pb.Rule.Effect.Name(rule.effect))
        for name, rule in load_rules().items()
    }
    assert declared == RULES


@pytest.mark.parametrize("rule", [None, pb.Rule(callers=pb.Rule.SESSION), pb.Rule(effect=pb.Rule.READS)], ids=bool)
def test_rpc_without_complete_rule_is_rejected(rule: pb.Rule | None) -> None:
    proto = descriptor_pb2.FileDescriptorProto(name="notes.proto", message_type=[{"name": "Note"}])
    method = proto.service.add(name="NoteService").method.add(name="AddNote", input_type="Note", output_type="Note")
    if rule is not None:
        method.options.Extensions[pb.rule].CopyFrom(rule)
    with pytest.raises(ValueError, match="NoteService/AddNote"):
        load_rules(descriptor_pool.DescriptorPool().AddSerializedFile(proto.SerializeToString()))


def test_clients_retry_exactly_the_read_only_rpcs() -> None:
    retried = {name for name, method in METHODS.items() if is_read_only(GetMessageClass(method.input_type)())}
    assert retried == methods_by_rule(effect="READS")


@pytest.mark.parametrize(
    "acting",
    [
        pb.ListNodeBackupsRequest(make_first=True),
        pb.ReconcileClusterRequest(open=True),
        pb.ReviewRestoredAccessRequest(action="suspend"),
    ],
    ids=lambda request: type(request).__name__,
)
def test_read_rpc_is_not_retried_if_a_field_gives_it_side_effects(acting: object) -> None:
    assert not is_read_only(acting)


@pytest.mark.parametrize("servicer", SERVICERS, ids=lambda servicer: servicer.__name__)
def test_servicer_annotations_match_proto_and_rules(servicer: type) -> None:
    """Servicers are bound by name, so mypy trusts these annotations without checking them against the proto."""
    caller_types = {"ANYBODY": "None", "PROOF": "None", "ANYBODY_OR_SESSION": "Caller | None"}
    for method in pb.DESCRIPTOR.services_by_name[servicer.__name__].methods:
        signature = inspect.signature(getattr(servicer, method.name))
        _, request, caller, *more = (parameter.annotation for parameter in signature.parameters.values())
        callers, _ = RULES[f"{servicer.__name__}/{method.name}"]
        assert caller == caller_types.get(callers, "AdminIdentity" if callers.endswith("_ROLE") else "Caller"), (
            method.name
        )
        assert len(more) == (method.client_streaming or method.server_streaming), method.name
        assert request == f"pb.{method.input_type.name}" or more == ["MessageStream"], method.name
        response = f"pb.{method.output_type.name}"
        expected = {f"AsyncIterator[{response}]", "None"} if method.server_streaming else {response}
        assert signature.return_annotation in expected, method.name
