"""Parse a request's query parameters."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import TIME_RANGE_NS
from cloudgrpc.errors import InvalidField
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Mapping

    from starlette.requests import Request

MAX_NUMBER = (1 << 31) - 1


def get_number(request: Request, name: str) -> int | None:
    """Return a non-negative integer parameter, or None if it's missing. Raises: InvalidField."""
    text = request.query_params.get(name, "")
    return parse_number(text, name) if text else None


def parse_number(text: str, name: str) -> int:
    """Parse a non-negative integer. `name` is the parameter name for the error. Raises: InvalidField."""
    if not (text.isascii() and text.isdigit() and len(text) <= len(str(MAX_NUMBER)) and int(text) <= MAX_NUMBER):
        raise InvalidField(field=name, reason=f"must be a number from 0 to {MAX_NUMBER}")
    return int(text)


def is_set(request: Request, name: str) -> bool:
    return bool(request.scope["query_string"]) and request.query_params.get(name, "") not in {"", "0"}


def parse_attributes(values: Mapping[str, str]) -> pb.FileAttributes:
    """Parse an upload's `modified_ns`, `mode` and `link_target` parameters. Raises: InvalidField."""
    time = values.get("modified_ns", "")
    mode = values.get("mode", "")
    if time and not (re.fullmatch("-?[0-9]{1,19}", time) and int(time) in TIME_RANGE_NS):
        raise InvalidField(
            field="modified_ns", reason="must be a Unix timestamp in nanoseconds, between the years 1678 and 2261"
        )
    if not re.fullmatch("[0-7]{0,4}", mode):
        raise InvalidField(field="mode", reason="must be an octal number, such as 644")
    return pb.FileAttributes(
        modified_ns=int(time) if time else None,
        mode=int(mode, 8) if mode else None,
        link_target=values.get("link_target", ""),
    )
