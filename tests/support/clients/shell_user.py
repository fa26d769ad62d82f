"""Run the shell as a user would: with a single command, a script on stdin, or an interactive terminal."""

from __future__ import annotations

import io
import os
import re
import subprocess
import sys
import termios
from contextlib import redirect_stderr, redirect_stdout
from typing import TYPE_CHECKING

import pexpect
from pexpect.fdpexpect import fdspawn

from cloudgrpc.client.session import Gateway, SessionStore, SignIn
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.errors import Exit
from support.processes import forked
from support.processes.program import PATIENCE_S

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

    Spawn = fdspawn[str]  # fdspawn is generic only for the type checker
else:
    Spawn = fdspawn


class ShellUser:
    """A user with their own working folder and home folder."""

    def __init__(self, cluster: LocalCluster, folder: Path, gateway: str = "") -> None:
        """Set up the user. `gateway`: an address for commands to use instead of the cluster's address."""
        self._gateway = gateway
        self.cluster = cluster
        self.folder = folder
        home = folder / "home"
        home.mkdir()
        self.environment = {
            **cluster.environment(),
            "HOME": str(home),
            "XDG_CONFIG_HOME": str(home / ".config"),
            "PROMPT_TOOLKIT_NO_CPR": "1",
            "TERM": "xterm",
        }

    @property
    def store(self) -> SessionStore:
        return SessionStore(self.folder / "home" / ".config" / "cloudgrpc")

    def start(self, *words: str) -> forked.Process:
        return forked.start(
            self._shell_args(*words),
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def shell(self, *words: str, said: str = "", exit_code: int = Exit.OK) -> str:
        """Run one command, or the lines in `said` as a script. Check the exit code, and return stdout and stderr."""
        process = self.start(*words)
        out, err = process.communicate(said, timeout=60)
        assert "Traceback" not in err
        assert process.returncode == exit_code, f"{process.returncode} instead of {exit_code}:\n{out}{err}"
        return out + err

    def run_in_process(self, *words: str, said: str = "", exit_code: int | None = Exit.OK) -> str:
        """Do the same as `shell`, but in the current process.

        This is faster for many small commands, because it doesn't start a new process. If `exit_code` is None, any exit
        code is accepted.
        """
        output = io.StringIO()
        with Gateway(self.cluster.address) as gateway, redirect_stdout(output), redirect_stderr(output):
            shell = Shell(gateway, self.store, self.environment.get("CLOUDGRPC_KEY", ""))
            if words:
                shell.run(list(words))
            else:
                shell.run_script(said.splitlines())
        assert exit_code in {None, shell.exit_code}, f"{shell.exit_code} instead of {exit_code}:\n{output.getvalue()}"
        return output.getvalue()

    def script_in_process(self, *lines: str) -> str:
        """Run a script in the current process, and return its output. Every command must succeed."""
        return self.run_in_process(said="\n".join(lines))

    def output(self, *words: str) -> bytes:
        """Run one command, which must succeed, and return its stdout."""
        result = forked.run(self._shell_args(*words), cwd=self.folder, env=self.environment)
        result.check_returncode()
        return result.stdout

    def script(self, *lines: str) -> str:
        """Run a script in a single subprocess, and return its output. Every command must succeed."""
        return self.shell(said="\n".join(lines))

    def sign_in(self, *words: str, attempts: int = 0) -> str:
        """Run `enroll` or `login`, and type the code. `attempts`: the number of wrong codes to type first."""
        seen = self.codes()
        process = self.start(*words)
        assert process.stdin
        self.cluster.wait(lambda: self.codes()[len(seen) :], what="a code")
        code = self.codes()[-1]
        out, err = process.communicate(
            "12\n" + f"{wrong_code(code)}\n" * attempts + f"{code[:3]} {code[3:]}\n", timeout=60
        )
        assert process.returncode == Exit.OK, out + err
        return out + err

    def use_session(self, user: GrpcUser) -> None:
        """Store the session of `user`, as if the shell had signed in."""
        self.store.remember(self.cluster.address, SignIn(user.email, user.token))

    def terminal(self, *words: str) -> ShellTerminal:
        return ShellTerminal(self._command(*words), self.folder, self.environment)

    def write(self, name: str, data: bytes) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        return path

    def codes(self, email: str = r"\S+") -> list[str]:
        """Return all sign-in codes that the gateway has sent so far, optionally only those for `email`."""
        return re.findall(rf"OTP code for {email}: (\d{{6}}) ", self.cluster.gateway.out.read_text())

    def _command(self, *words: str) -> list[str]:
        return [sys.executable, "-m", "cloudgrpc", *self._shell_args(*words)]

    def _shell_args(self, *words: str) -> list[str]:
        return ["shell", "--gateway", self._gateway or self.cluster.address, *words]


class ShellTerminal(Spawn):
    """A terminal that runs one command.

    This avoids pexpect's own spawn class, which forks. The test process uses gRPC, so a forked child may abort before
    it starts the command.
    """

    def __init__(self, command: list[str], folder: Path, environment: dict[str, str]) -> None:
        ours, theirs = os.openpty()
        termios.tcsetwinsize(theirs, (40, 100))
        self._process = subprocess.Popen(
            command, stdin=theirs, stdout=theirs, stderr=theirs, cwd=folder, env=environment, start_new_session=True
        )
        os.close(theirs)
        super().__init__(ours, encoding="utf-8", timeout=PATIENCE_S)

    def give(self, command: str) -> None:
        """Wait for the root folder's prompt, then type a command. This only works with colours turned off."""
        self.expect_exact("/>")
        self.sendline(command)

    def send_eof_and_wait(self) -> int:
        """Press Ctrl-D, wait for the command to exit, and return its exit code."""
        self.send("\x04")
        return self.wait_for_exit()

    def wait_for_exit(self) -> int:
        """Wait for the command to exit, and return its exit code."""
        self.expect(pexpect.EOF)
        self.close()
        return self._process.wait(PATIENCE_S)


def wrong_code(code: str) -> str:
    return f"{(int(code) + 1) % 1_000_000:06}"
