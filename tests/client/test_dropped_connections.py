"""Test that the shell and the library wait for a dropped connection to come back and then continue."""

from __future__ import annotations

import asyncio
import os
import time
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import AsyncDrive, Drive, errors
from cloudgrpc.client.session import SignIn
from cloudgrpc.client.transfers import retries
from cloudgrpc.errors import Exit
from support.clients.shell_user import ShellUser
from support.processes.program import HOST, PATIENCE_S
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MIB = 1 << 20
WAITING, RESTORED = "Retrying", "Connection restored."


@pytest.fixture
def line(idle_cluster: LocalCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[TcpProxy]:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")  # so that all traffic goes through `line`
    for name in ("XDG_CONFIG_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path / name))
    monkeypatch.setattr(retries, "RETRY_PAUSES_S", (0.0, 0.0))  # so that every outage outlasts the retries
    with TcpProxy(int(idle_cluster.address.rpartition(":")[2])) as line:
        yield line


@pytest.fixture
def key(user: GrpcUser) -> str:
    return user.add_key("program").key


@pytest.fixture
def drive(line: TcpProxy, key: str) -> Iterator[Drive]:
    with Drive(line.address, key=key) as drive:
        drive.storage()  # so that the gateway has responded once
        yield drive


@pytest.fixture
def person(idle_cluster: LocalCluster, tmp_path: Path, line: TcpProxy, key: str) -> ShellUser:
    person = ShellUser(idle_cluster, tmp_path, gateway=line.address)
    person.environment |= {"CLOUDGRPC_KEY": key, "CLOUDGRPC_DIRECT": "0"}
    return person


def restore_connection(line: TcpProxy, calm: LocalCluster, caplog: pytest.LogCaptureFixture) -> None:
    calm.wait(lambda: WAITING in caplog.text, what="the report of the outage")
    line.is_down = False


@pytest.mark.parametrize("sizes", [[MIB], [10 * MIB], [20_000] * 40], ids=["one call", "resumable", "batches"])
@pytest.mark.parametrize("is_up", [True, False], ids=["up", "down"])
def test_transfer_resumes_when_connection_is_restored(
    drive: Drive,
    line: TcpProxy,
    idle_cluster: LocalCluster,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
    sizes,
    is_up,
) -> None:
    contents = {f"{number}.bin": os.urandom(size) for number, size in enumerate(sizes)}
    (tmp_path / "up").mkdir()
    for name, content in contents.items():
        (tmp_path / "up" / name).write_bytes(content)
    direction = line.up if is_up else line.down
    direction.hold_after(sum(sizes) // 2)

    def round_trip() -> None:
        drive.upload_folder(tmp_path / "up", "/folder")
        drive.download_folder("/folder", tmp_path / "down")

    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(round_trip)
        direction.wait_held()
        line.drop()
        restore_connection(line, idle_cluster, caplog)
        future.result(PATIENCE_S)
    assert {path.name: path.read_bytes() for path in (tmp_path / "down").iterdir()} == contents
    assert {entry.version for entry in drive.ls("/folder")} == {1}
    assert RESTORED in caplog.text


def test_lookup_waits_for_connection_and_following_change_is_applied(
    drive: Drive, line: TcpProxy, idle_cluster: LocalCluster, caplog: pytest.LogCaptureFixture
) -> None:
    line.drop()
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(drive.mkdir, "/new", exist_ok=False)
        restore_connection(line, idle_cluster, caplog)
        future.result(PATIENCE_S)
    assert drive.exists("/new")


def test_change_is_not_resent_after_lost_response(drive: Drive, line: TcpProxy, user: GrpcUser) -> None:
    drive.write_bytes("/first", b"1")
    drive.remove("/first")
    later = user.upload("later", b"2").file_id
    line.down.hold_after(0)
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(drive.empty_trash)
        line.down.wait_held()
        with Drive(user.cluster.address, key=user.token) as other:
            user.cluster.wait(lambda: not list(other.trash()), what="an empty trash")
        user.delete(later)
        line.cut()
        with pytest.raises(errors.GatewayUnreachable):
            future.result(PATIENCE_S)
    assert [item.path for item in drive.trash()] == ["/later"]


def test_explicit_retry_time_also_applies_to_first_connection(line: TcpProxy, key: str) -> None:
    line.drop()
    with Drive(line.address, key=key, retry_s=1.5) as drive:
        started = time.monotonic()
        with pytest.raises(errors.GatewayUnreachable):
            drive.stat("/a")
        assert time.monotonic() - started >= 1.5


def test_client_does_not_wait_for_gateway_that_never_responded(line: TcpProxy, key: str, caplog) -> None:
    line.drop()
    with Drive(line.address, key=key) as drive, pytest.raises(errors.GatewayUnreachable):
        drive.stat("/a")
    assert WAITING not in caplog.text


def test_cancelled_task_stops_waiting_for_connection(
    line: TcpProxy, key: str, idle_cluster: LocalCluster, caplog
) -> None:
    async def main() -> None:
        async with AsyncDrive(line.address, key=key, retry_s=1000) as drive:
            task = asyncio.create_task(drive.mkdir("/never"))
            await asyncio.to_thread(idle_cluster.wait, lambda: WAITING in caplog.text, what="the report of the outage")
            task.cancel()
            done, _ = await asyncio.wait([task], timeout=PATIENCE_S)
            assert done == {task}

    line.drop()
    asyncio.run(main())


def test_shell_in_terminal_shows_waiting_message_and_resumes(person: ShellUser, line: TcpProxy, user: GrpcUser) -> None:
    content = os.urandom(3 * MIB)
    person.write("film.bin", content)
    line.up.hold_after(MIB)
    terminal = person.terminal("upload", "film.bin")
    line.up.wait_held()
    line.drop()
    terminal.expect_exact("press Ctrl-C to stop")
    line.is_down = False
    terminal.expect_exact(RESTORED)
    assert terminal.wait_for_exit() == Exit.OK
    assert user.download(user.resolve("/film.bin").file.file_id) == content


@pytest.mark.linux
def test_shell_in_terminal_waits_for_first_connection_to_known_remote_gateway(
    idle_cluster: LocalCluster, tmp_path: Path, line: TcpProxy, user: GrpcUser
) -> None:
    distant = line.address.replace(HOST, "0.0.0.0")
    person = ShellUser(idle_cluster, tmp_path, gateway=distant)
    person.environment["CLOUDGRPC_CLUSTER_ALLOW_PLAINTEXT"] = "true"
    person.store.remember(distant, SignIn(user.email, user.token))
    line.drop()
    terminal = person.terminal("mkdir", "/new")
    terminal.expect_exact("press Ctrl-C to stop")
    line.is_down = False
    assert terminal.wait_for_exit() == Exit.OK
    assert user.resolve("/new").HasField("folder")


@pytest.mark.parametrize("seconds", ["soon", "-1", "nan"])
def test_invalid_retry_time_is_rejected(person: ShellUser, seconds: str) -> None:
    person.environment["CLOUDGRPC_RETRY_S"] = seconds
    assert "CLOUDGRPC_RETRY_S: must be 0 or more seconds" in person.shell("ls", exit_code=errors.InvalidField.exit_code)


def test_script_gives_up_after_retry_time_from_environment(person: ShellUser, line: TcpProxy) -> None:
    person.environment["CLOUDGRPC_RETRY_S"] = "1"
    line.drop()
    assert "Retrying for up to 1 s." in person.shell("ls", exit_code=Exit.UNAVAILABLE)
