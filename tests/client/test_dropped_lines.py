"""Test that the shell and the library wait for a dropped connection to come back and then continue."""

from __future__ import annotations

import asyncio
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import AsyncDrive, Drive, errors
from cloudgrpc.client.session import SignIn
from cloudgrpc.client.transfers import retries
from cloudgrpc.errors import Exit
from support.clients.shell_user import Person
from support.program import HOST, PATIENCE_S
from support.servers.tcp_proxy import Line

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

MIB = 1 << 20
WAITING, BACK = "Retrying", "Connection restored."


@pytest.fixture
def line(calm: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Line]:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")  # so that all traffic goes through `line`
    for name in ("XDG_CONFIG_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path / name))
    monkeypatch.setattr(retries, "RETRY_PAUSES_S", (0.0, 0.0))  # so that every outage outlasts the retries
    with Line(int(calm.address.rpartition(":")[2])) as line:
        yield line


@pytest.fixture
def key(user: User) -> str:
    return user.add_key("program").key


@pytest.fixture
def drive(line: Line, key: str) -> Iterator[Drive]:
    with Drive(line.address, key=key) as drive:
        drive.storage()  # so that the gateway has responded once
        yield drive


@pytest.fixture
def person(calm: Cluster, tmp_path: Path, line: Line, key: str) -> Person:
    person = Person(calm, tmp_path, gateway=line.address)
    person.environment |= {"CLOUDGRPC_KEY": key, "CLOUDGRPC_DIRECT": "0"}
    return person


def come_back(line: Line, calm: Cluster, caplog: pytest.LogCaptureFixture) -> None:
    calm.wait(lambda: WAITING in caplog.text, what="the report of the outage")
    line.is_down = False


@pytest.mark.parametrize("sizes", [[MIB], [10 * MIB], [20_000] * 40], ids=["one call", "resumable", "batches"])
@pytest.mark.parametrize("is_up", [True, False], ids=["up", "down"])
def test_a_transfer_continues_when_the_line_is_back(
    drive: Drive, line: Line, calm: Cluster, tmp_path: Path, caplog: pytest.LogCaptureFixture, sizes, is_up
) -> None:
    contents = {f"{number}.bin": os.urandom(size) for number, size in enumerate(sizes)}
    (tmp_path / "up").mkdir()
    for name, content in contents.items():
        (tmp_path / "up" / name).write_bytes(content)
    way = line.up if is_up else line.down
    way.hold_after(sum(sizes) // 2)

    def both_ways() -> None:
        drive.upload_folder(tmp_path / "up", "/folder")
        drive.download_folder("/folder", tmp_path / "down")

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(both_ways)
        way.wait_held()
        line.drop()
        come_back(line, calm, caplog)
        running.result(PATIENCE_S)
    assert {path.name: path.read_bytes() for path in (tmp_path / "down").iterdir()} == contents
    assert {entry.version for entry in drive.ls("/folder")} == {1}
    assert BACK in caplog.text


def test_a_look_up_waits_and_the_change_after_it_is_made(
    drive: Drive, line: Line, calm: Cluster, caplog: pytest.LogCaptureFixture
) -> None:
    line.drop()
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(drive.mkdir, "/new", exist_ok=False)
        come_back(line, calm, caplog)
        running.result(PATIENCE_S)
    assert drive.exists("/new")


def test_a_change_whose_answer_was_lost_is_not_sent_again(drive: Drive, line: Line, user: User) -> None:
    drive.write_bytes("/first", b"1")
    drive.remove("/first")
    later = user.upload("later", b"2").file_id
    line.down.hold_after(0)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(drive.empty_trash)
        line.down.wait_held()
        with Drive(user.cluster.address, key=user.token) as other:
            user.cluster.wait(lambda: not list(other.trash()), what="an empty trash")
        user.delete(later)
        line.cut()
        with pytest.raises(errors.GatewayUnreachable):
            running.result(PATIENCE_S)
    assert [item.path for item in drive.trash()] == ["/later"]


def test_a_program_waits_as_long_as_it_chose_also_from_the_start(line: Line, key: str) -> None:
    line.drop()
    with Drive(line.address, key=key, retry_s=1.5) as drive:
        began = time.monotonic()
        with pytest.raises(errors.GatewayUnreachable):
            drive.stat("/a")
        assert time.monotonic() - began >= 1.5


def test_a_gateway_that_never_answered_is_not_waited_for(line: Line, key: str, caplog) -> None:
    line.drop()
    with Drive(line.address, key=key) as drive, pytest.raises(errors.GatewayUnreachable):
        drive.stat("/a")
    assert WAITING not in caplog.text


def test_a_cancelled_task_stops_waiting(line: Line, key: str, calm: Cluster, caplog) -> None:
    async def main() -> None:
        async with AsyncDrive(line.address, key=key, retry_s=1000) as drive:
            task = asyncio.create_task(drive.mkdir("/never"))
            await asyncio.to_thread(calm.wait, lambda: WAITING in caplog.text, what="the report of the outage")
            task.cancel()
            done, _ = await asyncio.wait([task], timeout=PATIENCE_S)
            assert done == {task}

    line.drop()
    asyncio.run(main())


def test_the_shell_at_a_terminal_says_that_it_waits_and_continues(person: Person, line: Line, user: User) -> None:
    content = os.urandom(3 * MIB)
    person.write("film.bin", content)
    line.up.hold_after(MIB)
    terminal = person.terminal("upload", "film.bin")
    line.up.wait_held()
    line.drop()
    terminal.expect_exact("press Ctrl-C to stop")
    line.is_down = False
    terminal.expect_exact(BACK)
    assert terminal.left() == Exit.OK
    assert user.download(user.resolve("/film.bin").file.file_id) == content


@pytest.mark.skipif(sys.platform != "linux", reason="needs 0.0.0.0 as a name for this machine that is no loopback")
def test_a_terminal_waits_from_the_start_for_a_distant_gateway_where_it_is_signed_in(
    calm: Cluster, tmp_path: Path, line: Line, user: User
) -> None:
    distant = line.address.replace(HOST, "0.0.0.0")
    person = Person(calm, tmp_path, gateway=distant)
    person.environment["CLOUDGRPC_CLUSTER_ALLOW_PLAINTEXT"] = "true"
    person.store.remember(distant, SignIn(user.email, user.token))
    line.drop()
    terminal = person.terminal("mkdir", "/new")
    terminal.expect_exact("press Ctrl-C to stop")
    line.is_down = False
    assert terminal.left() == Exit.OK
    assert user.resolve("/new").HasField("folder")


@pytest.mark.parametrize("seconds", ["soon", "-1", "nan"])
def test_a_wrong_time_is_refused(person: Person, seconds: str) -> None:
    person.environment["CLOUDGRPC_RETRY_S"] = seconds
    assert "CLOUDGRPC_RETRY_S: must be 0 or more seconds" in person.shell("ls", exit_code=errors.InvalidField.exit_code)


def test_a_script_gives_up_after_the_time_in_its_environment(person: Person, line: Line) -> None:
    person.environment["CLOUDGRPC_RETRY_S"] = "1"
    line.drop()
    assert "Retrying for up to 1 s." in person.shell("ls", exit_code=Exit.UNAVAILABLE)
