"""Print TypeScript types for the web app's RPCs and the catalogues, and list the RPCs that are safe to retry.

The types follow protobuf's JSON mapping: lowerCamelCase names, and 64-bit numbers as strings. Every field is optional,
because responses omit default values. The session token and admin key are left out, because they're sent in cookies.
"""

from __future__ import annotations

import argparse
import json
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Any, Literal, Union, get_args, get_origin, get_type_hints

from google.protobuf.descriptor import FieldDescriptor

from cloudgrpc.catalogue import Entry
from cloudgrpc.core.event_kinds import AccountEvent, Event
from cloudgrpc.core.faults import FieldFault
from cloudgrpc.core.files.folder_history import SENTENCES
from cloudgrpc.core.monitoring.concerns import Concern
from cloudgrpc.core.nodes.problems import NodeProblem
from cloudgrpc.core.payments.reasons import Attention, Failure
from cloudgrpc.core.photos import media
from cloudgrpc.network.rpc_rules import name_of, rules
from cloudgrpc.pb import cloud_storage_pb2

if TYPE_CHECKING:
    from google.protobuf.descriptor import Descriptor, MethodDescriptor

SERVICES = (
    "AuthService",
    "FileService",
    "HistoryService",
    "SharingService",
    "StorageService",
    "PaymentService",
    "UploadService",
)
# The catalogues, keyed by TypeScript type name. Each type maps an entry's code to its facts.
CATALOGUES: dict[str, type[Entry]] = {
    "Concerns": Concern,
    "FieldFaults": FieldFault,
    "NodeProblems": NodeProblem,
    "Events": Event,
    "PaymentFailures": Failure,
    "PaymentAttentions": Attention,
    "AccountEvents": AccountEvent,
}
SCALARS = {str: "string", int: "number", float: "number", bool: "boolean", NoneType: "null"}
LONG = {FieldDescriptor.CPPTYPE_INT64, FieldDescriptor.CPPTYPE_UINT64}
OPENING = "// Generated from the proto by scripts/page.py; never edited.\n\n"


def page_types() -> str:
    """Return the unformatted source of rpc_types.ts."""
    methods = {name_of(method): method for service in SERVICES for method in _unary(service)}
    messages: dict[str, Descriptor] = {}
    admin = cloud_storage_pb2.DESCRIPTOR.services_by_name["AdminService"].methods
    for method in [*methods.values(), *admin]:
        _collect(method.input_type, messages)
        _collect(method.output_type, messages)
    requests = "".join(f'"{name}": {method.input_type.name};\n' for name, method in methods.items())
    answers = "".join(f'"{name}": {method.output_type.name};\n' for name, method in methods.items())
    calls = "".join(f"{one.name}: [{one.input_type.name}, {one.output_type.name}];\n" for one in admin)
    return (
        OPENING
        + "\n".join(_interface(message) for message in messages.values())
        + f"\nexport interface Requests {{\n{requests}}}\n"
        + f"\nexport interface Answers {{\n{answers}}}\n"
        + "\nexport type Method = keyof Requests;\n"
        + f"\nexport interface AdminCalls {{\n{calls}}}\n"
        + f"\nexport const READS: Method[] = {[name for name, one in methods.items() if _only_reads(one)]};\n"
        + f"\nexport const ADMIN_READS: string[] = {[one.name for one in admin if _only_reads(one)]};\n"
        + f"\nexport const MEDIA = {json.dumps({kind: _of_kind(kind) for kind in ('picture', 'video')})};\n"
        + "".join(_catalogue(name, base) for name, base in CATALOGUES.items())
        + f"\nexport type FolderChange = {' | '.join(map(json.dumps, SENTENCES))};\n"
    )


def _of_kind(kind: str) -> str:
    """Return the file extensions and MIME types for pictures or for videos."""
    return " ".join(word for word, one in (media.ENDINGS | media.TYPES).items() if one == kind)


def _catalogue(name: str, base: type[Entry]) -> str:
    lines = ""
    for code, entry in base.entries().items():
        kinds = get_type_hints(entry)
        facts = "; ".join(f"{fact}: {_fact_type(kinds[fact])}" for fact in entry.fact_names)
        lines += f'"{code}": {f"{{ {facts} }}" if facts else "object"};\n'
    return f"\nexport interface {name} {{\n{lines}}}\n"


def _fact_type(kind: Any) -> str:
    origin = get_origin(kind)
    parts = get_args(kind)
    if origin is Literal:
        return " | ".join(map(json.dumps, parts))
    if origin in {Union, UnionType}:
        return " | ".join(map(_fact_type, parts))
    if origin:
        return f"Record<string, {_fact_type(parts[1])}>" if origin is dict else f"({_fact_type(parts[0])})[]"
    if issubclass(kind, Entry):
        return "Coded"
    return SCALARS.get(kind, "string" if issubclass(kind, str) else "unknown")


def _only_reads(method: MethodDescriptor) -> bool:
    rule = rules()[name_of(method)]
    return rule.effect == cloud_storage_pb2.Rule.READS and not rule.next_role_with


def _unary(service: str) -> list[MethodDescriptor]:
    methods = cloud_storage_pb2.DESCRIPTOR.services_by_name[service].methods
    return [method for method in methods if not method.client_streaming and not method.server_streaming]


def _collect(message: Descriptor, into: dict[str, Descriptor]) -> None:
    if message.name in into:
        return
    # A map becomes a Record, so only its value message needs a type, not the map entry itself.
    if not message.GetOptions().map_entry:
        into[message.name] = message
    for field in message.fields:
        if field.message_type:
            _collect(field.message_type, into)


def _interface(message: Descriptor) -> str:
    fields = [field for field in message.fields if field.name not in {"session_token", "admin_key"}]
    lines = "".join(f"{field.json_name}?: {_type(field)};\n" for field in fields)
    return f"export interface {message.name} {{\n{lines}}}\n" if lines else f"export type {message.name} = object;\n"


def _type(field: FieldDescriptor) -> str:
    if field.message_type and field.message_type.GetOptions().map_entry:
        return f"Record<string, {_single(field.message_type.fields_by_name['value'])}>"
    return _single(field) + ("[]" if field.is_repeated else "")


def _single(field: FieldDescriptor) -> str:
    if field.message_type:
        return field.message_type.name
    if field.cpp_type == FieldDescriptor.CPPTYPE_BOOL:
        return "boolean"
    # Bytes fields are sent as Base64 strings.
    return "string" if field.cpp_type in LONG | {FieldDescriptor.CPPTYPE_STRING} else "number"


def build_parser() -> argparse.ArgumentParser:
    return argparse.ArgumentParser(prog="page_types.py", description=(__doc__ or "").partition("\n")[0])


if __name__ == "__main__":
    build_parser().parse_args()
    print(page_types())
