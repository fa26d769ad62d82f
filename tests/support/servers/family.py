"""A family's home setup: a fresh Debian machine with two data disks, a parent at its terminal, and a phone on its
network.

The machine only borrows Python from the test environment. The parent has the source tree from "Download ZIP" in their
home folder, and all settings are left as `setup` chooses them.
"""

from __future__ import annotations

import io
import json
import random
import re
import socket
import struct
import subprocess
import tempfile
import time
from contextlib import closing, suppress
from pathlib import Path

import pexpect
from PIL import Image

from support.clients.browser_tab import BrowserTab, launch_browser
from support.faults.namespaces import HOME_ADDRESS, Internet
from support.processes import recovery_sheet
from support.runs.waiting import wait_until
from support.servers.booted_machines import BootedMachine
from support.servers.machines import LOGIN, LOGIN_HOME, ROOT
from support.servers.world import ADMIN_EMAIL

TREE = f"{LOGIN_HOME}/cloudgrpc-main"
DISKS = ("/mnt/first", "/mnt/second")
DISK_GB = 4
LOCAL_NAME = "server.local"
MULTICAST_DNS = ("224.0.0.251", 5353)
PATIENCE_S = 600
BUILD_S = 1800
MAX_QUESTIONS = 12
# The parent accepts the defaults that `setup` suggests, except for these questions.
ANSWERS = {"Your email address": ADMIN_EMAIL, "Email address for your account": ADMIN_EMAIL, "Continue?": "y"}
# A prompt is a last line that ends with a colon, question mark or bracket and is waiting for input.
QUESTION = r"(?m)^[A-Z][^\r\n]*[:?\]] \Z"
SIGN_IN_LINK = r"http://\S+#\S+"


def readme_command() -> str:
    return re.search(r"`(sudo python3 [^`]*setup)`", (ROOT / "README.md").read_text())[1]


def take_photo(path: Path) -> Path:
    """Write a JPEG that's different for each file name. Random noise makes it as large as a real photo."""
    size = (2400, 1800)
    Image.frombytes("L", size, random.Random(path.name).randbytes(size[0] * size[1])).save(path, quality=90)
    return path


def type_at_terminal(server, line: str, answers: dict[str, str]) -> tuple[list[str], str]:
    """Run a command that must succeed, and return its prompts and its full output.

    The keys of `answers` are substrings of the prompts they answer. Any other prompt is answered with Enter.
    """
    program, *args = server.command(line)
    questions = []
    transcript = io.StringIO()
    with closing(pexpect.spawn(program, args, encoding="utf-8", timeout=BUILD_S, dimensions=(50, 400))) as screen:
        screen.logfile_read = transcript
        while screen.expect([pexpect.EOF, recovery_sheet.CODE_PATTERN, QUESTION]):
            if re.fullmatch(recovery_sheet.CODE_PATTERN, screen.after):
                recovery_sheet.confirm_code(screen)
                continue
            question = screen.after
            questions.append(question)
            assert len(questions) <= MAX_QUESTIONS, transcript.getvalue()
            screen.sendline(next((answer for part, answer in answers.items() if part in question), ""))
    output = transcript.getvalue()
    print(output)
    assert screen.exitstatus == 0, output + server.logs()
    return questions, output


class Family:
    """A family's server and devices.

    `photos` lists every photo whose upload the server has confirmed, and `key` is the phone app's access key.
    """

    def __init__(self, stack, folder: Path, release, disks: tuple[str, ...] = DISKS) -> None:
        self._stack = stack
        self._folder = folder
        self._release = release
        self.internet = stack.enter_context(Internet())
        self.home = self.internet.host(nat=True)
        self.phone = self.internet.add_phone(self.home)
        self.address = HOME_ADDRESS
        self.photos: list[Path] = []
        self.key = ""
        self.browsers: dict[str, dict] = {}  # browser storage state by device
        self.server = self.install_debian(self.home)
        if disks:
            self.server.add_disks(*disks, size_gb=DISK_GB)

    @property
    def page(self) -> str:
        return f"http://{self.address}"

    def install_debian(self, host) -> BootedMachine:
        folder = Path(tempfile.mkdtemp(prefix="machine-", dir=self._folder))
        return self._stack.enter_context(closing(BootedMachine(host, folder, self._release, has_program=False)))

    def download_tree(self) -> None:
        """Install Python, and copy the working tree into the parent's home folder without the Git repository."""
        self.server.add_python()
        listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        names = subprocess.check_output(listing, cwd=ROOT)
        archive = subprocess.check_output(["tar", "-c", "--ignore-failed-read", "--null", "-T-"], input=names, cwd=ROOT)
        unpack = f"mkdir -p {TREE}; tar -xC {TREE}; chown -R {LOGIN}: {TREE}"
        subprocess.run(self.server.command(unpack), input=archive, check=True)

    def type(self, line: str, answers: dict[str, str] | None = None) -> str:
        """Type a command in the parent's home folder, and return the terminal output."""
        return type_at_terminal(self.server, f"cd {LOGIN_HOME}; {line}", ANSWERS | (answers or {}))[1]

    def admin(self, words: str):
        """Run an `admin` command and return its JSON output, or {} if the gateway isn't responding."""
        return json.loads(self.server.sh(f"sudo cloudgrpc admin {words} --json 2>/dev/null || true") or "{}")

    def wait(self, condition):
        def describe() -> str:
            return f"{self.admin('--status')}\n{self.server.logs()}"

        return wait_until(lambda: condition() or time.sleep(2), seconds=PATIENCE_S, describe=describe)

    def wait_until_healthy(self, node_count: int) -> None:
        """Wait until every node has sent a new heartbeat, no copies are missing, and there are no warnings."""
        began_at = self.wait(lambda: self.admin("--status"))["asked_at"]

        def is_well() -> bool:
            reporting = [node for node in self.admin("--nodes") if (node["last_heartbeat"] or "") > began_at]
            status = self.admin("--status")
            return len(reporting) == node_count and status.get("state") == "healthy" and not status["warnings"]

        self.wait(is_well)

    def wait_for_warning(self, words: str) -> list[str]:
        """Wait for a warning that contains this text, and return all the warnings."""
        self.wait(lambda: words in str(self.admin("--status").get("warnings")))
        return self.admin("--status")["warnings"]

    def resolve(self, name: str) -> str:
        """Resolve a `.local` name from the phone with a one-shot mDNS query (RFC 6762).

        Return "" if there's no response.
        """
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        # The header declares one question, which asks for an IPv4 address.
        query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!BHH", 0, 1, 1)
        with self.phone.call(lambda: socket.socket(type=socket.SOCK_DGRAM)) as sock, suppress(TimeoutError):
            sock.settimeout(2)
            sock.sendto(query, MULTICAST_DNS)
            return socket.inet_ntoa(sock.recv(1500)[-4:])
        return ""

    def change_address(self, address: str) -> None:
        self.home.change_home_address(address)
        self.address = address

    def browse(self, device: str, visit, *, by_name: bool = False):
        """Call `visit` with a browser tab on a home device. The device keeps its cookies between visits."""
        page = f"http://{LOCAL_NAME}" if by_name else self.page
        # The tests' Chromium can't resolve multicast DNS names, so give it the address that Avahi returns.
        named_address = self.wait(lambda: self.resolve(LOCAL_NAME)) if by_name else "~NOTFOUND"

        def run():
            with launch_browser(
                f"--host-resolver-rules=MAP {LOCAL_NAME} {named_address}", "--no-proxy-server"
            ) as browser:
                tab = BrowserTab(browser, None, "phone", base_url=page, storage_state=self.browsers.get(device))
                result = visit(tab)
                assert not tab.faults
                self.browsers[device] = tab.context.storage_state()
                return result

        return self.phone.call(run)

    def new_photo(self) -> Path:
        return take_photo(self._folder / f"photo-{len(self.photos)}.jpg")

    def app(self, path: str, options: str = "") -> str:
        """Send a request as the phone app would, retrying while the server starts."""
        retry_flags = f"--retry {PATIENCE_S // 5} --retry-delay 5 --retry-connrefused"
        curl = f"curl -fsS --noproxy '*' {retry_flags} -u {ADMIN_EMAIL}:{self.key}"
        return self.phone.sh(f"{curl} {options} '{self.page}{path}'")

    def notices(self) -> list[str]:
        """Return the alerts in the parent's notifications, newest first."""
        cookies = "; ".join(f"{cookie['name']}={cookie['value']}" for cookie in self.browsers["phone"]["cookies"])
        curl = f"curl -fsS --noproxy '*' --cookie '{cookies}' -H 'Origin: {self.page}' --json {{}}"
        reply = self.phone.sh(f"{curl} {self.page}/api/HistoryService/ListNotices")
        return [notice["line"] for notice in json.loads(reply).get("notices", ()) if notice["kind"] == "alerted"]

    def store_photo(self) -> None:
        photo = self.new_photo()
        self.app(f"/dav/{photo.name}", f"-T {photo}")
        self.photos.append(photo)

    def check_photos(self) -> None:
        copy = self._folder / "downloaded"
        for photo in self.photos:
            self.app(f"/dav/{photo.name}", f"-o {copy}")
            is_equal = copy.read_bytes() == photo.read_bytes()
            assert is_equal, photo.name


def upload_via_web_app(tab: BrowserTab, link: str, photo: Path) -> str:
    """Sign in with the link, upload the photo, and return a new access key for the account."""
    tab.page.goto(link)
    assert not tab.page.evaluate("isSecureContext")
    tab.press("Open my files")
    tab.give(photo)
    tab.lists(photo.name)
    return create_key(tab, "app")


def create_key(tab: BrowserTab, name: str) -> str:
    tab.page.goto("/account")
    tab.expand("Access keys")
    tab.press("New key")
    tab.field("What's this key for?").fill(name)
    tab.press("Create key")
    return tab.field("Access key").input_value()
