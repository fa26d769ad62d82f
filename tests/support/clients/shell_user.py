"""Run the shell as a user does: a single command, a script on stdin, or an interactive terminal."""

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
from cloudgrpc.errors import Exit
from cloudgrpc.shell.shell import Shell
from support.processes import forked
from support.program import PATIENCE_S

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

    Spawn = fdspawn[str]  # fdspawn is generic only for the type checker
else:
    Spawn = fdspawn


class Person:
    """A user with their own working folder and home folder."""

    def __init__(self, cluster: Cluster, folder: Path, gateway: str = "") -> None:
        """`gateway`: the address that commands use in place of the cluster's own."""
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
            self._words(*words),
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

    def here(self, *words: str, said: str = "", exit_code: int | None = Exit.OK) -> str:
        """Do the same as `shell`, but in this process.

        This is faster for many small commands, because no program is started. `exit_code` None allows any.
        """
        told = io.StringIO()
        with Gateway(self.cluster.address) as gateway, redirect_stdout(told), redirect_stderr(told):
            shell = Shell(gateway, self.store, self.environment.get("CLOUDGRPC_KEY", ""))
            if words:
                shell.run(list(words))
            else:
                shell.run_script(said.splitlines())
        assert exit_code in {None, shell.exit_code}, f"{shell.exit_code} instead of {exit_code}:\n{told.getvalue()}"
        return told.getvalue()

    def script_here(self, *lines: str) -> str:
        """Run a script in this process, and return its output. Every command must succeed."""
        return self.here(said="\n".join(lines))

    def output(self, *words: str) -> bytes:
        """Run one command, which must succeed, and return its stdout."""
        ran = forked.run(self._words(*words), cwd=self.folder, env=self.environment)
        ran.check_returncode()
        return ran.stdout

    def script(self, *lines: str) -> str:
        """Run a script in one process, and return its output. Every command must succeed."""
        return self.shell(said="\n".join(lines))

    def sign_in(self, *words: str, attempts: int = 0) -> str:
        """Run `enroll` or `login`, and type the code. `attempts`: the number of wrong codes to type first."""
        seen = self.codes()
        process = self.start(*words)
        assert process.stdin
        self.cluster.wait(lambda: self.codes()[len(seen) :], what="a code")
        code = self.codes()[-1]
        out, err = process.communicate(
            "12\n" + f"{other_than(code)}\n" * attempts + f"{code[:3]} {code[3:]}\n", timeout=60
        )
        assert process.returncode == Exit.OK, out + err
        return out + err

    def is_signed_in_as(self, user: User) -> None:
        """Store the session of `user`, as if the shell had signed in."""
        self.store.remember(self.cluster.address, SignIn(user.email, user.token))

    def terminal(self, *words: str) -> Terminal:
        return Terminal(self._command(*words), self.folder, self.environment)

    def write(self, name: str, data: bytes) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        return path

    def codes(self, email: str = r"\S+") -> list[str]:
        """Return all codes that the gateway has sent so far. `email`: only those for this address."""
        return re.findall(rf"OTP code for {email}: (\d{{6}}) ", self.cluster.gateway.out.read_text())

    def _command(self, *words: str) -> list[str]:
        return [sys.executable, "-m", "cloudgrpc", *self._words(*words)]

    def _words(self, *words: str) -> list[str]:
        return ["shell", "--gateway", self._gateway or self.cluster.address, *words]


class Terminal(Spawn):
    """A terminal in which one command runs.

    It does not use pexpect's own class, which forks the process. The tests' process uses gRPC, and a fork of it may
    abort before it starts the command.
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
        """Type a command when the prompt of the root folder has appeared. Use this only without colours."""
        self.expect_exact("/>")
        self.sendline(command)

    def leave(self) -> int:
        """Press Ctrl-D, wait until the command has ended, and return its exit code."""
        self.send("\x04")
        return self.left()

    def left(self) -> int:
        """Wait until the command has ended, and return its exit code."""
        self.expect(pexpect.EOF)
        self.close()
        return self._process.wait(PATIENCE_S)


def other_than(code: str) -> str:
    return f"{(int(code) + 1) % 1_000_000:06}"
