"""Run the node of a service, and upgrade it on the gateway's orders.

The service always starts the program that root installed, which hands over to the release that the node has kept.
Such releases belong to the services' user, and nothing else starts them.
"""

from __future__ import annotations

import asyncio
import logging
import os
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from cloudgrpc.core.nodes import upgrades as rules
from cloudgrpc.core.nodes.offer import SCRIPT
from cloudgrpc.core.nodes.upgrades import Order, Report
from cloudgrpc.errors import CloudError, SetupFailed
from cloudgrpc.setup.releases import NAME, Releases
from cloudgrpc.setup.service_user import HOME, PROGRAM, UPGRADES

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config

log = logging.getLogger(__name__)

# Variables with which one release starts another, so they can never change.
KEPT = "NODE_KEPT"
TRIAL = "NODE_TRIAL"
FAILURE = "NODE_FAILURE"
NEEDED_MB = 600  # the download, its unpacked copy and the release


def run(config: Config, args: argparse.Namespace) -> None:
    is_allowed = os.environ[UPGRADES] == "yes" and os.geteuid() != 0
    kept, trial, failure = (os.environ.pop(name, "") for name in (KEPT, TRIAL, FAILURE))
    # When root installs another program, the node begins with an empty folder.
    releases = Releases(HOME / "upgrades" / args.node_id / str(PROGRAM.stat().st_mtime_ns))
    current = releases.linked() if is_allowed and not (kept or trial) else None
    if current:
        with suppress(OSError):  # for example, the system has lost the Python of that release
            _become(current / NAME, {KEPT: "yes", FAILURE: failure})
    from cloudgrpc.servers.node import role

    if trial:
        stage = rules.TRYING
    elif failure:
        stage = rules.FAILED
    else:
        stage = rules.ALLOWED if is_allowed else rules.REFUSED
    upgrader = NodeUpgrader(releases, Report(stage=stage, reason=failure), Path(trial))
    role.run(config, args, upgrader)
    if upgrader.may_switch:
        failure = _try(upgrader.folder, rules.TRIAL_SILENCES * config.cluster.offline_after_s)
        _become(PROGRAM, {FAILURE: "" if releases.linked() == upgrader.folder else failure})


class NodeUpgrader:
    """Follow the gateway's orders while the node serves. `folder`: of the release that is ready, or on trial."""

    def __init__(self, releases: Releases, report: Report, folder: Path) -> None:
        self.report = report
        self.folder = folder
        self.may_switch = False
        self._releases = releases
        self._downloads = releases.root.with_name("downloads")
        self._order = Order("", "", "")
        self._heard = asyncio.Event()

    def hear(self, order: Order) -> None:
        self._order = order
        self._heard.set()

    async def run(self) -> None:
        fetched = ""
        is_tidy = False
        while await self._heard.wait():
            self._heard.clear()
            order = self._order
            stage = self.report.stage
            if stage == rules.TRYING:
                if order.step == rules.KEEP:
                    self._releases.switch(self.folder)
                if order.step != rules.SWITCH:
                    return
            elif not order.step:
                self.report = Report(stage=stage if stage == rules.REFUSED else rules.ALLOWED)
                fetched = ""
                if not is_tidy:
                    await asyncio.to_thread(self._tidy)
            elif stage in {rules.ALLOWED, rules.READY} and order.version != fetched:
                self.report = Report(stage=rules.ALLOWED)
                fetched = order.version
                self.report = await self._fetch(order.command)
            elif stage == rules.READY and order.step == rules.SWITCH:
                self.may_switch = True
                return
            is_tidy = not order.step

    async def _fetch(self, command: str) -> Report:
        try:
            self._downloads.mkdir(parents=True, exist_ok=True)
            if shutil.disk_usage(self._downloads).free < NEEDED_MB * 1_000_000:
                return _failed(f"it needs {NEEDED_MB} MB free in {HOME}")
            script = f"{command} && exec sh {SCRIPT} --fetch"
            shell = await asyncio.create_subprocess_shell(script, cwd=self._downloads, stderr=subprocess.PIPE)
            errors = (await shell.communicate())[1]
            if shell.returncode:
                return _failed(_last_line(errors))
            self.folder = await asyncio.to_thread(self._releases.add, (self._downloads / "release").resolve())
        except (OSError, CloudError) as error:
            return _failed(str(error.facts["reason"] if isinstance(error, SetupFailed) else error))
        return Report(stage=rules.READY)

    def _tidy(self) -> None:
        for folder in set(self._downloads.parent.glob("*")) - {self._releases.root}:
            shutil.rmtree(folder, ignore_errors=True)
        with suppress(OSError):
            self._releases.prune()


def _try(folder: Path, patience_s: float) -> str:
    """Run a release as this node until it ends. Return the reason to report if it was not kept."""
    command = [folder / NAME, *sys.argv[1:], "--exit-with-parent"]
    (line, _) = os.pipe()
    try:
        options = {"env": _environment({TRIAL: str(folder)}), "stdin": line, "stderr": subprocess.PIPE}
        done = subprocess.run(command, timeout=patience_s, check=False, **options)  # type: ignore[call-overload]  # noqa: S603
    except subprocess.TimeoutExpired as error:
        return f"the new program did not reach the gateway in {patience_s:.0f} s: {_last_line(error.stderr or b'')}"
    except OSError as error:
        return f"the new program does not start: {error.strerror}"
    return f"the new program ended with exit code {done.returncode}: {_last_line(done.stderr)}"


def _become(program: Path, variables: dict[str, str]) -> NoReturn:
    sys.stdout.flush()
    os.execve(program, [str(program), *sys.argv[1:]], _environment(variables))  # noqa: S606


def _environment(variables: dict[str, str]) -> dict[str, str]:
    return {**os.environ, **variables, "PYINSTALLER_RESET_ENVIRONMENT": "1"}


def _failed(reason: str) -> Report:
    log.warning("the upgrade failed: %s", reason)
    return Report(stage=rules.FAILED, reason=reason)


def _last_line(output: bytes) -> str:
    return output.decode(errors="replace").replace("\0", "").strip().rpartition("\n")[2][:200] or "it gave no reason"
