"""Test that the server can store and read a file, and report the result for `serve --check`.

The running server does the test, at startup, after any of its processes or disks changes, and once a day. If each check
did its own, frequent checks would fill the event log and keep the disks from ever spinning down. In between, `--check`
asks the gateway whether it can still write.
"""

from __future__ import annotations

import time
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import RUNNING_LOCK
from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.common.language import tr, translate
from cloudgrpc.common.system import locks
from cloudgrpc.core.accounts import smoke_test_account
from cloudgrpc.core.monitoring.admin_warnings import ServerDiskFull
from cloudgrpc.errors import CloudError, SetupFailed
from cloudgrpc.host.serve.state import read_state

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.config import Config

RETEST_S = 86400.0
# A failed test leaves events behind, so it's repeated less often than a failed status request.
RETRY_TEST_S = 120.0
RETRY_STATUS_S = 2.0


@contextmanager
def open_admin_client(config: Config) -> Iterator[AdminClient]:
    with connect(config, config.gateway_address, remembers=False) as gateway:
        yield AdminClient(gateway, load_admin_key(config, may_ask=False))


def find_saved_problem(data_folder: Path) -> str:
    """Return the last problem that the running server found, or "" if its test passed."""
    if not locks.is_locked(data_folder / RUNNING_LOCK):
        return tr("The server isn't running.")
    return read_state(data_folder).problem


def find_status_problem(config: Config) -> str:
    """Return why the gateway can't store files right now, or "" if it can."""
    try:
        with open_admin_client(config) as client:
            status = client.status()
    except CloudError as error:
        return translate(error)
    for warning in status.concerns:
        if warning.coded.code == ServerDiskFull.code:
            return " ".join([tr("The server can't store files."), warning.message])
    if status.mode == "open" and status.can_write:
        return ""
    return " ".join([tr("The server can't store files."), *status.warnings[:1]])


class FileTest:
    """Runs the test when it's due. `problem` is its last result, or "" if it passed."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._due_at = 0.0
        self._change_count = 0
        self.problem = tr("The server is starting.")

    def update(self, change_count: int) -> None:
        """Run the test if it's due, or if `change_count` has changed since the last one."""
        if change_count == self._change_count and time.monotonic() < self._due_at:
            return
        self._change_count = change_count
        self.problem, wait_s = self._run()
        self._due_at = time.monotonic() + wait_s

    def _run(self) -> tuple[str, float]:
        """Return the problem, if any, and the seconds until the next test."""
        if problem := find_status_problem(self._config):
            return problem, RETRY_STATUS_S
        failure = self._store_and_read()
        if not failure:
            return "", RETEST_S
        # The gateway may have become read-only during the test, as it does when it notices that the data folder is an
        # older copy. Only its status says how to recover.
        if problem := find_status_problem(self._config):
            return problem, RETRY_STATUS_S
        return failure, RETRY_TEST_S

    def _store_and_read(self) -> str:
        # Imported here, so that `--check` starts faster.
        from cloudgrpc.host.setup import smoke_test

        try:
            self._remove_leftover_accounts()
            has_space = smoke_test.check_files(
                self._config, is_testing_upgrade=False, should_retry=lambda: not find_status_problem(self._config)
            )
        except CloudError as error:
            reason = error.reason if isinstance(error, SetupFailed) else translate(error).rstrip(".")
            return tr("The file test failed: {reason}.", reason=reason)
        return "" if has_space else tr("The server can't store files.")

    def _remove_leftover_accounts(self) -> None:
        """Remove the temporary account of any test that was interrupted."""
        with open_admin_client(self._config) as client:
            for user in list(client.users(smoke_test_account.DOMAIN)):
                if smoke_test_account.is_smoke_test_address(user.email):
                    client.remove_user(user, permanent=True)
