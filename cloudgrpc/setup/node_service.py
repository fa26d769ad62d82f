"""Run the node of a service, and upgrade it on the gateway's orders.

The service always starts the program that root installed, which hands over to the release that the node has kept.
Such releases belong to the services' user, and nothing else starts them.

A new release is tried as a child process. If it ends without being kept, or the machine loses power, the earlier
release runs again. `core.nodes.upgrades` explains the orders and reports.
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

# One release starts another with these environment variables, so they can never change.
# This is set for the release that the node has kept, so that it does not hand over again.
KEPT = "NODE_KEPT"
# This is the folder of the release on trial, and is set only for that release.
TRIAL = "NODE_TRIAL"
# This says why the last trial failed, so that the earlier release can report it.
FAILURE = "NODE_FAILURE"

# The download, its unpacked copy and the installed release need this much together.
NEEDED_MB = 600
MAX_REASON_CHARS = 200


def run(config: Config, args: argparse.Namespace) -> None:
    """Run the node, or hand over to its kept release. Try a new release when the gateway orders it.

    The kept release is the last one that passed its trial. Handing over replaces this process. The environment says
    whether this process is that release, or one on trial, and why the last trial failed. After a trial, the installed
    program starts again, and hands over to whichever release is kept by then.
    """
    # What the server sends must never run as root.
    is_allowed = os.environ[UPGRADES] == "yes" and os.geteuid() != 0
    is_kept_release = bool(os.environ.pop(KEPT, ""))
    trial_folder = os.environ.pop(TRIAL, "")
    failure = os.environ.pop(FAILURE, "")

    # The folder is named after the installed program's time. So when root installs another one, no release is kept.
    releases = Releases(HOME / "upgrades" / args.node_id / str(PROGRAM.stat().st_mtime_ns))
    if is_allowed and not is_kept_release and not trial_folder:
        _hand_over_to_kept(releases, failure)

    # This import is slow, and a process that hands over does not need it.
    from cloudgrpc.servers.node import role

    stage = _first_stage(is_allowed=is_allowed, is_on_trial=bool(trial_folder), has_failed=bool(failure))
    upgrader = NodeUpgrader(releases, Report(stage=stage, reason=failure), Path(trial_folder))
    role.run(config, args, upgrader)

    if upgrader.may_switch:
        ending = _try(upgrader.folder, rules.TRIAL_SILENCES * config.cluster.offline_after_s)
        was_kept = releases.linked() == upgrader.folder
        _become(PROGRAM, {FAILURE: "" if was_kept else ending})


def _hand_over_to_kept(releases: Releases, failure: str) -> None:
    """Replace this process by the kept release. Return if there is none, or if it cannot be started."""
    kept = releases.linked()
    if kept is not None:
        # For example, the system may have lost the Python of that release.
        with suppress(OSError):
            _become(kept / NAME, {KEPT: "yes", FAILURE: failure})


def _first_stage(*, is_allowed: bool, is_on_trial: bool, has_failed: bool) -> str:
    if is_on_trial:
        return rules.TRYING
    if has_failed:
        return rules.FAILED
    return rules.ALLOWED if is_allowed else rules.REFUSED


class NodeUpgrader:
    """Follow the gateway's orders while the node serves. `folder`: of the release that is ready, or on trial."""

    def __init__(self, releases: Releases, report: Report, folder: Path) -> None:
        self.report = report
        self.folder = folder
        self.may_switch = False
        self._releases = releases
        self._downloads = releases.root.with_name("downloads")
        self._order = Order(step="", version="", command="")
        self._heard = asyncio.Event()
        self._fetched_version = ""
        self._is_tidy = False

    def hear(self, order: Order) -> None:
        self._order = order
        self._heard.set()

    async def run(self) -> None:
        """Follow each order, and return when the node must stop: before a trial, and at its end."""
        must_stop = False
        while not must_stop:
            await self._heard.wait()
            self._heard.clear()
            if self.report.stage == rules.TRYING:
                must_stop = self._follow_on_trial(self._order)
            elif self._order.step:
                must_stop = await self._follow(self._order)
            else:
                await self._rest()

    def _follow_on_trial(self, order: Order) -> bool:
        """Return whether the trial is over. It goes on while the gateway repeats its order to switch."""
        if order.step == rules.KEEP:
            self._releases.switch(self.folder)
        return order.step != rules.SWITCH

    async def _follow(self, order: Order) -> bool:
        """Fetch the ordered version if that is not done yet. Return whether to stop and try it.

        This only sets `may_switch`. The trial itself begins after the node has stopped. A node whose upgrade has
        failed, or whose holder refuses upgrades, does nothing.
        """
        self._is_tidy = False
        stage = self.report.stage
        if stage in {rules.ALLOWED, rules.READY} and order.version != self._fetched_version:
            # Heartbeats go on during the download, and must not call the node ready.
            self.report = Report(stage=rules.ALLOWED)
            self._fetched_version = order.version
            self.report = await self._fetch(order.command)
        elif stage == rules.READY and order.step == rules.SWITCH:
            self.may_switch = True
        return self.may_switch

    async def _rest(self) -> None:
        """Forget the last upgrade, because the gateway orders nothing. It has recorded any failure by now."""
        is_refused = self.report.stage == rules.REFUSED
        self.report = Report(stage=rules.REFUSED if is_refused else rules.ALLOWED)
        self._fetched_version = ""
        if not self._is_tidy:
            await asyncio.to_thread(self._tidy)
            self._is_tidy = True

    async def _fetch(self, command: str) -> Report:
        """Download and install a release, without running it. Return the report of the result.

        `command` is the gateway's shell line that downloads the installing script and verifies its checksum. A failure
        becomes a FAILED report, which the next heartbeat carries to the gateway.
        """
        try:
            self._downloads.mkdir(parents=True, exist_ok=True)
            if shutil.disk_usage(self._downloads).free < NEEDED_MB * 1_000_000:
                return _failed(f"{NEEDED_MB} MB of free space is required in {HOME}")
            # The script verifies what it downloads, and names it by the link "release".
            script = f"{command} && exec sh {SCRIPT} --fetch"
            shell = await asyncio.create_subprocess_shell(script, cwd=self._downloads, stderr=subprocess.PIPE)
            _, errors = await shell.communicate()
            if shell.returncode:
                return _failed(_last_line(errors))
            self.folder = await asyncio.to_thread(self._releases.add, (self._downloads / "release").resolve())
        except SetupFailed as error:
            return _failed(str(error.facts["reason"]))
        except (OSError, CloudError) as error:
            return _failed(str(error))
        return Report(stage=rules.READY)

    def _tidy(self) -> None:
        """Delete the downloads, the releases from before root installed this program, and those that were not kept."""
        for folder in self._releases.root.parent.glob("*"):
            if folder != self._releases.root:
                shutil.rmtree(folder, ignore_errors=True)
        with suppress(OSError):
            self._releases.prune()


def _try(folder: Path, patience_s: float) -> str:
    """Run the release in `folder` as this node, in a child process, until it ends or `patience_s` have passed.

    The child also ends after a successful trial. So the returned sentence always describes a failure, and the caller
    reports it only if the child has not made its release the kept one.
    """
    command = [str(folder / NAME), *sys.argv[1:], "--exit-with-parent"]
    # The child stops when its input ends. The pipe's other end stays open for as long as this program runs.
    lifeline, _ = os.pipe()
    try:
        done = subprocess.run(  # noqa: S603 - the holder has allowed upgrades from the server
            command,
            env=_environment({TRIAL: str(folder)}),
            stdin=lifeline,
            stderr=subprocess.PIPE,
            timeout=patience_s,
            check=False,
        )
    except subprocess.TimeoutExpired as error:
        return f"the new release didn't reach the gateway within {patience_s:.0f} s: {_last_line(error.stderr or b'')}"
    except OSError as error:
        return f"the new release failed to start: {error.strerror}"
    return f"the new release exited with code {done.returncode}: {_last_line(done.stderr)}"


def _become(program: Path, variables: dict[str, str]) -> NoReturn:
    """Replace this process by another program with the same arguments."""
    sys.stdout.flush()
    os.execve(program, [str(program), *sys.argv[1:]], _environment(variables))  # noqa: S606


def _environment(variables: dict[str, str]) -> dict[str, str]:
    # Without the last variable, another release's executable would use the libraries of this one.
    return {**os.environ, **variables, "PYINSTALLER_RESET_ENVIRONMENT": "1"}


def _failed(reason: str) -> Report:
    log.warning("upgrade failed: %s", reason)
    return Report(stage=rules.FAILED, reason=reason)


def _last_line(output: bytes) -> str:
    """Return the end of a program's errors, in a form that fits into a report and into an environment variable."""
    text = output.decode(errors="replace").replace("\0", "").strip()
    last_line = text.rpartition("\n")[2]
    return last_line[:MAX_REASON_CHARS] or "no error message"
