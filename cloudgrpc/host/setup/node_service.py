"""Run a node as a service, and upgrade it when the gateway tells it to.

The node tests each new release in a child process. If the gateway then orders the node to keep it, it becomes the "kept
release". If the child exits before that, or the machine loses power, the previous release runs again.

The service always starts the program that root installed, which then executes the kept release, if there is one. Kept
releases belong to the service user, and nothing else starts them. See `core.nodes.upgrades` for the orders and reports.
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
from cloudgrpc.core.nodes.offered_release import SCRIPT
from cloudgrpc.core.nodes.upgrades import UpgradeInstruction, UpgradeReport
from cloudgrpc.errors import CloudError, SetupFailed
from cloudgrpc.host.setup.releases import NAME, Releases
from cloudgrpc.host.setup.service_user import HOME, PROGRAM, UPGRADES_VARIABLE

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config

log = logging.getLogger(__name__)

# These environment variables are passed from one release to another, so their names must never change.
#
# Set for the kept release, so that it doesn't execute itself again.
KEPT_VARIABLE = "NODE_KEPT"
# The folder of the release being tested. Only set for that release.
TEST_RUN_VARIABLE = "NODE_TRIAL"
# The reason the last test run failed, for the previous release to report.
FAILURE_VARIABLE = "NODE_FAILURE"

# The total space needed for the download, its unpacked copy and the installed release.
REQUIRED_FREE_MB = 600
MAX_REASON_CHARS = 200


def run(config: Config, args: argparse.Namespace) -> None:
    """Run the node or execute its kept release, and test a new release when the gateway orders it.

    The kept release is the last one that passed its test run. Executing it replaces this process. Environment variables
    say whether this process is the kept release or one being tested, and why the last test run failed. After a test
    run, the installed program starts again and executes whichever release is now kept.
    """
    # Code sent by the server must never run as root.
    is_allowed = os.environ[UPGRADES_VARIABLE] == "yes" and os.geteuid() != 0
    is_kept_release = bool(os.environ.pop(KEPT_VARIABLE, ""))
    test_folder = os.environ.pop(TEST_RUN_VARIABLE, "")
    failure = os.environ.pop(FAILURE_VARIABLE, "")

    # Downloaded releases go in a folder named after the installed program's mtime. When root installs another program,
    # the name changes, so the old kept release is no longer used.
    releases = Releases(HOME / "upgrades" / args.node_id / str(PROGRAM.stat().st_mtime_ns))
    if is_allowed and not is_kept_release and not test_folder:
        _exec_kept_release(releases, failure)

    # This import is slow, and isn't needed if the process executes another release.
    from cloudgrpc.node import role

    stage = _get_initial_stage(is_allowed=is_allowed, is_testing_upgrade=bool(test_folder), has_failed=bool(failure))
    upgrader = NodeUpgrader(releases, UpgradeReport(stage=stage, reason=failure), Path(test_folder))
    role.run(config, args, upgrader)

    if upgrader.may_switch:
        exit_message = _test_release(upgrader.folder, rules.TEST_TIMEOUT_FACTOR * config.cluster.offline_after_s)
        was_kept = releases.resolve_link() == upgrader.folder
        _exec_program(PROGRAM, {FAILURE_VARIABLE: "" if was_kept else exit_message})


def _exec_kept_release(releases: Releases, failure: str) -> None:
    """Replace this process with the kept release. Return if there isn't one or it can't be started."""
    kept = releases.resolve_link()
    if kept is not None:
        # This can fail if, for example, that release's Python is no longer installed.
        with suppress(OSError):
            _exec_program(kept / NAME, {KEPT_VARIABLE: "yes", FAILURE_VARIABLE: failure})


def _get_initial_stage(*, is_allowed: bool, is_testing_upgrade: bool, has_failed: bool) -> str:
    if is_testing_upgrade:
        return rules.TRYING
    if has_failed:
        return rules.FAILED
    return rules.ALLOWED if is_allowed else rules.REFUSED


class NodeUpgrader:
    """Follows the gateway's upgrade orders while the node is running.

    `folder` is the folder of the release that's ready or being tested.
    """

    def __init__(self, releases: Releases, report: UpgradeReport, folder: Path) -> None:
        self.report = report
        self.folder = folder
        self.may_switch = False
        self._releases = releases
        self._downloads = releases.root.with_name("downloads")
        self._instruction = UpgradeInstruction(step="", version="", command="")
        self._heard = asyncio.Event()
        self._fetched_version = ""
        self._is_cleaned_up = False

    def receive_order(self, instruction: UpgradeInstruction) -> None:
        self._instruction = instruction
        self._heard.set()

    async def run(self) -> None:
        """Follow each order, and return when the node has to stop: before a test run, or at the end of one."""
        must_stop = False
        while not must_stop:
            await self._heard.wait()
            self._heard.clear()
            if self.report.stage == rules.TRYING:
                must_stop = self._follow_during_test(self._instruction)
            elif self._instruction.step:
                must_stop = await self._follow(self._instruction)
            else:
                await self._reset()

    def _follow_during_test(self, instruction: UpgradeInstruction) -> bool:
        """Return whether the test run is over. It continues as long as the gateway repeats its order to switch."""
        if instruction.step == rules.KEEP:
            self._releases.switch(self.folder)
        return instruction.step != rules.SWITCH

    async def _follow(self, instruction: UpgradeInstruction) -> bool:
        """Download the ordered version if necessary, and return whether the node should stop to test it.

        This only sets `may_switch`; the test run starts after the node has stopped. Nothing happens if the node's
        upgrade has failed or its owner doesn't allow upgrades.
        """
        self._is_cleaned_up = False
        stage = self.report.stage
        if stage in {rules.ALLOWED, rules.READY} and instruction.version != self._fetched_version:
            # Heartbeats continue during the download, and mustn't report the node as ready.
            self.report = UpgradeReport(stage=rules.ALLOWED)
            self._fetched_version = instruction.version
            self.report = await self._fetch(instruction.command)
        elif stage == rules.READY and instruction.step == rules.SWITCH:
            self.may_switch = True
        return self.may_switch

    async def _reset(self) -> None:
        """Reset the upgrade state when the gateway has no orders. By now, it has recorded any failure."""
        is_refused = self.report.stage == rules.REFUSED
        self.report = UpgradeReport(stage=rules.REFUSED if is_refused else rules.ALLOWED)
        self._fetched_version = ""
        if not self._is_cleaned_up:
            await asyncio.to_thread(self._clean_up)
            self._is_cleaned_up = True

    async def _fetch(self, command: str) -> UpgradeReport:
        """Download and install a release without running it, and return a report of the result.

        `command` is the shell command from the gateway that downloads the install script and verifies its checksum. A
        failure produces a FAILED report, which is sent to the gateway with the next heartbeat.
        """
        try:
            self._downloads.mkdir(parents=True, exist_ok=True)
            if shutil.disk_usage(self._downloads).free < REQUIRED_FREE_MB * 1_000_000:
                return _build_failure_report(f"{REQUIRED_FREE_MB} MB of free space is required in {HOME}")
            # The script verifies its download and points the symlink "release" at it.
            script = f"{command} && exec sh {SCRIPT} --fetch"
            shell = await asyncio.create_subprocess_shell(script, cwd=self._downloads, stderr=subprocess.PIPE)
            _, errors = await shell.communicate()
            if shell.returncode:
                return _build_failure_report(_get_last_line(errors))
            self.folder = await asyncio.to_thread(self._releases.add, (self._downloads / "release").resolve())
        except SetupFailed as error:
            return _build_failure_report(str(error.facts["reason"]))
        except (OSError, CloudError) as error:
            return _build_failure_report(str(error))
        return UpgradeReport(stage=rules.READY)

    def _clean_up(self) -> None:
        """Delete downloads, releases that weren't kept, and releases from before root installed this program."""
        for folder in self._releases.root.parent.glob("*"):
            if folder != self._releases.root:
                shutil.rmtree(folder, ignore_errors=True)
        with suppress(OSError):
            self._releases.prune()


def _test_release(folder: Path, timeout_s: float) -> str:
    """Run the release in `folder` as this node in a child process, until it exits or `timeout_s` elapses.

    The returned message always describes a failure. The child also exits after a successful test run, so the caller
    only reports the message if the child didn't make itself the kept release.
    """
    command = [str(folder / NAME), *sys.argv[1:], "--exit-with-parent"]
    # The child exits when its standard input closes. The pipe's write end stays open as long as this program runs.
    stdin_pipe, _ = os.pipe()
    try:
        result = subprocess.run(  # noqa: S603 - the holder has allowed upgrades from the server
            command,
            env=_build_environment({TEST_RUN_VARIABLE: str(folder)}),
            stdin=stdin_pipe,
            stderr=subprocess.PIPE,
            timeout=timeout_s,
            check=False,
        )
    except subprocess.TimeoutExpired as error:
        return (
            f"the new release didn't reach the gateway within {timeout_s:.0f} s: {_get_last_line(error.stderr or b'')}"
        )
    except OSError as error:
        return f"the new release failed to start: {error.strerror}"
    return f"the new release exited with code {result.returncode}: {_get_last_line(result.stderr)}"


def _exec_program(program: Path, variables: dict[str, str]) -> NoReturn:
    """Replace this process with another program, passing the same arguments."""
    sys.stdout.flush()
    os.execve(program, [str(program), *sys.argv[1:]], _build_environment(variables))  # noqa: S606


def _build_environment(variables: dict[str, str]) -> dict[str, str]:
    # Without PYINSTALLER_RESET_ENVIRONMENT, another release's executable would use this release's libraries.
    return {**os.environ, **variables, "PYINSTALLER_RESET_ENVIRONMENT": "1"}


def _build_failure_report(reason: str) -> UpgradeReport:
    log.warning("upgrade failed: %s", reason)
    return UpgradeReport(stage=rules.FAILED, reason=reason)


def _get_last_line(output: bytes) -> str:
    """Return the last line of error output, made safe for a report or an environment variable."""
    text = output.decode(errors="replace").replace("\0", "").strip()
    last_line = text.rpartition("\n")[2]
    return last_line[:MAX_REASON_CHARS] or "no error message"
