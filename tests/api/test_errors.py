"""Test that the error catalogue is complete and unambiguous, and that errors reach the client unchanged."""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING, cast

import grpc
import pytest

from cloudgrpc import errors
from cloudgrpc.base.languages.placeholders import find_names, include_remedies
from cloudgrpc.common.network import rpc
from cloudgrpc.core import field_errors
from cloudgrpc.errors import CATALOGUE, CloudError, Exit, Status

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.quick

EVERY_ERROR = pytest.mark.parametrize("error", CATALOGUE.values(), ids=CATALOGUE.keys())
HEALTH_EXIT_CODES = {Exit.MISSING, Exit.LOST}  # exit codes that report a check's findings rather than an error


class FakeRpcError:
    """A fake failed gRPC call with only the methods that `rpc.error_of` uses."""

    def __init__(self, status: grpc.StatusCode, details: str, trailers: tuple[tuple[str, str], ...] = ()) -> None:
        self.code = lambda: status
        self.details = lambda: details
        self.trailing_metadata = lambda: trailers


def arrived(failure: FakeRpcError, peer: str = "the gateway") -> CloudError:
    return rpc.error_of(cast("grpc.Call", failure), peer)


def leaf_classes(base: type[CloudError] = CloudError) -> Iterator[type[CloudError]]:
    for child in base.__subclasses__():
        yield from leaf_classes(child)
        if not child.__subclasses__():
            yield child


def placeholders(words: str) -> list[str]:
    return sorted(find_names(include_remedies(words)))


def make_error(error: type[CloudError]) -> CloudError:
    """Create the error with a number for every fact, since some placeholders use number formats."""
    return error(**dict.fromkeys(error.fact_names, 7))


@EVERY_ERROR
def test_every_error_has_code_status_message_and_hint(error: type[CloudError]) -> None:
    assert re.fullmatch(r"[a-z]+(_[a-z]+)*", error.code)
    assert isinstance(error.status, Status)
    assert hasattr(grpc.StatusCode, error.status)
    assert isinstance(error.exit_code, int)
    assert error.words
    assert error.hint.strip() == error.hint != ""


def test_every_error_is_in_catalogue() -> None:
    assert set(leaf_classes()) <= set(CATALOGUE.values())


def test_no_two_errors_share_a_code() -> None:
    """Scan the source so that error modules the package doesn't import are checked too."""
    source = "".join(path.read_text(encoding="utf-8") for path in Path(errors.__file__).parent.glob("*.py"))
    codes = re.findall(r"^    code = \"(\w+)\"", source, flags=re.MULTILINE)
    assert sorted(codes) == sorted(CATALOGUE)


@EVERY_ERROR
def test_every_placeholder_of_an_error_is_a_declared_fact(error: type[CloudError]) -> None:
    assert set(placeholders(error.words + "".join(error.more) + error.hint)) <= set(error.fact_names)
    told = str(make_error(error))
    assert told
    assert "{" not in told


@EVERY_ERROR
def test_every_error_uses_documented_exit_code(error: type[CloudError]) -> None:
    documented = {value for name, value in vars(Exit).items() if name.isupper()}
    assert error.exit_code in documented - {Exit.OK} - HEALTH_EXIT_CODES


def test_exit_codes_are_unique() -> None:
    codes = [value for name, value in vars(Exit).items() if name.isupper()]
    assert len(codes) == len(set(codes))


@EVERY_ERROR
def test_error_round_trips_through_grpc_unchanged(error: type[CloudError]) -> None:
    raised = make_error(error)
    failure = FakeRpcError(rpc.status_of(raised), str(raised), rpc.trailers_of(raised))
    assert type(arrived(failure)) is error
    assert str(arrived(failure)) == str(raised)
    assert arrived(failure).advice == raised.advice


@pytest.mark.parametrize("facts", ["", "[1]", "{", '{"hint": "x", "args": 1}'])
def test_error_with_missing_or_unknown_facts_keeps_message_and_hint(facts: str) -> None:
    trailers = ((rpc.ERROR_KEY, "name_taken"), (rpc.FACTS_KEY, facts))
    error = arrived(FakeRpcError(grpc.StatusCode.ALREADY_EXISTS, "a exists.", trailers))
    assert (str(error), error.advice, error.facts) == ("a exists.", errors.NameTaken.hint, {})


def test_file_name_resembling_server_message_does_not_change_advice() -> None:
    name = "Items shared with you count towards their owner's storage ({owner}) [{left}].txt"
    error = errors.CopyTooLarge(name=name, most=1)
    assert (str(error).startswith(name), error.advice) == (True, errors.CopyTooLarge.hint)


@pytest.mark.parametrize("letter", ["é", "🙂"])
def test_long_fact_is_truncated_so_web_app_can_still_show_file_name(letter: str) -> None:
    facts = rpc.encode_facts(errors.NameTaken(name=letter * 9000))
    assert len(facts) < 300
    assert rpc.reported_error("name_taken", "", "", "", facts).facts == {"name": letter * 20 + "…"}


def test_released_facts_keep_names_and_text_alongside_codes() -> None:
    assert errors.PaymentEnded(status_="failed").facts == {"status": "failed"}
    facts = errors.InvalidField(field="email", reason=field_errors.NotEmail()).facts
    assert (facts["reason"], facts["reason_coded"]["code"]) == ("isn't a valid email address", "not_email")


def test_unreachable_gateway_error_includes_address() -> None:
    error = arrived(FakeRpcError(grpc.StatusCode.UNAVAILABLE, "connection refused"), "10.0.0.1:50051")
    assert isinstance(error, errors.GatewayUnreachable)
    assert "10.0.0.1:50051" in str(error)


def test_deadline_exceeded_error_includes_peer() -> None:
    error = arrived(FakeRpcError(grpc.StatusCode.DEADLINE_EXCEEDED, ""), "node1")
    assert isinstance(error, errors.CallTooSlow)
    assert "node1" in str(error)


def test_unknown_error_code_falls_back_to_grpc_status() -> None:
    trailers = ((rpc.ERROR_KEY, "invented_in_the_future"),)
    error = arrived(FakeRpcError(grpc.StatusCode.NOT_FOUND, "No such thing.", trailers))
    assert error.status is Status.NOT_FOUND
    assert str(error) == "No such thing."


def test_unmapped_grpc_status_becomes_internal_error_with_original_details() -> None:
    error = arrived(FakeRpcError(grpc.StatusCode.OUT_OF_RANGE, "too far"))
    assert isinstance(error, errors.Internal)
    assert "OUT_OF_RANGE" in str(error)
    assert "too far" in str(error)


@pytest.mark.parametrize(("details", "code"), [("CANCELLED", "gateway_unreachable"), ("Channel closed!", "internal")])
def test_only_a_cancellation_by_a_stopping_server_counts_as_an_outage(details: str, code: str) -> None:
    failure = grpc.aio.AioRpcError(grpc.StatusCode.CANCELLED, grpc.aio.Metadata(), grpc.aio.Metadata(), details)
    assert rpc.error_of(failure, "the gateway").code == code
