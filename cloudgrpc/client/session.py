"""A client's connection to a gateway, and the files that store who is signed in.

<config folder>/cloudgrpc/      0700; see `system.files.config_folder`
    sessions.json               0600; gateway address -> email address and session token
    devices.json                gateway address -> token that identifies this device to the gateway
    last-gateway                address of the gateway last signed in to
    sessions.lock               locked during updates, so two shells don't overwrite each other
"""

from __future__ import annotations

import socket
from contextlib import contextmanager, suppress
from datetime import datetime
from functools import cached_property
from typing import TYPE_CHECKING, Self, TypeVar, cast

import grpc
import msgspec

from cloudgrpc import __version__
from cloudgrpc.client.node_reach import NodeConnectivity
from cloudgrpc.common.network import rpc, rpc_rules
from cloudgrpc.common.system import locks
from cloudgrpc.common.system.files import config_folder as config_folder  # noqa: PLC0414 - also imported from here
from cloudgrpc.common.system.files import write_private
from cloudgrpc.core import version_check
from cloudgrpc.core.accounts.clients import format_shell_name
from cloudgrpc.errors import (
    CallTooSlow,
    GatewayUnreachable,
    LocalFile,
    Missing,
    NotOffered,
    SessionEnded,
    Unavailable,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from cloudgrpc.client.outages import OutageWaiter
    from cloudgrpc.common.network.failover_channel import FailoverChannel
    from cloudgrpc.errors import CloudError

CALL_TIMEOUT_S = 10.0

# The timeout for calls that change a folder and all its contents.
TREE_TIMEOUT_S = 600.0

# The timeout for requests that send an email. It must exceed the time that the gateway waits for its email server,
# which is 20 s by default.
MAIL_TIMEOUT_S = 60.0

KEEPALIVE = rpc.build_client_keepalive()
# Without this option, every download message is handed from one thread to another.
ONE_THREAD = [("SingleThreadedUnaryStream", 1)]
# How much data a gateway may send before the client reads it. `rpc.CHANNEL_OPTIONS` sets the same option to 1 MiB and
# gRPC uses the first occurrence, so this must come first. With a 100 ms round trip, measured downloads reach 34 MiB/s,
# compared with 12 MiB/s at 1 MiB.
AHEAD = [("grpc.http2.lookahead_bytes", 4 << 20)]

Request = TypeVar("Request")
Reply = TypeVar("Reply")


class SignIn(msgspec.Struct, frozen=True):
    """The account that is signed in at one gateway."""

    email: str
    session_token: str


class Gateway:
    """A connection to a gateway. Close it with `close`, or use it as a context manager.

    `address`: HOST:PORT, or a comma-separated list of gateways in the same cluster.

    `tls`: the certificates to present and to trust. None means plaintext.

    `on_first_response`: called once, after the gateway's first response.

    `way_out`: the advice to include in the error if the gateway doesn't use TLS, or "" for the default advice.

    The attributes `auth`, `files`, `storage`, `history`, `sharing`, `uploads`, `payments` and `admin` are the generated
    gRPC stubs. Pass their methods to `call` or `stream`, which convert every failure to a CloudError. To transfer
    files, use `cloudgrpc.client.transfers.transfer.Transfers`.
    """

    def __init__(
        self,
        address: str,
        tls: rpc.Tls | None = None,
        *,
        on_first_response: Callable[[], object] = lambda: None,
        way_out: str = "",
    ) -> None:
        self.address = address
        # A counter that increases as the gateway responds to requests.
        self.answers = 0
        self._is_version_checked = False
        self._tls = tls
        self._on_first_response: Callable[[], object] | None = on_first_response
        self._way_out = way_out
        self._failover = _open_failover_channel(address, tls) if "," in address else None
        self._channel = cast("grpc.Channel", self._failover) if self._failover else _open_channel(address, tls)
        # Metadata identifying the program and computer, shown in the list of sessions.
        self._introduction = ((rpc.CLIENT_KEY, client_words(socket.gethostname())),)
        # These three RPCs carry file contents. Their messages are serialised by hand; see `network.wire`.
        self.upload: grpc.StreamUnaryMultiCallable[bytes, pb.UploadFileResponse] = self._channel.stream_unary(
            "/cloudstorage.FileService/UploadFile", response_deserializer=pb.UploadFileResponse.FromString
        )
        self.download: grpc.UnaryStreamMultiCallable[pb.DownloadFileRequest, bytes] = self._channel.unary_stream(
            "/cloudstorage.FileService/DownloadFile", request_serializer=pb.DownloadFileRequest.SerializeToString
        )
        self.put_chunks: grpc.StreamUnaryMultiCallable[bytes, pb.PutChunksResponse] = self._channel.stream_unary(
            "/cloudstorage.UploadService/PutChunks", response_deserializer=pb.PutChunksResponse.FromString
        )
        self.node_reach = NodeConnectivity(address, self._list_nodes, is_tls=tls is not None)

    @cached_property
    def auth(self) -> stubs.AuthServiceStub:
        return stubs.AuthServiceStub(self._channel)

    @cached_property
    def files(self) -> stubs.FileServiceStub:
        return stubs.FileServiceStub(self._channel)

    @cached_property
    def storage(self) -> stubs.StorageServiceStub:
        return stubs.StorageServiceStub(self._channel)

    @cached_property
    def history(self) -> stubs.HistoryServiceStub:
        return stubs.HistoryServiceStub(self._channel)

    @cached_property
    def sharing(self) -> stubs.SharingServiceStub:
        return stubs.SharingServiceStub(self._channel)

    @cached_property
    def teams(self) -> stubs.TeamServiceStub:
        return stubs.TeamServiceStub(self._channel)

    @cached_property
    def uploads(self) -> stubs.UploadServiceStub:
        return stubs.UploadServiceStub(self._channel)

    @cached_property
    def payments(self) -> stubs.PaymentServiceStub:
        return stubs.PaymentServiceStub(self._channel)

    @cached_property
    def admin(self) -> stubs.AdminServiceStub:
        return stubs.AdminServiceStub(self._channel)

    @cached_property
    def direct(self) -> stubs.DirectServiceStub:
        return stubs.DirectServiceStub(self._channel)

    def call(
        self,
        method: grpc.UnaryUnaryMultiCallable[Request, Reply],
        request: Request,
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> Reply:
        """Call a stub method with `request` and return the response.

        `timeout_s`: how many seconds to wait for the response.

        Raises: the error reported by the gateway; GatewayUnreachable, or the reason TLS failed; CallTooSlow; NotOffered
        if the gateway is too old.
        """
        # A change must not reach an outdated gateway, but a read can bring the version back with its response.
        if self._needs_version_check(request) and not rpc_rules.is_read_only(request):
            self._read_version(timeout_s)
        try:
            reply, call = method.with_call(request, timeout=timeout_s, metadata=self._introduction)
        except grpc.RpcError as failure:
            raise self.error_of(failure) from failure
        self._record_response()
        if self._needs_version_check(request):
            trailers = {key: str(value) for key, value in call.trailing_metadata() or ()}
            version_check.check_gateway(trailers.get(rpc.VERSION_KEY, ""), self.address)
            self._is_version_checked = True
        return reply

    def _needs_version_check(self, request: object) -> bool:
        method = None if self._is_version_checked else rpc_rules.find_method(request)
        return method is not None and method.name not in version_check.UPGRADE_RPCS

    def _read_version(self, timeout_s: float) -> None:
        """Check the gateway's version with a read that needs no credentials. Raises: same as `call`."""
        self.call(self.auth.GetTerms, pb.GetTermsRequest(), timeout_s)

    def begin(self, method: grpc.UnaryUnaryMultiCallable[Request, Reply], request: Request) -> Callable[[], Reply]:
        """Start a read-only request and return a function that waits for the response.

        That function raises the same errors as `call`.
        """
        future = method.future(request, timeout=CALL_TIMEOUT_S, metadata=self._introduction)

        def wait_for_response() -> Reply:
            try:
                return future.result()
            except grpc.RpcError as failure:
                error = self.error_of(failure)
                # With several gateways, the retry can go to a different one.
                if self._failover and isinstance(error, Unavailable | CallTooSlow):
                    return self.call(method, request)
                raise error from failure

        return wait_for_response

    def is_serving(self, timeout_s: float) -> bool | None:
        """Return whether the gateway reports being fully operational, or None if the server isn't a gateway.

        The first health check asks about a service that only gateways have, and the second asks for the overall status.
        `timeout_s`: how many seconds to wait for each of the two responses.

        Raises: same as `call`.
        """
        from grpc_health.v1 import health_pb2, health_pb2_grpc

        service = f"{pb.DESCRIPTOR.package}.AuthService"
        stub = health_pb2_grpc.HealthStub(self._channel)
        try:
            self.call(stub.Check, health_pb2.HealthCheckRequest(service=service), timeout_s)
            health = self.call(stub.Check, health_pb2.HealthCheckRequest(), timeout_s)
        except Missing, NotOffered:
            return None
        return bool(health.status == health_pb2.HealthCheckResponse.SERVING)

    def stream(self, method: grpc.UnaryStreamMultiCallable[Request, Reply], request: Request) -> Iterator[Reply]:
        """Yield the responses of a streaming method, with no deadline.

        Raises: same as `call`, at any point in the stream.
        """
        replies = method(request)
        try:
            yield from replies
        except grpc.RpcError as failure:
            raise self.error_of(failure) from failure
        finally:
            replies.cancel()

    def error_of(self, failure: grpc.RpcError) -> CloudError:
        """Convert a gRPC error to a CloudError.

        If the connection failed, this connects again to diagnose the cause, which can take a few seconds.
        """
        call = cast("grpc.Call", failure)
        if self._failover:
            self._failover.record_failure(call)
        error = rpc.error_of(call, self.address)
        if isinstance(error, GatewayUnreachable):
            return self._diagnose(call.details() or "") or error
        if not isinstance(error, CallTooSlow):
            self._record_response()
        return error

    def _list_nodes(self, token: str) -> pb.ListDirectNodesResponse:
        return self.call(self.direct.ListDirectNodes, pb.ListDirectNodesRequest(session_token=token))

    def _record_response(self) -> None:
        """Count a response, and report the first one. With TLS, the gateway is authenticated by then."""
        self.answers += 1
        on_first_response = self._on_first_response
        self._on_first_response = None
        if on_first_response:
            on_first_response()

    def _diagnose(self, details: str) -> CloudError | None:
        """Diagnose a TLS failure or a TLS/plaintext mismatch with the gateway. Return None if there is neither."""
        from cloudgrpc.common.network import tls_diagnosis

        if not tls_diagnosis.is_diagnosable(details):
            return None
        host, _, port = (self._failover or self).address.rpartition(":")
        return tls_diagnosis.diagnose(host, int(port), self._tls, way_out=self._way_out or tls_diagnosis.DEFAULT_ADVICE)

    def close(self) -> None:
        """Close the connection. Any requests in progress fail."""
        self._channel.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _open_channel(address: str, tls: rpc.Tls | None) -> grpc.Channel:
    options = [*AHEAD, *rpc.CHANNEL_OPTIONS, *KEEPALIVE, *ONE_THREAD]
    if tls is None:
        return grpc.insecure_channel(address, options=options)
    return grpc.secure_channel(address, rpc.channel_credentials(tls), options=options)


def _open_failover_channel(addresses: str, tls: rpc.Tls | None) -> FailoverChannel:
    from cloudgrpc.common.network.failover_channel import FailoverChannel

    return FailoverChannel({address: _open_channel(address, tls) for address in rpc.split_addresses(addresses)})


class Session:
    """A gateway connection and the signed-in user's session token."""

    # If None, transfers only wait about as long as it takes a gateway to restart.
    outages: OutageWaiter | None = None
    # The short name of the team that this session acts as, or "". See `TeamSession`.
    team = ""

    def __init__(self, gateway: Gateway, token: str) -> None:
        self.gateway = gateway
        self.token = token

    @property
    def personal(self) -> Session:
        """The session of the person, even if this one acts as their team."""
        return self

    def to_seen_path(self, path: str) -> str:
        """Convert one of the gateway's paths to the form that the user types. They only differ for a team."""
        return path

    def call(
        self,
        method: grpc.UnaryUnaryMultiCallable[Request, Reply],
        request: Request,
        timeout_s: float = CALL_TIMEOUT_S,
        *,
        is_repeatable: bool = False,  # noqa: ARG002 - for PatientSession
    ) -> Reply:
        """Call a method like `Gateway.call`. The caller must set the session token in the request.

        `is_repeatable`: whether the caller can handle the gateway receiving this change twice.
        """
        return self.gateway.call(method, request, timeout_s)

    def now(self) -> datetime:
        """Return the cluster's time."""
        asked_at = self.call(self.gateway.auth.WhoAmI, pb.WhoAmIRequest(session_token=self.token)).asked_at
        return datetime.fromisoformat(asked_at)


class SessionStore:
    """Stores who is signed in at each gateway between runs.

    `folder`: where to store the file, usually `config_folder()`. Gateways are identified by their address, HOST:PORT.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._file = folder / "sessions.json"
        self._last = folder / "last-gateway"
        self._devices = folder / "devices.json"

    def signed_in(self, address: str) -> SignIn:
        """Return the saved sign-in for a gateway. Raises: SessionEnded if there is none; LocalFile."""
        sign_in = self.known(address)
        if sign_in is None:
            raise SessionEnded
        return sign_in

    def known(self, address: str) -> SignIn | None:
        """Return the saved sign-in for a gateway, or None. Raises: LocalFile."""
        return self._read().get(_key(address))

    def remember(self, address: str, sign_in: SignIn) -> None:
        """Save the sign-in for a gateway. Raises: LocalFile."""
        with self._edit_sign_ins() as entries:
            entries[_key(address)] = sign_in

    def forget(self, address: str) -> None:
        """Delete the saved sign-in for a gateway. The session stays valid on the server. Raises: LocalFile."""
        with self._edit_sign_ins() as entries:
            entries.pop(_key(address), None)

    def addresses(self) -> list[str]:
        """Return the addresses of the gateways that have a saved sign-in. Raises: LocalFile."""
        return list(self._read())

    def last_address(self) -> str:
        """Return the address of the gateway last signed in to, or "" if unknown. Raises: LocalFile."""
        try:
            address = self._last.read_text(encoding="utf-8").strip()
        except FileNotFoundError, UnicodeDecodeError:
            return ""
        except OSError as error:
            raise _to_local_file_error(error, self._last) from error
        return address if address.isprintable() and address.rpartition(":")[2].isdecimal() else ""

    def remember_last(self, address: str) -> None:
        """Save the address of the gateway last signed in to. Raises: LocalFile."""
        with self._edit_sign_ins():
            write_private(self._last, [f"{_key(address)}\n".encode()])

    def device_token(self, address: str) -> str:
        """Return the token that identifies this device to a gateway, or "". It's kept after signing out."""
        return self._read_device_tokens().get(_key(address), "")

    def remember_device(self, address: str, token: str) -> None:
        """Save the device token for a gateway, if possible. Signing in also works without it."""
        with suppress(LocalFile), self._edit_sign_ins():
            write_private(self._devices, [msgspec.json.encode(self._read_device_tokens() | {_key(address): token})])

    def _read_device_tokens(self) -> dict[str, str]:
        try:
            return msgspec.json.decode(self._devices.read_bytes(), type=dict[str, str])
        except OSError, msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
            return {}

    def forget_gateway(self, address: str) -> None:
        """Like `forget`, but also clear the last-used gateway if it's this one. Raises: LocalFile."""
        with self._edit_sign_ins() as entries:
            entries.pop(_key(address), None)
            if self.last_address() == _key(address):
                self._last.unlink()

    def _read(self) -> dict[str, SignIn]:
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=dict[str, SignIn])
        except FileNotFoundError:
            return {}
        except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
            # Sessions can't be recovered from a corrupt file. Treat it as signed out; the next sign-in replaces it.
            return {}
        except OSError as error:
            raise _to_local_file_error(error, self._file) from error

    @contextmanager
    def _edit_sign_ins(self) -> Iterator[dict[str, SignIn]]:
        """Lock the folder's files, yield the sign-ins keyed by gateway, then save them. Raises: LocalFile."""
        try:
            self.folder.mkdir(parents=True, exist_ok=True)
            self.folder.chmod(0o700)
            with locks.lock_file(self.folder / "sessions.lock"):
                entries = self._read()
                yield entries
                write_private(self._file, [msgspec.json.format(msgspec.json.encode(entries))])
        except OSError as error:
            raise _to_local_file_error(error, self.folder) from error


def client_words(host: str) -> str:
    """Return the client description for the gateway, limited to printable ASCII as gRPC metadata requires."""
    text = format_shell_name(__version__, host)
    return "".join(char for char in text if " " <= char <= "~").strip()


def _key(address: str) -> str:
    return address.strip().lower()


def _to_local_file_error(error: OSError, path: Path) -> LocalFile:
    """Convert an OSError to a LocalFile error."""
    return LocalFile(path=error.filename or path, reason=error.strerror or error)
