"""Control a gateway's maintenance from a test, so that the test neither polls for its effects nor races with it.

The gateway listens on a Unix socket, and each connection carries one request:

    TASK NAME   Run the task once. The response is "done", or a description of the failure.
    (move)      Suspend maintenance, and respond with "done". The test then moves the clock and sends an empty line.
                The gateway resumes, and responds with "done" again once the work that became due has finished.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import traceback
from typing import TYPE_CHECKING, Any

from cloudgrpc.gateway.actions.maintenance import MaintenanceScheduler

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

CLOCK_CHECK = "clock check"
MOVE = "(move)"
DONE = "done\n"

# This timeout is only here to stop a hung test. It must allow for a page of OCR on busy cores.
RUN_TIMEOUT_S = 400

# An expired timer needs a few event loop iterations to wake the task that's waiting for it.
ITERATIONS_TO_WAKE = 10


def is_listening(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as connection:
        return connection.connect_ex(str(path)) == 0


def run_round(path: Path, name: str) -> None:
    """Ask the gateway at this socket to run a maintenance task once. Raise AssertionError if it fails."""
    with _request(path, name) as connection:
        _expect_done(connection, f"the round of {name}")


@contextlib.contextmanager
def moving_clock(path: Path) -> Iterator[None]:
    """Suspend the gateway's maintenance during the block, then wait for any work that has become due."""
    with _request(path, MOVE) as connection:
        _expect_done(connection, "suspending maintenance")
        yield
        connection.sendall(b"\n")
        _expect_done(connection, "the maintenance that became due")


@contextlib.contextmanager
def _request(path: Path, line: str) -> Iterator[socket.socket]:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(RUN_TIMEOUT_S)
        connection.connect(str(path))
        connection.sendall(f"{line}\n".encode())
        yield connection


def _expect_done(connection: socket.socket, action: str) -> None:
    with connection.makefile(encoding="utf-8") as response:
        first_line = response.readline()
        if first_line != DONE:
            raise AssertionError(f"{action} failed:\n{first_line + response.read() or 'the gateway exited'}")


def install(path: Path) -> None:
    """Make this process's gateway listen on the socket for as long as its maintenance is running."""
    run_maintenance = MaintenanceScheduler.run

    async def run_and_listen(maintenance: MaintenanceScheduler) -> None:
        async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            request = (await reader.readline()).decode().strip()
            try:
                if request == MOVE:
                    await _handle_clock_move(maintenance, reader, writer)
                elif request:
                    await maintenance.run_round(request)
                    writer.write(DONE.encode())
            except Exception:  # noqa: BLE001 - the test reports it
                writer.write(traceback.format_exc().encode())
            writer.close()

        server = await asyncio.start_unix_server(respond, path)
        try:
            await run_maintenance(maintenance)
        finally:
            server.close()

    MaintenanceScheduler.run = run_and_listen


async def _handle_clock_move(
    maintenance: MaintenanceScheduler, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    loop: Any = asyncio.get_running_loop()
    # A step that was running while the clock moved would see its timeouts and leases expire. Let jobs that are already
    # due finish first, so that their results get the earlier timestamp.
    await _wait_until_idle(maintenance)
    async with maintenance.suspended():
        writer.write(DONE.encode())
        await reader.readline()
        loop.moved()
    await _wait_until_idle(maintenance)
    writer.write(DONE.encode())


async def _wait_until_idle(maintenance: MaintenanceScheduler) -> None:
    # Tasks that run in the first pass may wake idle tasks, so wait for those in a second pass.
    for _ in range(2):
        for _ in range(ITERATIONS_TO_WAKE):
            await asyncio.sleep(0)
        try:
            async with asyncio.timeout(RUN_TIMEOUT_S / 2):
                await maintenance.wait_for_busy_tasks()
        except TimeoutError:
            raise AssertionError(f"these tasks are still busy: {', '.join(maintenance.busy_tasks)}") from None
