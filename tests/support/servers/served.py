"""Run `cloudgrpc serve` with the production defaults, and use it as its admin and its owner would."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

import psutil
import requests

from support.processes.dialogue import run_dialogue
from support.processes.environment import clean_environment
from support.processes.program import HOST, free_port, free_ports
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

OWNER = "anna@example.org"
RUNNING = "CloudGrpc is running at"
ASKS_FOR_CODE = "One step left"
# Start-up runs half a dozen processes in turn, each of which is slow on a busy machine.
PATIENCE_S = 240.0


class ServedServer:
    def __init__(self, folder: Path, disks: list[Path]) -> None:
        self.folder = folder
        self.data = folder / "data"
        self.disks = disks
        self.program = [sys.executable, "-m", "cloudgrpc"]
        self.program_port = free_ports(3)
        self.url = f"http://{HOST}:{free_port()}"
        self.environment = {**clean_environment(), "HOME": str(folder), "XDG_CONFIG_HOME": str(folder)}
        del self.environment["CLOUDGRPC_WEB_PORT"]
        self._log = folder / "serve.log"
        self._log_offset = 0
        self._seen: set[psutil.Process] = set()

    def start(self, *words: str, until: str = RUNNING, confirms_code: bool = True) -> None:
        """Start the server. If it asks for its first recovery code, confirm one and keep it in `code`."""
        arguments = ["--url", self.url, "--owner", OWNER, "--set", f"gateway.port={self.program_port + 1}", *words]
        arguments += [f"--disk={disk}" for disk in self.disks]
        with self._log.open("ab") as log:
            self._log_offset = log.tell()
            self.process = subprocess.Popen(
                self._command("serve", *arguments),
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self._seen.add(psutil.Process(self.process.pid))
        self.wait_for(until)
        if confirms_code and ASKS_FOR_CODE in self.output:
            self.create_code()

    def create_code(self) -> str:
        self.code = str(json.loads(self.run("secrets", "code", "--json", "--confirm").stdout)["code"])
        return self.code

    @property
    def output(self) -> str:
        """Everything printed since the last start."""
        return self._log.read_bytes()[self._log_offset :].decode(errors="replace")

    @property
    def whole_log(self) -> str:
        return self._log.read_text()

    def wait_for(self, pattern: str) -> str:
        def find_or_exit() -> object:
            return re.search(pattern, self.output) or self.process.poll() is not None

        wait_until(find_or_exit, pattern, PATIENCE_S, lambda: self.output)
        match = re.search(pattern, self.output)
        assert match, self.output
        return match[0]

    def children(self) -> list[psutil.Process]:
        children = psutil.Process(self.process.pid).children()
        self._seen.update(children)
        return children

    def stop(self) -> None:
        self.children()
        self.process.terminate()
        assert self.process.wait(PATIENCE_S) == 0, self.output
        # A command that the file test has just started may take a moment to finish.
        wait_until(lambda: not self.survivors(), "the children to exit", PATIENCE_S)

    def survivors(self) -> list[psutil.Process]:
        survivors = []
        for process in self._seen:
            with suppress(psutil.NoSuchProcess):
                if process.is_running() and process.status() != psutil.STATUS_ZOMBIE:
                    survivors.append(process)
        return survivors

    def run(
        self, role: str, *words: str, typed: str = "", exit_code: int | None = 0
    ) -> subprocess.CompletedProcess[str]:
        result = subprocess.run(
            self._command(role, *words),
            cwd=self.folder,
            env=self.environment,
            input=typed,
            capture_output=True,
            text=True,
            timeout=2 * PATIENCE_S,
            check=False,
        )
        assert exit_code in {None, result.returncode}, result.stdout + result.stderr + self.output
        return result

    def recover(self, steps: list[tuple[str, str]], *words: str, exit_code: int | None = 0) -> str:
        """Run `serve --recover` in a terminal, answer its questions, and return its output."""
        command = self._command("serve", "--recover", *words)
        return run_dialogue(command, steps, exit_code, cwd=self.folder, env=self.environment)

    def paste(self, line: str, answer: str = "") -> None:
        """Type a line into a terminal in another folder, and answer its question. Its output must be short."""
        # Unlike the tests, a user's shell lets scripts/run.py import its neighbours.
        environment = {**self.environment, "PYTHONSAFEPATH": ""}
        user_fd, program_fd = os.openpty()
        with os.fdopen(user_fd, "r+b", buffering=0) as user, os.fdopen(program_fd, "rb") as tty:
            user.write(f"{answer}\n".encode())
            exit_code = subprocess.call(
                ["/bin/sh", "-c", line], cwd="/", env=environment, stdin=tty, stdout=tty, stderr=tty, timeout=PATIENCE_S
            )
            assert exit_code == 0, (line, user.read(4096))

    def admin(self, *words: str) -> Any:
        return json.loads(self.run("admin", *words, "--json", exit_code=None).stdout)

    def call_console(self, method: str, key: str = "", **request: object) -> requests.Response:
        """Call an admin RPC as the console does, by default with the gateway's own key."""
        with _open_session(self.url) as session:
            key = key or (self.data / "secrets/admin.key").read_text().strip()
            session.post(f"{self.url}/admin/api/SignIn", json={"adminKey": key}).raise_for_status()
            return session.post(f"{self.url}/admin/api/{method}", json=request)

    def sign_in(self, link: str, key_name: str = "laptop") -> str:
        """Open a sign-in link as the web app does, and return a new access key for WebDAV."""
        with _open_session(self.url) as session:

            def call(method: str, **request: object) -> Any:
                response = session.post(f"{self.url}/api/{method}", json=request)
                assert response.ok, response.text
                return response.json()

            verified = call("AuthService/VerifyOTP", email=OWNER, otp=link)
            call("AuthService/Login", email=OWNER, verificationToken=verified["verificationToken"])
            return str(call("AuthService/AddAccessKey", options={"name": key_name})["key"])

    def request_file(self, method: str, name: str, key: str, content: bytes | None = None) -> requests.Response:
        with _open_session(self.url) as session:
            return session.request(method, f"{self.url}/dav/{name}", auth=(OWNER, key), data=content)

    def _command(self, role: str, *words: str) -> list[str]:
        return [*self.program, role, "--data-dir", str(self.data), *words]


def _open_session(origin: str) -> requests.Session:
    session = requests.Session()
    session.trust_env = False
    session.headers["Origin"] = origin
    return session


@contextmanager
def served_server(folder: Path, disks: list[Path]) -> Iterator[ServedServer]:
    """Yield a server that hasn't been started, and kill whatever is left of it afterwards."""
    for disk in disks:
        disk.mkdir(exist_ok=True)
    server = ServedServer(folder, disks)
    try:
        yield server
    finally:
        with suppress(AttributeError, psutil.NoSuchProcess):
            server.children()
        for process in server.survivors():
            with suppress(psutil.NoSuchProcess):
                process.kill()
        with suppress(AttributeError):
            server.process.wait()
