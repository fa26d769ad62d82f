"""Follow the README from a cluster on SQLite to one on PostgreSQL, with its own commands. Only the ports differ."""

from __future__ import annotations

import re
import shlex
import signal
import sqlite3
import subprocess
from contextlib import ExitStack, closing
from typing import TYPE_CHECKING, Any, Self

import requests

from cloudgrpc.errors import Exit
from support.docs.manual import code_blocks, code_spans, section
from support.files.media_files import jpeg
from support.files.printed_pages import build_pdf
from support.processes import forked
from support.processes.program import free_port
from support.runs.reaper import mark
from support.runs.waiting import PATIENCE_S, wait_until

if TYPE_CHECKING:
    from pathlib import Path

    from support.servers.postgres import Postgres

BY_HAND = section("README.md", "Start a cluster by hand")
MOVE = section("README.md", "Move to PostgreSQL")
# Allows for the executable, which unpacks itself at every start.
TIMEOUT_S = 3 * PATIENCE_S


def read_lines(text: str, language: str) -> list[str]:
    """Return the lines of all code blocks in a language."""
    return [line for name, block in code_blocks(text) if name == language for line in block.splitlines()]


class ReadmeScenario:
    """A reader's folder and terminals. Call the steps in order."""

    def __init__(self, folder: Path, environment: dict[str, str], postgres: Postgres) -> None:
        # What `cloudgrpc` stands for. If it's empty, the checkout is used.
        self.program: list[str] = []
        self._folder = folder
        self._postgres = postgres
        self._environment = {
            **environment,
            **mark(),
            "HOME": str(folder),
            "XDG_CONFIG_HOME": str(folder / ".config"),
            "CLOUDGRPC_GATEWAY_PORT": str(free_port()),
            "CLOUDGRPC_WEB_PORT": str(free_port()),
            "CLOUDGRPC_NODE_DISK_RESERVE_MB": "1",
        }
        self._terminals: dict[str, forked.Process] = {}
        self._cleanup = ExitStack()
        self._files = {"plan.pdf": build_pdf(["Visit the lighthouse"]), "beach.jpg": jpeg(), "empty.txt": b""}
        self._link = ""
        self._gateway, *self._nodes, self._shell = read_lines(BY_HAND, "sh")
        self._buy, self._list_users = re.findall(r"(?m)^\$ (.+)", BY_HAND)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def use_sqlite(self) -> None:
        (self._folder / "holidays").mkdir()
        for name, content in self._files.items():
            (self._folder / "holidays" / name).write_bytes(content)
        self._open("gateway", self._gateway)
        self._expect("gateway", "database +SQLite")
        for number, command in enumerate(self._nodes):
            self._open(f"node{number}", re.sub(r"\b900\d\b", str(free_port()), command))
        for number in range(len(self._nodes)):
            self._expect(f"node{number}", "joined the gateway")
        self._sign_up_and_upload()
        # Wait before the restart, which could interrupt the job and delay it by minutes.
        wait_until(self._is_document_indexed, "the document in the search index", TIMEOUT_S)
        self._start_sandbox()
        assert "Paid." in self._run(self._buy)
        assert "of 1.24 GB" in self._run(self._list_users)
        self._run("cloudgrpc shell share bob@example.org /holidays")
        (self._link,) = re.findall(r"http://\S+", self._run("cloudgrpc shell link /holidays/plan.pdf"))

    def move_to_postgres(self) -> None:
        self._cleanup.callback(self._postgres._sql, "DROP USER IF EXISTS cloudgrpc")
        self._cleanup.callback(self._postgres._sql, "DROP DATABASE IF EXISTS cloudgrpc WITH (FORCE)")
        for statement in read_lines(MOVE, "sql"):
            self._postgres._sql(statement)
        self._add_variables([line.replace("5432", str(self._postgres.port)) for line in read_lines(MOVE, "ini")])
        _press_ctrl_c(self._terminals["gateway"])
        migrate, gateway = read_lines(MOVE, "sh")
        # A reader who skips a line is sent back to it.
        assert "admin migrate-database" in self._run(gateway, exit_code=Exit.NOT_NOW)
        assert "the databases are identical" in self._run(migrate)
        self._open("gateway", gateway)
        self._expect("gateway", "database +PostgreSQL cloudgrpc")

    def check_everything_works(self) -> None:
        assert "holidays/plan.pdf" in self._run("cloudgrpc shell find / --contents lighthouse")
        (self._folder / "holidays").rename(self._folder / "originals")
        self._run("cloudgrpc shell download -r /holidays")
        assert {path.name: path.read_bytes() for path in (self._folder / "holidays").iterdir()} == self._files
        assert "bob@example.org" in self._run("cloudgrpc shell shares")
        assert "plan.pdf" in requests.get(self._link, timeout=TIMEOUT_S).text
        self._run("cloudgrpc shell upload originals/beach.jpg --to /")
        assert "Paid." in self._run(self._buy)
        assert "of 1.49 GB" in self._run(self._list_users)

    def _sign_up_and_upload(self) -> None:
        enroll, *commands = re.findall(r"(?m)^(?:not signed in|\S+ /)> (.+)", BY_HAND)
        shell = self._open("shell", self._shell, stdin=subprocess.PIPE)
        print(enroll, file=shell.stdin, flush=True)
        code = self._expect("gateway", r"OTP code for \S+ (\d{6})")[1]
        shell.communicate("\n".join([code, *commands, ""]), timeout=TIMEOUT_S)
        assert "Uploaded 3 files" in self._read("shell")

    def _start_sandbox(self) -> None:
        (sandbox,) = [span for span in code_spans(BY_HAND) if span.startswith("cloudgrpc ")]
        self._open("sandbox", f"{sandbox} --port {free_port()}")
        self._add_variables(self._expect("sandbox", r"( +\w+=\S+\n){4}")[0].splitlines())
        _press_ctrl_c(self._terminals["gateway"])
        self._open("gateway", self._gateway)
        self._expect("gateway", "payments +sandbox")

    def _is_document_indexed(self) -> bool:
        """Ask the database, which is much cheaper than polling with a shell."""
        with closing(sqlite3.connect(self._folder / "cloudgrpc-data" / "metadata.sqlite3")) as connection:
            return bool(connection.execute("SELECT 1 FROM search_row WHERE kind = 'text'").fetchall())

    def _add_variables(self, lines: list[str]) -> None:
        with (self._folder / ".env").open("a") as file:
            print(*lines, sep="\n", file=file)

    def _run(self, command: str, exit_code: int = Exit.OK) -> str:
        assert self._open("command", command).wait(TIMEOUT_S) == exit_code, self._read("command")
        return self._read("command")

    def _open(self, terminal: str, command: str, stdin: int = subprocess.DEVNULL) -> forked.Process:
        name, *words = shlex.split(command, comments=True)
        assert name == "cloudgrpc"
        with (self._folder / f"{terminal}.log").open("w") as log:
            options: dict[str, Any] = {"cwd": self._folder, "env": self._environment, "text": True}
            options |= {"stdin": stdin, "stdout": log, "stderr": log}
            if self.program:
                process = subprocess.Popen([*self.program, *words], start_new_session=True, **options)
            else:
                process = forked.start(words, **options)
        self._cleanup.callback(_press_ctrl_c, process)
        self._terminals[terminal] = process
        return process

    def _read(self, terminal: str) -> str:
        return (self._folder / f"{terminal}.log").read_text()

    def _expect(self, terminal: str, pattern: str) -> re.Match[str]:
        def search() -> re.Match[str] | None:
            return re.search(pattern, self._read(terminal))

        process = self._terminals[terminal]
        wait_until(lambda: search() or process.poll() is not None, pattern, TIMEOUT_S, lambda: self._read(terminal))
        match = search()
        assert match, self._read(terminal)
        return match


def _press_ctrl_c(process: forked.Process) -> None:
    process.send_signal(signal.SIGINT)
    process.wait(TIMEOUT_S)
