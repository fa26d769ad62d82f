"""Run the payment actions without a gateway, using a real database and the payment sandbox.

A test can simulate a crash before or after any side effect.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.config import Config, Limits, Tier
from cloudgrpc.config import Payments as PaymentSettings
from cloudgrpc.core.accounts.admin_roles import AdminIdentity, AdminRole
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.nodes.peers import CURRENT_PEER, PeerInfo
from cloudgrpc.gateway.actions.payments.payment_admin import PaymentAdmin
from cloudgrpc.gateway.actions.payments.payment_reconciliation import PaymentReconciler
from cloudgrpc.gateway.actions.payments.payments import CustomerPayments
from cloudgrpc.gateway.actions.payments.shop import Shop as ShopActions
from cloudgrpc.gateway.integrations.campay.client import CampayClient
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from cloudgrpc.config import Campay as CampaySettings
    from cloudgrpc.gateway.meta.db import Database

TIER = "starter"
PER_HOUR = 100_000  # high enough that no test reaches the limit
TIER_BYTES = 250 << 20
TIMED = (
    Tier("month", "Month", 10, 500, days=30),
    Tier("year", "Year", 10, 5000, days=365),
    Tier("week", "Week", 30, 400, days=7),
)
ANONYMOUS_VISITOR = PeerInfo()
ADMIN = AdminIdentity("boss", AdminRole.OPERATE)
GENEROUS_POLICY = OvercommitPolicy(1 << 30, 1, 1e6)


class SimulatedCrash(BaseException):
    """Simulates a process crash. It derives from BaseException so that error handlers don't catch it."""


class CrashInjector:
    """Raises `SimulatedCrash` before or after a chosen side effect, as if the process had died there.

    Side effects are numbered from 0. Set `left` to 2n to crash before effect n, to 2n + 1 to crash after it, or to None
    for no crash.
    """

    def __init__(self) -> None:
        self.left: int | None = None

    async def around(self, effect: Coroutine[Any, Any, Any]) -> Any:
        if self._should_crash():
            effect.close()
            raise SimulatedCrash
        result = await effect
        if self._should_crash():
            raise SimulatedCrash
        return result

    def _should_crash(self) -> bool:
        if self.left is None:
            return False
        self.left -= 1
        return self.left < 0


class CrashingWrapper:
    """Wraps an object so that a `CrashInjector` can crash before or after the async methods in `effects`."""

    def __init__(self, real: Any, fuse: CrashInjector, *effects: str) -> None:
        self._real, self._fuse, self._effects = real, fuse, effects

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._real, name)
        if name not in self._effects:
            return value
        return lambda *args, **kwargs: self._fuse.around(value(*args, **kwargs))


class PaymentHarness:
    """The payment actions of one gateway. After a crash, `run` recreates them, as a restart would."""

    def __init__(
        self,
        database: Database,
        campay: CampaySettings,
        overcommit_policy: OvercommitPolicy = GENEROUS_POLICY,
        per_hour: int = PER_HOUR,
        more_tiers: tuple[Tier, ...] = (),
    ) -> None:
        self._database, self._overcommit_policy = database, overcommit_policy
        selling = PaymentSettings(tiers=(*PaymentSettings().tiers, *more_tiers))
        self._config = Config(campay=campay, payments=selling, limits=Limits(payments_per_hour=per_hour))
        self.fuse = CrashInjector()
        self._runner = asyncio.Runner()
        self.open()

    def open(self) -> None:
        self.client = CampayClient(self._config.campay)
        database: Any = CrashingWrapper(self._database, self.fuse, "run")
        client: Any = CrashingWrapper(self.client, self.fuse, "collect")
        self.settling = PaymentReconciler(database, client, site=from_config(self._config))
        self.payments = CustomerPayments(
            database, client, self.settling, self._config, self._overcommit_policy, digest_key="a key"
        )
        self.actions = ShopActions(
            database, self.payments, self._config, self._overcommit_policy, save=partial(asyncio.sleep, 0)
        )
        self.desk = PaymentAdmin(database, client, self.settling)

    def run(self, work: Coroutine[Any, Any, Any], visitor: PeerInfo = ANONYMOUS_VISITOR) -> Any:
        """Run a coroutine as `visitor`, and return its result, or the `SimulatedCrash` class if it crashed."""
        try:
            return self._runner.run(self._run_to_completion(work, visitor))
        except SimulatedCrash:
            self.fuse.left = None
            self.restart()
            return SimulatedCrash

    def restart(self) -> None:
        self.close()
        self._runner = asyncio.Runner()
        self.open()

    async def _run_to_completion(self, work: Coroutine[Any, Any, Any], visitor: PeerInfo) -> Any:
        """Await the coroutine, and then any background tasks it started."""
        CURRENT_PEER.set(visitor)
        result = await work
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for outcome in await asyncio.gather(*others, return_exceptions=True):
            if isinstance(outcome, SimulatedCrash):
                raise outcome
        return result

    def close(self) -> None:
        self._runner.close()
        self.client.close()
