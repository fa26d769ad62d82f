"""Apply the same rules to requests in every protocol: rate limits, read-only mode, credentials, metrics and errors.

Each RPC declares its access rule in the proto. The gRPC server and the HTTP routes adapt their protocols to this
module.
"""

from __future__ import annotations

import inspect
from contextlib import aclosing, nullcontext
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.network.rpc_rules import load_rules, method_name, needs_next_role
from cloudgrpc.common.servers.rpc_outcomes import NODE_SERVICE, PREFIX, count, report_error
from cloudgrpc.common.system import clock
from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.core.accounts.admin_roles import AdminIdentity, AdminRole
from cloudgrpc.core.accounts.teams import split_team_token
from cloudgrpc.core.nodes.peers import CURRENT_PEER, PeerInfo
from cloudgrpc.errors import ImportSessionLimited, NotForTeams, NotOffered, Overloaded
from cloudgrpc.gateway.actions.accounts.imports import credit_admin
from cloudgrpc.gateway.meta.accounts.accounts import Caller
from cloudgrpc.gateway.meta.db_errors import hide_connection_details
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from google.protobuf.descriptor import MethodDescriptor

    from cloudgrpc.common.servers.rpc_outcomes import AdaptAdvice, OnError
    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.gateway.actions.accounts.rate_limiter import PeerLimiter
    from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
    from cloudgrpc.gateway.actions.monitoring.overload import AdmissionControl
    from cloudgrpc.gateway.actions.teams.teams import Teams


ADMIN_SERVICE = f"{PREFIX}AdminService/"
# Services whose requests can be queued, so that sign-in, payments, admins and nodes are served first.
DEFERRABLE_SERVICES = tuple(
    f"{PREFIX}{topic}Service/" for topic in ("File", "History", "Sharing", "Team", "Upload", "Direct")
)
# The only non-read requests allowed while the server is stopped for a move. They don't change anything that the move
# has to preserve.
ALLOWED_WHILE_STOPPED = (
    NODE_SERVICE,
    *(
        f"{PREFIX}{name}"
        for name in (
            "AuthService/SendOTP",
            "AuthService/VerifyOTP",
            "AuthService/FinishOidc",
            "AuthService/Login",
            "AdminService/AnnounceExport",
            "AdminService/BackupMetadata",
            "AdminService/MoveDrive",
            "AdminService/RestoreNewerState",
        )
    ),
)
# An import session can read, and do anything an access key can. Beyond that, it's limited to these RPCs, so that it
# can't create a key, passkey, link or share that outlives it.
IMPORT_RPCS = frozenset(
    {
        "FileService/SetHidden",
        "FileService/SetOnThisDayChoices",
        "FileService/SetScreenshotsHidden",
        "SharingService/ChangeAlbum",
        "SharingService/CreateAlbum",
    }
)
# When to retry a request that a stopping gateway has rejected. The retry usually reaches another gateway.
STOPPING_RETRY_AFTER_S = 2
ROLES = {pb.Rule.VIEW_ROLE: AdminRole.VIEW, pb.Rule.OPERATE_ROLE: AdminRole.OPERATE, pb.Rule.OWN_ROLE: AdminRole.OWN}
NEXT_ROLE = {AdminRole.VIEW: AdminRole.OPERATE, AdminRole.OPERATE: AdminRole.OWN}


def is_write(method: str) -> bool:
    """Return whether this method is rejected when the server or the access key is read-only."""
    # Health checks and admin console sign-in don't have a rule.
    rule = load_rules().get(method.removeprefix(PREFIX))
    return rule is not None and rule.effect == pb.Rule.WRITES


@dataclass(frozen=True)
class GuardedRpc:
    """An RPC wrapped in its access check. `answer(request)` checks credentials, then calls the servicer's method.

    For a client-streaming RPC, `answer` takes the first request and an iterator over the rest. For a server-streaming
    RPC, it also takes the context.
    """

    method: MethodDescriptor
    answer: Callable[..., Any]


class CredentialGuard:
    """Check the credentials required by an RPC's rule, and pass the authenticated caller to the servicer."""

    def __init__(self, accounts: Accounts, admins: AdminKeys, teams: Teams) -> None:
        self._teams = teams
        self._accounts = accounts
        self._admins = admins

    def wrap_servicers(self, *servicers: object) -> list[GuardedRpc]:
        """Return the servicers' RPCs, wrapped in access checks. Raises: as `load_rules`.

        Each servicer's class must have the same name as its service.
        """
        return [
            GuardedRpc(method, self._wrap_handler(method, getattr(servicer, method.name)))
            for servicer in servicers
            for method in pb.DESCRIPTOR.services_by_name[type(servicer).__name__].methods
        ]

    def _wrap_handler(self, method: MethodDescriptor, serve: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap an RPC handler so that it runs after the access check and receives the authenticated caller.

        If a manager sends a request as their team, the caller is the team. A handler that is a generator takes
        such a token for an unknown session.
        """
        rule = load_rules()[method_name(method)]

        async def handle_unary(request: object, *more: object) -> object:
            team, token = split_team_token(getattr(request, "session_token", ""))
            if team is None:
                caller = await self._authenticate(method, rule, request)
                with credit_admin(caller) if isinstance(caller, Caller) and caller.is_import else nullcontext():
                    return await serve(request, caller, *more)
            # Never fall back to the person, or this could empty the wrong trash.
            if not rule.for_teams:
                raise NotForTeams
            person = await self._accounts.authenticate(token)
            if person.is_import:
                raise ImportSessionLimited
            may_be_closed = rule.callers in {pb.Rule.ANY_SESSION, pb.Rule.ANY_SESSION_OR_KEY}
            async with self._teams.represent(person, team, may_be_closed=may_be_closed) as team_caller:
                return await serve(request, team_caller, *more)

        async def handle_stream(request: object, *more: object) -> AsyncIterator[object]:
            async with aclosing(serve(request, await self._authenticate(method, rule, request), *more)) as responses:
                async for response in responses:
                    yield response

        return handle_stream if inspect.isasyncgenfunction(serve) else handle_unary

    async def _authenticate(
        self, method: MethodDescriptor, rule: pb.Rule, request: Any
    ) -> Caller | AdminIdentity | None:
        """Check a request's credentials against the RPC's rule. Return the calling user, the admin, or None.

        PROOF means that the request carries its own secret, such as a verification token. SESSION_OR_KEY accepts a
        session or an access key, but rejects read-only keys for writes. SESSION only accepts a session, and ANY_SESSION
        accepts one even if the account is closed.
        """
        is_anonymous = rule.callers == pb.Rule.ANYBODY_OR_SESSION and not request.session_token
        # For PROOF, the action that uses the request's secret checks it, so there is nothing to check here.
        if is_anonymous or rule.callers in {pb.Rule.ANYBODY, pb.Rule.PROOF}:
            return None
        if role := ROLES.get(rule.callers):
            required_role = NEXT_ROLE[role] if needs_next_role(rule, request) else role
            return await self._admins.check(request.admin_key, required_role)
        accounts = self._accounts
        token = _get_session_token(request)
        match rule.callers:
            case pb.Rule.SESSION_OR_KEY:
                return await (
                    accounts.authenticate_reader if rule.effect == pb.Rule.READS else accounts.authenticate_writer
                )(token)
            case pb.Rule.ANY_SESSION_OR_KEY if is_access_key(token):
                return await accounts.authenticate_key(token)
            case pb.Rule.ANY_SESSION | pb.Rule.ANY_SESSION_OR_KEY:
                return _check_import_scope(await accounts.owner(token), method, rule)
            case pb.Rule.SESSION | pb.Rule.ANYBODY_OR_SESSION:
                return _check_import_scope(await accounts.authenticate(token), method, rule)
        # The remaining caller types are machines, which only NodeService can authenticate.
        raise NotOffered(method=method.name)


def _check_import_scope(caller: Caller, method: MethodDescriptor, rule: pb.Rule) -> Caller:
    """Return the caller of an RPC that needs a session. Raises: ImportSessionLimited."""
    if caller.is_import and rule.effect != pb.Rule.READS and method_name(method) not in IMPORT_RPCS:
        raise ImportSessionLimited
    return caller


def _get_session_token(request: Any) -> str:
    return str((request if hasattr(request, "session_token") else request.metadata).session_token)


class RequestRunner:
    """Admission control for requests in all protocols. Also runs requests for protocols that have no interceptors."""

    def __init__(
        self,
        metrics: ProcessMetrics,
        limiter: PeerLimiter,
        admission_control: AdmissionControl,
        restore_mode: RestoreMode,
        on_error: OnError,
        *,
        adapt_advice: AdaptAdvice,
        wait_for_first_check: Callable[[], Awaitable[None]],
        is_draining: Callable[[], bool],
    ) -> None:
        self._is_draining = is_draining
        self._wait_for_first_check = wait_for_first_check
        self._adapt_advice = adapt_advice
        self._metrics = metrics
        self._limiter = limiter
        self._admission_control = admission_control
        self._restore_mode = restore_mode
        self._on_error = on_error

    async def admit(self, method: str, peer: PeerInfo) -> None:
        """Record who is making this request, and count it against their IP address's rate limit.

        NodeService requests aren't counted. Raises: TooManyCalls, Overloaded, DriveRestored, DriveMoving.
        """
        CURRENT_PEER.set(peer)
        # Nodes are still needed for the final changes, and health checks tell clients to use another gateway.
        if self._is_draining() and method.startswith(PREFIX) and not method.startswith(NODE_SERVICE):
            # This is the one error that every client retries even for a change.
            raise Overloaded(seconds=STOPPING_RETRY_AFTER_S)
        if peer.host and not method.startswith(NODE_SERVICE):
            await self._limiter.take(peer)
        if method.startswith(DEFERRABLE_SERVICES):
            # When the gateway is overloaded, these requests are queued or rejected.
            await self._admission_control.admit(peer.host)
        rule = load_rules().get(method.removeprefix(PREFIX))
        is_reading = rule is None or rule.effect == pb.Rule.READS
        # Wait for the startup check, which compares the database with the nodes. Node requests don't wait, because the
        # check needs the nodes to connect. Nor do admin reads, so that admins can see its progress.
        if rule is not None and not method.startswith((NODE_SERVICE, ADMIN_SERVICE) if is_reading else NODE_SERVICE):
            await self._wait_for_first_check()
        # Make this request's remaining transactions fail if the server is stopped for a move while it's running.
        # Otherwise, the move's final backup could miss their changes.
        self._restore_mode.guard_changes(is_on=not is_reading and not method.startswith(ALLOWED_WHILE_STOPPED))
        if is_write(method):
            await self._restore_mode.check()

    async def run(self, method: str, peer: PeerInfo, work: Callable[[], Awaitable[None]]) -> None:
        """Run `work` as a request to `method`. Raises: CloudError for every failure, ready to send to the client."""
        started = clock.monotonic()
        status = "CANCELLED"
        try:
            await self.admit(method, peer)
            await work()
            status = "OK"
        except Exception as error:
            failure = hide_connection_details(report_error(method, error, self._on_error))
            status = failure.status
            await self._adapt_advice(failure)
            if failure is error:
                raise
            raise failure from error
        finally:
            count(self._metrics, method, started, status)
