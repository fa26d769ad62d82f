"""A new user's first steps with the one-file executable: demo cluster, shell, payment, dashboard and Ctrl-C."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

import grpc
import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc

from cloudgrpc.errors import Exit
from support.clients.terminal_screen import TerminalScreen
from support.files import printed_pages
from support.files.media_files import DOUALA, jpeg
from support.files.word_files import build_doc
from support.payments.statement_files import build_pdf
from support.processes.program import ROOT
from support.releases.executable import CHILD_PROCESSES, NODES, loaded_libraries, wait
from support.runs.waiting import wait_until

if TYPE_CHECKING:
    from support.releases.executable import ExecutableDemoCluster

pytestmark = pytest.mark.executable


def test_demo_screen_shows_commands_with_program_name_as_typed(demo: ExecutableDemoCluster) -> None:
    assert f"  {demo.program} shell --gateway {demo.address} ls" in demo.screen


@pytest.mark.linux
def test_child_processes_share_one_unpacked_folder(demo: ExecutableDemoCluster) -> None:
    (folder,) = demo.folders()
    children = demo.main.children()
    assert len(children) == CHILD_PROCESSES
    assert all(f"/{folder}/python3" in loaded_libraries(child) for child in children)
    gateway = next(child for child in children if "gateway" in child.cmdline())
    wait(lambda: "/uvloop/" in loaded_libraries(gateway), "uvloop")
    assert "LD_LIBRARY_PATH" not in demo.run("shell", "help").stderr


def test_interactive_shell_supports_enroll_upload_completion_and_ctrl_c(demo: ExecutableDemoCluster) -> None:
    (demo.folder / "holiday.txt").write_text("sun")
    screen = TerminalScreen(demo.terminal("shell", "--gateway", demo.address))
    try:
        screen.wait("not signed in>")
        screen.terminal.send('enroll alice@example.com "Alice Abena"\r')
        screen.wait("Code:")
        screen.terminal.send(f"{demo.code('alice@example.com')}\r")
        screen.wait("Welcome, Alice Abena")
        screen.wait("/>")
        screen.terminal.send("uplo\t")
        screen.wait("Upload files and folders.")
        screen.type(" holi\t", "holiday.txt")
        screen.enter("Uploaded /holiday.txt")
        screen.type("ls", "ls")
        screen.enter("holiday.txt")
        screen.type("mkdir never-ma", "never-ma")
        screen.type("\x03", "/>")
        screen.type("ls nowhere", "nowhere")
        screen.enter("nowhere")
        screen.terminal.send("\x04")
        assert screen.terminal.wait_for_exit() == Exit.OK
    finally:
        screen.terminal._process.kill()
    again = demo.shell("ls", "--json")
    assert [entry["name"] for entry in json.loads(again.stdout)] == ["holiday.txt"]


def test_ctrl_c_exits_command_with_130(demo: ExecutableDemoCluster) -> None:
    terminal = demo.terminal("shell", "--gateway", demo.address, "enroll", "nobody@example.com", "Nobody")
    try:
        terminal.expect_exact("Code:")
        terminal.send("\x03")
        assert terminal.wait_for_exit() == Exit.INTERRUPTED
    finally:
        terminal._process.kill()
    assert len(demo.folders()) == 1


def test_storage_can_be_bought_from_payment_sandbox(demo: ExecutableDemoCluster) -> None:
    enroll_process = demo.start("shell", "--gateway", demo.address, "enroll", "buyer@example.com", "Buyer")
    output, _ = enroll_process.communicate(f"{demo.code('buyer@example.com')}\n", timeout=60)
    assert enroll_process.returncode == Exit.OK, output
    bought = demo.run(
        "pay", "--gateway", demo.address, "buy", "--tier", "starter", "--phone", "237670000001", "--yes", "--json"
    )
    assert bought.returncode == Exit.OK, bought.stderr
    assert json.loads(bought.stdout)["quota_bytes"] == (1024 + 250) << 20


def test_confined_decoder_reads_excel_and_pdf_statements(demo: ExecutableDemoCluster) -> None:
    row = ["ULTABCQZXM", "2026-12-28 09:12:00", "Funds received from - PAYER", "Completed", "150.00", "", "950.00"]
    (demo.folder / "statement.pdf").write_bytes(build_pdf([row], password=""))
    args = ["admin", "--data-dir", str(demo.folder / "cloudgrpc-data"), "--gateway", demo.address]
    for statement in (ROOT / "tests/payments/statements/orange_report.xls", demo.folder / "statement.pdf"):
        added = demo.run(*args, "transactions", "add", str(statement))
        assert "New incoming transactions: 1." in added.stdout, added.stderr


@printed_pages.needs_tesseract
@pytest.mark.timeout(600)
def test_search_finds_scan_and_doc_by_word_and_photo_by_town(demo: ExecutableDemoCluster) -> None:
    enroll_process = demo.start("shell", "--gateway", demo.address, "enroll", "finder@example.com", "Finder")
    output, _ = enroll_process.communicate(f"{demo.code('finder@example.com')}\n", timeout=60)
    assert enroll_process.returncode == Exit.OK, output
    for name, content in {
        "scan.pdf": printed_pages.build_pdf([printed_pages.photograph()]),
        "a.jpg": jpeg(position=DOUALA),
        "letter.doc": build_doc("Le loyer de mars"),
    }.items():
        (demo.folder / name).write_bytes(content)
        assert demo.shell("upload", name).returncode == Exit.OK
    wait_until(lambda: "a.jpg" in demo.shell("find", "--contents", "douala").stdout, "the photo", seconds=240)
    wait_until(lambda: "scan.pdf" in demo.shell("find", "--contents", "brouette").stdout, "the scan", seconds=240)
    wait_until(lambda: "letter.doc" in demo.shell("find", "--contents", "loyer").stdout, "the letter", seconds=240)


def test_dashboard_runs_full_screen_and_quits_cleanly(demo: ExecutableDemoCluster) -> None:
    args = ["admin", "--data-dir", str(demo.folder / "cloudgrpc-data"), "--gateway", demo.address]
    screen = TerminalScreen(demo.terminal(*args))
    try:
        screen.wait("HEALTHY")
        screen.wait(f"node{NODES}")
        screen.terminal.send("n")
        screen.wait("Latency")
        screen.terminal.send("q")
        assert screen.terminal.wait_for_exit() == Exit.OK
    finally:
        screen.terminal._process.kill()


def test_health_and_reflection_services_respond(demo: ExecutableDemoCluster) -> None:
    with grpc.insecure_channel(demo.address) as channel:
        health = health_pb2_grpc.HealthStub(channel).Check(health_pb2.HealthCheckRequest())
        assert health.status == health_pb2.HealthCheckResponse.SERVING
        responses = reflection_pb2_grpc.ServerReflectionStub(channel).ServerReflectionInfo(
            iter([reflection_pb2.ServerReflectionRequest(list_services="")])
        )
        names = [service.name for service in next(iter(responses)).list_services_response.service]
    assert any(name.endswith("FileService") for name in names)


def test_single_ctrl_c_stops_cluster_gracefully(demo: ExecutableDemoCluster) -> None:
    """The cluster receives Ctrl-C twice: from the terminal and from its loader.

    The second signal must not interrupt the graceful shutdown.
    """
    demo.close()
    terminal = demo.terminal(*demo.words)
    try:
        terminal.expect_exact("Press Ctrl-C to stop the cluster.")
        terminal.send("\x03")
        terminal.expect_exact("Stopping")
        assert terminal.wait_for_exit() == Exit.OK
    finally:
        terminal._process.kill()
    assert demo.folders() == []
    logs = {path.name: path.read_text() for path in (demo.folder / "cloudgrpc-data" / "logs").iterdir()}
    for name, log in logs.items():
        assert not re.search("Traceback|killed", log), f"{name}:\n{log}"
