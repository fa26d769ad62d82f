"""A Compose project on the tests' Docker engine, and a phone that keeps track of the files it has uploaded."""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING, Any, TypeVar

from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.servers.docker_engine import DockerEngine

T = TypeVar("T")

EMAIL = "anna@example.org"
PATIENCE_S = 600


class ComposeProject:
    """`service` is the service that runs the gateway, and `curl_options` is what the phone needs to reach `url`."""

    def __init__(self, engine: DockerEngine, folder: Path, service: str, url: str, curl_options: str = "") -> None:
        self.engine = engine
        self.folder = folder
        self.key = ""
        self._command = f"docker compose exec -T {service} cloudgrpc"
        self._url = url
        self._curl_options = curl_options
        self._names: list[str] = []

    def sh(self, script: str, text: str = "") -> str:
        print(time.strftime("%X"), script)
        return self.engine.sh(script, self.folder, text)

    def cloudgrpc(self, words: str, text: str = "") -> str:
        return self.sh(f"{self._command} {words}", text)

    def succeeds(self, words: str) -> bool:
        return self.engine.run(f"{self._command} {words}", self.folder).returncode == 0

    def admin_json(self, words: str) -> Any:
        """Return an `admin` command's JSON output, or {} if the gateway isn't responding."""
        return json.loads(self.engine.run(f"{self._command} admin {words} --json", self.folder).stdout or "{}")

    def logs(self) -> str:
        return self.engine.sh("docker compose logs --no-log-prefix 2>&1", self.folder)

    def wait(self, condition: Callable[[], T]) -> T:
        """Wait like `wait_until`, but poll less often, because the condition starts other programs."""

        def poll() -> T:
            if not (result := condition()):
                time.sleep(4)
            return result

        return wait_until(poll, seconds=PATIENCE_S, describe=self.engine.logs)

    def create_recovery_code(self) -> str:
        code: str = json.loads(self.cloudgrpc("secrets code --json --confirm"))["code"]
        return code

    def request(self, path: str, options: str = "", text: str = "") -> str:
        """Send a WebDAV request from the phone, retrying while the server starts."""
        retry = f"--retry {PATIENCE_S // 3} --retry-delay 3 --retry-connrefused"
        curl = f"curl -fsS --noproxy '*' {retry} {self._curl_options} -u {EMAIL}:{self.key}"
        return self.engine.phone.sh(f"{curl} {options} {self._url}/dav/{path}", text)

    def upload(self, *names: str) -> None:
        """Upload files that each contain their own name."""
        for name in names:
            self.request(name, f"-X PUT -H Content-Type: --data-binary {name}")
            self._names.append(name)

    def check_files(self) -> None:
        assert [self.request(name) for name in self._names] == self._names
