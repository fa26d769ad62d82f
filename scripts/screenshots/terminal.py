"""Take the manual's screenshots of a shell session, and of the dashboard just after a node has failed."""

from __future__ import annotations

import asyncio
import io
import os
import re
import termios
import time
from contextlib import closing
from typing import TYPE_CHECKING, Any

import pyte
from rich.console import Console
from rich.style import Style
from rich.terminal_theme import TerminalTheme
from rich.text import Text

from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.dashboard.app import Dashboard
from cloudgrpc.client.session import Gateway
from screenshots.demo import FULL_PRICE_LIMIT_XAF, MB, PAYING_PHONE, enroll_users, save_recovery_kit
from support.clients.admin_cli import admin, admin_key
from support.clients.shell_user import ShellUser
from support.clients.terminal_screen import COLUMNS, TerminalScreen
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.runs.waiting import async_wait_until
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

# Tall enough to fit the whole session.
LINES = 80

SESSION = [
    'enroll alice@example.org "Alice Ndi"',
    "upload -r holidays",
    "cd holidays",
    "ls",
    "upload plan.txt",
    "versions plan.txt",
    "share bob@example.org . --until 2099-12-31",
    "storage",
]
# The screenshot ends at the last line that contains this text.
LAST_LINE_MARKER = "free "
# Background and text colour, then black, red, green, yellow, blue, magenta, cyan and white.
THEME = TerminalTheme(
    (16, 21, 31),
    (220, 223, 228),
    [
        (16, 21, 31),
        (255, 107, 107),
        (106, 226, 141),
        (255, 214, 102),
        (130, 170, 255),
        (199, 146, 234),
        (95, 215, 175),
        (220, 223, 228),
    ],
)
# Maps pyte's colour names to rich's.
COLOURS = {"default": None, "brown": "yellow"}

DASHBOARD_SIZE = (120, 34)
# The text that precedes the repair's remaining time in the SVG file.
REPAIR_TIME = ",&#160;about&#160;"
# The repair must be slow enough to appear in the screenshot.
SLOW_REPAIR: dict[str, Any] = {"upkeep_repair_mib_s": 4, "upkeep_grace_s": 3600}


class ColouredScreen(pyte.Screen):
    """A terminal screen that also records dim text.

    pyte does not support dim text, so this class stores it as blinking text, which the shell never prints.
    """

    def select_graphic_rendition(self, *attributes: int) -> None:
        super().select_graphic_rendition(*([5] if attributes == (2,) else attributes))


class Session(TerminalScreen):
    """A session at the shell's prompt, recorded with its colours."""

    def __init__(self, person: ShellUser) -> None:
        super().__init__(person.terminal())
        termios.tcsetwinsize(self.terminal.child_fd, (LINES, COLUMNS))
        self._screen = ColouredScreen(COLUMNS, LINES)
        self._stream = pyte.Stream(self._screen)

    def answer(self, line: str, prompt: str = ">") -> None:
        """Type a line, and wait for the next prompt."""
        self.terminal.send(f"{line}\r")
        self._wait(lambda: f" {line}\n" in self.text and self.last_line.endswith(prompt), f"{prompt} after {line}")

    def lines(self) -> list[Text]:
        return [self._line(row) for row in range(len(self.text.splitlines()))]

    def _line(self, row: int) -> Text:
        line = Text()
        for column in range(COLUMNS):
            cell = self._screen.buffer[row][column]
            colour = COLOURS.get(cell.fg, cell.fg)
            line.append(cell.data, Style(color=colour, bold=cell.bold, dim=cell.blink))
        line.rstrip()
        return line


def draw_shell(folder: Path) -> str:
    with closing(LocalCluster(folder / "cluster", nodes=2, **IDLE)) as cluster:
        alice = ShellUser(cluster.start(), folder)
        for name, size in {"beach.jpg": 2_411_724, "boat.jpg": 1_800_000}.items():
            alice.write(f"holidays/{name}", bytes(size))
        alice.write("holidays/plan.txt", b"Monday: the beach.\n")
        alice.write("plan.txt", b"Monday: the mountain.\n")
        session = Session(alice)
        session.wait("not signed in>")
        session.answer(SESSION[0], "Code:")
        session.answer(alice.codes()[-1])
        for line in SESSION[1:]:
            session.answer(line)
        lines = [Text("$ cloudgrpc shell"), *session.lines()]
    last = max(number for number, line in enumerate(lines) if LAST_LINE_MARKER in line.plain)
    shown = lines[: last + 1]
    console = Console(record=True, file=io.StringIO(), width=max(len(line) for line in shown) + 1)
    for line in shown:
        console.print(line, soft_wrap=True)
    return console.export_svg(title="cloudgrpc shell", theme=THEME)


def draw_dashboard(folder: Path) -> str:
    with SandboxServer() as campay:
        settings: dict[str, Any] = {**SLOW_REPAIR, **campay.variables(demo_max_xaf=FULL_PRICE_LIMIT_XAF)}
        cluster = LocalCluster(folder, nodes=3, capacity_gb=5, **settings)
        with closing(cluster), Gateway(cluster.address) as gateway:
            cluster.start()
            save_recovery_kit(cluster)
            app = Dashboard(AdminClient(gateway, admin_key(cluster)))
            return asyncio.run(_capture_repair(app, cluster))


async def _capture_repair(app: Dashboard, cluster: LocalCluster) -> str:
    """Return a screenshot of the dashboard while the cluster is restoring a failed node's copies."""
    async with app.run_test(size=DASHBOARD_SIZE):
        await asyncio.to_thread(_simulate_activity, cluster)

        def picture() -> str:
            shown = app.export_screenshot(title="cloudgrpc admin")
            return shown if REPAIR_TIME in shown else ""

        return await async_wait_until(picture, "a repair", 60, cluster.tail)


def _simulate_activity(cluster: LocalCluster) -> None:
    """Create users, transfers and events, so that the dashboard has data. Then kill a node."""
    users = enroll_users(cluster)
    for megabytes in (9, 5):
        for user in users:
            _transfer(user, megabytes)
        time.sleep(15)
    users[0].buy(PAYING_PHONE)
    # For this number, the sandbox reports the wrong amount, so the payment needs an admin's attention.
    users[1].buy("237670000021")
    admin(cluster, "quota", "bob@example.org", "2GB", "--yes")
    cluster.programs["node2"].kill()


def _transfer(user: GrpcUser, megabytes: int) -> None:
    for number in range(3):
        file = user.upload(f"photo-{megabytes}-{number}.jpg", os.urandom(megabytes * MB))
        user.download(file.file_id)


def _remove_web_fonts(svg: str) -> str:
    """Remove the addresses of rich's fonts, because the manual loads nothing from other hosts."""
    return re.sub(r',\s*url\("https:[^;]*', "", svg)


def take(folder: Path) -> dict[str, bytes]:
    """Return the screenshots, keyed by file name. The temporary clusters store their data in `folder`."""
    return {
        "shell.svg": _remove_web_fonts(draw_shell(folder / "shell")).encode(),
        "dashboard.svg": _remove_web_fonts(draw_dashboard(folder / "dashboard")).encode(),
    }
