"""Start `cloudgrpc serve`, store a file, lose the data folder, and recover the file with the code from the console."""

import shutil

import pytest
import requests

from cloudgrpc.errors import Exit, RecoveryCodeExists, RecoveryCodeNeeded, RecoveryCodeWrong
from support.runs.waiting import wait_until
from support.servers.served import OWNER, PATIENCE_S, RUNNING, served_server

pytestmark = [pytest.mark.story, pytest.mark.linux]


def test_served_files_survive_loss_of_data_folder(tmp_path):
    with served_server(tmp_path, [tmp_path / "disk"]) as server:
        server.start(confirms_code=False)
        key = server.sign_in(server.wait_for(r"http://\S+/signin#\S+(?=\n)"))

        assert "site set --join open" in server.output
        listeners = [each for child in server.children() for each in child.net_connections() if each.status == "LISTEN"]
        assert {each.laddr.ip.removeprefix("::ffff:") for each in listeners} == {"127.0.0.1"}

        # The server's own file test isn't shown as activity.
        events = server.run("admin", "--events").stdout
        assert OWNER in events
        assert "upgrade.invalid" not in events
        assert "file.uploaded" not in events
        traffic = server.call_console("GetSystemStatus").json()["day"]
        assert not any("upBytes" in span or "downBytes" in span for span in traffic)

        program_url = f"http://127.0.0.1:{server.program_port}"
        for path in ("/", "/admin", "/dav/"):
            assert requests.get(program_url + path, timeout=PATIENCE_S).status_code == 404

        # The server is healthy, but takes no files until the code is confirmed.
        server.run("serve", "--check")
        assert server.admin("--status")["warning_codes"].count(RecoveryCodeNeeded.code) == 1
        rejected = server.request_file("PUT", "early.txt", key, b"early")
        assert (rejected.status_code, "admin has confirmed a recovery code" in rejected.text) == (503, True)

        discarded_code = server.call_console("CreateRecoveryCode").json()["code"]
        code = server.call_console("CreateRecoveryCode").json()["code"]
        assert RecoveryCodeWrong.code in server.call_console("ConfirmRecoveryCode", code=discarded_code).text
        assert server.request_file("PUT", "early.txt", key, b"early").status_code == 503
        assert server.call_console("ConfirmRecoveryCode", code=code.lower()).ok
        assert RecoveryCodeExists.code in server.call_console("CreateRecoveryCode").text

        def is_recoverable() -> bool:
            status = server.call_console("GetSystemStatus").json()
            kinds = [warning["kind"] for warning in status.get("concerns", ())]
            return "backupMadeAt" in status and "key_unsaved" not in kinds

        wait_until(is_recoverable, "the sealed kit and the first backup", PATIENCE_S)
        # This file only reaches the disk's change log if the gateway stops before the node.
        assert server.request_file("PUT", "last.txt", key, b"last words").ok
        server.stop()

        # With nothing mounted, it looks like a new server's machine.
        shutil.rmtree(server.data)
        (disk,) = server.disks
        unmounted = disk.rename(tmp_path / "unmounted")
        disk.mkdir()
        server.start(until="To start a new, empty server there instead")
        assert not server.data.exists()
        unmounted.replace(disk)
        server.wait_for("is missing that server's keys")
        server.run("serve", "--check", exit_code=Exit.FAILED)
        assert not (server.data / "secrets").exists()

        server.run("serve", "--recover", typed=code)
        server.wait_for(RUNNING)
        assert server.request_file("GET", "last.txt", key).content == b"last words"
        server.stop()
        assert code not in server.whole_log
        assert "signin#" not in server.output
        assert "Traceback" not in server.whole_log
