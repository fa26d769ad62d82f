"""Find certificates and certificate authorities that expire soon, and record one event for each."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring.admin_warnings import from_certificate_expiry
from cloudgrpc.gateway.meta.nodes import certificates

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.nodes.certificate_expiry import ExpiringCertificate
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)


class CertificateExpiry:
    """Finds certificates and CAs that expire soon.

    `own` returns this gateway's expiring certificates and CAs. It's None if TLS is off, in which case nothing is
    reported, because any certificates that nodes still have aren't in use.
    """

    def __init__(self, database: Database, own: Callable[[], Sequence[ExpiringCertificate]] | None) -> None:
        self._db = database
        self._own = own

    async def list_expiring(self) -> list[ExpiringCertificate]:
        """Return the certificates and CAs that expire soon. Raises: DatabaseUnavailable."""
        if self._own is None:
            return []
        return [*self._own(), *await self._db.read(certificates.list_expiring)]

    async def record_warnings(self) -> None:
        """Record an event and log a warning, once only, for each certificate or CA that expires soon."""
        for expiring in await self.list_expiring():
            if await self._db.run(certificates.record_expiry_warning, expiring):
                log.warning("%s", from_certificate_expiry(expiring))
