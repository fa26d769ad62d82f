"""Tests for `cloudgrpc pay sandbox` as a process. Its output must contain everything needed to use it."""

from __future__ import annotations

import asyncio
import re
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.config import Campay as Settings
from cloudgrpc.gateway.integrations.campay.client import CampayClient, CollectOutcomeUnknown
from cloudgrpc.gateway.integrations.campay.sandbox_scenarios import format_table
from support.processes.environment import clean_environment
from support.processes.program import ClusterProcess, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

pytestmark = pytest.mark.slow


class SandboxProcess(ClusterProcess):
    def __init__(self, folder: Path, port: int, name: str) -> None:
        args = ["pay", "sandbox", "--port", str(port), "--data-dir", str(folder / "data")]
        super().__init__(name, args, clean_environment(), folder)

    def wait_for_output(self, pattern: str) -> re.Match[str]:
        return wait_until(lambda: re.search(pattern, self.out.read_text()), pattern, describe=self.tail)

    def settings(self) -> Settings:
        """Read the settings from the output, as a user would copy them from the screen."""
        self.wait_for_output("WEBHOOK_KEY=.+\n")
        variables = dict(re.findall(r"^  (\w+)=(\S+)$", self.out.read_text(), re.MULTILINE))
        return Settings(
            base_url=variables["CAMPAY_BASE_URL"],
            username=variables["CAMPAY_APP_USERNAME"],
            password=variables["CAMPAY_APP_PASSWORD"],
            webhook_key=variables["CLOUDGRPC_CAMPAY_WEBHOOK_KEY"],
        )


@pytest.fixture
def sandbox_process(tmp_path: Path) -> Iterator[SandboxProcess]:
    role = SandboxProcess(tmp_path, free_port(), "sandbox")
    role.start()
    yield role
    role.kill()


def test_sandbox_output_is_enough_to_collect_and_restart_keeps_transactions(
    sandbox_process: SandboxProcess, tmp_path: Path
) -> None:
    async def collect(campay: CampayClient) -> str:
        with pytest.raises(CollectOutcomeUnknown):  # this number makes the sandbox disconnect without responding
            await campay.collect("p-22", 10, "237690000022", "Starter")
        return (await campay.collect("p-1", 10, "237670000001", "Starter")).reference

    with closing(CampayClient(sandbox_process.settings())) as campay:
        reference = asyncio.run(collect(campay))
    sandbox_process.wait_for_output(f"transaction {reference}: SUCCESSFUL")
    assert all(line in sandbox_process.out.read_text() for line in format_table())
    assert "collect 10 XAF from 23767*****01: succeeds immediately" in sandbox_process.out.read_text()
    second = SandboxProcess(tmp_path, int(sandbox_process.words[3]), "second")
    second.start()
    assert second.wait() == 15
    assert second.err.read_text().splitlines()[-1] == "Use --port to choose a different port."
    assert sandbox_process.stop() == 0
    assert sandbox_process.err.read_text() == ""
    sandbox_process.start()
    sandbox_process.wait_for_output("transactions  2 from previous runs")
    assert sandbox_process.stop() == 0
