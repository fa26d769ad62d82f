"""Control the system's Firefox and WebKit through WebDriver, because Playwright only supports its own builds."""

from __future__ import annotations

import base64
import json
import os
import signal
import socket
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from typing import TYPE_CHECKING, Any

import requests

from support.processes.installed_programs import installed
from support.processes.program import HOST, PATIENCE_S, free_port
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    Send = Callable[[str, dict[str, Any]], Any]

STEP_TIMEOUT_S = 5 * PATIENCE_S  # long enough for a browser's first launch on a busy machine
ELEMENT_KEY = "element-6066-11e4-a52e-4f735466cecf"
# WebDriver URL paths, keyed by the command's name in Marionette (Firefox's protocol).
COMMAND_PATHS = {
    "Navigate": "url",
    "ExecuteScript": "execute/sync",
    "ElementClick": "element/{id}/click",
    "ElementSendKeys": "element/{id}/value",
    "TakeScreenshot": "screenshot",
}
FIREFOX_PREFERENCES = {
    "marionette.port": 0,
    "network.dns.disabled": True,  # so that Firefox can only reach the test's address
    "network.connectivity-service.enabled": False,
    "network.captive-portal-service.enabled": False,
    "intl.accept_languages": "en",
    "dom.ipc.processPrelaunch.enabled": False,
    "ui.prefersReducedMotion": 1,
}
FIND_SCRIPT = """
const [selector, text] = arguments;
const nameOf = (one) => one.getAttribute("aria-label") ?? one.textContent;
const isMeant = (one) => one.getClientRects().length && nameOf(one).includes(text);
return [...document.querySelectorAll(selector)].filter(isMeant).pop() ?? null;
"""


class DriverError(Exception):
    pass


def wait(predicate: Callable[[], object], what: str, describe: Callable[[], str] = str) -> None:
    wait_until(predicate, what, STEP_TIMEOUT_S, describe)


class WebDriverWindow:
    """A browser window. Each step waits for its element to appear."""

    def __init__(self, send: Send) -> None:
        self._send = send

    def open(self, address: str) -> None:
        self._send("Navigate", {"url": address})

    def run(self, script: str, *arguments: object) -> Any:
        return self._send("ExecuteScript", {"script": script, "args": arguments})

    def until(self, script: str, *arguments: object) -> Any:
        """Run a script repeatedly until its result is truthy, and return that result."""
        return self._retry(lambda: self.run(script, *arguments), f"{arguments or script}")

    def sees(self, selector: str, text: str = "") -> None:
        self.until(FIND_SCRIPT, selector, text)

    def press(self, selector: str, text: str = "") -> None:
        self._with_element(selector, text, lambda found: self._send("ElementClick", {"id": found[ELEMENT_KEY]}))

    def type(self, selector: str, keys: str) -> None:
        self._with_element(
            selector, "", lambda found: self._send("ElementSendKeys", {"id": found[ELEMENT_KEY], "text": keys})
        )

    def screenshot(self) -> bytes:
        return base64.b64decode(self._send("TakeScreenshot", {"full": False}))

    def _with_element(self, selector: str, text: str, use: Callable[[dict[str, str]], object]) -> None:
        self._retry(lambda: (element := self.run(FIND_SCRIPT, selector, text)) and [use(element)], f"{selector} {text}")

    def _retry(self, step: Callable[[], Any], what: str) -> Any:
        """Retry a step until it succeeds. The browser rejects it while its element is being replaced or covered."""
        results, errors = [], []

        def attempt() -> Any:
            try:
                results.append(step())
            except DriverError as error:
                errors.append(error)
                return None
            return results[-1]

        wait(attempt, what, lambda: f"{errors[-1:]} {self.run('return document.body.innerText')}")
        return results[-1]


@contextmanager
def firefox(folder: Path) -> Iterator[WebDriverWindow]:
    program = installed("firefox-esr", "firefox")
    lines = [f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in FIREFOX_PREFERENCES.items()]
    (folder / "user.js").write_text("".join(lines))
    port_file = folder / "MarionetteActivePort"
    with _run_process([program, "--headless", "--marionette", "--no-remote", "--profile", str(folder)], folder):
        wait(lambda: port_file.exists() and port_file.read_text(), "Firefox")
        with (
            socket.create_connection((HOST, int(port_file.read_text())), STEP_TIMEOUT_S) as sock,
            sock.makefile("rb") as reader,
        ):

            def receive() -> Any:
                digits = b""
                while (digit := reader.read(1)).isdigit():
                    digits += digit
                return json.loads(reader.read(int(digits)))

            def send(command: str, parameters: dict[str, Any]) -> Any:
                message = json.dumps([0, 1, f"WebDriver:{command}", parameters]).encode()
                sock.sendall(b"%d:%b" % (len(message), message))
                _, _, error, result = receive()
                if error:
                    raise DriverError(error["error"], error["message"])
                return result and result.get("value")

            receive()  # the greeting
            send("NewSession", {})
            yield WebDriverWindow(send)


@contextmanager
def webkit(folder: Path) -> Iterator[WebDriverWindow]:
    driver, xvfb, port = installed("WebKitWebDriver"), installed("Xvfb"), free_port()
    with ExitStack() as stack:
        screen = stack.enter_context(
            _run_process([xvfb, "-displayfd", "1", "-screen", "0", "1366x900x24"], folder, True)
        )
        assert screen.stdout
        variables = {
            "DISPLAY": f":{int(screen.stdout.readline())}",
            "GDK_BACKEND": "x11",
            "WEBKIT_DISABLE_COMPOSITING_MODE": "1",  # a server would have to emulate a GPU
            "NO_AT_BRIDGE": "1",
            "DBUS_SESSION_BUS_ADDRESS": "disabled:",
            "LC_ALL": "C.UTF-8",
            "LANGUAGE": "en",
        }
        stack.enter_context(_run_process([driver, f"--host={HOST}", f"--port={port}"], folder, **variables))
        http = stack.enter_context(requests.Session())
        http.trust_env = False

        def request(method: str, path: str, parameters: dict[str, Any] | None = None) -> Any:
            response = http.request(method, f"http://{HOST}:{port}/{path}", json=parameters, timeout=STEP_TIMEOUT_S)
            if not response.ok:
                raise DriverError(response.text)
            return response.json()["value"]

        def is_ready() -> bool:
            with suppress(requests.ConnectionError):
                return bool(request("GET", "status"))
            return False

        wait(is_ready, "WebKitWebDriver")
        session = request("POST", "session", {"capabilities": {}})["sessionId"]

        def send(command: str, parameters: dict[str, Any]) -> Any:
            path = f"session/{session}/{COMMAND_PATHS[command].format(**parameters)}"
            return request("GET", path) if command == "TakeScreenshot" else request("POST", path, parameters)

        yield WebDriverWindow(send)


@contextmanager
def _run_process(
    command: list[str], home: Path, is_read: bool = False, **variables: str
) -> Iterator[subprocess.Popen[bytes]]:
    """Run a program with its own home folder. Afterwards, kill it and its child processes."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("XDG_")}
    with (
        (home / "browser.log").open("ab") as log,
        subprocess.Popen(
            command,
            env={**inherited, "HOME": str(home), **variables},
            stdout=subprocess.PIPE if is_read else log,
            stderr=log,
            process_group=0,
        ) as process,
    ):
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGTERM if is_read else signal.SIGKILL)  # lets Xvfb remove its socket
