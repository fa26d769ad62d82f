"""Test the live dashboard against a real gateway: keyboard shortcuts, terminal sizes and lost connections."""

from __future__ import annotations

import asyncio
import fcntl
import os
import pty
import struct
import subprocess
import sys
import termios
from typing import TYPE_CHECKING

import pytest
from textual.widgets import Input

from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.dashboard.app import Dashboard
from cloudgrpc.client.admin.dashboard.events_page import EventsPage
from cloudgrpc.client.admin.dashboard.poller import POLL_INTERVAL_S
from cloudgrpc.client.session import Gateway
from cloudgrpc.errors import AdminKeyWrong, Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_args, admin_key
from support.clients.shell_user import ShellTerminal
from support.clients.terminal_screen import TerminalScreen
from support.clusters.settings import UNHURRIED
from support.processes.program import PATIENCE_S
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from textual.pilot import Pilot

    from cloudgrpc.errors import CloudError
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

SMALL, LARGE = (80, 24), (140, 45)
MB = 1 << 20


@pytest.fixture(scope="module")
def server(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    cluster = make_shared_cluster(nodes=3, **UNHURRIED)
    alice = cluster.enroll("alice@example.org", "Alice Miller")
    alice.upload("holiday.jpg", os.urandom(5 * MB))
    cluster.enroll("bob@example.org", "Bob Baker")
    return cluster


class HeadlessDashboard:
    """A driver for a headless dashboard, with methods to press keys and read the screen."""

    def __init__(self, pilot: Pilot[CloudError | None]) -> None:
        self.pilot = pilot

    @property
    def app(self) -> Dashboard:
        assert isinstance(self.pilot.app, Dashboard)
        return self.pilot.app

    @property
    def text(self) -> str:
        return "\n".join(strip.text.rstrip() for strip in self.app.screen._compositor.render_strips())

    async def press(self, *keys: str) -> None:
        await self.pilot.press(*keys)

    async def type(self, words: str) -> None:
        """Wait for an input field and set its value directly, because each key press would take 0.1 s."""
        await async_wait_until(
            lambda: isinstance(self.app.focused, Input), "an input field", describe=lambda: self.text
        )
        self.app.focused.value = words

    async def wait(self, *words: str) -> str:
        """Wait until the screen shows all the given strings, then return the screen's text."""
        await async_wait_until(lambda: all(word in self.text for word in words), str(words), describe=lambda: self.text)
        return self.text

    async def wait_gone(self, words: str) -> None:
        await async_wait_until(lambda: words not in self.text, f"{words!r} going", describe=lambda: self.text)

    async def choose(self, text: str, down: int = 0) -> None:
        await self.wait(text)
        await self.press(*["down"] * down, "enter")

    def assert_fits(self) -> None:
        width, height = self.app.size
        lines = self.text.split("\n")
        assert len(lines) == height
        assert max(map(len, lines)) <= width
        assert lines[-1].startswith("s Status"), "the keys stay in sight"


def run_dashboard(
    cluster: LocalCluster,
    script: Callable[[HeadlessDashboard], Awaitable[None]],
    size: tuple[int, int] = SMALL,
    key: str = "",
) -> CloudError | None:
    """Run the dashboard while `script` drives it. Return the error it exited with, or None."""

    async def run() -> CloudError | None:
        with Gateway(cluster.address) as gateway:
            effective_key = key or admin_key(cluster)
            app = Dashboard(AdminClient(gateway, effective_key))
            async with app.run_test(size=size) as pilot:
                await script(HeadlessDashboard(pilot))
            return app.return_value

    return asyncio.run(run())


def test_each_shortcut_opens_its_view(server: LocalCluster) -> None:
    async def script(seen: HeadlessDashboard) -> None:
        await seen.wait("HEALTHY")
        await seen.press("u")
        await seen.wait("alice@example.org", "5.0 MB of 1.0 GB", "Bob Baker")
        await seen.press("slash")
        await seen.type("miller")
        await seen.press("enter")
        await seen.wait_gone("bob@example.org")
        await seen.press("enter")
        await seen.wait("User alice@example.org", "1 file", "holiday.jpg", "Active sessions")
        await seen.press("n")
        await seen.wait("Health", "Latency", "node1", "node2", "node3")
        await seen.press("down", "enter")
        await seen.wait("Node node2", "Accepts data  yes", "never scrubbed", "Auto cleanup")
        await seen.press("escape")
        await seen.wait("node3")
        await seen.press("d")
        await seen.wait("Enter an email address or account ID")
        await seen.type("bob@example.org")
        await seen.press("enter")
        await seen.wait("User bob@example.org", "0 files")
        await seen.press("d")
        await seen.type("nobody@example.org")
        await seen.press("enter")
        await seen.wait("Account nobody@example.org doesn't exist")
        await seen.press("p")
        await seen.wait("can't buy storage", "Needs attention", "nothing")
        await seen.press("e")
        await seen.wait("account.enrolled", "file.uploaded")
        await seen.press("slash")
        await seen.type("node.")
        await seen.press("enter")
        await seen.wait("Events of type node.", "node1 joined", "node3 joined")
        await seen.wait_gone("account.enrolled")
        await seen.press("slash")
        await seen.type("sense")
        await seen.press("enter")
        await seen.wait("unknown event type")
        await seen.press("question_mark")
        await seen.wait("pause or resume monitoring", "refresh now")
        await seen.press("escape", "s")
        await seen.wait("Pool used", "Allocated")
        await seen.press("q")

    assert run_dashboard(server, script) is None


@pytest.mark.parametrize("size", [SMALL, LARGE], ids=["80x24", "140x45"])
def test_every_page_fits_the_terminal(server: LocalCluster, size: tuple[int, int]) -> None:
    async def script(seen: HeadlessDashboard) -> None:
        await seen.wait(
            "HEALTHY", server.address, "live", "of 6.0 GB", "2 complete, 0 with", "2 users, 2 sessions", "0 B/s"
        )
        await seen.wait("node3  online", "file.uploaded", "/holiday.jpg was uploaded")
        seen.assert_fits()
        for key, words in [
            ("u", ["alice@example.org", "5.0 MB of 1.0 GB", "Bob Baker"]),
            ("n", ["Health", "Latency", "node3"]),
            ("p", ["Needs attention", "nothing"]),
            ("e", ["account.enrolled", "file.uploaded", "node3 joined"]),
        ]:
            await seen.press(key)
            await seen.wait(*words)
            seen.assert_fits()

    assert run_dashboard(server, script, size) is None


def test_dashboard_reconnects_after_gateway_restart_without_losing_events(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=1)
    alice = cluster.enroll("alice@example.org")
    _make_folders(alice, "before")

    async def script(seen: HeadlessDashboard) -> None:
        await seen.wait("live", "/before-2")
        await asyncio.to_thread(cluster.kill_gateway)
        screen_text = await seen.wait("reconnecting", "Can't reach a gateway")
        assert "as of " in screen_text
        assert "1 user, 1 session" in screen_text, "the last known figures stay"
        assert seen.app.query("ContentSwitcher.-stale"), "and are greyed"
        await asyncio.to_thread(cluster.start_gateway)
        await asyncio.to_thread(_make_folders, alice, "after")
        await seen.wait("live", "/after-2")
        await seen.wait_gone("Can't reach a gateway")
        assert not seen.app.query("ContentSwitcher.-stale")
        ids = [event.event_id for event in seen.app.query_one(EventsPage)._all]
        assert ids == list(range(1, len(ids) + 1)), "none is lost, none comes twice"

    assert run_dashboard(cluster, script) is None


def test_repair_events_are_collapsed_unless_filtered_by_type(server: LocalCluster) -> None:
    copy_events = [
        pb.SystemEvent(
            event_id=1_000_000 + number,
            event_type="copy.made",
            timestamp="2026-11-23T12:00:00.000Z",
            node_id=f"node{1 + number % 2}",
            message=f"chunk {number} was copied",
        )
        for number in range(2000)
    ]

    async def script(seen: HeadlessDashboard) -> None:
        await seen.wait("file.uploaded")
        await seen.press("e")
        page = seen.app.query_one(EventsPage)
        page.handle_events(copy_events[:-2])
        page.handle_events(copy_events[-2:])
        await seen.wait("account.enrolled", "1,000 times on node1, latest: chunk 1998", "1,000 times on node2")
        await seen.press("slash")
        await seen.type("copy.")
        await seen.press("enter")
        await seen.wait("chunk 1996 was copied", "chunk 1997 was copied", "chunk 1999 was copied")
        await seen.wait_gone("times")

    assert run_dashboard(server, script) is None


def without_clock(text: str) -> tuple[str, str]:
    """Return what must not change while paused: the "as of" time and every line except the first."""
    head, _, rest = text.partition("\n")
    return head.partition("PAUSED as of ")[2][: len("12:34:56")], rest


def test_screen_does_not_update_while_monitoring_is_paused(server: LocalCluster) -> None:
    alice = server.login("alice@example.org")

    async def script(seen: HeadlessDashboard) -> None:
        await seen.wait("live", "HEALTHY")
        server.pause("gateway")
        try:
            await seen.pilot.pause(POLL_INTERVAL_S + 0.5)
            await seen.press("m")
            before = without_clock(await seen.wait("PAUSED as of ", "m Resume"))
        finally:
            server.resume("gateway")  # responses to earlier requests only arrive now
        await asyncio.to_thread(alice.upload, "paused.bin", b"meanwhile")
        await seen.pilot.pause(POLL_INTERVAL_S + 0.5)
        assert without_clock(seen.text) == before, "all but the clock"
        while "2 files" not in seen.text:  # the first response may still have the old count
            await seen.press("r")
        await seen.wait("PAUSED", "2 files")
        assert "paused.bin" not in seen.text
        await seen.press("m")
        await seen.wait("live", "/paused.bin was uploaded")

    assert run_dashboard(server, script) is None


def test_dashboard_exits_when_admin_key_is_rejected(server: LocalCluster) -> None:
    async def script(seen: HeadlessDashboard) -> None:
        await async_wait_until(lambda: not seen.app.is_running or seen.app.return_value is not None)

    assert isinstance(run_dashboard(server, script, key="another-key-of-another-gateway"), AdminKeyWrong)


def test_dashboard_runs_full_screen_in_real_terminal_and_exits_cleanly(server: LocalCluster, tmp_path: Path) -> None:
    command = [sys.executable, "-m", "cloudgrpc", *admin_args(server)]
    terminal = ShellTerminal(command, tmp_path, {**server.environment(), "TERM": "xterm-256color"})
    screen = TerminalScreen(terminal)
    try:
        screen.wait("HEALTHY")
        screen.wait("node3")
        screen.wait("q Exit")
        terminal.send("n")
        screen.wait("Latency")
        terminal.send("q")
        assert terminal.wait_for_exit() == Exit.OK
    finally:
        terminal._process.kill()  # don't leave the process running if the test fails


def test_wrong_admin_key_prints_error_in_terminal(server: LocalCluster, tmp_path: Path) -> None:
    environment = {**server.environment(), "ADMIN_KEY": "another-key-of-another-gateway"}
    terminal = ShellTerminal([sys.executable, "-m", "cloudgrpc", *admin_args(server)], tmp_path, environment)
    terminal.expect_exact("This admin key isn't valid.")
    assert terminal.wait_for_exit() == Exit.NOT_SIGNED_IN


def test_dashboard_exits_when_terminal_closes_without_signal(server: LocalCluster, tmp_path: Path) -> None:
    master_fd, slave_fd = pty.openpty()
    fcntl.ioctl(slave_fd, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
    process = subprocess.Popen(
        [sys.executable, "-m", "cloudgrpc", *admin_args(server)],
        cwd=tmp_path,
        env={**server.environment(), "TERM": "xterm-256color"},
        stdin=slave_fd,
        stdout=slave_fd,
        stderr=slave_fd,
        start_new_session=True,  # with no controlling terminal, closing the pty sends no signal
    )
    try:
        os.close(slave_fd)
        seen = b""
        while b"HEALTHY" not in seen:
            seen += os.read(master_fd, 1 << 16)
        os.close(master_fd)
        process.wait(PATIENCE_S)
    finally:
        process.kill()


def _make_folders(person: GrpcUser, name: str) -> None:
    for number in range(3):
        person.mkdir(f"{name}-{number}")


def test_actions_on_selected_node_or_user_require_confirmation(server: LocalCluster) -> None:
    async def script(seen: HeadlessDashboard) -> None:
        await seen.wait("node3")
        await seen.press("n", "down")
        for question, down, draining in [
            ("Drain this node?", 0, []),
            ("Drain this node?", 1, [("node2",)]),
            ("Stop draining this node?", 1, []),
        ]:
            await seen.press("a")
            await seen.choose("node2 at")
            await seen.choose(question, down)
            await seen.wait_gone("Esc to close")
            assert server.rows("SELECT node_id FROM node WHERE draining_at IS NOT NULL") == draining
        await seen.press("u")
        await seen.wait("Bob Baker")
        await seen.press("slash")
        await seen.type("baker")
        await seen.wait_gone("Alice Miller")
        await seen.press("enter", "a")
        await seen.choose("Change quota")
        for typed, shown in [("5", "5 is missing a unit"), ("-512MB", "(Bob Baker): 1.0 GB -> 512")]:
            await seen.type(typed)
            await seen.press("enter")
            await seen.wait(shown)
        await seen.choose("Change the quota?", 1)
        await seen.wait("0 B of 512")

    assert run_dashboard(server, script) is None
