"""Renew certificates while a server is running. The gateway uses its own CA, and nodes ask the gateway."""

from __future__ import annotations

import asyncio
import logging
import time
from typing import TYPE_CHECKING

from cloudgrpc.common.network.gateway_channels import GatewayChannels
from cloudgrpc.common.trust.gateway_credentials import certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY
from cloudgrpc.core.backoff import Backoff
from cloudgrpc.errors import AuthorityMissing, CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
    from cloudgrpc.common.trust.credentials import Credentials
    from cloudgrpc.core.encryption.rotation import AnySecret

    Renew = Callable[[], Awaitable[None]]

log = logging.getLogger(__name__)

# Check frequently, because a change of CA makes renewal due immediately.
CHECK_INTERVAL_S = 2.0

RETRY_BACKOFF = Backoff(first_s=CHECK_INTERVAL_S, max_s=60.0)
CALL_TIMEOUT_S = 20.0


async def keep_renewed(credentials: Credentials, renew: Renew, clock: Callable[[], float] = time.time) -> None:
    """Renew a certificate whenever it's due, until cancelled. Failed renewals are retried."""
    while True:
        await asyncio.sleep(_cap_delay_s(CHECK_INTERVAL_S, credentials.expires_at - clock()))
        await renew_if_due(credentials, renew, clock)


async def renew_if_due(
    credentials: Credentials,
    renew: Renew,
    clock: Callable[[], float] = time.time,
    *,
    final: tuple[type[CloudError], ...] = (),
) -> None:
    """Renew the certificate if it's due or invalid.

    Errors are retried with exponential backoff, except for those in `final`, which are raised.
    """
    failures = 0
    last_logged = ""
    while credentials.is_renewal_due(clock()) or not credentials.is_valid(clock()):
        try:
            await renew()
        except final:
            raise
        except Exception as error:
            # Any failure, such as a full disk, may have cleared up by the next attempt.
            if str(error) != last_logged:
                until = time.strftime("%Y-%m-%d %H:%M", time.localtime(credentials.expires_at))
                log.warning(
                    "couldn't renew the certificate for %s (valid until %s): %s",
                    credentials.identity.name,
                    until,
                    error if isinstance(error, CloudError) else f"{type(error).__name__}: {error}",
                    exc_info=None if isinstance(error, CloudError) else error,
                )
            last_logged = str(error)
            failures += 1
            await asyncio.sleep(_cap_delay_s(RETRY_BACKOFF.delay_s(failures), credentials.expires_at - clock()))
        else:
            log.info("renewed the certificate for %s: %s", credentials.identity.name, credentials.serial)
            return


def _cap_delay_s(wait_s: float, remaining_s: float) -> float:
    """Shorten the delay as expiry approaches, to leave time for several more attempts."""
    return min(wait_s, max(0.2, remaining_s / 10)) if remaining_s > 0 else wait_s


def make_gateway_renewer(authority: CertificateAuthority | None, credentials: Credentials) -> Renew:
    """Return a function that renews the gateway's certificate.

    `authority` is None if the CA is on another machine, in which case the function raises AuthorityMissing.
    """

    async def renew() -> None:
        if authority is None:
            raise AuthorityMissing
        await asyncio.to_thread(certify, authority, credentials, credentials.names)

    return renew


def make_node_renewer(credentials: Credentials, gateways: Callable[[], str], secret: AnySecret, rejoin: Renew) -> Renew:
    """Return a function that renews a node's certificate.

    `gateways` returns the gateways' cluster addresses. `rejoin` replaces a certificate that the node can no longer
    connect with.
    """

    async def renew() -> None:
        if not credentials.is_valid(time.time()):
            await rejoin()
            return
        request = pb.RenewCertificateRequest(
            node_id=credentials.identity.name, csr=await asyncio.to_thread(credentials.create_csr)
        )
        channel = GatewayChannels(gateways(), lambda: credentials.tls, GATEWAY_IDENTITY.host)
        try:
            reply = await channel.call(lambda stub: stub.RenewCertificate, request, secret.current, CALL_TIMEOUT_S)
        finally:
            await channel.close()
        await asyncio.to_thread(credentials.accept, reply.certificate, reply.authorities)

    return renew
