"""Run Python for Windows under Wine, to use the shell and run programs as a Windows user would."""

from __future__ import annotations

import os
import subprocess
import textwrap
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.session import SessionStore, SignIn
from cloudgrpc.errors import Exit
from support.processes.environment import clean_environment
from support.processes.installed_programs import installed
from support.processes.program import ROOT

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

PYTHON = ROOT / "build" / "windows" / "python.exe"
PACKAGES = PYTHON.with_name("packages")
TIMEOUT_S = 480  # creating .venv takes two minutes on a busy machine


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


class Wine:
    """A Windows installation. Close it to kill its processes."""

    def __init__(self, folder: Path) -> None:
        self.program = installed("/usr/lib/wine/wine64", "wine64", "wine")
        self._server = installed("/usr/lib/wine/wineserver64", "wineserver")
        if not PYTHON.exists():
            (pytest.fail if os.environ.get("CI") else pytest.skip)("needs Python for Windows; run scripts/windows.py")
        self.prefix = folder / "wine"
        self.prefix.mkdir()
        unwanted = ("XDG_", "PYTHON", "DISPLAY", "WAYLAND_", "SSL_", "TMP", "TERM")
        self.environment = {key: value for key, value in clean_environment().items() if not key.startswith(unwanted)}
        self.environment |= {
            "HOME": str(folder),
            "LC_ALL": "C.UTF-8",  # encoding of file names on disk; programs still get code page 1252
            "PYTHONPATH": f"{windows_path(ROOT)};{windows_path(PACKAGES)}",
            "PYTHONSAFEPATH": "1",
            "WINEDEBUG": "-all",
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe=",  # don't offer to download .NET or a browser
            "WINEPATH": windows_path(PYTHON.parent),
            "WINEPREFIX": str(self.prefix),
        }
        self._run_quietly(self._server, "--persistent")
        self._run_quietly(self.program, "wineboot", "--init")
        self._run_quietly(self.program, "winecfg", "-v", "win10")

    def close(self) -> None:
        self._run_quietly(self._server, "--kill")
        self._run_quietly(self._server, "--wait")

    def _run_quietly(self, *command: str) -> None:
        # Don't use pipes, because the services that Wine starts would keep them open.
        quiet = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.DEVNULL)
        subprocess.run(command, env=self.environment, timeout=TIMEOUT_S, check=False, **quiet)


class WindowsUser:
    """A signed-in user with a working folder. Creating one signs out the users of other tests."""

    def __init__(self, wine: Wine, user: GrpcUser, folder: Path) -> None:
        self.user = user
        self.folder = folder
        (self.settings,) = (path / "cloudgrpc" for path in wine.prefix.glob("drive_c/users/*/AppData/Local"))
        self.environment = dict(wine.environment)
        self._python = [wine.program, str(PYTHON)]
        store = SessionStore(self.settings)
        store.remember(user.cluster.address, SignIn(user.email, user.token))
        store.remember_last(user.cluster.address)

    def start(self, *words: str) -> subprocess.Popen[bytes]:
        """Start Python with these arguments."""
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        return subprocess.Popen([*self._python, *words], cwd=self.folder, env=self.environment, **pipes)

    def python(self, *words: str, said: bytes = b"", exit_code: int = Exit.OK) -> tuple[bytes, str]:
        """Run Python to completion, check the exit code, and return stdout and stderr."""
        with self.start(*words) as process:
            try:
                out, err = process.communicate(said, TIMEOUT_S)
            finally:
                process.kill()
        errors = err.decode(errors="replace")
        assert process.returncode == exit_code, (
            f"{process.returncode} instead of {exit_code}:\n{out[:2000]!r}\n{errors}"
        )
        return out, errors

    def run(self, *words: str, said: str = "", exit_code: int = Exit.OK) -> str:
        """Run `cloudgrpc` and return all of its output, which must be UTF-8."""
        out, err = self.python("-m", "cloudgrpc", *words, said=said.encode(), exit_code=exit_code)
        return (out.decode() + err).replace("\r\n", "\n")

    def script(self, *lines: str, exit_code: int = Exit.OK) -> str:
        return self.run("shell", said="\r\n".join(lines), exit_code=exit_code)

    def program(self, code: str) -> None:
        """Run Python code that checks its own results."""
        self.python("-", said=textwrap.dedent(code).encode())

    def write(self, name: str, data: bytes) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        return path
