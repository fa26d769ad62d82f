"""Read the rule that each RPC declares in the proto: who may call it, and whether it changes anything.

The rule is a custom protobuf option. The gateway's access check, the clients' retry logic and the manual all read that
option, so they can't disagree.
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from google.protobuf.descriptor import FileDescriptor, MethodDescriptor


def method_name(method: MethodDescriptor) -> str:
    """Return a name such as FileService/ListFiles."""
    return f"{method.containing_service.name}/{method.name}"


@functools.cache
def load_rules(proto: FileDescriptor = pb.DESCRIPTOR) -> dict[str, pb.Rule]:
    """Return the rule for every RPC, keyed by `method_name`.

    Raises: ValueError if a rule is missing or incomplete.
    """
    by_name = {}
    for method in _list_methods(proto):
        options: Any = method.GetOptions()
        rule = options.Extensions[pb.rule]
        if not (rule.callers and rule.effect):
            raise ValueError(f"{method_name(method)} must have a (rule) option that sets callers and effect")
        by_name[method_name(method)] = rule
    return by_name


def needs_next_role(rule: pb.Rule, request: object) -> bool:
    """Return whether the request sets the field for which the rule requires the next higher admin role."""
    field_name = rule.next_role_with
    return bool(field_name and getattr(request, field_name))


def is_read_only(request: object) -> bool:
    """Return whether the request is read-only, and therefore safe to retry."""
    method = find_method(request)
    rule = load_rules()[method_name(method)] if method else None
    if rule is None or rule.effect != pb.Rule.READS:
        return False
    # Setting a field that requires a higher role may make an otherwise read-only RPC change something.
    return not needs_next_role(rule, request)


def find_method(request: object) -> MethodDescriptor | None:
    """Return the RPC that takes this request, or None if it isn't one of ours."""
    return _index_methods_by_request().get(type(request).__name__)


@functools.cache
def _index_methods_by_request() -> dict[str, MethodDescriptor]:
    # buf lint ensures that no two RPCs share a request type.
    return {method.input_type.name: method for method in _list_methods(pb.DESCRIPTOR)}


def _list_methods(proto: FileDescriptor) -> list[MethodDescriptor]:
    return [method for service in proto.services_by_name.values() for method in service.methods]
